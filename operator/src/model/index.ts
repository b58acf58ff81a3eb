/** Exports of the operator's pure model: the resource, the observation and the actions. */

export { backupLimits } from "./api/backup-schema.ts";
export {
  checkSchemaVersion,
  kvClusterCrd,
  kvRestoreCrd,
  kvUserCrd,
  resourceNames,
  SCHEMA_VERSION,
  SCHEMA_VERSION_ANNOTATION,
  type SchemaError,
} from "./api/crd.ts";
export { decodeKVCluster, isKVRestore, isKVUser } from "./api/decode.ts";
export { fillDefaults } from "./api/defaults.ts";
export { isJsonObject, type Json, type JsonObject } from "./api/json.ts";
export { restoreStructure } from "./api/restore-schema.ts";
export { NAME_LENGTH_MAX, rootStructure } from "./api/schema.ts";
export { conditionTypes, statusLimits } from "./api/status-schema.ts";
export type {
  Condition,
  KVCluster,
  KVClusterSpec,
  KVClusterStatus,
  KVRestore,
  KVUser,
  PasswordSpec,
  Rejection,
  TlsMode,
} from "./api/types.ts";
export { userStructure } from "./api/user-schema.ts";
export { keepAnnotations } from "./desired/argo-cd.ts";
export { childKey, desiredChildren, isNeededByPods } from "./desired/children.ts";
export { trustedCaCerts } from "./desired/config/ca-config-map.ts";
export { differencesFrom, differsFrom } from "./desired/difference.ts";
export type { DesiredInputs } from "./desired/inputs.ts";
export {
  controllerRef,
  keptMetadata,
  observeSavedStatus,
  patchedMetadata,
  retainedMetadata,
} from "./desired/metadata.ts";
export { type Alert, runbookOf } from "./desired/monitoring/alert.ts";
export { operatorAlerts, operatorRuleGroups } from "./desired/monitoring/operator-alerts.ts";
export { clusterAlerts, clusterRuleGroups } from "./desired/monitoring/prometheus-rule.ts";
export { canonicalJson } from "./desired/stable-hash.ts";
export {
  CLIENTS_CERTIFICATE,
  certificateHosts,
  certificateSecretName,
  certifiedMembers,
  FOREIGN_CERTIFICATE,
  hasForeignCertificate,
  memberHosts,
  needsClientsCertificate,
  serviceHosts,
  tlsModeOf,
} from "./desired/tls.ts";
export { type Mutation, mutationOf } from "./desired/webhook-changes.ts";
export type { KubeObject, OwnerReference } from "./kube-object.ts";
export {
  ACCESS_ANNOTATION,
  API_GROUP,
  API_VERSION,
  CLASS_ANNOTATION,
  CLUSTER_LABEL,
  CONTENTS_ANNOTATION,
  childLabels,
  childNames,
  claimName,
  FIELD_MANAGER,
  generationOfTemplate,
  INSTANCE_LABEL,
  INTENT_ANNOTATION,
  KV_USER_MANAGER,
  kvUserName,
  kvUserSecretName,
  memberAddresses,
  NODE_CONTAINER,
  OPERATOR_NAME,
  ORIGIN_ANNOTATION,
  ordinalOf,
  PLAN_ANNOTATION,
  POD_SELECTOR,
  parentName,
  planPodName,
  podHost,
  ports,
  REQUEST_ANNOTATION,
  RESTART_ANNOTATION,
  RESTORE_ANNOTATION,
  RESTORE_CONTAINER,
  recoveredAnnotations,
  restorePodName,
  SCHEME_ANNOTATION,
  SHARDS_MAX,
  SUBJECT_ANNOTATION,
  SUPERSEDED_LABEL,
  shardName,
  TLS_VOLUME,
  userSecretName,
  veleroLabels,
  ZONE_LABEL,
} from "./names.ts";
export type {
  Capabilities,
  ConnectionData,
  IssuerView,
  NodePhase,
  NodeView,
  Observed,
  ObservedCa,
  ObservedCertificate,
  ObservedCertificates,
  ObservedClaim,
  ObservedKeyRing,
  ObservedKVUsers,
  ObservedOwnership,
  ObservedPassword,
  ObservedPlanPod,
  ObservedPod,
  ObservedRecoveryPod,
  ObservedResize,
  ObservedRestorePod,
  ObservedSecret,
  ObservedShard,
  ObservedStatefulSet,
  ObservedUserSecret,
  OperatorDefaults,
  PlanOutcome,
  RecoveryOutcome,
  RejectedPod,
  RestoreOutcome,
  VolumeContents,
} from "./observed.ts";
export type {
  AcceptedIds,
  Action,
  ApplyAction,
  CreateSecretAction,
  EventIntent,
  KubeAction,
  KVUserAction,
  Plan,
  StoreAction,
  StoreForUsers,
  UserChange,
} from "./plan/action.ts";
export { planChildren } from "./plan/children/children.ts";
export { namedConfigMaps } from "./plan/children/named-config-maps.ts";
export { hasNewEvidence } from "./plan/facts/volumes.ts";
export { plan } from "./plan/plan.ts";
export { currentGeneration } from "./plan/recovery/volume-generation.ts";
export { renewalWants } from "./plan/secrets/certificates.ts";
export { type Lifetime, planRenewal, type Renewal } from "./plan/secrets/renewal.ts";
export { type NeededSecret, neededSecrets } from "./plan/secrets/secrets.ts";
export { conditionOf, hasNewAlarm } from "./plan/status/condition.ts";
export { type EventReason, eventReasons } from "./plan/status/reasons.ts";
export { withFailedAction } from "./plan/status/stalled.ts";
export { passwordChange } from "./plan/users/accounts.ts";
export { admit, isWatched } from "./plan/users/admission.ts";
export { planKVUsers, type UserTask } from "./plan/users/kv-users.ts";
export { planUserStatus } from "./plan/users/status.ts";
export { compareQuantities, parseQuantity } from "./quantity.ts";
export {
  hasSharding,
  isShard,
  namesOf,
  restoreIdOf,
  restoreTimeOf,
  sharedChildren,
  storeOf,
} from "./store.ts";
export { formatTime, parseTime } from "./time.ts";
