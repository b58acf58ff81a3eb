import assert from "node:assert/strict";
import { test } from "node:test";
import { at, node, term } from "../../testing/replica/replica.ts";
import type { LogWrite, Message } from "../raft/index.ts";
import { LogWriter } from "./log-writer.ts";
import type { Storage } from "./ports.ts";

function vote(to: number): Message {
  return {
    type: "requestVoteResponse",
    from: node(1),
    to: node(to),
    term: term(2),
    voteGranted: true,
  };
}

function write(index: number): LogWrite {
  return {
    hardState: null,
    entries: [{ index: at(index), term: term(2), type: "noop", data: new Uint8Array(0) }],
  };
}

function createWriter() {
  const events: string[] = [];
  const pending: (() => void)[] = [];
  const clock = { nowMs: 0 };
  const storage = { append: (_: LogWrite, done: () => void) => pending.push(done) };
  const writer = new LogWriter(storage as unknown as Storage, {
    send: (message) => events.push(`send to ${message.to}`),
    persisted: ({ entries }) => events.push(`persisted ${entries[0]?.index}`),
    monotonicMs: () => clock.nowMs,
  });
  return { writer, events, clock, complete: () => pending.shift()?.() };
}

test("Raft messages that depend on a log write are sent once it's durable, before Raft is told that it's durable", () => {
  const { writer, events, complete } = createWriter();
  writer.submit(write(1), [vote(2)]);
  assert.deepEqual(events, []);
  complete();
  assert.deepEqual(events, ["send to 2", "persisted 1"]);
});

test("Raft messages that need no log write of their own are sent only after all earlier log writes have completed", () => {
  const { writer, events, complete } = createWriter();
  writer.submit(null, [vote(2)]);
  assert.deepEqual(events, ["send to 2"]);
  writer.submit(write(1), []);
  writer.submit(write(2), []);
  writer.submit(null, [vote(3)]);
  complete();
  assert.deepEqual(events, ["send to 2", "persisted 1"]);
  complete();
  assert.deepEqual(events, ["send to 2", "persisted 1", "send to 3", "persisted 2"]);
});

test("the age of the oldest write reveals a stalled disk", () => {
  const { writer, clock, complete } = createWriter();
  assert.equal(writer.oldestAgeMs(), 0);
  writer.submit(write(1), []);
  clock.nowMs = 70;
  writer.submit(write(2), []);
  clock.nowMs = 100;
  assert.equal(writer.oldestAgeMs(), 100);
  complete();
  assert.equal(writer.oldestAgeMs(), 30);
});
