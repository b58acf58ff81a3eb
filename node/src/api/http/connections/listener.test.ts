import assert from "node:assert/strict";
import { once } from "node:events";
import { connect as connectPlain, type Socket } from "node:net";
import { test } from "node:test";
import { type ConnectionOptions, connect, type TLSSocket } from "node:tls";
import {
  type CertificatePair,
  createCa,
  issueCertificate,
  validForDays,
} from "../../../../../local/src/index.ts";
import { listenOn } from "../../../../../tests/listen.test-kit.ts";
import { makeApiWith, until } from "../../../../testing/api/http/api.ts";
import { REQUESTS_AHEAD_MAX } from "../response/response-limits.ts";
import { createListener, readyEvent } from "./listener.ts";

const day = validForDays(1);
const ca = await createCa("Servers", day);
const clients = await createCa("Clients", day);

function issue(from: CertificatePair): Promise<CertificatePair> {
  return issueCertificate(from, ["127.0.0.1"], day);
}

interface Listening extends AsyncDisposable {
  connectPlain(): Promise<Socket>;
  connect(options: ConnectionOptions): Promise<TLSSocket>;
}

/** A server that asks clients for certificates. */
async function listen(...flags: readonly string[]): Promise<Listening> {
  const certificate = { ...(await issue(ca)), ca: clients.cert };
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
      const socket = connect({ host: "127.0.0.1", port, ca: ca.cert, ...options });
      await once(socket, "secureConnect");
      return socket;
    },
    [Symbol.asyncDispose]: () => api[Symbol.asyncDispose](),
  };
}

for (const maxVersion of ["TLSv1.3", "TLSv1.2"] as const) {
  test(`a client presents its certificate on each connection, ${maxVersion}`, async () => {
    await using server = await listen();
    const options = { maxVersion, ...(await issue(clients)) };
    const first = await server.connect(options);
    // Get a response before reusing the session, as TLS 1.3 sends its ticket after the handshake.
    first.write("GET /livez HTTP/1.1\r\nHost: x\r\n\r\n");
    const [response] = await once(first, "data");
    assert.match(String(response), /^HTTP\/1\.1 200 /);
    const second = await server.connect({ ...options, session: first.getSession() });
    assert.equal(second.isSessionReused(), false);
    first.destroy();
    second.destroy();
  });
}

// Test timeout, because the connection would stay open forever if the server had a bug.
const BOUNDED = { timeout: 60_000 };

test(
  "a client without a certificate can't keep its connection open by sending bytes",
  BOUNDED,
  async () => {
    await using server = await listen("--timeouts.headersMs=1000");
    // The client doesn't read the response, so it never sees that the server has closed.
    const socket = await server.connect({});
    const drip = setInterval(() => socket.write("x"), 20);
    // Ignore errors from writing to the closed connection.
    socket.on("error", () => undefined);
    await new Promise((resolve) => socket.once("close", resolve));
    clearInterval(drip);
  },
);

const accepted = ["--tls.mode=accepted", "--tls.certificateFile=x", "--tls.keyFile=x"];

test("while clients switch to TLS, plain ones are served on the same port", async () => {
  await using server = await listen(...accepted);
  const encrypted = await server.connect(await issue(clients));
  const request = "GET /livez HTTP/1.1\r\nHost: x\r\n\r\n";
  for (const socket of [await server.connectPlain(), encrypted, await server.connectPlain()]) {
    for (let sent = 0; sent < 2; sent += 1) {
      socket.write(request);
      const [response] = await once(socket, "data");
      assert.match(String(response), /^HTTP\/1\.1 200 /);
    }
    socket.destroy();
  }
});

test(
  "a silent connection is closed, and a broken one doesn't affect other clients",
  BOUNDED,
  async () => {
    await using server = await listen(...accepted, "--timeouts.headersMs=1000");
    const silent = await server.connectPlain();
    const leaving = await server.connectPlain();
    const broken = await server.connectPlain();
    leaving.end();
    broken.resetAndDestroy();
    await Promise.all([silent, leaving].map((socket) => once(socket.resume(), "close")));
  },
);

