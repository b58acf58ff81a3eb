/**
 * Types of the `KVCluster` resource (`kvcluster.io/v1alpha1`) as the API server returns it, with
 * the schema's defaults filled in.
 */

import type { DocumentOf } from "@kvcluster/protocol";
import type { kvRestoreSchema } from "./restore-schema.ts";
import type { kvClusterSchema } from "./schema.ts";
import type { kvUserSchema } from "./user-schema.ts";

/** A KVCluster with all defaults filled in. docs/reference/kvcluster.md lists its fields. */
export type KVCluster = DocumentOf<typeof kvClusterSchema>;

export type KVClusterSpec = KVCluster["spec"];
export type Retention = KVClusterSpec["storage"]["retention"]["whenDeleted"];
export type IssuerSpec = KVClusterSpec["auth"]["issuers"][number];
export type UserSpec = KVClusterSpec["auth"]["users"][number];
export type PasswordSpec = Pick<UserSpec, "passwordGeneration" | "keepPreviousPassword">;
export type PolicySpec = KVClusterSpec["auth"]["policies"][number];
export type SettingsSpec = NonNullable<KVClusterSpec["settings"]>;
/** An embedded Kubernetes type, such as a volume mount, in a list keyed by name. */
export type NamedPiece = NonNullable<KVClusterSpec["podTemplate"]["volumeMounts"]>[number];
export type BackupSpec = NonNullable<KVClusterSpec["backup"]>;
export type ArchiveLocation = Pick<BackupSpec, "s3" | "persistentVolumeClaim">;
export type RestoreSpec = NonNullable<KVClusterSpec["bootstrap"]["restore"]>;

export type KVClusterStatus = NonNullable<KVCluster["status"]>;
export type Condition = NonNullable<KVClusterStatus["conditions"]>[number];
export type MemberStatus = NonNullable<KVClusterStatus["members"]>[number];
export type MissingStatus = NonNullable<MemberStatus["missing"]>;
export type HistoryStatus = NonNullable<KVClusterStatus["history"]>;
export type Rejection = NonNullable<KVClusterStatus["rejections"]>[number];
export type EncryptionStatus = NonNullable<KVClusterStatus["encryption"]>;
export type StorageMoveStatus = NonNullable<KVClusterStatus["storageMove"]>;
export type ShardingStatus = NonNullable<KVClusterStatus["sharding"]>;
export type ShardStatus = ShardingStatus["shards"][number];
export type ArchiveStatus = NonNullable<KVClusterStatus["backup"]>;
export type RestoreStatus = NonNullable<KVClusterStatus["restore"]>;
export type TlsStatus = NonNullable<KVClusterStatus["tls"]>;
export type TlsMode = TlsStatus["mode"];

/** A request to recover a KVCluster that has lost its quorum. */
export type KVRestore = DocumentOf<typeof kvRestoreSchema>;
export type KVRestoreStatus = NonNullable<KVRestore["status"]>;
export type VolumeReport = NonNullable<KVRestoreStatus["volumes"]>[number];

/** An application's request for access to a store. */
export type KVUser = DocumentOf<typeof kvUserSchema>;
export type KVUserStatus = NonNullable<KVUser["status"]>;
