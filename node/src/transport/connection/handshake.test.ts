import assert from "node:assert/strict";
import { once } from "node:events";
import { connect, type Socket } from "node:net";
import { type TestContext, test } from "node:test";
import { listenOn } from "../../../../tests/listen.test-kit.ts";
import { secureSocketsOf } from "../../../testing/transport/rogue-peer.ts";
import {
  CLUSTER,
  certificateOf,
  echo,
  incarnationOf,
  ManualRuntime,
  memberAt,
  SECRET,
  startPeer,
  type TestPeer,
  until,
} from "../../../testing/transport/transport.ts";
import { toClusterId, toIncarnation, toNodeId } from "../../raft/index.ts";
import { defaultTransportLimits } from "../options.ts";
import { TcpTransport } from "../tcp-transport.ts";
import {
  AcceptHandshake,
  DialHandshake,
  type DialTarget,
  type HandshakeStep,
  HELLO_BYTES,
  type Purpose,
} from "./handshake.ts";

function options(self: number, secret: Uint8Array = SECRET) {
  return {
    clusterId: CLUSTER,
    self: toNodeId(self),
    incarnation: incarnationOf(self),
    secrets: [secret],
    binding: () => new Uint8Array(32).fill(1),
  };
}

function target(peer: number, purpose: Purpose): DialTarget {
  return {
    peer: toNodeId(peer),
    incarnation: incarnationOf(peer),
    purpose,
  };
}

function sent(step: HandshakeStep): Uint8Array {
  assert.ok(step.type === "send" || step.type === "proved", step.type);
  assert.ok(step.bytes !== null);
  return step.bytes;
}

/** Runs both sides of a handshake, and returns all messages and each side's outcome. */
function converse(dialler: DialHandshake, acceptor: AcceptHandshake) {
  const nonce = sent(acceptor.push(dialler.hello));
  const dialProof = sent(dialler.push(nonce));
  const accepted = acceptor.push(dialProof);
  if (accepted.type !== "proved") return { nonce, dialProof, accepted, dialled: null };
  return { nonce, dialProof, accepted, dialled: dialler.push(sent(accepted)) };
}

test("both sides of a handshake prove that they know the secret, and identify each other", () => {
  const dialler = new DialHandshake(options(1), target(2, "snapshot"));
  const { accepted, dialled } = converse(dialler, new AcceptHandshake(options(2)));
  assert.ok(accepted.type === "proved" && dialled?.type === "proved");
  assert.equal(accepted.peer, 1);
  assert.equal(accepted.purpose, "snapshot");
  assert.equal(dialled.peer, 2);
});

test("a handshake proof from one TLS connection is invalid on another", () => {
  const elsewhere = { ...options(1), binding: () => new Uint8Array(32).fill(2) };
  const dialler = new DialHandshake(elsewhere, target(2, "messages"));
  const { accepted } = converse(dialler, new AcceptHandshake(options(2)));
  assert.deepEqual(accepted, { type: "rejected", reason: "wrongProof" });
});

test("the secret is never sent, and two handshakes share no nonce or proof", () => {
  const first = converse(
    new DialHandshake(options(1), target(2, "messages")),
    new AcceptHandshake(options(2)),
  );
  const second = converse(
    new DialHandshake(options(1), target(2, "messages")),
    new AcceptHandshake(options(2)),
  );
  assert.notDeepEqual(first.nonce, second.nonce);
  assert.notDeepEqual(first.dialProof, second.dialProof);
  const wire = Buffer.concat([first.nonce, first.dialProof, sent(first.accepted)]);
  assert.equal(wire.includes(SECRET), false);
});

test("the acceptor rejects a wrong secret before it sends anything derived from its own", () => {
  const wrong = new DialHandshake(options(1, new Uint8Array(32).fill(8)), target(2, "messages"));
  const { accepted } = converse(wrong, new AcceptHandshake(options(2)));
  assert.deepEqual(accepted, { type: "rejected", reason: "wrongProof" });
});

test("the dialler rejects an acceptor that has the wrong secret", () => {
  const dialler = new DialHandshake(options(1), target(2, "messages"));
  assert.equal(dialler.push(new Uint8Array(32)).type, "send");
  assert.deepEqual(dialler.push(new Uint8Array(32)), { type: "rejected", reason: "wrongProof" });
});

test("a recorded handshake cannot be replayed to either side", () => {
  const recorded = new DialHandshake(options(1), target(2, "messages"));
  const old = converse(recorded, new AcceptHandshake(options(2)));
  const acceptor = new AcceptHandshake(options(2));
  acceptor.push(recorded.hello);
  assert.deepEqual(acceptor.push(old.dialProof), { type: "rejected", reason: "wrongProof" });
  const dialler = new DialHandshake(options(1), target(2, "messages"));
  dialler.push(old.nonce);
  assert.deepEqual(dialler.push(sent(old.accepted)), { type: "rejected", reason: "wrongProof" });
});

