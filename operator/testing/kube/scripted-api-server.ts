/**
 * An HTTP server that plays the API server as a test scripts it. A request waits until the test
 * takes it with `next`, unless a handler from `serve` wants it. The file also has a clock that only
 * the test advances.
 */

import { createServer, type IncomingMessage, type Server, type ServerResponse } from "node:http";
import type { AddressInfo, Socket } from "node:net";
import type { TestContext } from "node:test";
import { KubeConfig } from "@kubernetes/client-node";
import { KubeConnection } from "../../src/kube/client/connection.ts";
import { at, isRecord } from "../../src/kube/client/decode-json.ts";
import type { KubeClock } from "../../src/kube/clock.ts";

/** Awaits a promise with a timeout, so that a hanging test reports what it was waiting for. */
async function soon<T>(promise: Promise<T>, what: () => string): Promise<T> {
  const { promise: late, reject } = Promise.withResolvers<never>();
  const timer = setTimeout(() => reject(new Error(what())), 30_000);
  return await Promise.race([promise, late]).finally(() => clearTimeout(timer));
}

interface Timer {
  readonly at: number;
  readonly ms: number;
  readonly run: () => void;
}

export class ManualClock implements KubeClock {
  readonly #timers = new Set<Timer>();
  #time = 1_000_000;
  #watchers: (() => void)[] = [];

  readonly now = (): number => this.#time;
  readonly monotonic = (): number => this.#time;

