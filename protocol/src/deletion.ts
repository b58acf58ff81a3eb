/**
 * Decides whether data may be deleted. The operator and `make run` ask here before they delete a
 * volume, a shard or an encryption key. It takes positive evidence about that very data: that a
 * list lacks it is never enough, because the list may be from a volume that was rolled back.
 */

/**
 * What a volume or a data directory is known to hold.
 *
 * - `blank`: nothing.
 * - `backup`: a restored backup on which no node has run.
 * - `replica`: no readable, acknowledged write that its cluster's current leader lacks.
 * - `rolledBack`: a history that its node has stopped serving.
 * - `foreign`: the data of another cluster.
 */
export type Holding = "blank" | "backup" | "replica" | "rolledBack" | "foreign" | "unknown";

interface Volume {
  readonly holds: Holding;
  /** Whether a person has asked to delete this very volume. */
  readonly isNamed: boolean;
}

/** Something to delete, with the evidence about it. */
export type Deletion =
  /** A volume that no member of its cluster uses. */
  | (Volume & { readonly type: "volume" })
  /** A volume of a shard that the shard map lacks. `keys` is its own leader's count, if known. */
  | (Volume & { readonly type: "shardVolume"; readonly keys: number | null })
  /** An encryption key. `neededBy` names all that hasn't confirmed that it can do without it. */
  | { readonly type: "key"; readonly neededBy: readonly string[] };

const DOUBTS = {
  rolledBack: "it was rolled back, and may have the only copy of writes since then",
  foreign: "it has the data of another cluster",
  unknown: "nothing proves that the store has all of its writes",
} as const;

/** Returns why data must be kept, or null if it may be deleted. */
export function whyKept(deletion: Deletion): string | null {
  if (deletion.type === "key")
    return deletion.neededBy.length === 0 ? null : `${deletion.neededBy.join(", ")} may need it`;

  const { holds, isNamed } = deletion;
  if (isNamed || holds === "blank" || holds === "backup") return null;
  if (holds !== "replica") return DOUBTS[holds];
  return deletion.type === "volume" || deletion.keys === 0 ? null : "its shard may have keys";
}
