/**
 * Frees the cluster of older encryption keys. The leader encrypts all current values with the key
 * that seals, a few at a time, and compacts the history that needs another one. Then each node
 * retires its older keys by itself. It must never do so while anything that can be read needs them.
 */
import type { Command } from "../../kv/index.ts";
import type { ReplicaStatus, UnreadableValue } from "../api.ts";
import type { ReplicaOptions } from "../options.ts";
import type { ReplicaSetup, StateSummary } from "../ports.ts";

/** One command has at most so many keys, and values of so many bytes, or a single larger one. */
export const KEYS_MAX = 512;
export const VALUE_BYTES_MAX: number = 128 * 1024;
/** A command that takes no longer shows that disks, links and processors have time to spare. */
const FAST_MS = 50;
/** For each further millisecond, the leader waits this long before the next. */
const REST_FACTOR = 3;
/** After a failure, it waits for so long at least. */
const RETRY_MS = 1000;
/** The share of the log that may wait for the archive. If the log fills, the archive has a gap. */
const UNARCHIVED_SHARE_MAX = 0.25;

const NO_END = new Uint8Array(0);

type Limits = Pick<ReplicaOptions, "requestMaxMs" | "oldKeyRetentionMs" | "historyKeptRevisions">;

export interface ReencryptionFacts {
  readonly isLeader: boolean;
  /** The state is up to date. One that lags behind says nothing about keys that came later. */
  readonly isReady: boolean;
  readonly state: Pick<StateSummary, "settings" | "compactRevision">;
  /** Nothing from before this revision is left that can't be read any more. */
  readonly removedRevision: number;
  /** For how long this leader has known that the present key seals. */
  readonly sealingMs: number;
  readonly wallMs: number;
}

export type ReencryptionStep =
  | { readonly type: "wait" | "retire" }
  | { readonly type: "propose"; readonly command: Command }
  | { readonly type: "reencrypt"; readonly from: Uint8Array; readonly startedAt: number };

type ReencryptStep = Extract<ReencryptionStep, { readonly type: "reencrypt" }>;

const WAIT: ReencryptionStep = { type: "wait" };

/** What a node does next, given that it has older keys. */
export function nextStep(limits: Limits, facts: ReencryptionFacts): ReencryptionStep {
  const { isLeader, state, wallMs } = facts;
  const { reencryption, sealingKey } = state.settings;
  if (reencryption === undefined) {
    // What was encrypted with the key before is stored by now, or never will be.
    const isDue = isLeader && sealingKey !== null && facts.sealingMs >= limits.requestMaxMs;
    return isDue ? { type: "propose", command: { type: "beginReencryption" } } : WAIT;
  }
  const { next, startedAt, revision, endedAtMs } = reencryption;
  if (next !== null) return isLeader ? { type: "reencrypt", from: next, startedAt } : WAIT;
  // Requests with idempotency keys are remembered with the key of their time, for an hour.
  if (wallMs - endedAtMs < limits.oldKeyRetentionMs) return WAIT;
  if (facts.removedRevision >= revision) return facts.isReady ? { type: "retire" } : WAIT;
  const compacts = isLeader && limits.historyKeptRevisions > 0 && state.compactRevision < revision;
  return compacts ? { type: "propose", command: { type: "compact", revision } } : WAIT;
}

export interface ReencryptionCore {
  status(): Pick<ReplicaStatus, "raft" | "state" | "ready">;
  propose(command: Command): Promise<unknown>;
  /** Undefined without continuous backups. */
  archivedIndex?(): number | undefined;
}

export class KeyRetirement {
  readonly #setup: ReplicaSetup;
  readonly #core: ReencryptionCore;
  #isBusy = false;
  /** When the next step may begin. Monotonic ms. */
  #nextAtMs = 0;
  #unreadable: UnreadableValue | null = null;
  /** The key that seals while this node leads, and since when it has known that. */
  #sealing = { key: "", sinceMs: 0 };
  /** This node's commands that the archive lacks: the index before each, and its size. */
  #unarchived: { readonly after: number; readonly bytes: number }[] = [];

  constructor(setup: ReplicaSetup, core: ReencryptionCore) {
    this.#setup = setup;
    this.#core = core;
  }

  /** Known to the leader, until it has got past the value. */
  get unreadable(): UnreadableValue | null {
    return this.#unreadable;
  }

