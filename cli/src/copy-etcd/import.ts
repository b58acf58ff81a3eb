/**
 * Imports a source into a new KVCluster under the source's own revisions (docs/adr/0011-import.md).
 * The target stores the progress, so an interrupted import can be resumed.
 */
import { randomUUID } from "node:crypto";
import type { KeyValue } from "@kvcluster/protocol/etcd";
import { Empty, ImportProgress, ImportRequest } from "@kvcluster/protocol/etcd-import";
import { show } from "../session.ts";
import { type Compared, type Copy, ROUNDS_MAX } from "./copy.ts";
import type { EtcdClient } from "./etcd-client.ts";
import { bytesOf, deletionOf, isIdentical, nameOf, pairKeys, readKeys } from "./etcd-keys.ts";
import { listLeases } from "./live-source.ts";
import { type Changes, HistoryGapError, isHistoryGap, type Source } from "./source.ts";

/** Limits of one import step, which is one log entry. A larger value gets its own step. */
const STEP_ITEMS_MAX = 2048;
const STEP_BYTES_MAX = 512 * 1024;
/** After this many retries due to compactions, the import skips to the newest revision. */
const ROUNDS_WITH_HISTORY = 3;

/**
 * Reads the import's progress from the target.
 * @throws EtcdError UNIMPLEMENTED for an etcd
 */
export function readProgress(target: EtcdClient): Promise<ImportProgress> {
  return target.call("kvclusterpb.Import/Progress", [Empty, ImportProgress], {});
}

/** Why the target can't import this source, or null if it can. */
export function findObstacle(progress: ImportProgress, source: string): string | null {
  const { isActive, storeRevision, revision } = progress;
  if (progress.source === source) {
    return storeRevision === revision
      ? null
      : "the target has changed since it imported this source";
  }
  if (isActive) return "the target has an unfinished import of another source or prefix";
  return storeRevision > 1n ? "the target isn't new (it has had a write)" : null;
}

/** Returns a function that sends numbered import requests, continuing after `progress`. */
export function createStepper(target: EtcdClient, progress: ImportProgress) {
  const run = randomUUID();
  let { sequence } = progress;
  return async (step: ImportRequest["step"]): Promise<void> => {
    sequence += 1n;
    await target.call("kvclusterpb.Import/Apply", [ImportRequest, Empty], { run, sequence, step });
  };
}

export interface ImportOptions {
  readonly source: Source;
  readonly target: EtcdClient;
  /** Called for each key that was compared. */
  readonly onKey: () => Promise<void>;
  /** Called if the source gets a put as the import finishes. Throwing keeps the import open. */
  readonly onLateWrite?: (key: Uint8Array) => Promise<void>;
}

export class Import implements Copy {
  readonly #options: ImportOptions;
  readonly #apply: ReturnType<typeof createStepper>;
  #revision: bigint;
  /** How many changes of the last revision were imported, or null if all of them were. */
  #partial: number | null;
  #isLoading: boolean;
  #keys = 0;
  #changed = 0;
  #lastPut: KeyValue | null = null;

  private constructor(options: ImportOptions, progress: ImportProgress) {
    this.#options = options;
    this.#apply = createStepper(options.target, progress);
    this.#revision = progress.revision;
    this.#partial = progress.changes;
    this.#isLoading = progress.isLoading;
  }

  /**
   * Begins or resumes an import. The target rejects other clients until `finish`.
   * @throws Error if the target can't import this source
   */
  static async begin(options: ImportOptions): Promise<Import> {
    const id = await options.source.identify();
    const progress = await readProgress(options.target);
    const obstacle = findObstacle(progress, id);
    if (obstacle !== null) throw new Error(`${obstacle}: only a new store can keep revisions`);
    const copy = new Import(options, progress);
    await copy.#newestRevision();
    await copy.#apply({ $case: "begin", value: id });
    return copy;
  }

  get revision(): bigint {
    return this.#revision;
  }

  synchronize(): Promise<Compared> {
    return this.#afterCatchingUp(() => this.#verify());
  }

