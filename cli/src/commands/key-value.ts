/** `kv put`, `get`, `delete`, `list`, `watch`, `cas`, `batch`, `txn` and `compact`. */

import type {
  Entry,
  Expiry,
  KeyRange,
  ListOptions,
  RangeToDelete,
  ReadOptions,
  SetOptions,
  TransactionOperationResult,
  WatchOptions,
} from "@kvcluster/client";
import type { Command } from "commander";
import { ConditionFailedError, NotFoundError, UsageError } from "../exit-codes.ts";
import { PREFIX_OPTION } from "../prefix-argument.ts";
import { actionOf, jsonBytes, type Session, show } from "../session.ts";
import { assertNamed, parseCount, parseLeaseId, parseMs } from "../settings.ts";
import { type CliStreams, readAll } from "../streams.ts";
import { parseBatchLines, parseBatchWords } from "./batch-input.ts";
import { addObjectFlags, type ObjectFlags, objectPrinterFor } from "./object-flags.ts";
import { parseTransactionJson, parseTransactionWords } from "./transaction-input.ts";

interface ConditionFlags {
  readonly ifRevision?: string;
  readonly ifAbsent?: boolean;
  readonly ifExists?: boolean;
}

interface ReadFlags {
  readonly revision?: string;
  readonly stale?: boolean;
}

interface RangeFlags {
  readonly prefix?: string;
  readonly start?: string;
  readonly end?: string;
}

interface DeleteFlags extends RangeFlags {
  readonly ifRevision?: string;
  readonly all?: boolean;
  readonly yes?: boolean;
}

interface ListFlags extends ReadFlags, RangeFlags, ObjectFlags {
  readonly limit?: string;
  readonly keysOnly?: boolean;
}

function conditionOf(flags: ConditionFlags): SetOptions {
  const { ifRevision, ifAbsent, ifExists } = flags;
  return {
    ...(ifRevision === undefined ? {} : { ifRevision: parseCount(ifRevision, "--if-revision") }),
    ...(ifAbsent === undefined ? {} : { ifAbsent }),
    ...(ifExists === undefined ? {} : { ifExists }),
  };
}

interface ExpiryFlags {
  readonly lease?: string;
  readonly ttl?: string;
}

type PutFlags = ConditionFlags & ExpiryFlags;

const LEASE_OPTION = [
  "--lease <id>",
  'attach the key to a lease; "kept" keeps its current one',
] as const;
const TTL_OPTION = ["--ttl <time>", "delete the key after this time"] as const;

function expiryOf({ lease, ttl }: ExpiryFlags): Expiry {
  return {
    ...(lease === undefined ? {} : { lease: parseLeaseId(lease) }),
    ...(ttl === undefined ? {} : { ttlMs: parseMs(ttl, "--ttl") }),
  };
}

function readOptionsOf(flags: ReadFlags): ReadOptions {
  const { revision, stale } = flags;
  return {
    ...(revision === undefined ? {} : { revision: parseCount(revision, "--revision") }),
    ...(stale === true ? { consistency: "stale" as const } : {}),
  };
}

export function rangeOf({ prefix, start, end }: RangeFlags): KeyRange {
  for (const [name, key] of Object.entries({ prefix, start, end })) assertNamed(`--${name}`, key);
  return {
    ...(prefix === undefined ? {} : { prefix }),
    ...(start === undefined ? {} : { start }),
    ...(end === undefined ? {} : { end }),
  };
}

async function put(
  session: Session,
  [key = "", value = ""]: readonly string[],
  flags: PutFlags,
): Promise<void> {
  const bytes = await session.valueOf(value);
  const response = await session.withClient((client) =>
    client.set(key, bytes, { ...conditionOf(flags), ...expiryOf(flags) }),
  );
  const text = `${response.created ? "created" : "updated"} at revision ${response.revision}`;
  await session.print(response, text);
}

function prefixHint(key = ""): string {
  return key.endsWith("/") ? " (add --prefix for the keys that start with it)" : "";
}

