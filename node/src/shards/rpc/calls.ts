/**
 * The calls that a shard serves, and their wire format. All calls of one turn share a frame.
 *
 *   request frame   for each call: ID u64, method u8, deadline in ms u64, the same as a time of
 *                   the member's clock u64, minimum index u64, request
 *   response frame  for each call: ID u64, method u8, then 1 and the response, or 0 and a failure;
 *                   then the ID 0 and a trailer
 *
 * The trailer is made after all responses of its frame. So if it says that the shard still owns a
 * range, the shard owned it during those reads. Values stay encrypted.
 */
import {
  big64,
  bytes,
  type Format,
  flag,
  list,
  nothing,
  oneOf,
  or,
  struct,
  text,
  u8,
  u64,
  union,
} from "../../codec/index.ts";
import {
  type Command,
  type CommandResult,
  type CopiedBatch,
  type CopyCursor,
  commandFormat,
  copiedBatchFormat,
  cursorFormat,
  type EventPosition,
  fromNumbers,
  type IdempotencyRecord,
  type Interval,
  idempotencyRecordFormat,
  intervalFormat,
  type KvRecord,
  memberFormat,
  type Revision,
  readSealingKey,
  type SealingKey,
  type ShardMember,
  type Size,
  shardStateFormat,
  toNumbers,
  toRevision,
  writeSealingKey,
} from "../../kv/index.ts";
import type {
  Announcement,
  ClientIdentity,
  CurrentRecord,
  CurrentRecords,
  EventsResult,
  GetResult,
  HistoryWindow,
  KeyGrouping,
  LeaseQuery,
  LeaseRow,
  ScanRequest,
  ScanResult,
  ShardPosition,
  StaleLimit,
} from "../../replica/index.ts";
import type { QuotaUsage, Renewal, RenewalPage } from "../ports.ts";

/** What a member regularly tells every router about itself. */
export interface Report {
  /** Its setting `sharding.shard`. */
  readonly shard: number;
  readonly term: number;
  readonly role: "leader" | "follower" | "leaderless";
  readonly members: readonly ShardMember[];
  readonly announcement: Announcement;
  readonly sealingKey: SealingKey | null;
  /** Nothing that can be read there needs another key than the sealing key. */
  readonly isReencrypted: boolean;
  readonly freeBytes: number;
  /** Only the leader reports it. */
  readonly usage: readonly QuotaUsage[];
  /** The latest move that it had decided when it counted that. */
  readonly decidedMove: number;
  /** The shards whose leaders it's connected to. */
  readonly reaches: readonly number[];
}

export interface Trailer {
  /** Its `state` is null if the connection has carried that state before. */
  readonly position: ShardPosition;
  readonly report: Report | null;
  /** The member's monotonic clock. */
  readonly clockMs: number;
}

/** Neighboring partitions of one shard. */
export interface Chunk extends Interval, Size {
  /** The first key, if all keys are in one partition. */
  readonly onlyIn: string | null;
}

export interface Census {
  /** In order. They tile the shard's ranges. */
  readonly chunks: readonly Chunk[];
  /** False if the shard's ranges or the prefixes have changed since. */
  readonly isCurrent: boolean;
}

/** The recent requests that one member has served. */
export interface Load {
  readonly perSecond: number;
  /** A uniform sample of their keys. */
  readonly keys: readonly string[];
}

export interface KeyAt {
  readonly key: Uint8Array;
  readonly revision: Revision | null;
}

