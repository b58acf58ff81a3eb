/**
 * An attacker with only an `admin` token points a member's peer address to a relay. The relay
 * forwards the handshake, so both nodes authenticate, and then injects its own frames or replays
 * TLS records.
 */
import assert from "node:assert/strict";
import { connect, createServer, type Socket } from "node:net";
import { type TestContext, test } from "node:test";
import { encodeCommand } from "../../../node/src/kv/index.ts";
import { type ClusterId, toClusterId, toNodeId, toTerm } from "../../../node/src/raft/index.ts";
import type { PeerMessage } from "../../../node/src/replica/index.ts";
import { writePeerMessage } from "../../../node/src/transport/codec/peer-message.ts";
import { encodeFrame, route } from "../../../node/src/transport/connection/frame.ts";
import { parseAddress } from "../../../node/src/transport/options.ts";
import { listenOn } from "../../listen.test-kit.ts";
import { DEADLINE, onCluster, type TestCluster } from "../harness/cluster.test-kit.ts";
import { eventually } from "../harness/polling.test-kit.ts";

const RECORD_HEADER_BYTES = 5;
/** An upper bound on the TLS records that a node sends for the TLS and peer handshakes. */
const HANDSHAKE_RECORDS_MAX = 10;
const ATTACK_TERM = toTerm(Number.MAX_SAFE_INTEGER);

interface Relay {
  readonly address: string;
  /** The number of connections that the dialing node closed after the relay injected data. */
  readonly rejected: number;
}

/** An attack: given the bytes relayed so far to the dialing node, returns bytes to inject. */
type Injection = (passed: Buffer) => Uint8Array;

function countRecords(stream: Buffer): number {
  let count = 0;
  for (let at = 0; at + RECORD_HEADER_BYTES <= stream.length; count += 1) {
    at += RECORD_HEADER_BYTES + stream.readUInt16BE(at + 3);
  }
  return count;
}

/** Wraps a frame in a TLS application data record, without encrypting it. */
function asRecord(frame: Uint8Array): Uint8Array {
  const header = Buffer.from([0x17, 3, 3, 0, 0]);
  header.writeUInt16BE(frame.length, 3);
  return Buffer.concat([header, frame]);
}

/** Starts a relay that injects the next fault of a list into each new peer connection. */
async function startRelay(
  t: TestContext,
  member: string,
  injections: readonly Injection[],
): Promise<Relay> {
  const target = parseAddress(member);
  assert.ok(target !== null);
  const waiting = [...injections];
  const sockets = new Set<Socket>();
  let rejected = 0;
  const server = createServer((near) => {
    const far = connect(target);
    for (const [one, other] of [
      [near, far],
      [far, near],
    ] as const) {
      sockets.add(one);
      one.on("error", () => undefined);
      one.on("close", () => other.destroy());
    }
    let sent = Buffer.alloc(0);
    let isAttacked = false;
    near.on("data", (chunk: Buffer) => {
      sent = Buffer.concat([sent, chunk]);
    });
    near.pipe(far);
    far.on("data", (chunk: Buffer) => {
      near.write(chunk);
      if (isAttacked || countRecords(sent) <= HANDSHAKE_RECORDS_MAX) return;
      isAttacked = true;
      const inject = waiting.shift();
      if (inject === undefined) return;
      near.write(inject(chunk));
      near.once("close", () => {
        rejected += 1;
      });
    });
  });
  t.after(() => {
    server.close();
    for (const socket of sockets) socket.destroy();
  });
  return {
    address: `127.0.0.1:${await listenOn(server)}`,
    get rejected() {
      return rejected;
    },
  };
}

interface Way {
  readonly clusterId: ClusterId;
  readonly from: number;
  readonly to: number;
}

function forge({ clusterId, from, to }: Way, message: PeerMessage): Uint8Array {
  const addresses = route(clusterId, toNodeId(from), toNodeId(to));
  const frame = encodeFrame(message.type, addresses, (out) => writePeerMessage(out, message));
  return Buffer.concat(frame.segments);
}

function forgeries(way: Way, term: number): readonly Uint8Array[] {
  const [from, to] = [toNodeId(way.from), toNodeId(way.to)];
  const nothing = new Uint8Array(0);
  const data = encodeCommand(
    { origin: 7, sequence: 0, timestampMs: 0 },
    { type: "deleteRange", start: nothing, end: nothing, keysMax: 1_000, bytesMax: 2 ** 24 },
  );
  const proposals = [{ sequence: 0, expiresAtMs: Number.MAX_SAFE_INTEGER, data }];
  const response = { from, to, term: ATTACK_TERM, readSequence: 0 };
  return [
    forge(way, { type: "forward", origin: 7, term: toTerm(term), proposals }),
    forge(way, { type: "raft", message: { type: "heartbeatResponse", ...response } }),
  ];
}

async function redirect(cluster: TestCluster, memberId: number, peerAddress: string) {
  const grants = [{ prefix: "", verbs: ["admin" as const] }];
  const token = cluster.token("attacker", grants);
  const leader = await cluster.leader();
  const response = await fetch(`${leader.clientAddress}/v1/cluster/members/${memberId}`, {
    method: "PATCH",
    headers: { authorization: `Bearer ${token}`, "content-type": "application/json" },
    body: JSON.stringify({ peerAddress }),
  });
  assert.ok(response.ok, await response.text());
}

test(
  "an attacker who relays a member's connections can't inject frames into them",
  DEADLINE,
  onCluster(
    async (cluster, t) => {
      const leader = await cluster.leader();
      const client = cluster.client();
      await client.put("kept", "yes");
      const status = await cluster.at(leader).cluster();
      const victim = status.members.find(({ id }) => id !== status.node.id);
      assert.ok(victim !== undefined);
      const clusterId = toClusterId(status.clusterId);
      const way = { clusterId, from: victim.id, to: status.node.id };
      const frames = forgeries(way, status.node.term);
      const injections: readonly Injection[] = [
        ...frames.flatMap((frame) => [() => frame, () => asRecord(frame)]),
        (passed) => passed,
      ];
      const relay = await startRelay(t, victim.peerAddress, injections);
      await redirect(cluster, victim.id, relay.address);
      await eventually("each injection ends its connection", () => {
        cluster.assertNoUnexpectedEnd();
        return relay.rejected === injections.length;
      });
      await client.put("after", "yes");
      assert.equal((await client.get("kept"))?.text(), "yes");
      const after = await cluster.at(await cluster.leader()).cluster();
      assert.ok(after.node.term < 1_000, `term ${after.node.term}`);
    },
    { nodes: 2 },
  ),
);
