/** `kubectl kv demote` and `promote`: the switch from a primary to its standby. */
import { setTimeout as pause } from "node:timers/promises";
import type { Command } from "commander";
import { demote } from "../backup/cluster.ts";
import { undoDemotion } from "../backup/promote.ts";
import { UsageError } from "../exit-codes.ts";
import { actionOf, type Session } from "../session.ts";
import { parseDuration } from "../settings.ts";
import { findCluster, type PluginParts } from "./connect.ts";
import { type Kubectl, unlessUnreachable } from "./kubectl.ts";

const RESOURCE = "kvclusters.kvcluster.io";
/** Requests a promotion. A GitOps sync would revert an edit of the spec. */
const ANNOTATION = "kvcluster.io/promote";
const ACCEPT_LOSS = "kvcluster.io/accept-loss";
const POLL_MS = 2_000;

interface PromoteFlags {
  readonly acceptLoss?: boolean;
  readonly force?: boolean;
  readonly yes?: boolean;
  readonly wait: string;
}

/** The fields of a KVCluster that a promotion reads. */
interface Standby {
  readonly follows: boolean;
  /** Whether the spec or the annotation asks for a forced promotion. */
  readonly isForced: boolean;
  readonly acceptsLoss: boolean;
  readonly clusterId: string | undefined;
  /** Whether the operator has updated the KVCluster's status since its spec last changed. */
  readonly isCurrent: boolean;
  readonly isReady: boolean;
  readonly isDemoted: boolean;
  readonly blocked: readonly string[];
  readonly progress: string | undefined;
  /** Why the operator can't continue without manual intervention. */
  readonly obstacle: string | undefined;
  /** Why the standby's promotion to primary is stalled, or undefined if it isn't. */
  readonly stall: string | undefined;
  /** The most seconds of writes that may have been lost. Set only after a promotion. */
  readonly lostSecondsMax: number | undefined;
  readonly fenceError: string | undefined;
}

function decodeStandby(document: unknown): Standby {
  const { metadata, spec, status = {} } = Object(document);
  const { clusterId, restore = {}, conditions = [], blocked = [] } = status;
  const [ready, progressing, degraded, stalled] = [
    "Ready",
    "Progressing",
    "Degraded",
    "Stalled",
  ].map((type) => Object(conditions.find((one: unknown) => Object(one).type === type)));
  const archive = spec?.bootstrap?.restore?.archive;
  return {
    ...{ clusterId, follows: archive?.follow === true },
    isForced: [archive?.promote, metadata.annotations?.[ANNOTATION]].includes("Forced"),
    acceptsLoss: metadata.annotations?.[ACCEPT_LOSS] === "true",
    isCurrent: status.observedGeneration === metadata.generation,
    isReady: ready.status === "True",
    // Release 0.1.0's operator has only the reason, which names the worst problem.
    isDemoted: status.demoted === true || ["Demoted", "Replaced"].includes(degraded.reason),
    blocked,
    progress: ready.message,
    obstacle: blocked.includes("RestoreBlocked") ? progressing.message : undefined,
    stall: stalled.status === "True" ? stalled.message : undefined,
    lostSecondsMax: restore.lostSecondsMax,
    fenceError: restore.fenceError,
  };
}

interface Promotion {
  readonly session: Session;
  readonly kubectl: Kubectl;
  readonly name: string;
  readonly deadlineMs: number;
}

/** Polls the standby's KVCluster until `isDone` accepts its status. Null at the deadline. */
async function awaitStatus(
  { kubectl, name, deadlineMs }: Promotion,
  isDone: (standby: Standby) => boolean | Promise<boolean>,
): Promise<Standby | null> {
  for (; ; await pause(POLL_MS)) {
    const document = await unlessUnreachable(kubectl.get(RESOURCE, name));
    const standby = document === null ? null : decodeStandby(document);
    if (standby?.isCurrent && (await isDone(standby))) return standby;
    if (performance.now() + POLL_MS >= deadlineMs) return null;
  }
}

function overrides(wish: Pick<Standby, "isForced" | "acceptsLoss">, { blocked }: Standby): boolean {
  return (
    (wish.isForced && blocked.includes("NeedsForce")) ||
    (wish.acceptsLoss && blocked.includes("NeedsAcceptLoss"))
  );
}

function notStandby(name: string): Error {
  return new Error(`${name} isn't a standby. To undo a demotion: kubectl kv demote ${name} --undo`);
}

