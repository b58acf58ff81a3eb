/** Verifies an audit log together with its rotated files and its overflow logs. */
import { type FileHandle, open, readdir, readFile } from "node:fs/promises";
import { basename, dirname, join } from "node:path";
import {
  type AuditPosition,
  auditExtras,
  auditFullNames,
  auditOverflowName,
  auditPositionOf,
} from "@kvcluster/protocol";
import { CommandFailedError, exitCodes } from "../exit-codes.ts";
import type { Session } from "../session.ts";
import { assertNamed } from "../settings.ts";
import { AuditChain } from "./audit-chain.ts";

/** How many errors are printed. */
const SHOWN_MAX = 20;

const LINE_BREAK = 0x0a;

/** Yields the lines of a stream unchanged, including their line breaks. */
async function* linesOf(chunks: AsyncIterable<Uint8Array>): AsyncGenerator<Buffer> {
  let parts: Uint8Array[] = [];
  for await (const chunk of chunks) {
    let from = 0;
    for (let end = chunk.indexOf(LINE_BREAK); end >= 0; end = chunk.indexOf(LINE_BREAK, from)) {
      yield Buffer.concat([...parts, chunk.subarray(from, end + 1)]);
      parts = [];
      from = end + 1;
    }
    if (from < chunk.length) parts.push(chunk.subarray(from));
  }
  if (parts.length > 0) yield Buffer.concat(parts);
}

interface LogFile {
  readonly name: string;
  readonly file: FileHandle;
}

/**
 * Yields a log's rotated files, and then the current file. That one is opened first, so that it
 * isn't missed if the node rotates it in the meantime.
 */
export async function* filesOf(path: string): AsyncGenerator<LogFile> {
  await using last = await open(path);
  const { ino } = await last.stat();
  const directory = dirname(path);
  for (const full of auditFullNames(basename(path), await readdir(directory))) {
    const name = join(directory, full);
    await using file = await open(name);
    if ((await file.stat()).ino === ino) break;
    yield { name, file };
  }
  yield { name: path, file: last };
}

/**
 * Reads the `.head` file, which says where the audit log ends.
 * @throws Error if it's missing
 */
async function readHead(path: string): Promise<AuditPosition> {
  const head = auditPositionOf((await readFile(`${path}.head`, "utf8")).trimEnd());
  if (head === null) throw new Error(`${path}.head doesn't say where the log ends`);
  return head;
}

/** Verifies an audit log, starting with its oldest file. */
export async function checkAuditFiles(path: string): Promise<AuditChain> {
  // Reads the recorded end position first, because the log may grow past it while it's being read.
  const head = await readHead(path);
  const chain = new AuditChain({ head, restartsWithNode: false });
  for await (const { name, file } of filesOf(path)) {
    chain.beginFile(name);
    for await (const line of linesOf(file.createReadStream())) chain.take(line);
  }
  chain.finish();
  return chain;
}

async function checkInput({ streams }: Session): Promise<AuditChain> {
  const chain = new AuditChain({ head: null, restartsWithNode: true });
  chain.beginFile("standard input");
  for await (const line of linesOf(streams.stdin)) chain.take(line);
  chain.finish();
  return chain;
}

/** Verifies the overflow logs, which hold reads and rejections beyond the main log's limits. */
async function checkOverflows(path: string): Promise<readonly [string, AuditChain][]> {
  const files = await readdir(dirname(path));
  const found: [string, AuditChain][] = [];
  for (const name of auditExtras.map((extra) => auditOverflowName(path, extra))) {
    if (!files.some((file) => file.startsWith(basename(name)))) continue;
    found.push([name, await checkAuditFiles(name)]);
  }
  return found;
}

function documentOf(chain: AuditChain) {
  const { problems, beginsAt, entries, suppressed, lost, deleted, unsealed, end } = chain;
  const isIntact = problems.length === 0;
  const isWhole = isIntact && deleted === 0 && lost === 0;
  const counts = { entries, suppressed, lost, deleted, unsealed };
  return { isIntact, isWhole, beginsAt, ...counts, ...end, problems };
}

function verdictOf({ problems, deleted, lost }: AuditChain): string {
  if (problems.length > 0) return "was altered";
  if (deleted > 0) return "is intact, but its beginning was rotated away";
  return lost > 0 ? "is intact, but entries were dropped" : "is whole";
}

function summaryOf(name: string, chain: AuditChain): string {
  const { beginsAt, entries, suppressed, lost, deleted, unsealed, end } = chain;
  return [
    `${name} ${verdictOf(chain)}: ${entries} entries, up to ${end.hash}`,
    ...(beginsAt === null ? [] : [`it begins at ${beginsAt}`]),
    ...(deleted === 0 ? [] : [`${deleted} lines before that are in files that are deleted`]),
    ...(suppressed === 0 ? [] : [`${suppressed} more requests were only counted`]),
    ...(lost === 0 ? [] : [`${lost} more were dropped because the buffer was full`]),
    ...(unsealed === 0 ? [] : [`${unsealed} lines have no seal here and can't be checked`]),
  ].join("\n  ");
}

export async function verifyAuditLog(
  session: Session,
  [path = ""]: readonly string[],
): Promise<void> {
  assertNamed("the file", path);
  const chain = path === "-" ? await checkInput(session) : await checkAuditFiles(path);
  const overflows = path === "-" ? [] : await checkOverflows(path);
  const problems = [chain, ...overflows.map(([, one]) => one)].flatMap((one) => one.problems);
  const own = documentOf(chain);
  const others = overflows.map(([file, one]) => ({ file, ...documentOf(one) }));
  const isIntact = problems.length === 0;
  const isWhole = [own, ...others].every((one) => one.isWhole);
  const used = overflows.filter(([, one]) => one.entries + one.deleted + one.problems.length > 0);
  const summaries = [summaryOf("the log", chain), ...used.map((one) => summaryOf(...one))];
  const document = { ...own, isIntact, isWhole, problems, overflows: others };
  await session.print(document, summaries.join("\n"));
  if (isIntact) return;
  const more = problems.length > SHOWN_MAX ? [`and ${problems.length - SHOWN_MAX} more`] : [];
  const shown = [...problems.slice(0, SHOWN_MAX), ...more].join("\n  ");
  throw new CommandFailedError(`the log isn't as it was written:\n  ${shown}`, exitCodes.error);
}
