/** `kv shards`: shows where the keys are, and moves them. */

import type {
  KeyBounds,
  KVStoreClient,
  MoveRequest,
  MoveStatus,
  ShardAddress,
  ShardsResponse,
  ShardUsage,
} from "@kvcluster/client";
import {
  copiedShare,
  describeHotspot,
  describeLoss,
  describeMove,
  describePhase,
  describeRange,
  formatBytes,
} from "@kvcluster/client/health";
import { KVClientError, pause, UnknownOutcomeError } from "@kvcluster/client/internal";
import { prefixEnd } from "@kvcluster/protocol";
import { UsageError } from "../exit-codes.ts";
import { lostRanges, spanOf } from "../key-ranges.ts";
import { drawProgress, drawsProgress, withBar } from "../output/progress.ts";
import { cut } from "../output/table.ts";
import { createClient, type Session } from "../session.ts";
import { assertNamed, parseMs, parseShard } from "../settings.ts";
import { widthOf } from "../streams.ts";

const POLL_MS = 300;
/** How long `move` keeps trying while no node responds. */
const OUTAGE_MS_MAX = 120_000;
const USAGE_HEAD = ["KEYS", "SIZE", "REQ/S"];
const UNKNOWN_USAGE = ["-", "-", "-"];

interface ShardsFlags {
  readonly clear?: boolean;
  readonly yes?: boolean;
}

function usageCells({ keys, bytes, requestsPerSecond }: ShardUsage): readonly string[] {
  return [String(keys), formatBytes(bytes), String(requestsPerSecond)];
}

function describeHints(prefixes: readonly string[]): string {
  return `hints: ${prefixes.map((one) => JSON.stringify(one)).join(", ") || "none"}`;
}

function notesOf(status: ShardsResponse): readonly string[] {
  const { prefixes, requested, move, lastMove } = status;
  return [
    describeHints(prefixes),
    `balancer: ${status.balance ? "on" : "off"}`,
    ...status.shards.flatMap(({ number, dedicatedTo }) =>
      dedicatedTo ? [`shard ${number} is dedicated to ${JSON.stringify(dedicatedTo)}`] : [],
    ),
    requested && `requested: ${describeRange(requested)}, for shard ${requested.shard}`,
    move ? `moving: ${describeMove(move)}` : lastMove && `last move: ${describeMove(lastMove)}`,
    ...status.losses.map((loss) => `last recovery: ${describeLoss(loss)}`),
    ...status.hotspots.map((hotspot) => `${describeHotspot(hotspot)}.`),
  ].filter((line) => line !== null);
}

export async function list(session: Session): Promise<void> {
  const status = await session.withClient(({ admin }) => admin.shards());
  if (session.wantsDocuments) return await session.printDocument(status);
  const isSurveyed = status.version > 0;
  if (!isSurveyed) return await session.printLine("this store isn't sharded: see docs/sharding.md");
  const shards = status.shards.map((shard) => [
    String(shard.number),
    shard.available ? shard.phase : session.paint("red", shard.rolledBack ? "ROLLED BACK" : "DOWN"),
    shard.leader ?? "-",
    String(shard.members.length),
    ...(shard.available ? usageCells(shard) : UNKNOWN_USAGE),
    shard.available ? formatBytes(shard.freeBytes) : "-",
  ]);
  await session.printTable([
    ["SHARD", "STATE", "LEADER", "NODES", ...USAGE_HEAD, "FREE"],
    ...shards,
  ]);
  if (session.format === "value") return;
  const ranges = status.ranges.map((range) => [
    describeRange(range),
    String(range.shard),
    ...(status.shards[range.shard]?.available ? usageCells(range) : UNKNOWN_USAGE),
  ]);
  await session.printLine("");
  await session.printTable([["RANGE", "SHARD", ...USAGE_HEAD], ...ranges]);
  await session.printLine(`\n${notesOf(status).join("\n")}`);
}

export async function which(session: Session, [key = ""]: readonly string[]): Promise<void> {
  const location = await session.withClient(({ admin }) => admin.locate(key));
  await session.print(location, `shard ${location.shard}`, String(location.shard));
}

