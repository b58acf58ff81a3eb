import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { test } from "node:test";
import {
  connectAll,
  heartbeat,
  isConnected,
  memberAt,
  startPair,
  startPeer,
  type TestPeer,
  turns,
  until,
} from "../../../testing/transport/transport.ts";
import { toRevision } from "../../kv/index.ts";
import { type SnapshotMetadata, toLogIndex, toNodeId, toTerm } from "../../raft/index.ts";
import type { IncomingSnapshot, SnapshotSource } from "../../replica/index.ts";
import { defaultTransportLimits } from "../options.ts";

const CHUNK = 256 * 1024;
const metadata: SnapshotMetadata = {
  index: toLogIndex(90),
  term: toTerm(6),
  configurationIndex: toLogIndex(80),
  configuration: { members: [memberAt(1, 5101), memberAt(2, 5102)] },
};

interface TestSource extends SnapshotSource {
  readonly taken: () => number;
  readonly hash: () => string;
}

/** Returns a snapshot source with pseudo-random chunks, one per turn of the event loop. */
function sourceOf(chunks: number, chunkBytes: number = CHUNK): TestSource {
  const hash = createHash("sha256");
  let taken = 0;
  let open = true;
  return {
    metadata,
    revision: toRevision(1),
    next: (done) => {
      assert.ok(open, "the source is open while it is read");
      setImmediate(() => {
        assert.ok(open, "the source is not closed while a chunk is being read");
        if (taken === chunks) return done(null);
        taken += 1;
        const chunk = new Uint8Array(chunkBytes).fill(taken);
        hash.update(chunk);
        done(chunk);
      });
    },
    close: () => {
      open = false;
    },
    taken: () => taken,
    hash: () => hash.digest("hex"),
  };
}

interface Consumed {
  chunks: number;
  ended: boolean;
  failed: boolean;
  readonly hash: () => string;
}

function consume(snapshot: IncomingSnapshot): Consumed {
  const hash = createHash("sha256");
  const consumed: Consumed = {
    chunks: 0,
    ended: false,
    failed: false,
    hash: () => hash.digest("hex"),
  };
  snapshot.read(
    (chunk, next) => {
      if (chunk === null) {
        consumed.ended = true;
        return;
      }
      consumed.chunks += 1;
      hash.update(chunk);
      setImmediate(next);
    },
    () => {
      consumed.failed = true;
    },
  );
  return consumed;
}

async function offered(peer: TestPeer): Promise<IncomingSnapshot> {
  await until(() => peer.snapshots.length > 0, "a snapshot is offered");
  const snapshot = peer.snapshots.shift();
  assert.ok(snapshot !== undefined);
  return snapshot;
}

function deliver(from: TestPeer, to: TestPeer, source: SnapshotSource): boolean[] {
  const outcomes: boolean[] = [];
  from.transport.sendSnapshot(to.id, toTerm(7), source, (delivered) => {
    source.close();
    outcomes.push(delivered);
  });
  assert.deepEqual(outcomes, [], "never before the call returns");
  return outcomes;
}

test("a snapshot arrives whole, and its acceptance is reported to the sender", async (t) => {
  const [a, b] = await startPair(t);
  const source = sourceOf(40);
  const outcomes = deliver(a, b, source);
  const snapshot = await offered(b);
  assert.deepEqual(snapshot.metadata, metadata);
  assert.equal(snapshot.term, 7);
  assert.equal(snapshot.from, a.id);
  const consumed = consume(snapshot);
  await until(() => consumed.ended, "the end arrives");
  assert.equal(consumed.chunks, 40);
  assert.equal(consumed.hash(), source.hash());
  await turns();
  assert.deepEqual(outcomes, [], "delivered only once it is installed");
  snapshot.accept();
  await until(() => outcomes.length === 1, "the sender is notified");
  assert.deepEqual(outcomes, [true]);
  assert.equal(consumed.failed, false);
  await until(
    () => b.transport.stats().snapshotsReceiving === 0,
    "nothing is left at the receiver",
  );
  assert.equal(a.transport.stats().snapshotsSending, 0);
  assert.equal(a.transport.stats().peers[0]?.snapshotBytesSent, 40 * CHUNK);
});

