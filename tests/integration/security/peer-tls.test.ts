/**
 * Who can connect to a node's peer port, and as whom. The attackers know the peer secret
 * unless a test says otherwise, and run the node's own code with certificates of their choice.
 */
import assert from "node:assert/strict";
import { createServer, type Socket } from "node:net";
import { before, type TestContext, test } from "node:test";
import { connect, createServer as createTlsServer } from "node:tls";
import {
  type CertificatePair,
  createCa,
  issueCertificate,
  type Validity,
  validForDays,
} from "../../../local/src/index.ts";
import type { NodeId } from "../../../node/src/raft/index.ts";
import { readPeerName } from "../../../node/src/tls/index.ts";
import {
  dial,
  type HandshakeOutcome,
} from "../../../node/src/transport/connection/handshake-socket.ts";
import { SecureSockets } from "../../../node/src/transport/connection/tls.ts";
import { type HostPort, parseAddress } from "../../../node/src/transport/options.ts";
import { listenOn } from "../../listen.test-kit.ts";
import { peerUri } from "../harness/peer-certificates.test-kit.ts";
import { eventually } from "../harness/polling.test-kit.ts";
import { expired, notYetValid } from "./certificates.test-kit.ts";
import { type Caller, PeerPort } from "./peer-port.test-kit.ts";
import { DEADLINE, startTarget, type Target } from "./target.test-kit.ts";

const NODE = "node-1";
const MEMBER = "node-2";

let target: Target;
let port: PeerPort;
let member: NodeId;
let ca: CertificatePair;

before(async () => {
  target = await startTarget({});
  port = await PeerPort.of(target);
  member = await port.admit(MEMBER);
  ca = await target.cluster.peers.ca();
});

function issue(
  name: string,
  { by = ca, validity = validForDays(1), cluster = "tests" }: Partial<Issued> = {},
): Promise<CertificatePair> {
  return issueCertificate(by, [name, peerUri(name, cluster)], validity);
}

interface Issued {
  readonly by: CertificatePair;
  readonly validity: Validity;
  readonly cluster: string;
}

function addressOf(hostPort: string): HostPort {
  const address = parseAddress(hostPort);
  assert.ok(address !== null);
  return address;
}

interface Attack extends Caller {
  readonly shows: CertificatePair;
  readonly at?: HostPort;
}

/** Attempts a peer handshake with the given certificate and claimed identity. */
function attack(t: TestContext, { shows, at, ...caller }: Attack): Promise<HandshakeOutcome> {
  const certificate = {
    cert: shows.cert,
    key: Buffer.from(shows.key),
    ca: ca.cert,
    notAfter: new Date(),
    name: { cluster: "tests", member: MEMBER },
  };
  const secure = new SecureSockets({ current: () => certificate }, undefined);
  const as = { self: member, ...caller };
  const address = at ?? addressOf(target.node.peerAddress);
  return new Promise((resolve) => {
    dial(
      { ...port.aimOf(as), address, name: NODE },
      {
        handshake: port.proofOf(as),
        secure,
        track: (socket) => t.after(() => socket.destroy()),
        runtime: { after: () => () => undefined },
        connectMsMax: 0,
      },
      resolve,
    );
  });
}

/** Asserts that the node rejects an attempt and logs why. It doesn't log each one of a burst. */
async function isRejected(t: TestContext, attempt: Attack, reason: RegExp): Promise<void> {
  const before = target.node.log().length;
  await eventually(`the log has ${reason}`, async () => {
    const { type } = await attack(t, attempt);
    return type === "rejected" && reason.test(target.node.log().slice(before));
  });
  await target.isUnharmed();
}

test(
  "a member can connect with its certificate, but can't impersonate another member",
  DEADLINE,
  async (t) => {
    const shows = await issue(MEMBER);
    const outcome = await attack(t, { shows });
    assert.equal(outcome.type, "proved", JSON.stringify(outcome));
    const other = await port.admit("node-3");
    await isRejected(
      t,
      { shows, self: other },
      /"badCertificate".*its certificate is that of node-2/,
    );
  },
);

test("a valid certificate without the peer secret is rejected", DEADLINE, async (t) => {
  const secret = Buffer.alloc(64, "guess");
  await isRejected(t, { shows: await issue(MEMBER), secret }, /"wrongProof"/);
});

