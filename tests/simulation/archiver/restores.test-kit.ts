/** Restores from the simulated bucket as the backup tool does, and compares with the model. */
import { isDeepStrictEqual } from "node:util";
import type { RestoreTarget } from "@kvcluster/protocol";
import type {
  Archive,
  Catalog,
  ObjectStore,
  RestoredShard,
  StoreCatalog,
} from "../../../node/src/archive/index.ts";
import { directoryOf } from "../../../node/src/archive/names.ts";
import type { ArchivedState } from "../../../node/src/backup/restore/archived-state.ts";
import {
  type ClusterSettings,
  decodeRecord,
  hasKey,
  type KvRecord,
  NO_LEASE,
  TAG_KEY,
  toBound,
} from "../../../node/src/kv/index.ts";
import type { Engine } from "../../../node/src/mvcc/index.ts";
import { readValue } from "../../../node/src/mvcc/snapshot/restore.ts";
import { codeOf } from "../../../node/src/replica/index.ts";
import { MemoryEngine } from "../../../node/testing/mvcc/memory-engine.ts";
import type { CommittedLog, LogModel } from "../checks/committed-log.test-kit.ts";
import { sameRecord } from "../checks/model.test-kit.ts";
import { assertProperty, Violation } from "../checks/violation.test-kit.ts";
import type { Surroundings } from "./bucket.test-kit.ts";
import { unseal } from "./keys.test-kit.ts";

export const PROPERTIES = {
  restorable: "an advertised point can be restored",
  exact: "a restore is exact",
  once: "a restore has every key once",
  layout: "all readers derive the same layout",
  catchesUp: "the archive catches up",
  noGap: "only the log limit or a snapshot makes a gap",
  keys: "the keys that the archive needs are kept",
  demotion: "a demotion loses nothing",
} as const;

/** The reference record of what the store has committed, to compare restores with. */
export interface Truth {
  readonly shards: readonly {
    readonly clusterId: string;
    readonly log: CommittedLog<LogModel & { readonly settings: Partial<ClusterSettings> }>;
  }[];
  keys(): readonly string[];
  /** Returns all versions of a key, oldest first. */
  versions(
    key: string,
  ): readonly { readonly revision: number; readonly record: KvRecord | undefined }[];
}

export function recordsOf(engine: Engine): Map<string, KvRecord> {
  const rows = engine.iterate({ start: Uint8Array.of(TAG_KEY), end: Uint8Array.of(TAG_KEY + 1) });
  const records = new Map<string, KvRecord>();
  for (let [row] = rows.next(1); row !== undefined; [row] = rows.next(1))
    records.set(toBound(row.key.subarray(1)), {
      ...decodeRecord(row.value),
      value: readValue(engine, row),
    });
  rows.close();
  return records;
}

export class Restores {
  /** The IDs of the encryption keys that restores have needed for objects and values. */
  readonly usedKeys: Set<string> = new Set();
  readonly #world: Surroundings;
  readonly #truth: Truth;
  readonly #archive: Archive;
  /** The revision that shard 0 had at the time that is being restored, once it's known. */
  #revisionAtTime: number | null = null;

  constructor(world: Surroundings, truth: Truth, store: ObjectStore) {
    this.#world = world;
    this.#truth = truth;
    const open = (_: string, sealed: Uint8Array) => Promise.resolve(this.#open(sealed));
    this.#archive = { store, cipher: { open, seal: (_, plain) => plain } };
  }

  /** Whether the run had no clock jump, which could make a restore's target time ambiguous. */
  get areClocksRight(): boolean {
    return this.#world.coverage.get("fault clockJump") === 0;
  }

  /**
   * Restores a target and compares the result with the model.
   * @param states the states that a standby has built so far, by directory
   * @returns the restored records
   */
  async check(
    store: StoreCatalog,
    wanted: RestoreTarget,
    states: Map<string, ArchivedState> = new Map(),
  ): Promise<ReadonlyMap<string, KvRecord>> {
    const { system, coverage } = this.#world;
    this.#revisionAtTime = null;
    try {
      const { pinTarget, readEnd, tracer } = system.archive;
      const archive = this.#archive;
      const trace = tracer({ archive, createEngine: () => Promise.resolve(new MemoryEngine()) });
      const ended = await readEnd({ archive, target: wanted, trace }, store);
      const records = await this.#restore(ended, pinTarget(ended, wanted, true), states);
      coverage.count(`restores to ${wanted.type}`);
      return records;
    } catch (error) {
      if (codeOf(error) === "") throw error;
      throw new Violation(
        PROPERTIES.restorable,
        `${error}: ${JSON.stringify([wanted, store.periods])}`,
      );
    }
  }

  #open(sealed: Uint8Array): Uint8Array {
    const { id, plain } = unseal(sealed);
    if (id !== "") this.usedKeys.add(id);
    return plain;
  }

