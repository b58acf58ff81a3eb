/** Tests a client that ignores its rate limit. `make bench ONLY=flood` measures the impact. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { REJECTIONS_PER_SECOND } from "../../../node/src/service/admission/clients.ts";
import { makeDirectory } from "../../../node/testing/auth/auth.ts";
import { DEADLINE, everything, rejectionOf, startTarget } from "./target.test-kit.ts";

const CONNECTIONS = 16;
const limits = { requestsPerSecond: 5 };

test(
  "a client that floods a node is rate limited, and others are served meanwhile",
  DEADLINE,
  async () => {
    using directory = makeDirectory();
    const policies = [{ name: "p", match: { iss: "kvcluster", sub: "flood" }, limits, grants: [] }];
    const policiesFile = directory.write("policies.json", JSON.stringify({ policies }));
    const target = await startTarget({ auth: { policiesFile } });
    const headers = { authorization: `Bearer ${target.token(everything, "flood")}` };
    const counts = { served: 0, rejected: 0 };
    const isOver = (): boolean => counts.rejected >= 4 * REJECTIONS_PER_SECOND;
    const flood = async (method: string): Promise<void> => {
      while (!isOver()) {
        const response = await fetch(`${target.node.clientAddress}/v1/kv/a`, { method, headers });
        counts[response.status === 429 ? "rejected" : "served"] += 1;
        await (response.status === 429
          ? rejectionOf(response, 429, "LIMIT_REACHED")
          : response.text());
      }
    };
    const startedMs = performance.now();
    // Flood with both PUT and DELETE, because the node parses them with different HTTP code.
    const floods = Array.from({ length: CONNECTIONS }, (_, i) => flood(i % 2 ? "PUT" : "DELETE"));
    await Promise.all([...floods, target.isUnharmed()]);
    // The rate limit allows a burst of one second's worth of requests.
    const seconds = (performance.now() - startedMs) / 1000 + 1.1;
    assert.ok(counts.served <= seconds * limits.requestsPerSecond, `${counts.served} served`);
    assert.ok(counts.rejected <= seconds * REJECTIONS_PER_SECOND, `${counts.rejected} rejected`);
  },
);
