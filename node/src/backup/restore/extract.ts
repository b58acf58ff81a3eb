/** Takes data out of an archive: the keys under a prefix, or a backup file. */
import { accessSync, constants, createWriteStream, existsSync, rmSync } from "node:fs";
import { link, rm } from "node:fs/promises";
import { dirname } from "node:path";
import type { Writable } from "node:stream";
import { pipeline } from "node:stream/promises";
import { ArchiveError, type RestoredShard } from "../../archive/index.ts";
import { syncDirectory } from "../../crypto/index.ts";
import {
  ALL_KEYS,
  byStart,
  clip,
  fromBound,
  type Interval,
  NO_LEASE,
  prefixInterval,
  toBound,
} from "../../kv/index.ts";
import { recordPages } from "../../mvcc/index.ts";
import { encodeBackup, encodeShardedBackup } from "../../service/index.ts";
import type { ArchivedState } from "./archived-state.ts";
import { buildShard, createState, type Reader, scratchLayout, select } from "./reader.ts";

type BuiltShard = RestoredShard & ArchivedState["built"];

function rangesOf({ state }: RestoredShard, keys: Interval): readonly Interval[] {
  return clip<Interval>(state?.owned ?? [ALL_KEYS], keys);
}

function revisionOf(shards: readonly BuiltShard[]): number {
  return Math.max(...shards.map(({ machine }) => machine.summary.revision));
}

/** Restores the wanted shards into scratch space, where their values stay encrypted. */
async function withShards<T>(
  reader: Reader,
  isWanted: (shard: RestoredShard) => boolean,
  use: (shards: readonly BuiltShard[], timeline: string) => Promise<T>,
): Promise<T> {
  const selection = await select(reader);
  const wanted = (await scratchLayout(reader, selection)).filter(isWanted);
  const shards = wanted.map((shard, at) => ({
    shard,
    state: createState(reader, `${reader.scratch()}/${at}`),
  }));
  try {
    for (const { shard, state } of shards) await buildShard(state, shard);
    return await use(
      shards.map(({ shard, state }) => ({ ...shard, ...state.built })),
      selection.store.id,
    );
  } finally {
    for (const { state } of shards) await state.close();
  }
}

/** Writes JSON lines in key order. Only a complete dump ends with `{"end": true, …}`. */
export function dumpPrefix(reader: Reader, prefix: Uint8Array, output: Writable): Promise<void> {
  const interval = prefixInterval(toBound(prefix));
  const base64 = (bytes: Uint8Array): string => Buffer.from(bytes).toString("base64");
  async function* lines(shards: readonly BuiltShard[]): AsyncGenerator<string, void> {
    const ranges = shards.flatMap((shard) =>
      rangesOf(shard, interval).map((range) => ({ ...range, shard })),
    );
    let keys = 0;
    for (const { start, end, shard } of ranges.sort(byStart)) {
      const cipher = await reader.cipher.valueCipher(shard.directory);
      for await (const page of recordPages(shard.engine, {
        start: fromBound(start),
        end: fromBound(end),
      })) {
        keys += page.length;
        const rows = page.map(({ key, record: { value, modRevision, lease } }) =>
          JSON.stringify({
            keyBase64: base64(key),
            valueBase64: base64(cipher.open(key, value)),
            modRevision,
            hasLease: lease !== NO_LEASE,
          }),
        );
        yield `${rows.join("\n")}\n`;
      }
    }
    yield `${JSON.stringify({ end: true, revision: revisionOf(shards), keys })}\n`;
  }
  return withShards(
    reader,
    (shard) => rangesOf(shard, interval).length > 0,
    (shards) => pipeline(lines(shards), output, { end: false }),
  );
}

function encodeShards(shards: readonly BuiltShard[], clusterId: string): AsyncIterable<Uint8Array> {
  const origin = { clusterId, name: "archive", nowMs: Date.now() };
  const exports = shards.map(({ machine }) => machine.exportBackup());
  const states = shards.flatMap(({ state }) => state ?? []);
  const [only] = exports;
  if (only !== undefined && states.length === 0)
    return encodeBackup(origin, {
      metadata: only.metadata,
      revision: only.revision,
      next: (done) => done(only.next()),
      close: () => only.close(),
    });
  const parts = exports.map((one) => ({ next: async () => one.next(), close: () => one.close() }));
  return encodeShardedBackup(
    { ...origin, isPointInTime: true },
    { revision: revisionOf(shards), states, parts },
  );
}

/** Writes a backup file, which needs the original key ring. It never replaces a file. */
export function exportFile(reader: Reader, path: string): Promise<object> {
  // Check for write access before the download, which may take a long time.
  accessSync(dirname(path), constants.W_OK);
  if (existsSync(path)) throw new ArchiveError("EEXIST", `${path} already exists`);
  return withShards(
    reader,
    () => true,
    async (shards, timeline) => {
      const partial = `${path}.partial-${process.pid}`;
      process.once("exit", () => rmSync(partial, { force: true }));
      const output = createWriteStream(partial, { mode: 0o600, flush: true });
      try {
        await pipeline(encodeShards(shards, timeline), output);
        await link(partial, path);
      } finally {
        await rm(partial, { force: true });
      }
      syncDirectory(dirname(path));
      return { path, bytes: output.bytesWritten, timeline, revision: revisionOf(shards) };
    },
  );
}
