/**
 * The key-value data model: commands, the rules that apply them (apply/), and their binary formats
 * (codec/). Everything here is deterministic and does no I/O.
 */

export {
  applyCommand,
  intervalsOf,
  isRetriedByProposer,
  keysRead,
  leasedPuts,
  locksOfWrite,
  readsRange,
  readsValue,
} from "./apply/apply.ts";
export { hasPrefix } from "./apply/growth.ts";
export { LEASE_KEY_BYTES_MAX, leaseAfter } from "./apply/lease.ts";
export { excludes, hasRoomForPart, type Locks, locksOf, partBytes } from "./apply/prepared.ts";
export { hasDuplicateKey } from "./apply/put-delete.ts";
export { deletionBytesMax, NO_RANGE_LIMITS } from "./apply/range-budget.ts";
export { hostsToCheck } from "./apply/revocation.ts";
export { changesParticipant, isDeposed, withDeletes } from "./apply/sequencer.ts";
export { tenuresFrom } from "./apply/shard.ts";
export type { EffectSink, LeaseMarks, RangeDelete, StateView } from "./apply/state.ts";
export { COMPARED_KEYS_MAX, comparedKeysOf, holdsFor, satisfies } from "./apply/transaction.ts";
export { USERS_SEALING_NAME } from "./apply/users.ts";
export {
  archiveStateFormat,
  changesData,
  settingsAfterTerm,
  TIMELINE_ORIGINS,
  WRITERS_MAX,
} from "./archive.ts";
export { FEATURE_VERSION, FIRST_SETTINGS, isSameKey, settingsAfter } from "./cluster-settings.ts";
export {
  commandBytes,
  commandFormat,
  decodeCommand,
  encodeCommand,
  isRetryableCommand,
  isStampable,
  neededFeatureVersion,
  readHeader,
  stampTimestamp,
} from "./codec/command.ts";
export {
  decodeEventBlock,
  EVENT_BLOCK_FORMAT,
  EVENT_LENGTH_BYTES,
  eventBytes,
  type StoredEvent,
  writeEvent,
} from "./codec/event.ts";
export { revision as revisionFormat } from "./codec/fields.ts";
export {
  decodeRecordBlock,
  decodeRecordInBlock,
  encodeIdempotencyRecord,
  encodeRecordBlock,
  ID_CLIENT_BYTES,
  idempotencyRecordFormat,
  RECORD_KEY_LENGTH_MAX,
} from "./codec/idempotency.ts";
export { decodeLease, encodeLease } from "./codec/lease.ts";
export {
  decodeDecision,
  decodePart,
  encodeDecision,
  encodePart,
  leaseHostsFormat,
  queuedDecisionFormat,
  reservationFormat,
  voteFormat,
} from "./codec/ledger.ts";
export {
  findPackedRecord,
  type PackedRecord,
  writePackedRecord,
} from "./codec/packed-history.ts";
export {
  ATTACHED_VALUE_BYTES_MAX,
  decodeRecord,
  decodeRecordIn,
  decodeVersion,
  detach,
  encodeRecord,
  RECORD_HEADER_BYTES,
  readRecord,
  recordBytes,
  type Scratch,
  TOMBSTONE,
  valueBytes,
  writeRecord,
} from "./codec/record.ts";
export { fromNumbers, isFailure, resultFormat, toNumbers } from "./codec/result.ts";
export { featureVersionFormat, sealingKeyFormat, settingsFormat } from "./codec/settings.ts";
export {
  copiedBatchFormat,
  cursorFormat,
  intervalFormat,
  memberFormat,
  shardStateFormat,
} from "./codec/shard.ts";
export { transactionBytes } from "./codec/transaction.ts";
export {
  currentKey,
  currentRange,
  decisionKey,
  decodeEventKey,
  decodeHistoryKey,
  decodePackedHistoryKey,
  EVENT_KEY_BYTES,
  type EventPosition,
  eventKey,
  firstRecordAt,
  type HistoryPosition,
  historyEnd,
  historyKey,
  historyKeyBytes,
  historyRange,
  historySegmentRange,
  type KeyRange,
  keyWithLease,
  leaseAt,
  leasedKey,
  leasedRange,
  leaseKey,
  packedHistoryKey,
  partKey,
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
  TAG_LEDGER,
  TAG_META,
  TAG_PACKED_HISTORY,
  TAG_SUPERSEDED_VALUE,
  TAG_VALUE,
  tagRange,
  valueKey,
  valueOwner,
  writeEventKey,
  writeHistoryKey,
} from "./engine-layout.ts";
export { fairShare } from "./fair-share.ts";
export { ENCODED_CHARS_MAX, KeySet } from "./key-set.ts";
export { creatorOf, decodeOwner, encodeOwner, isCreatedIn, withCreator } from "./lease-owner.ts";
export {
  findDenial,
  guardsOf,
  holdsGuard,
  type KeysLocation,
  locateKeys,
  NEEDS_ALL_KEYS,
  withoutGuards,
} from "./lease-rights.ts";
export { nothingToReencrypt, withValue } from "./reencryption.ts";
export {
  acceptsWrites,
  firstShardState,
  isParticipant,
  isSharded,
  isVisibleEvent,
  NO_MAP,
  owns,
  readCeiling,
  SHARDS_MAX,
} from "./shard/fence.ts";
export {
  ALL_KEYS,
  byStart,
  clip,
  commonPrefix,
  covers,
  encloses,
  findInterval,
  fromBound,
  hasKey,
  hasKeys,
  hull,
  keyInterval,
  LAST,
  merged,
  overlaps,
  overlapsAny,
  prefixInterval,
  subtract,
  toBound,
  toInterval,
} from "./shard/intervals.ts";
export {
  absentSince,
  appliedBy,
  KEY_ORDER_SUB,
  lateFinish,
  ledgerOf,
  needsStamp,
  participantOf,
  unstamped,
} from "./shard/ledger.ts";
export { partitionOf } from "./shard/partitions.ts";
export {
  fingerprintOf,
  firstLosses,
  newestMap,
  type RestoredShards,
  restoreShards,
  withLosses,
} from "./shard/restore.ts";
export type {
  CopyCursor,
  Incoming,
  Interval,
  Loss,
  Move,
  PastTenure,
  ShardEntry,
  ShardMap,
  ShardMember,
  ShardState,
  Size,
  Tenure,
} from "./shard/types.ts";
export {
  allComparisons,
  allOperations,
  allPuts,
  TRANSACTION_DEPTH_MAX,
  toLogged,
} from "./transaction-tree.ts";
export type {
  ArchiveProgress,
  ArchiveState,
  ArchiveStep,
  ClusterSettings,
  Command,
  CommandFailure,
  CommandResult,
  ComparedValues,
  Comparison,
  ComparisonOperator,
  Condition,
  CopiedBatch,
  Decision,
  DeleteOperation,
  Growth,
  Guard,
  IdempotencyMark,
  IdempotencyRecord,
  ImportCommand,
  ImportedChange,
  ImportState,
  ImportStep,
  KeySpan,
  KvRecord,
  Lease,
  LeaseEnd,
  LeaseHost,
  LeaseRef,
  Ledger,
  MetadataComparison,
  OrderedWrite,
  Part,
  PreparedPart,
  Progress,
  PutOperation,
  QueuedDecision,
  RangeLimits,
  RecordMetadata,
  ReencryptedValue,
  Reencryption,
  Reservation,
  RetryableCommand,
  Revision,
  SealingKey,
  ShardStep,
  Stamp,
  StampedCommand,
  StoredLease,
  StoredRecord,
  Timeline,
  TimelineOrigin,
  Transaction,
  TransactionOperation,
  TransactionPut,
  Vote,
} from "./types.ts";
export { LEASE_ID_MAX, NO_LEASE, toRevision } from "./types.ts";
export { endsBefore, isEmptySpan, nextKey, WriteSet, type Written } from "./write-set.ts";
