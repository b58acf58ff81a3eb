/**
 * One seeded run of the model test: random commands against the MVCC store, which must respond like
 * the reference model. One replica applies new commands. Another follows with different limits and
 * batch sizes, or gets a snapshot. Both restart and lose power.
 */
import assert from "node:assert/strict";
import { seededRandom } from "../../../tests/seeded-random.test-kit.ts";
import { sealedValueOf } from "../../src/backup/restore/backup-reader.ts";
import {
  decodeCommand,
  decodeEventBlock,
  decodeHistoryKey,
  decodeLease,
  decodeRecordBlock,
  deletionBytesMax,
  FEATURE_VERSION,
  keyWithLease,
  leaseAt,
  leasedRange,
  type Revision,
  TAG_EVENT,
  TAG_HISTORY,
  TAG_IDEMPOTENCY,
  TAG_KEY,
  TAG_LEASE,
  TAG_VALUE,
  tagRange,
  toRevision,
} from "../../src/kv/index.ts";
import type { Engine, EngineRow } from "../../src/mvcc/engine.ts";
import { SnapshotImport } from "../../src/mvcc/snapshot/import.ts";
import type { Entry } from "../../src/raft/index.ts";
import type { StateSummary } from "../../src/replica/index.ts";
import { type Draw, drawChange, drawFrom, drawKey, HARD_KEYS } from "../kv/random-command.ts";
import { MemoryDisk, type ModelDisk, RocksDisk } from "./model-disks.ts";
import { drawImport } from "./model-import.ts";
import { MODEL_IDEMPOTENCY, ModelReplica } from "./model-replica.ts";
import { drawRotation, isSealedWith, sealChange } from "./model-rotation.ts";
import { ReferenceState } from "./reference-state.ts";
import {
  assertSame,
  commandEntry,
  configurationEntry,
  drawScan,
  members,
  noopEntry,
  ORIGIN,
  readerOf,
} from "./state.ts";

export interface ModelStats {
  commands: number;
  /** The number of results, reads and summaries that were compared with the model. */
  responses: number;
  restarts: number;
  snapshots: number;
  /** The number of key rotations after which the run verified that no older key was needed. */
  rotations: number;
}

export interface ModelOptions {
  readonly seed: number;
  readonly entries: number;
  readonly engine: "memory" | "rocksdb";
}

/**
 * Runs the model test for one seed.
 * @throws Error with the seed, at the first mismatch
 */
export async function runModel(options: ModelOptions): Promise<ModelStats> {
  const { seed, entries, engine } = options;
  const draw = drawFrom(seededRandom(seed));
  const createDisk = (): Promise<ModelDisk> =>
    engine === "memory" ? Promise.resolve(new MemoryDisk(draw)) : RocksDisk.create();
  const run = new ModelRun(draw, [await createDisk(), await createDisk()]);
  try {
    await run.play(entries);
  } catch (cause) {
    const position = `seed ${seed} on ${engine}, after entry ${run.lastIndex} of ${entries}`;
    throw new Error(`the state differs from the model: ${position}`, { cause });
  } finally {
    await run.close();
  }
  return run.stats;
}

class ModelRun {
  readonly stats: ModelStats = {
    commands: 0,
    responses: 0,
    restarts: 0,
    snapshots: 0,
    rotations: 0,
  };
  readonly #draw: Draw;
  /** Whether this run compacts rarely and so keeps a long history. True for half of the runs. */
  readonly #compactsRarely: boolean;
  readonly #model = new ReferenceState(MODEL_IDEMPOTENCY);
  readonly #log: Entry[] = [];
  /** Summaries of the leader's state, keyed by applied index. */
  readonly #summaries = new Map<number, StateSummary>();
  #leader: ModelReplica;
  #follower: ModelReplica;
  #isListing = false;
  /** The log index at which the initial import ends. A third of the runs begin with an import. */
  #importsUntil = 0;

  constructor(draw: Draw, [one, other]: readonly [ModelDisk, ModelDisk]) {
    this.#draw = draw;
    this.#compactsRarely = draw(2) === 0;
    this.#leader = this.#open(one);
    this.#follower = this.#open(other);
  }

  get lastIndex(): number {
    return this.#log.length;
  }

