/** `kv backup check`: tries each call that a cluster makes, and whether listings are complete. */
import { randomBytes } from "node:crypto";
import type { StoreCheck } from "@kvcluster/protocol";
import {
  ArchiveError,
  incompleteListing,
  isFull,
  type ObjectStore,
  TIMELINES,
} from "../../archive/index.ts";
import { PROBE_PREFIX } from "../stores/versions.ts";
import type { Reader } from "./reader.ts";

const CHECKS = "checks";
const DENIED = /^(AccessDenied|Forbidden|MethodNotAllowed|HTTP_40[35]|EACCES|EPERM)$/;
/** Maximum number of shards to check, across all timelines. */
const SHARDS_CHECKED_MAX = 64;

async function timed(call: () => Promise<unknown>): Promise<number> {
  const startedMs = performance.now();
  await call();
  return Math.ceil(performance.now() - startedMs);
}

/** Times a put, get, list and delete of a test object. `deleteMs` is null if that is denied. */
async function probe({ store, warn }: Checker, directory: string): Promise<StoreCheck> {
  const bytes = randomBytes(16);
  const name = PROBE_PREFIX + bytes.toString("hex");
  const path = `${directory}/${name}`;
  const putMs = await timed(() => store.put(path, bytes));
  const read = async () => ({
    getMs: await timed(async () => {
      if (!bytes.equals((await store.get(path)) ?? Buffer.of()))
        throw new ArchiveError("ARCHIVE_DAMAGED", "the server returned a wrong result for a get");
    }),
    listMs: await timed(async () => {
      if (!(await store.list(directory)).objects.some((one) => one.name === name))
        throw incompleteListing(directory);
    }),
  });
  const [reads] = await Promise.allSettled([read()]);
  const [deletion] = await Promise.allSettled([timed(() => store.delete(path))]);
  if (reads.status === "rejected") throw reads.reason;
  if (deletion.status === "fulfilled") return { putMs, ...reads.value, deleteMs: deletion.value };
  const { reason } = deletion;
  if (!(reason instanceof ArchiveError && DENIED.test(reason.code))) throw reason;
  warn(`${reason.code}: ${reason.message}. Backups work, but old ones are never deleted`);
  return { putMs, ...reads.value, deleteMs: null };
}

/** Returns the directories of a shard's backups in which the bucket check tests listing. */
async function directoriesOf(store: ObjectStore, shard: string): Promise<readonly string[]> {
  const hours = (await store.list(`${shard}/log`)).directories.toSorted().slice(-1);
  const names = ["full", "markers", "states", ...hours.map((hour) => `log/${hour}`)];
  return names.map((name) => `${shard}/${name}`);
}

type Checker = Pick<Reader, "store" | "warn">;

/**
 * Checks that the object store supports what an archive needs.
 * @throws ArchiveError
 */
export async function checkStore(checker: Checker): Promise<StoreCheck> {
  const result = await probe(checker, CHECKS);
  // Stop if deletes are denied, because further test objects could never be removed.
  if (result.deleteMs === null) return result;
  // Test listing in the real backup directories too: some servers stop listing at deleted objects.
  const { directories } = await checker.store.list("");
  const shards = directories.filter((name) => /^[\da-f]{8}$/.test(name));
  if (directories.includes(TIMELINES) && (await probe(checker, TIMELINES)).deleteMs === null)
    return result;
  for (const shard of shards.slice(0, SHARDS_CHECKED_MAX)) {
    for (const directory of await directoriesOf(checker.store, shard))
      if ((await probe(checker, directory)).deleteMs === null) return result;
  }
  return result;
}

/** Checks the backup bucket at startup. A full bucket only warns, so that restores still work. */
export async function checkUnlessFull(checker: Checker): Promise<StoreCheck | null> {
  try {
    return await checkStore(checker);
  } catch (error) {
    if (!(error instanceof ArchiveError && isFull(error))) throw error;
    checker.warn(`${error.code}: ${error.message}. Nothing is archived until it has space`);
    return null;
  }
}