  readonly after = (ms: number, run: () => void): (() => void) => {
    const timer = { at: this.#time + ms, ms, run };
    this.#timers.add(timer);
    for (const watcher of this.#watchers.splice(0)) watcher();
    return () => this.#timers.delete(timer);
  };

  /** The requested delay of every pending timer, in ms. */
  get waiting(): readonly number[] {
    return [...this.#timers].map(({ ms }) => ms);
  }

  /** Advances the clock and runs the timers that become due, in order. */
  advance(ms: number): void {
    const end = this.#time + ms;
    for (;;) {
      const [next] = [...this.#timers].sort((a, b) => a.at - b.at);
      if (next === undefined || next.at > end) break;
      this.#timers.delete(next);
      this.#time = next.at;
      next.run();
    }
    this.#time = end;
  }

  /** Advances the clock without running timers, as if the process were frozen. */
  stall(ms: number): void {
    this.#time += ms;
  }

  /** Resolves as soon as a timer with the given delay is set. */
  async timer(ms: number): Promise<void> {
    while (!this.waiting.includes(ms)) {
      const set = new Promise<void>((resolve) => this.#watchers.push(resolve));
      await soon(set, () => `nobody waits for ${ms} ms, only for ${this.waiting.join()}`);
    }
  }

  /** Waits until a timer with the given delay is set, and advances the clock by that delay. */
  async fire(ms: number): Promise<void> {
    await this.timer(ms);
    this.advance(ms);
  }
}

/** One request that the fake API server has received, with methods to respond to it. */
export class Exchange {
  readonly method: string;
  readonly url: URL;
  readonly headers: IncomingMessage["headers"];
  readonly body: string;
  readonly #response: ServerResponse;

  constructor(request: IncomingMessage, response: ServerResponse, body: string) {
    this.method = request.method ?? "";
    this.url = new URL(request.url ?? "/", "http://server");
    this.headers = request.headers;
    this.body = body;
    this.#response = response;
  }

  get path(): string {
    return this.url.pathname;
  }

  query(name: string): string | null {
    return this.url.searchParams.get(name);
  }

  json(): Record<string, unknown> {
    return JSON.parse(this.body) as Record<string, unknown>;
  }

  reply(status: number, body: unknown, headers: Record<string, string> = {}): void {
    this.#response.writeHead(status, { "content-type": "application/json", ...headers });
    this.#response.end(typeof body === "string" ? body : JSON.stringify(body));
  }

  /** Responds with a metav1.Status error. */
  reject(status: number, reason: string, headers: Record<string, string> = {}): void {
    this.reply(
      status,
      { kind: "Status", code: status, reason, message: `said ${reason}` },
      headers,
    );
  }

  /** Starts the response stream of a watch. */
  open(): void {
    this.#response.writeHead(200, { "content-type": "application/json" });
    this.#response.flushHeaders();
  }

  send(type: string, object: unknown): void {
    this.write(`${JSON.stringify({ type, object })}\n`);
  }

  write(text: string): void {
    this.#response.write(text);
  }

  end(): void {
    this.#response.end();
  }

  /** Resets the TCP connection, as when a load balancer dies. */
  reset(): void {
    this.#response.socket?.resetAndDestroy();
  }

  /** Resolves when the client has disconnected. */
  async closed(): Promise<void> {
    if (this.#response.destroyed) return;
    const gone = new Promise<void>((resolve) => this.#response.once("close", resolve));
    await soon(gone, () => `${this.method} ${this.path} is still open`);
  }
}

interface Taker {
  readonly isWanted: (exchange: Exchange) => boolean;
  readonly take: (exchange: Exchange) => void;
}

export class ScriptedApiServer {
  readonly #server: Server;
  readonly #arrived: Exchange[] = [];
  readonly #handlers: Taker[] = [];
  readonly #takers: Taker[] = [];
  /** `METHOD path` of every request so far. */
  readonly requests: string[] = [];
  /** The number of TCP connections accepted so far. */
  connections = 0;

  static async start(t: TestContext): Promise<ScriptedApiServer> {
    const scripted = new ScriptedApiServer();
    const sockets = new Set<Socket>();
    scripted.#server.on("connection", (socket) => {
      sockets.add(socket);
      scripted.connections++;
    });
    await new Promise<void>((resolve) => scripted.#server.listen(0, "127.0.0.1", resolve));
    t.after(() => {
      for (const socket of sockets) socket.destroy();
      scripted.#server.close();
    });
    return scripted;
  }

  private constructor() {
    this.#server = createServer((request, response) => {
      void this.#receive(request, response);
    });
  }

  get url(): string {
    return `http://127.0.0.1:${(this.#server.address() as AddressInfo).port}`;
  }

  /** The number of requests so far. */
  get count(): number {
    return this.requests.length;
  }

  /** Handles all future requests that match `isWanted`. A later handler takes precedence. */
  serve(isWanted: (exchange: Exchange) => boolean, take: (exchange: Exchange) => void): void {
    this.#handlers.unshift({ isWanted, take });
  }

  /**
   * Serves a resource such as `secrets` from a map by name, which the test can read and change.
   * Updates and merge patches must name the current resourceVersion.
   */
  serveObjects<T extends WireObject>(plural: string): Map<string, T> {
    const objects = new Map<string, T>();
    const route = new RegExp(`/${plural}(?:/([^/]+))?$`);
    this.serve(
      ({ path }) => route.test(path),
      (exchange) => serveObject(exchange, objects, route.exec(exchange.path)?.[1]),
    );
    return objects;
  }

  /** Waits for the next request that matches `isWanted`, in order of arrival. */
  async next(isWanted: (exchange: Exchange) => boolean = () => true): Promise<Exchange> {
    const index = this.#arrived.findIndex(isWanted);
    const [arrived] = index === -1 ? [] : this.#arrived.splice(index, 1);
    if (arrived !== undefined) return arrived;
    const taken = new Promise<Exchange>((take) => this.#takers.push({ isWanted, take }));
    return await soon(taken, () => `no request came after ${this.count}`);
  }

  async stop(): Promise<void> {
    await new Promise((resolve) => this.#server.close(resolve));
  }

  connect(clock: KubeClock): KubeConnection {
    const config = new KubeConfig();
    const server = { name: "scripted", server: this.url, skipTLSVerify: true };
    config.loadFromClusterAndUser(server, { name: "tester", token: "test-token" });
    return new KubeConnection({ config, clock, random: () => 0.5 });
  }

  async #receive(request: IncomingMessage, response: ServerResponse): Promise<void> {
    let body = "";
    for await (const chunk of request) body += String(chunk);
    const exchange = new Exchange(request, response, body);
    this.requests.push(`${exchange.method} ${exchange.path}`);
    const handler = this.#handlers.find(({ isWanted }) => isWanted(exchange));
    if (handler === undefined) this.#transferLeadership(exchange);
    else handler.take(exchange);
  }

  #transferLeadership(exchange: Exchange): void {
    const index = this.#takers.findIndex(({ isWanted }) => isWanted(exchange));
    const [taker] = index === -1 ? [] : this.#takers.splice(index, 1);
    if (taker === undefined) this.#arrived.push(exchange);
    else taker.take(exchange);
  }
}

export interface WireObject {
  metadata: Record<string, unknown>;
}

/**
 * Serves a request for one object.
 * @param name from the path; a POST has it in the body
 */
function serveObject(exchange: Exchange, objects: Map<string, WireObject>, name?: string): void {
  const { method } = exchange;
  const sent = method === "GET" ? {} : exchange.json();
  const key = name ?? String(at(sent, "metadata", "name"));
  const found = objects.get(key);
  const version = found?.metadata["resourceVersion"];
  const save = (status: number, object: unknown): void => {
    const resourceVersion = String(Number(version ?? 0) + 1);
    const metadata = { uid: `uid-${key}`, resourceVersion };
    const saved = mergePatch(object, { metadata }) as WireObject;
    objects.set(key, saved);
    exchange.reply(status, saved);
  };
  if (method === "POST" && found === undefined) save(201, sent);
  else if (method === "POST") exchange.reject(409, "AlreadyExists");
  else if (found === undefined) exchange.reject(404, "NotFound");
  else if (method === "GET") exchange.reply(200, found);
  else if (at(sent, "metadata", "resourceVersion") !== version) exchange.reject(409, "Conflict");
  else save(200, method === "PATCH" ? mergePatch(found, sent) : sent);
}

/** Applies a JSON merge patch (RFC 7386). */
function mergePatch(target: unknown, patch: unknown): unknown {
  if (!isRecord(patch)) return patch;
  const merged = { ...(isRecord(target) ? target : {}) };
  for (const [field, value] of Object.entries(patch)) {
    if (value === null) delete merged[field];
    else merged[field] = mergePatch(merged[field], value);
  }
  return merged;
}

/** Builds a ConfigMap as the API server sends it. */
export function wireObject(name: string, version: string, more: object = {}): object {
  return {
    metadata: { namespace: "shop", name, uid: `uid-${name}`, resourceVersion: version },
    ...more,
  };
}
