/** How links reconnect. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate as nextTurn } from "node:timers/promises";
import type { ShardsSetup } from "../ports.ts";
import { TICK_MS } from "../tasks.ts";
import { Link } from "./link.ts";

/** The time between a failed attempt and the next one. */
async function pauseAfter(attemptMs: number, random: number): Promise<number> {
  let [nowMs, attempts] = [0, 0];
  const connect = async (): Promise<string> => {
    attempts += 1;
    nowMs += attemptMs;
    return "failed";
  };
  const runtime = { monotonicMs: () => nowMs, random: () => random };
  const link = new Link(
    { name: "a", peerAddress: "a:1", clusterId: "" },
    { runtime, network: { connect } } as unknown as ShardsSetup,
    { onPosition: () => undefined, onStatus: () => undefined },
  );
  await nextTurn();
  let pauseMs = 0;
  for (; attempts === 1; pauseMs += TICK_MS) link.tick();
  return pauseMs;
}

test("handshakes that time out together don't begin together again", async () => {
  assert.equal(await pauseAfter(700, 0), 250);
  assert.equal(await pauseAfter(700, 0.5), 1650);
  assert.equal(await pauseAfter(60_000, 1), 5250);
});

test("a member that rejects connections is dialed again promptly", async () => {
  assert.equal(await pauseAfter(0, 1), 250);
});