/** The request and response of each method. Most are those of `ReplicaPort`. */
interface Methods {
  propose: [{ readonly command: Command; readonly writer: ClientIdentity | null }, CommandResult];
  readBarrier: [null, null];
  /** Responds with the state's age in ms, if it's known. */
  boundAge: [StaleLimit, number | null];
  get: [Uint8Array, CurrentRecord];
  getMany: [readonly Uint8Array[], CurrentRecords];
  /** Responds to the first of the reads: to one at least. */
  getAt: [
    { readonly reads: readonly KeyAt[]; readonly window: HistoryWindow },
    readonly GetResult[],
  ];
  scan: [Omit<ScanRequest, "defer">, ScanResult];
  events: [{ readonly from: EventPosition; readonly bytesMax: number }, EventsResult];
  /** The revision must be one that some shard has reached. */
  advance: [number, null];
  /** Responds when the revision is higher, or after a short time. */
  awaitRevision: [number, null];
  getLeases: [readonly bigint[], readonly (LeaseRow | undefined)[]];
  listLeases: [{ readonly from: bigint; readonly max: number }, readonly LeaseRow[]];
  countLeases: [null, number];
  leasedKeys: [
    { readonly id: bigint; readonly from: Uint8Array; readonly max: number },
    readonly Uint8Array[],
  ];
  timeToLive: [LeaseQuery, number];
  idempotencyRecord: [number, IdempotencyRecord | undefined];
  /** null: the cursor is compacted, or the shard no longer owns the range. */
  readBatch: [{ readonly range: Interval; readonly cursor: CopyCursor }, CopiedBatch | null];
  census: [null, Census];
  load: [null, Load];
  /** The current values of these fields of its report. */
  usage: [null, Pick<Report, "usage" | "decidedMove">];
  /** These three go to one member, and name a backup's snapshot by the revision of its pause. */
  openSnapshot: [number, Readonly<Record<"revision" | "index" | "term", number>>];
  readSnapshot: [{ readonly pause: number; readonly sequence: number }, Uint8Array | null];
  closeSnapshot: [number, null];
  /** An administrator's request about this shard's members. Only the service can decode it. */
  adminRead: [Uint8Array, Uint8Array];
  adminChange: [Uint8Array, Uint8Array];
  /** An action of continuous backups, which is safe to repeat, and its report as JSON. */
  backup: [string, string];
  /** The renewals of login tokens since a cursor. */
  logins: [string, RenewalPage];
}

export type Method = keyof Methods;
export type RequestOf<M extends Method> = Methods[M][0];
export type ResponseOf<M extends Method> = Methods[M][1];

/** Executes calls. */
export type Handlers = {
  readonly [M in Method]: (request: RequestOf<M>, deadlineMs: number) => Promise<ResponseOf<M>>;
};

const revision: Format<Revision> = { write: u64.write, read: (from) => toRevision(from.u64()) };
const position = { revision, sub: u64 };
const window = oneOf(["visible", "retained"]);
const failure = { code: oneOf(["REVISION_COMPACTED", "REVISION_IN_FUTURE"]), revision };
const sealingKey: Format<SealingKey | null> = { write: writeSealingKey, read: readSealingKey };
const record = struct<KvRecord>({
  modRevision: revision,
  createRevision: revision,
  version: u64,
  lease: big64,
  value: bytes,
});
const lease = struct<LeaseRow>({
  id: big64,
  ttlMs: u64,
  owner: text,
  grantedAt: u64,
  idleSinceMs: or(u64, null),
  span: or(intervalFormat, undefined),
  weight: or(u64, undefined),
});
const result: Format<CommandResult> = {
  write: (writer, value) => {
    for (const number of toNumbers(value)) writer.u64(number);
  },
  read: (reader) => fromNumbers([reader.u64(), reader.u64(), reader.u64(), reader.u64()]),
};
/** Every routed write has this format, so it isn't built with `struct`, which is slower. */
const proposal: Format<RequestOf<"propose">> = {
  write: (to, { command, writer }) => {
    commandFormat.write(to, command);
    return writer === null ? to.u8(0) : to.u8(1).text(writer.issuer).text(writer.subject);
  },
  read: (from) => ({
    command: commandFormat.read(from),
    writer: flag.read(from) ? { issuer: from.text(), subject: from.text() } : null,
  }),
};
const grouping = struct<KeyGrouping>({ delimiter: bytes, prefixBytes: u64 });

const usage = list(struct<QuotaUsage>({ prefix: text, keys: u64, bytes: u64 }));

