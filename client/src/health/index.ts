/**
 * The health rules, which `kv check` and the console share. They are pure and run in a browser, and
 * their thresholds are those of the alerts. They aren't part of the published package.
 */

export { findAccessProblems, quotaState } from "./access.ts";
export {
  archivingProblemOf,
  findStoreBackupProblems,
  isArchiving,
  isFlushed,
  isUnchanged,
  revisionOf,
} from "./backups.ts";
export { byteUnitOf, formatBytes } from "./bytes.ts";
export {
  type ClusterObservation,
  findClusterProblems,
  type MemberHealth,
  type MemberState,
  memberHealth,
  rolledBackMember,
  SYNC_P99_MS_MAX,
  VOLUME_USED_MAX,
} from "./cluster.ts";
export { describeRotation, describeUse, type KeyUse, keyUses } from "./encryption-keys.ts";
export { type Finding, type Severity, sortFindings } from "./finding.ts";
export {
  formatRate,
  type LoadOrder,
  type LoadSummary,
  loadOrders,
  longestStage,
  showClient,
  showKey,
  showWatched,
  summarizeLoad,
} from "./load.ts";
export { type Operated, operatedBy } from "./operator-managed.ts";
export {
  type CertificateHealth,
  certificateHealth,
  clusterKeyUses,
  findSecurityProblems,
  leaderReport,
} from "./security.ts";
export {
  copiedShare,
  describeHotspot,
  describeLoss,
  describeMove,
  describePhase,
  describeRange,
  findShardProblems,
} from "./shards.ts";
export { findSlowness, findUnmeasured } from "./slowness.ts";
export { sumTenants, type TenantTotals } from "./tenants.ts";
