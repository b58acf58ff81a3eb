/** Exports of the pure model: the resource, what was observed, what may be done. */
export { kvClusterCrd, kvRestoreCrd, resourceNames } from "./api/crd.ts";
export { type Decoded, decodeKVCluster, isKVRestore } from "./api/decode.ts";
export { fillDefaults } from "./api/defaults.ts";
export { isJsonObject, type Json, type JsonObject } from "./api/json.ts";
export { restoreStructure } from "./api/restore-schema.ts";
export { nameLengthMax, rootStructure } from "./api/schema.ts";
export {
  judgeSchemaVersion,
  type SchemaFault,
  schemaVersion,
  schemaVersionAnnotation,
} from "./api/schema-version.ts";
export { conditionTypes, statusLimits } from "./api/status-schema.ts";
export type {
  Condition,
  KVCluster,
  KVClusterSpec,
  KVClusterStatus,
  KVRestore,
  KVRestoreStatus,
  Rejection,
  TlsMode,
} from "./api/types.ts";
export { controllerRef, retainedMetadata } from "./desired/child-metadata.ts";
export { childKey, desiredChildren, isNeededByPods } from "./desired/children.ts";
export { trustedCaCerts } from "./desired/config/ca-config-map.ts";
export { differencesFrom, differsFrom } from "./desired/difference.ts";
export type { DesiredInputs } from "./desired/inputs.ts";
export { keptMetadata, observeSavedStatus, patchedMetadata } from "./desired/kept-metadata.ts";
export { type Alert, runbookOf } from "./desired/monitoring/alert.ts";
export { operatorAlerts, operatorRuleGroups } from "./desired/monitoring/operator-alerts.ts";
export { clusterAlerts, clusterRuleGroups } from "./desired/monitoring/prometheus-rule.ts";
export { canonicalJson } from "./desired/stable-hash.ts";
export {
  certificateHosts,
  certificateSecretName,
  clientsCertificate,
  foreignCertificate,
  hasForeignCertificate,
  memberHosts,
  memberNames,
  needsClientsCertificate,
  serviceHosts,
  tlsModeOf,
} from "./desired/tls.ts";
export {
  apiGroup,
  apiVersion,
  childLabels,
  childNames,
  claimName,
  classAnnotation,
  clusterLabel,
  contentsAnnotation,
  fieldManager,
  generationOfTemplate,
  instanceLabel,
  intentAnnotation,
  memberAddresses,
  nodeContainer,
  ordinalOf,
  paths,
  podHost,
  podName,
  podSelector,
  ports,
  recoveredAnnotations,
  restartAnnotation,
  restoreAnnotation,
  restoreContainer,
  restorePodName,
  schemeAnnotation,
  subjectAnnotation,
  supersededLabel,
  tlsVolume,
} from "./names.ts";
export type {
  Capabilities,
  IssuerView,
  KubeObject,
  NodePhase,
  NodeView,
  Observed,
  ObservedCa,
  ObservedCertificate,
  ObservedCertificates,
  ObservedClaim,
  ObservedKeyRing,
  ObservedOwnership,
  ObservedPod,
  ObservedRecoveryPod,
  ObservedRestorePod,
  ObservedSecret,
  ObservedStatefulSet,
  OperatorDefaults,
  OwnerReference,
  RecoveryOutcome,
  RejectedPod,
  RestoreOutcome,
  VolumeContents,
} from "./observed.ts";
export type {
  Action,
  ApplyAction,
  CreateSecretAction,
  EventIntent,
  KubeAction,
  Plan,
  StoreAction,
} from "./plan/action.ts";
export { planChildren } from "./plan/children/children.ts";
export { type Mutation, mutationOf } from "./plan/children/mutations.ts";
export { namedConfigMaps } from "./plan/children/named-config-maps.ts";
export { plan } from "./plan/plan.ts";
export { currentGeneration } from "./plan/recovery/volume-generation.ts";
export { renewalWants } from "./plan/secrets/certificates.ts";
export { type Lifetime, planRenewal, type Renewal } from "./plan/secrets/renewal.ts";
export { type NeededSecret, neededSecrets } from "./plan/secrets/secrets.ts";
export { conditionOf } from "./plan/status/condition.ts";
export { type EventReason, eventReasons } from "./plan/status/reasons.ts";
export { withFailedAction } from "./plan/status/stalled.ts";
export { keepAnnotations } from "./pruning.ts";
export { bytesOf, compareQuantities, parseQuantity } from "./quantity.ts";
export { formatTime, parseTime } from "./time.ts";
