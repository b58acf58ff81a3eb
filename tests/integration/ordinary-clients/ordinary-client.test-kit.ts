/**
 * A client like most applications: it sends each request once, so every error is visible. During
 * planned maintenance, none of its requests may fail. The request is sent by `PlainClient`, by
 * fetch, by curl or by another program.
 */
import { spawn } from "node:child_process";
import { once } from "node:events";
import type { AgentOptions } from "node:https";
import { createInterface } from "node:readline";
import { pause } from "../harness/polling.test-kit.ts";
import { PlainClient } from "../linearizability/plain-client.test-kit.ts";

/** The client's timeout. It exceeds the store's deadline, so that the store responds first. */
const TIMEOUT_MS = 15_000;
const CURL_REQUESTS_PER_SECOND = 8;
const RECONNECT_PAUSE_MS = 150;

export interface Target {
  /** The URL of a node, a balancer or a Service. */
  readonly base: string;
  readonly token: () => string;
}

interface Call {
  readonly method: "PUT" | "GET";
  readonly path: string;
  /** The value to put, or the value that the get must return. */
  readonly value: string;
}

/** Status 0 means that there was no response, and `text` is the error. */
interface Reply {
  readonly status: number;
  readonly text: string;
}

/** Sends the calls in order and yields one reply for each. */
export type Sender = (calls: readonly Call[]) => AsyncIterable<Reply>;

export interface Pace {
  readonly valueBytes?: number;
  /** Number of put and get pairs between two pauses. */
  readonly pairs?: number;
  readonly pauseMs?: number;
}

/** Yields null for each request that succeeds, and a description for each one that fails. */
type Results = (stopping: AbortSignal) => AsyncIterable<string | null>;

export class OrdinaryClient {
  readonly failures: string[] = [];
  requests = 0;
  readonly #stopping = new AbortController();
  readonly #running: Promise<void>;

  private constructor(results: Results) {
    this.#running = this.#count(results).catch((error: unknown) => {
      this.failures.push(String(error));
    });
  }

  /** Starts a client that keeps putting and reading back new values. It must be the only writer. */
  static start(key: string, send: Sender, pace: Pace = {}): OrdinaryClient {
    const { valueBytes = 0, pairs = 1, pauseMs = 20 } = pace;
    const callsOf = (round: number): readonly Call[] =>
      Array.from({ length: pairs }, (_, i) => `v${round}.${i}`.padEnd(valueBytes, "x")).flatMap(
        (value) => putAndGet(key, value),
      );
    return OrdinaryClient.#repeat(send, () => pause(pauseMs), callsOf);
  }

  /**
   * Starts a client that puts and gets a value, waits until the node closes the idle connection,
   * and repeats. It doesn't use a fixed pause, because a request sent just as the node closes the
   * connection would fail (RFC 9112, section 9.5).
   */
  static idle(key: string, { base, token }: Target): OrdinaryClient {
    const client = new PlainClient(base, token, { maxSockets: 1 });
    const wait = async (stopping: AbortSignal): Promise<void> => {
      const close = (): void => client.close();
      if (stopping.aborted) return close();
      stopping.addEventListener("abort", close);
      // Pauses to avoid a busy loop while a draining node closes after every response.
      await Promise.all([client.disconnected(), pause(RECONNECT_PAUSE_MS)]);
      stopping.removeEventListener("abort", close);
    };
    return OrdinaryClient.#repeat(senderOf(client), wait, (round) => putAndGet(key, `v${round}`));
  }

  /** Starts a client that keeps reading a key and expects `value`. A query may follow the key. */
  static poll(key: string, value: string, send: Sender): OrdinaryClient {
    return OrdinaryClient.#repeat(
      send,
      () => pause(10),
      () => [{ method: "GET", path: `/v1/kv/${key}`, value }],
    );
  }

  static #repeat(
    send: Sender,
    wait: (stopping: AbortSignal) => Promise<unknown>,
    callsOf: (round: number) => readonly Call[],
  ): OrdinaryClient {
    return new OrdinaryClient(async function* (stopping) {
      for (let round = 0; !stopping.aborted; round += 1) {
        const calls = callsOf(round);
        const pending = calls.values();
        for await (const reply of send(calls)) {
          const call = pending.next().value;
          if (call !== undefined) yield failureOf(call, reply);
        }
        for (const call of pending) yield failureOf(call, { status: 0, text: "no reply" });
        await wait(stopping);
      }
    });
  }

  /** Runs a program that writes to $URL and prints a status or an error for each request. */
  static spawn(
    key: string,
    [program = "", ...args]: readonly string[],
    to: Target,
  ): OrdinaryClient {
    const env = { ...process.env, URL: `${to.base}/v1/kv/${key}`, TOKEN: to.token() };
    return new OrdinaryClient(async function* (stopping) {
      const child = spawn(program, args, { env, stdio: ["ignore", "pipe", "inherit"] });
      const exited = once(child, "exit");
      stopping.addEventListener("abort", () => child.kill());
      for await (const line of createInterface({ input: child.stdout })) {
        if (!stopping.aborted) yield /^20[01]$/.test(line) ? null : line;
      }
      await exited;
    });
  }

  async stop(): Promise<void> {
    this.#stopping.abort();
    await this.#running;
  }

  async #count(results: Results): Promise<void> {
    for await (const failure of results(this.#stopping.signal)) {
      this.requests += 1;
      if (failure !== null) this.failures.push(`${new Date().toISOString()} ${failure}`);
    }
  }
}

