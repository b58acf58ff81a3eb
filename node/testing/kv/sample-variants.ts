/** A sample of every type of state machine command and result. A missing type won't compile. */
import {
  type ArchiveStep,
  type Command,
  type CommandResult,
  type Condition,
  isStampable,
  type Move,
  type Part,
  type ShardMap,
  type ShardStep,
  TIMELINE_ORIGINS,
  toRevision,
} from "../../src/kv/index.ts";
import { SAMPLE_IMPORT } from "./sample-import.ts";

type Samples<T extends { readonly type: string }> = {
  readonly [Type in T["type"]]: Omit<Extract<T, { readonly type: Type }>, "type">;
};

function each<T extends { readonly type: string }>(samples: NoInfer<Samples<T>>): readonly T[] {
  return Object.entries<object>(samples).map(([type, fields]) => ({ type, ...fields }) as T);
}

const key = Uint8Array.of(0x6b);
const value = Uint8Array.of(0x76);
const revision = toRevision(2 ** 40);
const lease = 2n ** 64n - 1n;
const range = { start: key, end: value };
const limits = { keysMax: 1, bytesMax: 2 };
const growthMax = [{ prefix: key, keys: 3, bytes: 4 }];
const mark = { id: new Uint8Array(16).fill(1), fingerprint: new Uint8Array(16).fill(2), key: "k" };

export const SAMPLE_RESULTS: readonly CommandResult[] = each<CommandResult>({
  put: { revision, created: true, lease },
  deleted: { revision, count: 1 },
  batch: { revision, puts: 1, deletes: 2 },
  transaction: { revision, succeeded: true, changes: 2 },
  checkpointed: { revision },
  granted: { revision, lease },
  repeated: { revision, record: 1 },
  compacted: { revision, compactRevision: toRevision(1) },
  verified: { revision },
  settings: { revision },
  failed: { revision, code: "DEMOTED", current: toRevision(1) },
});

const interval = { start: "a", end: "b" };
const size = { keys: 1, bytes: 2 };
const move: Move = { ...interval, id: 3, from: 0, to: 1, reason: "manual", size, startedAtMs: 4 };
const map: ShardMap = {
  version: 1,
  shards: (["filling", "active", "draining"] as const).map((phase) => ({
    clusterId: "c",
    members: [{ name: "n", peerAddress: "p" }],
    phase,
  })),
  prefixes: ["p"],
  balances: true,
  dedicated: [{ shard: 1, prefix: "p" }],
  retainMs: 2,
  goal: { ...interval, to: 1 },
  move,
  cancelReason: "r",
  last: { move, cancelReason: "l" },
  recovery: {
    replaced: "c",
    losses: (["recentWrites", "someKeys", "allKeys"] as const).map((lost) => ({
      ...interval,
      lost,
    })),
  },
};
const batch = {
  cursor: { key: "k", revision: 1, sub: 2, record: 3, isCaughtUp: true },
  changes: [
    { key, value, modRevision: revision, createRevision: toRevision(1), version: 2, lease },
  ],
  records: [{ ...mark, atMs: 1, result: { type: "verified", revision } as const }],
};
const hosted = { lease, grantRevision: 1 };
const part: Part = {
  ...limits,
  guards: [{ comparison: { range, target: "version", operator: "=", operand: 0 }, holds: false }],
  writes: [
    { sub: 1, write: { type: "put", key, value, lease, returnsPrevious: true, mustExist: true } },
    { sub: 2, write: { type: "delete", range } },
  ],
  growthMax: [{ prefix: key, keys: -1, bytes: 2 }],
  mark,
};
const shardSteps: readonly ShardStep[] = [
  ...each<ShardStep>({
    configure: { shard: 1, map },
    advance: {},
    forget: { revision },
    begin: { move },
    copy: { move: 1, steps: 2, batch },
    freeze: { move },
    thaw: { revision },
    cancel: { move: 1 },
    discard: { move: 1 },
    purge: { move: 1 },
    pause: {},
    resume: { revision },
    reset: { expected: "e", ranges: [interval], revision, map, move: 1, isOrdered: true },
    finish: { id: 1, result: { type: "deleted", revision, count: 2 } },
    host: { leases: [hosted] },
    endGuest: { ...hosted, why: "expired" },
    release: { move, size },
    adopt: { move: 1 },
    reserve: { shard: 1, term: 2, count: 3, applied: 4, watermark: 5, replacesTerm: 6 },
    confirm: { shard: 1, revisions: [2, revision], progress: { clusterId: "c", applied: 3 } },
    attach: { shard: 1, leases: [{ lease, prefix: "p" }] },
    commit: {
      id: 1,
      snapshot: 2,
      shards: [3, 4],
      leases: [{ ...hosted, deletes: 5, isRequired: true }],
      part: { ...limits, guards: [], writes: [] },
      result: { type: "batch", revision, puts: 1, deletes: 2 },
    },
    handover: { move, frozenAt: 1, size },
    prepare: { id: 1, snapshot: 2, holdMs: 3, part },
    abort: { id: 1 },
    expire: { watermark: 1 },
    absent: { shard: 1 },
    lockLease: { ...hosted, intervals: [interval], id: 1, snapshot: 2, holdMs: 3 },
    revoke: { lease, intervals: [interval], snapshot: 1, shards: [2], grantRevision: 3 },
    hostPrefixes: { leases: [{ ...hosted, shard: 1, prefix: "p", revision }] },
  }),
  { type: "endGuest", ...hosted, why: "revoked" },
  ...(["fill", "drain", "bytes", "requests"] as const).map(
    (reason): ShardStep => ({ type: "begin", move: { ...move, reason } }),
  ),
];