  tick(): void {
    const { keys, runtime, options } = this.#setup;
    const nowMs = runtime.monotonicMs();
    if (keys.olderKeys.length === 0 || this.#isBusy || nowMs < this.#nextAtMs) return;
    const step = nextStep(options, this.#facts(nowMs));
    if (step.type !== "reencrypt") this.#unreadable = null;
    if (step.type === "retire" && !this.#setup.otherShards?.needOlderKeys()) keys.retireOlderKeys();
    if (step.type === "propose") this.#run(() => this.#core.propose(step.command));
    if (step.type === "reencrypt" && this.#setup.takesValues() && !this.#isAheadOfArchive()) {
      this.#run(() => this.#reencrypt(step), { continues: true });
    }
  }

  /** The entries of clients and of former leaders can only be estimated, by their number. */
  #isAheadOfArchive(): boolean {
    const archivedIndex = this.#core.archivedIndex?.() ?? Number.POSITIVE_INFINITY;
    this.#unarchived = this.#unarchived.filter(({ after }) => after >= archivedIndex);
    const { firstIndex, lastIndex } = this.#core.status().raft;
    if (archivedIndex >= lastIndex) return false;
    const { logBytes, logShare = 0 } = this.#setup.storage.stats();
    const own = this.#unarchived.reduce((sum, { bytes }) => sum + bytes, 0) / logBytes;
    const all = (lastIndex - archivedIndex) / (lastIndex - firstIndex + 1);
    return logShare * Math.min(1, Math.max(own, all)) > UNARCHIVED_SHARE_MAX;
  }

  #facts(nowMs: number): ReencryptionFacts {
    const { runtime, storage } = this.#setup;
    const { raft, state, ready } = this.#core.status();
    const isLeader = raft.role === "leader";
    const key = isLeader ? JSON.stringify(state.settings.sealingKey) : "";
    if (key !== this.#sealing.key) this.#sealing = { key, sinceMs: nowMs };
    return {
      isLeader,
      isReady: ready,
      state,
      removedRevision: storage.excess().removedRevision,
      sealingMs: nowMs - this.#sealing.sinceMs,
      wallMs: runtime.wallMs(),
    };
  }

  #run(work: () => Promise<unknown>, { continues = false } = {}): void {
    const { runtime } = this.#setup;
    const startedMs = runtime.monotonicMs();
    // Also after a failure: a busy cluster is the most frequent reason.
    const ended = (restMsMin: number): void => {
      const endedMs = runtime.monotonicMs();
      this.#isBusy = false;
      this.#nextAtMs = endedMs + Math.max(restMsMin, REST_FACTOR * (endedMs - startedMs - FAST_MS));
      if (continues) runtime.defer(() => this.tick());
    };
    this.#isBusy = true;
    // A step that fails is done again: the plan starts from the state. Errors with a code are
    // expected, and reported by the code that throws them.
    work().then(
      () => ended(0),
      (error: Error) => ("code" in error ? ended(RETRY_MS) : runtime.fatal(error)),
    );
  }

  async #reencrypt({ from, startedAt }: ReencryptStep): Promise<void> {
    const { storage } = this.#setup;
    const page = await storage.reader.scan({
      start: from,
      end: NO_END,
      revision: null,
      limit: KEYS_MAX,
      bytesMax: VALUE_BYTES_MAX,
      keysOnly: false,
      countMax: 0,
    });
    if (page.type === "failed") throw new Error(`the latest revision can't be read: ${page.code}`);
    const values = page.rows.flatMap(({ key, record: { modRevision, value } }) => {
      const sealed = this.#reseal(key, value);
      return sealed === null ? [] : [{ key, modRevision, value: sealed }];
    });
    this.#unreadable = null;
    const last = page.rows.at(-1);
    const next = page.more && last !== undefined ? Uint8Array.of(...last.key, 0) : null;
    const bytes = values.reduce((sum, { key, value }) => sum + key.length + value.length, 0);
    this.#unarchived.push({ after: this.#core.status().raft.lastIndex, bytes });
    const done = { from, next, keys: page.rows.length };
    await this.#core.propose({ type: "reencrypt", startedAt, ...done, values });
  }

  #reseal(key: Uint8Array, value: Uint8Array): Uint8Array | null {
    try {
      return this.#setup.keys.reseal(key, value);
    } catch (error) {
      const reason = error instanceof Error ? error.message : String(error);
      this.#unreadable = { key: Uint8Array.from(key), reason };
      throw error;
    }
  }
}
