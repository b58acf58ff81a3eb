/** Tests TLS between nodes: large frames, renewed certificates, impostors, damaged records. */
import assert from "node:assert/strict";
import { connect, createServer, type Socket } from "node:net";
import { type TestContext, test } from "node:test";
import { connect as connectTls } from "node:tls";
import { createCa, validForDays } from "../../../../certificates/src/index.ts";
import { listenOn } from "../../../../tests/listen.test-kit.ts";
import { dialAs } from "../../../testing/transport/rogue-peer.ts";
import {
  append,
  CA,
  certificateOf,
  connectAll,
  entrySizes,
  heartbeat,
  isConnected,
  startPeer,
  type TestPeer,
  turns,
  until,
} from "../../../testing/transport/transport.ts";
import { toNodeId } from "../../raft/index.ts";
import { defaultTransportLimits } from "../options.ts";
import type { Purpose } from "./handshake.ts";

const MEBIBYTE = 1_048_576;
const DAY_MS = 86_400_000;

test("messages of all sizes arrive over TLS intact and in order", async (t) => {
  const [a, b] = [await startPeer(t, 1), await startPeer(t, 2)];
  await connectAll(a, b);
  const sizes = [[1], [3 * MEBIBYTE], [10, 300_000, 0, 262_144], [5]];
  for (const some of sizes) a.transport.send(b.id, append(1, 2, some));
  await until(() => b.received.length === sizes.length, "all arrive");
  assert.deepEqual(b.received.map(entrySizes), sizes);
});

test("a peer link opens a second connection, which carries heartbeats", async (t) => {
  const [a, b] = [await startPeer(t, 1), await startPeer(t, 2)];
  await connectAll(a, b);
  a.runtime.advance(defaultTransportLimits.pingMs);
  await until(() => a.transport.stats().peers[0]?.urgentConnected === true, "the second one is up");
  a.transport.send(b.id, heartbeat(1, 2, 1));
  await until(() => b.received.length === 1, "a heartbeat arrives");
});

test("peers reconnect with a renewed TLS certificate before the old one expires, and lose no message", async (t) => {
  const [a, b] = [await startPeer(t, 1), await startPeer(t, 2)];
  await connectAll(a, b);
  const isRenewed = ({ logs }: TestPeer): boolean => /replacing the conn/.test(logs.join("\n"));
  // Advance both clocks, so that both nodes replace their connections at the same moment.
  const pass = (days: number): void => {
    for (const { runtime } of [a, b]) {
      runtime.wallAheadMs = DAY_MS * days;
      runtime.advance(defaultTransportLimits.pingMs);
    }
  };
  pass(0.51);
  await turns(200);
  assert.equal(isRenewed(a) || isRenewed(b), false, "there is no newer one");
  b.replaceCertificate(await certificateOf(2, { validity: validForDays(3) }));
  const sent: number[][] = [];
  const send = (): void => {
    sent.push([sent.length + 1]);
    a.transport.send(b.id, append(1, 2, [sent.length]));
    b.transport.send(a.id, append(2, 1, [sent.length]));
  };
  send();
  pass(0.76);
  await until(() => {
    if (sent.length < 1_000) send();
    const areConnected = isConnected(a, 2) && isConnected(b, 1);
    return isRenewed(a) && isRenewed(b) && areConnected && sent.length === 1_000;
  }, "other connections");
  const haveAll = (): boolean => [a, b].every(({ received }) => received.length === sent.length);
  await until(haveAll, "all arrive");
  for (const { received, unreachable } of [a, b]) {
    assert.deepEqual(received.map(entrySizes), sent);
    assert.deepEqual(unreachable, []);
  }
});

