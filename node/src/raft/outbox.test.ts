import assert from "node:assert/strict";
import { test } from "node:test";
import { at, entry } from "../../testing/raft/test-entries.ts";
import { acknowledgement } from "../../testing/raft/test-member.ts";
import { InvariantViolation, toNodeId } from "./index.ts";
import { Outbox } from "./outbox.ts";

test("of several acknowledgements in one step, only the highest is sent", () => {
  const outbox = new Outbox();
  for (const index of [5, 9, 7]) outbox.acknowledge(acknowledgement(2, 1, index));
  const { messagesAfterWrite } = outbox.take(null, at(0));
  assert.deepEqual(messagesAfterWrite, [acknowledgement(2, 1, 9)]);
});

test("acknowledgements for different leaders or terms aren't merged", () => {
  const outbox = new Outbox();
  outbox.acknowledge(acknowledgement(2, 1, 9));
  outbox.acknowledge(acknowledgement(2, 2, 7));
  outbox.acknowledge({ ...acknowledgement(2, 2, 7), to: toNodeId(3) });
  assert.equal(outbox.take(null, at(0)).messagesAfterWrite.length, 3);
});

test("log entries that are overwritten before Raft emits its next disk write are left out of that write", () => {
  const outbox = new Outbox();
  for (const index of [5, 6, 7]) outbox.write(entry(index, 1));
  outbox.write(entry(6, 2));
  const written = outbox.take(null, at(0)).write?.entries.map((one) => `${one.index}/${one.term}`);
  assert.deepEqual(written, ["5/1", "6/2"]);
  outbox.write(entry(5, 3));
  outbox.write(entry(3, 4));
  assert.deepEqual(
    outbox.take(null, at(0)).write?.entries.map((one) => one.index),
    [3],
  );
});

test("a gap between the entries of one write fails an assertion", () => {
  const outbox = new Outbox();
  outbox.write(entry(5, 1));
  assert.throws(() => outbox.write(entry(7, 1)), InvariantViolation);
});

test("take returns each effect once, and no write if there is nothing to write", () => {
  const outbox = new Outbox();
  outbox.write(entry(5, 1));
  outbox.take(null, at(0));
  const again = outbox.take(null, at(0));
  assert.equal(again.write, null);
  assert.deepEqual(again.messages, []);
});
