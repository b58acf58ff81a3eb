/**
 * The part of the status that the operator can't observe again. Kubernetes drops the status when a
 * KVCluster is deleted and recreated, so each volume claim has a copy in an annotation. The copy
 * lives exactly as long as the data that it describes.
 */
import { Value } from "typebox/value";
import { canonicalJson } from "../desired/stable-hash.ts";
import { SAVED_STATUS_ANNOTATION } from "../names.ts";
import { statusSchema } from "./status-schema.ts";
import type { KVCluster, KVClusterStatus } from "./types.ts";

const savedFields = [
  "clusterId",
  "recoveredFrom",
  "image",
  "restartedAt",
  "encryption",
  "replacements",
  "replacing",
  "storageMove",
  "sharding",
  "restore",
] as const;

export type SavedStatus = Pick<KVClusterStatus, (typeof savedFields)[number]> & {
  readonly clusterId: string;
  /** A copy of `spec.shardOf.joined`. Only the claims of a shard other than 0 have it. */
  readonly joined?: boolean;
  /** The namespace in which the store ran. Absent if 0.1.0 has saved the status. */
  readonly namespace?: string;
};

type Annotations = Readonly<Record<string, string>>;

function savedFieldsOf(status: object): object {
  return Object.fromEntries(
    Object.entries(status).filter(([field]) => savedFields.some((saved) => saved === field)),
  );
}

/**
 * Leaves out what the shard map tells, which a recreated KVCluster queries because it inherits
 * `status.sharding`. The rest is unfinished work, and the map's version, which shows a rollback.
 */
function savedPartOf({ sharding, restore, ...status }: KVClusterStatus): object {
  if (sharding === undefined) return savedFieldsOf(status);
  const { unrestored, restoreTime, restoreRequest, transient, mapVersion, mapClusterId } = sharding;
  return {
    ...savedFieldsOf(status),
    ...(unrestored && { restore }),
    sharding: {
      ...{ ready: "", mapVersion: 1, shards: [], unrestored, restoreTime, restoreRequest },
      ...((transient || mapVersion > 0) && { transient, mapVersion, mapClusterId }),
    },
  };
}

/**
 * The annotations that save a KVCluster's status on a claim. There are none until the status has a
 * cluster ID, so a recreated KVCluster can't overwrite the copy before it has read it.
 */
export function saveStatus({ metadata, spec, status }: KVCluster): Annotations {
  if (status?.clusterId === undefined) return {};
  const namespace = status.copyOf ?? metadata.namespace;
  const saved = { ...savedPartOf(status), namespace, joined: spec.shardOf?.joined };
  return { [SAVED_STATUS_ANNOTATION]: canonicalJson(saved) };
}

/** Whether a volume claim's saved cluster ID is neither this cluster's nor its pre-recovery ID. */
export function isFromOtherCluster(saved: SavedStatus, { status }: KVCluster): boolean {
  return ![status?.clusterId, status?.recoveredFrom].includes(saved.clusterId);
}

/** Parses the saved status, ignoring unknown fields. Null if it's missing or invalid. */
export function readSavedStatus(annotations: Annotations = {}): SavedStatus | null {
  const text = annotations[SAVED_STATUS_ANNOTATION];
  if (text === undefined) return null;
  try {
    const { joined, namespace, ...fields } = JSON.parse(text);
    const saved = savedFieldsOf(fields);
    if (!isSavedStatus(saved)) return null;
    return {
      ...saved,
      ...(typeof joined === "boolean" && { joined }),
      ...(typeof namespace === "string" && { namespace }),
    };
  } catch {
    return null;
  }
}

function isSavedStatus(value: object): value is SavedStatus {
  return "clusterId" in value && Value.Check(statusSchema, value);
}
