/**
 * Saves a run's measurements as JSON lines, and the logs of failures as files, under `.e2e/` in the
 * repository (or E2E_DIRECTORY).
 */
import { appendFileSync, mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { type Kube, type Ran, run } from "./kube.test-kit.ts";

const root = join(import.meta.dirname, "../../..");
export const reportDirectory: string = process.env["E2E_DIRECTORY"] ?? join(root, ".e2e");
export const measuresFile: string = join(reportDirectory, "measures.jsonl");

export interface Measure {
  readonly area: string;
  readonly scenario: string;
  /** Measurements by name. A name ends with its unit, as in `write unavailability ms`. */
  readonly stats: Readonly<Record<string, number | string>>;
}

/** Anything that can print a test's diagnostics, such as node:test's context. */
export interface Writer {
  readonly name: string;
  diagnostic(message: string): void;
}

export function measure(writer: Writer, area: string, stats: Measure["stats"]): void {
  const reported = Object.entries(stats).map(([what, value]) => `${what} ${value}`);
  writer.diagnostic(reported.join(", "));
  mkdirSync(reportDirectory, { recursive: true });
  const line: Measure = { area, scenario: writer.name, stats };
  appendFileSync(measuresFile, `${JSON.stringify(line)}\n`);
}

/**
 * Saves logs and descriptions of everything in these namespaces.
 * @returns the directory
 */
export async function keepLogs(
  kube: Kube,
  area: string,
  namespaces: readonly string[],
): Promise<string> {
  const stamp = new Date().toISOString().replace(/[:.]/g, "-");
  const directory = join(reportDirectory, "failures", `${area}-${stamp}`);
  mkdirSync(directory, { recursive: true });
  const keep = (name: string, { stdout, stderr }: Ran): void =>
    writeFileSync(join(directory, name), `${stdout}${stderr === "" ? "" : `\n---\n${stderr}`}`);
  const ask = async (name: string, args: readonly string[]): Promise<void> =>
    keep(name, await run("kubectl", args, { timeoutMs: 60_000 }));
  await ask("nodes.txt", ["describe", "nodes"]);
  for (const namespace of namespaces) {
    const inside = (args: readonly string[]): readonly string[] => ["-n", namespace, ...args];
    await ask(`${namespace}-kvclusters.yaml`, inside(["get", "kvc", "-o", "yaml"]));
    await ask(`${namespace}-all.txt`, inside(["get", "all,pvc,cm,pdb,netpol,lease", "-o", "wide"]));
    await ask(`${namespace}-events.txt`, inside(["get", "events", "--sort-by=.lastTimestamp"]));
    await ask(`${namespace}-pods.txt`, inside(["describe", "pods,sts,pvc,kvc"]));
    for (const { metadata } of await kube.pods(namespace).catch(() => [])) {
      const { name } = metadata;
      await ask(`${namespace}-${name}.log`, inside(["logs", name, "--all-containers"]));
      const last = await run("kubectl", inside(["logs", name, "--previous"]));
      if (last.code === 0) keep(`${namespace}-${name}-previous.log`, last);
    }
  }
  return directory;
}
