import assert from "node:assert/strict";
import { connect, createServer, type Socket } from "node:net";
import { type TestContext, test } from "node:test";
import { listenOn } from "../../../tests/listen.test-kit.ts";
import { dialAs } from "../../testing/transport/rogue-peer.ts";
import {
  append,
  entrySizes,
  heartbeat,
  isConnected,
  memberAt,
  redial,
  startPeer,
  type TestPeer,
  turns,
  until,
} from "../../testing/transport/transport.ts";

interface Passing {
  readonly purpose: "messages" | "urgent";
  readonly near: Socket;
}

/** A TCP relay from one peer to another, which tracks every connection through it. */
class Relay {
  readonly open = new Set<Passing>();
  urgentRejected = 0;
  rejectsUrgent = false;
  port = 0;

  static async to(t: TestContext, peer: TestPeer): Promise<Relay> {
    const relay = new Relay();
    const server = createServer((near) => {
      near.on("error", () => undefined);
      near.once("data", (hello: Buffer) => relay.#pass(near, hello, peer.port));
    });
    relay.port = await listenOn(server);
    t.after(() => {
      server.close();
      for (const { near } of relay.open) near.destroy();
    });
    return relay;
  }

  get purposes(): string[] {
    return [...this.open].map(({ purpose }) => purpose);
  }

  /** Blocks all traffic on the connections that aren't for urgent messages. */
  hold(): void {
    for (const { purpose, near } of this.open) if (purpose !== "urgent") near.pause();
  }

  release(): void {
    for (const { near } of this.open) near.resume();
  }

  #pass(near: Socket, hello: Buffer, port: number): void {
    // TLS hides a connection's purpose, but the urgent one is always dialled after the main one.
    const purpose: Passing["purpose"] = this.purposes.includes("messages") ? "urgent" : "messages";
    if (purpose === "urgent" && this.rejectsUrgent) {
      this.urgentRejected += 1;
      near.destroy();
      return;
    }
    const passing = { purpose, near };
    this.open.add(passing);
    const far = connect({ host: "127.0.0.1", port, noDelay: true });
    far.on("error", () => undefined).on("close", () => near.destroy());
    near.on("close", () => {
      this.open.delete(passing);
      far.destroy();
    });
    far.write(hello);
    near.pipe(far);
    far.pipe(near);
  }
}

/** Connects two peers, so that the first reaches the second through a relay. */
async function connected(t: TestContext): Promise<{ a: TestPeer; b: TestPeer; relay: Relay }> {
  const a = await startPeer(t, 1);
  const b = await startPeer(t, 2);
  const relay = await Relay.to(t, b);
  a.transport.setPeers([memberAt(2, relay.port)]);
  await until(() => isConnected(a, 2), "connected");
  return { a, b, relay };
}

async function becomesUrgent(a: TestPeer, relay: Relay): Promise<void> {
  a.runtime.advance(1_000);
  await until(() => a.transport.stats().peers[0]?.urgentConnected === true, "a second connection");
  assert.ok(relay.purposes.includes("urgent"));
}

test("a heartbeat doesn't wait behind log entries that are being sent", async (t) => {
  const { a, b, relay } = await connected(t);
  await becomesUrgent(a, relay);
  relay.hold();
  a.transport.send(b.id, append(1, 2, [100_000]));
  a.transport.send(b.id, heartbeat(1, 2, 1));
  await until(() => b.received.length === 1, "the heartbeat arrives");
  // An append message, even an empty one, must stay in order behind earlier entries.
  a.transport.send(b.id, append(1, 2, []));
  relay.release();
  await until(() => b.received.length === 3, "all arrive");
  assert.deepEqual(b.received.map(entrySizes), [null, [100_000], []]);
});

test("a peer that rejects the urgent connection gets all messages on the main one", async (t) => {
  const { a, b, relay } = await connected(t);
  relay.rejectsUrgent = true;
  // The attempts come at intervals of 1, 2, 4, 8 … seconds.
  for (let second = 0; second < 16; second += 1) {
    a.runtime.advance(1_000);
    b.runtime.advance(1_000);
    await turns(100);
  }
  assert.equal(relay.urgentRejected, 5);
  a.transport.send(b.id, heartbeat(1, 2, 1));
  await until(() => b.received.length === 1, "the heartbeat arrives");
  assert.deepEqual(a.unreachable, []);
  const logged = a.logs.filter((line) => line.includes("rejected"));
  assert.equal(logged.length, 1, "reported once");
});

test("the urgent connection closes and reconnects together with the main one", async (t) => {
  const { a, b, relay } = await connected(t);
  await becomesUrgent(a, relay);
  for (const { purpose, near } of relay.open) if (purpose !== "urgent") near.destroy();
  await until(() => a.unreachable.length === 1 && relay.open.size === 0, "both are closed");
  await redial(a, 100, "connected again");
  await becomesUrgent(a, relay);
  a.transport.send(b.id, heartbeat(1, 2, 1));
  await until(() => b.received.length === 1, "the heartbeat arrives");
});

test("if the urgent connection breaks, the main one carries its messages until it's back", async (t) => {
  const { a, b, relay } = await connected(t);
  await becomesUrgent(a, relay);
  for (const { purpose, near } of relay.open) if (purpose === "urgent") near.destroy();
  await until(() => relay.open.size === 1, "it is closed");
  await turns(100);
  a.transport.send(b.id, heartbeat(1, 2, 1));
  await until(() => b.received.length === 1, "the heartbeat arrives");
  assert.deepEqual(a.unreachable, [], "the peer is still reached");
  await becomesUrgent(a, relay);
});

test("an urgent connection that keeps breaking is redialled with a growing backoff", async (t) => {
  const { a, relay } = await connected(t);
  let made = 0;
  for (let second = 0; second < 16; second += 1) {
    a.runtime.advance(1_000);
    await turns(100);
    for (const { purpose, near } of relay.open) {
      if (purpose !== "urgent") continue;
      made += 1;
      near.destroy();
    }
    await turns(100);
  }
  assert.equal(made, 5);
  assert.equal(isConnected(a, 2), true);
});

test("a peer's congested main connection is kept as long as the peer responds on its high-priority connection", async (t) => {
  const { a, b, relay } = await connected(t);
  await becomesUrgent(a, relay);
  relay.hold();
  // Make peer b dial peer a. Peer a then probes its old connection, in case b has restarted.
  b.transport.setPeers([a.member()]);
  await until(() => a.transport.stats().inboundConnections === 1, "b dials too");
  await turns(100);
  a.runtime.advance(500);
  await turns(100);
  assert.equal(isConnected(a, 2), true);
  assert.deepEqual(a.unreachable, []);
});

test("a connection isn't considered dead while a response waits to be read", async (t) => {
  const a = await startPeer(t, 1);
  const b = await startPeer(t, 2);
  a.transport.setPeers([b.member()]);
  await until(() => isConnected(a, 2), "connected");
  await turns(100);
  b.transport.setPeers([a.member()]);
  await until(() => a.transport.stats().inboundConnections === 1, "b dials too");
  // Give peer b one event loop turn to read peer a's liveness probe and respond.
  await turns(1);
  a.runtime.advance(500);
  await turns(100);
  assert.equal(isConnected(a, 2), true);
  assert.deepEqual(a.unreachable, []);
});

test("an urgent connection is rejected if its peer has no main connection", async (t) => {
  const a = await startPeer(t, 1);
  const outcome = await dialAs(t, a, { purpose: "urgent", self: memberAt(2, 1).id });
  assert.equal(outcome.type, "rejected");
  assert.equal(a.transport.stats().rejected.get("unaccompanied"), 1);
});