async function get(
  session: Session,
  [key]: readonly string[],
  { prefix, ...flags }: ListFlags,
): Promise<void> {
  // As in etcdctl, the empty prefix means all keys.
  if (prefix !== undefined) return await list(session, [], { ...flags, ...(prefix && { prefix }) });
  if (key === undefined) throw new UsageError("give a key, or --prefix");
  if (flags.limit !== undefined || flags.keysOnly) {
    throw new UsageError("--limit and --keys-only need --prefix");
  }
  const entry = await session.withClient((client) => client.get(key, readOptionsOf(flags)));
  if (entry === null) throw new NotFoundError(`no such key: ${key}${prefixHint(key)}`);
  if (session.format !== null && session.format !== "value") {
    return await printEntries(session, [entry], flags);
  }
  // A pipe gets the exact bytes, unless a flag asks for the decoded object.
  const isAsked = session.isTerminal || flags.showSecrets || flags.showManagedFields;
  const isDecoded = session.format === null && isAsked;
  const printer = isDecoded ? await objectPrinterFor(session, [entry], flags) : null;
  if (!(await printer?.print(entry))) await session.printBytes(entry.value);
}

/** Prints keys and values: as a table on a terminal, and otherwise as tab-separated lines. */
async function printEntries(
  session: Session,
  entries: readonly Entry[],
  { keysOnly = false, ...flags }: ListFlags,
): Promise<void> {
  const format = session.format ?? (session.isTerminal ? "table" : null);
  const isDecoded = format === "table" || format === "yaml";
  const printer = isDecoded ? await objectPrinterFor(session, entries, flags) : null;
  if (format === "table") {
    const head = keysOnly ? ["REVISION", "KEY"] : ["REVISION", "KEY", "VALUE"];
    const rows = entries.map((entry) => {
      const value = keysOnly ? [] : [printer?.summarize(entry) ?? show(entry.value)];
      return [String(entry.modRevision), session.showKey(entry.key), ...value];
    });
    if (rows.length > 0) await session.printTable([head, ...rows]);
    return;
  }
  for (const entry of entries) {
    if (await printer?.print(entry)) continue;
    const [key, value] = [session.showKey(entry.key), show(entry.value)];
    const line = keysOnly ? key : `${key}\t${value}`;
    await session.print(toDocument(entry, keysOnly), line, keysOnly ? key : value);
  }
}

export function toDocument(entry: Entry, keysOnly: boolean): Record<string, unknown> {
  return {
    ...jsonBytes("key", entry.key),
    ...(keysOnly ? {} : jsonBytes("value", entry.value)),
    modRevision: entry.modRevision,
    createRevision: entry.createRevision,
    version: entry.version,
  };
}

/**
 * Returns the range that the flags name, or null.
 * @throws UsageError if it's incomplete
 */
function rangeToDelete(flags: DeleteFlags): RangeToDelete | null {
  const { prefix, start, end } = rangeOf(flags);
  const forms: RangeToDelete[] = [];
  if (flags.all === true) forms.push({ all: true });
  if (prefix !== undefined) forms.push({ prefix });
  if (start !== undefined && end !== undefined) forms.push({ start, end });
  else if (start !== undefined || end !== undefined) {
    throw new UsageError(
      "--start and --end must be used together: a range delete needs both bounds",
    );
  }
  if (forms.length > 1)
    throw new UsageError("--prefix, --start/--end and --all are mutually exclusive");
  return forms[0] ?? null;
}

function describe(range: RangeToDelete): string {
  if ("all" in range) return "every key";
  if ("prefix" in range) return `every key that starts with ${JSON.stringify(range.prefix)}`;
  return `every key from ${JSON.stringify(range.start)} to before ${JSON.stringify(range.end)}`;
}

async function deleteKeys(
  session: Session,
  [key]: readonly string[],
  flags: DeleteFlags,
): Promise<void> {
  const range = rangeToDelete(flags);
  if ((range === null) === (key === undefined)) {
    throw new UsageError("give either a key, or --prefix, or --start and --end, or --all");
  }
  const { ifRevision } = conditionOf(flags.ifRevision === undefined ? {} : flags);
  if (range !== null && ifRevision !== undefined) {
    throw new UsageError("--if-revision is for a single key");
  }
  if (range !== null && flags.yes !== true) {
    await session.confirm(`Delete ${describe(range)} of ${session.clusterName}?`);
  }
  const response = await session.withClient((client) =>
    range !== null
      ? client.deleteRange(range)
      : client.delete(key ?? "", ifRevision === undefined ? {} : { ifRevision }),
  );
  const text = `deleted ${response.deleted} at revision ${response.revision}`;
  if (response.deleted > 0 || session.wantsDocuments) await session.print(response, text);
  if (response.deleted === 0)
    throw new NotFoundError(`no such key, so nothing was deleted${prefixHint(key)}`);
}

/** Default limit of `kv list` on a terminal, where people rarely read more. */
const TERMINAL_KEYS_MAX = 1_000;

