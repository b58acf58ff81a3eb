/** Builds a store's shards from the archive like the backup tool. Pause simulated time first. */
import type { RestoreTarget } from "@kvcluster/protocol";
import type { Catalog, StoreCatalog } from "../../../node/src/archive/index.ts";
import type { ArchivedState } from "../../../node/src/backup/restore/archived-state.ts";
import type { ShardState } from "../../../node/src/kv/index.ts";
import { MemoryEngine } from "../../../node/testing/mvcc/memory-engine.ts";
import { recordsOf } from "../archiver/restores.test-kit.ts";
import type { Contents } from "./client-record.test-kit.ts";
import { NO_CIPHER, type World } from "./world.test-kit.ts";

export interface BuiltShard {
  readonly engine: MemoryEngine;
  /** The shard's sharding state, or undefined if the store isn't sharded. */
  readonly sharding: ShardState | undefined;
}

export interface BuiltStore {
  readonly shards: readonly BuiltShard[];
  readonly contents: Contents;
}

export function toStore(shards: readonly BuiltShard[]): BuiltStore {
  const records = shards.flatMap(({ engine }) => [...recordsOf(engine)]);
  return { shards, contents: new Map(records.map(([key, one]) => [key, one.modRevision])) };
}

/** Rebuilds shard states from a backup archive, and keeps them so a standby can continue. */
export class Replay {
  readonly #world: World;
  /** The replayed state of each shard, by shard number. */
  readonly #states: ArchivedState[] = [];

  constructor(world: World) {
    this.#world = world;
  }

  /**
   * Reads the end of a store's logs.
   * @throws ArchiveError
   */
  readEnd(store: StoreCatalog, target: RestoreTarget = { type: "latest" }): Promise<StoreCatalog> {
    const { readEnd, tracer } = this.#world.system.archive;
    const archive = { store: this.#world.contents, cipher: NO_CIPHER };
    const trace = tracer({ archive, createEngine: () => Promise.resolve(new MemoryEngine()) });
    return readEnd({ archive, target, trace }, store);
  }

  /**
   * Builds the store's state at a restore target.
   * @throws ArchiveError
   */
  async build(store: StoreCatalog, wanted: RestoreTarget): Promise<BuiltStore> {
    const { pinTarget, readLayout, checkLayout } = this.#world.system.archive;
    const target = pinTarget(store, wanted, true);
    const replay = async (catalog: Catalog, until: RestoreTarget) =>
      (await new Replay(this.#world).advance(0, catalog, until)).machine.summary;
    const archive = { store: this.#world.contents, cipher: NO_CIPHER };
    const shards: BuiltShard[] = [];
    for (const [number, shard] of (
      await readLayout({ archive, store, target, replay })
    ).entries()) {
      const { engine, machine } = await this.advance(number, shard.catalog, shard.target);
      checkLayout(shard, machine.summary.settings.sharding);
      shards.push({ engine: engine as MemoryEngine, sharding: shard.state });
    }
    return toStore(shards);
  }

  /**
   * Advances one shard's replayed state to a restore target.
   * @throws ArchiveError
   */
  async advance(
    shard: number,
    catalog: Catalog,
    target: RestoreTarget,
  ): Promise<ArchivedState["built"]> {
    this.#states[shard] ??= new this.#world.system.archive.ArchivedState({
      archive: { store: this.#world.contents, cipher: NO_CIPHER },
      createEngine: () => Promise.resolve(new MemoryEngine()),
      onDamage: () => undefined,
    });
    await this.#states[shard].advance(catalog, target);
    return this.#states[shard].built;
  }
}
