import assert from "node:assert/strict";
import { connect, createServer, type Socket } from "node:net";
import { type TestContext, test } from "node:test";
import { dialAs } from "../../testing/transport/rogue-peer.ts";
import {
  append,
  entrySizes,
  heartbeat,
  isConnected,
  memberAt,
  startPeer,
  type TestPeer,
  turns,
  until,
} from "../../testing/transport/transport.ts";
import { boundPort } from "./options.ts";

interface Passing {
  readonly purpose: "messages" | "urgent";
  readonly near: Socket;
}

/** The way from one peer to another, with every connection that takes it. */
class Way {
  readonly open = new Set<Passing>();
  urgentRejected = 0;
  rejectsUrgent = false;
  port = 0;

  static async to(t: TestContext, peer: TestPeer): Promise<Way> {
    const way = new Way();
    const server = createServer((near) => {
      near.on("error", () => undefined);
      near.once("data", (hello: Buffer) => way.#pass(near, hello, peer.port));
    });
    await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
    way.port = boundPort(server);
    t.after(() => {
      server.close();
      for (const { near } of way.open) near.destroy();
    });
    return way;
  }

  get purposes(): string[] {
    return [...this.open].map(({ purpose }) => purpose);
  }

  /** Nothing more passes on connections that aren't for urgent messages. */
  hold(): void {
    for (const { purpose, near } of this.open) if (purpose !== "urgent") near.pause();
  }

  release(): void {
    for (const { near } of this.open) near.resume();
  }

  #pass(near: Socket, hello: Buffer, port: number): void {
    // TLS hides the purpose. A peer only dials the second connection while it has the first.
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

/** Two peers, of which the first reaches the second on this way. */
async function connected(t: TestContext): Promise<{ a: TestPeer; b: TestPeer; way: Way }> {
  const a = await startPeer(t, 1);
  const b = await startPeer(t, 2);
  const way = await Way.to(t, b);
  a.transport.setPeers([memberAt(2, way.port)]);
  await until(() => isConnected(a, 2), "connected");
  return { a, b, way };
}

async function becomesUrgent(a: TestPeer, way: Way): Promise<void> {
  a.runtime.advance(1_000);
  await until(() => a.transport.stats().peers[0]?.urgentConnected === true, "a second connection");
  assert.ok(way.purposes.includes("urgent"));
}

test("a heartbeat doesn't wait behind entries that are on their way", async (t) => {
  const { a, b, way } = await connected(t);
  await becomesUrgent(a, way);
  way.hold();
  a.transport.send(b.id, append(1, 2, [100_000]));
  a.transport.send(b.id, heartbeat(1, 2, 1));
  await until(() => b.received.length === 1, "the heartbeat arrives");
  // What belongs to the log stays behind its entries.
  a.transport.send(b.id, append(1, 2, []));
  way.release();
  await until(() => b.received.length === 3, "all arrive");
  assert.deepEqual(b.received.map(entrySizes), [null, [100_000], []]);
});

test("a peer that rejects the second connection gets everything on the first", async (t) => {
  const { a, b, way } = await connected(t);
  way.rejectsUrgent = true;
  // At 1, 2, 4, 8 … seconds after the one before.
  for (let second = 0; second < 16; second += 1) {
    a.runtime.advance(1_000);
    b.runtime.advance(1_000);
    await turns(100);
  }
  assert.equal(way.urgentRejected, 5);
  a.transport.send(b.id, heartbeat(1, 2, 1));
  await until(() => b.received.length === 1, "the heartbeat arrives");
  assert.deepEqual(a.unreachable, []);
  const logged = a.logs.filter((line) => line.includes("rejected"));
  assert.equal(logged.length, 1, "reported once");
});

test("the second connection ends with the first, and comes back with it", async (t) => {
  const { a, b, way } = await connected(t);
  await becomesUrgent(a, way);
  for (const { purpose, near } of way.open) if (purpose !== "urgent") near.destroy();
  await until(() => a.unreachable.length === 1 && way.open.size === 0, "both are closed");
  await until(() => {
    a.runtime.advance(100);
    return isConnected(a, 2);
  }, "connected again");
  await becomesUrgent(a, way);
  a.transport.send(b.id, heartbeat(1, 2, 1));
  await until(() => b.received.length === 1, "the heartbeat arrives");
});

test("when the second connection breaks, the first takes over until it is back", async (t) => {
  const { a, b, way } = await connected(t);
  await becomesUrgent(a, way);
  for (const { purpose, near } of way.open) if (purpose === "urgent") near.destroy();
  await until(() => way.open.size === 1, "it is closed");
  await turns(100);
  a.transport.send(b.id, heartbeat(1, 2, 1));
  await until(() => b.received.length === 1, "the heartbeat arrives");
  assert.deepEqual(a.unreachable, [], "the peer is still reached");
  await becomesUrgent(a, way);
});

test("a second connection that keeps breaking is made less and less often", async (t) => {
  const { a, way } = await connected(t);
  let made = 0;
  for (let second = 0; second < 16; second += 1) {
    a.runtime.advance(1_000);
    await turns(100);
    for (const { purpose, near } of way.open) {
      if (purpose !== "urgent") continue;
      made += 1;
      near.destroy();
    }
    await turns(100);
  }
  assert.equal(made, 5);
  assert.equal(isConnected(a, 2), true);
});

test("a busy connection isn't taken for dead while the second one responds", async (t) => {
  const { a, b, way } = await connected(t);
  await becomesUrgent(a, way);
  way.hold();
  // When a peer dials, the connection to it is probed: the peer may have restarted elsewhere.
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
  // In this turn, b reads the probe and responds.
  await turns(1);
  a.runtime.advance(500);
  await turns(100);
  assert.equal(isConnected(a, 2), true);
  assert.deepEqual(a.unreachable, []);
});

test("a connection for urgent messages alone is rejected", async (t) => {
  const a = await startPeer(t, 1);
  const outcome = await dialAs(t, a, { purpose: "urgent", self: memberAt(2, 1).id });
  assert.equal(outcome.type, "rejected");
  assert.equal(a.transport.stats().rejected.get("unaccompanied"), 1);
});
