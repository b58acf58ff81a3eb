/** Runs on a shard's leader, and executes that shard's steps in moving keys between shards. */
import {
  type CommandResult,
  type ImportedChange,
  type Incoming,
  NO_LEASE,
  toRevision,
} from "../../kv/index.ts";
import { sleep } from "../../replica/index.ts";
import { updateMap } from "../admin.ts";
import type { ShardsOptions } from "../ports.ts";
import { freezeMsOf } from "../ports.ts";
import { prefixesOf } from "../routing/leases.ts";
import { stateOf, type Topology } from "../routing/topology.ts";
import { BACKGROUND_MS, CLOCK_MS, TICK_MS } from "../tasks.ts";
import { type Facts, nextOwnStep, nextTargetAction } from "./plan.ts";

/** How many times a range move may double its time limit for blocking writes, after timeouts. */
const FREEZE_DOUBLINGS_MAX = 3;
/** If a range move blocked writes too long, it waits this multiple of that limit to retry. */
const THAWED_FACTOR = 4;
/** How long a shard remembers a range that it gave away after that history was compacted. */
const FORGET_MS = 120_000;

/** Moves key ranges between shards. Each method takes one step, and reports if it did anything. */
export class Mover {
  readonly #options: ShardsOptions;
  readonly #topology: Topology;
  readonly #freezeMs: number;
  /** The revision at which a range move blocked this shard's writes, and when that was seen. */
  #frozen = { revision: 0, seenMs: 0 };
  /** On the shard that receives a range: when this node last asked the source to pause writes. */
  #lastFreeze = { move: 0, atMs: 0 };
  /** How often the current range move has blocked writes, and the revision at which it last did. */
  #freezes = { move: 0, count: 0, revision: 0 };
  #compaction = { revision: 0, seenMs: 0, forgotten: 0 };

  constructor(options: ShardsOptions, topology: Topology) {
    this.#options = options;
    this.#topology = topology;
    this.#freezeMs = freezeMsOf(options);
  }

  async stepAsTarget(): Promise<boolean> {
    const { shards } = this.#topology;
    const nowMs = this.#options.runtime.monotonicMs();
    const facts = this.#facts();
    const isFirst = this.#lastFreeze.move !== facts.own.begun;
    const thawedMs = THAWED_FACTOR * this.#freezeLimitMs(facts);
    const mayFreeze = isFirst || nowMs - this.#lastFreeze.atMs > thawedMs;
    const action = nextTargetAction({ ...facts, mayFreeze });
    if (action === null) return false;
    if (action.type === "copy") return await this.#copy(action.incoming);
    if (action.step.type === "freeze") this.#lastFreeze = { move: facts.own.begun, atMs: nowMs };
    return hasSucceeded(await shards[action.shard]?.step(action.step));
  }

