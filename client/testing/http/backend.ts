/**
 * A real HTTP server that fakes a node. It reports its readiness and the leader, records requests,
 * and can reject them, stall, drop the connection or die in the middle of a request.
 */
import { createServer, type IncomingMessage, type Server, type ServerResponse } from "node:http";
import type { Socket } from "node:net";
import { buffer } from "node:stream/consumers";
import { after } from "node:test";
import { listenOn } from "../../../tests/listen.test-kit.ts";
import { useLoopClock } from "../../../tests/loop-clock.test-kit.ts";

export type Behaviour = (request: IncomingMessage, response: ServerResponse, body: Buffer) => void;

export interface Backend {
  readonly name: string;
  readonly url: string;
  readonly server: Server;
  /** `METHOD path` of each request that was received, except health checks. */
  readonly received: string[];
  behaviour: Behaviour;
  /** The state that /readyz reports. With "silent", it never responds. */
  readiness: "ready" | "unready" | "silent";
  leader: { name: string; clientAddress: string } | null;
  role: "leader" | "follower";
  checks: number;
  /** Resolves once the backend has received this many requests. */
  gotRequests(count: number): Promise<void>;
  /** Closes the listener and every connection, as if the process had been killed. */
  kill(): Promise<void>;
}

export const respondOk: Behaviour = (request, response, body) => {
  response.setHeader("x-kv-node", "backend");
  response.end(`${request.method} ${request.url} ${body.length}`);
};

/** Returns a handler that rejects a request, without effect, with a problem document. */
export function reject(code: string, fields: Record<string, unknown> = {}): Behaviour {
  return (_request, response) => {
    const problem = {
      type: "about:blank",
      title: code,
      status: 503,
      detail: code,
      code,
      retryable: true,
      requestId: "test",
      ...fields,
    };
    const body = JSON.stringify(problem);
    response.writeHead(problem.status, {
      "content-type": "application/problem+json",
      "content-length": Buffer.byteLength(body),
    });
    response.end(body);
  };
}

function respondToCheck(backend: Backend, response: ServerResponse): void {
  backend.checks += 1;
  if (backend.readiness === "silent") return;
  const ready = backend.readiness === "ready";
  response.writeHead(ready ? 200 : 503, { "content-type": "application/json" });
  response.end(
    JSON.stringify({
      ready,
      node: backend.name,
      role: backend.role,
      phase: "serving",
      leader: backend.leader,
      reasons: ready ? [] : ["set by the test"],
    }),
  );
}

/**
 * Starts a backend, which is closed when the test ends. The test runs on the loop clock from here
 * on, so that its deadlines don't depend on the speed of the machine.
 * @param port to replace a backend that was killed
 */
export async function startBackend(name: string, port = 0): Promise<Backend> {
  useLoopClock();
  const sockets = new Set<Socket>();
  const waiting: { count: number; resolve: () => void }[] = [];
  const server = createServer((request, response) => {
    if (request.url?.startsWith("/readyz") === true) {
      respondToCheck(backend, response);
      return;
    }
    buffer(request).then(
      (body) => {
        backend.received.push(`${request.method} ${request.url}`);
        for (const { count, resolve } of waiting) if (backend.received.length >= count) resolve();
        backend.behaviour(request, response, body);
      },
      // The client has disconnected.
      () => response.destroy(),
    );
  });
  server.on("connection", (socket) => {
    sockets.add(socket);
    socket.once("close", () => sockets.delete(socket));
  });
  const url = `http://127.0.0.1:${await listenOn(server, port)}`;
  const backend: Backend = {
    name,
    url,
    server,
    received: [],
    behaviour: respondOk,
    readiness: "ready",
    leader: null,
    role: "follower",
    checks: 0,
    gotRequests: (count) =>
      new Promise((resolve) => {
        if (backend.received.length >= count) resolve();
        else waiting.push({ count, resolve });
      }),
    kill: () =>
      new Promise((resolve) => {
        for (const socket of sockets) socket.destroy();
        server.close(() => resolve());
        for (const socket of sockets) socket.destroy();
      }),
  };
  after(async () => {
    if (server.listening) await backend.kill();
  });
  return backend;
}

/**
 * Polls until a condition holds.
 * @throws after 30 seconds
 */
export async function until(
  what: string,
  condition: () => boolean | Promise<boolean>,
): Promise<void> {
  const deadlineMs = performance.now() + 30_000;
  while (!(await condition())) {
    if (performance.now() > deadlineMs) throw new Error(`not within 30 s: ${what}`);
    await new Promise((resolve) => setTimeout(resolve, 10));
  }
}