test("during a 50 MB snapshot, heartbeats wait for only a few windows of chunks", async (t) => {
  const [a, b] = await startPair(t);
  const outcomes = deliver(a, b, sourceOf(200));
  const snapshot = await offered(b);
  const consumed = consume(snapshot);
  let roundTrips = 0;
  let chunksPerTripMax = 0;
  while (!consumed.ended) {
    const before = consumed.chunks;
    a.transport.send(b.id, heartbeat(1, 2, roundTrips));
    await until(() => b.received.length > roundTrips, "the heartbeat arrives");
    b.transport.send(a.id, heartbeat(2, 1, roundTrips));
    await until(() => a.received.length > roundTrips, "the response arrives");
    roundTrips += 1;
    chunksPerTripMax = Math.max(chunksPerTripMax, consumed.chunks - before);
  }
  snapshot.accept();
  await until(() => outcomes.length === 1, "delivered");
  assert.deepEqual(outcomes, [true]);
  assert.equal(consumed.chunks, 200);
  // On a shared connection, a round trip would wait for all the chunks in the socket buffers.
  assert.ok(
    chunksPerTripMax <= 3 * defaultTransportLimits.snapshotWindowChunks,
    `${chunksPerTripMax}`,
  );
  assert.ok(roundTrips >= 20, `${roundTrips} round trips during the snapshot`);
});

test("a snapshot sender pauses once the maximum number of chunks is unacknowledged by the receiver", async (t) => {
  const a = await startPeer(t, 1, { limits: { snapshotWindowChunks: 3 } });
  const b = await startPeer(t, 2, { limits: { snapshotWindowChunks: 3 } });
  await connectAll(a, b);
  const source = sourceOf(20);
  const outcomes = deliver(a, b, source);
  const snapshot = await offered(b);
  await until(() => source.taken() === 3, "the window fills");
  await turns(200);
  assert.equal(source.taken(), 3);
  let release: () => void = () => assert.fail("no chunk came");
  snapshot.read(
    (_chunk, next) => {
      release = next;
    },
    () => undefined,
  );
  await turns();
  release();
  release();
  await until(() => source.taken() === 4, "one chunk more for one consumed, however often asked");
  await turns(200);
  assert.equal(source.taken(), 4);
  snapshot.reject();
  await until(() => outcomes.length === 1, "the sender is notified");
  assert.deepEqual(outcomes, [false]);
});

test("a rejected snapshot is reported to the sender, before and while it is read", async (t) => {
  const [a, b] = await startPair(t);
  const early = deliver(a, b, sourceOf(20));
  const rejected = await offered(b);
  rejected.reject();
  rejected.reject();
  await until(() => early.length === 1, "reported");
  const late = deliver(a, b, sourceOf(20));
  await until(() => b.transport.stats().snapshotsReceiving <= 1, "the first is gone");
  const snapshot = await offered(b);
  snapshot.read(
    () => snapshot.reject(),
    () => assert.fail("who rejects is not notified of a break"),
  );
  await until(() => late.length === 1, "reported");
  assert.deepEqual([...early, ...late], [false, false]);
  assert.equal(isConnected(a, 2), true, "the other connection stays");
});

test("a broken snapshot connection is reported once to each side", async (t) => {
  const [a, b] = await startPair(t);
  const outcomes = deliver(a, b, sourceOf(1_000));
  const snapshot = await offered(b);
  const consumed = consume(snapshot);
  await until(() => consumed.chunks > 3, "it flows");
  await a.transport.close();
  await until(() => consumed.failed, "the receiver is notified");
  await until(() => outcomes.length === 1, "the sender is notified");
  assert.deepEqual(outcomes, [false]);
  snapshot.reject();
  snapshot.accept();
  const restarted = deliver(b, a, sourceOf(2));
  await until(() => restarted.length === 1, "nobody is there");
  assert.deepEqual(restarted, [false]);
});