  async stepOwn(): Promise<boolean> {
    const { runtime } = this.#options;
    const { own } = this.#topology;
    const nowMs = runtime.monotonicMs();
    const facts = this.#facts();
    const revision = facts.own.frozen?.revision ?? 0;
    if (revision !== this.#frozen.revision) this.#frozen = { revision, seenMs: nowMs };
    if (nowMs - this.#compaction.seenMs > FORGET_MS) {
      const forgotten = this.#compaction.revision;
      this.#compaction = { revision: own.position.compactRevision, seenMs: nowMs, forgotten };
    }
    const step = nextOwnStep({
      ...facts,
      isFreezeOverdue: nowMs - this.#frozen.seenMs > this.#freezeLimitMs(facts),
      forgottenRevision: this.#compaction.forgotten,
      // Use a time a minute ago, so whatever looks expired here is also expired when applied.
      nowMs: runtime.wallMs() - 60_000,
    });
    if (step === null) return false;
    const result = await own.step(step);
    if (step.type === "purge") await this.#restAfter(nowMs);
    return hasSucceeded(result);
  }

  /** Compacts this shard's history as far as any other shard has. */
  async followCompaction(): Promise<boolean> {
    const topology = this.#topology;
    const { own, shards } = topology;
    const revision = toRevision(
      Math.max(...shards.map(({ position }) => position.compactRevision)),
    );
    if (own.position.compactRevision < revision) {
      const command = { type: "compact", revision } as const;
      await own.call("propose", { command, writer: null }, topology.deadline(BACKGROUND_MS));
    }
    await sleep(this.#options.runtime, CLOCK_MS);
    return false;
  }

  /** Returns how long a range move may block writes, given how often it has already done so. */
  #freezeLimitMs({ map: { move }, states }: Facts): number {
    if (move === null) return this.#freezeMs;
    if (move.id !== this.#freezes.move) this.#freezes = { move: move.id, count: 0, revision: 0 };
    const revision = states[move.from]?.frozen?.revision ?? 0;
    if (revision > this.#freezes.revision)
      this.#freezes = { move: move.id, count: this.#freezes.count + 1, revision };
    const doublings = Math.min(FREEZE_DOUBLINGS_MAX, Math.max(0, this.#freezes.count - 1));
    return this.#freezeMs * 2 ** doublings;
  }

  #facts(): Facts {
    const { map, own, shards } = this.#topology;
    return { map, own: stateOf(own), states: shards.map(stateOf) };
  }

  async #copy({ move, cursor, steps }: Incoming): Promise<boolean> {
    const { runtime, keys } = this.#options;
    const { own, shards } = this.#topology;
    const source = shards[move.from];
    if (source === undefined) return false;
    if (own.links.some(({ report }) => report?.freeBytes === 0)) {
      return await this.#cancel(move.id, `shard ${move.to} ran out of disk space`);
    }
    const startedMs = runtime.monotonicMs();
    const deadline = this.#topology.deadline(BACKGROUND_MS);
    const batch = await source.call("readBatch", { range: move, cursor }, deadline);
    if (batch === null) return await this.#cancel(move.id, "a compaction overtook the copy");
    const changes = batch.changes.map((change) => {
      const value = change.version === 0 ? null : keys.reseal(change.key, change.value);
      return value === null ? change : { ...change, value };
    });
    if (!(await this.#host(changes))) return false;
    const result = await own.step({
      type: "copy",
      move: move.id,
      steps,
      batch: { ...batch, changes },
    });
    if (batch.cursor.key > cursor.key && batch.cursor.key < move.end)
      await this.#restAfter(startedMs);
    else if (cursor.isCaughtUp && stateOf(source).frozen === null) await sleep(runtime, TICK_MS);
    return hasSucceeded(result);
  }

  /** Makes this shard a host of the copied keys' leases, so that it learns when they end. */
  async #host(changes: readonly ImportedChange[]): Promise<boolean> {
    const { own, home } = this.#topology;
    const prefixes = prefixesOf(changes.filter(({ lease }) => lease !== NO_LEASE));
    if (own === home || prefixes.size === 0) return true;
    const leases = Array.from(prefixes, ([lease, prefix]) => ({ lease, prefix }));
    return hasSucceeded(await home.step({ type: "attach", shard: own.number, leases }));
  }

  async #cancel(move: number, cancelReason: string): Promise<boolean> {
    const deadline = this.#topology.deadline(BACKGROUND_MS);
    await updateMap(this.#topology, deadline, (map) =>
      map.move?.id === move ? { cancelReason } : null,
    );
    return false;
  }

  /** Sleeps as long as the last bulk step took, so a range move uses at most half the time. */
  #restAfter(startedMs: number): Promise<void> {
    const { runtime } = this.#options;
    return sleep(runtime, Math.min(this.#freezeMs, runtime.monotonicMs() - startedMs));
  }
}

function hasSucceeded(result: CommandResult | undefined): boolean {
  return result !== undefined && result.type !== "failed";
}
