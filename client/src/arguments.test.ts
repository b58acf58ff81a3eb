/** Calls every method with every kind of invalid argument, and checks that nothing is sent. */
import assert from "node:assert/strict";
import { after, test } from "node:test";
import { startBackend } from "../testing/http/backend.ts";
import { Slot, usableArguments, vary } from "../testing/slots.ts";
import { KVStoreClient } from "./client.ts";
import { ClusterAdmin } from "./cluster-admin.ts";
import { KVClientError } from "./errors.ts";
import { Leases } from "./lease.ts";

/** "a🎉b" cut in the middle of the emoji. */
const halfCharacter = "a🎉b".slice(0, 2);
const notBytes = [null, 5, Number.NaN, true, {}, [], new Uint16Array([1]), halfCharacter];
const notNumbers = [undefined, null, "", "3", {}, Number.NaN, -1, 1.5, Infinity, 2 ** 53];

const unusable = {
  key: [undefined, "", new Uint8Array(0), ...notBytes],
  /** Invalid values for bytes that may be empty, such as a value or a bound of a list. */
  bytes: [undefined, ...notBytes],
  revision: [0, ...notNumbers],
  /** Invalid revisions for compareAndSet. null is valid: it means that the key is absent. */
  expected: [0, ...notNumbers.filter((one) => one !== null)],
  count: [0, ...notNumbers],
  duration: notNumbers,
  flag: [undefined, null, "", "false", 0, 1],
  all: [undefined, null, false, "true", 1],
  consistency: [undefined, null, "", "Stale", "eventual", true],
  timeout: [null, "", "5", Number.NaN, -1, 0],
  signal: [null, {}, new AbortController()],
  type: [undefined, null, "", "Put", "remove"],
  member: [undefined, "", "..", "a/b", halfCharacter, 0, -1, 1.5, Number.NaN, {}],
  text: [undefined, null, "", 5],
  name: [undefined, null, "", 5, halfCharacter],
  task: [undefined, null, "", {}],
  amount: notNumbers.filter((one) => one !== -1),
  body: [undefined, null, "", 5, [], { name: undefined }, { nodeId: Number.NaN }],
  list: [undefined, null, "", 5, {}],
  options: [null, "", 5, [], { ifrevision: 3 }, { ifMatch: '"3"' }, { prefx: "a" }],
} as const;

type Kind = keyof typeof unusable;

function slot(kind: Kind, usable: unknown): Slot<Kind> {
  return new Slot(kind, usable);
}

const key = slot("key", "k");
const value = slot("bytes", "v");
const options = slot("options", {});
const revision = slot("revision", 3);
const flag = slot("flag", true);
const call = { timeoutMs: slot("timeout", 60_000), signal: slot("signal", undefined) };
const read = { revision, consistency: slot("consistency", "stale"), ...call };
const page = { ...read, limit: slot("count", 3), pageSize: slot("count", 3), keysOnly: flag };
const member = slot("member", "node-1");

const lists = [
  [options],
  [{ prefix: slot("bytes", "a"), ...page, count: flag }],
  [{ start: slot("bytes", "a"), end: slot("bytes", "b"), maxStalenessMs: slot("duration", 5) }],
];
const onlyOptions = [[options], [call]];
const namedCalls = [
  [slot("name", "7"), options],
  ["7", call],
];

