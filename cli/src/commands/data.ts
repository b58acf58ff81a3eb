/** `kv export` and `kv import` transfer keys as JSON lines. `kv history` shows past versions. */

import type { BatchItem, Entry, KeyRange, KVStoreClient } from "@kvcluster/client";
import { KVClientError } from "@kvcluster/client/internal";
import type { Command } from "commander";
import { NotFoundError, UsageError } from "../exit-codes.ts";
import type { ObjectPrinter } from "../output/kubernetes-objects.ts";
import { Progress, sizeOfInput } from "../output/progress.ts";
import { PREFIX_OPTION } from "../prefix-argument.ts";
import { actionOf, jsonBytes, type Session, show } from "../session.ts";
import { assertNamed, parseCount } from "../settings.ts";
import { type CliStreams, linesOf, write } from "../streams.ts";
import { parseBatchLine } from "./batch-input.ts";
import { countOnce } from "./inspect.ts";
import { rangeOf, toDocument } from "./key-value.ts";
import { withStops } from "./lock.ts";
import { addObjectFlags, type ObjectFlags, objectPrinterFor } from "./object-flags.ts";

/** Size limits of one import request, low enough for any node to accept. */
const BATCH_ITEMS_MAX = 128;
const BATCH_CHARS_MAX = 1_048_576;
interface ExportFlags {
  readonly prefix?: string;
  readonly start?: string;
  readonly end?: string;
  readonly revision?: string;
  readonly fromLine?: string;
  readonly includeLeased?: boolean;
}

/** Converts an entry to the JSON format that `kv batch` and `kv import` accept. */
export function toItem({ key, value }: Pick<Entry, "key" | "value">): object {
  return {
    type: "put",
    ...jsonBytes("key", key),
    ...jsonBytes("value", value),
  };
}

async function exportKeys(
  session: Session,
  _words: readonly string[],
  flags: ExportFlags,
): Promise<void> {
  const range: KeyRange = rangeOf(flags);
  const { revision } = flags;
  const at = revision === undefined ? {} : { revision: parseCount(revision, "--revision") };
  const first = flags.fromLine === undefined ? 1 : parseCount(flags.fromLine, "--from-line");
  if (first > 1 && revision === undefined) throw new UsageError("--from-line needs --revision");
  const progress = new Progress(session, "exported");
  let leased = 0;
  await session.withClient(async (client) => {
    // Count the keys in advance only if a progress bar is drawn, which needs the total.
    const counted = progress.isDrawn ? await countOnce(client, { ...range, ...at }) : null;
    const total = counted?.keys ?? null;
    let [read, lineCount] = [0, 0];
    let resume: string | null = null;
    try {
      for await (const page of client.pages({ ...range, ...at })) {
        // Skips leased keys by default: an import has no leases, so a lock would be held forever.
        const wanted = page.entries.filter(({ lease }) => lease === null || flags.includeLeased);
        leased += page.entries.length - wanted.length;
        const entries = wanted.slice(Math.max(0, first - 1 - lineCount));
        const lines = entries.map((entry) => `${JSON.stringify(toItem(entry))}\n`);
        await write(session.streams.stdout, lines.join(""));
        read += page.entries.length;
        lineCount += wanted.length;
        resume = `--revision ${page.revision} --from-line ${Math.max(first, lineCount + 1)}`;
        await progress.add(entries.length, total === null ? null : read / Math.max(total, 1));
      }
    } catch (error) {
      if (resume === null) throw error;
      await progress.end();
      await session.note(`to continue, use ${resume} and append the output`);
      throw error;
    }
  });
  await progress.end();
  if (leased === 0) return;
  const keys = leased === 1 ? "1 key that has" : `${leased} keys that have`;
  await session.note(`left out ${keys} a lease; --include-leased exports them without it`);
}

interface ImportFlags {
  readonly into?: string;
  readonly fromLine?: string;
}

function importKeys(
  session: Session,
  _words: readonly string[],
  flags: ImportFlags,
): Promise<void> {
  return withStops(async ({ interrupt: { signal } }) => {
    // On Ctrl-C, the import ends as if its input had failed, and reports where to resume.
    signal.addEventListener("abort", () => session.streams.stdin.destroy(signal.reason));
    await importLines(session, flags);
  });
}

function withPrefix(item: BatchItem, prefix: string | undefined): BatchItem {
  if (prefix === undefined) return item;
  return { ...item, key: Buffer.concat([Buffer.from(prefix), Buffer.from(item.key)]) };
}

