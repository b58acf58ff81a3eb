/** The error for a violated property. Only the simulation's main loop may catch it. */
export class Violation extends Error {
  override readonly name = "Violation";
  /** Which property, in few words. */
  readonly property: string;
  constructor(property: string, detail: string) {
    super(`${property}: ${detail}`);
    this.property = property;
  }
}

/** @throws Violation unless `holds` */
export function assertProperty(holds: boolean, what: string, detail: () => string): asserts holds {
  if (!holds) throw new Violation(what, detail());
}

/** Any other error is one that nothing should have thrown. */
export function toViolation(error: unknown): Violation {
  if (error instanceof Violation) return error;
  return new Violation("no surprise", (error instanceof Error && error.stack) || String(error));
}