/** Valid arguments for each method. Mutually exclusive conditions get separate calls. */
const methods: Readonly<Record<string, readonly (readonly unknown[])[]>> = {
  get: [
    [key, options],
    [key, read],
  ],
  set: [
    [key, value, options],
    [key, value, { ifRevision: revision, ...call }],
    [key, value, { ifAbsent: flag }],
    [key, value, { ifExists: flag }],
    [key, value, { lease: slot("text", "7") }],
    [key, value, { ttlMs: slot("duration", 5000) }],
  ],
  put: [[key, value, { ifRevision: revision }]],
  compareAndSet: [
    [key, slot("expected", 3), { value, ...call }],
    [key, null, slot("options", { value: "v" })],
  ],
  delete: [
    [key, options],
    [key, { ifRevision: revision, ...call }],
    [key, { ifExists: flag }],
  ],
  list: lists,
  pages: lists,
  deleteRange: [
    [{ prefix: key }, options],
    [{ start: key, end: slot("key", "l") }, call],
    [{ all: slot("all", true) }],
    [slot("options", { prefix: "a" })],
  ],
  batch: [
    [slot("list", [{ type: "delete", key: "k" }]), options],
    [[{ type: slot("type", "put"), key, value }], call],
    [[{ type: slot("type", "delete"), key }]],
    [[{ type: "put", key: "a", value: "1" }, slot("options", { type: "delete", key: "k" })]],
  ],
  txn: [
    [{ if: [{ key, exists: flag }], do: [{ type: "put", key, value }] }, options],
    [{ if: [{ prefix: value, version: slot("duration", 3) }], else: [{ type: "get", key }] }, call],
    [{ do: [{ type: slot("type", "delete"), key }] }],
    [{ do: [{ type: "delete", start: key, end: slot("key", "l") }] }],
    [slot("options", { do: [{ type: "get", key: "k" }] })],
  ],
  watch: [
    [options],
    [{ key, revision, only: slot("type", "put"), previous: flag, signal: call.signal }],
    [{ prefix: value }],
  ],
  lease: [[{ ttlMs: slot("duration", 5000), ...call }], [slot("options", { ttlMs: 5000 })]],
  lock: [
    [slot("name", "job"), { ttlMs: slot("duration", 5000), ...call }],
    ["job", slot("options", { ttlMs: 5000 })],
  ],
  withLock: [
    [slot("name", "job"), { ttlMs: slot("duration", 5000), ...call }, slot("task", async () => {})],
    ["job", slot("options", { ttlMs: 5000 }), async () => {}],
  ],
  elect: [
    [slot("name", "job"), { ttlMs: slot("duration", 5000), value, ...call }],
    ["job", slot("options", { ttlMs: 5000 })],
  ],
  leaders: [
    [slot("name", "job"), options],
    ["job", call],
  ],
  barrier: [
    [slot("name", "job"), { ttlMs: slot("duration", 5000), count: slot("count", 3), ...call }],
    ["job", slot("options", { ttlMs: 5000, count: 3 })],
  ],
  increment: [
    [key, options],
    [key, { by: slot("amount", -3), ...call }],
  ],
  cache: [
    [options],
    [{ prefix: value, onChange: slot("task", () => {}), ...call }],
    [{ start: value, end: slot("bytes", "b") }],
  ],
  compact: [[revision, options]],
  cluster: onlyOptions,
  members: onlyOptions,
  status: onlyOptions,
  hash: onlyOptions,
  readiness: onlyOptions,
  snapshot: [[options], [{ consistency: slot("consistency", "stale"), ...call }]],
  "admin.bootstrap": onlyOptions,
  "admin.join": [[slot("body", {}), options]],
  "admin.addMember": [[slot("body", {}), options]],
  "admin.promote": [[member, options]],
  "admin.demote": [[member, options]],
  "admin.removeMember": [[member, options]],
  "admin.updateMember": [
    [member, { peerAddress: slot("text", "h:1"), clientAddress: slot("text", "http://h:2") }],
    [member, slot("options", { peerAddress: "h:1" })],
  ],
  "admin.transferLeader": [
    [member, options],
    [null, call],
  ],
  "admin.access": onlyOptions,
  "admin.security": onlyOptions,
  "admin.history": [[options], [{ everyMs: slot("duration", 5_000), sinceMs: 0, ...call }]],
  "admin.accessRules": [
    [options],
    [{ verb: slot("type", "write"), key, as: slot("body", { sub: "anna" }), ...call }],
  ],
  "admin.users": onlyOptions,
  "admin.user": namedCalls,
  "admin.putUser": [
    [slot("name", "shop"), slot("body", {}), options],
    ["shop", {}, { create: flag, ...call }],
  ],
  "admin.deleteUser": namedCalls,
  "admin.roles": onlyOptions,
  "admin.role": namedCalls,
  "admin.putRole": [[slot("name", "shop"), slot("body", {}), options]],
  "admin.deleteRole": namedCalls,
  "admin.hideHistory": [[slot("key", "/red/"), options]],
  "admin.tenants": onlyOptions,
  "admin.load": onlyOptions,
  "admin.setLogLevel": [[slot("body", { level: "info", durationMs: 1 }), options]],
  "admin.profile": [[member, { durationMs: slot("duration", 5), ...call }]],
  "admin.shards": onlyOptions,
  "admin.cancelMove": onlyOptions,
  "admin.backupStatus": onlyOptions,
  "admin.startFullBackup": onlyOptions,
  "admin.flushBackup": onlyOptions,
  "admin.demoteCluster": onlyOptions,
  "admin.promoteCluster": [...onlyOptions, [{ force: flag }]],
  "admin.configureShards": [[slot("body", {}), options]],
  "admin.recoverShards": [[slot("body", {}), options]],
  "admin.moveRange": [[slot("body", {}), options]],
  "admin.locate": [[key, options]],
  "admin.drain": [[options], [{ durationMs: slot("duration", 5), ...call }]],
  "leases.grant": [
    [{ ttlMs: slot("duration", 5000), ...call }],
    [slot("options", { ttlMs: 5000 })],
  ],
  "leases.renew": namedCalls,
  "leases.get": namedCalls,
  "leases.revoke": namedCalls,
  "leases.list": onlyOptions,
};