test(
  "a large upload that is pipelined behind an unread response doesn't break the TLS connection",
  BOUNDED,
  async (t) => {
    const certificate = await issue(ca);
    await using api = await makeApiWith([], { current: () => certificate, start: () => undefined });
    const upload = "x".repeat(300_000);
    const server = createListener(api.server.options, (request, response) => {
      // The response exceeds the kernel's buffers, so it can't drain until the client reads.
      if (request.method === "GET") response.end(Buffer.alloc(32 * 1_048_576));
      else request.resume().once("end", () => response.end("uploaded"));
    });
    const errors: Error[] = [];
    server.on("clientError", (error, socket) => {
      errors.push(error);
      socket.destroy();
    });
    const port = await listenOn(server);
    t.after(() => server.close());
    const socket = connect({ host: "127.0.0.1", port, ca: ca.cert });
    socket.write("GET / HTTP/1.1\r\nHost: x\r\n\r\n");
    await once(server, "request");
    const head = `PUT / HTTP/1.1\r\nHost: x\r\nConnection: close\r\nContent-Length: ${upload.length}`;
    socket.write(`${head}\r\n\r\n${upload}`);
    await once(server, "request");
    let last = "";
    for await (const chunk of socket) last = `${last}${chunk.subarray(-8)}`.slice(-8);
    assert.deepEqual([errors, last], [[], "uploaded"]);
  },
);

interface Undrained extends AsyncDisposable {
  /** The client's socket, which doesn't read until it's resumed. */
  readonly client: Socket;
  /** Returns the number of requests that node:http has parsed. */
  readonly parsed: () => number;
  readonly errors: readonly unknown[];
  /** Resolves when the server has had the chance to read `text`. */
  send(text: string): Promise<void>;
}

const LIVEZ = "GET /livez HTTP/1.1\r\nHost: x\r\n\r\n";

/** Opens a connection with blocked output, so its next request goes to node:http's parser. */
async function connectUndrained(scheme: "http" | "https"): Promise<Undrained> {
  const certificate = await issue(ca);
  const source = { current: () => certificate, start: () => undefined };
  const api = await makeApiWith([], scheme === "https" ? source : null);
  const port = Number((await api.server.listen("127.0.0.1:0")).split(":")[1]);
  const { server } = api.server.app;
  const open = (): Socket =>
    scheme === "https"
      ? connect({ host: "127.0.0.1", port, ca: ca.cert })
      : connectPlain(port, "127.0.0.1");
  const client = open().on("error", () => undefined);
  const [socket] = (await once(server, readyEvent(server))) as [Socket];
  // This write stands in for earlier responses, and exceeds the kernel's buffers.
  socket.write(Buffer.alloc(32 * 1_048_576));
  // Pad the responses, so that the few that may be pipelined exceed the high-water mark.
  server.prependListener("request", ({ url }, response) => {
    if (url === "/livez") response.setHeader("padding", "x".repeat(8000));
  });
  const errors: unknown[] = [];
  let parsed = 0;
  server.on("clientError", (error) => errors.push(Reflect.get(error, "code")));
  for (const event of ["request", "checkExpectation"]) {
    server.on(event, (request) => {
      if (request.socket === socket) parsed += 1;
    });
  }
  return {
    client,
    parsed: () => parsed,
    errors,
    send: async (text) => {
      await new Promise((resolve) => client.write(text, resolve));
      const other = open();
      other.write(LIVEZ);
      await once(other, "data");
      other.destroy();
    },
    [Symbol.asyncDispose]: async () => {
      client.destroy();
      socket.destroy();
      await api[Symbol.asyncDispose]();
    },
  };
}

for (const scheme of ["http", "https"] as const) {
  test(
    `over ${scheme}, the server stops parsing pipelined requests while the client isn't reading the responses`,
    BOUNDED,
    async () => {
      await using connection = await connectUndrained(scheme);
      const { client, parsed, errors } = connection;
      // The requests fit in one TLS record, and their responses exceed the socket's high-water mark.
      const count = 3 * REQUESTS_AHEAD_MAX;
      await connection.send(LIVEZ.repeat(count));
      await until(() => parsed() === count || errors.length > 0);
      await connection.send(LIVEZ);
      assert.deepEqual([errors, parsed()], [[], count]);
      client.resume();
      await until(() => parsed() > count || client.destroyed);
      assert.deepEqual([errors, parsed()], [[], count + 1]);
    },
  );

  for (const [expect, status] of [
    ["100-continue", 401],
    ["unknown", 417],
  ] as const) {
    const name = `an upload behind an undrained response gets its ${status}, ${scheme}`;
    test(name, BOUNDED, async () => {
      await using connection = await connectUndrained(scheme);
      const { client, parsed, errors } = connection;
      const upload = "x".repeat(300_000);
      const head = `PUT /v1/kv/a HTTP/1.1\r\nHost: x\r\nExpect: ${expect}`;
      client.write(`${head}\r\nContent-Length: ${upload.length}\r\n\r\n${upload}`);
      await until(() => parsed() === 1);
      let last = "";
      for await (const chunk of client) {
        last = `${last}${chunk}`.slice(-4096);
        if (last.includes(`HTTP/1.1 ${status} `)) break;
      }
      assert.deepEqual([errors, last.includes(`HTTP/1.1 ${status} `)], [[], true]);
    });
  }
}
