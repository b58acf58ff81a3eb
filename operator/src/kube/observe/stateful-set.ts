/** Converts a live StatefulSet to the planner's view of it. */
import {
  CLASS_ANNOTATION,
  generationOfTemplate,
  NODE_CONTAINER,
  type ObservedStatefulSet,
  RESTART_ANNOTATION,
  statusLimits,
} from "../../model/index.ts";
import { at, type LiveObject, numberOf, recordsOf, textOf } from "../client/decode-json.ts";

export function observeStatefulSet(set: LiveObject): ObservedStatefulSet {
  const { spec, status } = { spec: set["spec"], status: set["status"] };
  const generation = numberOf(at(set, "metadata", "generation")) ?? 0;
  const observedGeneration = numberOf(at(status, "observedGeneration")) ?? 0;
  const containers = recordsOf(at(spec, "template", "spec", "containers"));
  const claims = recordsOf(at(spec, "volumeClaimTemplates"));
  const generationOf = (template: unknown): number | null =>
    generationOfTemplate(textOf(at(template, "metadata", "name")) ?? "");
  const claim = claims.find((one) => generationOf(one) !== null);
  const requestedClass = textOf(at(claim, "metadata", "annotations", CLASS_ANNOTATION));
  const restartedAt = textOf(at(spec, "template", "metadata", "annotations", RESTART_ANNOTATION));
  const isRestarted =
    restartedAt !== null && restartedAt.length <= statusLimits.restartedAtCharacters;
  return {
    uid: set.metadata.uid,
    replicas: numberOf(at(spec, "replicas")) ?? 1,
    generation,
    observedGeneration,
    // Until the controller has observed the current spec, updateRevision refers to an older one.
    updateRevision: observedGeneration < generation ? null : textOf(at(status, "updateRevision")),
    image: textOf(containers.find(({ name }) => name === NODE_CONTAINER)?.["image"]) ?? "",
    claimSize: textOf(at(claim, "spec", "resources", "requests", "storage")) ?? "",
    volumeGeneration: generationOf(claim) ?? 1,
    ...(requestedClass === null ? {} : { requestedClass }),
    ...(isRestarted ? { restartedAt } : {}),
    isDeleting: set.metadata.deletionTimestamp !== undefined,
  };
}