/** Shows the hints for the balancer, after replacing them if any are given. */
export async function hints(
  session: Session,
  given: readonly string[],
  { clear = false }: ShardsFlags,
): Promise<void> {
  if (clear && given.length > 0) throw new UsageError("give either prefixes or --clear");
  const { prefixes } = await session.withClient(({ admin }) =>
    clear || given.length > 0 ? admin.configureShards({ prefixes: [...given] }) : admin.shards(),
  );
  await session.print({ prefixes }, describeHints(prefixes), prefixes.join("\n"));
}

export async function cancel(session: Session): Promise<void> {
  const status = await session.withClient(({ admin }) => admin.cancelMove());
  const { move } = status;
  await session.print(status, move === null ? "no move is running now" : describeMove(move));
}

export async function clearLosses(session: Session): Promise<void> {
  const status = await session.withClient(({ admin }) =>
    admin.configureShards({ clearLosses: true }),
  );
  await session.print(status, "the last recovery's losses are no longer listed");
}

async function addressAt(session: Session, endpoints: string): Promise<ShardAddress> {
  await using client = await createClient({ ...session.clientOptions, endpoints });
  const { clusterId, members } = await client.cluster();
  return { clusterId, members: members.map(({ name, peerAddress }) => ({ name, peerAddress })) };
}

/** Replaces lost shards, after the user has seen which ranges are affected. */
export async function recover(
  session: Session,
  words: readonly string[],
  { yes = false }: ShardsFlags,
): Promise<void> {
  const replacements = new Map<number, ShardAddress>();
  for (const word of words) {
    const [, shard, url] = /^(\d+)=(.+)$/.exec(word) ?? [];
    if (shard === undefined || url === undefined)
      throw new UsageError(`expected a shard and a URL, like 2=http://host:5000, got "${word}"`);
    replacements.set(parseShard(shard), await addressAt(session, url));
  }
  const status = await session.withClient(({ admin }) => admin.shards());
  const lost = [...replacements.keys()];
  const unknown = lost.find((number) => number >= status.shards.length);
  if (unknown !== undefined) throw new UsageError(`the store has no shard ${unknown}`);
  const ranges = lostRanges(status, lost).map((range) => `  ${describeRange(range)}`);
  const effect = "These ranges keep only what the new clusters have, which may be nothing:";
  await session.note(ranges.length > 0 ? [effect, ...ranges].join("\n") : "No range is affected.");
  await session.note(
    "Each shard keeps its newest data, so a transaction over several shards may be kept in part.\n" +
      "To keep transactions whole, and lose all shards' later writes, restore the whole store.",
  );
  if (!yes) await session.requireConfirmation(`Replace shard ${lost.join(", ")}?`);
  const shards = status.shards.map(
    ({ number, clusterId, members }) => replacements.get(number) ?? { clusterId, members },
  );
  const { losses } = await session.withClient(({ admin }) => admin.recoverShards({ shards }));
  const lines = [`replaced shard ${lost.join(", ")}`, ...losses.map(describeLoss)];
  await session.print({ losses }, lines.join("\n"));
}

/** Infers whether a range move is running, done or canceled from which shards own its keys. */
function outcomeOf(status: ShardsResponse, goal: MoveRequest): "running" | "arrived" | "canceled" {
  const prefix = Buffer.from(goal.prefix);
  const [start, end] = [prefix.toString("hex"), Buffer.from(prefixEnd(prefix)).toString("hex")];
  const overlaps = (one: KeyBounds): boolean => spanOf(one).start < end && start < spanOf(one).end;
  const encloses = (one: KeyBounds): boolean =>
    spanOf(one).start <= start && end <= spanOf(one).end;
  const { requested, move, shards } = status;
  if (requested?.shard === goal.shard && overlaps(requested)) return "running";
  if (move?.to === goal.shard && overlaps(move)) return "running";
  // Check who owns the keys using only available shards, whose range lists are current.
  const ranges = status.ranges.filter((one) => overlaps(one) && shards[one.shard]?.available);
  if (ranges.some((one) => one.shard === goal.shard && encloses(one))) return "arrived";
  return ranges.some((one) => one.shard !== goal.shard) ? "canceled" : "running";
}

/** Waits for a requested move to end. The store drives the move, so any node can report it. */
class MoveWaiter {
  readonly #session: Session;
  readonly #goal: MoveRequest;
  readonly #stopped: AbortSignal;
  readonly #endsAtMs: number;
  #shownStep = "";

