/** Clients that connect with TLS. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { connect } from "node:http2";
import { connect as connectPlain } from "node:net";
import { test } from "node:test";
import { createCa, issueCertificate, validForDays } from "../../../../local/src/index.ts";
import { makeApi } from "../../../testing/api/http/api.ts";
import { Gate } from "../../service/gate.ts";
import { ApiError } from "../../service/index.ts";
import { etcdMethods } from "../etcd/index.ts";
import { GrpcServer } from "./index.ts";

const day = validForDays(1);
const ca = await createCa("Everybody", day);
const certificate = await issueCertificate(ca, ["127.0.0.1"], day);

/** Starts a server that accepts client certificates in place of tokens. */
async function listen(...flags: readonly string[]) {
  const api = await makeApi(...flags);
  const current = () => ({
    cert: certificate.cert,
    key: Buffer.from(certificate.key),
    identityCa: ca.cert,
  });
  const { service, limits, timeouts, tlsMode, logger: log, metrics } = api.setup;
  const source = { current, start: () => undefined };
  const setup = { service, limits, timeouts, tlsMode, log, metrics, certificate: source };
  const server = new GrpcServer({ methods: etcdMethods, ...setup });
  const port = Number((await server.listen("127.0.0.1", 0)).split(":")[1]);
  return {
    port,
    service,
    authorization: api.bearer(),
    [Symbol.asyncDispose]: async () => {
      await server.close();
      await api[Symbol.asyncDispose]();
    },
  };
}

test("while clients switch to TLS, plain ones are served on the same port", async () => {
  const files = ["--tls.certificateFile=x", "--tls.keyFile=x"];
  await using server = await listen("--tls.mode=accepted", ...files);
  for (const scheme of ["http", "https"]) {
    const session = connect(`${scheme}://127.0.0.1:${server.port}`, { ca: ca.cert });
    const headers = { ":method": "POST", "content-type": "text/plain" };
    const [response] = await once(session.request(headers).end().resume(), "response");
    assert.equal(response[":status"], 404);
    session.close();
  }
});

test("a client whose certificate has expired reconnects and presents its new one", async (t) => {
  await using server = await listen();
  const options = { ca: ca.cert, ...certificate };
  const session = connect(`https://127.0.0.1:${server.port}`, options);
  const ask = async () => {
    const path = "/etcdserverpb.Auth/AuthStatus";
    const headers = { ":path": path, ":method": "POST", "content-type": "application/grpc" };
    const [response] = await once(session.request(headers).end(Buffer.alloc(5)), "response");
    return response["grpc-status"];
  };
  assert.equal(await ask(), undefined);
  t.mock.method(Gate.prototype, "authenticateCertificate", () => {
    throw new ApiError("TOKEN_EXPIRED", "the certificate has expired");
  });
  const closed = once(session, "close");
  assert.equal(await ask(), "14");
  await closed;
});

test("a client that connects and sends nothing is disconnected", { timeout: 60_000 }, async () => {
  await using server = await listen("--timeouts.headersMs=100");
  const socket = connectPlain(server.port, "127.0.0.1");
  await once(socket, "connect");
  await once(socket.resume(), "close");
});

test("at the connection limit, a new client is accepted and an open watch survives", async () => {
  await using server = await listen("--limits.connectionsMax=2");
  const call = async (method: string) => {
    const session = connect(`https://127.0.0.1:${server.port}`, { ca: ca.cert, ...certificate });
    const path = `/etcdserverpb.${method}`;
    const headers = { ":path": path, ":method": "POST", "content-type": "application/grpc" };
    const stream = session
      .on("error", () => undefined)
      .request({ ...headers, authorization: server.authorization });
    if (method.startsWith("Auth")) await once(stream.end(Buffer.alloc(5)).resume(), "close");
    else await new Promise((resolve) => session.once("connect", () => session.ping(resolve)));
    return { session, stream, closed: new Promise((resolve) => session.once("close", resolve)) };
  };
  const watcher = await call("Watch/Watch");
  const idle = await call("Auth/AuthStatus");
  const strangers = [0, 1, 2].map(() => connectPlain(server.port, "127.0.0.1").resume());
  await Promise.race(strangers.map((socket) => once(socket, "close")));
  const next = await call("Auth/AuthStatus");
  await idle.closed;
  assert.equal(watcher.stream.closed, false);
  for (const one of [...strangers, watcher.session, next.session]) one.destroy();
});
