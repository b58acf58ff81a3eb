/** A store whose users have a password and one prefix each, and the programs that use them. */
import assert from "node:assert/strict";
import { type ChildProcess, type SpawnOptions, spawn } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import type { TestContext } from "node:test";
import { type Grant, USER_ISSUER } from "@kvcluster/protocol";
import { generatePassword } from "../../../client/src/password.ts";
import { createCa, issueCertificate, validForDays } from "../../../local/src/index.ts";
import { makeDirectory } from "../../temporary-directory.test-kit.ts";
import { type ClusterOptions, runScenario, type TestCluster } from "../harness/cluster.test-kit.ts";
import { MovingShards } from "../harness/moving-shards.test-kit.ts";
import { eventually } from "../harness/polling.test-kit.ts";

/** The test timeout, which includes the time to install a program. */
export const DEADLINE: { readonly timeout: number } = { timeout: 1_200_000 };

export function readWrite(prefix: string): Grant {
  return { prefix, verbs: ["read", "write"] };
}

/** A child process and its output. */
export class Program {
  output = "";
  /** Resolves with the exit code. */
  readonly ended: Promise<number | null>;
  readonly #child: ChildProcess;

  constructor([command = "", ...args]: readonly string[], options: SpawnOptions) {
    this.#child = spawn(command, args, { ...options, stdio: ["ignore", "pipe", "pipe"] });
    const append = (text: unknown): void => {
      this.output += String(text);
    };
    this.#child.stdout?.on("data", append);
    this.#child.stderr?.on("data", append);
    this.ended = new Promise((resolve) => this.#child.on("error", append).once("close", resolve));
  }

  prints(pattern: RegExp): Promise<RegExpExecArray> {
    const what = `${this.#child.spawnfile} prints ${pattern}`;
    return eventually(what, () => pattern.exec(this.output), { withinMs: 120_000 });
  }

  async stop(signal: NodeJS.Signals = "SIGTERM"): Promise<void> {
    this.#child.kill(signal);
    await this.ended;
  }
}

export interface Site {
  /** The whole store, or its shard 0. */
  readonly cluster: TestCluster;
  readonly directory: string;
  /** `host:port` of each node of `cluster`. */
  readonly endpoints: readonly string[];
  passwordOf(user: string): string;
  /** Returns a user's variables ENDPOINTS, NAME and PASSWORD, plus CA, CERT and KEY with TLS. */
  environmentOf(user: string): Record<string, string>;
  /** Writes a file into the test's directory, and returns its path. */
  write(name: string, content: string | object): string;
  /** Runs a program in the test's directory, at most until the test ends. */
  start(command: readonly string[], options?: SpawnOptions): Program;
}

interface SiteOptions {
  /** The users to create, by name, each with the one access grant that it gets. */
  readonly users: Readonly<Record<string, Grant>>;
  /** Nodes use TLS, and each user also has a certificate. */
  readonly hasTls?: true;
  /** The test changes the settings of one node, so shards would add nothing to it. */
  readonly isAboutOneNode?: true;
  readonly auth?: Readonly<Record<string, number>>;
}

async function configure({ users, hasTls, auth }: SiteOptions, write: Site["write"]) {
  const ca = await createCa("Ecosystem", validForDays(1));
  const issue = async (name: string) => {
    const { cert, key } = await issueCertificate(ca, [name], validForDays(1));
    const CA = write("ca.pem", ca.cert);
    return { CA, CERT: write(`${name}.pem`, cert), KEY: write(`${name}.key`, key) };
  };
  const environments = new Map<string, Record<string, string>>();
  const hashes = new Map<string, string>();
  const rules: { policies: object[] } = { policies: [] };
  for (const [name, grant] of Object.entries(users)) {
    const { password, hash } = await generatePassword();
    environments.set(name, { NAME: name, PASSWORD: password, ...(hasTls && (await issue(name))) });
    hashes.set(name, hash);
    for (const iss of [USER_ISSUER, "client-certificate"]) {
      rules.policies.push({ name: `${name}-${iss}`, match: { iss, sub: name }, grants: [grant] });
    }
  }
  const { CA, CERT, KEY } = await issue("127.0.0.1");
  const settings = {
    auth: { ...auth, policiesFile: write("policies.json", rules) },
    ...(hasTls && { tls: { certificateFile: CERT, keyFile: KEY, identityCaFile: CA } }),
  };
  const options: ClusterOptions = { settings, servesEtcd: true, ...(hasTls && { ca: ca.cert }) };
  return { environments, hashes, options };
}

type Scenario = (site: Site) => Promise<void>;

/** Runs a test on a new cluster, and then on three shards that keep moving. */
export async function onSite(
  t: TestContext,
  setup: SiteOptions,
  scenario: Scenario,
): Promise<void> {
  await t.test("on three nodes", (t) => runOn(t, { ...setup, isSharded: false }, scenario));
  if (setup.isAboutOneNode) return;
  await t.test("on moving shards", (t) => runOn(t, { ...setup, isSharded: true }, scenario));
}

/** Runs a test on a new store. A failure shows the end of every program's output. */
async function runOn(
  t: TestContext,
  setup: SiteOptions & { readonly isSharded: boolean },
  scenario: Scenario,
): Promise<void> {
  const directory = makeDirectory(t);
  const write: Site["write"] = (name, content) => {
    const path = join(directory, name);
    const text = typeof content === "string" ? content : JSON.stringify(content);
    writeFileSync(path, text, { mode: 0o600 });
    return path;
  };
  const { environments, hashes, options } = await configure(setup, write);
  const started: Program[] = [];
  const start: Site["start"] = (command, more = {}) => {
    const env = { PATH: process.env["PATH"], HOME: directory, ...more.env };
    const program = new Program(command, { cwd: directory, signal: t.signal, ...more, env });
    started.push(program);
    return program;
  };
  const passwordOf = (user: string) => environments.get(user)?.["PASSWORD"] ?? assert.fail(user);
  const play = async (cluster: TestCluster): Promise<void> => {
    for (const [name, hash] of hashes) {
      const user = { passwords: [hash], roles: [] };
      await cluster.change(`add user ${name}`, (admin) => admin.putUser(name, user));
    }
    const endpoints = cluster.nodes.map(({ etcdAddress }) => etcdAddress);
    const environmentOf = (user: string) => ({
      ENDPOINTS: endpoints.join(),
      ...environments.get(user),
    });
    try {
      await scenario({ cluster, directory, endpoints, passwordOf, environmentOf, write, start });
    } catch (error) {
      for (const { output } of started) process.stderr.write(`${output.slice(-4_000)}\n\n`);
      throw error;
    } finally {
      await Promise.all(started.map((program) => program.stop()));
    }
  };
  if (!setup.isSharded) return await runScenario(t, play, options);
  const cuts = new Set(Object.values(setup.users).map(({ prefix }) => prefix));
  await new MovingShards(options, [...cuts, "/"]).run(t, (store) => play(store.shard(0)));
}
