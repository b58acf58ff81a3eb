/**
 * Removes the cluster's need for older encryption keys. The leader re-encrypts all current values
 * with the active key, a few at a time, and compacts the history that needs an older one. Then each
 * node retires its older keys, but never while any readable data needs them.
 */
import { type Command, USERS_SEALING_NAME } from "../../kv/index.ts";
import type { ReplicaStatus, UnreadableValue } from "../api.ts";
import type { ReplicaOptions } from "../options.ts";
import type { ReplicaSetup, StateSummary } from "../ports.ts";

/** Limits on the keys and value bytes of one re-encryption command. One value may be larger. */
export const KEYS_MAX = 512;
export const VALUE_BYTES_MAX: number = 128 * 1024;
/** A re-encryption command that finishes within this time shows that the cluster isn't busy. */
const FAST_MS = 50;
/** Re-encryption pauses this many ms for each ms by which its last command was too slow. */
const REST_FACTOR = 3;
/** Minimum pause after a failed re-encryption step. */
const RETRY_MS = 1000;
/** Re-encryption pauses while this share of the log's size limit isn't backed up yet. */
const UNARCHIVED_SHARE_MAX = 0.25;

const NO_END = new Uint8Array(0);

type Limits = Pick<ReplicaOptions, "requestMaxMs" | "oldKeyRetentionMs" | "historyKeptRevisions">;

export interface ReencryptionFacts {
  readonly isLeader: boolean;
  /** Whether this node is caught up. A lagging node may not know the newest encryption key. */
  readonly isReady: boolean;
  readonly state: Pick<StateSummary, "settings" | "compactRevision">;
  /** All compacted history before this revision has been deleted from disk. */
  readonly removedRevision: number;
  /** How long this leader has known that the current encryption key is in use. */
  readonly sealingMs: number;
  readonly wallMs: number;
}

export type ReencryptionStep =
  | { readonly type: "wait" | "retire" }
  | { readonly type: "propose"; readonly command: Command }
  | { readonly type: "reencrypt"; readonly from: Uint8Array; readonly startedAt: number };

type ReencryptStep = Extract<ReencryptionStep, { readonly type: "reencrypt" }>;

const WAIT: ReencryptionStep = { type: "wait" };

/** Returns the next re-encryption step for a node that still has older encryption keys. */
export function nextStep(limits: Limits, facts: ReencryptionFacts): ReencryptionStep {
  const { isLeader, state, wallMs } = facts;
  const { reencryption, sealingKey } = state.settings;
  if (reencryption === undefined) {
    // Wait until every request that was encrypted with the previous key is stored or has expired.
    const isDue = isLeader && sealingKey !== null && facts.sealingMs >= limits.requestMaxMs;
    return isDue ? { type: "propose", command: { type: "beginReencryption" } } : WAIT;
  }
  const { next, startedAt, revision, endedAtMs } = reencryption;
  if (next !== null) return isLeader ? { type: "reencrypt", from: next, startedAt } : WAIT;
  // Keep the old encryption key for a while, as idempotency records need it for up to an hour.
  if (wallMs - endedAtMs < limits.oldKeyRetentionMs) return WAIT;
  if (facts.removedRevision >= revision) return facts.isReady ? { type: "retire" } : WAIT;
  const compacts = isLeader && limits.historyKeptRevisions > 0 && state.compactRevision < revision;
  return compacts ? { type: "propose", command: { type: "compact", revision } } : WAIT;
}

export interface ReencryptionCore {
  status(): Pick<ReplicaStatus, "raft" | "state" | "ready">;
  propose(command: Command): Promise<unknown>;
  /** Returns the last archived log index, or undefined without continuous backups. */
  archivedIndex?(): number | undefined;
}

type Storage = ReplicaSetup["storage"];

/** The parts of a replica's setup that re-encryption uses. */
export interface ReencryptionSetup
  extends Pick<ReplicaSetup, "keys" | "otherShards" | "takesValues"> {
  readonly options: Limits;
  readonly runtime: Pick<ReplicaSetup["runtime"], "monotonicMs" | "wallMs" | "defer" | "fatal">;
  readonly storage: Pick<Storage, "stats"> & {
    excess(): Pick<ReturnType<Storage["excess"]>, "removedRevision">;
    readonly reader: Pick<Storage["reader"], "users" | "scan">;
  };
}

export class KeyRetirement {
  readonly #setup: ReencryptionSetup;
  readonly #core: ReencryptionCore;
  #isBusy = false;
  /** The earliest start of the next re-encryption step, in monotonic ms. */
  #nextAtMs = 0;
  #unreadable: UnreadableValue | null = null;
  /** The ID of the key that encrypts new values, and when this leader first saw it in use. */
  #sealing = { key: "", sinceMs: 0 };
  /** The log index and size of each re-encryption command that still has to be backed up. */
  #unarchived: { readonly after: number; readonly bytes: number }[] = [];

  constructor(setup: ReencryptionSetup, core: ReencryptionCore) {
    this.#setup = setup;
    this.#core = core;
  }

  /** The value that blocks re-encryption. Only the leader knows it, until it gets past it. */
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

  /** Reports whether so much of the log awaits its backup that re-encryption must pause. */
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
    // Pause after each re-encryption batch, even a failed one, as the cluster is likely busy.
    const ended = (restMsMin: number): void => {
      const endedMs = runtime.monotonicMs();
      this.#isBusy = false;
      this.#nextAtMs = endedMs + Math.max(restMsMin, REST_FACTOR * (endedMs - startedMs - FAST_MS));
      if (continues) runtime.defer(() => this.tick());
    };
    this.#isBusy = true;
    // Retry a step that fails with an error code: it was already reported, and the retry starts
    // from the applied state. An error without a code is a bug, and is fatal.
    work().then(
      () => ended(0),
      (error: Error) => ("code" in error ? ended(RETRY_MS) : runtime.fatal(error)),
    );
  }

  async #reencrypt({ from, startedAt }: ReencryptStep): Promise<void> {
    const { storage } = this.#setup;
    const users = from.length === 0 ? this.#resealUsers() : null;
    // The first page waits until a later step finds the users encrypted with the current key.
    if (users !== null) return void (await this.#core.propose(users));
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

  /** Returns the command that re-encrypts the users and roles, or null if none is needed. */
  #resealUsers(): Command | null {
    const { usersVersion: version } = this.#core.status().state.settings;
    if (version === undefined) return null;
    const stored = this.#setup.storage.reader.users();
    const sealed = stored === undefined ? null : this.#reseal(USERS_SEALING_NAME, stored);
    return sealed && { type: "setUsers", version, sealed, isResealed: true };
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
