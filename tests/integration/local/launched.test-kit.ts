/**
 * Runs `make run`'s program and `kv` as a user does: as processes, with ports and a directory of
 * their own.
 */
import assert from "node:assert/strict";
import { type ChildProcess, spawn } from "node:child_process";
import { createServer, type Server } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after } from "node:test";
import { listenOn } from "../../listen.test-kit.ts";
import { programOf } from "../../program.test-kit.ts";
import { choosePorts } from "../harness/ports.test-kit.ts";

const root = join(import.meta.dirname, "../../..");
const launcher = programOf("local/src/main.ts");
const kvCommand = programOf("cli/src/kv.ts");

/** Time limit for starting a local cluster, enough for a busy machine with two cores. */
export const START_MS = 120_000;

export type Environment = Readonly<Record<string, string>>;

export interface Ended {
  readonly code: number | null;
  readonly stdout: Buffer;
  readonly stderr: string;
}

export async function listen(port: number): Promise<Server> {
  const server = createServer();
  await listenOn(server, port);
  return server;
}

export function closeServer(server: Server): Promise<void> {
  return new Promise((resolve) => server.close(() => resolve()));
}

/** The ports reserved for each purpose. Node IDs are small and are added to a base port. */
const PORTS_OF_A_KIND = 10;

/** Picks free ports for one cluster: the load balancer's, and the nodes' base ports. */
export async function chooseClusterPorts(): Promise<Environment> {
  const base = await choosePorts(4 * PORTS_OF_A_KIND);
  return {
    BALANCER_PORT: String(base),
    HTTP_PORT_BASE: String(base),
    PEER_PORT_BASE: String(base + PORTS_OF_A_KIND),
    METRICS_PORT_BASE: String(base + 2 * PORTS_OF_A_KIND),
    ETCD_PORT_BASE: String(base + 3 * PORTS_OF_A_KIND),
  };
}

/** Picks free ports for a local cluster of up to four shards. */
export async function chooseShardedPorts(): Promise<Environment> {
  const choose = async (): Promise<string> => String(await choosePorts(4 * PORTS_OF_A_KIND));
  const base = await choose();
  return {
    BALANCER_PORT: base,
    HTTP_PORT_BASE: base,
    PEER_PORT_BASE: await choose(),
    METRICS_PORT_BASE: await choose(),
    ETCD_PORT_BASE: await choose(),
  };
}

/** A running process of the local launcher (`make run`). */
export class LocalRun {
  readonly child: ChildProcess;
  readonly env: Environment;
  readonly #ended: Promise<number | null>;
  output = "";
  #wake: (() => void)[] = [];

  constructor(env: Environment) {
    this.env = env;
    this.child = spawn(process.execPath, [launcher], {
      cwd: root,
      env: { PATH: process.env["PATH"], ...env },
      stdio: ["ignore", "pipe", "pipe"],
    });
    const take = (chunk: Buffer): void => {
      this.output += chunk.toString("utf8");
      this.#notify();
    };
    this.child.stdout?.on("data", take);
    this.child.stderr?.on("data", take);
    this.#ended = new Promise((resolve) => {
      this.child.once("close", (code) => {
        resolve(code);
        this.#notify();
      });
    });
  }

  get hasEnded(): boolean {
    return this.child.exitCode !== null || this.child.signalCode !== null;
  }

  get balancer(): string {
    return `http://127.0.0.1:${this.env["BALANCER_PORT"]}`;
  }

  /**
   * Waits for output that matches a pattern.
   * @throws if the launcher exits or time is up
   */
  async shows(pattern: RegExp, from = 0): Promise<RegExpExecArray> {
    const deadlineMs = performance.now() + START_MS;
    for (;;) {
      const match = pattern.exec(this.output.slice(from));
      if (match !== null) return match;
      if (this.hasEnded) assert.fail(`ended without ${pattern}:\n${this.output}`);
      const leftMs = deadlineMs - performance.now();
      if (leftMs <= 0) assert.fail(`not in time: ${pattern}:\n${this.output}`);
      await new Promise<void>((resolve) => {
        const timer = setTimeout(resolve, leftMs);
        this.#wake.push(() => {
          clearTimeout(timer);
          resolve();
        });
      });
    }
  }

  /** Waits until the cluster is up and the launcher has printed all of its startup output. */
  async isUp(): Promise<void> {
    await this.shows(/Ctrl-C stops everything/);
  }

  get token(): string {
    return /export KV_TOKEN=(\S+)/.exec(this.output)?.[1] ?? assert.fail("no token is shown");
  }

  pidOf(name: string): number {
    const row = new RegExp(`^ +${name} +http://.* (\\d+)$`, "m").exec(this.output);
    return Number(row?.[1] ?? assert.fail(`${name} has no process in:\n${this.output}`));
  }

  ended(): Promise<number | null> {
    return this.#ended;
  }

  async interrupt(): Promise<number | null> {
    this.child.kill("SIGINT");
    return await this.#ended;
  }

  #notify(): void {
    const woken = this.#wake;
    this.#wake = [];
    for (const wake of woken) wake();
  }
}

/** Starts the launcher. It and its nodes are stopped after the file's last test. */
export function run(env: Environment): LocalRun {
  const started = new LocalRun(env);
  after(async () => {
    if (!started.hasEnded) await started.interrupt();
  });
  return started;
}

export interface KvCall {
  readonly env?: Environment;
  readonly stdin?: string | Uint8Array;
}

/** Runs `kv`. */
export async function kv(args: readonly string[], call: KvCall = {}): Promise<Ended> {
  const child = spawn(process.execPath, [kvCommand, ...args], {
    cwd: tmpdir(),
    env: { PATH: process.env["PATH"], ...call.env },
    stdio: ["pipe", "pipe", "pipe"],
  });
  const stdout: Buffer[] = [];
  let stderr = "";
  child.stdout.on("data", (chunk: Buffer) => stdout.push(chunk));
  child.stderr.on("data", (chunk: Buffer) => {
    stderr += chunk.toString("utf8");
  });
  child.stdin.end(call.stdin ?? "");
  const code = await new Promise<number | null>((resolve) => child.once("close", resolve));
  return { code, stdout: Buffer.concat(stdout), stderr };
}

export function isAlive(pid: number): boolean {
  try {
    process.kill(pid, 0);
    return true;
  } catch {
    return false;
  }
}
