/**
 * Checks serializability. It runs the clients' writes on the reference model of an unsharded store,
 * in the order of their revisions. That must give the same results and the same events.
 */
import { inspect, isDeepStrictEqual } from "node:util";
import {
  type Command,
  type CommandResult,
  type KvRecord,
  toBound,
  toRevision,
} from "../../../node/src/kv/index.ts";
import { toLogIndex, toTerm } from "../../../node/src/raft/index.ts";
import { ReferenceState } from "../../../node/testing/mvcc/reference-state.ts";
import { sameRecord } from "../checks/model.test-kit.ts";
import { assertProperty } from "../checks/violation.test-kit.ts";

export const SERIAL = {
  serial: "a write's result is that of an unsharded store",
  atomic: "a write's changes are whole, at one revision and in order",
} as const;

export interface Change {
  readonly key: string;
  readonly revision: number;
  readonly record: KvRecord | undefined;
}

/** A command that changed the store. */
interface Write {
  readonly command: Command;
  readonly revision: number;
  /** False for a lease's grant, and for the end of a lease that never had a key. */
  readonly takesRevision: boolean;
  /** Null if no client sees it. */
  readonly result: CommandResult | null;
}

/** A command that changed nothing. Its result must be right at some revision in [from, to]. */
interface Observation {
  readonly command: Command;
  readonly result: CommandResult;
  readonly from: number;
  readonly to: number;
}

/** The store's content at the revisions in [from, to]. */
interface Moment extends Pick<ReferenceState, "keys" | "leases"> {
  readonly from: number;
  to: number;
}

const ENTRY = { index: toLogIndex(1), term: toTerm(1) };

function isSameResult(one: CommandResult, other: CommandResult): boolean {
  return isDeepStrictEqual({ ...one, revision: 0 }, { ...other, revision: 0 });
}

function describe(command: Command): string {
  const readable = (name: string, value: unknown): unknown => {
    if (value instanceof Uint8Array) return name === "value" ? undefined : toBound(value);
    return typeof value === "bigint" ? String(value) : value;
  };
  return JSON.stringify(command, readable);
}

function explains({ keys, leases }: Moment, { command, result }: Observation): boolean {
  const state = new ReferenceState();
  for (const [key, record] of keys) state.keys.set(key, record);
  for (const [lease, index] of leases) state.leases.set(lease, index);
  return isSameResult(state.apply(command, ENTRY), result);
}

export class SerialHistory {
  readonly writes: Write[] = [];
  readonly observations: Observation[] = [];

  /** @param changes all changes that the shards have made, in the order of their events */
  check(changes: readonly Change[]): void {
    const state = new ReferenceState();
    const byRevision = Map.groupBy(changes, ({ revision }) => revision);
    const writes = this.writes.toSorted(
      (one, other) =>
        one.revision - other.revision || Number(other.takesRevision) - Number(one.takesRevision),
    );
    let last: Moment = { keys: new Map(), leases: new Map(), from: 0, to: Infinity };
    const moments = [last];
    for (const write of writes) {
      const { revision, takesRevision } = write;
      last.to = revision - Number(takesRevision);
      state.revision = toRevision(last.to);
      checkWrite(state, write, (takesRevision && byRevision.get(revision)) || []);
      if (takesRevision) byRevision.delete(revision);
      const [keys, leases] = [new Map(state.keys), new Map(state.leases)];
      last = { keys, leases, from: revision, to: Infinity };
      moments.push(last);
    }
    assertProperty(byRevision.size === 0, SERIAL.atomic, () => {
      return `no write explains the changes at ${[...byRevision.keys()]}`;
    });
    for (const one of this.observations) {
      const { command, result, from, to } = one;
      const isRight = moments.some((at) => at.from <= to && from <= at.to && explains(at, one));
      assertProperty(isRight, SERIAL.serial, () => {
        return `${describe(command)} got ${inspect(result)} between ${from} and ${to}`;
      });
    }
  }
}

function checkWrite(state: ReferenceState, write: Write, found: readonly Change[]): void {
  const { command, revision, result } = write;
  const before = state.events.length;
  const expected = state.apply(command, ENTRY);
  assertProperty(result === null || isSameResult(result, expected), SERIAL.serial, () => {
    return `${describe(command)} got ${inspect(result)}, not ${inspect(expected)}`;
  });
  const keys = state.events.slice(before).map(({ key }) => toBound(key));
  const isRight =
    keys.length === found.length &&
    found.every(
      ({ key, record }, at) => key === keys[at] && sameRecord(record, state.keys.get(key)),
    );
  assertProperty(isRight, SERIAL.atomic, () => {
    return `${describe(command)} at ${revision}: [${found.map(({ key }) => key)}], not [${keys}]`;
  });
}