function putAndGet(key: string, value: string): readonly Call[] {
  return (["PUT", "GET"] as const).map((method) => ({ method, path: `/v1/kv/${key}`, value }));
}

function failureOf({ method, path, value }: Call, { status, text }: Reply): string | null {
  if (status >= 200 && status < 300 && (method === "PUT" || text === value)) return null;
  return `${method} ${path} ${value.slice(0, 10)}: ${status} ${text.slice(0, 300)}`;
}

export interface AgentSenderOptions extends AgentOptions {
  /** The deadline that each request specifies. Without it, the store's default applies. */
  readonly timeoutMs?: number;
}

/** Sends requests over one connection, which stays open unless `keepAlive` is false. */
export function viaAgent({ base, token }: Target, options: AgentSenderOptions = {}): Sender {
  const { timeoutMs, ...agent } = options;
  return senderOf(new PlainClient(base, token, { maxSockets: 1, ...agent }), timeoutMs);
}

function senderOf(client: PlainClient, timeoutMs?: number): Sender {
  const headers = timeoutMs === undefined ? {} : { "x-kv-timeout-ms": `${timeoutMs}` };
  return async function* (calls) {
    for (const { method, path, value } of calls) {
      const call = { method, path, headers, ...(method === "PUT" ? { body: value } : {}) };
      const sent = await client.send(call, timeoutMs ?? TIMEOUT_MS);
      yield sent.type === "response" ? sent.response : { status: 0, text: String(sent.error) };
    }
  };
}

export function viaFetch({ base, token }: Target): Sender {
  const send = async ({ method, path, value }: Call): Promise<Reply> => {
    const headers = { authorization: `Bearer ${token()}` };
    const body = method === "PUT" ? value : null;
    try {
      const response = await fetch(`${base}${path}`, { method, headers, body });
      return { status: response.status, text: await response.text() };
    } catch (error) {
      return { status: 0, text: String(Object(error).cause ?? error) };
    }
  };
  return async function* (calls) {
    for (const call of calls) yield await send(call);
  };
}

/** Sends all calls in one run of curl, over one connection for as long as the store keeps it. */
export function viaCurl({ base, token }: Target): Sender {
  return async function* (calls) {
    const args = calls.flatMap(({ method, path, value }, at) => [
      ...(at === 0 ? ["--rate", `${CURL_REQUESTS_PER_SECOND}/s`] : ["--next"]),
      ...["-sS", "-N", "--max-time", `${TIMEOUT_MS / 1_000}`],
      ...["-H", `Authorization: Bearer ${token()}`],
      ...(method === "PUT" ? ["-X", "PUT", "--data-binary", value] : []),
      ...["-w", "\\n%{http_code} %{errormsg}\\n", `${base}${path}`],
    ]);
    const child = spawn("curl", args, { stdio: ["ignore", "pipe", "ignore"] });
    let body = "";
    for await (const line of createInterface({ input: child.stdout })) {
      const [, status, error] = /^(\d{3}) (.*)$/.exec(line) ?? [];
      if (status === undefined) {
        body += line;
        continue;
      }
      yield { status: Number(status), text: `${body}${error}` };
      body = "";
    }
  };
}

/** Runs curl once for each call, so that every request has a new connection. */
export function viaCurlEach(target: Target): Sender {
  return async function* (calls) {
    for (const call of calls) yield* viaCurl(target)([call]);
  };
}
