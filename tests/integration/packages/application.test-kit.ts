/** An application's directory, in which npm has installed the packed client and `kv`. */
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { cpSync, writeFileSync } from "node:fs";
import { delimiter, dirname, join } from "node:path";
import { promisify } from "node:util";
import { NODE_VERSION_MIN, packCli, packClient } from "../../../scripts/packages.ts";
import { makeDirectory } from "../../temporary-directory.test-kit.ts";
import { fromCondaForge } from "../ecosystem/install.test-kit.ts";
import type { TestCluster } from "../harness/cluster.test-kit.ts";

export const oldestNode: string = fromCondaForge(`nodejs=${NODE_VERSION_MIN}`, "node");
export const directory: string = makeDirectory();

/** A shell's variables, in which `node` is the oldest one and `kv` the installed one. */
export const shell: NodeJS.ProcessEnv = {
  PATH: [join(directory, "node_modules/.bin"), dirname(oldestNode), process.env["PATH"]].join(
    delimiter,
  ),
  HOME: directory,
};

/** Runs a program in the application's directory, asserts that it succeeds, and returns its output. */
export async function run(
  [program = "", ...args]: readonly string[],
  env: NodeJS.ProcessEnv = process.env,
): Promise<{ stdout: string; stderr: string }> {
  const options = { cwd: directory, env, timeout: 120_000 };
  return await promisify(execFile)(program, args, options).catch((error) =>
    assert.fail(`${error.message}\n${error.stdout}`),
  );
}

export function write(name: string, text: string): string {
  writeFileSync(join(directory, name), text, { mode: 0o600 });
  return join(directory, name);
}

/** Packs and installs a package, and returns its archive's path. */
export async function install(name: "client" | "cli"): Promise<string> {
  const archive = await (name === "client" ? packClient : packCli)(directory);
  write("package.json", '{"type":"module"}');
  cpSync(join(import.meta.dirname, "programs"), directory, { recursive: true });
  await run(["npm", "install", "--offline", "--no-audit", archive]);
  return archive;
}

/** Returns the variables with which the programs in programs/ reach a store. */
export function environmentOf(cluster: TestCluster): NodeJS.ProcessEnv {
  const token = cluster.token("shop", [{ prefix: "", verbs: ["read", "write", "admin"] }]);
  const endpoints = cluster.nodes.map((node) => node.clientAddress).join();
  return { ...shell, KV_ENDPOINTS: endpoints, KV_TOKEN_FILE: write("token", token) };
}
