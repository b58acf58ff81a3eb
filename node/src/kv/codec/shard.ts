/** The binary formats of a shard's state and of the steps that change it. */
import {
  type Fields,
  type Format,
  flag,
  list,
  oneOf,
  or,
  struct,
  text,
  u8,
  u64,
} from "../../codec/index.ts";
import type {
  CopyCursor,
  Frozen,
  Interval,
  Loss,
  Move,
  ShardMap,
  ShardMember,
  ShardState,
  Size,
} from "../shard/types.ts";
import type { CopiedBatch, OwnStep } from "../types.ts";
import { idempotencyRecordFormat } from "./idempotency.ts";
import { changeFormat } from "./import.ts";

const interval = { start: text, end: text };
const size = { keys: u64, bytes: u64 };
const tenure = { ...interval, since: u64, source: u8, restsUntilMs: u64 };

export const intervalFormat: Format<Interval> = struct(interval);
export const memberFormat: Format<ShardMember> = struct({ name: text, peerAddress: text });
export const cursorFormat: Format<CopyCursor> = struct({
  key: text,
  revision: u64,
  sub: u64,
  record: u64,
  isCaughtUp: flag,
});
export const copiedBatchFormat: Format<CopiedBatch> = struct({
  cursor: cursorFormat,
  changes: list(changeFormat),
  records: list(idempotencyRecordFormat),
});

export const sizeFormat: Format<Size> = struct(size);

const move = struct<Move>({
  ...interval,
  id: u64,
  from: u8,
  to: u8,
  reason: oneOf(["manual", "fill", "drain", "bytes", "requests"]),
  size: sizeFormat,
  startedAtMs: u64,
});
export const moveFormat: Format<Move> = move;

const loss = struct<Loss>({ ...interval, lost: oneOf(["recentWrites", "someKeys", "allKeys"]) });

const map = struct<ShardMap>({
  version: u64,
  shards: list(
    struct({
      clusterId: text,
      members: list(memberFormat),
      phase: oneOf(["filling", "active", "draining"]),
    }),
  ),
  prefixes: list(text),
  balances: flag,
  dedicated: list(struct<ShardMap["dedicated"][number]>({ shard: u8, prefix: text })),
  retainMs: u64,
  goal: or(struct<NonNullable<ShardMap["goal"]>>({ ...interval, to: u8 }), null),
  move: or(move, null),
  cancelReason: text,
  last: or(struct<NonNullable<ShardMap["last"]>>({ move, cancelReason: text }), null),
  recovery: or(
    struct<NonNullable<ShardMap["recovery"]>>({ replaced: text, losses: list(loss) }),
    null,
  ),
});

export const shardStateFormat: Format<ShardState> = struct({
  shard: u8,
  map,
  owned: list(struct(tenure)),
  past: list(struct({ ...tenure, move: u64, until: u64, target: u8, purgedAt: or(u64, null) })),
  floor: u64,
  frozen: or(
    struct<Frozen>({ ...interval, move: u64, revision: u64, settledAt: or(u64, null) }),
    null,
  ),
  decided: struct({ move: u64, until: or(u64, null), atMs: u64 }),
  incoming: or(
    struct<NonNullable<ShardState["incoming"]>>({
      ...size,
      move,
      steps: u64,
      cursor: cursorFormat,
    }),
    null,
  ),
  begun: u64,
  adopted: u64,
  garbage: list(struct({ ...interval, ...size, move: u64 })),
  splitAt: u64,
  regroupedAt: u64,
  pausedAt: u64,
});

export const ownStepFields: {
  readonly [Step in OwnStep as Step["type"]]: Fields<Omit<Step, "type">>;
} = {
  configure: { shard: u8, map },
  advance: {},
  forget: { revision: u64 },
  begin: { move },
  copy: { move: u64, steps: u64, batch: copiedBatchFormat },
  freeze: { move },
  thaw: { revision: u64 },
  cancel: { move: u64 },
  discard: { move: u64 },
  purge: { move: u64 },
  pause: {},
  resume: { revision: u64 },
  reset: {
    expected: text,
    ranges: list(intervalFormat),
    revision: u64,
    map,
    move: u64,
    isOrdered: flag,
  },
};
