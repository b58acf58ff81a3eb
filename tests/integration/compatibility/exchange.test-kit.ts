/**
 * Reads a recorded exchange between peers with the node's own decoders, and describes it as JSON.
 * If you rename a decoded field, give it its former name here too: fixtures never change.
 */
import assert from "node:assert/strict";
import { globSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { setImmediate } from "node:timers/promises";
import { decodeCommand } from "../../../node/src/kv/index.ts";
import { toClusterId, toIncarnation, toNodeId } from "../../../node/src/raft/index.ts";
import type { Deadline } from "../../../node/src/replica/index.ts";
import { deadlineIn } from "../../../node/src/runtime/index.ts";
import type { ChannelHandlers, ShardsOptions } from "../../../node/src/shards/index.ts";
import { FORMATS, type Handlers } from "../../../node/src/shards/rpc/calls.ts";
import { Link } from "../../../node/src/shards/rpc/link.ts";
import { ShardServer } from "../../../node/src/shards/rpc/server.ts";
import { readPeerMessage } from "../../../node/src/transport/codec/peer-message.ts";
import { FrameReader, type FrameType } from "../../../node/src/transport/connection/frame.ts";
import {
  AcceptHandshake,
  DialHandshake,
} from "../../../node/src/transport/connection/handshake.ts";
import {
  readCount,
  readResult,
  readSnapshotBegin,
} from "../../../node/src/transport/snapshot/frames.ts";

interface Frame {
  readonly type: FrameType;
  readonly body: Uint8Array;
}

/** What each connection received, by file name, and the messages of a handshake in hexadecimal. */
export interface Exchange {
  readonly handshake: readonly string[];
  readonly connections: Readonly<Record<string, readonly unknown[]>>;
}

/** More calls than a recorded connection has. */
const CALLS_MAX = 1000;
const ignore = (): undefined => undefined;
const channel = { send: ignore, backlogBytes: () => 0, close: ignore };
const runtime = { defer: ignore, monotonicMs: () => 0, random: () => 0 };

function framesOf(bytes: Buffer): readonly Frame[] {
  const frames: Frame[] = [];
  const onFrame = (type: FrameType, body: Uint8Array): void => void frames.push({ type, body });
  // Every frame repeats the cluster, the sender and the receiver of the first one.
  new FrameReader({ frameBytesMax: 2 ** 24, expected: bytes.subarray(6, 38), onFrame }).push(bytes);
  return frames;
}

function readWithinShard({ type, body }: Frame): unknown {
  switch (type) {
    case "snapshotBegin":
      return { type, ...readSnapshotBegin(body) };
    case "snapshotEnd":
    case "snapshotAck":
      return { type, count: readCount(body) };
    case "snapshotResult":
      return { type, isAccepted: readResult(body) };
    // The transport passes these on without decoding them.
    case "ping":
    case "pong":
    case "snapshotChunk":
    case "query":
    case "queryResponse":
    case "queryError":
    case "shardCalls":
      return { type };
    default: {
      const message = readPeerMessage(type, body, { from: toNodeId(1), to: toNodeId(2) });
      if (message.type !== "raft" || message.message.type !== "appendEntries") return message;
      const commands = message.message.entries.filter((entry) => entry.type === "command");
      return { ...message, commands: commands.map(({ data }) => decodeCommand(data)) };
    }
  }
}

/**
 * Passes request frames to a shard's server.
 * @returns the calls that it would execute
 */
async function readCalls(frames: readonly Frame[]): Promise<readonly unknown[]> {
  const calls: unknown[] = [];
  const handlerOf = (method: string) => (request: unknown, deadline: Deadline) => {
    calls.push({ method, request, deadlineMs: deadline.timeoutMs });
    return new Promise(ignore);
  };
  const handlers = Object.fromEntries(Object.keys(FORMATS).map((one) => [one, handlerOf(one)]));
  const position = { index: 2 ** 40, revision: 0, compactRevision: 0, stateIndex: 0, state: null };
  const local = { handlers: handlers as unknown as Handlers, position: () => position };
  const clock = { ...runtime };
  const session = new ShardServer({ runtime: clock } as unknown as ShardsOptions, local).accept(
    channel,
  );
  // Set the clock far back, so that no recorded call has lost time in transit.
  clock.monotonicMs = () => -(2 ** 40);
  for (const { body } of frames) session.onFrame(body);
  await setImmediate();
  return calls;
}

/**
 * Passes response frames to a router's link.
 * @returns the positions, reports and responses
 */
async function readResponses(frames: readonly Frame[]): Promise<readonly unknown[]> {
  const seen: unknown[] = [];
  const sessions: ChannelHandlers[] = [];
  const connect: ShardsOptions["network"]["connect"] = (_, accept) => {
    sessions.push(accept(channel));
    return new Promise(ignore);
  };
  const options = { runtime, network: { connect } } as unknown as ShardsOptions;
  const link: Link = new Link({ clusterId: "", name: "", peerAddress: "" }, options, {
    onPosition: (position) => seen.push({ position }),
    onStatus: () => seen.push({ report: link.report }),
  });
  // A link delivers only the responses that it waits for. They name their own method.
  for (let id = 1; id <= CALLS_MAX; id += 1) {
    link.call("sync", null, { deadline: deadlineIn(60_000), minIndex: 0 }).then(
      (response) => seen.push({ id, response }),
      ({ code, message }) => seen.push({ id, code, message }),
    );
  }
  for (const { body } of frames) sessions[0]?.onFrame(body);
  await setImmediate();
  return seen;
}

async function readConnection(bytes: Buffer): Promise<readonly unknown[]> {
  const frames = framesOf(bytes);
  const calls = frames.filter(({ type }) => type === "shardCalls");
  const [first] = calls;
  if (first === undefined) return frames.map(readWithinShard);
  // A server begins with a frame without responses, which starts with the ID 0.
  const isServer = first.body.subarray(0, 8).every((byte) => byte === 0);
  return await (isServer ? readResponses(calls) : readCalls(calls));
}

/** Runs a handshake with fixed nonces, since a real one is bound to its TLS connection. */
function shakeHands(): readonly string[] {
  const incarnation = toIncarnation("1".repeat(32));
  const optionsOf = (id: number) => ({
    ...{ clusterId: toClusterId("c".repeat(32)), self: toNodeId(id), incarnation },
    secrets: [Buffer.alloc(32, "not a secret")],
    binding: () => Buffer.alloc(32, "binding"),
    nonce: () => Buffer.alloc(32, id),
  });
  const target = { peer: toNodeId(2), incarnation, purpose: "messages" } as const;
  const dialler = new DialHandshake(optionsOf(1), target);
  const acceptor = new AcceptHandshake(optionsOf(2));
  const sent = [dialler.hello];
  for (const side of [acceptor, dialler, acceptor]) {
    const step = side.push(sent.at(-1) ?? assert.fail());
    sent.push(("bytes" in step && step.bytes) || assert.fail(step.type));
  }
  return sent.map((bytes) => Buffer.from(bytes).toString("hex"));
}

function toJson(this: Record<string, unknown>, key: string, value: unknown): unknown {
  const original = this[key];
  if (original instanceof Uint8Array) return Buffer.from(original).toString("latin1");
  return typeof value === "bigint" ? String(value) : value;
}

export async function readExchange(directory: string): Promise<Exchange> {
  const connections: Record<string, readonly unknown[]> = {};
  for (const name of globSync("*.frames", { cwd: directory }).sort())
    connections[name] = await readConnection(readFileSync(join(directory, name)));
  return JSON.parse(JSON.stringify({ handshake: shakeHands(), connections }, toJson));
}
