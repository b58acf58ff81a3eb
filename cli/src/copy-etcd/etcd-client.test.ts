import assert from "node:assert/strict";
import { constants, createSecureServer, type ServerHttp2Stream } from "node:http2";
import { type TestContext, test } from "node:test";
import { createCa, issueCertificate, validForDays } from "@kvcluster/certificates";
import { LeaseKeepAliveRequest, LeaseKeepAliveResponse } from "@kvcluster/protocol/etcd";
import { listenOn } from "../../../tests/listen.test-kit.ts";
import { EtcdClient, type EtcdClientOptions } from "./etcd-client.ts";

const ca = await createCa("test", validForDays(1));
const own = await issueCertificate(ca, ["client"], validForDays(1));
const tls = { ca: ca.cert, ...own };

/** Sends a `LeaseKeepAliveResponse` with a TTL of 7. */
function respond(stream: ServerHttp2Stream): void {
  stream.respond({ "content-type": "application/grpc" }, { waitForTrailers: true });
  stream.on("wantTrailers", () => stream.sendTrailers({ "grpc-status": "0" }));
  stream.end(Buffer.from([0, 0, 0, 0, 2, 0x18, 7]));
}

/** Starts a server on 127.0.0.1 that requires client certificates, and returns its port. */
async function serve(t: TestContext, host: string, onCall = respond): Promise<number> {
  const certificate = await issueCertificate(ca, [host], validForDays(1));
  const server = createSecureServer({ ...certificate, ca: ca.cert, requestCert: true });
  server.on("stream", (stream: ServerHttp2Stream) =>
    onCall(stream.on("error", () => undefined).resume()),
  );
  t.after(() => void server.close());
  return listenOn(server);
}

function open(t: TestContext, endpoint: string, more: Partial<EtcdClientOptions> = {}): EtcdClient {
  const client = new EtcdClient({ endpoints: [endpoint], tls, ...more });
  t.after(() => client.close());
  return client;
}

async function renew(client: EtcdClient): Promise<bigint> {
  const codecs = [LeaseKeepAliveRequest, LeaseKeepAliveResponse] as const;
  return (await client.call("etcdserverpb.Lease/LeaseKeepAlive", codecs, { ID: 1n })).TTL;
}

test("mutual TLS works with a host name and with an IP address", async (t) => {
  for (const host of ["localhost", "127.0.0.1"]) {
    assert.equal(await renew(open(t, `https://${host}:${await serve(t, host)}`)), 7n);
  }
});

test("a certificate for another host or from another CA is rejected", async (t) => {
  const { cert } = await createCa("other", validForDays(1));
  const [right, wrong] = [await serve(t, "127.0.0.1"), await serve(t, "127.0.0.2")];
  const untrusting = open(t, `https://127.0.0.1:${right}`, { tls: { ...own, ca: cert } });
  await Promise.all([
    assert.rejects(renew(open(t, `https://127.0.0.1:${wrong}`)), /does not match/),
    assert.rejects(renew(open(t, `https://localhost:${right}`)), /does not match/),
    assert.rejects(renew(untrusting), /self-signed|unable to verify/),
  ]);
});

test("a call whose stream is reset is retried", async (t) => {
  const handlers = [(stream: ServerHttp2Stream) => stream.close(constants.NGHTTP2_INTERNAL_ERROR)];
  const port = await serve(t, "localhost", (stream) => (handlers.pop() ?? respond)(stream));
  assert.equal(await renew(open(t, `https://localhost:${port}`)), 7n);
});

test("closing the client ends a call that has no response", { timeout: 15_000 }, async (t) => {
  const port = await serve(t, "localhost", () => client.close());
  const client = open(t, `https://localhost:${port}`);
  await assert.rejects(renew(client), /the copy was stopped/);
});

test("an invalid token doesn't appear in the error", async (t) => {
  const client = open(t, "https://localhost:1", { getToken: async () => "secret\n" });
  await assert.rejects(renew(client), /: the token contains invalid characters$/);
});
