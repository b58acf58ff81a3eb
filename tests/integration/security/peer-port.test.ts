/**
 * Attacks on the peer port by callers that have a valid certificate: one without the peer secret,
 * one who recorded a handshake, and one who knows the secret and breaks the protocol.
 */
import assert from "node:assert/strict";
import { before, test } from "node:test";
import { encodeCommand, FEATURE_VERSION } from "../../../node/src/kv/index.ts";
import { toClusterId, toNodeId, toTerm } from "../../../node/src/raft/index.ts";
import { encodeFrame, type Route, route } from "../../../node/src/transport/connection/frame.ts";
import { HELLO_BYTES } from "../../../node/src/transport/connection/handshake.ts";
import { defaultTransportLimits } from "../../../node/src/transport/index.ts";
import { readRing } from "../harness/key-ring.test-kit.ts";
import { metric } from "../harness/metric.test-kit.ts";
import { eventually } from "../harness/polling.test-kit.ts";
import {
  NONCE_BYTES,
  PeerPort,
  PROOF_BYTES,
  pingOf,
  SELF,
  STRANGER,
} from "./peer-port.test-kit.ts";
import { DEADLINE, quick, startTarget, type Target } from "./target.test-kit.ts";

const PROTOCOL_ERRORS = "kvcluster_transport_protocol_errors_total";

let target: Target;
let port: PeerPort;

before(async () => {
  target = await startTarget({
    // Relaxes the HTTP timeouts, because a busy machine may take a second to read a request.
    timeouts: { ...quick.timeouts, headersMs: 10_000, bodyMs: 10_000 },
    peers: { connectTimeoutMs: 3_000 },
  });
  port = await PeerPort.of(target);
});

test(
  "a caller without the peer secret receives nothing that is derived from the secret",
  DEADLINE,
  async (t) => {
    const ping = pingOf(route(port.clusterId, STRANGER, SELF));
    const openings: Readonly<Record<string, Uint8Array>> = {
      HTTP: Buffer.from(`GET / HTTP/1.1\r\nHost: x\r\n\r\n${" ".repeat(HELLO_BYTES)}`),
      zeros: Buffer.alloc(HELLO_BYTES),
      "a frame instead of a handshake": Buffer.concat([ping, Buffer.alloc(HELLO_BYTES)]),
      "a hello with a frame behind it": Buffer.concat([port.hello(), ping]),
      "another cluster": port.hello({ clusterId: toClusterId(`${"0".repeat(31)}1`) }),
      "another version": port.hello().with(4, 2),
      "another node": port.hello({ peer: toNodeId(2) }),
      "the node's own id": port.hello({ self: SELF }),
    };
    for (const [what, bytes] of Object.entries(openings)) {
      for (const connection of [port.connect(t), port.connectPlain(t)]) {
        connection.socket.write(bytes);
        assert.equal((await connection.closed()).length, 0, what);
      }
    }
    const { connection } = await port.prove(t, { secret: Buffer.alloc(64, "guess") });
    assert.equal((await connection.closed()).length, NONCE_BYTES, "a nonce, and no proof");
    await target.isUnharmed();
  },
);

test("a replayed or reflected peer handshake is rejected", DEADLINE, async (t) => {
  const { connection: first, sent } = await port.prove(t);
  await first.gets(NONCE_BYTES + PROOF_BYTES);
  const responses = first.received;
  const replayed = port.connect(t);
  replayed.socket.write(sent.subarray(0, HELLO_BYTES));
  await replayed.gets(NONCE_BYTES);
  replayed.socket.write(sent.subarray(HELLO_BYTES));
  assert.equal((await replayed.closed()).length, NONCE_BYTES, "replayed");
  for (const reflection of ["nonce", "proof"] as const) {
    const reflected = port.connect(t);
    reflected.socket.write(port.hello());
    const nonce = await reflected.gets(NONCE_BYTES);
    assert.notDeepEqual(nonce, responses.subarray(0, NONCE_BYTES), "nonces are fresh");
    reflected.socket.write(reflection === "nonce" ? nonce : responses.subarray(NONCE_BYTES, 64));
    assert.equal((await reflected.closed()).length, NONCE_BYTES, `reflected ${reflection}`);
  }
});