  async follow(signal: AbortSignal): Promise<void> {
    try {
      // Copy the leases early, so the target has them even if the source is lost mid-import.
      await this.#copyLeases();
      for await (const changes of this.#changes(signal)) await this.#replay(changes);
    } catch (error) {
      if (!isHistoryGap(error)) throw error;
    }
  }

  finish(): Promise<Compared> {
    return this.#afterCatchingUp(async () => {
      await this.#verify();
      // Copy the changes that the source made during the comparison, such as lease expirations.
      const verified = this.#revision;
      await this.#drain();
      const put = this.#lastPut;
      if (put !== null && put.modRevision > verified) await this.#options.onLateWrite?.(put.key);
      await this.#copyLeases();
      await this.#apply({ $case: "finish", value: {} });
    });
  }

  async #afterCatchingUp(task: () => Promise<void>): Promise<Compared> {
    for (let round = 1; round <= ROUNDS_MAX; round += 1) {
      try {
        if (this.#isLoading) await this.#load();
        await this.#drain();
        await task();
        const counts = { keys: this.#keys, changed: this.#changed, additional: 0 };
        return { revision: this.#revision, ...counts, firstAdditional: null };
      } catch (error) {
        if (!isHistoryGap(error)) throw error;
        await this.#skipGap(error, round);
      }
    }
    throw new Error(
      "the source compacts faster than it can be read: pause that, and run this again",
    );
  }

  /** Skips the import ahead if the source etcd compacted needed history. Copied keys are kept. */
  async #skipGap(gap: unknown, round: number): Promise<void> {
    const newest = await this.#newestRevision();
    // If the compaction only interrupted a comparison of keys, no history needs to be skipped.
    if (!(gap instanceof HistoryGapError || this.#isLoading)) return;
    const { source } = this.#options;
    const oldest = gap instanceof HistoryGapError ? gap.revision : await source.oldestRevision();
    const isOvertaken = this.#isLoading && round > ROUNDS_WITH_HISTORY;
    const revision = isOvertaken ? newest : oldest;
    await this.#apply({ $case: "rebase", value: revision });
    this.#revision = revision;
    this.#partial = 0;
    this.#isLoading = true;
  }

  async #newestRevision(): Promise<bigint> {
    const newest = await this.#options.source.newestRevision();
    if (newest >= this.#revision) return newest;
    throw new Error(
      `the source is at revision ${newest}, but the target has imported ${this.#revision}: ` +
        "if the source was restored or recreated, import it into a new store",
    );
  }

  async #load(): Promise<void> {
    for await (const kvs of inSteps(this.#differences())) {
      await this.#apply({ $case: "load", value: { kvs } });
      this.#changed += kvs.length;
    }
    await this.#apply({ $case: "replay", value: { kvs: [], revision: this.#revision } });
    this.#isLoading = false;
  }

  async #verify(): Promise<void> {
    for await (const { key } of this.#differences()) {
      throw new Error(
        `the stores differ in ${show(key)} at revision ${this.#revision}: keep using the source, ` +
          "and import it into a new store",
      );
    }
  }

  /** Compares source and target, and yields a put or delete for each key that differs. */
  async *#differences(): AsyncGenerator<KeyValue, void, void> {
    const { source, target, onKey } = this.#options;
    const pairs = pairKeys(source.keys(this.#revision), readKeys(target, source.range, 0n));
    this.#keys = 0;
    for await (const { key, original, copy } of pairs) {
      await onKey();
      if (original !== null) this.#keys += 1;
      if (!(original && copy && isIdentical(original, copy))) yield original ?? deletionOf(key);
    }
  }

  async #drain(): Promise<void> {
    const newest = await this.#newestRevision();
    if (newest === this.#revision && this.#partial === null) return;
    for await (const changes of this.#changes()) {
      await this.#replay(changes);
      if (changes.upTo >= newest) return;
    }
  }

  #changes(signal?: AbortSignal): AsyncGenerator<Changes, void, void> {
    const from = this.#partial === null ? this.#revision + 1n : this.#revision;
    return this.#options.source.changes(from, signal);
  }

  async #replay({ revisions, upTo }: Changes): Promise<void> {
    // etcd lets some transactions change a key twice, but KVCluster keeps one version per revision.
    const twice = revisions.findLast((kvs) => new Set(kvs.map(nameOf)).size < kvs.length)?.[0];
    if (twice && twice.modRevision > this.#revision) throw new HistoryGapError(twice.modRevision);
    const missing = revisions.flatMap((kvs) =>
      kvs[0]?.modRevision === this.#revision ? kvs.slice(this.#partial ?? 0) : kvs,
    );
    for await (const kvs of inSteps(missing))
      await this.#send(kvs, kvs.at(-1)?.modRevision ?? upTo);
    if (upTo > this.#revision) await this.#send([], upTo);
    this.#partial = null;
  }

  async #send(kvs: readonly KeyValue[], revision: bigint): Promise<void> {
    await this.#apply({ $case: "replay", value: { kvs, revision } });
    this.#revision = revision;
    this.#changed += kvs.length;
    this.#lastPut = kvs.findLast(({ version }) => version > 0n) ?? this.#lastPut;
    for (const { version } of kvs) this.#keys += Number(version === 1n) - Number(version === 0n);
  }

  async #copyLeases(): Promise<void> {
    const { source, target } = this.#options;
    const all = await source.leases(await listLeases(target));
    for (let at = 0; at < all.length; at += STEP_ITEMS_MAX) {
      await this.#apply({ $case: "leases", value: { leases: all.slice(at, at + STEP_ITEMS_MAX) } });
    }
  }
}

async function* inSteps(
  all: Iterable<KeyValue> | AsyncIterable<KeyValue>,
): AsyncGenerator<readonly KeyValue[], void, void> {
  const step: KeyValue[] = [];
  let bytes = 0;
  for await (const kv of all) {
    const size = bytesOf([kv]);
    if (step.length === STEP_ITEMS_MAX || (step.length > 0 && bytes + size > STEP_BYTES_MAX)) {
      yield step.splice(0);
      bytes = 0;
    }
    step.push(kv);
    bytes += size;
  }
  if (step.length > 0) yield step;
}
