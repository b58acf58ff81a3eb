/**
 * The machine of someone who follows a page: a directory that looks like a clone, a kubeconfig for
 * the test's namespace, `kv` and `kubectl kv` in the PATH, and terminals.
 */
import {
  cpSync,
  globSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parse, stringify } from "yaml";
import type { Environment } from "../../integration/local/launched.test-kit.ts";
import { environment } from "../../integration/newcomer/newcomer.test-kit.ts";
import { onePerZone } from "../harness/placement.test-kit.ts";
import type { Stage } from "../harness/stage.test-kit.ts";
import { TEST_SPEC } from "../harness/store.test-kit.ts";
import { Terminal } from "./terminal.test-kit.ts";

const root = join(import.meta.dirname, "../../..");
const LINKED = ["Makefile", "charts", "crds", "local", "node", "node_modules", "scripts"];

/** The sample store enables these features up front, so docs tests need no rolling update. */
const STORE_SPEC = {
  raft: TEST_SPEC.raft,
  podTemplate: onePerZone("store"),
  etcd: { enabled: true },
  settings: { audit: { file: "/var/lib/kvcluster/audit.log" } },
};

export class Workspace {
  readonly directory: string = mkdtempSync(join(tmpdir(), "kvcluster-docs-"));
  /** Examples in the pages, such as the namespace `shop`, and what they stand for in this run. */
  readonly placeholders: Map<string | RegExp, string>;
  /** The variables that choose the ports of `make run`. */
  readonly ports: Environment;
  /** Cleanup functions that run when the workspace closes, after its terminals have ended. */
  readonly cleanups: (() => Promise<void>)[] = [];
  readonly #env: NodeJS.ProcessEnv;
  readonly #terminals: Terminal[] = [];
  readonly #servers: Terminal[] = [];

  /** @param kubeconfig The contents of a kubeconfig with one context. */
  constructor({ namespace, operator, images }: Stage, kubeconfig: string, ports: Environment) {
    this.ports = ports;
    this.placeholders = new Map<string | RegExp, string>([
      [/\bshop\b|\bdefault(?=\/store)/g, namespace],
      ["kvcluster-system", operator.namespace],
      [/localhost\/kvcluster\/node:[\w.-]+/g, images.node],
      [/localhost\/kvcluster\/operator:[\w.-]+/g, images.operator],
      [/--set nodeImage.repository=host\/project\S+/g, operator.imageFlags.join(" ")],
    ]);
    for (const name of LINKED) symlinkSync(join(root, name), this.path(name));
    this.#copyManifests();
    mkdirSync(this.path(".bin"));
    for (const name of ["kv", "kubectl-kv"]) {
      symlinkSync(join(root, "cli/bin/kv.js"), this.path(`.bin/${name}`));
    }
    symlinkSync(process.execPath, this.path(".bin/node"));
    const config = parse(kubeconfig);
    config.contexts[0].context.namespace = namespace;
    this.write(".kubeconfig", stringify(config));
    const env = environment();
    this.#env = {
      ...env,
      ...ports,
      PATH: `${this.path(".bin")}:${env["PATH"]}`,
      KUBECONFIG: this.path(".kubeconfig"),
      // Use a private config directory, so that `kv` can't pick up the developer's real stores.
      XDG_CONFIG_HOME: this.path(".config"),
      npm_config_update_notifier: "false",
    };
  }

  path(name: string): string {
    return join(this.directory, name);
  }

  read(name: string): string {
    return readFileSync(this.path(name), "utf8");
  }

  write(name: string, text: string): void {
    writeFileSync(this.path(name), text, { mode: 0o600 });
  }

  fillIn(text: string): string {
    return [...this.placeholders].reduce((filled, [from, to]) => filled.replaceAll(from, to), text);
  }

  openTerminal(env: NodeJS.ProcessEnv = {}): Terminal {
    const terminal = new Terminal(this.directory, { ...this.#env, ...env });
    this.#terminals.push(terminal);
    return terminal;
  }

  /** Starts a server in a terminal of its own, and waits for it to print `ready`. */
  async serve(command: string, ready: RegExp, env: NodeJS.ProcessEnv = {}): Promise<void> {
    const terminal = this.openTerminal(env);
    this.#servers.push(terminal);
    await terminal.serve(command, ready);
  }

  async stopServers(): Promise<void> {
    await Promise.all(this.#servers.map((terminal) => terminal.close()));
  }

  async close(): Promise<void> {
    await Promise.all(this.#terminals.map((terminal) => terminal.close()));
    for (const cleanup of this.cleanups) await cleanup();
    rmSync(this.directory, { recursive: true });
  }

  #copyManifests(): void {
    cpSync(join(root, "manifests"), this.path("manifests"), { recursive: true });
    for (const name of globSync("manifests/**/*.yaml", { cwd: this.directory })) {
      this.write(name, this.fillIn(this.read(name)));
    }
    const sample = "manifests/samples/kvcluster.yaml";
    const { spec, ...rest } = parse(this.read(sample));
    this.write(sample, stringify({ ...rest, spec: { ...spec, ...STORE_SPEC } }));
  }
}
