/** The limits of a batch of effects, and the marks of what goes into the state's hash. */
import type { HistorySegmentLimits } from "../history/segments.ts";
import type { HashSecret } from "./keyed-hash.ts";
import type { IdempotencyLimits } from "./pending-idempotency.ts";

/** First bytes of what is hashed for effects that are no events (whose first byte is a tag). */
export const hashMarks = {
  compaction: 0x43,
  settings: 0x46,
  configuration: 0x47,
  idempotency: 0x49,
  leaseClock: 0x4b,
  lease: 0x4c,
  reencrypted: 0x52,
} as const;

export interface EffectsOptions extends HistorySegmentLimits {
  /** Records kept in memory for those that overwrite them. */
  readonly recordCacheBytes: number;
  /** Keeps clients from choosing keys that are slow to look up. */
  readonly hashSecret: HashSecret;
  /** A row of events is closed at this size, so that no reader has to take in a huge one. */
  readonly eventBlockBytes: number;
  /** As `eventBlockBytes`, for superseded records: each step into the past reads such a row. */
  readonly packedHistoryBytes: number;
  /** Changes of one revision whose old records are packed: a reader looks through all of them. */
  readonly packedChangesMax: number;
  /** Rows that a range delete reads at a time. */
  readonly rangeRowsMax: number;
  readonly idempotency: IdempotencyLimits;
}
