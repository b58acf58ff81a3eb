/** Tests that the audit log records clients' changes and rejected requests, for each API. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import type { NodeStatus } from "@kvcluster/protocol";
import {
  DeleteRangeRequest,
  DeleteRangeResponse,
  LeaseGrantRequest,
  LeaseGrantResponse,
  LeaseRevokeRequest,
  LeaseRevokeResponse,
  PutRequest,
  PutResponse,
  RangeRequest,
  RangeResponse,
  TxnRequest,
  TxnResponse,
} from "@kvcluster/protocol/etcd";
import { makeEtcd } from "../../testing/api/grpc/etcd.ts";
import { changedAt, deleteOf, putOf, rangeOf } from "../../testing/api/grpc/requests.ts";
import { makeApi, type TestApi } from "../../testing/api/http/api.ts";
import { type Entry, requestsIn } from "../../testing/auth/audit-log.ts";
import { ISSUER, makeDirectory } from "../../testing/auth/auth.ts";
import { AuditLog } from "../auth/audit/audit-log.ts";
import { NAME_CHARS_MAX } from "../auth/audit/entry-lines.ts";

/** Runs a task, and returns the audit log entries that it produced, without timestamps. */
async function auditOf<T extends AsyncDisposable>(
  make: (...flags: string[]) => Promise<T>,
  task: (made: T) => Promise<void>,
  flags: readonly string[] = [],
): Promise<readonly Entry[]> {
  using directory = makeDirectory();
  const path = join(directory.path, "audit.log");
  {
    await using made = await make(`--audit.file=${path}`, ...flags);
    await task(made);
  }
  const text = readFileSync(path, "utf8");
  assert.ok(!text.includes("secret value") && !text.includes("Bearer"), text);
  const lines: Entry[] = text
    .trimEnd()
    .split("\n")
    .map((line) => JSON.parse(line));
  return lines
    .filter(({ audit }) => audit === "request")
    .map(({ audit: _, time, ...entry }) => entry);
}

const who = { issuer: ISSUER, subject: "test", address: "127.0.0.1" };

function shortened(entries: readonly Entry[]): readonly unknown[] {
  return entries.map(({ action, outcome }) => `${action} ${outcome}`);
}

const VALUE = "secret value";

test("writes over HTTP are recorded in the audit log", async () => {
  const batch = [
    { type: "put", key: "b/1", value: "eA==" },
    { type: "delete", key: "a/1" },
  ];
  const step = { type: "put", key: "t/1", value: "eA==" };
  const entries = await auditOf(makeApi, async ({ send }) => {
    const headers = { "if-none-match": "*" };
    const put = { method: "PUT", url: "/v1/kv/a%2F1", payload: VALUE } as const;
    assert.equal((await send(put)).statusCode, 201);
    assert.equal((await send({ ...put, headers })).statusCode, 412);
    const response = await send({
      method: "POST",
      url: "/v1/batch",
      payload: { operations: batch },
    });
    assert.equal(response.statusCode, 200, response.body);
    await send({ method: "POST", url: "/v1/txn", payload: { success: [step] } });
    await send({ method: "DELETE", url: "/v1/kv?prefix=t/" });
    await send({ url: "/v1/kv/b%2F1" });
  });
  assert.deepEqual(entries, [
    { ...who, action: "put", keys: ["a/1"], revision: 1, outcome: "OK" },
    { ...who, action: "put", keys: ["a/1"], outcome: "CONDITION_FAILED" },
    { ...who, action: "batch", puts: ["b/1"], deletes: ["a/1"], revision: 2, outcome: "OK" },
    { ...who, action: "transaction", puts: ["t/1"], deletes: [], revision: 3, outcome: "OK" },
    {
      ...who,
      action: "deleteRange",
      start: "t/",
      end: "t0",
      revision: 4,
      deleted: 1,
      outcome: "OK",
    },
  ]);
});

test("Kubernetes' transaction is recorded as a transaction, not as a put", async () => {
  const entries = await auditOf(makeEtcd, async (etcd) => {
    await etcd.ask(etcd.call("etcdserverpb.KV/Txn", [TxnRequest, TxnResponse]), {
      compare: [changedAt("a", 0n)],
      success: [{ request: { $case: "requestPut", value: putOf("a", VALUE) } }],
      failure: [],
    });
  });
  assert.deepEqual(shortened(entries), ["transaction OK"]);
});

