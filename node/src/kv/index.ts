/** The state machine's door. */
export { applyCommand, type EffectSink, isTriedAgain, type StateView } from "./apply.ts";
export {
  checkFeatureVersion,
  FEATURE_VERSION,
  FIRST_SETTINGS,
  isSameKey,
  readClusterSettings,
  readSealingKey,
  settingsAfter,
  writeClusterSettings,
  writeSealingKey,
} from "./cluster-settings.ts";
export { decodeCommand, encodeCommand, readHeader, stampTimestamp } from "./command-codec.ts";
export { isOnceCommand, neededFeatureVersion } from "./command-numbers.ts";
export { keysRead, readsRange } from "./command-reads.ts";
export {
  decodeEventBlock,
  EVENT_BLOCK_FORMAT,
  EVENT_LENGTH_BYTES,
  eventBytes,
  type StoredEvent,
  writeEvent,
} from "./event-codec.ts";
export {
  decodeRecordBlock,
  decodeRecordInBlock,
  encodeIdempotencyRecord,
  encodeRecordBlock,
} from "./idempotency-codec.ts";
export {
  currentKey,
  currentRange,
  decodeEventKey,
  decodeHistoryKey,
  EVENT_KEY_BYTES,
  type EventPlace,
  eraRange,
  eventKey,
  firstRecordAt,
  type HistoryPlace,
  historyEnd,
  historyKey,
  historyKeyBytes,
  historyRange,
  type KeyRange,
  keyWithLease,
  leaseAt,
  leasedKey,
  leasedRange,
  leaseKey,
  packedHistoryKey,
  packedHistoryPlace,
  prefixEnd,
  RECORDS_PER_BLOCK,
  recordBlockKey,
  recordBlockRange,
  supersededValue,
  supersededValueKey,
  supersededValueRange,
  TAG_END,
  TAG_EVENT,
  TAG_HISTORY,
  TAG_IDEMPOTENCY,
  TAG_KEY,
  TAG_LEASE,
  TAG_META,
  TAG_PACKED_HISTORY,
  TAG_VALUE,
  tagRange,
  valueKey,
  valueOwner,
  writeEventKey,
  writeHistoryKey,
} from "./key-space.ts";
export { decodeLease, encodeLease } from "./lease-codec.ts";
export {
  DELETION_BYTES_MAX,
  LEASE_ID_MAX,
  leaseAfter,
  leasedKeyBytes,
  NO_LEASE,
} from "./leases.ts";
export type { Row, Rows, SeenKey } from "./own-writes.ts";
export {
  findPackedRecord,
  type PackedRecord,
  writePackedRecord,
} from "./packed-history.ts";
export {
  ATTACHED_VALUE_BYTES_MAX,
  decodeRecord,
  decodeVersion,
  detach,
  encodeRecord,
  readRecord,
  recordBytes,
  type Scratch,
  TOMBSTONE,
  valueBytes,
  writeRecord,
} from "./record-codec.ts";
export { readReencryption, withValue, writeReencryption } from "./reencryption.ts";
export { fromNumbers, isFailure, toNumbers } from "./result-numbers.ts";
export {
  allComparisons,
  allOperations,
  allPuts,
  type Evaluated,
  evaluate,
  type OperationResult,
  type Outcome,
  type Read,
  rewrite,
  satisfies,
  TRANSACTION_DEPTH_MAX,
} from "./transaction.ts";
export { transactionBytes } from "./transaction-codec.ts";
export type {
  ClusterSettings,
  Command,
  CommandFailure,
  CommandResult,
  Comparison,
  ComparisonOperator,
  Condition,
  DeleteOperation,
  IdempotencyMark,
  IdempotencyRecord,
  KeySpan,
  KvRecord,
  Lease,
  LeaseEnd,
  LeaseRef,
  MetadataComparison,
  OnceCommand,
  PutOperation,
  RecordMetadata,
  Reencryption,
  Revision,
  SealingKey,
  StoredLease,
  StoredRecord,
  Transaction,
  TransactionLimits,
  TransactionOperation,
  TransactionPut,
} from "./types.ts";
export { toRevision } from "./types.ts";
