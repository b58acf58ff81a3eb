/**
 * Random requests of clients with few permissions and random frames of nodes that know the peer
 * secret, damaged or not. The node must neither end, nor block its event loop, nor use more memory
 * than it may. `make test-long SUITE=fuzzer MINUTES=10` attacks for longer.
 */
import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import type { ClusterStatus } from "@kvcluster/protocol";
import type { NodeId } from "../../../node/src/raft/index.ts";
import { isLong, minutes, seed } from "../../budget.test-kit.ts";
import { Random } from "../../simulation/random.test-kit.ts";
import { environmentWith, peakMiB } from "../harness/memory-limit.test-kit.ts";
import { eventually, pause } from "../harness/polling.test-kit.ts";
import { randomFrame } from "./damaged-frame.test-kit.ts";
import { randomRequest, weakGrants } from "./damaged-request.test-kit.ts";
import { blocksIn, watchOption } from "./event-loop-watch.test-kit.ts";
import { PeerPort, STRANGER } from "./peer-port.test-kit.ts";
import { RawConnection, statusesOf } from "./raw-connection.test-kit.ts";
import { startTarget, type Target } from "./target.test-kit.ts";

const seconds = isLong ? 60 * minutes : 8;
const MEMORY_MIB = 512;
const CLIENTS = 4;
const FRAMES_MAX = 50;
const RESPONSE_MS_MAX = 100;
/**
 * Disables learner promotion, since the fuzzer's member would break the quorum as a voter. At feature
 * version 1, a leader's messages reach the Raft core without its lineage.
 */
const settings = { raft: { promotionMs: 0 }, replica: { featureVersionMax: 1 } };

interface Sent {
  readonly atMs: number;
  readonly what: string;
}

interface Attack {
  readonly t: TestContext;
  readonly target: Target;
  readonly untilMs: number;
  readonly sent: Sent[];
  readonly hasLineages: boolean;
}

async function attackAsClient({ t, target, untilMs, sent }: Attack, random: Random): Promise<void> {
  while (Date.now() < untilMs) {
    const token = random.chance(0.1) ? "" : target.token(random.pick(weakGrants));
    const { line, bytes } = randomRequest(random, token);
    const connection = await RawConnection.open(t, target.node.clientAddress);
    sent.push({ atMs: Date.now(), what: line });
    connection.socket.write(bytes);
    await Promise.race([connection.closed(), pause(random.integer(0, RESPONSE_MS_MAX))]);
    connection.socket.destroy();
    assert.ok(!statusesOf(connection.received).includes(500), `${line}: ${connection.received}`);
  }
}

async function attackAsPeer(
  { t, target, untilMs, sent, hasLineages }: Attack,
  random: Random,
  self: NodeId,
): Promise<void> {
  const port = await PeerPort.of(target);
  let position = { term: port.term, appliedIndex: 0 };
  while (Date.now() < untilMs) {
    const response = await target.send("/v1/cluster");
    if (response.ok) position = ((await response.json()) as ClusterStatus).node;
    const at = { random, term: position.term, index: position.appliedIndex, hasLineages };
    const purpose = random.pick(["messages", "messages", "snapshot", "urgent"] as const);
    // Continue if the node rejects the connection, as it rejects a second snapshot connection.
    const peer = await port.proved(t, { self, purpose }).catch(() => null);
    if (peer === null) continue;
    const { socket } = peer.connection;
    for (let n = 0; n < FRAMES_MAX && !socket.destroyed; n += 1) {
      const { name, bytes } = randomFrame(at, { from: self, purpose, way: peer.way });
      sent.push({ atMs: Date.now(), what: `node ${self}, ${purpose}: ${name}` });
      await new Promise<void>((resolve) => socket.write(bytes, () => resolve()));
    }
    await Promise.race([peer.connection.closed(), pause(random.integer(0, RESPONSE_MS_MAX))]);
    socket.destroy();
  }
}

/** Runs all attacks concurrently until the time is up. */
async function execute(attack: Attack, member: NodeId): Promise<void> {
  const random = new Random(seed);
  const clients = Array.from({ length: CLIENTS }, (_, n) =>
    attackAsClient(attack, random.fork(`client ${n}`)),
  );
  const peers = [STRANGER, member].map((id) => attackAsPeer(attack, random.fork(`${id}`), id));
  const outcomes = await Promise.allSettled([...clients, ...peers]);
  const { node } = attack.target;
  const last = attack.sent.slice(-30).map(({ what }) => what);
  const report = `sent last:\n${last.join("\n")}\n${node.logTail()}`;
  assert.equal(node.unexpectedEnd, null, `the node ended; ${report}`);
  // Connection errors are checked last, so that a node's crash is reported as a crash.
  for (const outcome of outcomes) {
    if (outcome.status === "rejected") throw new Error(report, { cause: outcome.reason });
  }
}

/** Describes each stall of the event loop, with what was sent in the second before it. */
function describeBlocks({ target, sent }: Attack, sinceMs: number): readonly string[] {
  return blocksIn(target.node.log())
    .filter(({ atMs }) => atMs > sinceMs)
    .map(({ atMs, busyMs }) => {
      const before = sent.filter((one) => one.atMs > atMs - 1_000 && one.atMs <= atMs);
      return `${busyMs} ms after ${before.map(({ what }) => what).join("; ")}`;
    });
}

test("no damaged request or frame crashes a node, blocks it or exhausts its memory", {
  timeout: seconds * 1_250 + 120_000,
}, async (t) => {
  const environment = environmentWith(MEMORY_MIB);
  const options = `${environment["NODE_OPTIONS"]} ${watchOption}`;
  const target = await startTarget(settings, { ...environment, NODE_OPTIONS: options });
  const member = await (await PeerPort.of(target)).admit("attacker");
  const startMs = Date.now();
  const attack: Attack = {
    t,
    target,
    untilMs: startMs + seconds * 1_000,
    sent: [],
    hasLineages: false,
  };
  t.diagnostic(`seed ${seed}`);
  await execute(attack, member);
  const hasFrames = attack.sent.some(({ what }) => what.startsWith(`node ${member},`));
  assert.ok(hasFrames, "the attacking member never connected");
  // A member can always force an election. Writes must succeed again after it.
  await eventually("a write after the attack", () => target.isUnharmed().then(() => true));
  await execute({ ...attack, untilMs: Date.now() + seconds * 250, hasLineages: true }, member);
  const peak = Math.round(peakMiB(target.node));
  t.diagnostic(`${attack.sent.length} requests and frames, peak ${peak} MiB`);
  assert.deepEqual(describeBlocks(attack, startMs), []);
  assert.ok(peak < MEMORY_MIB, `${peak} MiB`);
});
