/** The HTTP contract of KVCluster, shared by node, client and operator. */

export {
  type AccessResponse,
  type AccessRules,
  accessResponseSchema,
  accessRulesSchema,
  type Claims,
  type ClientLimitName,
  type ClientLimits,
  claimsSchema,
  clientLimitNames,
  type Grant,
  type KeyInForce,
  type KvClaim,
  kvClaimSchema,
  type Policy,
  type PolicyFile,
  type PolicyInForce,
  policyFileSchema,
  type Quota,
  type QuotaInForce,
  type SignInIssuer,
  type Verb,
  verbs,
} from "./access.ts";
export { ARRIVAL_BEAT_MS, ArrivalClock, QUEUED_MS_MAX } from "./arrival-clock.ts";
export {
  type AuditLineType,
  type AuditPosition,
  auditFullName,
  auditFullNames,
  auditFullNumber,
  auditLine,
  auditPositionOf,
  auditSealOf,
  auditStart,
  auditTypeOf,
} from "./audit.ts";
export {
  BACKUP_END_BYTES,
  BACKUP_MAGIC,
  BACKUP_VERSION,
  type BackupTotals,
  encodeBackupEnd,
  isBackupEnd,
} from "./backup.ts";
export {
  type AddMemberBody,
  type AddMemberResponse,
  addMemberBodySchema,
  addMemberResponseSchema,
  type ChangeResponse,
  type ClusterMember,
  type ClusterStatus,
  changeResponseSchema,
  clusterStatusSchema,
  type JoinBody,
  joinBodySchema,
  type LeaderResponse,
  leaderResponseSchema,
  type MemberAddressesBody,
  type MemberInfo,
  type MemberList,
  type MemberRole,
  memberAddressesBodySchema,
  memberListSchema,
  type NodeIdentity,
  type NodeRole,
  nodeIdentitySchema,
  type TransferBody,
  transferBodySchema,
} from "./cluster.ts";
export type { ErrorInfo } from "./errors.ts";
export {
  concernsData,
  concernsNode,
  type ErrorCode,
  errorGroups,
  errorInfo,
  errorTable,
  isErrorCode,
  problemType,
} from "./errors.ts";
export { formatEtag, headers, lacksLength, parseEtag, REQUEST_ID_PATTERN } from "./headers.ts";
export { encodeKeyPath, encodeKeyQuery, type JsonKey, lockKeySuffix, prefixEnd } from "./keys.ts";
export {
  type BatchOperation,
  type BatchRequest,
  type BatchResponse,
  batchRequestSchema,
  batchResponseSchema,
  type CompactRequest,
  type CompactResponse,
  compactRequestSchema,
  compactResponseSchema,
  type DeleteResponse,
  deleteResponseSchema,
  type ListItem,
  type ListPage,
  listItemSchema,
  listPageSchema,
  type PutResponse,
  putResponseSchema,
} from "./kv.ts";
export {
  LEASE_TTL_MS_MAX,
  LEASE_TTL_MS_MIN,
  type LeaseDetails,
  type LeaseList,
  type LeaseRenewal,
  type LeaseRequest,
  type LeaseSummary,
  leaseDetailsSchema,
  leaseListSchema,
  leaseRenewalSchema,
  leaseRequestSchema,
  leaseSummarySchema,
} from "./leases.ts";
export { defaultLimits, MEMBER_NAME_PATTERN } from "./limits.ts";
export {
  type ClusterHistory,
  clusterHistorySchema,
  type LeaderChange,
  type MemberHistory,
  type MetricName,
  type MetricSeries,
  metricNames,
  spanLengthsMs,
} from "./metric-history.ts";
export { PROBLEM_MEDIA_TYPE, type Problem, problemSchema } from "./problem.ts";
export { closeAfterUpload } from "./rejected-upload.ts";
export { type DocumentOf, type JsonSchema, schemaOf } from "./schema.ts";
export {
  type AuditInUse,
  type CertificateInUse,
  type ClusterSecurity,
  clusterSecuritySchema,
  LIMITED_CLIENTS_MAX,
  type LimitedClient,
  type MemberSecurity,
} from "./security.ts";
export {
  type Alarm,
  type EncryptionKey,
  type EncryptionStatus,
  type Health,
  type HealthCheck,
  healthSchema,
  type NodePhase,
  type NodeStatus,
  nodeStatusSchema,
  type PendingChange,
  type Readiness,
  readinessSchema,
  type StateHash,
  stateHashSchema,
  type ValueEncryption,
} from "./status.ts";
export {
  type ComparisonOperator,
  type JsonRange,
  type TransactionComparison,
  type TransactionOutcome,
  type TransactionRequest,
  type TransactionResponse,
  type TransactionStep,
  type TransactionStepResult,
  transactionRequestSchema,
  transactionResponseSchema,
} from "./transaction.ts";
export { type WatchedChange, type WatchedRevision, watchedRevisionSchema } from "./watch.ts";
export {
  type ClusterWatches,
  clusterWatchesSchema,
  type MemberWatches,
  WATCH_GROUPS_MAX,
  type WatchGroup,
} from "./watch-stats.ts";
