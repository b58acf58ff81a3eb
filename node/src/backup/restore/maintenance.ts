/** The commands of the backup tool that don't read backup data. */

import { readFileSync } from "node:fs";
import {
  generateHybridIdentity,
  generateX25519Identity,
  identityToRecipient,
} from "age-encryption";
import {
  ArchiveError,
  endMsOf,
  TIMELINES,
  Timelines,
  timelineName,
  walk,
} from "../../archive/index.ts";
import { createPrivateFile } from "../../crypto/index.ts";
import type { Reader } from "./reader.ts";

/** A cluster counts as still backing up for this long after its last upload to the archive. */
const ACTIVE_MS = 600_000;
/** Deletes run concurrently, because two weeks of log are about 250,000 segments. */
const CONCURRENT_DELETES = 16;

/** Writes an identity file as `age-keygen` does. It never replaces a file. */
export async function generateRecoveryKey(
  file: string,
  isPostQuantum = false,
): Promise<{ readonly recipient: string }> {
  const identity = await (isPostQuantum ? generateHybridIdentity() : generateX25519Identity());
  const recipient = await identityToRecipient(identity);
  createPrivateFile(file, `# public key: ${recipient}\n${identity}\n`);
  return { recipient };
}

/** Returns the public key of a file's first identity. Errors never quote the file. */
export async function readRecipient(file: string): Promise<{ readonly recipient: string }> {
  const [, identity = ""] =
    /^[ \t]*(AGE-SECRET-KEY-(?:PQ-)?1\w+)/m.exec(readFileSync(file, "utf8")) ?? [];
  try {
    return { recipient: await identityToRecipient(identity) };
  } catch {
    throw new ArchiveError("RECOVERY_KEY_INVALID", `${file} has no key from \`kv backup keygen\``);
  }
}

/** Deletes a timeline. It's safe to run again after an interruption. */
export async function pruneTimeline(
  reader: Reader,
  flags: { readonly isDryRun: boolean; readonly isForced: boolean },
): Promise<object> {
  const { store } = reader;
  const timelines = new Timelines(store);
  const pruned = await timelines.select(reader.timeline, reader.target);
  const others = (await timelines.readAll()).filter(({ id }) => id !== pruned.id);
  const isReplaced = others.some((one) => one.periods.length > 0 && endMsOf(one) > endMsOf(pruned));
  if (
    !flags.isForced &&
    !flags.isDryRun &&
    (!isReplaced || Date.now() - endMsOf(pruned) < ACTIVE_MS)
  ) {
    const why = "has the newest backups, or its cluster may still be running";
    throw new ArchiveError(
      "TIMELINE_IN_USE",
      `timeline ${pruned.id} ${why}: add --force to delete it`,
    );
  }
  // Keep a shard's backups if another timeline (backup history) in the archive also uses them.
  const directories = [...pruned.catalogs.keys()]
    .filter((one) => !others.some(({ catalogs }) => catalogs.has(one)))
    .reverse();
  const totals = { objects: 0, bytes: 0 };
  for (const directory of directories) {
    for await (const { bytes } of walk(store, directory)) {
      totals.objects += 1;
      totals.bytes += bytes;
    }
  }
  if (flags.isDryRun) return totals;
  let done = 0;
  for (const directory of directories) {
    const objects = walk(store, directory);
    const work = async (): Promise<void> => {
      for await (const { path } of objects) {
        await store.delete(path);
        done += 1;
        reader.onProgress({ stage: "deleting", unit: "objects", done, total: totals.objects });
      }
    };
    await Promise.all(Array.from({ length: CONCURRENT_DELETES }, work));
  }
  for (const { name } of (await store.list(TIMELINES)).objects)
    if (timelineName.read(name)?.id === pruned.id) await store.delete(`${TIMELINES}/${name}`);
  return totals;
}
