/**
 * A test client that never retries. It shares no code with the client library, which is also under
 * test. A write that was sent has an unknown outcome unless the response rules out an effect.
 */
import * as http from "node:http";
import * as https from "node:https";
import { encodeKeyPath, encodeKeyQuery, formatEtag, parseEtag } from "@kvcluster/protocol";
import type {
  Condition,
  NamedRecord,
  Outcome,
  ReadRequest,
  Request,
  Response,
  WriteRequest,
} from "./operation.test-kit.ts";
import { isWrite } from "./operation.test-kit.ts";
import { packValue, unpackValue } from "./padded-value.test-kit.ts";

export interface PerformOptions {
  readonly timeoutMs: number;
  /** Reads a past revision from the node's local data, without contacting the leader. */
  readonly isStale?: boolean;
}

export interface Performer {
  perform(request: Request, options: PerformOptions): Promise<Outcome>;
}

export interface HttpCall {
  readonly method: "GET" | "PUT" | "DELETE" | "POST";
  readonly path: string;
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: string;
}

interface HttpResponse {
  readonly status: number;
  readonly headers: http.IncomingHttpHeaders;
  readonly text: string;
}

type Exchanged =
  | { readonly type: "response"; readonly response: HttpResponse }
  | { readonly type: "broken"; readonly wasSent: boolean; readonly error: Error };

/** The fields of an HTTP error response (problem document) that this client uses. */
interface ProblemFields {
  readonly code: string;
  readonly outcome?: string;
  readonly revision?: number;
}

/** A page size so small that listing all keys takes several pages. */
const PAGE_ITEMS = 50;
const encoder = new TextEncoder();
const STALE = "&consistency=stale";
/** Errors that mean that the request was never sent: a closed port or a failed DNS lookup. */
const NEVER_SENT: ReadonlySet<string> = new Set(["ECONNREFUSED", "ENOTFOUND", "EAI_AGAIN"]);
const FAILED: Outcome = { type: "failed" };
const UNKNOWN: Outcome = { type: "unknown" };

export class PlainClient implements Performer {
  readonly #base: string;
  readonly #token: () => string;
  readonly #transport: typeof http | typeof https;
  readonly #agent: http.Agent;

  /**
   * Creates a client for `base`, the URL of a node or a load balancer.
   * @param token called for each request, because a token file can be renewed
   * @param agent options for opening and reusing connections
   */
  constructor(base: string, token: () => string, agent: https.AgentOptions = {}) {
    this.#transport = base.startsWith("https:") ? https : http;
    this.#agent = new this.#transport.Agent({ keepAlive: true, maxSockets: 64, ...agent });
    this.#base = base;
    this.#token = token;
  }

  async perform(request: Request, options: PerformOptions): Promise<Outcome> {
    if (isWrite(request)) return await this.#write(request, options.timeoutMs);
    return request.type === "get"
      ? await this.#get(request, options)
      : await this.#list(request, options);
  }

  close(): void {
    this.#agent.destroy();
  }

  /** Resolves when all connections that are open now have closed. */
  async disconnected(): Promise<void> {
    const { sockets, freeSockets } = this.#agent;
    const all = [sockets, freeSockets].flatMap((pool) =>
      Object.values(pool).flatMap((of) => of ?? []),
    );
    const open = all.filter((socket) => !socket.closed);
    await Promise.all(
      open.map((socket) => new Promise((resolve) => socket.once("close", resolve))),
    );
  }

