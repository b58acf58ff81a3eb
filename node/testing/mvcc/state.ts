/** Shared helpers for the state machine tests: entries, commands and comparison with the model. */
import assert from "node:assert/strict";
import { type Command, encodeCommand, type Revision, toRevision } from "../../src/kv/index.ts";
import type { Engine } from "../../src/mvcc/engine.ts";
import { EngineReader } from "../../src/mvcc/read/state-reader.ts";
import type { StateMachine } from "../../src/mvcc/state-machine.ts";
import {
  type Configuration,
  type Entry,
  encodeConfiguration,
  type Term,
  toIncarnation,
  toLogIndex,
  toNodeId,
  toTerm,
} from "../../src/raft/index.ts";
import type { ScanRequest } from "../../src/replica/index.ts";
import { type Draw, drawCommand, drawEnd, drawKey, HARD_KEYS } from "../kv/random-command.ts";
import type { ReferenceState } from "./reference-state.ts";

export const ORIGIN = 77;

export function bytes(text: string): Uint8Array {
  return Uint8Array.from(Buffer.from(text, "latin1"));
}

/** Returns the term of the test entry at `index`. */
export function termAt(index: number): Term {
  return toTerm(1 + Math.floor(index / 100));
}

export function commandEntry(index: number, command: Command, origin: number = ORIGIN): Entry {
  return {
    index: toLogIndex(index),
    term: termAt(index),
    type: "command",
    data: encodeCommand({ origin, sequence: index, timestampMs: 1_000 + index }, command),
  };
}

export function put(key: string, value: string): Command {
  return {
    type: "put",
    key: bytes(key),
    value: bytes(value),
    condition: { type: "none" },
  };
}

export function remove(key: string): Command {
  return {
    type: "delete",
    key: bytes(key),
    condition: { type: "none" },
  };
}

/** Applies commands as the state machine's next log entries. */
export function applyAll(state: StateMachine, ...commands: readonly Command[]): void {
  const first = state.summary.appliedIndex + 1;
  state.apply(
    commands.map((command, at) => commandEntry(first + at, command)),
    ORIGIN,
  );
}

export function members(...ids: readonly number[]): Configuration {
  return {
    members: ids.map((id) => ({
      id: toNodeId(id),
      incarnation: toIncarnation(id.toString(16).padStart(32, "0")),
      name: `node-${id}`,
      peerAddress: `127.0.0.1:${5100 + id}`,
      clientAddress: `http://127.0.0.1:${5000 + id}`,
      role: id % 2 === 0 ? "learner" : "voter",
    })),
  };
}

export function configurationEntry(index: number, configuration: Configuration): Entry {
  return {
    index: toLogIndex(index),
    term: termAt(index),
    type: "configuration",
    data: encodeConfiguration(configuration),
  };
}

export function noopEntry(index: number): Entry {
  return {
    index: toLogIndex(index),
    term: termAt(index),
    type: "noop",
    data: new Uint8Array(0),
  };
}

/** Returns a random log entry: usually a command, sometimes a no-op or a configuration. */
export function drawEntry(draw: Draw, index: number, revision: number): Entry {
  const kind = draw(30);
  if (kind === 0) return noopEntry(index);
  // Never generate a membership entry at index 1, since the model can't bootstrap a cluster.
  if (kind === 1 && index > 1)
    return configurationEntry(index, members(1, 2 + draw(3), 5 + draw(4)));
  return commandEntry(index, drawCommand(draw, revision), draw(4) === 0 ? 1 : ORIGIN);
}

/** A scan of all keys at the current revision. */
export const EVERYTHING: ScanRequest = {
  start: new Uint8Array(0),
  end: new Uint8Array(0),
  revision: null,
  limit: 1000,
  bytesMax: 1_000_000,
  keysOnly: false,
  countMax: 0,
};

export function drawScan(draw: Draw, revision: Revision): ScanRequest {
  return {
    start: draw(4) === 0 ? new Uint8Array(0) : drawKey(draw),
    end: drawEnd(draw),
    revision: draw(3) === 0 ? null : toRevision(draw(revision + 2)),
    limit: draw(8),
    bytesMax: draw(2) === 0 ? 1024 : draw(60),
    keysOnly: draw(3) === 0,
    countMax: draw(2) * draw(30),
  };
}

/** Returns a scan that groups keys by a delimiter, which keys may end with, equal or repeat. */
export function groupingOf(request: ScanRequest, number: number): ScanRequest {
  const delimiter = HARD_KEYS[number % HARD_KEYS.length] ?? bytes("a");
  return { ...request, countMax: 0, grouping: { delimiter, prefixBytes: number % 3 } };
}

/** Returns a reader that yields after every few rows, so that a scan takes many steps. */
export function readerOf(
  engine: Engine,
  defer: () => Promise<void> = () => Promise.resolve(),
): EngineReader {
  return new EngineReader(engine, {
    rowsPerSlice: 3,
    bytesPerSlice: 64,
    historyRows: 8,
    recentEventBytes: 1024,
    defer,
  });
}

/** Normalizes Buffers and Uint8Arrays, so that comparisons consider only their bytes. */
function plain(value: unknown): unknown {
  if (value instanceof Uint8Array) return Buffer.from(value).toString("hex");
  if (Array.isArray(value)) return value.map(plain);
  if (typeof value !== "object" || value === null) return value;
  return Object.fromEntries(Object.entries(value).map(([name, inner]) => [name, plain(inner)]));
}

export function assertSame(actual: unknown, expected: unknown, message = ""): void {
  assert.deepEqual({ message, value: plain(actual) }, { message, value: plain(expected) });
}

/** Compares reads of every key, and some scans, with the model at random revisions. */
export async function assertReadsAsModel(
  draw: Draw,
  engine: Engine,
  model: ReferenceState,
): Promise<void> {
  const reader = readerOf(engine);
  const current = HARD_KEYS.map((key) => model.keys.get(Buffer.from(key).toString("latin1")));
  assertSame(reader.getMany(HARD_KEYS), current);
  for (let round = 0; round < 3; round += 1) {
    const revision = toRevision(draw(model.revision + 2));
    for (const key of HARD_KEYS) {
      assertSame(reader.getAt(key, revision), model.getAt(key, revision), `key ${key}@${revision}`);
    }
    const request = drawScan(draw, model.revision);
    const shown = JSON.stringify(plain(request));
    assertSame(await reader.scan(request), model.scan(request), shown);
    const grouped = groupingOf(request, revision + round);
    const shownGroups = JSON.stringify(plain(grouped));
    assertSame(await reader.scan(grouped), model.scan(grouped), shownGroups);
  }
}
