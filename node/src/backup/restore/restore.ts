/**
 * Restores one shard into a blank data directory, which stays blank until the very end. A standby
 * is a restore that keeps replaying the archive until it's promoted. It builds its state in a
 * separate directory and gives the new member a copy, so it can continue after any crash.
 */

import { existsSync } from "node:fs";
import { join } from "node:path";
import type { RestorePlan } from "@kvcluster/protocol";
import { ArchiveError, directoryOf, inheritedIdOf, Timelines } from "../../archive/index.ts";
import type { Config } from "../../config/index.ts";
import { type KeyRing, KeyUse, keyOf, reusing, ValueCipher } from "../../crypto/index.ts";
import { isSameKey, type ShardMember } from "../../kv/index.ts";
import { adoptKey, type Resealer } from "../../mvcc/index.ts";
import {
  forkEngine,
  KEY_USE_FILE,
  openDataDir,
  removeEngine,
  reopenEngine,
  STANDBY_DIRECTORY,
  StorageError,
} from "../../storage/index.ts";
import type { ArchivedState } from "./archived-state.ts";
import { removeBookmark } from "./bookmark.ts";
import { planRestore } from "./plan.ts";
import {
  buildShard,
  createState,
  layoutOf,
  type Reader,
  type Selection,
  select,
} from "./reader.ts";
import { type BuiltState, restoreMember } from "./restore-member.ts";
import { chooseShard } from "./restore-shard.ts";
import { follow, type Standby } from "./standby.ts";

export interface ArchiveRestore {
  readonly config: Config;
  /** Loads the new cluster's key ring. */
  loadRing(): Promise<KeyRing>;
  /** The node that each shard is restored on; empty for an unsharded store. */
  readonly firstMembers: readonly ShardMember[];
  readonly isOnlyIfBlank: boolean;
  readonly plan: RestorePlan | null;
  readonly standby: Standby | null;
}

const SCRATCH_BYTES = 64 * 1024;

/** Thrown if the backed-up store had fewer shards, so this shard has nothing to restore. */
class UnusedShard extends Error {}

/** Restores a shard. After an ArchiveError, StorageError or CryptoError, the node stays empty. */
export async function restoreArchive(reader: Reader, request: ArchiveRestore): Promise<object> {
  const { config, loadRing } = request;
  const directory = openDataDir(config.dataDir, { name: config.name });
  try {
    if (request.isOnlyIfBlank && directory.identity !== null)
      return { identity: directory.identity };
    let ring = await loadRing();
    let [restoredRevision, firstRevision] = [0, 0];
    const saved = join(directory.path, STANDBY_DIRECTORY);
    // Reuse the data that a standby has already restored to disk, as after its pod was replaced.
    const isSaved = request.standby !== null || existsSync(saved);
    const build = async (path: string): Promise<BuiltState> => {
      const state = isSaved
        ? createSavedState(reader, saved)
        : createState(reader, path, { resealer: (shard) => earlyResealer(reader, shard, ring) });
      let engine: BuiltState["engine"] | undefined;
      try {
        const plan = await obtainPlan(reader, request, state);
        ring = await loadRing();
        state.dedicate(JSON.stringify([plan, ring.id, keyOf(ring, ring.active)]));
        const sharding = await buildPlanned(reader, { ...request, plan }, state);
        firstRevision = plan.firstRevision;
        restoredRevision = state.built.machine.summary.revision;
        const hasNewKey = await reencrypt(reader, state, ring);
        engine = isSaved ? await fork(state, path) : state.built.engine;
        if (isSaved) removeBookmark(engine);
        if (hasNewKey) adoptKey(engine, keyOf(ring, ring.active));
        const origin = plan.promotion ? "promotion" : plan.resumes ? "resume" : "restore";
        const isReadOnly = plan.readOnlyReason !== undefined;
        return { engine, sharding, origin, isReadOnly };
      } catch (error) {
        await state.close();
        await engine?.close();
        // Delete a corrupt saved state, or every restart would fail at the same row.
        if (error instanceof StorageError && error.code === "CORRUPT") removeEngine(saved);
        throw error;
      }
    };
    const restored = await restoreMember(directory, {
      ...config.advertise,
      from: { type: "archive", build },
      revisionAfter: () => firstRevision,
      onValue: () => undefined,
      beforeCommit: () => KeyUse.record(join(directory.path, KEY_USE_FILE), ring),
    });
    return { ...restored, restoredRevision };
  } catch (error) {
    if (error instanceof UnusedShard) return { isUnused: true };
    throw error;
  } finally {
    directory.close();
  }
}

function createSavedState(reader: Reader, path: string): ArchivedState {
  const saved = {
    reopenEngine: () => reopenEngine(path),
    onRejected: (why: string) => reader.warn(`the saved state is discarded: ${why}`),
  };
  return createState(reader, path, { saved });
}

/** Closes a standby's saved state, copies its database to `path`, and opens the copy. */
async function fork(state: ArchivedState, path: string): Promise<BuiltState["engine"]> {
  const from = state.built.engine.path;
  await state.close();
  return await forkEngine(from, path);
}