/** The client's members that send no request. */
const withoutRequests = ["constructor", "endpoints", "abort", "close"];

test("the table of valid arguments covers every method of the client", () => {
  const names = [
    ...Object.getOwnPropertyNames(KVStoreClient.prototype),
    ...Object.getOwnPropertyNames(ClusterAdmin.prototype).map((name) => `admin.${name}`),
    ...Object.getOwnPropertyNames(Leases.prototype).map((name) => `leases.${name}`),
  ].filter((name) => !withoutRequests.includes(name.replace(/^.*\./, "")));
  assert.deepEqual(names.sort(), Object.keys(methods).sort());
});

async function invoke(client: KVStoreClient, name: string, args: readonly unknown[]) {
  const [part = "", own = ""] = name.split(".");
  const target = part === "admin" || part === "leases" ? client[part] : client;
  const method: unknown = Reflect.get(target, own === "" ? part : own);
  assert.ok(typeof method === "function", name);
  const result: unknown = await method.apply(target, args);
  const iterator = Object(result)[Symbol.asyncIterator];
  if (typeof iterator === "function") await iterator.call(result).next();
}

for (const [name, calls] of Object.entries(methods)) {
  test(`the client method ${name} sends no request when an argument is invalid`, async () => {
    const node = await startBackend("a");
    const client = new KVStoreClient({
      endpoints: node.url,
      auth: { token: "t" },
      limits: { timeoutMs: 60_000, readAttemptTimeoutMs: 60_000 },
    });
    after(() => client.close());
    const isEveryArgumentOptional = calls.some(([first]) => first === options);
    const requests = (): number => node.received.length + node.checks;
    for (const args of calls) {
      const before = requests();
      // The fake backend's responses are invalid, so only check that it got a request.
      await invoke(client, name, usableArguments(args)).catch(() => null);
      assert.equal(requests(), before + 1, "the usable arguments are usable");
      const none = isEveryArgumentOptional ? [] : [{ title: "no arguments", args: [] }];
      for (const variation of [...vary(args, unusable), ...none]) {
        const what = `${name}: ${variation.title}`;
        const error = await invoke(client, name, variation.args).then(
          () => null,
          (reason: unknown) => reason,
        );
        assert.equal(requests(), before + 1, `${what} was sent`);
        assert.ok(error instanceof KVClientError, `${what}: ${error}`);
        assert.match(error.code, /^INVALID_(ARGUMENT|KEY)$/, `${what}: ${error}`);
      }
    }
  });
}
