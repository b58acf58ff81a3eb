import assert from "node:assert/strict";
import { test } from "node:test";
import { WatchRoom } from "./watch-room.ts";

function makeClient() {
  const client = { destroyed: false, destroy: () => undefined as unknown };
  client.destroy = () => {
    client.destroyed = true;
  };
  return client;
}

test("room that's needed is taken from clients that have had theirs for the longest", () => {
  const clock = { nowMs: 0 };
  const room = new WatchRoom(10, () => clock.nowMs);
  const [first, second, third, fourth] = [0, 1, 2, 3].map(makeClient);
  assert.ok(first && second && third && fourth);
  assert.ok(room.enter(first, 100), "what is larger than the room must get through, too");
  assert.equal(room.enter(second, 5), false);
  clock.nowMs = 5_000;
  assert.ok(room.enter(second, 5));
  assert.deepEqual([first.destroyed, room.bytes], [true, 5]);
  assert.ok(room.enter(third, 5));
  clock.nowMs = 9_999;
  assert.equal(room.enter(fourth, 5), false);
  clock.nowMs = 10_000;
  assert.ok(room.enter(fourth, 5));
  assert.deepEqual([second.destroyed, third.destroyed, room.bytes], [true, false, 10]);
  for (const client of [first, third, fourth]) room.leave(client);
  assert.equal(room.bytes, 0);
});

test("a client that leaves doesn't wait for room any longer, and takes none", async () => {
  const room = new WatchRoom(10);
  const [first, second] = [makeClient(), makeClient()];
  room.enter(first, 10);
  const waiting = room.await(second, 1);
  second.destroy();
  await waiting;
  assert.equal(room.bytes, 10);
});