test("the audit log records long keys in full for a successful batch, but truncates them for a rejected batch", async () => {
  const keys = Array.from({ length: 100 }, (_, i) => `${i}/`.padEnd(4096, "k"));
  const operations = keys.map((key) => ({ type: "put", key, value: "" }));
  const grants = [{ prefix: "a/", verbs: ["write"] }] as const;
  const entries = await auditOf(makeApi, async ({ send, bearer }) => {
    const request = { method: "POST", url: "/v1/batch", payload: { operations } } as const;
    assert.equal((await send(request)).statusCode, 200);
    const headers = { authorization: bearer(grants) };
    assert.equal((await send({ ...request, headers })).statusCode, 403);
  });
  assert.deepEqual(
    entries.slice(0, -1).flatMap(({ puts }) => puts),
    keys,
  );
  const { ranges, more } = entries.at(-1) ?? {};
  assert.deepEqual([ranges, more], [[{ keys: [`${keys[0]?.slice(0, NAME_CHARS_MAX)}…`] }], 99]);
});

test("many writes that change nothing are logged individually only up to a limit, and after that are just counted", async () => {
  const url = `/v1/kv/${"%01".repeat(1000)}`;
  const entries = await auditOf(makeApi, async ({ send }) => {
    for (let i = 0; i < 200; i += 1) await send({ method: "DELETE", url });
  });
  assert.match(JSON.stringify(entries[0]), /"base64":"AQEB/);
  assert.ok(entries.length < 200);
  assert.equal(requestsIn(entries), 200);
});

test("the audit entry of a repeated write names the revision of its first attempt", async () => {
  const entries = await auditOf(makeApi, async ({ send }) => {
    const put = { method: "PUT", url: "/v1/kv/a", payload: VALUE } as const;
    const headers = { "idempotency-key": "0123456789abcdef" };
    for (const request of [{ ...put, headers }, put, { ...put, headers }]) await send(request);
  });
  assert.deepEqual(entries[2], {
    ...who,
    action: "put",
    keys: ["a"],
    repeats: 1,
    outcome: "REPEATED",
  });
});

test("the audit log records rejections with the permissions that were requested", async () => {
  const entries = await auditOf(makeApi, async ({ send, bearer }: TestApi) => {
    const authorization = bearer([{ prefix: "a/", verbs: ["read", "write"] }]);
    const headers = { authorization };
    await send({ url: "/v1/kv/b", headers });
    await send({ method: "PUT", url: "/v1/kv/b", payload: VALUE, headers });
    await send({ url: "/v1/status", headers });
    await send({ url: "/v1/kv/b", headers: { authorization: "Bearer nonsense" } });
  });
  const { address } = who;
  assert.deepEqual(entries, [
    { ...who, action: "read", keys: ["b"], outcome: "FORBIDDEN" },
    { ...who, action: "write", keys: ["b"], outcome: "FORBIDDEN" },
    { ...who, action: "admin", outcome: "FORBIDDEN" },
    { address, action: "authenticate", outcome: "TOKEN_INVALID" },
  ]);
});

test("administrators' changes are recorded, but not their reads", async () => {
  const entries = await auditOf(makeApi, async ({ send }) => {
    await send({ url: "/v1/status" });
    await send({ url: "/v1/cluster" });
    await send({ method: "POST", url: "/v1/compact", payload: { revision: 1 } });
    await send({ method: "POST", url: "/v1/cluster/leader", payload: {} });
    await send({ method: "POST", url: "/v1/cluster/members/node-1/demote" });
    await send({ url: "/v1/maintenance/snapshot" });
    await send({ method: "POST", url: "/v1/cluster/drain" });
  });
  const actions = entries.map(({ action }) => action);
  assert.deepEqual(actions, [
    "compact",
    // The compaction is rejected, because the store has no revision yet.
    "call",
    "transferLeadership",
    "changeMembership",
    "backup",
    "drain",
  ]);
});

test("an audit log that blocks writes raises an alarm", async (t) => {
  const stats = { entries: 0, lost: 0, isFailing: true, sealed: null };
  t.mock.method(AuditLog.prototype, "stats", () => stats);
  for (const whenFull of ["block", "drop"]) {
    const check = async ({ send }: TestApi): Promise<void> => {
      const { alarms = [] } = (await send({ url: "/v1/status" })).json<NodeStatus>();
      const expected = whenFull === "block" ? ["AUDIT_LOG_BLOCKED"] : [];
      assert.deepEqual(
        alarms.map(({ code }) => code),
        expected,
      );
    };
    await auditOf(makeApi, check, [`--audit.whenFull=${whenFull}`]);
  }
});

test("a drain request that is forwarded to another member is audited under the requesting administrator's name", async () => {
  const entries = await auditOf(makeApi, async ({ send }) => {
    const member = {
      name: "node-2",
      incarnation: "2".repeat(32),
      featureVersionSupported: 99,
      peerAddress: "127.0.0.1:1",
      clientAddress: "http://127.0.0.1:1",
    };
    await send({ method: "POST", url: "/v1/cluster/members", payload: member });
    await send({ method: "POST", url: "/v1/cluster/members/node-2/drain?duration=5000" });
  });
  const about = { member: "node-2", durationMs: 5000 };
  assert.deepEqual(entries.at(-1), {
    ...who,
    action: "drain",
    ...about,
    outcome: "OUTCOME_UNKNOWN",
  });
});

test("the audit log records every read whose range overlaps an audited prefix", async () => {
  const read = async ({ send }: TestApi): Promise<void> => {
    for (const url of ["/v1/kv/hr%2Fanna", "/v1/kv/x", "/v1/kv?prefix=h", "/v1/kv?prefix=hs"]) {
      await send({ url });
    }
  };
  const entries = await auditOf(makeApi, read, ['--audit.readPrefixes=["hr/"]']);
  assert.deepEqual(entries, [
    { ...who, action: "read", keys: ["hr/anna"], outcome: "OK" },
    { ...who, action: "read", start: "h", end: "i", outcome: "OK" },
  ]);
});

test("writes through etcd's API are recorded in the audit log", async () => {
  const entries = await auditOf(makeEtcd, async (etcd) => {
    const kv = "etcdserverpb.KV";
    await etcd.ask(etcd.call(`${kv}/Put`, [PutRequest, PutResponse]), putOf("a", VALUE));
    const remove = etcd.call(`${kv}/DeleteRange`, [DeleteRangeRequest, DeleteRangeResponse]);
    await etcd.ask(remove, deleteOf("a"));
    const grant = [LeaseGrantRequest, LeaseGrantResponse] as const;
    await etcd.ask(etcd.call("etcdserverpb.Lease/LeaseGrant", grant), { ID: 7n, TTL: 60n });
    await etcd.ask(
      etcd.call("etcdserverpb.Lease/LeaseRevoke", [LeaseRevokeRequest, LeaseRevokeResponse]),
      { ID: 7n },
    );
    const noRights = etcd.call(`${kv}/Range`, [RangeRequest, RangeResponse], []);
    await assert.rejects(etcd.ask(noRights, rangeOf("a")));
  });
  assert.deepEqual(shortened(entries), [
    "put OK",
    "delete OK",
    "grantLease OK",
    "revokeLease OK",
    "read FORBIDDEN",
  ]);
  assert.deepEqual(entries[0], { ...who, action: "put", keys: ["a"], revision: 1, outcome: "OK" });
});

test("the keys that a lease lists are recorded as a read, and a check of its keys isn't", async () => {
  const read = async (api: TestApi): Promise<void> => {
    await api.send({ method: "POST", url: "/v1/leases", payload: { id: "7", ttlMs: 60_000 } });
    const headers = {
      authorization: api.bearer(
        ["hr/", "it/"].map((prefix) => ({ prefix, verbs: ["read", "write"] })),
      ),
    };
    for (const key of ["hr/ann", "it/bob"])
      await api.send({ method: "PUT", url: `/v1/kv/${key}?lease=7`, payload: "v", headers });
    assert.match((await api.send({ url: "/v1/leases/7", headers })).body, /hr\/ann.*it\/bob/);
  };
  const entries = await auditOf(makeApi, read, ['--audit.readPrefixes=["hr/"]']);
  const reads = entries.filter((entry) => entry["action"] === "read");
  assert.deepEqual(
    reads.map(({ keys, lease }) => ({ keys, lease })),
    [{ keys: ["hr/ann"], lease: "7" }],
  );
});
