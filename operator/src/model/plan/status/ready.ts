/**
 * Is everything as the spec wants it, and does the store serve? What Helm, Flux, Argo CD and
 * `kubectl wait` wait for (kstatus); the two conditions that it sums up say more.
 */
import type { Finding } from "./condition.ts";
import type { AvailableReason, ProgressingReason } from "./reasons.ts";

/** Also what people hold back on purpose: a pipeline must not wait for them. */
const settled: ReadonlySet<string> = new Set<ProgressingReason>([
  "AsSpecified",
  "Hibernated",
  "Paused",
  "RollPaused",
]);

export function findReady(
  available: Finding<AvailableReason>,
  progressing: Finding<ProgressingReason>,
): Finding<AvailableReason | ProgressingReason> {
  const isAsWanted = available.status === "True" || available.reason === "Hibernated";
  if (!isAsWanted) return available;
  const isSettled = progressing.status === "False" && settled.has(progressing.reason);
  return { ...progressing, status: isSettled ? "True" : "False" };
}
