/**
 * Proves that the archive restores: builds each shard from the bucket alone, compares its hashes
 * with the leader's, and decrypts every value. It records the outcome, and any damaged object, as
 * markers. The leaders report them, and replace what is damaged with a new full backup.
 */

import {
  type Catalog,
  chainsOf,
  DamageError,
  idsMarked,
  type RestoredShard,
  type StoreCatalog,
  Timelines,
} from "../../archive/index.ts";
import { reusing } from "../../crypto/index.ts";
import { checkState } from "../../mvcc/index.ts";
import { codeOf } from "../../replica/index.ts";
import { recreateEngine } from "../../storage/index.ts";
import { ArchivedState } from "./archived-state.ts";
import { isRestored } from "./backup-reader.ts";
import { markDamage, record, unmarkRepaired } from "./markers.ts";
import { buildShard, layoutOf, type Reader, selectPoint, selectTimeline } from "./reader.ts";

interface TestedShard {
  readonly directory: string;
  /** The ID of the full backup that the restore test used. */
  readonly id: string;
  readonly index: number;
  readonly revision: number;
  readonly keys: number;
}

/**
 * Runs a restore test and records its outcome.
 * @throws ArchiveError, CryptoError, StorageError
 */
export async function testRestore(reader: Reader): Promise<object> {
  const startedMs = performance.now();
  const outcome = (error: string) =>
    ({
      type: "tested",
      timeMs: Date.now(),
      durationMs: Math.ceil(performance.now() - startedMs),
      error,
    }) as const;
  const timelines = new Timelines(reader.store);
  const listed = await selectTimeline(reader, timelines);
  for (const catalog of listed.catalogs.values()) await unmarkRepaired(reader, catalog);
  const store = await timelines.read(listed);
  // Record a restore test's result in the archive only if it tested the latest backup.
  const isRecorded = reader.target.type === "latest" && !reader.acceptsLoss;
  const { shards, end } = await testShards(reader, store).catch(async (error: unknown) => {
    const failed = {
      ...outcome(codeOf(error).replace(/\W/g, "_").slice(0, 64) || "INTERNAL"),
      id: "",
      index: 0,
    };
    if (error instanceof DamageError) await markDamage(reader, error);
    if (isRecorded)
      await record(
        reader,
        store.shards.map(({ directory }) => [directory, failed]),
      );
    throw error;
  });
  const passed = outcome("");
  return {
    timeline: store.id,
    revision: Math.max(...shards.map(({ revision }) => revision)),
    end,
    shards: shards.length,
    keys: shards.reduce((sum, { keys }) => sum + keys, 0),
    durationMs: passed.durationMs,
    recordError: isRecorded
      ? await record(
          reader,
          shards.map(({ directory, id, index }) => [directory, { ...passed, id, index }]),
        )
      : "",
  };
}

/** Fails the test if the newest full backup is unusable, although a restore could fall back. */
function checkNewestFull({ manifests, fulls, markers, directory }: Catalog): void {
  const expired = idsMarked(markers, "expired");
  const newest = manifests.findLast(({ id }) => !expired.has(id));
  if (newest !== undefined && !fulls.includes(newest))
    throw new DamageError(`${directory}/parts/${newest.id}`, "incomplete or damaged", newest);
}

async function testShards(reader: Reader, store: StoreCatalog) {
  if (reader.target.type === "latest") store.shards.forEach(checkNewestFull);
  const selection = await selectPoint(reader, store);
  const createEngine = () => recreateEngine(`${reader.scratch()}/0`);
  const state = new ArchivedState({ archive: reader, createEngine, onProgress: reader.onProgress });
  try {
    const tested: TestedShard[] = [];
    for (const shard of await layoutOf(reader, selection, state)) {
      await buildShard(state, shard);
      tested.push(await decryptAll(reader, shard, state));
    }
    return { shards: tested, end: selection.store.periods.at(-1)?.to };
  } finally {
    await state.close();
  }
}

async function decryptAll(
  reader: Reader,
  shard: RestoredShard,
  state: ArchivedState,
): Promise<TestedShard> {
  const { engine, machine, directory, full } = state.built;
  const { revision, keys: total } = machine.summary;
  const cipher = await reader.cipher.valueCipher(directory);
  const scratch = reusing(new ArrayBuffer(64 * 1024));
  let keys = 0;
  await checkState(engine, (key, sealed) => {
    if (!isRestored(shard.state, key)) return;
    if (keys % 1024 === 0)
      reader.onProgress({ stage: "decrypting", unit: "keys", done: keys, total });
    cipher.open(key, sealed, scratch);
    keys += 1;
  });
  const index =
    chainsOf(shard.catalog).find(({ fulls }) => fulls.includes(full))?.last ?? full.index;
  return { directory, id: full.id, index, revision, keys };
}
