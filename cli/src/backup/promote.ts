/**
 * `kv promote`. A standby has no running nodes, so this passes a restore plan to `make run` through
 * its data directory (local/src/archive-restore.ts). Other clusters are promoted through the API.
 */
import { randomUUID } from "node:crypto";
import { existsSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { pause } from "@kvcluster/client/internal";
import type { RestorePlan } from "@kvcluster/protocol";
import { UsageError } from "../exit-codes.ts";
import type { Session } from "../session.ts";
import { dataDir } from "../settings.ts";
import { endDemotion } from "./cluster.ts";
import { formatDuration, formatTime, StageProgress, waitingFor, warn } from "./display.ts";
import { isRunning, localKeys, localRecord } from "./source.ts";
import { runTool, withSignal } from "./tool.ts";

const POLL_MS = 100;

interface PromoteFlags {
  readonly force?: boolean;
  readonly acceptLoss?: boolean;
  readonly timeline?: string;
  readonly yes?: boolean;
}

export async function promote(
  session: Session,
  _words: readonly string[],
  flags: PromoteFlags,
): Promise<void> {
  const { standby } = localRecord(session);
  if (!standby) return await undoDemotion(session, flags);
  const directory = dataDir(session.streams.env);
  // Check that `make run` is running before the promotion stops the old primary's archiving.
  assertRunning(directory);
  const file = join(directory, "promotion.json");
  if (!existsSync(file)) {
    if (flags.force === true && flags.yes !== true)
      await session.confirm("Promote the standby, and lose the writes that aren't archived?");
    const plan = await runTool(session, ["plan", standby.url], {
      ...localKeys(session),
      timeline: flags.timeline ?? (standby.timeline || undefined),
      "accept-loss": flags.acceptLoss,
      standby: standbyId(directory),
      promote: flags.force === true ? "forced" : "planned",
    });
    writeFileSync(`${file}.partial`, JSON.stringify(plan), { mode: 0o600, flush: true });
    renameSync(`${file}.partial`, file);
  }
  const plan: RestorePlan = JSON.parse(readFileSync(file, "utf8"));
  const display = new StageProgress(session);
  await withSignal(session, async (signal) => {
    while (localRecord(session).standby) {
      if (signal.aborted) throw new Error("stopped waiting. The promotion continues");
      assertRunning(directory);
      await display.show(waitingFor("the standby's nodes"));
      await pause(POLL_MS, signal);
    }
  }).finally(() => display.clear());
  await session.print(plan, describePromotion(plan));
  if (!localRecord(session).archive)
    await warn(session, "the new primary runs without backups: start it again with ARCHIVE");
}

/** Returns the standby's ID, created on first use, so a retried promotion uses the same one. */
function standbyId(directory: string): string {
  const file = join(directory, "standby-id");
  if (!existsSync(file)) writeFileSync(file, randomUUID(), { mode: 0o600, flush: true });
  return readFileSync(file, "utf8");
}

function assertRunning(directory: string): void {
  if (!isRunning(directory))
    throw new Error(`the standby in ${directory} isn't running: start it with make run`);
}

function describePromotion({ latest, promotion }: RestorePlan): string {
  const done = `promoted the standby at revision ${latest.revision}`;
  if (promotion === undefined) return done;
  if (promotion.lostMsMax === 0) return `${done}. No write was lost`;
  const { lostMsMax, fenceError } = promotion;
  const fence =
    fenceError === ""
      ? "it accepts writes until it finds the marker in the archive"
      : `the marker that demotes it couldn't be written (${fenceError})`;
  return (
    `${done}\nWrites after ${formatTime(latest.timeMs)} are lost: at most ` +
    `${formatDuration(lostMsMax)} before the promotion.\nStop the old primary: ${fence}.`
  );
}

export async function undoDemotion(session: Session, flags: PromoteFlags): Promise<void> {
  const { force = false } = flags;
  const question = `Accept writes to ${session.clusterName} again?`;
  if (force && !(await isDemoted(session)))
    throw new UsageError("this store isn't demoted. For a standby, name it or set KV_DATA");
  if (flags.yes !== true && !force) await session.confirm(question);
  if (flags.yes !== true && force) {
    const warning = "Stop all standbys first: until this is archived, they can't know about it.";
    await session.requireConfirmation(`${warning} ${question}`);
  }
  const status = await endDemotion(session, force);
  await session.print(status, "the store accepts writes");
}

async function isDemoted(session: Session): Promise<boolean> {
  const { shards } = await session.withClient(({ admin }) => admin.backupStatus());
  return shards.some(({ demotion }) => demotion !== "none");
}
