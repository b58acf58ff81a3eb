/** The alternative to recovering one shard: a new store from the last point of all shards. */
import { UsageError } from "../exit-codes.ts";
import { toYaml } from "../output/yaml.ts";
import type { Session } from "../session.ts";
import type { FoundCluster } from "./connect.ts";
import type { KVCluster } from "./kvcluster.ts";

/** Says what the recovery of a shard and its alternative each lose. */
export function describeChoice({ hasArchive }: KVCluster): string {
  const how = hasArchive ? "run this command with --consistent" : "restore a backup of the store";
  return [
    "This keeps the newest data of each shard. If this shard lacks writes, a transaction may be",
    "kept in part, also between other shards. `kubectl kv shards` then lists the ranges to check.",
    `To keep every transaction whole instead, ${how}.`,
    "That takes all shards back to one point, so the intact ones lose their later writes too.\n",
  ].join("\n");
}

/**
 * Builds the KVCluster that restores a store's archive.
 * @param store the parent's KVCluster
 */
export function restoredManifestOf(store: unknown): object {
  const { apiVersion, kind, metadata, spec, status } = Object(store);
  const timeline = status?.backup?.timeline;
  if (spec.backup === undefined || timeline === undefined)
    throw new UsageError("--consistent needs an archive: restore a backup of the store instead");
  const annotations = { "kvcluster.io/accept-loss": "true" };
  return {
    ...{ apiVersion, kind },
    metadata: { name: `${metadata.name}-restored`, namespace: metadata.namespace, annotations },
    spec: { ...spec, bootstrap: { restore: { archive: { timeline } } } },
  };
}

/** Prints the manifest and the steps that restore the whole store. It changes nothing. */
export async function printWholeStore(session: Session, found: FoundCluster): Promise<void> {
  const { store: name, namespace } = found.cluster;
  const store = await found.kubectl.get("kvclusters.kvcluster.io", name);
  const manifest = restoredManifestOf(store);
  const end = Object(store).status.backup.periods?.at(-1);
  const seen = end ? `, at least revision ${end.toRevision} (${end.to})` : "";
  const kubectl = `kubectl --namespace=${namespace}`;
  const steps = [
    `This KVCluster restores the last consistent point of all shards${seen}.`,
    "Every transaction is whole. All later writes are lost, also those of the intact shards.",
    "1. Stop the old store, which keeps its volumes:",
    `     ${kubectl} annotate kvc/${name} kvcluster.io/hibernate=true`,
    "2. Provide the recovery key:",
    `     ${kubectl} create secret generic ${name}-restored-recovery-key --from-file=recovery-key=FILE`,
    `3. Apply the manifest, and move the clients to ${name}-restored.\n`,
  ];
  await session.note(steps.join("\n"));
  await session.print(manifest, (await toYaml(manifest)).trimEnd());
}
