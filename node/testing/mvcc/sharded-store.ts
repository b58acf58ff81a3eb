/** The state machines of a sharded store, without Raft. The test decides when each step runs. */
import assert from "node:assert/strict";
import {
  type Command,
  type CommandResult,
  type Interval,
  LAST,
  type Move,
  type Part,
  type Reservation,
  type ShardStep,
  toRevision,
} from "../../src/kv/index.ts";
import { ShardMachine } from "./shard-machine.ts";
import { bytes } from "./state.ts";

export const NO_SIZE = { keys: 0, bytes: 0 } as const;

/** Returns a result's error code, or its type if it has none. */
export function outcomeOf(result: CommandResult): string {
  return result.type === "failed" ? result.code : result.type;
}

/** Returns a part that puts these keys, with each key as its value. */
export function partOf(keys: readonly string[], fields: Partial<Part> = {}): Part {
  const writes = keys.map(bytes).map((key, sub) => ({
    sub,
    write: { type: "put", key, value: key, returnsPrevious: false } as const,
  }));
  return { keysMax: 1000, bytesMax: 2 ** 20, guards: [], writes, ...fields };
}

/** Returns a part that creates a key only if it's missing, and so locks it against all writes. */
export function creating(key: string): Part {
  const range = { start: bytes(key), end: null };
  const comparison = { range, target: "version", operator: "=", operand: 0 } as const;
  return partOf([key], { guards: [{ comparison, holds: true }] });
}

export class ShardedStore {
  readonly shards: readonly ShardMachine[];
  readonly home: ShardMachine;

  /** @param cuts the first key of each shard after shard 0, in order */
  constructor(...cuts: readonly string[]) {
    const length = cuts.length + 1;
    this.shards = Array.from({ length }, (_, shard) => new ShardMachine(shard, length));
    this.home = this.shard(0);
    for (const [at, start] of cuts.entries()) {
      const move = this.beginMove({ start, end: cuts[at + 1] ?? LAST }, 0, at + 1);
      assert.equal(
        this.write(0, { type: "shard", step: { type: "freeze", move } }).type,
        "settings",
      );
      assert.equal(this.handOver(move).type, "settings");
      this.deliver(at + 1);
      this.home.step({ type: "purge", move: move.id });
    }
  }

  shard(number: number): ShardMachine {
    return this.shards[number] ?? assert.fail(`there's no shard ${number}`);
  }

  /** Adds a move to the shard map, and begins it on its target. */
  beginMove(range: Interval, from: number, to: number): Move {
    const id = this.home.state.map.version + 1;
    const move: Move = { ...range, id, from, to, reason: "manual", size: NO_SIZE, startedAtMs: 0 };
    this.home.step({
      type: "configure",
      shard: 0,
      map: { ...this.home.state.map, version: id, move },
    });
    assert.equal(this.shard(to).step({ type: "begin", move }).type, "settings");
    return move;
  }

  /** Tries to commit a move whose range is frozen. */
  handOver(move: Move): CommandResult {
    const frozenAt = this.shard(move.from).state.frozen?.revision ?? 0;
    return this.home.step({ type: "handover", move, frozenAt, size: NO_SIZE });
  }

  reserve(shard: number, fields: Partial<Reservation> = {}): CommandResult {
    const { term, revision: applied } = this.shard(shard);
    const reservation = { shard, term, count: 1, applied, watermark: 0, replacesTerm: 0 };
    return this.home.step({ type: "reserve", ...reservation, ...fields });
  }

  /** Applies the decisions that wait for a shard, and returns their results. */
  deliver(number: number): readonly CommandResult[] {
    const shard = this.shard(number);
    return this.home.reader
      .decisions(number, shard.revision, 1000)
      .map(({ decision: step, ...stamp }) => shard.stamp({ type: "shard", step }, stamp));
  }

  /** Applies a command to one shard at the store's next revision. */
  write(shard: number, command: Command): CommandResult {
    if (shard === 0) return this.home.apply(command);
    const { revision } = this.reserve(shard);
    this.deliver(shard);
    return this.shard(shard).stamp(command, { revision });
  }

  prepare(shard: number, id: number, part: Part): CommandResult {
    const snapshot = this.home.revision;
    return this.shard(shard).step({ type: "prepare", id, snapshot, holdMs: 500, part });
  }

  /** Tries to commit a batch, with the leases that its prepared parts use. */
  commit(id: number, fields: Partial<Extract<ShardStep, { type: "commit" }>> = {}): CommandResult {
    const parts = this.shards.map(({ reader }) => reader.preparedPart(id));
    return this.home.step({
      type: "commit",
      id,
      snapshot: this.home.revision,
      shards: parts.flatMap((part, shard) => (part === undefined ? [] : shard)),
      leases: parts.flatMap((part) => part?.leases ?? []),
      part: partOf([]),
      result: { type: "batch", revision: toRevision(0), puts: 1, deletes: 0 },
      ...fields,
    });
  }

  /** Grants a lease, and lets some shards attach keys to it. */
  grant(lease: bigint, ...hosts: readonly number[]): void {
    this.home.apply({ type: "grantLease", lease, ttlMs: 1000, owner: "", leasesMax: 100 });
    for (const shard of hosts) {
      this.home.step({ type: "attach", shard, leases: [{ lease, prefix: "" }] });
      this.deliver(shard);
    }
  }

  /** Returns the revision at which a shard's copy of a key was last written, or 0 without one. */
  modRevision(shard: number, key: string): number {
    return this.shard(shard).reader.getMany([bytes(key)])[0]?.modRevision ?? 0;
  }
}
