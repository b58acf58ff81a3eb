import { type Cancellation, Deadline } from "../../src/replica/index.ts";
import { realRuntime } from "../../src/runtime/index.ts";

/** Returns a deadline at a fixed time, for a test that passes the current time to each call. */
export function deadlineAt(endsAtMs: number, cancellation?: Cancellation): Deadline {
  return new Deadline(realRuntime, endsAtMs, { startedAtMs: 0, cancellation });
}

/** Returns a deadline for a context that many steps of a test share, however slow the machine is. */
export function farDeadline(): Deadline {
  return new Deadline(realRuntime, 3_600_000);
}