test("an acceptor can't authenticate by echoing the dialler's proof", () => {
  const dialler = new DialHandshake(options(1), target(2, "messages"));
  const own = sent(dialler.push(new Uint8Array(32)));
  assert.deepEqual(dialler.push(own), { type: "rejected", reason: "wrongProof" });
});

test("a handshake proof for one peer or purpose is invalid for another", () => {
  const nonce = new Uint8Array(32).fill(3);
  const fixed = { nonce: () => nonce };
  const make = (from: number, to: number, purpose: "messages" | "snapshot") => {
    const dialler = new DialHandshake({ ...options(from), ...fixed }, target(to, purpose));
    return { hello: dialler.hello, proof: sent(dialler.push(nonce)) };
  };
  const right = make(1, 2, "messages");
  const others = [make(3, 2, "messages"), make(1, 4, "messages"), make(1, 2, "snapshot")];
  for (const other of others) assert.notDeepEqual(other.proof, right.proof);
  const acceptor = new AcceptHandshake({ ...options(2), ...fixed });
  acceptor.push(right.hello);
  for (const other of others) {
    const attempt = new AcceptHandshake({ ...options(2), ...fixed });
    attempt.push(right.hello);
    assert.equal(attempt.push(other.proof).type, "rejected");
  }
  assert.equal(acceptor.push(right.proof).type, "proved");
});

test("each handshake message can be split anywhere, and an extra byte is rejected", () => {
  const dialler = new DialHandshake(options(1), target(2, "messages"));
  const acceptor = new AcceptHandshake(options(2));
  for (const byte of dialler.hello.subarray(0, -1)) {
    assert.equal(acceptor.push(Uint8Array.of(byte)).type, "wait");
  }
  assert.equal(acceptor.push(dialler.hello.subarray(-1)).type, "send");
  assert.deepEqual(
    new AcceptHandshake(options(2)).push(Buffer.concat([dialler.hello, Buffer.of(0)])),
    { type: "rejected", reason: "unexpectedBytes" },
  );
  assert.deepEqual(dialler.push(new Uint8Array(33)), {
    type: "rejected",
    reason: "unexpectedBytes",
  });
});

test("any flipped bit in the hello message fails the handshake, at once or at the proof", () => {
  for (let bit = 0; bit < HELLO_BYTES * 8; bit += 1) {
    const dialler = new DialHandshake(options(1), target(2, "messages"));
    const hello = Uint8Array.from(dialler.hello);
    hello[bit >> 3] = (hello[bit >> 3] ?? 0) ^ (1 << (bit & 7));
    const acceptor = new AcceptHandshake(options(2));
    const step = acceptor.push(hello);
    if (step.type === "rejected") continue;
    const end = acceptor.push(sent(dialler.push(sent(step))));
    assert.deepEqual(end, { type: "rejected", reason: "wrongProof" }, `bit ${bit}`);
  }
});

test("both sides reject a peer whose data directory isn't the one that the cluster admitted", async (t) => {
  const revived = toIncarnation("f".repeat(32));
  const a = await startPeer(t, 1);
  const lost = await startPeer(t, 2, { incarnation: revived });
  const admitted = { ...lost.member(), incarnation: incarnationOf(2) };
  a.transport.setPeers([a.member(), admitted]);
  await until(() => rejectedFor(lost, "wrongIncarnation"), "the revived node rejects the member");
  lost.transport.setPeers([a.member()]);
  await until(() => rejectedFor(a, "wrongIncarnation"), "the member rejects the revived node");
  assert.equal(a.transport.reaches(lost.id) || lost.transport.reaches(a.id), false);
});

function rejectedFor(peer: TestPeer, reason: string): boolean {
  return [...peer.transport.stats().rejected].some(([name, count]) => name === reason && count > 0);
}

