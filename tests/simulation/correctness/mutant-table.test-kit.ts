/** Builds the table of mutants in docs/correctness.md from their definitions and results. */
import type { Caught, Mutant } from "../mutants/mutant.test-kit.ts";
import { mutants } from "../mutants/mutants.test-kit.ts";
import { printTable } from "./report-section.test-kit.ts";

const HEAD = ["Bug", "Where it happened", "Suite", "Caught by", "After"] as const;

/** Returns the columns of a mutant's row that don't depend on a test run. */
export function knownColumns({ bug, seenIn, caughtBy }: Mutant): readonly string[] {
  return [bug, seenIn, caughtBy.suite];
}

export function printMutants(caught: ReadonlyMap<Mutant, Caught>): string {
  const rows = mutants.map((mutant) => {
    const { by = "", after = "" } = caught.get(mutant) ?? {};
    return [...knownColumns(mutant), by, after];
  });
  return printTable([HEAD, ...rows]);
}

/** Parses a printed table of mutants, and returns the columns that don't depend on a run. */
export function readKnownColumns(table: string): readonly (readonly string[])[] {
  return table
    .split("\n")
    .filter((line) => line.startsWith("| "))
    .slice(2)
    .map((line) =>
      line
        .split("|")
        .slice(1, 4)
        .map((cell) => cell.trim()),
    );
}