  async #restore(store: StoreCatalog, target: RestoreTarget, states: Map<string, ArchivedState>) {
    const { system, coverage } = this.#world;
    const build = async (catalog: Catalog, until: RestoreTarget) => {
      const createEngine = () => Promise.resolve(new MemoryEngine());
      const state =
        states.get(catalog.directory) ??
        new system.archive.ArchivedState({ archive: this.#archive, createEngine });
      states.set(catalog.directory, state);
      await state.advance(catalog, until);
      const { revision } = state.built.machine.summary;
      // A second replay to a time starts from the last entry of that time's revision.
      const isRepeated = until.type === "time" && revision === this.#revisionAtTime;
      if (!isRepeated) this.#checkPosition(state.built, until);
      if (until.type === "time") this.#revisionAtTime = revision;
      return state.built;
    };
    const replay = async (catalog: Catalog, until: RestoreTarget) =>
      (await build(catalog, until)).machine.summary;
    const request = { archive: this.#archive, store, target, replay };
    const layout = await system.archive.readLayout(request);
    const [end, revision] = [layout[0]?.target, this.#revisionAtTime ?? 0];
    const isCut = this.areClocksRight && end?.type === "revision" && end.revision < revision;
    assertProperty(!isCut, PROPERTIES.exact, () => `${JSON.stringify(end)} is before ${revision}`);
    // After a clock jump, a time may stand for the nearest revision that all shards have.
    if (target.type === "time" && end?.type === "revision") this.#revisionAtTime = end.revision;
    if (layout.length > 1 && states.size < layout.length) coverage.count("layouts from samples");
    const restored = new Map<string, KvRecord>();
    const owners: string[] = [];
    for (const shard of layout) {
      const built = await build(shard.catalog, shard.target);
      const { settings } = built.machine.summary;
      system.archive.checkLayout(shard, settings.sharding);
      if (settings.sharding?.incoming) coverage.count(`restores inside a move, by ${target.type}`);
      const records = recordsOf(built.engine);
      for (const key of this.#truth.keys()) {
        const record = records.get(key);
        if (shard.state?.owned.some((one) => hasKey(one, key)) === false) {
          const isPurged = !record || shard.state.garbage.some((one) => hasKey(one, key));
          assertProperty(isPurged, PROPERTIES.once, () => `${built.directory} keeps ${key}`);
          continue;
        }
        owners.push(key);
        this.#checkRecord({ key, record }, built, shard.target);
        if (end?.type === "revision") this.#checkIdle({ key, record }, end.revision);
        if (record !== undefined) restored.set(key, record);
      }
    }
    assertProperty(
      isDeepStrictEqual(owners.sort(), this.#truth.keys().toSorted()),
      PROPERTIES.once,
      () => `${owners}`,
    );
    // Make decryption fail for the archive's shard summaries, so the restore must replay logs.
    const open = () => Promise.reject(new system.archive.ArchiveError("ARCHIVE_KEY_MISSING", ""));
    const { cipher } = this.#archive;
    const withoutSamples = {
      ...cipher,
      open: (path: string, sealed: Uint8Array) =>
        path.includes("/states/") ? open() : cipher.open(path, sealed),
    };
    const replayed = await system.archive.readLayout({
      ...request,
      archive: { ...this.#archive, cipher: withoutSamples },
    });
    const [one, other] = [this.#ownersIn(layout), this.#ownersIn(replayed)];
    assertProperty(one === other, PROPERTIES.layout, () => JSON.stringify([target, one, other]));
    return restored;
  }

  #ownersIn(layout: readonly RestoredShard[]): string {
    const ownerOf = (key: string): number =>
      layout.findIndex(({ state }) => state?.owned.some((one) => hasKey(one, key)));
    return `${this.#truth.keys().map(ownerOf).join("")} of ${layout.length}`;
  }

  #checkRecord(
    { key, record }: { readonly key: string; readonly record: KvRecord | undefined },
    { machine: { summary } }: ArchivedState["built"],
    target: RestoreTarget,
  ): void {
    const { revision } = target.type === "revision" ? target : summary;
    const expected = this.#truth.versions(key).findLast((one) => one.revision <= revision)?.record;
    assertProperty(sameRecord(record, expected), PROPERTIES.exact, () => {
      return `${key} at ${revision} is of ${record?.modRevision}, not of ${expected?.modRevision}`;
    });
    if (record !== undefined) this.#open(record.value);
  }

  /** Checks that a shard whose archive ends before a revision has missed only a lease's end. */
  #checkIdle(
    { key, record }: { readonly key: string; readonly record: KvRecord | undefined },
    revision: number,
  ): void {
    const expected = this.#truth.versions(key).findLast((one) => one.revision <= revision)?.record;
    const mayHaveExpired = expected === undefined && record?.lease !== NO_LEASE;
    assertProperty(mayHaveExpired || sameRecord(record, expected), PROPERTIES.exact, () => {
      return `the shard of ${key} wasn't idle up to revision ${revision}`;
    });
  }

  /** Checks that the members once had the restored state, and that it matches a target time. */
  #checkPosition(
    { machine: { summary }, directory, full }: ArchivedState["built"],
    target: RestoreTarget,
  ): void {
    const log = this.#truth.shards.find((one) => directoryOf(one.clusterId) === directory)?.log;
    assertProperty(log !== undefined, PROPERTIES.exact, () => `${directory} is no shard`);
    log.applied(summary, "a restore");
    if (target.type !== "time") return;
    const { appliedIndex } = summary;
    const included = log.timesMs.slice(this.areClocksRight ? 0 : full.index + 1, appliedIndex + 1);
    const next = log.timesMs.slice(appliedIndex + 1).find((timeMs) => timeMs > 0);
    // Allow a restore to a full backup's exact time to end at that backup, without later entries.
    const isBackup = target.timeMs === full.timeMs;
    const isComplete =
      isBackup || !this.areClocksRight || next === undefined || next > target.timeMs;
    assertProperty(
      isComplete && included.every((timeMs) => timeMs <= target.timeMs),
      PROPERTIES.exact,
      () => {
        return `${directory} at ${target.timeMs} ends at ${appliedIndex}, before ${next}`;
      },
    );
  }
}
