/** A live PersistentVolumeClaim as `plan` sees it. */
import {
  classAnnotation,
  contentsAnnotation,
  differencesFrom,
  generationOfTemplate,
  type KVCluster,
  keptMetadata,
  type ObservedClaim,
  observeSavedStatus,
  ordinalOf,
  recoveredAnnotations,
  restoreAnnotation,
  subjectAnnotation,
  supersededLabel,
} from "../model/index.ts";
import { at, isOwnedBy, isOwnedByEarlier, type LiveObject, textOf, timeOf } from "./decode-json.ts";

const PHASES: readonly ObservedClaim["phase"][] = ["Pending", "Bound", "Lost"];

/** Null for a claim that carries the labels but is of no pod. */
export function observeClaim(cluster: KVCluster, claim: LiveObject): ObservedClaim | null {
  const { name, uid, creationTimestamp, deletionTimestamp } = claim.metadata;
  const [template = ""] = name.split("-", 1);
  const generation = generationOfTemplate(template);
  const ordinal = ordinalOf(cluster.metadata.name, name.slice(template.length + 1));
  if (generation === null || ordinal === null) return null;
  const status = claim["status"];
  const requestedClass = claim.metadata.annotations?.[classAnnotation];
  const storageClassName = textOf(at(claim, "spec", "storageClassName"));
  const owner = cluster.metadata.uid;
  return {
    name,
    ordinal,
    uid,
    phase: PHASES.find((phase) => phase === at(status, "phase")) ?? "Pending",
    requested: textOf(at(claim, "spec", "resources", "requests", "storage")) ?? "",
    capacity: textOf(at(status, "capacity", "storage")),
    ...(storageClassName === null ? {} : { storageClassName }),
    ...(requestedClass === undefined ? {} : { requestedClass }),
    isDeleting: deletionTimestamp !== undefined,
    isOwned: isOwnedBy(claim.metadata, owner),
    isDoomed: isOwnedByEarlier(claim.metadata, owner),
    isForRestore: claim.metadata.annotations?.[restoreAnnotation] === owner,
    generation,
    isSuperseded: claim.metadata.labels?.[supersededLabel] === "true",
    ...salvageOf(claim),
    isEmpty: claim.metadata.annotations?.[contentsAnnotation] === "none",
    lacks: differencesFrom(keptMetadata(cluster, claim), claim),
    ...observeSavedStatus(cluster, claim),
    createdAt: timeOf(creationTimestamp) ?? 0,
  };
}

function salvageOf({ metadata: { annotations = {} } }: LiveObject): Pick<ObservedClaim, "salvage"> {
  const subject = annotations[subjectAnnotation];
  if (subject === undefined) return {};
  const from = annotations[recoveredAnnotations.from];
  const to = annotations[recoveredAnnotations.to];
  const recovered = from === undefined || to === undefined ? null : { from, to };
  return { salvage: { subject, recovered } };
}
