/**
 * Starts, kills, pauses and stops one real node process, with its own configuration file. If the
 * node exits unexpectedly, the test fails.
 */
import assert from "node:assert/strict";
import { type ChildProcess, spawn } from "node:child_process";
import { closeSync, existsSync, mkdirSync, openSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { TUNING_FLAG, tuningRules } from "../../../node/src/config/tuning.ts";
import { programOf } from "../../program.test-kit.ts";
import type { PeerTlsFiles } from "./peer-certificates.test-kit.ts";
import { choosePort } from "./ports.test-kit.ts";

export const shippedProgram = (): string => programOf("node/src/bin/main.ts");
const LOG_TAIL_LINES = 15;
const LOG_LINE_CHARS = 600;

/** A node's settings by section, as in its configuration file. Tuning values are allowed too. */
export type Settings = Readonly<Record<string, Readonly<Record<string, unknown>>>>;

export interface Secrets {
  readonly tokenSecret: string;
  readonly peerSecret: string;
  readonly keyRing: string;
}

/** Where a node runs and is reached. */
export interface Host {
  /** The command prefix that runs a program on the host. */
  readonly enter: readonly string[];
  readonly clientHost: string;
  readonly peerHost: string;
}

const HERE: Host = { enter: [], clientHost: "127.0.0.1", peerHost: "127.0.0.1" };

export interface NodeOptions {
  readonly name: string;
  /** The directory for the node's configuration, its log and, by default, its data. */
  readonly directory: string;
  readonly secrets: Secrets;
  readonly settings: Settings;
  /** The certificate files for the `peers.tls` settings. */
  readonly peerTls: PeerTlsFiles;
  readonly dataDir?: string;
  /** The host that runs the node. By default, it's the test's own machine. */
  readonly host?: Host;
  /** A node program to run instead of the one that ships, such as one with an injected bug. */
  readonly program?: string;
  /** Environment variables for the node's process, in addition to PATH. */
  readonly environment?: Readonly<Record<string, string>>;
  /** Maps the node's peer port to the address that peers use. By default, it's the same. */
  readonly layPeerLink?: (peerAddress: string) => Promise<string>;
}

export interface Ended {
  readonly code: number | null;
  readonly signal: NodeJS.Signals | null;
}

/** Returns the variables that a node inherits. The compile cache cuts its startup by a third. */
function inherited(): NodeJS.ProcessEnv {
  const { PATH, NODE_COMPILE_CACHE } = process.env;
  return { PATH, ...(NODE_COMPILE_CACHE === undefined ? {} : { NODE_COMPILE_CACHE }) };
}

const running = new Set<ChildProcess>();
process.on("exit", () => {
  for (const child of running) child.kill("SIGKILL");
});
for (const signal of ["SIGTERM", "SIGINT"] as const) {
  process.once(signal, () => process.exit(1));
}

export class TestNode {
  readonly name: string;
  readonly dataDir: string;
  readonly logFile: string;
  readonly #options: NodeOptions;
  readonly #host: Host;
  readonly #ports: { readonly http: number; readonly peer: number; readonly metrics: number };
  readonly #advertised: string;
  #child: ChildProcess | null = null;
  #ended: Promise<Ended> = Promise.resolve({ code: null, signal: null });
  #isEndExpected = true;
  /** How the process exited, if it exited unexpectedly. */
  unexpectedEnd: Ended | null = null;

  /** Sets up a test node. `advertised` is its address for peers, if not its listen address. */
  constructor(
    options: NodeOptions,
    ports: readonly [number, number, number],
    advertised: string | null = null,
  ) {
    this.#options = options;
    this.#host = options.host ?? HERE;
    this.name = options.name;
    this.dataDir = options.dataDir ?? join(options.directory, "data");
    this.logFile = join(options.directory, "log");
    this.#ports = { http: ports[0], peer: ports[1], metrics: ports[2] };
    this.#advertised = advertised ?? this.#peerListener;
    mkdirSync(options.directory, { recursive: true });
  }

  static async make(options: NodeOptions): Promise<TestNode> {
    const [http, peer, metrics] = [await choosePort(), await choosePort(), await choosePort()];
    const advertised = await options.layPeerLink?.(`127.0.0.1:${peer}`);
    return new TestNode(options, [http, peer, metrics], advertised);
  }

  get clientAddress(): string {
    const scheme = this.#options.settings["tls"] === undefined ? "http" : "https";
    return `${scheme}://${this.#host.clientHost}:${this.#ports.http}`;
  }
  get peerAddress(): string {
    return this.#advertised;
  }
  get metricsAddress(): string {
    return `http://${this.#host.clientHost}:${this.#ports.metrics}`;
  }
  /** The `host:port` at which etcd clients reach the node. */
  get etcdAddress(): string {
    return String(this.#options.settings["listen"]?.["etcd"]);
  }
  get configFile(): string {
    return join(this.#options.directory, "config.json");
  }
  get keyRing(): string {
    return this.#options.secrets.keyRing;
  }
  get isRunning(): boolean {
    return this.#child !== null;
  }
  get pid(): number {
    return this.#child?.pid ?? assert.fail(`${this.name} does not run`);
  }

  /**
   * Starts the node.
   * @param settings additional settings, for this start only
   * @param program the program of another release, for this start only
   */
  start(
    settings: Settings = {},
    program: string = this.#options.program ?? shippedProgram(),
  ): void {
    assert.ok(this.#child === null, `${this.name} runs already`);
    const { configFile } = this;
    const { sections, tuning } = splitTuning(this.#sections(settings));
    const own = { name: this.name, dataDir: this.dataDir, keyRingFile: this.keyRing };
    writeFileSync(configFile, JSON.stringify({ ...own, ...sections }, null, 2));
    const log = openSync(this.logFile, "a");
    const node = [process.execPath, program, "--config", configFile];
    node.push(`--${TUNING_FLAG}`, JSON.stringify(tuning));
    const [command = "", ...args] = [...this.#host.enter, ...node];
    const child = spawn(command, args, {
      env: { ...inherited(), ...this.#options.environment },
      stdio: ["ignore", log, log],
    });
    closeSync(log);
    running.add(child);
    this.#child = child;
    this.#isEndExpected = false;
    this.#ended = new Promise((resolve, reject) => {
      child.once("error", reject);
      child.once("exit", (code, signal) => {
        running.delete(child);
        this.#child = null;
        if (!this.#isEndExpected) this.unexpectedEnd = { code, signal };
        resolve({ code, signal });
      });
    });
  }

  /** Kills the node with SIGKILL. */
  async kill(): Promise<void> {
    this.#signal("SIGKILL");
    await this.#ended;
  }

  /**
   * Stops the node with SIGTERM.
   * @returns how it exited
   */
  async terminate(): Promise<Ended> {
    this.#signal("SIGTERM");
    return await this.#ended;
  }

  pause(): void {
    this.#child?.kill("SIGSTOP");
  }
  resume(): void {
    this.#child?.kill("SIGCONT");
  }

  /** Waits for an exit that the test expects, such as after a rejected start or a full disk. */
  async ends(): Promise<Ended> {
    this.#isEndExpected = true;
    const ended = await this.#ended;
    this.unexpectedEnd = null;
    return ended;
  }

  /** Ends the process whatever state it is in. */
  async destroy(): Promise<void> {
    if (this.#child !== null) await this.kill();
  }

  log(): string {
    return existsSync(this.logFile) ? readFileSync(this.logFile, "utf8") : "";
  }

  logTail(): string {
    const lines = this.log().trimEnd().split("\n").slice(-LOG_TAIL_LINES);
    return lines.map((line) => `    ${line.slice(0, LOG_LINE_CHARS)}`).join("\n");
  }

  get #peerListener(): string {
    return `${this.#host.peerHost}:${this.#ports.peer}`;
  }

  #signal(signal: NodeJS.Signals): void {
    assert.ok(this.#child !== null, `${this.name} does not run:\n${this.logTail()}`);
    this.#isEndExpected = true;
    this.#child.kill(signal);
  }

  #sections(more: Settings): Settings {
    const { secrets, settings, peerTls: tls } = this.#options;
    const own: Settings = {
      listen: {
        http: `${this.#host.clientHost}:${this.#ports.http}`,
        peer: this.#peerListener,
        metrics: `${this.#host.clientHost}:${this.#ports.metrics}`,
      },
      advertise: { peerAddress: this.peerAddress, clientAddress: this.clientAddress },
      peers: { secretFile: secrets.peerSecret, tls },
      auth: { keys: [trustedKey(secrets.tokenSecret)], reloadMs: 100 },
      raft: { promotionMs: 200 },
    };
    return mergeSettings(mergeSettings(own, settings), more);
  }
}

export function trustedKey(file: string): object {
  return {
    name: "test",
    algorithm: "HS256",
    file,
    issuer: "kvcluster",
    audiences: ["kvcluster"],
    grants: "trusted",
  };
}

function mergeSettings(base: Settings, more: Settings): Settings {
  const sections = new Set([...Object.keys(base), ...Object.keys(more)]);
  return Object.fromEntries(
    [...sections].map((section) => [section, { ...base[section], ...more[section] }]),
  );
}

/** Separates the tuning values from the settings, since a configuration file can't set them. */
function splitTuning(all: Settings): { sections: Settings; tuning: Record<string, unknown> } {
  const sections: Record<string, Record<string, unknown>> = {};
  const tuning: Record<string, unknown> = {};
  for (const [section, values] of Object.entries(all)) {
    for (const [name, value] of Object.entries(values)) {
      const path = `${section}.${name}`;
      if (tuningRules.has(path)) tuning[path] = value;
      else sections[section] = { ...sections[section], [name]: value };
    }
  }
  return { sections, tuning };
}
