import assert from "node:assert/strict";
import { once } from "node:events";
import { type AddressInfo, connect as connectPlain, type Socket } from "node:net";
import { test } from "node:test";
import { type ConnectionOptions, connect, type TLSSocket } from "node:tls";
import {
  type CertificatePair,
  createAuthority,
  issueCertificate,
  validForDays,
} from "../../../local/src/index.ts";
import { makeApiWith } from "../../testing/http/api.ts";
import { createListener } from "./listener.ts";

const day = validForDays(1);
const authority = await createAuthority("Servers", day);
const clients = await createAuthority("Clients", day);
const issue = (from: CertificatePair): Promise<CertificatePair> =>
  issueCertificate(from, ["127.0.0.1"], day);

interface Listening extends AsyncDisposable {
  connectPlain(): Promise<Socket>;
  connect(options: ConnectionOptions): Promise<TLSSocket>;
}

/** A server that asks clients for certificates. */
async function listen(...flags: readonly string[]): Promise<Listening> {
  const certificate = { ...(await issue(authority)), ca: clients.cert };
  const source = { current: () => certificate, start: () => undefined };
  const api = await makeApiWith(flags, source);
  const port = Number((await api.server.listen("127.0.0.1:0")).split(":")[1]);
  return {
    connectPlain: async () => {
      const socket = connectPlain(port, "127.0.0.1");
      await once(socket, "connect");
      return socket;
    },
    connect: async (options) => {
      const socket = connect({ host: "127.0.0.1", port, ca: authority.cert, ...options });
      await once(socket, "secureConnect");
      return socket;
    },
    [Symbol.asyncDispose]: () => api[Symbol.asyncDispose](),
  };
}

for (const maxVersion of ["TLSv1.3", "TLSv1.2"] as const) {
  test(`a client shows its certificate on each connection, ${maxVersion}`, async () => {
    await using server = await listen();
    const options = { maxVersion, ...(await issue(clients)) };
    const first = await server.connect(options);
    // TLS 1.3 has a session only once the server has sent a ticket, which comes before an answer.
    first.write("GET /livez HTTP/1.1\r\nHost: x\r\n\r\n");
    const [answer] = await once(first, "data");
    assert.match(String(answer), /^HTTP\/1\.1 200 /);
    const second = await server.connect({ ...options, session: first.getSession() });
    assert.equal(second.isSessionReused(), false);
    first.destroy();
    second.destroy();
  });
}

// Without the limit, the connection would stay.
const BOUNDED = { timeout: 60_000 };

test("a client without a certificate can't keep its connection by sending", BOUNDED, async () => {
  await using server = await listen("--timeouts.headersMs=1000");
  // It doesn't read the answer, and so never sees the end.
  const socket = await server.connect({});
  const drip = setInterval(() => socket.write("x"), 20);
  // Writing to a connection that is gone.
  socket.on("error", () => undefined);
  await new Promise((resolve) => socket.once("close", resolve));
  clearInterval(drip);
});

const accepted = ["--tls.mode=accepted", "--tls.certificateFile=x", "--tls.keyFile=x"];

test("while clients switch to TLS, plain ones are served on the same port", async () => {
  await using server = await listen(...accepted);
  const encrypted = await server.connect(await issue(clients));
  const request = "GET /livez HTTP/1.1\r\nHost: x\r\n\r\n";
  for (const socket of [await server.connectPlain(), encrypted, await server.connectPlain()]) {
    for (let sent = 0; sent < 2; sent += 1) {
      socket.write(request);
      const [answer] = await once(socket, "data");
      assert.match(String(answer), /^HTTP\/1\.1 200 /);
    }
    socket.destroy();
  }
});

test("a connection without a first byte is cut, a broken one harms nobody", BOUNDED, async () => {
  await using server = await listen(...accepted, "--timeouts.headersMs=1000");
  const silent = await server.connectPlain();
  const leaving = await server.connectPlain();
  const broken = await server.connectPlain();
  leaving.end();
  broken.resetAndDestroy();
  await Promise.all([silent, leaving].map((socket) => once(socket.resume(), "close")));
});

test("a large request behind an undrained response doesn't reset TLS", BOUNDED, async (t) => {
  const certificate = await issue(authority);
  await using api = await makeApiWith([], { current: () => certificate, start: () => undefined });
  const upload = "x".repeat(300_000);
  const server = createListener(api.server.setup, (request, response) => {
    // More than the kernel buffers, so it can't drain until the client reads.
    if (request.method === "GET") response.end(Buffer.alloc(32 * 1_048_576));
    else request.resume().once("end", () => response.end("uploaded"));
  });
  const errors: Error[] = [];
  server.on("clientError", (error, socket) => {
    errors.push(error);
    socket.destroy();
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  t.after(() => server.close());
  const { port } = server.address() as AddressInfo;
  const socket = connect({ host: "127.0.0.1", port, ca: authority.cert });
  socket.write("GET / HTTP/1.1\r\nHost: x\r\n\r\n");
  await once(server, "request");
  const head = `PUT / HTTP/1.1\r\nHost: x\r\nConnection: close\r\nContent-Length: ${upload.length}`;
  socket.write(`${head}\r\n\r\n${upload}`);
  await once(server, "request");
  let last = "";
  for await (const chunk of socket) last = `${last}${chunk.subarray(-8)}`.slice(-8);
  assert.deepEqual([errors, last], [[], "uploaded"]);
});