test("a snapshot connection that breaks before the first read fails that read", async (t) => {
  const [a, b] = await startPair(t);
  deliver(a, b, sourceOf(10));
  const snapshot = await offered(b);
  await a.transport.close();
  await until(() => b.transport.stats().snapshotsReceiving === 0, "the break is seen");
  const consumed = consume(snapshot);
  assert.equal(consumed.failed, false, "never before the call returns");
  await until(() => consumed.failed, "reported");
});

test("a snapshot connection that breaks after the last chunk doesn't fail the install", async (t) => {
  const [a, b] = await startPair(t);
  deliver(a, b, sourceOf(2));
  const snapshot = await offered(b);
  const consumed = consume(snapshot);
  await until(() => consumed.ended, "all chunks are here");
  await a.transport.close();
  await until(() => b.transport.stats().snapshotsReceiving === 0, "the break is seen");
  await turns();
  assert.equal(consumed.failed, false);
  snapshot.accept();
});

test("a snapshot without progress is abandoned", async (t) => {
  const limits = { snapshotStallMsMax: 10_000 };
  const a = await startPeer(t, 1, { limits });
  const b = await startPeer(t, 2, { limits });
  await connectAll(a, b);
  const outcomes = deliver(a, b, sourceOf(2));
  const snapshot = await offered(b);
  const consumed = consume(snapshot);
  await until(() => consumed.ended, "all chunks are here");
  for (let second = 0; second < 9; second += 1) {
    a.runtime.advance(1_000);
    b.runtime.advance(1_000);
    await turns();
  }
  assert.deepEqual(outcomes, [], "installing takes its time");
  for (let second = 0; second < 3; second += 1) {
    a.runtime.advance(1_000);
    await turns();
  }
  await until(() => outcomes.length === 1, "abandoned");
  assert.deepEqual(outcomes, [false]);
});

test("the number of concurrent outgoing and incoming snapshots is limited", async (t) => {
  const a = await startPeer(t, 1, { limits: { snapshotsSentMax: 1 } });
  const b = await startPeer(t, 2, { limits: { snapshotsReceivedMax: 1 } });
  const c = await startPeer(t, 3);
  await connectAll(a, b, c);
  const first = deliver(a, b, sourceOf(5));
  const snapshot = await offered(b);
  const second = deliver(a, c, sourceOf(5));
  await until(() => second.length === 1, "one more than may be sent");
  const third = deliver(c, b, sourceOf(5));
  await until(() => third.length === 1, "one more than may be received");
  assert.equal(b.transport.stats().rejected.get("tooManySnapshots"), 1);
  snapshot.accept();
  await until(() => first.length === 1, "the first goes on");
  assert.deepEqual([first, second, third], [[true], [false], [false]]);
});

test("a snapshot with an oversized chunk or an unknown peer is reported as not delivered", async (t) => {
  const a = await startPeer(t, 1, { limits: { snapshotChunkBytesMax: 1_000 } });
  const b = await startPeer(t, 2);
  await connectAll(a, b);
  const large = deliver(a, b, sourceOf(2, 1_001));
  await until(() => large.length === 1, "too large to send");
  const unknown: boolean[] = [];
  a.transport.sendSnapshot(toNodeId(77), toTerm(7), sourceOf(1), (done) => unknown.push(done));
  await until(() => unknown.length === 1, "no such peer");
  assert.deepEqual([...large, ...unknown], [false, false]);
});

test("a chunk above the receiver's limit closes the connection", async (t) => {
  const a = await startPeer(t, 1);
  const b = await startPeer(t, 2, { limits: { snapshotChunkBytesMax: 1_000 } });
  await connectAll(a, b);
  const outcomes = deliver(a, b, sourceOf(2, 1_001));
  await until(() => outcomes.length === 1, "broken off");
  assert.deepEqual(outcomes, [false]);
  assert.equal(b.transport.stats().protocolErrors, 1);
});

test("a removed member's snapshot is abandoned", async (t) => {
  const [a, b] = await startPair(t);
  const outcomes = deliver(a, b, sourceOf(1_000));
  await offered(b);
  a.transport.setPeers([a.member()]);
  a.runtime.advance(defaultTransportLimits.removedLingerMs);
  await until(() => outcomes.length === 1, "abandoned");
  assert.deepEqual(outcomes, [false]);
});
