/**
 * The sample operations of `make run`: real requests through the balancer, shown with their
 * responses. They write and delete only under a prefix that is picked at random for each run, so
 * they can't touch anybody's data.
 */
import { randomBytes } from "node:crypto";
import { headers } from "@kvcluster/protocol";
import { request as httpRequest } from "undici";
import { messageOf } from "./launch-error.ts";

export interface SampleOptions {
  readonly address: string;
  readonly token: string;
  readonly print: (line: string) => void;
}

interface SampleRequest {
  readonly title: string;
  readonly method: "GET" | "PUT" | "POST" | "DELETE";
  readonly path: string;
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: string;
  /** The expected HTTP statuses. Any other status is flagged in the output. */
  readonly expect: readonly number[];
}

interface SampleResponse {
  readonly status: number;
  readonly etag: string;
  readonly body: string;
}

const REQUEST_TIMEOUT_MS = 15_000;
const BODY_SHOWN_CHARACTERS = 160;
const jsonType = { "content-type": "application/json" };

function base64(text: string): string {
  return Buffer.from(text).toString("base64");
}

class SampleRun {
  readonly #options: SampleOptions;
  /** A random prefix that no other client uses. */
  readonly prefix = `sample-${randomBytes(6).toString("hex")}/`;
  unexpected = 0;

  constructor(options: SampleOptions) {
    this.#options = options;
  }

  async send(request: SampleRequest): Promise<SampleResponse> {
    const { address, token, print } = this.#options;
    const response = await httpRequest(`${address}${request.path}`, {
      method: request.method,
      headers: { ...request.headers, authorization: `Bearer ${token}` },
      signal: AbortSignal.timeout(REQUEST_TIMEOUT_MS),
      ...(request.body === undefined ? {} : { body: request.body }),
    });
    const body = await response.body.text();
    const status = response.statusCode;
    const etag = String(response.headers["etag"] ?? "");
    const node = String(response.headers[headers.node] ?? "?");
    const isExpected = request.expect.includes(status);
    if (!isExpected) this.unexpected += 1;
    const condition = Object.entries(request.headers ?? {})
      .filter(([name]) => name.startsWith("if-"))
      .map(([name, value]) => `  ${name}: ${value}`);
    print(`  ${request.title}`);
    print(`    ${request.method} ${request.path}${condition.join("")}${shown("  ", request.body)}`);
    const mark = isExpected ? "" : `  (expected ${request.expect.join(" or ")})`;
    const tag = etag === "" ? "" : `  ETag ${etag}`;
    print(`    → ${status}${tag}  ${node}${shown("  ", summary(status, body))}${mark}`);
    return { status, etag, body };
  }
}

function shown(before: string, text: string | undefined): string {
  if (text === undefined || text === "") return "";
  const flat = text.replaceAll("\n", " ");
  const cut =
    flat.length > BODY_SHOWN_CHARACTERS ? `${flat.slice(0, BODY_SHOWN_CHARACTERS)}…` : flat;
  return `${before}${cut}`;
}

/** Shortens a problem document to its code and detail. Other bodies are returned unchanged. */
function summary(status: number, body: string): string {
  if (status < 400) return body;
  try {
    const { code, detail } = Object(JSON.parse(body));
    return typeof code === "string" ? `${code}: ${String(detail)}` : body;
  } catch {
    // The body isn't a problem document, so show it unchanged.
    return body;
  }
}

/**
 * Runs the sample operations.
 * @returns the number of unexpected responses
 */
export async function runSamples(options: SampleOptions): Promise<number> {
  const run = new SampleRun(options);
  try {
    await runSingleKeys(run);
    await runManyKeys(run);
  } catch (error) {
    // The samples only illustrate the API, so a request that times out mustn't stop the cluster.
    options.print(`Skipping the remaining samples, as one got no response: ${messageOf(error)}`);
  }
  return run.unexpected;
}

async function runSingleKeys(run: SampleRun): Promise<void> {
  const path = `/v1/kv/${run.prefix}greeting`;
  await run.send({ title: "put", method: "PUT", path, body: "hello", expect: [201] });
  const read = await run.send({ title: "get", method: "GET", path, expect: [200] });
  await run.send({
    title: "compare-and-set: succeeds with the current revision",
    method: "PUT",
    path,
    headers: { "if-match": read.etag },
    body: "hello again",
    expect: [200],
  });
  await run.send({
    title: "compare-and-set with the old revision is rejected and changes nothing",
    method: "PUT",
    path,
    headers: { "if-match": read.etag },
    body: "lost update",
    expect: [412],
  });
}

async function runManyKeys(run: SampleRun): Promise<void> {
  const operations = ["apple", "banana", "cherry"].map((name, i) => ({
    type: "put",
    key: `${run.prefix}fruit/${name}`,
    value: base64(String(i + 1)),
  }));
  await run.send({
    title: "batch: all or nothing, one revision",
    method: "POST",
    path: "/v1/batch",
    headers: jsonType,
    body: JSON.stringify({ operations }),
    expect: [200],
  });
  const list = `/v1/kv?prefix=${run.prefix}fruit/&limit=2&keysOnly=true`;
  const page = await run.send({
    title: "list, first page",
    method: "GET",
    path: list,
    expect: [200],
  });
  const next = continuationOf(page.body);
  if (next !== null) {
    const path = `${list}&continue=${encodeURIComponent(next)}`;
    await run.send({
      title: "list, next page at the same revision",
      method: "GET",
      path,
      expect: [200],
    });
  }
  await run.send({
    title: "delete a prefix",
    method: "DELETE",
    path: `/v1/kv?prefix=${run.prefix}fruit/`,
    expect: [200],
  });
  await run.send({
    title: "delete",
    method: "DELETE",
    path: `/v1/kv/${run.prefix}greeting`,
    expect: [200],
  });
  await run.send({
    title: "get a deleted key",
    method: "GET",
    path: `/v1/kv/${run.prefix}greeting`,
    expect: [404],
  });
}

function continuationOf(body: string): string | null {
  try {
    const { continue: next } = Object(JSON.parse(body));
    return typeof next === "string" ? next : null;
  } catch {
    // Stop paging: the response wasn't a page of keys, and the output already shows that.
    return null;
  }
}
