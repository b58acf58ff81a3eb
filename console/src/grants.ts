/** What grants allow, so that the console offers nothing that a node would reject. Pure. */
import type { Grant, Verb } from "@kvcluster/protocol";

/** True when a verb is granted on any key at all; `admin` counts for the whole cluster only. */
export const grantsVerb = (grants: readonly Grant[], verb: Verb): boolean =>
  grants.some(({ prefix, verbs }) => verbs.includes(verb) && (verb !== "admin" || prefix === ""));
