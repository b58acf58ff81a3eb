/**
 * What the shards have committed: each change of a key, and the life of each lease. Responses are
 * checked against it. It also checks when each client's write was appended to a log.
 */
import type { EventQueue } from "../../../bench/scale/event-queue.ts";
import {
  allPuts,
  type Command,
  decodeOwner,
  type KvRecord,
  toBound,
} from "../../../node/src/kv/index.ts";
import { assertProperty } from "../checks/violation.test-kit.ts";
import type { Change } from "../sharding/serial-history.test-kit.ts";
import type { ModelOracle } from "../sharding/shard-model.test-kit.ts";
import type { AuditedCall } from "./audit.test-kit.ts";
import { PROPERTIES } from "./scenario.test-kit.ts";
import type { User } from "./users.test-kit.ts";
import { TAG_BYTES, writeOfValue } from "./values.test-kit.ts";

export interface CommittedChange extends Change {
  readonly sub: number;
  readonly atUs: number;
}

/** A call that may append commands. `Call` documents the fields. */
interface Sender extends AuditedCall {
  readonly options: { readonly name: string };
  readonly startedUs: number;
  readonly deadlineUs: number;
  readonly endedUs: number;
  readonly mayHaveWritten: boolean;
}

/** One grant of a lease. */
export interface LeaseLife {
  readonly id: bigint;
  readonly ttlMs: number;
  readonly creator: Sender;
  readonly grantedUs: number;
  endedUs: number;
  hasExpired: boolean;
}

/** Deadlines and the log's timestamps are rounded to milliseconds, at each of up to two hops. */
const ROUNDING_US = 3000;

/** Converts a stored record to what a user must see. */
export function seenBy(user: User, key: string, record: KvRecord): KvRecord {
  return {
    ...record,
    lease: user.swapLease(record.lease),
    value: record.value.subarray(key.length + 1, -TAG_BYTES),
  };
}

export class Commits implements ModelOracle {
  /** The highest revision that any shard has committed. */
  revision = 1;
  compactRevision = 0;
  readonly leases: LeaseLife[] = [];
  /** The lease whose end has taken each such revision. */
  readonly leaseEnds: Map<number, LeaseLife> = new Map();
  readonly #queue: EventQueue;
  /** The changes of each key, oldest first. */
  readonly #versions = new Map<string, CommittedChange[]>();
  readonly #senders = new Map<string, Sender[]>();
  /** The tag of each attempt to write to several shards. */
  readonly #attempts = new Map<number, string | undefined>();
  #command: Command | null = null;

  constructor(queue: EventQueue) {
    this.#queue = queue;
  }

  /** Notes that a call may append the commands with this tag. See `#tagOf`. */
  expect(tag: string, call: Sender): void {
    this.#senders.set(tag, [...this.sendersOf(tag), call]);
  }

  sendersOf(tag: string | undefined): readonly Sender[] {
    return this.#senders.get(tag ?? "") ?? [];
  }

  /** Called before a committed command is applied to its shard's model. */
  committing(command: Command, appendedUs: number): void {
    if ("command" in command) {
      this.committing(command.command, appendedUs);
      return;
    }
    this.#command = command;
    const senders = this.sendersOf(this.#tagOf(command));
    const isTimely = senders.some((call) => appendedUs <= call.deadlineUs + ROUNDING_US);
    assertProperty(
      isTimely || senders.length === 0,
      PROPERTIES.lateWrite,
      () => `${command.type} at ${appendedUs / 1000} ms, for ${senders.at(-1)}`,
    );
  }

  changed(_shard: number, change: Omit<CommittedChange, "atUs">): void {
    const versions = [...this.versionsOf(change.key), { ...change, atUs: this.#queue.nowUs }];
    this.#versions.set(
      change.key,
      versions.sort((one, other) => one.revision - other.revision),
    );
  }

  granted(id: bigint): void {
    const command = this.#command as Extract<Command, { type: "grantLease" }>;
    const creator = this.sendersOf(this.#tagOf(command))[0] as Sender;
    const grantedUs = this.#queue.nowUs;
    this.leases.push({
      id,
      ttlMs: command.ttlMs,
      creator,
      grantedUs,
      endedUs: Infinity,
      hasExpired: false,
    });
  }

  ended(id: bigint, revision: number, takesRevision: boolean): void {
    const life = this.leases.findLast((one) => one.id === id) as LeaseLife;
    life.endedUs = this.#queue.nowUs;
    life.hasExpired = this.#command?.type === "expireLease";
    if (takesRevision) this.leaseEnds.set(revision, life);
  }

  /** Returns the grants of a lease that existed at some time between two moments. */
  livesOf(
    id: bigint,
    { startedUs, endedUs }: Pick<Sender, "startedUs" | "endedUs">,
  ): readonly LeaseLife[] {
    return this.leases.filter(
      (one) => one.id === id && one.grantedUs <= endedUs && startedUs <= one.endedUs,
    );
  }

  versionsOf(key: string): readonly CommittedChange[] {
    return this.#versions.get(key) ?? [];
  }

  /** Returns the changes under a prefix, in the order of their events. */
  changesOf(prefix: string): readonly CommittedChange[] {
    const orderOf = ({ revision, sub }: CommittedChange) =>
      this.leaseEnds.has(revision) ? 0 : sub;
    return this.#keysOf(prefix)
      .flatMap((key) => this.versionsOf(key))
      .sort((one, other) => one.revision - other.revision || orderOf(one) - orderOf(other));
  }

  /** Returns the keys under a prefix at a revision, in order, as a user must see them. */
  stateAt(revision: number, user: User, prefix = ""): Map<string, KvRecord> {
    const state = new Map<string, KvRecord>();
    for (const key of this.#keysOf(user.namespace + prefix)) {
      const record = this.versionsOf(key).findLast((one) => one.revision <= revision)?.record;
      if (record) state.set(key.slice(user.namespace.length), seenBy(user, key, record));
    }
    return state;
  }

  #keysOf(prefix: string): readonly string[] {
    return [...this.#versions.keys()].filter((key) => key.startsWith(prefix)).sort();
  }

  /** Returns what connects a command with its calls. Nothing does for locks and for cleanup. */
  #tagOf(command: Command): string | undefined {
    const tagOfPuts = (writes: readonly { type: string; value?: Uint8Array }[]) =>
      writeOfValue(writes.find(({ type }) => type === "put")?.value);
    switch (command.type) {
      case "put":
        return tagOfPuts([command]);
      case "batch":
        return tagOfPuts(command.operations);
      case "transaction":
        return tagOfPuts(allPuts(command));
      case "delete":
        return `delete ${toBound(command.key)}`;
      case "deleteRange":
        return `delete ${toBound(command.start)}`;
      case "grantLease":
        return decodeOwner(command.owner).name.split(" at ")[1];
      case "revokeLease":
        return `revoke ${command.lease}`;
      case "shard": {
        if (command.step.type === "revoke") return `revoke ${command.step.lease}`;
        if (!("part" in command.step)) return undefined;
        const { type, id, part } = command.step;
        const tag = this.#attempts.get(id) ?? tagOfPuts(part.writes.map(({ write }) => write));
        this.#attempts.set(id, tag);
        return type === "commit" ? tag : undefined;
      }
      default:
        return undefined;
    }
  }
}