  async #write(request: WriteRequest, timeoutMs: number): Promise<Outcome> {
    const exchanged = await this.#exchange(callOf(request), timeoutMs);
    if (exchanged.type === "broken") return exchanged.wasSent ? UNKNOWN : FAILED;
    const { response } = exchanged;
    if (response.status < 300) return { type: "ok", response: writtenResponse(request, response) };
    const reported = problemOf(response);
    if (reported === null || reported.outcome === "unknown" || reported.code === "INTERNAL")
      return UNKNOWN;
    if (reported.code === "CONDITION_FAILED" && reported.revision !== undefined) {
      return { type: "ok", response: { type: "conditionFailed", modRevision: reported.revision } };
    }
    if (reported.code === "KEY_NOT_FOUND") {
      return { type: "ok", response: { type: "nothing", revision: null } };
    }
    return FAILED;
  }

  async #get(
    request: Extract<ReadRequest, { readonly type: "get" }>,
    { timeoutMs, isStale }: PerformOptions,
  ): Promise<Outcome> {
    const { key, at } = request;
    const query = at === null ? "" : `?revision=${at}${isStale === true ? STALE : ""}`;
    const path = `/v1/kv/${encodeKeyPath(encoder.encode(key))}${query}`;
    const exchanged = await this.#exchange({ method: "GET", path }, timeoutMs);
    if (exchanged.type === "broken") return FAILED;
    const { response } = exchanged;
    if (response.status === 200) return { type: "ok", response: recordResponse(response) };
    const reported = problemOf(response);
    if (reported?.code !== "KEY_NOT_FOUND") return FAILED;
    return { type: "ok", response: { type: "record", revision: null, record: null } };
  }

  async #list(
    request: Extract<ReadRequest, { readonly type: "list" }>,
    { timeoutMs, isStale }: PerformOptions,
  ): Promise<Outcome> {
    const { prefix, at } = request;
    const how = `&limit=${PAGE_ITEMS}${isStale === true ? STALE : ""}`;
    const range = `prefix=${encodeKeyQuery(encoder.encode(prefix))}${how}`;
    const records: NamedRecord[] = [];
    let position = at === null ? "" : `&revision=${at}`;
    let revision: number | null = null;
    for (;;) {
      const call = { method: "GET", path: `/v1/kv?${range}${position}` } as const;
      const exchanged = await this.#exchange(call, timeoutMs);
      if (exchanged.type === "broken" || exchanged.response.status !== 200) return FAILED;
      const page = JSON.parse(exchanged.response.text) as Page;
      // All pages of one list must have the same revision.
      if (revision !== null && page.revision !== revision) {
        throw new Error(`a page of ${prefix} is of ${page.revision}, the first was of ${revision}`);
      }
      revision = page.revision;
      for (const { value, ...item } of page.items) {
        records.push({ ...item, value: unpackValue(Buffer.from(value, "base64").toString()) });
      }
      if (page.continue === undefined) break;
      position = `&continue=${encodeURIComponent(page.continue)}`;
    }
    return { type: "ok", response: { type: "page", revision, records } };
  }

  /** Sends a request whose server-side timeout is 90% of the client's timeout. */
  #exchange(call: HttpCall, timeoutMs: number): Promise<Exchanged> {
    const deadline = { "x-kv-timeout-ms": String(Math.max(1, Math.floor(timeoutMs * 0.9))) };
    return this.send({ ...call, headers: { ...deadline, ...call.headers } }, timeoutMs);
  }

  /** Sends one HTTP request, once. */
  send(call: HttpCall, timeoutMs: number): Promise<Exchanged> {
    return new Promise((resolve) => {
      const outgoing = this.#transport.request(`${this.#base}${call.path}`, {
        agent: this.#agent,
        method: call.method,
        headers: { authorization: `Bearer ${this.#token()}`, ...call.headers },
        signal: AbortSignal.timeout(timeoutMs),
      });
      outgoing.on("error", (error: NodeJS.ErrnoException) => {
        resolve({ type: "broken", wasSent: !NEVER_SENT.has(error.code ?? ""), error });
      });
      outgoing.on("response", (incoming) => {
        const chunks: Buffer[] = [];
        incoming.on("data", (chunk: Buffer) => chunks.push(chunk));
        incoming.on("error", (error) => resolve({ type: "broken", wasSent: true, error }));
        incoming.on("end", () => {
          const { statusCode: status = 0, headers } = incoming;
          const text = Buffer.concat(chunks).toString();
          resolve({ type: "response", response: { status, headers, text } });
        });
      });
      outgoing.end(call.body);
    });
  }
}

interface Page {
  readonly revision: number;
  readonly items: readonly (NamedRecord & { readonly value: string })[];
  readonly continue?: string;
}

function callOf(request: WriteRequest): HttpCall {
  const json = { "content-type": "application/json" };
  switch (request.type) {
    case "put": {
      const path = `/v1/kv/${encodeKeyPath(encoder.encode(request.key))}`;
      const headers = conditionHeaders(request.condition);
      return { method: "PUT", path, headers, body: packValue(request.value) };
    }
    case "delete": {
      const path = `/v1/kv/${encodeKeyPath(encoder.encode(request.key))}`;
      return { method: "DELETE", path, headers: conditionHeaders(request.condition) };
    }
    case "deletePrefix": {
      const prefix = encodeKeyQuery(encoder.encode(request.prefix));
      return { method: "DELETE", path: `/v1/kv?prefix=${prefix}` };
    }
    case "batch": {
      const operations = request.items.map(({ key, value }) =>
        value === null
          ? { type: "delete", key }
          : { type: "put", key, value: Buffer.from(packValue(value)).toString("base64") },
      );
      const body = JSON.stringify({ operations });
      return { method: "POST", path: "/v1/batch", headers: json, body };
    }
  }
}

function conditionHeaders(condition: Condition): Readonly<Record<string, string>> {
  switch (condition.type) {
    case "none":
      return {};
    case "absent":
      return { "if-none-match": "*" };
    case "exists":
      return { "if-match": "*" };
    case "modRevision":
      return { "if-match": formatEtag(null, condition.revision) };
  }
}

function writtenResponse(request: WriteRequest, response: HttpResponse): Response {
  const reported = JSON.parse(response.text) as {
    readonly revision: number;
    readonly created?: boolean;
    readonly puts?: number;
    readonly deletes?: number;
    readonly deleted?: number;
  };
  const { revision, created, puts } = reported;
  const deletes = reported.deletes ?? reported.deleted;
  const changes = request.type === "put" ? 1 : (puts ?? 0) + (deletes ?? 0);
  if (changes === 0) return { type: "nothing", revision };
  return {
    type: "written",
    revision,
    ...(created === undefined ? {} : { created }),
    ...(puts === undefined ? {} : { puts }),
    ...(deletes === undefined ? {} : { deletes }),
  };
}

function recordResponse({ headers, text }: HttpResponse): Response {
  const number = (name: string): number => Number(headers[name]);
  const modRevision = parseEtag(headers.etag ?? "")?.modRevision ?? Number.NaN;
  const createRevision = number("x-kv-create-revision");
  const record = {
    value: unpackValue(text),
    modRevision,
    createRevision,
    version: number("x-kv-version"),
  };
  return { type: "record", revision: number("x-kv-revision"), record };
}

function problemOf({ headers, text }: HttpResponse): ProblemFields | null {
  if (headers["content-type"]?.startsWith("application/problem+json") !== true) return null;
  return JSON.parse(text) as ProblemFields;
}
