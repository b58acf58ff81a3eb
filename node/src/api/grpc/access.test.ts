/** Tests who may call which method. Both tests use the server's own list, so none is missed. */

import assert from "node:assert/strict";
import { test } from "node:test";
import type { Grant } from "@kvcluster/protocol";
import type { Message } from "@kvcluster/protocol/etcd";
import { makeEtcd, type TestEtcd } from "../../../testing/api/grpc/etcd.ts";
import { bytes, changedAt, watchOf } from "../../../testing/api/grpc/requests.ts";
import { etcdMethods } from "../etcd/index.ts";
import { userMethods } from "../etcd/users.ts";
import { withReflection } from "./reflection.ts";

function nameOf(path: string): string {
  return path.slice(path.lastIndexOf("/") + 1);
}

const methods = withReflection(etcdMethods);
const paths = Object.keys(methods);

/** Returns a function that calls a method, and returns its first response or its error as text. */
function clientWith(etcd: TestEtcd, grants?: readonly Grant[] | null) {
  return async (path: string, fields: object = {}): Promise<string> => {
    const codecs = methods[path]?.codecs as [Message<object>, Message<object>];
    const call = etcd.call(path.slice(1), codecs, grants);
    const response = await call
      .send({ ...codecs[0].decode(bytes("")), ...fields })
      .end()
      .next();
    call.cancel();
    if (response === null) return (await call.ended).text;
    return `OK ${Buffer.from(codecs[1].encode(response))}`;
  };
}

test("without a token, every method but the health check is rejected", async () => {
  await using etcd = await makeEtcd();
  for (const path of paths.filter((one) => nameOf(one) !== "Check")) {
    const reason =
      nameOf(path) === "Authenticate"
        ? "authentication failed, invalid user ID or password"
        : "user name is empty";
    assert.equal(await clientWith(etcd, null)(path), `etcdserver: ${reason}`, path);
  }
});

const [name, key] = [bytes("secret"), bytes("secret/1")];
const leader = { name, key, rev: 2n, lease: 1n };
const beyond = { key: bytes("app/"), rangeEnd: bytes("\0") };

/** Requests that reach outside of `app/`. */
const denied: Readonly<Record<string, object>> = {
  Range: { ...beyond, countOnly: true },
  RangeStream: beyond,
  Put: { key, prevKv: true },
  DeleteRange: { ...beyond, prevKv: true },
  Txn: { compare: [changedAt("secret/1", 0n)] },
  Compact: { revision: 2n },
  Watch: watchOf("app/", "\0", { startRevision: 1n }),
  LeaseRevoke: { ID: 1n },
  Lock: { name, lease: 1n },
  Unlock: { key },
  Campaign: { name, lease: 1n },
  Leader: { name },
  Observe: { name },
  Proclaim: { leader },
  Resign: { leader },
  Hash: {},
  Apply: { sequence: 1n, step: { $case: "begin", value: "etcd" } },
  Progress: {},
  HashKV: {},
  MoveLeader: { targetID: 1n },
  ...Object.fromEntries(Object.keys(userMethods).map((path) => [path.replace(/.*\//, ""), {}])),
};

/** Requests that succeed, and must reveal no key or value. */
const allowed: Readonly<Record<string, object>> = {
  LeaseGrant: { TTL: 60n },
  LeaseKeepAlive: { ID: 1n },
  LeaseTimeToLive: { ID: 1n, keys: true },
  LeaseLeases: {},
  MemberList: {},
  Status: {},
  Alarm: {},
  Defragment: {},
  AuthStatus: {},
  Check: {},
  ServerReflectionInfo: {},
};

test("a token for app/ sees and changes nothing outside of it, through any method", async () => {
  await using etcd = await makeEtcd();
  const admin = clientWith(etcd);
  const app = clientWith(etcd, [{ prefix: "app/", verbs: ["read", "write"] }]);
  await admin("/etcdserverpb.Lease/LeaseGrant", { ID: 1n, TTL: 600n });
  await admin("/etcdserverpb.KV/Put", { key, value: bytes("secret value"), lease: 1n });
  await admin("/etcdserverpb.KV/Put", { key: bytes("app/1"), lease: 1n });
  for (const path of paths.filter((one) => nameOf(one) !== "Authenticate")) {
    const method = nameOf(path);
    const seen = await app(path, denied[method] ?? allowed[method] ?? assert.fail(path));
    const about = `${path}: ${seen}`;
    assert.match(seen, method in denied ? /etcdserver: permission denied/ : /^OK/, about);
    assert.doesNotMatch(seen, /secret/, about);
  }
  assert.match(await app("/etcdserverpb.Lease/LeaseTimeToLive", { ID: 1n, keys: true }), /app\/1/);
  assert.match(await admin("/etcdserverpb.KV/Range", { key }), /secret value/);
  assert.match(await admin("/etcdserverpb.Maintenance/Hash"), /^OK/);
});