test("invalid peer certificates are rejected, and the reason is logged", DEADLINE, async (t) => {
  const strangers = await createCa("Peers", validForDays(1));
  const attempts: readonly (readonly [CertificatePair, RegExp])[] = [
    [await issue(MEMBER, { by: strangers }), /"badCertificate".*(SIGNATURE|ISSUER|VERIFY)/],
    [await issue(MEMBER, { cluster: "other" }), /must name kvcluster:\/\/tests\/node-2/],
    [await issueCertificate(ca, [MEMBER], validForDays(1)), /must name kvcluster:/],
    [await issue(MEMBER, { validity: expired }), /CERT_HAS_EXPIRED by this node's clock, 20/],
    [await issue(MEMBER, { validity: notYetValid }), /CERT_NOT_YET_VALID by this node's clock, 20/],
  ];
  for (const [shows, reason] of attempts) await isRejected(t, { shows }, reason);
});

test("TLS can't be left out, weakened or used without a certificate", DEADLINE, async (t) => {
  await eventually("the log has a connection without TLS", async () => {
    const plain = port.connectPlain(t);
    plain.socket.write(port.hello({ self: member }));
    return (await plain.closed()).length === 0 && /"unencrypted"/.test(target.node.log());
  });
  const address = addressOf(target.node.peerAddress);
  const attempts: readonly (readonly [object, RegExp])[] = [
    [{ maxVersion: "TLSv1.2" }, /"tlsFailed"/],
    [{}, /"badCertificate"/],
  ];
  for (const [options, reason] of attempts) {
    const before = target.node.log().length;
    await eventually(`the log has ${reason}`, async () => {
      const socket = connect({ ...address, ...options, ca: ca.cert, checkServerIdentity });
      socket.on("error", () => undefined).resume();
      await new Promise((resolve) => socket.once("close", resolve));
      return reason.test(target.node.log().slice(before));
    });
  }
});

function checkServerIdentity(): undefined {
  return undefined;
}

/** Starts a relay that terminates TLS on both sides with stolen certificates. */
async function startRelay(t: TestContext): Promise<HostPort> {
  const [front, back] = [await issue(NODE), await issue(MEMBER)];
  const sockets: Socket[] = [];
  const server = createTlsServer({ ...front, ca: ca.cert, requestCert: true }, (near) => {
    const address = addressOf(target.node.peerAddress);
    const far = connect({ ...address, ...back, ca: ca.cert, checkServerIdentity });
    for (const [one, other] of [
      [near, far],
      [far, near],
    ] as const) {
      sockets.push(one);
      one.on("error", () => undefined).on("close", () => other.destroy());
      one.pipe(other);
    }
  });
  t.after(() => {
    server.close();
    for (const socket of sockets) socket.destroy();
  });
  return { host: "127.0.0.1", port: await listenOn(server) };
}

test(
  "a man in the middle with valid member certificates can't authenticate by relaying a proof of the peer secret",
  DEADLINE,
  async (t) => {
    await isRejected(t, { shows: await issue(MEMBER), at: await startRelay(t) }, /"wrongProof"/);
  },
);

test("a node never proves its secret to a peer with another member's certificate", async (t) => {
  const server = createTlsServer({ ...(await issue("node-3")), ca: ca.cert });
  let received = 0;
  server.on("secureConnection", (socket) => {
    socket
      .on("error", () => undefined)
      .on("data", ({ length }: Buffer) => {
        received += length;
      });
  });
  t.after(() => server.close());
  const at = { host: "127.0.0.1", port: await listenOn(server) };
  const outcome = await attack(t, { shows: await issue(MEMBER), at });
  assert.ok(outcome.type === "rejected" && outcome.reason === "badCertificate");
  assert.match(outcome.detail, /must name kvcluster:\/\/tests\/node-1, and names .*node-3/);
  assert.equal(received, 0);
});

test("a node doesn't fall back to plain text when an attacker aborts the TLS handshake", async (t) => {
  let connections = 0;
  const server = createServer((socket) => {
    connections += 1;
    socket.once("data", () => socket.destroy());
  });
  t.after(() => server.close());
  const at = { host: "127.0.0.1", port: await listenOn(server) };
  const outcome = await attack(t, { shows: await issue(MEMBER), at });
  assert.ok(outcome.type === "rejected" && outcome.reason === "tlsFailed");
  assert.equal(connections, 1);
});

test("a peer certificate must name exactly one member, and its other names are ignored", () => {
  const uri = "URI:kvcluster://tests/node-1";
  const name = { cluster: "tests", member: "node-1" };
  assert.deepEqual(readPeerName(`DNS:node-9, ${uri}`), name);
  assert.deepEqual(readPeerName("URI:kvcluster://shop/store/store-0"), {
    cluster: "shop/store",
    member: "store-0",
  });
  const bad = [
    undefined,
    "DNS:node-1",
    `${uri}, URI:kvcluster://tests/node-2`,
    'URI:"kvcluster://tests/node-1\\u002c x"',
    "URI:kvcluster://tests/",
    "URI:kvcluster:///node-1",
    "URI:kvcluster://node-1",
  ];
  for (const names of bad) assert.equal(readPeerName(names), null, String(names));
});