async function list(session: Session, _words: readonly string[], flags: ListFlags): Promise<void> {
  const keysOnly = flags.keysOnly === true;
  const given = flags.limit === undefined ? null : parseCount(flags.limit, "--limit");
  const limit = given ?? (session.isTerminal ? TERMINAL_KEYS_MAX : null);
  const options: ListOptions = {
    ...rangeOf(flags),
    ...readOptionsOf(flags),
    keysOnly,
    ...(limit === null ? {} : { limit }),
  };
  await session.withClient(async (client) => {
    let hasMore = false;
    for await (const page of client.pages(options)) {
      await printEntries(session, page.entries, flags);
      hasMore = page.continue !== null;
    }
    if (!hasMore || session.wantsDocuments) return;
    await session.note(`there are more than ${limit} keys; --limit shows more of them`);
  });
}

async function compareAndSet(
  session: Session,
  [key = "", expected = "", value = ""]: readonly string[],
  flags: ExpiryFlags,
): Promise<void> {
  const revision = expected === "absent" ? null : parseCount(expected, "the expected revision");
  const bytes = await session.valueOf(value);
  const result = await session.withClient((client) =>
    client.compareAndSet(key, revision, { value: bytes, ...expiryOf(flags) }),
  );
  if (result.type === "set") {
    await session.print(result, `set at revision ${result.revision}`);
    return;
  }
  const now = result.revision === 0 ? "absent" : `at revision ${result.revision}`;
  throw new ConditionFailedError(`${key} is ${now}, expected ${expected}; nothing was changed`);
}

/** Adds an expiry to each put of an operation or a transaction, which the client then validates. */
function withExpiry<T>(given: T, expiry: Expiry): T {
  const fields: Readonly<Record<string, unknown>> = Object(given);
  if (fields["type"] === "put") return { ...expiry, ...given };
  const branch = (name: string): object => {
    const steps = fields[name];
    return Array.isArray(steps) ? { [name]: steps.map((one) => withExpiry(one, expiry)) } : {};
  };
  const hasBranch = "do" in fields || "else" in fields;
  return hasBranch ? { ...given, ...branch("do"), ...branch("else") } : given;
}

async function batch(
  session: Session,
  words: readonly string[],
  flags: ExpiryFlags,
): Promise<void> {
  const isStdin = words.length === 1 && words[0] === "-";
  const items = isStdin
    ? parseBatchLines(await readAll(session.streams.stdin))
    : parseBatchWords(words, session.currentPrefix);
  if (items.length === 0) throw new UsageError("a batch needs at least one operation");
  const operations = items.map((item) => withExpiry(item, expiryOf(flags)));
  const response = await session.withClient((client) => client.batch(operations));
  const text = `${response.puts} put, ${response.deletes} deleted at revision ${response.revision}`;
  await session.print(response, text);
}

function toResultDocument(result: TransactionOperationResult): object {
  switch (result.type) {
    case "put":
      return { type: result.type };
    case "delete":
      return { type: result.type, deleted: result.deleted };
    case "get":
      return { type: result.type, entries: result.entries.map((one) => toDocument(one, false)) };
    case "txn":
      return { ...result, results: result.results.map(toResultDocument) };
  }
}

async function transact(
  session: Session,
  words: readonly string[],
  flags: ExpiryFlags,
): Promise<void> {
  const isStdin = words.length === 1 && words[0] === "-";
  const parsed = isStdin
    ? parseTransactionJson(await readAll(session.streams.stdin))
    : parseTransactionWords(words, session.currentPrefix);
  const transaction = withExpiry(parsed, expiryOf(flags));
  const { revision, succeeded, results } = await session.withClient((client) =>
    client.txn(transaction),
  );
  const found = results.flatMap((result) => (result.type === "get" ? result.entries : []));
  const values = found.map(({ value }) => show(value)).join("\n");
  const lines = found.map(({ key, value }) => `${session.showKey(key)}\t${show(value)}`);
  const document = { revision, succeeded, results: results.map(toResultDocument) };
  await session.print(document, [...lines, `at revision ${revision}`].join("\n"), values);
  if (!succeeded) throw new ConditionFailedError("a condition of the transaction did not hold");
}

async function compact(session: Session, [revision = ""]: readonly string[]): Promise<void> {
  const wanted = parseCount(revision, "the revision");
  const response = await session.withClient((client) => client.compact(wanted));
  await session.print(
    response,
    `history before revision ${response.compactRevision} was compacted`,
  );
}

