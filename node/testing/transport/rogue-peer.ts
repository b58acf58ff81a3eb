/**
 * A peer that knows the peer secret but violates the protocol. It sends raw frames over an
 * authenticated connection, in either direction.
 */
import assert from "node:assert/strict";
import { createServer, type Socket } from "node:net";
import type { TestContext } from "node:test";
import { type Member, type NodeId, toNodeId } from "../../src/raft/index.ts";
import type { SegmentWriter } from "../../src/transport/codec/segment-writer.ts";
import { encodeFrame, type FrameType, route } from "../../src/transport/connection/frame.ts";
import type { Credentials, Purpose } from "../../src/transport/connection/handshake.ts";
import {
  accept,
  dial,
  type HandshakeOutcome,
  type ProvedSocket,
} from "../../src/transport/connection/handshake-socket.ts";
import { SecureSockets } from "../../src/transport/connection/tls.ts";
import { boundPort } from "../../src/transport/options.ts";
import {
  CLUSTER,
  certificateOf,
  incarnationOf,
  ManualRuntime,
  memberAt,
  SECRET,
  type TestPeer,
} from "./transport.ts";

export const ROGUE: NodeId = toNodeId(9);

function proof(self: NodeId): Credentials {
  return {
    clusterId: CLUSTER,
    self,
    incarnation: incarnationOf(self),
    secrets: [SECRET],
  };
}

/** Returns TLS sockets that use the certificate of the member with this ID. */
export async function secureSocketsOf(id: number): Promise<SecureSockets> {
  const certificate = await certificateOf(id);
  return new SecureSockets({ current: () => certificate }, undefined);
}

interface Caller {
  readonly purpose: Purpose;
  /** The member that the rogue peer claims to be. */
  readonly self: NodeId;
  /** The member whose certificate the rogue peer presents. Default: `self`. */
  readonly certified?: number;
}

/** Dials a peer without a transport. The socket is destroyed when the test ends. */
export async function dialAs(
  t: TestContext,
  to: TestPeer,
  { purpose, self, certified = self }: Caller,
): Promise<HandshakeOutcome> {
  const secure = await secureSocketsOf(certified);
  const { id: peer, incarnation, name } = to.member();
  const address = { host: "127.0.0.1", port: to.port };
  const outcome = await new Promise<HandshakeOutcome>((resolve) => {
    dial(
      { address, peer, incarnation, name, purpose },
      {
        secure,
        handshake: proof(self),
        track: (socket) => t.after(() => socket.destroy()),
        runtime: new ManualRuntime(),
        connectMsMax: 1_000,
      },
      resolve,
    );
  });
  if (outcome.type === "proved") outcome.socket.resume();
  return outcome;
}

/** Opens an authenticated connection to a peer, on which the test may write any bytes. */
export async function rogueSender(
  t: TestContext,
  peer: TestPeer,
  purpose: Purpose = "snapshot",
): Promise<Write> {
  const outcome = await dialAs(t, peer, { purpose, self: ROGUE });
  assert.ok(outcome.type === "proved");
  return writerOf(outcome, ROGUE, peer.id);
}

export type Write = (type: FrameType, body: (out: SegmentWriter) => void) => void;

function writerOf({ socket }: ProvedSocket, from: NodeId, to: NodeId): Write {
  return (type, body) => {
    const frame = encodeFrame(type, route(CLUSTER, from, to), body);
    socket.write(Buffer.concat(frame.segments));
  };
}

/** Starts a listener that authenticates as node 9 and then lets the test send any bytes. */
export async function rogueReceiver(
  t: TestContext,
  to: NodeId,
  say: (write: Write) => void,
): Promise<Member> {
  const secure = await secureSocketsOf(ROGUE);
  const sockets = new Set<Socket>();
  const server = createServer((socket) => {
    sockets.add(socket);
    accept(socket, {
      secure,
      handshake: proof(ROGUE),
      runtime: new ManualRuntime(),
      timeoutMs: 1_000,
      done: (outcome) => {
        if (outcome.type !== "proved" || outcome.bytes === null) return;
        outcome.socket.write(outcome.bytes);
        outcome.socket.resume();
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
