/** Attacks on the encryption between clients and nodes. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { after, before, test } from "node:test";
import { type ConnectionOptions, connect, type TLSSocket } from "node:tls";
import { KVClientError, type TlsSettings } from "@kvcluster/client";
import { TestCluster } from "../harness/cluster.test-kit.ts";
import type { TestNode } from "../harness/node.test-kit.ts";
import { eventually } from "../harness/polling.test-kit.ts";
import { CertificateDirectory, expired, notYetValid } from "./certificates.test-kit.ts";
import { exchangeRaw, RawConnection } from "./raw-connection.test-kit.ts";
import { DEADLINE, quick } from "./target.test-kit.ts";

let files: CertificateDirectory;
let strangers: CertificateDirectory;
let cluster: TestCluster;
let node: TestNode;

before(async () => {
  files = await CertificateDirectory.make();
  strangers = await CertificateDirectory.make();
  const settings = { ...quick, ...files.settings };
  cluster = new TestCluster({ nodes: 1, settings, ca: files.ca.cert });
  node = await cluster.addProcess();
  await cluster.responses(node);
});
after(() => cluster.destroy());

/**
 * Attempts a TLS handshake with custom options.
 * @returns the error code, or null on success
 */
async function shakeHands(options: ConnectionOptions): Promise<string | null> {
  const socket = open(options);
  try {
    await once(socket, "secureConnect");
    return null;
  } catch (error) {
    return String(Reflect.get(Object(error), "code"));
  } finally {
    socket.destroy();
  }
}

function open(options: ConnectionOptions): TLSSocket {
  const { hostname: host, port } = new URL(node.clientAddress);
  return connect({ host, port: Number(port), ca: files.ca.cert, ...options });
}

function only(version: "TLSv1.1" | "TLSv1.2" | "TLSv1.3"): ConnectionOptions {
  return {
    minVersion: version,
    maxVersion: version,
  };
}

test("a node accepts only TLS 1.2 and 1.3 with HTTP/1.1, whatever a client offers", async () => {
  assert.equal(await shakeHands(only("TLSv1.3")), null);
  assert.equal(await shakeHands(only("TLSv1.2")), null);
  const old = { ...only("TLSv1.1"), ciphers: "DEFAULT@SECLEVEL=0" };
  assert.equal(await shakeHands(old), "ERR_SSL_TLSV1_ALERT_PROTOCOL_VERSION");
  const weak = { ...only("TLSv1.2"), ciphers: "ECDHE-ECDSA-AES128-SHA" };
  assert.match(String(await shakeHands(weak)), /HANDSHAKE_FAILURE/);
  assert.match(String(await shakeHands({ ALPNProtocols: ["h2"] })), /NO_APPLICATION_PROTOCOL/);
});

test("a node rejects TLS renegotiation by a client", async () => {
  const socket = open(only("TLSv1.2"));
  await once(socket, "secureConnect");
  socket.renegotiate({}, () => undefined);
  const [error] = await once(socket, "error");
  assert.match(String(error), /no renegotiation/);
  socket.destroy();
});

function statusesOver(tls: TlsSettings): Promise<string> {
  return connectWith(tls).then(
    () => "responded",
    (error: unknown) => {
      assert.ok(error instanceof KVClientError, String(error));
      return `${error.code} ${error.message}`;
    },
  );
}

function connectWith(tls: TlsSettings): Promise<unknown> {
  return cluster
    .connect({ endpoints: node.clientAddress, tls, limits: { attemptsMax: 1 } })
    .set("a", "value");
}

test("a client rejects a node whose certificate it can't verify", async () => {
  assert.match(await statusesOver({ ca: strangers.ca.cert }), /^UNREACHABLE .*certificate/);
  assert.match(await statusesOver({}), /^UNREACHABLE .*certificate/);
  process.env["NODE_TLS_REJECT_UNAUTHORIZED"] = "0";
  try {
    assert.match(await statusesOver({}), /^UNREACHABLE .*certificate/);
  } finally {
    delete process.env["NODE_TLS_REJECT_UNAUTHORIZED"];
  }
});

test("plain HTTP requests to a TLS port get no response and aren't logged", async (t) => {
  const before = node.log().length;
  const request = "GET /livez HTTP/1.1\r\nHost: x\r\n\r\n";
  for (let n = 0; n < 50; n += 1) {
    const response = await exchangeRaw(t, node.clientAddress, request);
    assert.doesNotMatch(response, /HTTP/);
  }
  assert.equal(node.log().length, before, node.logTail());
});

test(
  "stalled TLS handshakes time out, and other clients are served meanwhile",
  DEADLINE,
  async (t) => {
    const silent = await Promise.all(
      Array.from({ length: 500 }, () => RawConnection.open(t, node.clientAddress)),
    );
    const slow = await RawConnection.open(t, node.clientAddress);
    // Sends the start of a 512-byte ClientHello, and then one byte at a time.
    slow.write("\x16\x03\x01\x02\x00");
    const drip = setInterval(() => slow.write("\x01"), 100);
    assert.equal(await shakeHands({}), null);
    await Promise.all([...silent, slow].map((connection) => connection.closed()));
    clearInterval(drip);
  },
);

test("a node starts with an expired certificate, and the errors suggest checking the clock", async () => {
  files.write(await files.issue(expired));
  await node.terminate();
  node.start();
  const clock = /this machine's clock/;
  await eventually("the node says so", () => /expired at .* clock is wrong/.test(node.log()));
  await eventually("the client says so", async () =>
    clock.test(await statusesOver({ ca: files.ca.cert })),
  );
  files.write(await files.issue(notYetValid));
  await eventually("the client says that it isn't valid yet", async () =>
    /not yet valid.*clock/.test(await statusesOver({ ca: files.ca.cert })),
  );
  files.write(await files.issue());
  await cluster.responses(node);
});

test("with a client CA, a node accepts only certificates from that CA", async () => {
  const ca = files.ca.cert;
  const clientCaFile = files.add("clients.pem", strangers.ca.cert);
  await node.terminate();
  node.start({ tls: { clientCaFile } });
  const right = { ca, ...(await strangers.issue()) };
  // The node has no cluster yet, so NOT_BOOTSTRAPPED shows that it accepted the certificate.
  await eventually("it is served", async () => /^NOT_BOOTSTRAPPED/.test(await statusesOver(right)));
  for (const wrong of [{}, await files.issue()]) {
    assert.match(await statusesOver({ ca, ...wrong }), /^FORBIDDEN .* no such client certificate/);
  }
  const late = { ca, ...(await strangers.issue(expired)) };
  assert.match(await statusesOver(late), /^FORBIDDEN .*CERT_HAS_EXPIRED by this node's clock/);
});
