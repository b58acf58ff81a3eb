/** The error for a violated property. Only the simulation's main loop may catch it. */
export class Violation extends Error {
  override readonly name = "Violation";
  /** A short name for the violated property. */
  readonly property: string;
  constructor(property: string, detail: string) {
    super(`${property}: ${detail}`);
    this.property = property;
  }
}

/**
 * Asserts a property of the simulation.
 * @throws Violation unless `holds` is true
 */
export function assertProperty(holds: boolean, what: string, detail: () => string): asserts holds {
  if (!holds) throw new Violation(what, detail());
}

/** Converts an error to a violation. Any other kind of error counts as an unexpected exception. */
export function toViolation(error: unknown): Violation {
  if (error instanceof Violation) return error;
  return new Violation("no surprise", (error instanceof Error && error.stack) || String(error));
}
