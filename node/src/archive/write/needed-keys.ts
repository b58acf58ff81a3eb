/**
 * Tracks which encryption keys the backups need. A key is needed until all full backups from its
 * time are deleted. The list is stored in the cluster, so it's known while the bucket is down.
 */
import type { ArchiveState } from "../../kv/index.ts";
import type { ArchiverSetup } from "./setup.ts";

/** Returns the IDs of the encryption keys that stored values or new backup objects may need. */
export function keysInUse({ replica, keys }: ArchiverSetup): readonly string[] {
  const { sealingKey } = replica.status().state.settings;
  return [...new Set([...(sealingKey === null ? [] : [sealingKey.id]), ...keys.olderKeys])];
}

interface KeyFacts {
  readonly inUse: readonly string[];
  /** The index of the last applied log entry. */
  readonly index: number;
  /** The oldest log index that the retained backups still cover. */
  readonly oldestIndex: number;
}

export function keysAfter(
  before: ArchiveState["keys"],
  { inUse, index, oldestIndex }: KeyFacts,
): ArchiveState["keys"] {
  const retired = before
    .filter(({ id }) => !inUse.includes(id))
    .map(({ id, until }) => ({ id, until: until ?? index }))
    .filter(({ until }) => until >= oldestIndex);
  return [...retired, ...inUse.map((id) => ({ id, until: null }))];
}

export function keysNeeded(setup: ArchiverSetup): readonly string[] {
  const { archive } = setup.replica.status().state.settings;
  const isEnabled = setup.destination !== null;
  if (archive?.clusterId !== setup.clusterId) return isEnabled ? setup.keys.ids : [];
  const ids = [...archive.keys.map(({ id }) => id), ...archive.inheritedKeys];
  return [...new Set(isEnabled ? [...ids, ...keysInUse(setup)] : ids)].sort();
}
