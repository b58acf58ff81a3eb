/**
 * Assertions that stay enabled in production. After one fails, the process must crash and recover
 * from disk. Never catch the error and continue.
 */

/** An impossible state of the consensus core: a bug, lost durable data or a foreign message. */
export class InvariantViolation extends Error {
  override readonly name = "InvariantViolation";
}

/** @throws InvariantViolation when `condition` is false; `detail` names the values. */
export function assertInvariant(condition: boolean, detail: () => string): asserts condition {
  if (!condition) throw new InvariantViolation(detail());
}