  async play(entries: number): Promise<void> {
    const draw = this.#draw;
    if (draw(3) === 0) this.#importsUntil = draw(entries);
    while (this.#log.length < entries) {
      this.#import();
      this.#work();
      if (draw(3) === 0) this.#leader.state.removeCompacted();
      if (draw(20) === 0) this.#leader.state.sync();
      if (draw(this.#compactsRarely ? 60 : 5) === 0) this.#compact();
      if (draw(40) === 0) await this.#restart(this.#leader);
      this.#readKeys(this.#leader);
      if (draw(2) === 0) await this.#list();
      if (draw(10) === 0) await this.#follow();
    }
    this.#catchUp(this.#follower, this.#log.length);
  }

  async close(): Promise<void> {
    await this.#leader.disk.remove();
    await this.#follower.disk.remove();
  }

  #open(disk: ModelDisk): ModelReplica {
    return new ModelReplica(disk, this.#draw, () => {
      // Keep applying commands while a range scan is in progress.
      if (this.#isListing && this.#draw(8) === 0) this.#work();
      return Promise.resolve();
    });
  }

  #compare(actual: unknown, expected: unknown, what: string): void {
    assertSame(actual, expected, what);
    this.stats.responses += 1;
  }

  /** Applies new random entries on the leader. */
  #work(): void {
    const first = this.#log.length + 1;
    const count = 1 + this.#draw(this.#draw(4) === 0 ? 100 : 10);
    this.#apply(Array.from({ length: count }, (_, at) => this.#drawEntry(first + at)));
  }

  /** Applies random import commands. Don't call it during a scan, whose result could change. */
  #import(): void {
    const isDue = this.#log.length < this.#importsUntil;
    if (!isDue && !this.#model.import.isActive) return;
    for (let steps = 1 + this.#draw(8); steps > 0; steps -= 1) {
      const command = drawImport(this.#draw, this.#model, !isDue);
      this.#apply([commandEntry(this.#log.length + 1, command)]);
    }
  }

  /** Compacts all but the latest revisions, and deletes the old rows before any further write. */
  #compact(): void {
    const revision = toRevision(Math.max(0, this.#model.revision - this.#draw(3)));
    this.#apply([commandEntry(this.#log.length + 1, { type: "compact", revision })]);
    this.#checkRows(this.#leader);
  }

  #apply(entries: readonly Entry[]): void {
    const results = [];
    for (const entry of entries) {
      this.#log.push(entry);
      if (entry.type === "configuration") this.#model.configurationIndex = entry.index;
      if (entry.type !== "command") continue;
      const { header, command } = decodeCommand(entry.data);
      const result = this.#model.apply(command, entry, header.timestampMs);
      if (header.origin === ORIGIN) results.push({ sequence: header.sequence, result });
      this.stats.commands += 1;
    }
    const { proposalResults, summary, divergence } = this.#leader.state.apply(entries, ORIGIN);
    this.#compare(
      { proposalResults, divergence },
      { proposalResults: results, divergence: null },
      "results",
    );
    const { appliedIndex, revision, compactRevision, keys } = summary;
    this.#compare(
      { appliedIndex, revision, compactRevision, keys },
      {
        appliedIndex: this.#log.length,
        revision: this.#model.revision,
        compactRevision: this.#model.compactRevision,
        keys: this.#model.keys.size,
      },
      "summary",
    );
    this.#summaries.set(appliedIndex, summary);
  }

  #drawEntry(index: number): Entry {
    const draw = this.#draw;
    const origin = draw(4) === 0 ? 1 : ORIGIN;
    const kind = draw(200);
    if (kind === 0) return noopEntry(index);
    // Never put a configuration entry at index 1, since the model can't bootstrap a cluster.
    if (kind === 1 && index > 1)
      return configurationEntry(index, members(1, 2 + draw(3), 5 + draw(4)));
    if (kind < 5) {
      const revision = this.#drawCompaction();
      return commandEntry(index, { type: "compact", revision }, origin);
    }
    const { checkpoint } = this.#leader.state.summary;
    if (kind === 5 && checkpoint !== null) {
      return commandEntry(index, { type: "verifyHash", ...checkpoint }, origin);
    }
    if (kind === 6) {
      const settings = { featureVersion: FEATURE_VERSION, sealingKey: null };
      const { configurationIndex } = this.#leader.state;
      return commandEntry(index, { type: "changeSettings", settings, configurationIndex }, origin);
    }
    // Rotate encryption keys only between scans, or values that a scan has read could change.
    if (kind < 20 && !this.#isListing) {
      return commandEntry(index, drawRotation(draw, this.#model), origin);
    }
    const change = drawChange(draw, this.#model.revision);
    return commandEntry(index, sealChange(draw, change, this.#model.sealingKey), origin);
  }

  #drawCompaction(): Revision {
    const { revision, compactRevision } = this.#model;
    const window = revision - compactRevision;
    if (this.#compactsRarely)
      return toRevision(compactRevision + this.#draw(Math.ceil(window / 3) + 1));
    const choices = [revision, revision + 1, compactRevision, compactRevision + 1];
    const chosen = choices[this.#draw(8)] ?? compactRevision + this.#draw(window + 1);
    return toRevision(chosen);
  }

  #drawRevision(): Revision {
    const { revision, compactRevision } = this.#model;
    const borders = [revision, revision + 1, compactRevision, compactRevision - 1];
    const chosen = borders[this.#draw(8)];
    const between = compactRevision + this.#draw(revision - compactRevision + 1);
    return toRevision(Math.max(0, chosen ?? between));
  }

  #readKeys({ reader }: ModelReplica): void {
    const keys = Array.from({ length: 1 + this.#draw(4) }, () => drawKey(this.#draw));
    const current = keys.map((key) => this.#model.keys.get(Buffer.from(key).toString("latin1")));
    // On a slow disk, `getMany` reads only the first few keys synchronously.
    const found = reader.getMany(keys);
    this.#compare(found, current.slice(0, Math.max(1, found.length)), "current records");
    for (const key of keys) {
      const revision = this.#drawRevision();
      const expected = this.#model.getAt(key, revision);
      this.#compare(reader.getAt(key, revision), expected, `${key} at ${revision}`);
    }
  }

  /** Scans a range while commands are being applied. */
  async #list(): Promise<void> {
    const { revision: firstRevision, compactRevision: firstCompactRevision } = this.#model;
    const revision = this.#draw(3) === 0 ? null : this.#drawRevision();
    const request = { ...drawScan(this.#draw, firstRevision), revision };
    this.#isListing = true;
    const response = await this.#leader.reader.scan(request);
    this.#isListing = false;
    if (response.type === "failed") {
      const seen = revision ?? Number.NaN;
      const isCompacted = response.code === "REVISION_COMPACTED";
      assert.ok(isCompacted ? seen < this.#model.compactRevision : seen > firstRevision);
      return;
    }
    assert.ok(response.revision >= (revision ?? firstRevision));
    assert.ok(
      response.revision >= firstCompactRevision && response.revision <= this.#model.revision,
    );
    const expected = this.#model.page(request, revision ?? response.revision);
    this.#compare(response, expected, `list at ${response.revision}`);
  }

  /** Advances the follower in a randomly chosen way. */
  async #follow(): Promise<void> {
    const draw = this.#draw;
    const { appliedIndex } = this.#follower.state.summary;
    if (draw(10) === 0) await this.#sendSnapshot();
    else this.#catchUp(this.#follower, appliedIndex + draw(this.#log.length - appliedIndex + 1));
    if (draw(4) === 0) await this.#restart(this.#follower);
    if (draw(3) !== 0) return;
    this.#catchUp(this.#follower, this.#log.length);
    this.#checkRows(this.#follower);
    [this.#leader, this.#follower] = [this.#follower, this.#leader];
  }

  /** Applies past entries to a replica, in batches that differ from the leader's. */
  #catchUp({ state }: ModelReplica, index: number): void {
    while (state.summary.appliedIndex < index) {
      const from = state.summary.appliedIndex;
      const to = Math.min(index, from + 1 + this.#draw(this.#draw(3) === 0 ? 300 : 9));
      const { summary, divergence } = state.apply(this.#log.slice(from, to), ORIGIN);
      const expected = this.#summaries.get(to) ?? summary;
      this.#compare({ summary, divergence }, { summary: expected, divergence: null }, "replicas");
      if (this.#draw(5) === 0) state.removeCompacted();
    }
  }

  async #restart(replica: ModelReplica): Promise<void> {
    const { summary, configuration } = replica.state;
    const isPowerCut = this.#draw(2) === 0;
    await replica.restart({ isPowerCut });
    if (isPowerCut) this.#catchUp(replica, summary.appliedIndex);
    this.#compare(replica.state.summary, summary, "state after a restart");
    this.#compare(replica.state.configuration, configuration, "members after a restart");
    this.stats.restarts += 1;
  }

  /** Replaces the follower's state with a snapshot of the leader, which keeps applying entries. */
  async #sendSnapshot(): Promise<void> {
    const { summary } = this.#leader.state;
    const source = this.#leader.state.exportSnapshot();
    const disk = await this.#follower.disk.createBlank();
    const target = new SnapshotImport(disk.engine, source.metadata);
    for (let chunk = source.next(); chunk !== null; chunk = source.next()) {
      assert.ok(target.write(chunk), "a chunk was rejected");
      if (this.#draw(10) === 0) this.#work();
      if (this.#draw(10) === 0) this.#leader.state.removeCompacted();
    }
    source.close();
    this.#compare(target.finish(), summary, "snapshot");
    await this.#follower.disk.remove();
    this.#follower = this.#open(disk);
    this.stats.snapshots += 1;
  }

  /**
   * Deletes compacted rows and checks the rest. Some old events may remain, and two old history
   * segments: the one that contains the compact revision, and the one before it if the later one
   * was still empty at that revision.
   */
  #checkRows({ disk: { engine }, state }: ModelReplica): void {
    while (state.isCompactionPending) state.removeCompacted();
    const { revision, compactRevision, events } = this.#model;
    const found = rowsOf(engine, TAG_EVENT).flatMap(({ value }) => decodeEventBlock(value));
    const firstNeeded = events.findLastIndex((event) => event.revision < compactRevision) + 1;
    const needed = events.length - firstNeeded;
    assert.ok(found.length >= needed, `${found.length} of ${needed} events are left`);
    this.#compare(found, events.slice(events.length - found.length), "events");
    this.#checkLeases(engine);
    this.#checkRecords(engine);
    this.#checkEncryption(engine);
    const segments = new Set(
      rowsOf(engine, TAG_HISTORY).map(({ key }) => decodeHistoryKey(key).segment),
    );
    const old = [...segments].filter((segment) => segment <= compactRevision);
    // If an etcd import wrote at the compact revision, allow one leftover block of old versions.
    const isImported = this.#model.import.revision === compactRevision;
    const oldMax = revision === compactRevision ? Number(isImported) : 2;
    assert.ok(
      old.length <= oldMax,
      `history segments ${old} are left after a compaction at ${compactRevision}`,
    );
    for (const key of HARD_KEYS) {
      const expected = this.#model.getAt(key, compactRevision);
      const response = readerOf(engine).getAt(key, compactRevision);
      this.#compare(response, expected, `${key} at the compact revision`);
    }
  }

  /** Checks that after a rotation and a compaction, no value in a backup needs an older key. */
  #checkEncryption(engine: Engine): void {
    const { reencryption, sealingKey, compactRevision } = this.#model;
    if (reencryption?.next !== null || sealingKey === null) return;
    if (compactRevision < reencryption.revision || (reencryption.skipped ?? 0) > 0) return;
    const rows = [...rowsOf(engine, TAG_KEY), ...rowsOf(engine, TAG_VALUE)];
    const values = rows.flatMap((row) => sealedValueOf(row)?.sealed ?? []);
    assert.ok(
      values.every((value) => isSealedWith(sealingKey, value)),
      "an older key is needed",
    );
    this.stats.rotations += 1;
  }

  /** Compares the newest stored idempotency records with the model's. Older ones are ignored. */
  #checkRecords(engine: Engine): void {
    const blocks = rowsOf(engine, TAG_IDEMPOTENCY);
    const ids = this.#model.remembered.map((id) => Buffer.from(id, "latin1"));
    const found = blocks.flatMap(({ value }) => decodeRecordBlock(value)).map(({ id }) => id);
    this.#compare(found.slice(found.length - ids.length), ids, "idempotency records");
  }

  #checkLeases(engine: Engine): void {
    const leases = rowsOf(engine, TAG_LEASE);
    this.#compare(
      leases.map(({ key }) => leaseAt(key)),
      [...this.#model.leases.keys()].toSorted((one, other) => (one < other ? -1 : 1)),
      "leases",
    );
    for (const { key, value } of leases) {
      const keys = this.#model.keysOf(leaseAt(key)).map((text) => Buffer.from(text, "latin1"));
      const rows = engine.iterate(leasedRange(leaseAt(key)));
      const found = rows.next(1000).map((row) => keyWithLease(row.key));
      rows.close();
      this.#compare(found, keys, "keys of a lease");
      const keyBytes = keys.reduce((sum, one) => sum + deletionBytesMax(one), 0);
      this.#compare(decodeLease(value).keyBytes, keyBytes, "bytes of a lease");
    }
  }
}

function rowsOf(engine: Engine, tag: number): readonly EngineRow[] {
  const rows = engine.iterate(tagRange(tag));
  const found: EngineRow[] = [];
  for (let batch = rows.next(1000); batch.length > 0; batch = rows.next(1000)) found.push(...batch);
  rows.close();
  return found;
}
