/** Decides whether a deleted PersistentVolumeClaim gets its volume back, or needs a new one. */
import { fieldsOf, type JsonObject } from "@kvcluster/protocol/kubernetes";
import { CLAIMS } from "./resources.ts";
import { type StoredItem, stringOf } from "./stored-item.ts";

/** The annotations with which Kubernetes records how it has provisioned and bound a claim. */
const BINDING_ANNOTATION = /^(pv|volume|volume\.beta)\.kubernetes\.io\/(?!storage-class$)/;

/** Returns the name of a claim's volume. It's empty for other kinds and for unbound claims. */
export function volumeNameOf(item: StoredItem): string {
  return item.directory === CLAIMS ? stringOf(item.spec["volumeName"]) : "";
}

/** Whether a volume keeps its contents after a claim is deleted, and no other claim has it. */
export function isVolumeKept({ spec }: StoredItem, claim: StoredItem): boolean {
  const { uid, namespace, name } = fieldsOf(spec["claimRef"]);
  const isReserved = namespace === claim.namespace && name === claim.name;
  const isFree = stringOf(uid) === "" ? isReserved || !name : uid === claim.uid;
  return isFree && spec["persistentVolumeReclaimPolicy"] === "Retain";
}

function without(object: JsonObject, isDropped: (name: string) => boolean): JsonObject {
  return Object.fromEntries(Object.entries(object).filter(([name]) => !isDropped(name)));
}

/**
 * Returns a claim as it was before it was bound, so that it gets a new volume instead of staying
 * Lost. That version is usually compacted, so this is the only object that an undo edits. The API
 * server reads JSON as well as protobuf.
 *
 * @param uid must be new, because the old volume may still exist, and is named after the old UID
 */
export function unboundClaim({ metadata, spec }: StoredItem, uid: string): Uint8Array {
  const annotations = without(fieldsOf(metadata["annotations"]), (name) =>
    BINDING_ANNOTATION.test(name),
  );
  const claim = {
    apiVersion: "v1",
    kind: "PersistentVolumeClaim",
    metadata: { ...metadata, uid, annotations },
    spec: without(spec, (name) => name === "volumeName"),
    status: { phase: "Pending" },
  };
  return Buffer.from(JSON.stringify(claim));
}