/** Annotates the standby. Throws if the operator reports that it can't succeed. */
async function requestPromotion(promotion: Promotion, flags: PromoteFlags): Promise<void> {
  const { session, kubectl, name } = promotion;
  const standby = await awaitStatus(promotion, () => true);
  if (standby === null) {
    throw new Error(
      `the operator hasn't reported on ${name}, so nothing was changed. Is it running?`,
    );
  }
  if (standby.clusterId !== undefined) return;
  const wish = { isForced: flags.force === true, acceptsLoss: flags.acceptLoss === true };
  if (standby.obstacle !== undefined && !overrides(wish, standby)) {
    throw new Error(`${name} can't be promoted, and nothing was changed: ${standby.obstacle}`);
  }
  if (flags.force === true && flags.yes !== true) {
    await session.requireConfirmation(`Promote ${name}, and lose the writes that aren't archived?`);
  }
  const mode = flags.force === true || standby.isForced ? "Forced" : "Planned";
  const annotations = { [ANNOTATION]: mode, ...(wish.acceptsLoss && { [ACCEPT_LOSS]: "true" }) };
  await kubectl.patch(RESOURCE, name, { metadata: { annotations } });
}

/**
 * Waits for the promotion.
 * @returns null at the deadline
 * @throws Error if waiting can't help
 */
function awaitPromotion(promotion: Promotion): Promise<Standby | null> {
  const { session, name } = promotion;
  let shown = "";
  return awaitStatus(promotion, async (standby) => {
    const { clusterId, lostSecondsMax, obstacle = standby.stall, progress = shown } = standby;
    if (clusterId !== undefined && lostSecondsMax === undefined) throw notStandby(name);
    // After a promotion is forced, ignore leftover errors that block only an unforced one.
    if (obstacle !== undefined && !overrides(standby, standby)) {
      const next = "The operator continues it once that is resolved";
      throw new Error(`the promotion of ${name} can't continue: ${obstacle}\n${next}`);
    }
    if (clusterId !== undefined && standby.isReady) return true;
    if (progress !== shown && !session.wantsDocuments) await session.note(progress);
    shown = progress;
    return false;
  });
}

function describeLoss({ lostSecondsMax, fenceError }: Standby): string {
  const loss =
    lostSecondsMax === 0
      ? "No write was lost"
      : `Writes of at most ${lostSecondsMax} s are lost. Stop the old primary`;
  if (fenceError === undefined) return loss;
  const risk = "so nothing keeps the old primary from accepting writes";
  return `${loss}\nThe promotion isn't recorded in the archive, ${risk}: ${fenceError}`;
}

async function promote(
  session: Session,
  [named = ""]: readonly string[],
  flags: PromoteFlags,
): Promise<void> {
  const waitMs = parseDuration(flags.wait, "--wait") * 1_000;
  const { cluster, kubectl } = await findCluster(named, session.flags, session.streams);
  const name = cluster.store;
  const promotion = { session, kubectl, name, deadlineMs: performance.now() + waitMs };
  const before = decodeStandby(await kubectl.get(RESOURCE, name));
  // A promoted store may have lost `follow` already, as its manifest no longer needs it.
  if (!before.follows && before.lostSecondsMax === undefined) throw notStandby(name);
  // If the standby is already promoted, skips the request and only waits for the result.
  if (before.clusterId === undefined) await requestPromotion(promotion, flags);
  const after = await awaitPromotion({ ...promotion, deadlineMs: performance.now() + waitMs });
  if (after === null) {
    throw new Error(
      `${name} isn't Ready after ${flags.wait}. The operator continues the promotion`,
    );
  }
  if (after.isDemoted) {
    const advice =
      "To switch back to it, make it a standby (docs/operations/archive-kubernetes.md)";
    throw new Error(`${name} was promoted, but is now demoted and read-only. ${advice}`);
  }
  const { clusterId, lostSecondsMax, fenceError } = after;
  const done = before.clusterId === undefined ? `promoted ${name}` : `${name} was already promoted`;
  await session.print({ clusterId, lostSecondsMax, fenceError }, `${done}. ${describeLoss(after)}`);
}

async function demoteOrUndo(
  session: Session,
  words: readonly string[],
  flags: { readonly undo?: boolean; readonly force?: boolean; readonly yes?: boolean },
): Promise<void> {
  if (flags.force === true && flags.undo !== true) throw new UsageError("--force needs --undo");
  await (flags.undo === true ? undoDemotion(session, flags) : demote(session, words, flags));
}

export function addSwitchCommands(program: Command, { streams }: PluginParts): void {
  program
    .command("demote")
    .description("make the store read-only, so that a standby can take over without loss")
    .summary("make the store read-only")
    .option("--undo", "accept writes again")
    .option("--force", "with --undo: don't check the archive; a standby may then take over, too")
    .option("--yes", "don't ask for confirmation")
    .action(actionOf(streams, demoteOrUndo));
  program
    .command("promote")
    .description("start the nodes of a standby, once its primary is demoted")
    .summary("promote a standby")
    .option("--force", "don't wait for the demotion; the last writes may be lost")
    .option("--accept-loss", "also drop archived writes that can't be restored on all shards")
    .option("--yes", "don't ask for confirmation")
    .option("--wait <time>", "how long to wait until it is Ready: 90s, 15m", "30m")
    .action(actionOf(streams, promote));
}
