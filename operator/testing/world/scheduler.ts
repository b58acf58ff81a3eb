/** The scheduler's required rules between pods, for one topology key. It knows only matchLabels and DoesNotExist. */
import { at, listOf, recordOf } from "../../src/kube/client/decode-json.ts";

const REQUIRED = "requiredDuringSchedulingIgnoredDuringExecution";

function matches(term: unknown, pod: unknown): boolean {
  const labelOf = (key: unknown): unknown => at(pod, "metadata", "labels", String(key));
  const wanted = Object.entries(recordOf(at(term, "labelSelector", "matchLabels")) ?? {});
  const absent = listOf(at(term, "labelSelector", "matchExpressions"));
  return (
    wanted.every(([key, value]) => labelOf(key) === value) &&
    absent.every((one) => at(one, "operator") === "DoesNotExist" && !labelOf(at(one, "key")))
  );
}

function termsOf(pod: unknown, kind: "podAffinity" | "podAntiAffinity"): readonly unknown[] {
  return listOf(at(pod, "spec", "affinity", kind, REQUIRED));
}

/** Whether a pod, or a pod template, can be scheduled in a zone in which `others` run. */
export function fitsBeside(pod: unknown, others: readonly unknown[]): boolean {
  const repels = (one: unknown, other: unknown): boolean =>
    termsOf(one, "podAntiAffinity").some((term) => matches(term, other));
  // Anti-affinity works both ways. The first pod of a group satisfies its own affinity.
  return (
    others.every((other) => !repels(pod, other) && !repels(other, pod)) &&
    termsOf(pod, "podAffinity").every((term) => [pod, ...others].some((one) => matches(term, one)))
  );
}