  constructor(session: Session, goal: MoveRequest) {
    const { timeout } = session.flags;
    const limitMs =
      timeout === undefined ? Number.POSITIVE_INFINITY : parseMs(timeout, "--timeout");
    this.#session = session;
    this.#goal = goal;
    this.#stopped = session.streams.shell?.stopped ?? new AbortController().signal;
    this.#endsAtMs = performance.now() + limitMs;
  }

  /**
   * Requests the move and waits until it ends.
   * @throws Error if the move was canceled
   */
  async run({ admin }: KVStoreClient): Promise<void> {
    const request = (): Promise<ShardsResponse> => admin.moveRange(this.#goal);
    let status = await request().catch((error: unknown) => {
      // If the outcome is unknown, retry: a duplicate request for the same move is harmless.
      if (error instanceof UnknownOutcomeError) return this.#poll(request);
      throw error;
    });
    const firstVersion = status.version;
    while (outcomeOf(status, this.#goal) === "running") {
      await this.#show(status);
      const next = await this.#poll(() => admin.shards());
      // Ignores an outdated shard map, such as from a restarted node that missed the range move.
      if (next.version >= status.version) status = next;
    }
    if (outcomeOf(status, this.#goal) === "arrived") return;
    const { lastMove } = status;
    const why = lastMove !== null && lastMove.id >= firstVersion ? lastMove.cancelReason : "";
    throw new Error(`the move was canceled${why && `: ${why}`}`);
  }

  async #poll(call: () => Promise<ShardsResponse>): Promise<ShardsResponse> {
    const endsAtMs = Math.min(this.#endsAtMs, performance.now() + OUTAGE_MS_MAX);
    let why = "the time limit has passed";
    while (performance.now() < endsAtMs) {
      await pause(POLL_MS, this.#stopped);
      try {
        return await call();
      } catch (error) {
        if (!(error instanceof KVClientError)) throw error;
        if (!(error.retryable || error instanceof UnknownOutcomeError)) throw error;
        why = error.message;
        await this.#showWaiting("a node to respond");
      }
    }
    throw new UnknownOutcomeError({ message: `${why}. The move may continue: see kv shards` });
  }

  async #show({ move, shards }: ShardsResponse): Promise<void> {
    const needed = move ? [0, move.from, move.to] : shards.map(({ number }) => number);
    const down = needed.find((number) => !shards[number]?.available);
    if (down !== undefined) await this.#showWaiting(`shard ${down}, which is unavailable`);
    else if (move?.reason === "manual") await this.#showMove(move);
    else if (move !== null) await this.#showWaiting("another move to end");
  }

  async #showMove(move: MoveStatus): Promise<void> {
    const share = copiedShare(move);
    const elapsedMs = share < 1 ? Date.now() - Date.parse(move.startedAt) : 0;
    const text = drawsProgress(this.#session)
      ? withBar(describePhase(move), { share, elapsedMs })
      : describeMove(move);
    await this.#report(`${move.id} ${move.phase} ${Math.floor(share * 10)}`, text, move);
  }

  #showWaiting(what: string): Promise<void> {
    return this.#report(what, `waiting for ${what}`, { waitingFor: what });
  }

  /** Shows a range move's progress: in place on a terminal, or else as one line per step. */
  async #report(step: string, text: string, document: object): Promise<void> {
    const session = this.#session;
    if (drawsProgress(session)) {
      const width = widthOf(session.streams.stdout);
      await drawProgress(session, cut(text, width - 1));
    } else if (step !== this.#shownStep) {
      await session.note(session.wantsDocuments ? JSON.stringify(document) : text);
    }
    this.#shownStep = step;
  }
}

/** Requests a move, and shows its progress until it ends. */
export async function awaitMove(session: Session, goal: MoveRequest): Promise<void> {
  try {
    await session.withClient((client) => new MoveWaiter(session, goal).run(client));
  } finally {
    if (drawsProgress(session)) await drawProgress(session, "");
  }
}

export async function move(session: Session, words: readonly string[]): Promise<void> {
  const [prefix = "", shard = ""] = words;
  assertNamed("the prefix", prefix);
  const goal = { prefix, shard: parseShard(shard) };
  await awaitMove(session, goal);
  await session.print(goal, `${JSON.stringify(prefix)} is on shard ${goal.shard}`);
}
