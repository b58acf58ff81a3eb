/** Something that is wrong with a cluster: the input of the conditions Degraded and Stalled. */

import type { Grace } from "../facts/symptoms.ts";
import type { DegradedReason } from "./reasons.ts";

export interface Problem {
  readonly reason: DegradedReason;
  readonly message: string;
  /** The problem is reported only after this grace period. Omitted: at once. */
  readonly grace?: Grace;
  /**
   * Once reported for so long, the problem makes a cluster that isn't Ready Stalled. Omitted:
   * never, because the operator or Kubernetes will solve it, or it doesn't hold up the spec.
   */
  readonly stallsAfterMs?: number;
}
