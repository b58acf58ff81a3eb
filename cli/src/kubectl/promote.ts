/** `kubectl kv demote` and `promote`: the switch from a primary to its standby. */
import { setTimeout as pause } from "node:timers/promises";
import type { Command } from "commander";
import { demote } from "../backup/cluster.ts";
import { undoDemotion } from "../backup/promote.ts";
import { actionOf, type Session } from "../session.ts";
import { parseDuration } from "../settings.ts";
import { findCluster, type PluginParts } from "./connect.ts";
import { unlessUnreachable } from "./kubectl.ts";

const RESOURCE = "kvclusters.kvcluster.io";
const POLL_MS = 2_000;

interface PromoteFlags {
  readonly force?: boolean;
  readonly yes?: boolean;
  readonly wait: string;
}

async function promote(
  session: Session,
  [named = ""]: readonly string[],
  flags: PromoteFlags,
): Promise<void> {
  const waitMs = parseDuration(flags.wait, "--wait") * 1_000;
  const { cluster, kubectl } = await findCluster(named, session.flags, session.streams);
  const name = cluster.store;
  const { spec, status } = Object(await kubectl.get(RESOURCE, name));
  const archive = spec?.bootstrap?.restore?.archive;
  const hasStore = status?.clusterId !== undefined;
  if (archive?.follow !== true || (hasStore && status.restore?.lostSecondsMax === undefined)) {
    throw new Error(`${name} isn't a standby. To undo a demotion: kubectl kv demote --undo`);
  }
  // A repeated command only waits for the promotion, and reports its result.
  if (!hasStore && flags.force === true && flags.yes !== true) {
    await session.requireConfirmation(`Promote ${name}, and lose the writes that aren't archived?`);
  }
  const mode = flags.force === true ? "Forced" : (archive.promote ?? "Planned");
  const patch = { spec: { bootstrap: { restore: { archive: { promote: mode } } } } };
  if (!hasStore)
    await kubectl.run("patch", RESOURCE, name, "--type=merge", `--patch=${JSON.stringify(patch)}`);
  const deadlineMs = performance.now() + waitMs;
  for (let shown = ""; performance.now() < deadlineMs; await pause(POLL_MS)) {
    const live = Object(await unlessUnreachable(kubectl.get(RESOURCE, name)));
    const { conditions = [], clusterId, restore = {} } = live.status ?? {};
    const ready = conditions.find((one: unknown) => Object(one).type === "Ready") ?? {};
    if (clusterId !== undefined && ready.status === "True") {
      const { lostSecondsMax, fenceError } = restore;
      const loss =
        lostSecondsMax === 0
          ? "No write was lost"
          : `Writes of at most ${lostSecondsMax} s are lost. Stop the old primary`;
      const result = { clusterId, lostSecondsMax, fenceError };
      return await session.print(result, `promoted ${name}. ${loss}`);
    }
    const { message = shown } = ready;
    if (message !== shown && !session.wantsDocuments) await session.note(message);
    shown = message;
  }
  throw new Error(`${name} isn't Ready after ${flags.wait}. The operator continues the promotion`);
}

async function demoteOrUndo(
  session: Session,
  words: readonly string[],
  flags: { readonly undo?: boolean; readonly yes?: boolean },
): Promise<void> {
  await (flags.undo === true ? undoDemotion(session, flags) : demote(session, words, flags));
}

export function addSwitchCommands(program: Command, { streams }: PluginParts): void {
  program
    .command("demote")
    .description("make the store read-only, so that a standby can take over without loss")
    .summary("make the store read-only")
    .option("--undo", "accept writes again")
    .option("--yes", "don't ask for confirmation")
    .action(actionOf(streams, demoteOrUndo));
  program
    .command("promote")
    .description("start the nodes of a standby, once its primary is demoted")
    .summary("promote a standby")
    .option("--force", "don't wait for the demotion; the last writes may be lost")
    .option("--yes", "don't ask for confirmation")
    .option("--wait <time>", "how long to wait until it is Ready: 90s, 15m", "30m")
    .action(actionOf(streams, promote));
}
