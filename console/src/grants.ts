/** What grants allow, so that the console offers nothing that a node would reject. Pure. */
import type { Grant, Verb } from "@kvcluster/protocol";

/** True when a verb is granted on any key at all; `admin` counts for the whole cluster only. */
export function grantsVerb(grants: readonly Grant[], verb: Verb): boolean {
  return grants.some(
    ({ prefix, verbs }) => verbs.includes(verb) && (verb !== "admin" || prefix === ""),
  );
}
