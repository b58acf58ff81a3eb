/** `kv backup restore-prefix`: shows a plan, asks for confirmation, and applies that plan. */
import { tmpdir } from "node:os";
import type { EntryPage, KVStoreClient } from "@kvcluster/client";
import type { Mode, PrefixPlan, PrefixWriter, Tally } from "@kvcluster/client/tasks";
import { ConditionFailedError, UsageError } from "../exit-codes.ts";
import type { Session } from "../session.ts";
import { assertNamed } from "../settings.ts";
import { countOf, StageProgress } from "./display.ts";
import { ownReaderFlags } from "./own-timeline.ts";
import { PlanFile } from "./plan-file.ts";
import { liveEntries, planPrefix } from "./prefix-plan.ts";
import { writerFor } from "./prefix-writer.ts";
import { archiveUrl, localRecord, type SourceFlags } from "./source.ts";
import { toolOutput, withSignal } from "./tool.ts";

interface PrefixFlags extends SourceFlags {
  readonly prefix?: string;
  readonly all?: boolean;
  readonly into?: string;
  readonly mode: Mode;
  readonly dryRun?: boolean;
  readonly yes?: boolean;
}

interface Run {
  readonly session: Session;
  readonly client: KVStoreClient;
  readonly file: PlanFile;
  readonly flags: PrefixFlags;
}

export async function restorePrefix(
  session: Session,
  words: readonly string[],
  flags: PrefixFlags,
): Promise<void> {
  if (flags.prefix === undefined && flags.all !== true)
    throw new UsageError("name the keys to restore with --prefix or --all");
  for (const name of ["prefix", "into", "scratch"] as const) assertNamed(`--${name}`, flags[name]);
  const file = await PlanFile.create(flags.scratch ?? tmpdir());
  await session
    .withClient(async (client) => {
      const run = { session, client, file, flags };
      await confirmAndApply(
        run,
        await withSignal(session, (signal) => makePlan(run, words, signal)),
      );
    })
    .finally(() => file.close());
}

async function makePlan(
  { session, client, file, flags }: Run,
  words: readonly string[],
  signal: AbortSignal,
): Promise<PrefixPlan> {
  const prefix = session.currentPrefix + (flags.prefix ?? "");
  const into = flags.into === undefined ? prefix : session.currentPrefix + flags.into;
  const call = {
    words: ["dump", archiveUrl(session, words)],
    flags: { ...(await ownReaderFlags(session, words, flags)), prefix: prefix || undefined },
  };
  const pages = client.pages({ prefix: into, limit: 1, keysOnly: true, signal });
  await assertOwnArchive(session, words, pages);
  return await planPrefix({
    prefix,
    into,
    mode: flags.mode,
    dump: withProgress(session, toolOutput(session, call, signal)),
    live: liveEntries(client, into, signal),
    onWrite: (write) => (flags.dryRun === true ? Promise.resolve() : file.add(write)),
  });
}

/**
 * Rejects the local cluster's archive as the default for another cluster. It reads a page to get
 * the cluster ID, so a wrong address or token fails here, before the download.
 */
export async function assertOwnArchive(
  session: Session,
  words: readonly string[],
  pages: AsyncIterator<EntryPage, void>,
): Promise<void> {
  const { value: page } = await pages.next();
  const isNamed = (words[0] ?? session.streams.env["KV_ARCHIVE"]) !== undefined;
  if (!isNamed && page?.clusterId !== localRecord(session).clusterId) {
    throw new UsageError(`${session.clusterName} isn't the local cluster: pass the archive's URL`);
  }
}

async function* withProgress(
  session: Session,
  lines: AsyncIterable<string>,
): AsyncGenerator<string, void, void> {
  const display = new StageProgress(session);
  let done = 0;
  try {
    for await (const line of lines) {
      await display.show({ stage: "comparing", unit: "keys", done, total: 0 });
      done += 1;
      yield line;
    }
  } finally {
    await display.clear();
  }
}

async function confirmAndApply(run: Run, plan: PrefixPlan): Promise<void> {
  const { session, flags } = run;
  const { add, overwrite, delete: deleted } = plan.keys;
  const total = add.count + overwrite.count + deleted.count;
  const writer = writerFor(run.client);
  if (!session.wantsDocuments) await printPlan(session, plan);
  if (total > 0 && flags.dryRun !== true) {
    const what = `Add ${add.count}, overwrite ${overwrite.count} and delete ${deleted.count} keys`;
    if (flags.yes !== true) await session.requireConfirmation(`${what} in ${session.clusterName}?`);
    await apply(run, writer, total);
  }
  const { written, conflicts } = writer;
  const text = written === 0 ? "nothing was changed" : `changed ${countOf(written, "key")}`;
  await session.print({ ...plan, written, conflicts }, text);
  if (conflicts.count === 0) return;
  throw new ConditionFailedError(
    `skipped ${countOf(conflicts.count, "key")} that changed after the plan: ` +
      `${listExamples(conflicts)}. Run the command again for a new plan`,
  );
}

async function apply({ session, file }: Run, writer: PrefixWriter, total: number): Promise<void> {
  const display = new StageProgress(session);
  try {
    await withSignal(session, (signal) =>
      writer.apply(file.batches(), () => {
        signal.throwIfAborted();
        const done = writer.written + writer.conflicts.count;
        return display.show({ stage: "writing", unit: "keys", done, total });
      }),
    ).finally(() => display.clear());
  } catch (error) {
    const { written } = writer;
    const text = `stopped after ${written} of ${total} keys. Run the command again to continue`;
    await session.note(session.wantsDocuments ? JSON.stringify({ written, total }) : text);
    throw error;
  }
}

function listExamples({ count, examples }: Tally, max = examples.length): string {
  return [...examples.slice(0, max), ...(count > max ? ["…"] : [])].join(", ");
}

async function printPlan(session: Session, { revision, keys }: PrefixPlan): Promise<void> {
  const rows = Object.entries({
    add: keys.add,
    overwrite: keys.overwrite,
    delete: keys.delete,
    "keep: same value": keys.unchanged,
    "keep: changed since": keys.keepChanged,
    "keep: created since": keys.keepNewer,
    "skip: has a lease": keys.skipLeased,
    "skip: Lease or Event": keys.skipKubernetes,
  })
    .filter(([, { count }]) => count > 0)
    .map(([action, tally]) => [action, String(tally.count), listExamples(tally, 3)]);
  if (rows.length === 0)
    return await session.printLine(`no such keys exist, now or at revision ${revision}`);
  await session.printLine(`Plan for restoring revision ${revision}:`);
  await session.printTable([["ACTION", "KEYS", "EXAMPLES"], ...rows]);
}