function addWrites(program: Command, streams: CliStreams): void {
  program
    .command("put <key> <value>")
    .alias("set")
    .description('write a value; "-" reads it from standard input, @FILE from a file')
    .option("--if-revision <n>", "only if the key's revision is n")
    .option("--if-absent", "only if the key does not exist")
    .option("--if-exists", "only if the key exists")
    .option(...LEASE_OPTION)
    .option(...TTL_OPTION)
    .action(actionOf(streams, put));
  program
    .command("delete [key]")
    .aliases(["del", "rm"])
    .description("delete a key, or every key of --prefix, --start/--end or --all")
    .option(...PREFIX_OPTION)
    .option("--start <key>", "first key of a range")
    .option("--end <key>", "end of a range (exclusive)")
    .option("--all", "every key of the store")
    .option("--yes", "don't ask before deleting a range")
    .option("--if-revision <n>", "only if the key's revision is n")
    .action(actionOf(streams, deleteKeys));
  program
    .command("cas <key> <expected> <value>")
    .description("write only if the revision is as expected; absent: only if the key doesn't exist")
    .option(...LEASE_OPTION)
    .option(...TTL_OPTION)
    .action(actionOf(streams, compareAndSet));
  program
    .command("batch <operations...>")
    .description('all or nothing: put KEY VALUE delete KEY …; "-" reads JSON lines')
    .option(...LEASE_OPTION)
    .option(...TTL_OPTION)
    .action(actionOf(streams, batch));
  program
    .command("txn <words...>")
    .description('if CONDITIONS do OPERATIONS else OPERATIONS, in one revision; "-" reads JSON')
    .option(...LEASE_OPTION)
    .option(...TTL_OPTION)
    .action(actionOf(streams, transact));
  program
    .command("compact <revision>")
    .description("delete the history before a revision")
    .action(actionOf(streams, compact));
}

function addReads(program: Command, streams: CliStreams): void {
  addObjectFlags(program.command("get [key]"))
    .description(
      "print a value, byte for byte; --json shows its revisions too.\n" +
        "On a terminal and with -o yaml, Kubernetes' objects are decoded.",
    )
    .option(...PREFIX_OPTION)
    .option("--limit <n>", "with --prefix: at most n keys")
    .option("--keys-only", "with --prefix: without the values")
    .option("--revision <n>", "as of this revision")
    .option("--stale", "read from the node's own state, which may be outdated")
    .action(actionOf(streams, get));
  addObjectFlags(program.command("list [prefix]"))
    .alias("ls")
    .description("print keys and values in key order, all at the same revision")
    .option(...PREFIX_OPTION)
    .option("--start <key>", "first key of a range")
    .option("--end <key>", "end of a range (exclusive)")
    .option("--limit <n>", "at most n keys")
    .option("--keys-only", "without the values")
    .option("--revision <n>", "as of this revision")
    .option("--stale", "read from the node's own state, which may be outdated")
    .action(actionOf(streams, list));
  program
    .command("watch [key]")
    .description("print changes as they happen: revision, put or delete, key, value")
    .option(...PREFIX_OPTION)
    .option("--start <key>", "first key of a range")
    .option("--end <key>", "end of a range (exclusive)")
    .option("--revision <n>", "start at this revision instead of the next one")
    .option("--previous", "with --json: also the value before the change")
    .action(actionOf(streams, watch));
}

interface WatchFlags extends RangeFlags {
  readonly revision?: string;
  readonly previous?: boolean;
}

async function watch(session: Session, [key]: readonly string[], flags: WatchFlags): Promise<void> {
  const options: WatchOptions = {
    ...rangeOf(flags),
    ...(key === undefined ? {} : { key }),
    ...(flags.revision === undefined ? {} : { revision: parseCount(flags.revision, "--revision") }),
    previous: flags.previous === true,
  };
  await session.withClient(async (client) => {
    for await (const { revision, changes } of client.watch(options)) {
      for (const { type, key, entry, previous } of changes) {
        const before = previous === null ? {} : { previous: toDocument(previous, false) };
        const now = entry === null ? jsonBytes("key", key) : toDocument(entry, false);
        const value = entry === null ? "" : `\t${show(entry.value)}`;
        await session.print(
          { revision, type, ...now, ...before },
          `${revision}\t${type}\t${session.showKey(key)}${value}`,
          value.slice(1),
        );
      }
    }
  });
}

export function addKeyCommands(program: Command, streams: CliStreams): void {
  addWrites(program, streams);
  addReads(program, streams);
}
