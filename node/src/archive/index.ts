/**
 * Continuous backups (docs/adr/0015-continuous-backups.md). write/ runs on the leader, and read/
 * in the backup tool. Like the replica, this layer does I/O only through its ports.
 */

export { type Catalog, idsMarked, walk } from "./catalog.ts";
export { incompleteListing, withCheckedListings } from "./checked-listings.ts";
export { type Branch, chooseTimeline, decide, type History, isReplaced } from "./history.ts";
export {
  directoryOf,
  type FullBackup,
  fullPath,
  inheritedIdOf,
  type Marker,
  markerPath,
  segmentPath,
  TIMELINES,
  timelineName,
} from "./names.ts";
export { DamageError, NO_BYTES, readObject, timeOf } from "./objects.ts";
export { type Chain, chainsOf, compareTo, includes, notRestorable } from "./periods.ts";
export {
  type Archive,
  ArchiveError,
  isFull,
  type Listing,
  type ObjectCipher,
  type ObjectStore,
  type RecoverableKey,
} from "./ports.ts";
export { type LogPiece, listSegments, readFull, readLog } from "./read/downloads.ts";
export { checkLayout, type RestoredShard, readLayout } from "./read/layout.ts";
export { begunPromotion, openLastSegment, type Promotion, promote } from "./read/promotion.ts";
export { awaitEnd, type EndRequest, type RevisionListener, readEnd } from "./read/store-end.ts";
export { listTimelines, summarize, Timelines } from "./read/timelines.ts";
export {
  endMsOf,
  endsInGap,
  findLoss,
  isDemoted,
  numberOf,
  pinTarget,
  type StoreCatalog,
  verifiedPeriodsOf,
} from "./store-catalog.ts";
export {
  Archiver,
  BACKUP_ACTIONS,
  type BackupAction,
} from "./write/archiver.ts";
export {
  combineReports,
  type SilentShard,
  type StorePoint,
  withSilentShards,
} from "./write/reports.ts";
export type { ArchiverOptions, Destination, ShardReport } from "./write/setup.ts";
export type { WriteHold } from "./write/write-hold.ts";