const progress = { index: 1, revision: 2, timeMs: 3, keys: [], inheritedKeys: ["k"] };
const timeline = { id: "t", beganAtMs: 1, parent: "p", parentRevision: 2, firstRevision: 3 };
const begin = { term: 1, clusterId: "c", inheritedShards: ["s"], progress };
const archiveSteps: readonly ArchiveStep[] = [
  ...TIMELINE_ORIGINS.toSorted().map(
    (origin): ArchiveStep => ({ type: "begin", ...begin, timeline: { ...timeline, origin } }),
  ),
  ...each<Exclude<ArchiveStep, { readonly type: "begin" }>>({
    claim: { term: 1, timeline: "t", writer: "w", revisionMin: 2 },
    checkpoint: { term: 1, timeline: "t", progress },
    demote: {},
    fence: {},
    cancel: { cancellation: "c" },
    resume: { cancellation: "c" },
    promote: { clearsFence: true },
  }),
];

const conditions = each<Condition>({ none: {}, absent: {}, exists: {}, modRevision: { revision } });
const stamp = { term: 1, revision, after: 2 };
const put = { type: "put", key, value } as const;

const commands = each<Exclude<Command, { readonly type: "import" | "shard" | "archive" }>>({
  put: { key, value, lease, condition: { type: "none" }, growthMax },
  delete: { key, condition: { type: "none" } },
  deleteRange: { ...range, ...limits },
  batch: { operations: [put, { ...put, lease: "kept" }, { type: "delete", key }], growthMax },
  transaction: {
    ...limits,
    growthMax,
    comparisons: [
      { range, target: "version", operator: "=", operand: 0 },
      { range, target: "createRevision", operator: ">", operand: -1 },
      { range, target: "modRevision", operator: "<", operand: 2 ** 53 },
      { range, target: "lease", operator: "!=", operand: lease },
      { range: { start: key, end: null }, target: "value", holds: true, keys: 1, revision },
    ],
    success: [{ type: "transaction", comparisons: [], success: [], failure: [] }],
    failure: [
      { ...put, returnsPrevious: true, lease, mustExist: true },
      { ...put, returnsPrevious: false, keepsValue: true, valueRevision: revision },
      { type: "delete", range, returnsPrevious: true },
      { type: "range", revision },
      { type: "reject", code: "KEY_NOT_FOUND" },
    ],
  },
  readOnlyTransaction: { revision, succeeded: true },
  grantLease: { lease, ttlMs: 1, owner: "o", leasesMax: 2 },
  reject: { code: "CONFLICT" },
  idempotent: { mark, command: { type: "reject", code: "CONFLICT" } },
  revokeLease: { lease, intervals: [interval] },
  expireLease: { lease, term: 1, grantedAt: 2 },
  checkpointLeases: { term: 1, clockMs: 2, idle: [{ lease, grantedAt: 3 }], renewed: [] },
  compact: { revision },
  verifyHash: { index: 1, hash: 2 },
  changeSettings: {
    configurationIndex: 2,
    settings: { featureVersion: 1, sealingKey: { id: "k", fingerprint: "f" } },
  },
  beginReencryption: {},
  reencrypt: {
    startedAt: 1,
    keys: 2,
    from: key,
    next: value,
    values: [{ key, modRevision: revision, value }],
  },
  stamped: { stamp, command: { type: "shard", step: { type: "advance" } } },
  setUsers: { version: 1, sealed: value, isResealed: true },
});

export const SAMPLE_COMMANDS: readonly Command[] = [
  ...commands,
  ...conditions.map((condition): Command => ({ ...put, condition })),
  ...commands.flatMap((command: Command): Command[] =>
    isStampable(command) ? [{ type: "stamped", stamp, command }] : [],
  ),
  ...SAMPLE_IMPORT,
  ...shardSteps.map((step): Command => ({ type: "shard", step })),
  ...archiveSteps.map((step): Command => ({ type: "archive", step })),
  { ...put, lease, condition: { type: "none" }, leaseGuards: [{ lease, grantedAt: 1 }] },
];