test("a connection stays open if the new certificate is invalid, with one warning", async (t) => {
  const [a, b] = [await startPeer(t, 1), await startPeer(t, 2)];
  await connectAll(a, b);
  const by = await createCa("Others", validForDays(1));
  b.replaceCertificate(await certificateOf(2, { by }));
  const warnings = (): number => a.logs.filter((line) => /can't be replaced/.test(line)).length;
  a.runtime.wallAheadMs = DAY_MS * 0.51;
  a.runtime.advance(defaultTransportLimits.pingMs);
  await until(() => warnings() === 1, "a warning");
  a.runtime.wallAheadMs = DAY_MS * 2;
  a.runtime.advance(defaultTransportLimits.pingMs);
  await turns(200);
  assert.equal(warnings(), 1);
  assert.ok(isConnected(a, 2));
  a.transport.send(b.id, heartbeat(1, 2, 1));
  await until(() => b.received.length === 1, "the connection works");
});

test("a peer whose certificate names another member is dropped once the members are known", async (t) => {
  const [a, c] = [await startPeer(t, 1), await startPeer(t, 3)];
  // Peer 3 has a certificate, and claims to be peer 2.
  const liar = await startPeer(t, 2, { certificate: await certificateOf(3) });
  liar.transport.setPeers([a.member()]);
  await until(() => isConnected(liar, 1), "a node without members lets it in");
  a.transport.setPeers([liar.member(), c.member()]);
  await until(() => !isConnected(liar, 1), "until it knows better");
  await until(() => (a.transport.stats().rejected.get("badCertificate") ?? 0) > 0, "is rejected");
});

/** Connects with peer 2's own certificate, but claims to be peer 3. */
async function lie(t: TestContext, to: TestPeer, purpose: Purpose): Promise<Socket> {
  const outcome = await dialAs(t, to, { purpose, self: toNodeId(3), certified: 2 });
  assert.ok(outcome.type === "proved");
  return outcome.socket;
}

test("a peer that poses as another member loses its heartbeat and snapshot connections once the member list is known", async (t) => {
  const [a, c] = [await startPeer(t, 1), await startPeer(t, 3)];
  c.transport.setPeers([a.member()]);
  await until(() => isConnected(c, 1), "a node without members lets it in");
  const lies = [await lie(t, a, "urgent"), await lie(t, a, "snapshot")];
  a.transport.setPeers([c.member()]);
  await until(() => lies.every(({ closed }) => closed), "until it knows better");
  assert.ok(isConnected(c, 1));
});

/**
 * Starts a TCP relay to a peer.
 * @param pass forwards the bytes to the peer, or alters them
 */
async function startRelay(
  t: TestContext,
  peer: TestPeer,
  pass: (far: Socket, bytes: Buffer) => void,
): Promise<number> {
  const server = createServer((near) => {
    const far = connect(peer.port, "127.0.0.1");
    for (const socket of [near, far]) {
      socket.on("error", () => undefined);
      t.after(() => socket.destroy());
    }
    far.pipe(near);
    near.on("data", (bytes: Buffer) => pass(far, bytes));
  });
  t.after(() => server.close());
  return await listenOn(server);
}

const damagedRecord = Buffer.from(`1703030020${"00".repeat(32)}`, "hex");

/** The faults to inject together with the last bytes of a TLS handshake. */
const sequels: Readonly<Record<string, (far: Socket, last: Buffer) => void>> = {
  "a damaged record": (far, last) => far.write(Buffer.concat([last, damagedRecord])),
  "a reset": (far, last) => {
    far.write(last);
    far.resetAndDestroy();
  },
};

for (const [what, finish] of Object.entries(sequels)) {
  test(`a TLS client without a certificate can't crash a node by following its handshake with ${what}`, async (t) => {
    const [a, b] = [await startPeer(t, 1), await startPeer(t, 2)];
    // Relay the TLS ClientHello unchanged, and inject the fault with the client's final bytes.
    const port = await startRelay(t, a, (far, bytes) => {
      if (bytes[0] === 0x16) far.write(bytes);
      else finish(far, bytes);
    });
    const checkServerIdentity = (): undefined => undefined;
    const server = { host: "127.0.0.1", port, ca: CA.cert, checkServerIdentity };
    const stranger = connectTls(server).on("error", () => undefined);
    t.after(() => stranger.destroy());
    await until(() => a.transport.stats().rejected.size > 0, "it's rejected");
    await connectAll(a, b);
  });
}

test("a damaged TLS record closes the connection at once", async (t) => {
  const [a, b] = [await startPeer(t, 1), await startPeer(t, 2)];
  let isDamaging = false;
  const port = await startRelay(t, b, (far, bytes) => {
    far.write(isDamaging ? Buffer.concat([damagedRecord, bytes]) : bytes);
  });
  a.transport.setPeers([{ ...b.member(), peerAddress: `127.0.0.1:${port}` }]);
  await until(() => isConnected(a, 2), "connected");
  isDamaging = true;
  a.transport.send(b.id, append(1, 2, [1_000]));
  await until(() => b.transport.stats().inboundConnections === 0, "the acceptor notices");
  await until(() => !isConnected(a, 2), "so does the dialler");
});

/** Ends a connection in the middle of a TLS record, as a broken link does. */
test("a connection that is cut in the middle of a TLS record is reestablished", async (t) => {
  const [a, b] = [await startPeer(t, 1), await startPeer(t, 2)];
  const halves: (() => void)[] = [];
  const server = createServer({ allowHalfOpen: true }, (near) => {
    const far = connect({ port: b.port, host: "127.0.0.1", allowHalfOpen: true });
    let isCut = false;
    for (const socket of [near, far]) {
      socket.on("error", () => undefined);
      t.after(() => socket.destroy());
    }
    far.on("data", (bytes) => near.write(bytes));
    near.on("data", (bytes: Buffer) => {
      // Close the connection mid-message in one direction, and leave the reverse direction open.
      if (isCut) far.end(bytes.subarray(0, Math.ceil(bytes.length / 2)));
      else far.write(bytes);
    });
    halves.push(() => {
      isCut = true;
    });
  });
  t.after(() => server.close());
  const peerAddress = `127.0.0.1:${await listenOn(server)}`;
  a.transport.setPeers([{ ...b.member(), peerAddress }]);
  await until(() => isConnected(a, 2), "connected");
  for (const cut of halves) cut();
  a.transport.send(b.id, append(1, 2, [1_000]));
  await until(() => b.transport.stats().inboundConnections === 0, "the acceptor notices");
  a.runtime.advance(defaultTransportLimits.silenceMsMax * 2);
  await until(() => a.unreachable.length === 1, "so does the dialler");
  a.runtime.advance(defaultTransportLimits.reconnectMsMax);
  await until(() => isConnected(a, 2), "connected again");
  a.transport.send(b.id, append(1, 2, [7]));
  await until(() => b.received.some((one) => entrySizes(one)?.[0] === 7), "a message arrives");
});