test("a wrong secret, cluster or node, or the node's own ID, is rejected, counted and logged", async (t) => {
  const a = await startPeer(t, 1);
  const secrets = () => [new Uint8Array(32).fill(9)];
  const clusterId = toClusterId("ff".repeat(16));
  const cases = [
    { reason: "wrongProof", peer: await startPeer(t, 2, { secrets }), member: a.member() },
    { reason: "wrongCluster", peer: await startPeer(t, 2, { clusterId }), member: a.member() },
    {
      reason: "wrongNode",
      peer: await startPeer(t, 2),
      member: { ...a.member(), id: toNodeId(5) },
    },
    {
      reason: "ownId",
      peer: await startPeer(t, 3),
      member: { ...a.member(), id: toNodeId(3) },
    },
  ];
  for (const { reason, peer, member } of cases) {
    if (reason === "ownId") {
      // Simulate a copy of node 1's data directory that is configured to connect to node 1.
      const hello = new DialHandshake(options(1), target(1, "messages")).hello;
      await untilClosed(t, (await connectTls(a)).end(hello));
    } else {
      peer.transport.setPeers([member]);
    }
    await until(() => rejectedFor(a, reason), reason);
    assert.ok(
      a.logs.some((line) => line.includes(`"reason":"${reason}"`)),
      `${reason} is reported`,
    );
  }
  assert.equal(a.transport.stats().inboundConnections, 0);
  assert.equal(a.received.length, 0);
});

async function connectPlain({ port }: TestPeer): Promise<Socket> {
  return connect(port, "127.0.0.1");
}

/** Connects with the certificate of member 2. */
async function connectTls(peer: TestPeer): Promise<Socket> {
  return (await secureSocketsOf(2)).connect(
    { host: "127.0.0.1", port: peer.port },
    peer.member().name,
  );
}

/**
 * Waits until the other side has closed the socket.
 * @returns all bytes that it sent
 */
async function untilClosed(t: TestContext, socket: Socket): Promise<Buffer> {
  t.after(() => socket.destroy());
  const chunks: Buffer[] = [];
  socket.on("data", (chunk: Buffer) => chunks.push(chunk));
  socket.on("error", () => undefined);
  await new Promise<void>((resolve) => socket.on("close", () => resolve()));
  return Buffer.concat(chunks);
}

async function idle(t: TestContext, peer: TestPeer): Promise<Buffer> {
  return untilClosed(t, await connectPlain(peer));
}

const { hello: HELLO } = new DialHandshake(options(2), target(1, "messages"));
const GARBAGE = Buffer.alloc(100_000, "GET / ");

const openings = [
  { what: "garbage", open: connectPlain, bytes: GARBAGE, reason: "unencrypted" },
  { what: "garbage in TLS", open: connectTls, bytes: GARBAGE, reason: "unexpectedBytes" },
  { what: "a hello without TLS", open: connectPlain, bytes: HELLO, reason: "unencrypted" },
  { what: "a hello of version 2", open: connectTls, bytes: HELLO.with(4, 2), reason: "badHello" },
];

for (const { what, open, bytes, reason } of openings) {
  test(`a peer connection that begins with ${what} is closed without a response`, async (t) => {
    const a = await startPeer(t, 1);
    const socket = await open(a);
    socket.write(bytes);
    assert.equal((await untilClosed(t, socket)).length, 0);
    assert.deepEqual([...a.transport.stats().rejected], [[reason, 1]]);
    assert.equal(a.transport.stats().pendingHandshakes, 0);
  });
}

for (const step of ["TLS handshake", "proof"]) {
  test(`a peer connection is closed at the handshake deadline if the peer hasn't finished its ${step}`, async (t) => {
    const a = await startPeer(t, 1);
    const socket = step === "proof" ? await connectTls(a) : await connectPlain(a);
    const closed = untilClosed(t, socket);
    socket.write(step === "proof" ? HELLO : Uint8Array.of(0x16, 3));
    if (step === "proof") await once(socket, "data");
    await until(() => a.transport.stats().pendingHandshakes === 1, "it is pending");
    a.runtime.advance(defaultTransportLimits.handshakeMsMax - 1);
    assert.equal(a.transport.stats().pendingHandshakes, 1);
    a.runtime.advance(1);
    await closed;
    assert.ok(rejectedFor(a, "deadline"));
  });
}

test("a dialled peer that never responds is abandoned at the deadline", async (t) => {
  const silent = await startPeer(t, 2);
  const a = await startPeer(t, 1);
  // Start a listener that accepts connections but never sends anything.
  const { createServer } = await import("node:net");
  const mute = createServer(() => undefined);
  const port = await listenOn(mute);
  t.after(() => mute.close());
  a.transport.setPeers([{ ...silent.member(), peerAddress: `127.0.0.1:${port}` }]);
  a.runtime.advance(defaultTransportLimits.connectMsMax);
  await until(() => a.unreachable.length === 1, "abandoned");
  assert.ok(rejectedFor(a, "deadline"));
});

test("pending handshakes are limited, and the oldest is dropped to let a member connect", async (t) => {
  const a = await startPeer(t, 1, { limits: { pendingHandshakesMax: 5 } });
  const idlers = Array.from({ length: 12 }, () => idle(t, a));
  await until(() => (a.transport.stats().rejected.get("crowded") ?? 0) === 7, "the oldest go");
  assert.equal(a.transport.stats().pendingHandshakes, 5);
  const b = await startPeer(t, 2);
  b.transport.setPeers([a.member()]);
  await until(() => a.transport.stats().inboundConnections === 1, "the member gets in");
  await a.transport.close();
  await Promise.all(idlers);
});

