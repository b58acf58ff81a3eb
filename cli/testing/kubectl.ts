/** A fake `kubectl` program with scripted responses, and a way to run `kubectl kv` with it. */
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { makeDirectory } from "../../tests/temporary-directory.test-kit.ts";
import { runPlugin } from "../src/kubectl/plugin.ts";
import { type Given, kv, type Ran } from "./cli.ts";

export interface Response {
  readonly out?: unknown;
  /** Makes the fake kubectl fail with this error message. */
  readonly err?: string;
  /** Makes the fake kubectl fail with this error message, but only the first time. */
  readonly firstErr?: string;
  /** Makes the fake kubectl start a "browser" that outlives it and keeps standard error open. */
  readonly opensBrowser?: boolean;
  /** Makes the fake kubectl run until it's killed. */
  readonly stays?: boolean;
}

/** Builds the fake kubectl as a shell script, which starts much faster than Node. */
function programFor(responses: readonly (readonly [string, Response])[]): string {
  return `#!/bin/sh
cd "\${0%/*}"
echo "$$ $*" >> calls
case "$*" in
${responses.map(([words, response], i) => `*"${words}"*) ${linesFor(i, response)} ;;`).join("\n")}
*) echo "not expected: $*" >&2; exit 1 ;;
esac
`;
}

/** Mimics the child of a kubectl wrapper script. A marker file exists for as long as it runs. */
const STAYING = `(trap 'rm "helper-$$"; exit' TERM; : > "helper-$$"; sleep 1000 & wait)`;

function failOnce(i: number, err: string): string {
  return `mkdir ${i}.seen 2>/dev/null && echo "${err}" >&2 && exit 1;`;
}

const BROWSER = `sleep 3600 > /dev/null & echo "$! browser" >> calls`;

function linesFor(
  i: number,
  { err = "", firstErr, opensBrowser = false, stays = false }: Response,
): string {
  return `${firstErr === undefined ? "" : failOnce(i, firstErr)}
  ${opensBrowser ? BROWSER : ""}
  cat ${i}.out; cat ${i}.err >&2; ${stays ? STAYING : `exit ${err === "" ? 0 : 1}`}`;
}

export const secret = "0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef";

export const store: { readonly metadata: object; readonly status: object } = {
  metadata: { name: "store", namespace: "shop" },
  status: { leader: "store-1", members: [{ name: "store-0" }, { name: "store-1" }] },
};

/**
 * Returns kubectl's responses for the KVCluster `store`.
 * @param port the port of its nodes
 */
export function responsesFor(port: number | string): Record<string, Response> {
  return {
    "get kvclusters.kvcluster.io store": { out: store },
    "get secret store-auth": { out: { data: { "jwt-secret": btoa(`${secret}\n`) } } },
    "port-forward": { out: `Forwarding from 127.0.0.1:${port} -> 5000\n`, stays: true },
  };
}

export interface FakeKubectl {
  /** Runs `kubectl kv`. */
  readonly plugin: (args: readonly string[], given?: Given) => Promise<Ran>;
  /** The arguments of each `kubectl` that was started. */
  readonly calls: () => readonly string[];
  /** Returns the fake kubectl processes that still run, and their children. */
  readonly running: () => readonly (number | string)[];
}

export function fakeKubectl(responses: Readonly<Record<string, Response>>): FakeKubectl {
  const directory = makeDirectory();
  const all = Object.entries(responses);
  writeFileSync(join(directory, "kubectl"), programFor(all), { mode: 0o755 });
  for (const [i, [, { out = "", err = "" }]] of all.entries()) {
    writeFileSync(join(directory, `${i}.out`), typeof out === "string" ? out : JSON.stringify(out));
    writeFileSync(join(directory, `${i}.err`), err);
  }
  writeFileSync(join(directory, "calls"), "");
  const env = { PATH: `${directory}:${process.env["PATH"]}`, KV_TIMEOUT_MS: "20000" };
  const lines = (): string[] => readFileSync(join(directory, "calls"), "utf8").trim().split("\n");
  return {
    plugin: (args, given = {}) =>
      kv(args, { ...given, env: { ...env, ...given.env }, run: runPlugin }),
    calls: () => lines().map((line) => line.slice(line.indexOf(" ") + 1)),
    running: () => [
      ...lines()
        .map((line) => Number.parseInt(line, 10))
        .filter(isRunning),
      ...readdirSync(directory).filter((name) => name.startsWith("helper-")),
    ],
  };
}

function isRunning(pid: number): boolean {
  try {
    return process.kill(pid, 0);
  } catch {
    return false;
  }
}