async function obtainPlan(
  reader: Reader,
  { plan, standby, config }: ArchiveRestore,
  state: ArchivedState,
): Promise<RestorePlan> {
  const shard = Math.max(0, config.sharding.shard);
  if (standby !== null) return parsePlan(await follow(reader, { ...standby, shard }, state));
  if (plan !== null) return plan;
  const own = await planRestore(reader);
  if (own.readOnlyReason) reader.warn(`the new cluster is read-only: ${own.readOnlyReason}`);
  if (own.shards === 1) return own;
  throw new ArchiveError(
    "PLAN_REQUIRED",
    `the store has ${own.shards} shards: restore each with the same --plan and --shards`,
  );
}

/** Selects a plan's point. The plan's proof of idle shards spares each shard a replay of shard 0. */
async function selectPlanned(reader: Reader, plan: RestorePlan): Promise<Selection> {
  const { timeline, target, idleSince } = plan;
  if (idleSince === undefined) return await select({ ...reader, timeline, target });
  const store = await new Timelines(reader.store).select(timeline, target);
  return { store: { ...store, end: { idleSince, lacking: [], dropped: [] } }, target };
}

/**
 * Restores this shard's data as the restore plan says.
 * @returns its sharding state
 */
async function buildPlanned(
  reader: Reader,
  { plan, config, firstMembers }: ArchiveRestore & { readonly plan: RestorePlan },
  state: ArchivedState,
) {
  const shard = Math.max(0, config.sharding.shard);
  if (shard >= plan.shards) throw new UnusedShard();
  if (plan.shards > 1 && (firstMembers.length < plan.shards || config.sharding.shard < 0)) {
    const advice = "set spec.sharding, or sharding.shard and --shards";
    throw new ArchiveError("PLAN_REQUIRED", `the store has ${plan.shards} shards: ${advice}`);
  }
  const selection = await selectPlanned(reader, plan);
  const shards = await layoutOf(reader, selection, state);
  const own = shards[shard];
  if (own === undefined || shards.length !== plan.shards)
    throw new ArchiveError(
      "PLAN_REQUIRED",
      "the number of shards has changed: plan the restore again",
    );
  await buildShard(state, own);
  if (own.state === undefined) return undefined;
  const source = {
    fields: { timeline: plan.timeline },
    shards: { states: shards.flatMap((one) => one.state ?? []) },
  };
  const chosen = chooseShard(
    source,
    { shard, firstMembers, timeMs: plan.plannedAtMs },
    plan.latest.revision,
  );
  // Reject a restore plan that was already run: both clusters would get the same ID and backups.
  const [home = "", id = ""] = [0, shard].map((at) => chosen?.map.shards[at]?.clusterId);
  const directory = directoryOf(shard === 0 ? home : inheritedIdOf(home, id));
  if ((await reader.store.list(directory)).directories.length === 0) return chosen;
  throw new ArchiveError("PLAN_REQUIRED", "a store has already run from this plan: plan again");
}

async function createResealer(reader: Reader, directory: string, ring: KeyRing): Promise<Resealer> {
  const [from, to] = [await reader.cipher.valueCipher(directory), new ValueCipher(ring)];
  const [plain, result] = [reusing(new ArrayBuffer(SCRATCH_BYTES)), new ArrayBuffer(SCRATCH_BYTES)];
  return {
    reseal: (name, sealed) => to.seal(name, from.open(name, sealed, plain), result),
    addedBytes: ring.active.length - from.stats().sealingKey.length,
  };
}

/** Returns a value re-encrypter, or null if the new key ring already has the backup's key. */
async function earlyResealer(reader: Reader, directory: string, ring: KeyRing) {
  if (reader.cipher.isLastKeyIn(directory, ring)) return null;
  return await createResealer(reader, directory, ring);
}

/**
 * Re-encrypts the restored values, unless the new cluster's key ring can already decrypt them all.
 * @returns whether the values are now encrypted with that ring's active key
 */
async function reencrypt(reader: Reader, state: ArchivedState, ring: KeyRing): Promise<boolean> {
  const { machine, directory, isResealed } = state.built;
  const {
    keys: total,
    settings: { sealingKey: key, reencryption },
  } = machine.summary;
  if (isResealed) return true;
  const hasKey = key !== null && ring.keys.has(key.id) && isSameKey(key, keyOf(ring, key.id));
  if (hasKey && reencryption?.next === null && !state.isRekeying) return false;
  const { reseal } = await createResealer(reader, directory, ring);
  let done = 0;
  await state.rekey((name, sealed) => {
    if (done % 1024 === 0)
      reader.onProgress({ stage: "encrypting with the new key ring", unit: "keys", done, total });
    done += 1;
    return reseal(name, sealed);
  });
  return true;
}

/**
 * Parses a restore plan.
 * @throws ArchiveError PLAN_REQUIRED unless it's the output of `plan`
 */
export function parsePlan(text: string): RestorePlan {
  try {
    const plan: RestorePlan = JSON.parse(text);
    const numbers = [
      plan.shards,
      plan.plannedAtMs,
      plan.firstRevision,
      plan.latest.revision,
      plan.timeline.length,
      plan.target.type.length,
    ];
    if (numbers.every(Number.isSafeInteger)) return plan;
    throw new TypeError("a field is missing");
  } catch (cause) {
    throw new ArchiveError("PLAN_REQUIRED", "the plan isn't from `kv backup restore --dry-run`", {
      cause,
    });
  }
}
