/** `kv count`, `kv tree` and `kv diff`: count keys, browse them, and compare two versions. */

import type { KVStoreClient, ListOptions } from "@kvcluster/client";
import { textOf } from "@kvcluster/client/internal";
import type { Command } from "commander";
import { NotFoundError, UsageError } from "../exit-codes.ts";
import { printDiff } from "../output/print-diff.ts";
import { PREFIX_OPTION } from "../prefix-argument.ts";
import { actionOf, jsonBytes, type Session, show } from "../session.ts";
import { parseCount } from "../settings.ts";
import type { CliStreams } from "../streams.ts";
import { rangeOf } from "./key-value.ts";
import { addObjectFlags, type ObjectFlags, objectPrinterFor } from "./object-flags.ts";

interface RangeFlags {
  readonly prefix?: string;
  readonly start?: string;
  readonly end?: string;
  readonly revision?: string;
}

function atRevision(revision: string | undefined): { revision?: number } {
  return revision === undefined ? {} : { revision: parseCount(revision, "--revision") };
}

/** Counts a range's keys with one request, because counting on every page would be quadratic. */
export async function countOnce(
  client: KVStoreClient,
  range: ListOptions,
): Promise<{ readonly keys: number | null; readonly revision: number }> {
  for await (const page of client.pages({ ...range, keysOnly: true, limit: 1, count: true })) {
    return { keys: page.countTruncated ? null : page.count, revision: page.revision };
  }
  throw new Error("a list has at least one page");
}

/** Runs `kv count`. If the node stops counting at its limit, lists the keys to count them. */
async function count(
  session: Session,
  _words: readonly string[],
  flags: RangeFlags,
): Promise<void> {
  const range = { ...rangeOf(flags), ...atRevision(flags.revision) };
  await session.withClient(async (client) => {
    const { keys: counted, revision } = await countOnce(client, range);
    let keys = counted ?? 0;
    if (counted === null) {
      const pages = client.pages({ ...range, revision, keysOnly: true });
      for await (const page of pages) keys += page.entries.length;
    }
    await session.print({ keys, revision }, String(keys));
  });
}

interface TreeFlags {
  readonly delimiter: string;
  readonly depth: string;
  readonly limit: string;
  readonly revision?: string;
}

interface Walk {
  readonly client: KVStoreClient;
  readonly delimiter: string;
  /** The revision of the first page. All levels of the tree are read at this revision. */
  revision: number | null;
  /** How many more lines may be printed. */
  left: number;
}

/** A node of the tree: a key, or a prefix that groups keys. */
interface Branch {
  readonly bytes: Uint8Array;
  readonly isGroup: boolean;
}

/** Prints one level of the tree and everything below it, in key order. */
async function printLevel(
  session: Session,
  walk: Walk,
  level: { readonly prefix: Uint8Array; readonly indent: string; readonly depth: number },
): Promise<void> {
  const { client, delimiter, revision } = walk;
  const at = revision === null ? {} : { revision };
  const branches: Branch[] = [];
  const limit = walk.left + 1;
  const options = { prefix: level.prefix, delimiter, keysOnly: true, limit, ...at };
  for await (const page of client.pages(options)) {
    walk.revision ??= page.revision;
    branches.push(...page.entries.map(({ key }) => ({ bytes: key, isGroup: false })));
    branches.push(...page.prefixes.map((bytes) => ({ bytes, isGroup: true })));
  }
  branches.sort((a, b) => Buffer.compare(a.bytes, b.bytes));
  for (const [i, { bytes, isGroup }] of branches.entries()) {
    if (walk.left === 0) return;
    walk.left -= 1;
    const isLast = i === branches.length - 1;
    // A key that equals its directory's prefix is shown as ".".
    const label = show(bytes.subarray(level.prefix.length)) || ".";
    const start = `${level.indent}${isLast ? "└── " : "├── "}`;
    const text = `${start}${isGroup ? session.paint("bold", label) : label}`;
    await session.print(jsonBytes(isGroup ? "prefix" : "key", bytes), text, show(bytes));
    if (!isGroup || level.depth === 1) continue;
    const indent = `${level.indent}${isLast ? "    " : "│   "}`;
    await printLevel(session, walk, { prefix: bytes, indent, depth: level.depth - 1 });
  }
}

async function tree(
  session: Session,
  [prefix = ""]: readonly string[],
  flags: TreeFlags,
): Promise<void> {
  if (flags.delimiter === "") throw new UsageError("--delimiter is empty");
  const depth = parseCount(flags.depth, "--depth");
  const left = parseCount(flags.limit, "--limit");
  const { revision = null } = atRevision(flags.revision);
  await session.withClient(async (client) => {
    const walk: Walk = { client, delimiter: flags.delimiter, revision, left };
    await printLevel(session, walk, { prefix: Buffer.from(prefix), indent: "", depth });
    if (walk.left === 0) await session.note(`only ${left} lines are shown; --limit shows more`);
  });
}

async function diff(session: Session, words: readonly string[], flags: ObjectFlags): Promise<void> {
  const [key = "", ...revisions] = words;
  const [from = 0, to = 0] = revisions.map((text) => parseCount(text, "the revision"));
  const [before = null, after = null] = await session.withClient((client) =>
    Promise.all([from, to].map((revision) => client.get(key, { revision }))),
  );
  if (before === null && after === null) {
    throw new NotFoundError(`there was no key ${key} at revision ${from} or ${to}`);
  }
  const printer = await objectPrinterFor(session, [before, after], flags);
  const objects = await printer?.textsOf(before, after);
  const [old, now] = objects ?? [before, after].map((entry) => (entry ? textOf(entry.value) : ""));
  if (old == null || now == null) throw new UsageError("the values aren't text");
  if (session.wantsDocuments) {
    const { diffLines } = await import("../output/line-diff.ts");
    await session.printDocument({ key, from, to, changes: diffLines(old, now) });
  } else if (printer && objects) {
    await printer.printChanges(old, now);
  } else {
    await printDiff(session, old, now);
  }
}

export function addInspectCommands(program: Command, streams: CliStreams): void {
  program
    .command("count [prefix]")
    .description("print how many keys there are")
    .option(...PREFIX_OPTION)
    .option("--start <key>", "first key of a range")
    .option("--end <key>", "end of a range; not counted itself")
    .option("--revision <n>", "as of this revision")
    .addHelpText("after", "\nExample:\n  kv count --prefix users/")
    .action(actionOf(streams, count));
  program
    .command("tree [prefix]")
    .description("show keys like the directories and files of a disk")
    .option("--prefix", "has no effect: the argument is always a prefix")
    .option("--depth <n>", "at most n levels", "3")
    .option("--limit <n>", "at most n lines", "200")
    .option("--delimiter <text>", "what separates the parts of a key", "/")
    .option("--revision <n>", "as of this revision")
    .addHelpText("after", "\nExample:\n  kv tree app/ --depth 1")
    .action(actionOf(streams, tree));
  addObjectFlags(program.command("diff <key> <revision1> <revision2>"))
    .description("show what changed in a value; kv history has its revisions")
    .addHelpText("after", "\nExample:\n  kv diff app/config.json 17 42")
    .action(actionOf(streams, diff));
}