test(
  "slow and idle peer handshakes time out, and don't keep members from connecting",
  DEADLINE,
  async (t) => {
    // Every tenth connection goes idle after its TLS handshake, and the others before it.
    const idle = Array.from({ length: 300 }, (_, n) =>
      n % 10 === 0 ? port.connect(t) : port.connectPlain(t),
    );
    const slow = port.connect(t);
    slow.socket.write(port.hello().subarray(0, 10));
    const { connection: member } = await port.proved(t);
    assert.ok(!member.socket.destroyed);
    for (const connection of [...idle, slow]) assert.equal((await connection.closed()).length, 0);
    await target.isUnharmed();
  },
);

test(
  "an authenticated peer that violates the protocol is disconnected, and its data is ignored",
  DEADLINE,
  async (t) => {
    const changed = (way: Route, at: number): Buffer => {
      const bytes = pingOf(way);
      bytes[at] = (bytes[at] ?? 0) ^ 1;
      return bytes;
    };
    const length = (value: number): Buffer => {
      const bytes = Buffer.alloc(4);
      bytes.writeUInt32BE(value);
      return bytes;
    };
    const violations: Readonly<Record<string, (way: Route) => Buffer>> = {
      garbage: () => Buffer.alloc(64, 0x5a),
      "a frame of 4 GiB": () => length(0xffff_ffff),
      "a frame above the maximum": () => length(defaultTransportLimits.frameBytesMax),
      "a frame shorter than its header": () => length(3),
      "another version": (way) => changed(way, 4),
      "an unknown type": (way) => pingOf(way).fill(0xff, 5, 6),
      "another cluster": (way) => changed(way, 6),
      "another sender": (way) => changed(way, 29),
      "another receiver": (way) => changed(way, 37),
      "a body that doesn't decode": (way) =>
        Buffer.concat(encodeFrame("raft", way, (out) => out.fields.u8(0xff)).segments),
      "its own frames reflected": () => pingOf(route(port.clusterId, SELF, STRANGER)),
      HTTP: () => Buffer.from("GET / HTTP/1.1\r\nHost: x\r\n\r\n"),
    };
    for (const [what, bytesOf] of Object.entries(violations)) {
      const { connection, way, pongs } = await port.proved(t);
      const before = await metric(target.node, PROTOCOL_ERRORS);
      connection.socket.write(Buffer.concat([bytesOf(way), pingOf(way)]));
      await connection.closed();
      assert.equal(pongs(), 0, what);
      assert.equal(await metric(target.node, PROTOCOL_ERRORS), before + 1, what);
    }
    await target.isUnharmed();
  },
);

test("a forwarded command that does not decode is never appended", DEADLINE, async (t) => {
  const { active } = readRing(target.node);
  const command = {
    type: "put",
    key: Buffer.from("forwarded"),
    // Start the value with the ID of the cluster's encryption key, or the node would reject it.
    value: Buffer.concat([Buffer.from([1, active.length]), Buffer.from(active), Buffer.alloc(64)]),
    condition: { type: "none" },
  } as const;
  const good = encodeCommand({ origin: 7, sequence: 0, timestampMs: 0 }, command);
  const with1 = (at: number, value: number): Uint8Array => {
    const bytes = good.slice();
    bytes[at] = value;
    return bytes;
  };
  const damaged: Readonly<Record<string, Uint8Array>> = {
    "a newer format": with1(0, FEATURE_VERSION + 1),
    "a newer command": with1(25, 200),
    "damaged inside": with1(26, 0xff),
    "cut off": good.subarray(0, good.length - 1),
    "of another origin": with1(8, 8),
    empty: new Uint8Array(0),
  };
  const term = toTerm(port.term);
  const member = await port.admit("forwards");
  const send = async (data: Uint8Array) => {
    const { connection, say } = await port.proved(t, { self: member });
    const proposals = [{ sequence: 0, expiresAtMs: Number.MAX_SAFE_INTEGER, data }];
    say({ type: "forward", origin: 7, term, proposals });
    return connection;
  };
  for (const [what, data] of Object.entries(damaged)) {
    await (await send(data)).closed();
    assert.equal((await target.send("/v1/kv/forwarded")).status, 404, what);
    await target.isUnharmed();
  }
  await send(good);
  await eventually(
    "a whole one is",
    async () =>
      // No node encrypted this value, so it's stored but can't be decrypted.
      (await target.send("/v1/kv/forwarded")).status === 500,
  );
  await target.isUnharmed();
});
