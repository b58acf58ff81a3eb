/**
 * A batch or range delete with `atomic=false`. Each shard applies all of its part in one log entry.
 * No partition has two owners, so each one changes atomically.
 */
import {
  acceptsWrites,
  type Command,
  type CommandResult,
  type DeleteOperation,
  fromBound,
  hasDuplicateKey,
  type Interval,
  keyInterval,
  type PutOperation,
  toBound,
  toInterval,
  toRevision,
} from "../../kv/index.ts";
import { codeOf, type Deadline, ReplicaError } from "../../replica/index.ts";
import type { ShardClient } from "../rpc/shard-client.ts";
import { stateOf, type Topology } from "./topology.ts";

type Splittable = Extract<Command, { readonly type: "batch" | "deleteRange" }>;
type Failed = Extract<CommandResult, { readonly type: "failed" }>;

/** One operation of a batch, or a piece of the range to delete. */
interface Item extends Interval {
  readonly operation?: PutOperation | DeleteOperation;
}

export interface SplitOptions {
  readonly topology: Topology;
  readonly deadline: Deadline;
  /** Proposes one shard's part of a write. Null means it had no effect and must be rerouted. */
  readonly propose: (shard: ShardClient, command: Command) => Promise<CommandResult | null>;
}

export class SplitWrite {
  readonly #command: Splittable;
  readonly #options: SplitOptions;
  readonly #total = { revision: 0, puts: 0, deletes: 0 };
  readonly #errors: unknown[] = [];
  #failed: Failed | null = null;

  constructor(command: Splittable, options: SplitOptions) {
    this.#command = command;
    this.#options = options;
  }

  /**
   * Executes each shard's part of a write, and returns a result with their highest revision.
   * @throws ReplicaError OUTCOME_UNKNOWN for any failure after a part has changed something
   */
  async run(): Promise<CommandResult> {
    const command = this.#command;
    if (command.type === "batch" && hasDuplicateKey(command.operations)) {
      const revision = toRevision(this.#options.topology.revision);
      return { type: "failed", code: "DUPLICATE_KEY", revision, current: toRevision(0) };
    }
    await this.#applyAll().catch((error: unknown) => this.#errors.push(error));
    if (this.#hasFailed) return this.#failure();
    const revision = toRevision(this.#total.revision || this.#options.topology.revision);
    return command.type === "batch"
      ? { type: "batch", ...this.#total, revision }
      : { type: "deleted", revision, count: this.#total.deletes };
  }

  get #hasFailed(): boolean {
    return this.#failed !== null || this.#errors.length > 0;
  }

  async #applyAll(): Promise<void> {
    const { topology, deadline } = this.#options;
    for (let items = itemsOf(this.#command); ; ) {
      const parts = byOwner(topology, items);
      if (typeof parts !== "string") {
        const left = Array.from(parts, ([shard, part]) => this.#apply(shard, part));
        items = (await Promise.all(left)).flat();
      }
      const key = typeof parts === "string" ? parts : items[0]?.start;
      if (key === undefined || this.#hasFailed) return;
      await topology.awaitOwner(key, deadline);
    }
  }

  /** Writes one shard's part of a non-atomic write. Returns the operations to route again. */
  async #apply(shard: ShardClient, part: readonly Item[]): Promise<readonly Item[]> {
    try {
      const result = await this.#options.propose(shard, commandFor(this.#command, part));
      if (result === null) return part;
      if (result.type === "failed") this.#failed ??= result;
      else this.#count(result);
    } catch (error) {
      this.#errors.push(error);
    }
    return [];
  }

  #count(result: CommandResult): void {
    const total = this.#total;
    total.revision = Math.max(total.revision, result.revision);
    if (result.type === "transaction") total.deletes += result.changes;
    if (result.type !== "batch") return;
    total.puts += result.puts;
    total.deletes += result.deletes;
  }

  /** Picks the error of a multi-shard write. It must be OUTCOME_UNKNOWN if any data changed. */
  #failure(): Failed {
    const isUncertain = (error: unknown): boolean =>
      !(error instanceof ReplicaError) || error.code === "OUTCOME_UNKNOWN";
    const error = this.#errors.find(isUncertain) ?? this.#errors[0];
    const changes = this.#total.puts + this.#total.deletes;
    // An error without a code is a bug, which must reach the log.
    const code = error === undefined ? this.#failed?.code : codeOf(error);
    if (changes > 0 && code !== "") {
      const why = error instanceof ReplicaError ? `${code} (${error.message})` : code;
      const done = `the request was partly applied (changed keys: at least ${changes})`;
      throw new ReplicaError("OUTCOME_UNKNOWN", `${done}; another part failed with ${why}`);
    }
    // Drop the promise of one shard's eventual outcome, which isn't that of the whole write.
    if (error instanceof ReplicaError) error.late = null;
    if (error !== undefined || this.#failed === null) throw error;
    return this.#failed;
  }
}

function itemsOf(command: Splittable): readonly Item[] {
  return command.type === "batch"
    ? command.operations.map((operation) => ({ ...keyInterval(toBound(operation.key)), operation }))
    : [toInterval(command)];
}

/** Groups a write's operations by shard, or returns a key that no shard can write right now. */
function byOwner(
  topology: Topology,
  items: readonly Item[],
): ReadonlyMap<ShardClient, readonly Item[]> | string {
  const parts = new Map<ShardClient, Item[]>();
  for (const item of items) {
    const pieces = topology.route(item);
    if (typeof pieces === "string") return pieces;
    for (const { shard, start, end } of pieces) {
      if (shard.isDown) throw shard.unavailable();
      if (!acceptsWrites(stateOf(shard), { start, end })) return start;
      const part = parts.get(shard) ?? [];
      part.push({ ...item, start, end });
      parts.set(shard, part);
    }
  }
  return parts;
}

function commandFor(whole: Splittable, part: readonly Item[]): Command {
  if (whole.type === "batch") {
    return { ...whole, operations: part.flatMap(({ operation }) => operation ?? []) };
  }
  // Delete all of one shard's pieces of the range in a single transaction.
  const success = part.map(({ start, end }) => {
    const range = { start: fromBound(start), end: fromBound(end) };
    return { type: "delete", range, returnsPrevious: false } as const;
  });
  const { keysMax, bytesMax } = whole;
  return { type: "transaction", comparisons: [], success, failure: [], keysMax, bytesMax };
}