async function importLines(session: Session, flags: ImportFlags): Promise<void> {
  const first = flags.fromLine === undefined ? 1 : parseCount(flags.fromLine, "--from-line");
  assertNamed("--into", flags.into);
  const progress = new Progress(session, "imported");
  let number = 0;
  /** The number of the first line that hasn't been written yet. */
  let next = first;
  let chars = 0;
  let bytes = 0;
  const size = sizeOfInput(session.streams);
  let items: BatchItem[] = [];
  await session.withClient(async (client) => {
    const send = async (): Promise<void> => {
      if (items.length > 0) await client.batch(items);
      await progress.add(items.length, size === null ? null : bytes / Math.max(size, 1));
      next = number + 1;
      chars = 0;
      items = [];
    };
    try {
      for await (const line of linesOf(session.streams.stdin)) {
        const isFull = items.length >= BATCH_ITEMS_MAX || chars + line.length > BATCH_CHARS_MAX;
        if (isFull) await send();
        number += 1;
        bytes += Buffer.byteLength(line) + 1;
        if (number < first || line.trim() === "") continue;
        items.push(withPrefix(parseBatchLine(line, number), flags.into));
        chars += line.length;
      }
      await send();
    } catch (error) {
      await progress.end();
      if (next > 1) await session.note(`to continue, use --from-line ${next}`);
      throw error;
    }
  });
  await progress.end();
}

interface HistoryFlags extends ObjectFlags {
  readonly limit: string;
  readonly revision?: string;
}

/** Reads an older version. Returns null if it was compacted. */
async function readAt(client: KVStoreClient, key: string, revision: number): Promise<Entry | null> {
  return await client.get(key, { revision }).catch((error: unknown) => {
    if (error instanceof KVClientError && error.code === "REVISION_COMPACTED") return null;
    throw error;
  });
}

/** Prints a key's versions, newest first, back to when the key was created. */
async function showHistory(
  session: Session,
  [key = ""]: readonly string[],
  flags: HistoryFlags,
): Promise<void> {
  const limit = parseCount(flags.limit, "--limit");
  const at = flags.revision === undefined ? null : parseCount(flags.revision, "--revision");
  const isDecoded = session.format !== "json" && session.format !== "value";
  await session.withClient(async (client) => {
    let entry: Entry | null = await client.get(key, at === null ? {} : { revision: at });
    if (entry === null) {
      const hint = "if it was deleted, use --revision with an earlier revision";
      throw new NotFoundError(`no such key: ${key}; ${hint}`);
    }
    for (let versions = 0; entry !== null && versions < limit; versions += 1) {
      const { modRevision, createRevision, value }: Entry = entry;
      const isFirst: boolean = modRevision === createRevision;
      const before: Entry | null = isFirst ? null : await readAt(client, key, modRevision - 1);
      const printer: ObjectPrinter | null = isDecoded
        ? await objectPrinterFor(session, [entry], flags)
        : null;
      if (!(await printer?.printVersion(entry, before))) {
        await session.print(toDocument(entry, false), `${modRevision}\t${show(value)}`);
      }
      if (isFirst) return;
      entry = before;
    }
    if (session.wantsDocuments) return;
    const more = "there are older versions; --limit shows more of them";
    await session.note(entry === null ? "older versions are compacted" : more);
  });
}

export function addDataCommands(program: Command, streams: CliStreams): void {
  program
    // Takes no positional prefix, or `kv export FILE` would succeed and export nothing.
    .command("export")
    .description("print keys and values as JSON lines, all at the same revision")
    .option(...PREFIX_OPTION)
    .option("--start <key>", "first key of a range")
    .option("--end <key>", "end of a range (exclusive)")
    .option("--revision <n>", "as of this revision")
    .option("--include-leased", "also keys that have a lease; an import makes them permanent")
    .option("--from-line <n>", "with --revision: continue an export that failed")
    .action(actionOf(streams, exportKeys));
  program
    .command("import")
    .description("import the output of kv export from standard input; other keys are kept")
    .option("--into <prefix>", "put this before each key, as for the output of kv tenants export")
    .option("--from-line <n>", "continue an import that failed")
    .action(actionOf(streams, importKeys));
  addObjectFlags(program.command("history <key>"))
    .description(
      "print the versions of a key since it was created, newest first.\n" +
        "For Kubernetes' objects, print what changed and when.",
    )
    .option("--limit <n>", "at most n versions", "20")
    .option("--revision <n>", "as of this revision, such as before the key was deleted")
    .action(actionOf(streams, showHistory));
}
