import assert from "node:assert/strict";
import { test } from "node:test";
import type { ClusterSecurity, LimitedClient } from "@kvcluster/protocol";
import { clientUsage } from "./clients.ts";

const client = {
  ...{ subject: "b", issuer: "i", limits: { requestsPerSecond: 10, watches: 5 } },
  ...{ requests: 1, watches: 2, leases: 0, requestsServed: 100, bytesServed: 0, rejected: 3 },
};

/**
 * Builds a security response.
 * @param second the time on the members' clocks
 */
function responseAt(
  second: number,
  ...members: readonly (readonly Partial<LimitedClient>[])[]
): ClusterSecurity {
  return {
    members: members.map((clients, at) => ({
      name: `n${at}`,
      time: new Date(second * 1_000).toISOString(),
      certificates: [],
      audit: null,
      values: { keys: 0, sealingKey: null, pendingChanges: [] },
      clients: clients.map((changes) => ({ ...client, ...changes })),
    })),
    silent: [],
  };
}

test("a client's usage is that of its busiest member, because each member has its own limits", () => {
  const before = responseAt(0, [{}], [{}]);
  const now = responseAt(5, [{ requestsServed: 110, watches: 4 }], [{ requestsServed: 140 }]);
  const [row, ...others] = clientUsage(now, before);
  assert.deepEqual(others, []);
  assert.deepEqual(Object.fromEntries(row?.uses ?? []), {
    requestsPerSecond: { used: 8, limit: 10 },
    watches: { used: 4, limit: 5 },
  });
  assert.deepEqual([row?.rejected, row?.isAtLimit], [6, false]);
});

test("a client's request rate is unknown at first, and after a member restarts", () => {
  const restarted = responseAt(5, [{ requestsServed: 1 }]);
  for (const before of [null, responseAt(0, []), responseAt(0, [{}])]) {
    const [row] = clientUsage(restarted, before);
    assert.deepEqual(row?.uses.get("requestsPerSecond"), { used: null, limit: 10 });
  }
});

test("clients that were recently rejected are listed first", () => {
  const before = responseAt(0, [{}, { subject: "a" }, { subject: "c" }]);
  const now = responseAt(5, [{}, { subject: "a" }, { subject: "c", rejected: 4 }]);
  assert.deepEqual(
    clientUsage(now, before).map(({ subject }) => subject),
    ["c", "a", "b"],
  );
});
