/** Converts a live PersistentVolumeClaim to the planner's view of it. */
import {
  CLASS_ANNOTATION,
  CONTENTS_ANNOTATION,
  differencesFrom,
  generationOfTemplate,
  type KVCluster,
  keptMetadata,
  type ObservedClaim,
  observeSavedStatus,
  ordinalOf,
  REQUEST_ANNOTATION,
  RESTORE_ANNOTATION,
  recoveredAnnotations,
  restoreIdOf,
  SUBJECT_ANNOTATION,
  SUPERSEDED_LABEL,
  storeOf,
  veleroLabels,
} from "../../model/index.ts";
import {
  at,
  isOwnedBy,
  isOwnedByEarlier,
  type LiveObject,
  textOf,
  timeOf,
} from "../client/decode-json.ts";

const PHASES: readonly ObservedClaim["phase"][] = ["Pending", "Bound", "Lost"];
/** Fields of a claim's spec that give it existing data. */
const SOURCES = ["volumeName", "selector", "dataSource", "dataSourceRef"];

/** Returns the planner's view of a claim, or null if it has our labels but fits no pod's name. */
export function observeClaim(
  cluster: KVCluster,
  claim: LiveObject,
  restoreId: string = restoreIdOf(cluster),
): ObservedClaim | null {
  const { name, uid, creationTimestamp, deletionTimestamp } = claim.metadata;
  const [template = ""] = name.split("-", 1);
  const generation = generationOfTemplate(template);
  const ordinal = ordinalOf(cluster.metadata.name, name.slice(template.length + 1));
  if (generation === null || ordinal === null) return null;
  const status = claim["status"];
  const requestedClass = claim.metadata.annotations?.[CLASS_ANNOTATION];
  const restoreSource = claim.metadata.annotations?.[REQUEST_ANNOTATION];
  const storageClassName = textOf(at(claim, "spec", "storageClassName"));
  const phase = PHASES.find((one) => one === at(status, "phase")) ?? "Pending";
  const hasSource = SOURCES.some((field) => at(claim, "spec", field) != null);
  const owner = storeOf(cluster).uid;
  return {
    name,
    ordinal,
    uid,
    phase,
    ...(phase === "Pending" && !hasSource ? { isUnprovisioned: true } : {}),
    ...(wasCreatedBlank(claim) && { wasCreatedBlank: true }),
    requested: textOf(at(claim, "spec", "resources", "requests", "storage")) ?? "",
    capacity: textOf(at(status, "capacity", "storage")),
    ...(storageClassName === null ? {} : { storageClassName }),
    ...(requestedClass === undefined ? {} : { requestedClass }),
    isDeleting: deletionTimestamp !== undefined,
    isOwned: isOwnedBy(claim.metadata, owner),
    hasDeletedOwner: isOwnedByEarlier(claim.metadata, owner),
    isForRestore: claim.metadata.annotations?.[RESTORE_ANNOTATION] === restoreId,
    ...(restoreSource === undefined ? {} : { restoreSource }),
    generation,
    isSuperseded: claim.metadata.labels?.[SUPERSEDED_LABEL] === "true",
    ...salvageOf(claim),
    isEmpty: claim.metadata.annotations?.[CONTENTS_ANNOTATION] === "none",
    lacks: differencesFrom(keptMetadata(cluster, claim), claim),
    ...observeSavedStatus(cluster, claim),
    createdAt: timeOf(creationTimestamp) ?? 0,
  };
}

/** Provisioners name a new volume after its claim's UID. Velero may fill it afterwards. */
function wasCreatedBlank({ metadata, spec }: LiveObject): boolean {
  const hasSource = SOURCES.some((field) => field !== "volumeName" && at(spec, field) != null);
  const isRestored = metadata.labels?.[veleroLabels.restored] !== undefined;
  return at(spec, "volumeName") === `pvc-${metadata.uid}` && !hasSource && !isRestored;
}

function salvageOf({ metadata: { annotations = {} } }: LiveObject): Pick<ObservedClaim, "salvage"> {
  const subject = annotations[SUBJECT_ANNOTATION];
  if (subject === undefined) return {};
  const from = annotations[recoveredAnnotations.from];
  const to = annotations[recoveredAnnotations.to];
  const recovered = from === undefined || to === undefined ? null : { from, to };
  return { salvage: { subject, recovered } };
}
