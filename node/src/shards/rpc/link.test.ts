/** Tests how links to shards reconnect, and how they learn the outcome of timed-out writes. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate as nextTurn } from "node:timers/promises";
import { MemoryShards } from "../../../testing/shards/memory-shards.ts";
import { type CommandResult, toRevision } from "../../kv/index.ts";
import { Deadline, unknownOutcome } from "../../replica/index.ts";
import { realRuntime } from "../../runtime/index.ts";
import type { ChannelAcceptor, ChannelHandlers, ShardsOptions } from "../ports.ts";
import { TICK_MS } from "../tasks.ts";
import type { Handlers } from "./calls.ts";
import { CallError, Link } from "./link.ts";
import { ShardServer } from "./server.ts";

/** Returns the time between a failed connection attempt and the next one. */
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
    { runtime, network: { connect } } as unknown as ShardsOptions,
    { onPosition: () => undefined, onStatus: () => undefined },
  );
  await nextTurn();
  let pauseMs = 0;
  for (; attempts === 1; pauseMs += TICK_MS) link.tick();
  return pauseMs;
}

test("the pause before retrying a handshake with another shard is random, so that nodes don't all retry at once", async () => {
  assert.equal(await pauseAfter(700, 0), 250);
  assert.equal(await pauseAfter(700, 0.5), 1650);
  assert.equal(await pauseAfter(60_000, 1), 5250);
});

test("a member that rejects connections is dialed again promptly", async () => {
  assert.equal(await pauseAfter(0, 1), 250);
});

/** A link to a server that executes proposals with `propose`. */
function connectTo(propose: Handlers["propose"], clock: { readonly nowMs: number }): Link {
  const ends: ChannelHandlers[] = [];
  const channelTo = (end: number) => ({
    send: (frame: Uint8Array) => queueMicrotask(() => ends[end]?.onFrame(frame)),
    backlogBytes: () => 0,
    close: () => undefined,
  });
  const connect = async (_: unknown, accept: ChannelAcceptor): Promise<null> => {
    ends.push(accept(channelTo(1)), server.accept(channelTo(0)));
    return null;
  };
  const position = () => ({
    index: 1,
    revision: 1,
    compactRevision: 0,
    stateIndex: 0,
    state: null,
  });
  const setup = {
    runtime: { monotonicMs: () => clock.nowMs, random: () => 0, defer: queueMicrotask },
    network: { connect },
    driver: () => ({ reader: { position } }),
  } as unknown as ShardsOptions;
  const server = new ShardServer(setup, { handlers: { propose } as Handlers, position });
  const listener = { onPosition: () => undefined, onStatus: () => undefined };
  return new Link({ name: "a", peerAddress: "a:1", clusterId: "" }, setup, listener);
}

test("a node that sent a proposal to another shard still learns its outcome after either side has timed out", async () => {
  const result: CommandResult = { type: "put", revision: toRevision(7), created: true };
  const clock = { nowMs: 0 };
  const slow = async (): Promise<CommandResult> => {
    clock.nowMs += 1000;
    link.tick();
    return result;
  };
  const responses = [
    () => Promise.reject(unknownOutcome("late", Promise.resolve(result))),
    () => Promise.reject(unknownOutcome("lost", Promise.resolve(null))),
    slow,
  ];
  const link = connectTo(() => responses.shift()?.() ?? assert.fail(), clock);
  const request = { command: { type: "compact", revision: toRevision(1) }, writer: null } as const;
  for (const expected of [result, null, result]) {
    const error = await link
      .call("propose", request, {
        deadline: new Deadline({ ...realRuntime, monotonicMs: () => clock.nowMs }, 10),
        minIndex: 0,
      })
      .catch((e) => e);
    assert.ok(error instanceof CallError && error.late !== null);
    assert.deepEqual(await error.late, expected);
  }
});

test("a link stays open while a large frame arrives slowly, and closes once nothing arrives", async () => {
  const { options } = new MemoryShards().at(0);
  const closed: string[] = [];
  const channel = { send: () => undefined, backlogBytes: () => 0, close: closed.push.bind(closed) };
  const ends: ChannelHandlers[] = [];
  const connect = async (_: unknown, accept: ChannelAcceptor) => {
    ends.push(accept(channel));
    return null;
  };
  const link = new Link(
    { name: "a", peerAddress: "a:1", clusterId: "" },
    { ...options, network: { ...options.network, connect } },
    { onPosition: () => undefined, onStatus: () => undefined },
  );
  await nextTurn();
  for (let ms = 0; ms < 10_000; ms += TICK_MS) {
    ends[0]?.onBytes?.();
    link.tick();
  }
  assert.equal(closed.length, 0);
  for (let ms = 0; ms < 3000; ms += TICK_MS) link.tick();
  assert.match(closed[0] ?? "", /^silent for/);
});