export const FORMATS: {
  readonly [M in Method]: readonly [Format<RequestOf<M>>, Format<ResponseOf<M>>];
} = {
  propose: [proposal, result],
  readBarrier: [nothing, nothing],
  boundAge: [struct({ maxAgeMs: or(u64, null) }), or(u64, null)],
  get: [bytes, struct({ record: or(record, undefined), revision: u64 })],
  getMany: [list(bytes), struct({ records: list(or(record, undefined)), revision: u64 })],
  getAt: [
    struct({ reads: list(struct<KeyAt>({ key: bytes, revision: or(revision, null) })), window }),
    list(union<GetResult>({ found: { record, revision }, absent: { revision }, failed: failure })),
  ],
  scan: [
    struct({
      start: bytes,
      end: bytes,
      revision: or(revision, null),
      limit: u64,
      bytesMax: u64,
      keysOnly: flag,
      countMax: u64,
      grouping: or(grouping, undefined),
      window: or(window, undefined),
    }),
    union({
      page: {
        rows: list(struct({ key: bytes, record })),
        groups: list(bytes),
        revision,
        more: flag,
        count: u64,
      },
      failed: failure,
    }),
  ],
  events: [
    struct({ from: struct<EventPosition>(position), bytesMax: u64 }),
    union({
      events: {
        events: list(
          struct({
            ...position,
            type: oneOf(["put", "delete"]),
            key: bytes,
            previousRevision: revision,
          }),
        ),
        next: struct<EventPosition>(position),
      },
      compacted: { revision },
    }),
  ],
  advance: [u64, nothing],
  awaitRevision: [u64, nothing],
  getLeases: [list(big64), list(or(lease, undefined))],
  listLeases: [struct({ from: big64, max: u64 }), list(lease)],
  countLeases: [nothing, u64],
  leasedKeys: [struct({ id: big64, from: bytes, max: u64 }), list(bytes)],
  timeToLive: [struct({ lease: big64, renews: flag }), u64],
  idempotencyRecord: [u64, or(idempotencyRecordFormat, undefined)],
  readBatch: [struct({ range: intervalFormat, cursor: cursorFormat }), or(copiedBatchFormat, null)],
  census: [
    nothing,
    struct({
      chunks: list(
        struct<Chunk>({ start: text, end: text, keys: u64, bytes: u64, onlyIn: or(text, null) }),
      ),
      isCurrent: flag,
    }),
  ],
  load: [nothing, struct({ perSecond: u64, keys: list(text) })],
  openSnapshot: [u64, struct({ revision: u64, index: u64, term: u64 })],
  readSnapshot: [struct({ pause: u64, sequence: u64 }), or(bytes, null)],
  closeSnapshot: [u64, nothing],
  adminRead: [bytes, bytes],
  adminChange: [bytes, bytes],
  backup: [text, text],
  usage: [nothing, struct({ usage, decidedMove: u64 })],
  logins: [
    text,
    struct({
      renewals: list(struct<Renewal>({ id: text, credentialId: text, untilMs: u64 })),
      cursor: text,
      hasMore: flag,
    }),
  ],
};

export const methodFormat: Format<Method> = oneOf(
  Object.keys(FORMATS).filter((name): name is Method => name in FORMATS),
);

/** These wait for the leader. The others read a member's state as it is. */
export const NEED_LEADER: ReadonlySet<Method> = new Set<Method>([
  "propose",
  "readBarrier",
  "get",
  "advance",
  "timeToLive",
  "readBatch",
  "adminChange",
]);

/** Without a response, the outcome of such a call is unknown, so it's never sent again. */
export function isChange(method: Method): boolean {
  return method === "propose" || method === "adminChange";
}

/** A frame is sent as soon as it has this size. */
export const FRAME_BYTES: number = 256 * 1024;
/** A member reports this often, and at once after a step or role change that others wait for. */
export const REPORT_MS = { leader: 500, other: 1000 } as const;

export interface Failure {
  /** From the protocol's error table, or `RETRY`. */
  readonly code: string;
  readonly message: string;
}

/** The call had no effect, and may succeed if it's sent again. */
export const RETRY = "RETRY";

export const failureFormat: Format<Failure> = struct({ code: text, message: text });

const report = struct<Report>({
  shard: u8,
  term: u64,
  role: oneOf(["leader", "follower", "leaderless"]),
  members: list(memberFormat),
  announcement: struct({ featureVersion: u8, activeKey: sealingKey, olderKeys: list(text) }),
  sealingKey,
  isReencrypted: flag,
  freeBytes: u64,
  decidedMove: u64,
  reaches: list(u8),
  usage,
});

export const trailerFormat: Format<Trailer> = struct({
  position: struct({
    index: u64,
    revision: u64,
    compactRevision: u64,
    stateIndex: u64,
    state: or(shardStateFormat, null),
  }),
  report: or(report, null),
  clockMs: u64,
});
