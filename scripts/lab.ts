/** Finds the test lab, which is a Kubernetes for Linux machines without a container engine. */
import { existsSync } from "node:fs";
import { join } from "node:path";

/**
 * The path of the lab's command: `LAB`, or `../shared/lab/lab` relative to the repository.
 *
 * @returns null if there is no lab
 * @throws Error if `LAB` names a file that doesn't exist
 */
export function findLab(): string | null {
  const named = process.env["LAB"];
  const path = named || join(import.meta.dirname, "../../shared/lab/lab");
  if (existsSync(path)) return path;
  if (named) throw new Error(`LAB=${named}: no such file`);
  return null;
}

/** Returns the path of the test lab's command. Throws if there is no lab. */
export function requireLab(): string {
  const lab = findLab();
  if (lab === null) throw new Error("Couldn't find the lab. Set LAB to the path of its command");
  return lab;
}
