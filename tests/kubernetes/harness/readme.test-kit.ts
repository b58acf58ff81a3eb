/** Runs the commands from the documentation in a shell, in a test's namespace. */
import assert from "node:assert/strict";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parse, stringify } from "yaml";
import { mustRun } from "./kube.test-kit.ts";

const root = join(import.meta.dirname, "../../..");
const TYPING_MS = 400_000;

/** The shell blocks of a document's section, each as its lines. */
export function shellBlocks(document: string, title: string): readonly (readonly string[])[] {
  const text = readFileSync(join(root, document), "utf8");
  const missing = `${document} has no section "${title}"`;
  const [, section = assert.fail(missing)] = text.split(`\n## ${title}\n`);
  const [own = ""] = section.split("\n## ");
  return [...own.matchAll(/```sh\n([\s\S]*?)```/g)].map(([, text = ""]) =>
    text
      .replaceAll(/ \\\n */g, " ")
      .split("\n")
      .filter((line) => line.trim() !== ""),
  );
}

export class Reader {
  readonly #directory: string = mkdtempSync(join(tmpdir(), "kvcluster-readme-"));
  readonly #namespace: string;
  readonly #spec: object | undefined;

  private constructor(namespace: string, spec: object | undefined) {
    this.#namespace = namespace;
    this.#spec = spec;
  }

  /**
   * Sets kubectl's namespace, in a copy of the kubeconfig.
   * @param spec replaces fields in the spec of the sample KVCluster
   */
  static async open(namespace: string, spec?: object): Promise<Reader> {
    const reader = new Reader(namespace, spec);
    const own = join(reader.#directory, "kubeconfig");
    const flat = ["config", "view", "--raw", "--flatten"];
    writeFileSync(own, await mustRun("kubectl", flat), { mode: 0o600 });
    const set = ["config", "set-context", "--current", `--namespace=${namespace}`];
    await mustRun("kubectl", set, { env: { ...process.env, KUBECONFIG: own } });
    return reader;
  }

  /**
   * Types lines one after the other into one shell.
   * @returns what was printed
   */
  async type(lines: readonly string[]): Promise<string> {
    const script = ["set -eu", "trap 'kill $(jobs -p) 2>/dev/null || true' EXIT"];
    for (const line of lines) {
      script.push(`echo ${quote(`$ ${line}`)}`, this.#adapt(line));
      // Waits until the port is forwarded before it runs the next line, as a person would.
      if (line.includes("port-forward")) {
        script.push("until curl -sk -o /dev/null https://127.0.0.1:5000/livez; do sleep 0.2; done");
      }
    }
    const env = { ...process.env, KUBECONFIG: join(this.#directory, "kubeconfig") };
    const shell = { cwd: root, env, timeoutMs: TYPING_MS };
    return await mustRun("bash", ["-c", `${script.join("\n")}\n`], shell);
  }

  /** Adapts a README command: uses the test's namespace, and limits how long logs are followed. */
  #adapt(line: string): string {
    const sample = /-f (manifests\/samples\/\S+)/.exec(line)?.[1];
    const ours = `${this.#namespace}/store`;
    if (sample !== undefined) {
      const copy = join(this.#directory, "sample.yaml");
      const text = readFileSync(join(root, sample), "utf8").replaceAll("default/store", ours);
      writeFileSync(copy, sample.endsWith("/kvcluster.yaml") ? this.#withSpec(text) : text);
      return line.replace(sample, copy);
    }
    const followed = line.includes("--follow") ? `timeout 20 ${line} || true` : line;
    return followed.replaceAll("default/store", ours);
  }

  #withSpec(manifest: string): string {
    if (this.#spec === undefined) return manifest;
    const { spec, ...rest } = parse(manifest);
    return stringify({ ...rest, spec: { ...spec, ...this.#spec } });
  }

  leave(): void {
    rmSync(this.#directory, { recursive: true, force: true });
  }
}

function quote(text: string): string {
  return `'${text.replaceAll("'", "'\\''")}'`;
}
