/** Where an archive is: its URL as a pod sees it, and the volume that the URL refers to. */

import { RESTORE_TIMEOUT_SECONDS } from "../../api/bootstrap-schema.ts";
import type { ArchiveLocation, KVCluster, RestoreSpec } from "../../api/types.ts";
import { archiveVolumes, paths } from "../../names.ts";
import { isShard } from "../../store.ts";
import type { JsonObject } from "../json.ts";

const CREDENTIALS = ["AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY", "AWS_SESSION_TOKEN"];

export function archiveUrl(location: ArchiveLocation & { readonly asOf?: string }): string {
  const { s3, persistentVolumeClaim, asOf } = location;
  const url = s3?.url ?? `file://${paths.archive}/${persistentVolumeClaim?.path}`;
  const query = Object.entries({
    endpoint: s3?.endpoint,
    region: s3?.region,
    pathStyle: s3?.pathStyle?.toString(),
    credentialsDirectory: s3?.credentialsSecret && paths.archive,
    caFile: s3?.caConfigMap && `${paths.archive}/ca.crt`,
    serverSideEncryption: s3?.serverSideEncryption,
    kmsKeyId: s3?.kmsKeyId,
    // Pass `asOf` even to a directory archive, which then fails instead of ignoring it.
    asOf,
  }).flatMap(([name, value]) => (value ? `${name}=${encodeURIComponent(value)}` : []));
  return query.length === 0 ? url : `${url}?${query.join("&")}`;
}

/** Returns a key that is equal for archive locations that differ only in how they're accessed. */
export function archiveIdentity({ s3, persistentVolumeClaim: claim }: ArchiveLocation): string {
  return [s3?.endpoint, s3?.url, claim?.claimName, claim?.path].join(" ");
}

/** Returns an archive's volumes. Its Secret and ConfigMap are optional, so nodes start anyway. */
export function locationVolumes(location: ArchiveLocation = {}): readonly JsonObject[] {
  const name = archiveVolumes.location;
  const { claimName } = location.persistentVolumeClaim ?? {};
  if (claimName !== undefined) return [{ name, persistentVolumeClaim: { claimName } }];
  const { credentialsSecret, caConfigMap } = location.s3 ?? {};
  const files = (source: string, keys: readonly string[]): JsonObject => ({
    name: source,
    items: keys.map((key) => ({ key, path: key })),
    optional: true,
  });
  const sources = [
    ...(credentialsSecret === undefined ? [] : [{ secret: files(credentialsSecret, CREDENTIALS) }]),
    ...(caConfigMap === undefined ? [] : [{ configMap: files(caConfigMap, ["ca.crt"]) }]),
  ];
  return sources.length === 0 ? [] : [{ name, projected: { defaultMode: 0o400, sources } }];
}

export function locationMounts(location?: ArchiveLocation): readonly JsonObject[] {
  return locationVolumes(location).map(({ name }) => ({ name, mountPath: paths.archive }));
}

/** Returns `spec.bootstrap.restore`. By default, a store restores from its own backup archive. */
export function restoreSpecOf(cluster: KVCluster): RestoreSpec | undefined {
  const { bootstrap, backup } = cluster.spec;
  if (bootstrap.restore !== undefined) return bootstrap.restore;
  // Once shard 0 is restored, the other shards need the restore even if `spec.backup` is removed.
  const { clusterId, sharding } = cluster.status ?? {};
  const isHalfDone = clusterId !== undefined && sharding?.unrestored !== undefined;
  if ((backup === undefined && !isHalfDone) || isShard(cluster)) return undefined;
  const archive = { ifEmpty: "StartBlank", follow: false } as const;
  return { archive, timeoutSeconds: RESTORE_TIMEOUT_SECONDS };
}

/** A restore from an archive, with the defaults that come from `spec.backup`. */
export interface ArchiveRestore extends NonNullable<RestoreSpec["archive"]> {
  readonly timeoutSeconds: number;
}

export function hasLocation({ s3, persistentVolumeClaim }: ArchiveLocation): boolean {
  return s3 !== undefined || persistentVolumeClaim !== undefined;
}

/** Returns the archive restore that a store starts from, or null if it has none. */
export function archiveRestoreOf(cluster: KVCluster): ArchiveRestore | null {
  const spec = restoreSpecOf(cluster);
  if (spec?.archive === undefined) return null;
  const restore = { ...spec.archive, timeoutSeconds: spec.timeoutSeconds };
  const { backup } = cluster.spec;
  if (backup === undefined) return restore;
  if (hasLocation(restore)) {
    // An empty archive fails the restore, unless it's the archive that this store backs up to.
    const isSame = archiveIdentity(restore) === archiveIdentity(backup);
    return isSame ? restore : { ...restore, ifEmpty: "Fail" };
  }
  const { s3, persistentVolumeClaim } = backup;
  return { ...restore, ...(s3 && { s3 }), ...(persistentVolumeClaim && { persistentVolumeClaim }) };
}

/**
 * Whether the spec's restore must not reuse an earlier store's volumes. Reuse is safe only if it
 * asks for the latest state of the store's own archive, as the volumes are at least that new.
 */
export function needsNewVolumes(cluster: KVCluster): boolean {
  const restore = archiveRestoreOf(cluster);
  if (restore === null) return false;
  const { follow, timeline, toTime, toRevision, asOf, ifEmpty } = restore;
  if (follow || (timeline ?? toTime ?? toRevision ?? asOf) !== undefined) return true;
  const { backup = {} } = cluster.spec;
  return ifEmpty === "Fail" && archiveIdentity(restore) !== archiveIdentity(backup);
}