test("at the connection limit, pending handshakes are dropped first, then new connections", async (t) => {
  const a = await startPeer(t, 1, { limits: { connectionsMax: 3 } });
  const [b, c] = [await startPeer(t, 2), await startPeer(t, 3)];
  const idlers = Array.from({ length: 5 }, () => idle(t, a));
  const crowded = (): number => a.transport.stats().rejected.get("crowded") ?? 0;
  await until(() => crowded() === 2, "no more than three");
  for (const peer of [b, c]) peer.transport.setPeers([a.member()]);
  await until(() => a.transport.stats().inboundConnections === 2, "members get in");
  assert.equal(a.transport.stats().pendingHandshakes, 1);
  const d = await startPeer(t, 4);
  d.transport.setPeers([a.member()]);
  await until(() => a.transport.stats().inboundConnections === 3, "the last idler gives way");
  const e = await startPeer(t, 5);
  const before = crowded();
  e.transport.setPeers([a.member()]);
  await until(() => crowded() > before, "a fourth is rejected");
  assert.equal(a.transport.stats().inboundConnections, 3);
  assert.equal(a.transport.stats().pendingHandshakes, 0);
  await a.transport.close();
  await Promise.all(idlers);
});

test("a node rejects peer connections as not ready until its Raft replica has started", async (t) => {
  const runtime = new ManualRuntime();
  const certificate = await certificateOf(1);
  const early = new TcpTransport({
    onQuery: echo,
    certificate: { current: () => certificate },
    ...options(1),
    secrets: () => [SECRET],
    listen: { host: "127.0.0.1", port: 0 },
    limits: defaultTransportLimits,
    runtime,
    log: { info: () => undefined, warn: () => undefined },
  });
  t.after(() => early.close());
  const port = await early.listen();
  const b = await startPeer(t, 2);
  b.transport.setPeers([memberAt(1, port)]);
  await until(() => early.stats().rejected.get("notReady") === 1, "rejected");
});

test("a peer secret that is short enough to guess is rejected at startup", async () => {
  const certificate = await certificateOf(1);
  const secrets = () => [new Uint8Array(31)];
  const short = { ...options(1), secrets, listen: { host: "127.0.0.1", port: 0 } };
  assert.throws(
    () =>
      new TcpTransport({
        onQuery: echo,
        ...short,
        certificate: { current: () => certificate },
        limits: defaultTransportLimits,
        runtime: new ManualRuntime(),
        log: { info: () => undefined, warn: () => undefined },
      }),
    { name: "RangeError", message: "the peer secret has 31 bytes, it needs at least 32" },
  );
});

test("during a secret rotation, two nodes connect whichever loads the new secret first", async (t) => {
  const next = new Uint8Array(32).fill(9);
  const held = new Map([1, 2].map((id) => [id, [SECRET]]));
  const start = (id: number) => startPeer(t, id, { secrets: () => held.get(id) ?? [] });
  const [a, b] = [await start(1), await start(2)];
  const connects = async (what: string): Promise<void> => {
    a.transport.setPeers([]);
    a.runtime.advance(defaultTransportLimits.removedLingerMs);
    a.transport.setPeers([b.member()]);
    let failures = a.transport.stats().peers[0]?.connectFailures ?? 0;
    await until(() => {
      const [link] = a.transport.stats().peers;
      if (link !== undefined && link.connectFailures > failures) {
        failures = link.connectFailures;
        a.runtime.advance(defaultTransportLimits.reconnectMsMax);
      }
      return link?.connected === true;
    }, what);
  };
  await connects("both have the old secret");
  held.set(1, [next, SECRET]);
  await connects("the dialler has both, the acceptor the old one");
  held.set(2, [next, SECRET]);
  await connects("both have both");
  held.set(1, [next]);
  await connects("the dialler has the new secret, the acceptor both");
  held.set(1, [next, SECRET]);
  held.set(2, [next]);
  await connects("the dialler has both, the acceptor the new one");
  held.set(1, [SECRET]);
  a.transport.setPeers([]);
  a.runtime.advance(defaultTransportLimits.removedLingerMs);
  const before = b.transport.stats().rejected.get("wrongProof") ?? 0;
  a.transport.setPeers([b.member()]);
  const rejected = () => b.transport.stats().rejected.get("wrongProof") ?? 0;
  await until(() => rejected() > before, "the old secret is rejected in the end");
});
