/**
 * A peer that knows the secret and then breaks the rules: raw frames over a proved connection, in
 * either direction.
 */
import assert from "node:assert/strict";
import { createServer, type Socket } from "node:net";
import type { TestContext } from "node:test";
import { type Member, type NodeId, toNodeId } from "../../src/raft/index.ts";
import type { SegmentWriter } from "../../src/transport/codec/segment-writer.ts";
import { completeFrame, encodeFrame, type FrameType, route } from "../../src/transport/frame.ts";
import { frameChecks } from "../../src/transport/frame-check.ts";
import {
  AcceptHandshake,
  type HandshakeOptions,
  type Purpose,
} from "../../src/transport/handshake.ts";
import {
  type DialOptions,
  dial,
  type HandshakeOutcome,
  type ProvedSocket,
  runHandshake,
} from "../../src/transport/handshake-socket.ts";
import { boundPort } from "../../src/transport/options.ts";
import {
  CLUSTER,
  incarnationOf,
  ManualRuntime,
  memberAt,
  SECRET,
  type TestPeer,
  until,
} from "./transport.ts";

export const ROGUE: NodeId = toNodeId(9);
const proof = (self: NodeId): HandshakeOptions => ({
  clusterId: CLUSTER,
  self,
  incarnation: incarnationOf(self),
  secrets: [SECRET],
});

/** How tests dial by themselves. */
export const plainDial: Omit<DialOptions, "handshake"> = {
  secure: null,
  mayBePlain: true,
  track: () => undefined,
  runtime: new ManualRuntime(),
  connectMsMax: 1_000,
};

/** A proved connection to a peer on which the test may write anything. */
export async function rogueSender(
  t: TestContext,
  peer: TestPeer,
  purpose: Purpose = "snapshot",
): Promise<Write> {
  const outcomes: HandshakeOutcome[] = [];
  dial(
    {
      address: { host: "127.0.0.1", port: peer.port },
      peer: peer.id,
      incarnation: incarnationOf(peer.id),
      name: `n${peer.id}`,
      purpose,
    },
    {
      ...plainDial,
      handshake: proof(ROGUE),
    },
    (outcome) => {
      outcomes.push(outcome);
      if (outcome.type === "proved") outcome.socket.resume();
    },
  );
  await until(() => outcomes.length === 1, "proved");
  const [outcome] = outcomes;
  assert.ok(outcome?.type === "proved");
  const { socket } = outcome;
  t.after(() => socket.destroy());
  return writerOf(outcome, ROGUE, peer.id);
}

export type Write = (type: FrameType, body: (out: SegmentWriter) => void) => void;

function writerOf({ socket, session }: ProvedSocket, from: NodeId, to: NodeId): Write {
  const lane = { route: route(CLUSTER, from, to), check: frameChecks(session).outgoing };
  return (type, body) => {
    const frame = encodeFrame(type, lane, body);
    completeFrame(frame, lane.check);
    for (const segment of frame.segments) socket.write(segment);
  };
}

/** A listener that proves itself as node 9 and then lets the test say anything. */
export async function rogueReceiver(
  t: TestContext,
  to: NodeId,
  say: (write: Write) => void,
): Promise<Member> {
  const sockets = new Set<Socket>();
  const server = createServer((socket) => {
    sockets.add(socket);
    runHandshake({
      socket,
      handshake: new AcceptHandshake(proof(ROGUE)),
      runtime: new ManualRuntime(),
      deadlineMs: 1_000,
      done: (outcome) => {
        if (outcome.type !== "proved" || outcome.bytes === null) return;
        socket.write(outcome.bytes);
        socket.resume();
        if (outcome.purpose === "snapshot") say(writerOf(outcome, ROGUE, to));
      },
    });
  });
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  t.after(() => {
    for (const socket of sockets) socket.destroy();
    server.close();
  });
  return memberAt(ROGUE, boundPort(server));
}
