/** Starts the load (load-program.ts) in a pod beside the store, and asserts on its report. */
import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { seed } from "../../budget.test-kit.ts";
import type { LoadReport, LoadSettings, LoadWindow } from "./load-program.ts";
import { tokenPath } from "./pods.test-kit.ts";
import { ProgramPod } from "./program-pod.test-kit.ts";
import { reportDirectory } from "./report.test-kit.ts";
import type { Store } from "./store.test-kit.ts";
import { becomes, NotYet } from "./waiting.test-kit.ts";

export type { LoadReport, LoadWindow };

const root = join(import.meta.dirname, "../../..");
const PROGRAM = "tests/kubernetes/harness/load-program.ts";
/** Time limit for verification, which may read back tens of thousands of revisions. */
const VERIFY_MS = 240_000;
const FAILURES_SHOWN_MAX = 30;
/** The number of writers. Each has one write in flight, which may fail if a node is lost. */
export const WRITERS = 6;

export interface LoadOptions {
  readonly image: string;
  /** Kubernetes nodes that are about to fail, so the load's pod must avoid them. */
  readonly awayFrom?: readonly string[];
  /** Whether this is planned maintenance. If so, non-retrying clients run too and must succeed. */
  readonly isPlanned?: boolean;
  /**
   * The store's pods. If set, clients at each pod and at the Service contend for the same keys.
   * Otherwise, `WRITERS` clients insert keys through the Service.
   */
  readonly pods?: readonly string[];
}

export class Load {
  readonly #pod: ProgramPod;

  private constructor(pod: ProgramPod) {
    this.#pod = pod;
  }

  /** Starts the pod and waits until its clients are served. */
  static async start(store: Store, options: LoadOptions): Promise<Load> {
    const { image, awayFrom = [], isPlanned = false, pods = [] } = options;
    const name = `load-${randomUUID().slice(0, 6)}`;
    const settings: LoadSettings = {
      service: store.url,
      tokenFile: tokenPath,
      prefix: `load/${name}/`,
      seed,
      writers: WRITERS,
      nodes: pods.map((pod) => store.podUrl(pod)),
      hasOrdinaryClients: isPlanned,
    };
    const env = { LOAD_SETTINGS: JSON.stringify(settings) };
    const files = [...sourcesOf(PROGRAM)];
    const pod = await ProgramPod.start(store, {
      name,
      image,
      awayFrom,
      program: PROGRAM,
      files,
      env,
    });
    const load = new Load(pod);
    await becomes(
      `${name} is served`,
      async () => {
        const counts = await load.#ask<{ written: number; requests: number }>("/");
        const isServed = counts.written > 50 && (!isPlanned || counts.requests > 10);
        return isServed || new NotYet(JSON.stringify(counts));
      },
      { withinMs: 90_000 },
    );
    await load.window();
    return load;
  }

  /** Returns the write statistics since the last call, or since the load started. */
  async window(): Promise<LoadWindow> {
    return await this.#ask<LoadWindow>("/window");
  }

  /** Waits until this many more writes are acknowledged. Doesn't reset the statistics. */
  async progresses(writes = 200): Promise<void> {
    let before: number | null = null;
    await becomes(
      `${writes} more writes are acknowledged`,
      async () => {
        const { written } = await this.#ask<{ written: number }>("/");
        before ??= written;
        return written >= before + writes || new NotYet(`${written - before} more`);
      },
      { withinMs: 90_000 },
    );
  }

  /**
   * Stops the clients that never retry, before something breaks on purpose. The writers go on.
   * @returns the number of their requests
   * @throws AssertionError if one of them has failed
   */
  async endPlanned(): Promise<number> {
    const signal = AbortSignal.timeout(VERIFY_MS);
    const ordinary = await this.#ask<LoadReport["ordinary"]>("/stop-ordinary", signal);
    assertNoFailure(ordinary);
    return ordinary.requests;
  }

  /**
   * Stops the clients, checks the history and removes the pod.
   * @throws AssertionError if the history isn't linearizable or an ordinary client saw an error
   */
  async verify(): Promise<LoadReport & { readonly acknowledged: number }> {
    const report = await this.#ask<LoadReport>("/verify", AbortSignal.timeout(VERIFY_MS));
    if (report.violationCount > 0) await this.#saveHistory();
    await this.#pod.remove();
    const violations = report.violations.map(({ rule, message }) => `${rule}: ${message}`);
    assert.equal(report.violationCount, 0, violations.join("\n"));
    assertNoFailure(report.ordinary);
    return { ...report, acknowledged: report.writes };
  }

  async #saveHistory(): Promise<void> {
    mkdirSync(reportDirectory, { recursive: true });
    const path = join(reportDirectory, "history.json");
    writeFileSync(path, await this.#pod.ask("/history", AbortSignal.timeout(VERIFY_MS)));
    console.log(`the history with the violations: ${path}`);
  }

  async #ask<T>(path: string, signal?: AbortSignal): Promise<T> {
    return JSON.parse(await this.#pod.ask(path, signal));
  }
}

function assertNoFailure({ requests, failures }: LoadReport["ordinary"]): void {
  const shown = failures.slice(0, FAILURES_SHOWN_MAX).join("\n");
  assert.equal(failures.length, 0, `${failures.length} of ${requests} requests failed:\n${shown}`);
}

/** Returns a source file and everything that it imports by relative paths. */
export function sourcesOf(file: string, found: Set<string> = new Set()): ReadonlySet<string> {
  if (found.has(file)) return found;
  found.add(file);
  const source = readFileSync(join(root, file), "utf8");
  for (const [, path = ""] of source.matchAll(/ from "(\.[^"]+)";$/gm)) {
    sourcesOf(join(dirname(file), path), found);
  }
  return found;
}
