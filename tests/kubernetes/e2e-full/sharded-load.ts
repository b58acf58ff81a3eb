/**
 * Runs in a pod beside a sharded store, and uses only its Service: writers that never retry, one
 * watch of all their keys, and a contested lock. Its keys are below `load/a/` to `load/z/`.
 *
 *   GET /          the counts and failures so far
 *   GET /start     starts the clients
 *   GET /stop      stops them, and waits for the watch to catch up
 *   GET /fill/N    writes N MiB of random values
 *   GET /lost      the acknowledged keys that are missing or changed
 *   GET /writes    the writers' acknowledged writes, with their times
 *   GET /hashes    the hash of each stored value, without the lock
 *   GET /delete    deletes all keys with one range delete
 *   GET /backup    the response of `GET /v1/backup`
 *   GET /shards    the response of `GET /v1/shards`
 */
import { hash, randomBytes } from "node:crypto";
import { readFileSync } from "node:fs";
import { setTimeout as pause } from "node:timers/promises";
import { KVStoreClient } from "@kvcluster/client";
import { PlainClient } from "../../integration/linearizability/plain-client.test-kit.ts";
import { serveProgram } from "../harness/program-server.ts";

export interface ShardedLoadReport {
  writes: number;
  locks: number;
  /** Requests that didn't succeed. */
  readonly failures: string[];
  /** Descriptions of incorrect responses, which fail the test even during an outage. */
  readonly violations: string[];
}

const { LOAD_ENDPOINT: endpoints = "", LOAD_TOKEN_FILE: tokenFile = "" } = process.env;
const LOCK = "load/w-lock";
const LAST_KEY = "load/z/last";
const TIMEOUT_MS = 30_000;
const FILL_VALUES_PER_MIB = 16;

const connect = (): KVStoreClient =>
  new KVStoreClient({ endpoints, auth: { tokenFile }, limits: { timeoutMs: TIMEOUT_MS } });
const client = connect();
/** The hash of each key's value. */
const acknowledged = new Map<string, string>();
const writes: object[] = [];
let keys = 0;

function nextKey(): string {
  keys += 1;
  return `load/${String.fromCharCode(97 + (keys % 26))}/${keys}`;
}

class Clients {
  readonly report: ShardedLoadReport = { writes: 0, locks: 0, failures: [], violations: [] };
  readonly #written: string[] = [];
  readonly #watched = new Set<string>();
  readonly #watching: Promise<void>;
  readonly #running: Promise<unknown>;
  #holder: { readonly token: number; readonly signal: AbortSignal } | null = null;
  #isStopping = false;

  constructor(revision: number) {
    this.#watching = this.#watch(revision).catch((error) => this.#note("violations", error));
    const writers = [true, true, true, true, false].map((keepAlive) => this.#write(keepAlive));
    this.#running = Promise.all([...writers, this.#contend(), this.#contend(), this.#contend()]);
  }

  async stop(): Promise<void> {
    this.#isStopping = true;
    await this.#running;
    await client.put(LAST_KEY, "");
    await this.#watching;
    const missed = this.#written.filter((key) => !this.#watched.has(key));
    if (missed.length > 0) this.#note("violations", `the watch missed ${missed.length} keys`);
  }

  #note(kind: "failures" | "violations", what: unknown): void {
    this.report[kind].push(`${new Date().toISOString()} ${what}`);
  }

  async #write(keepAlive: boolean): Promise<void> {
    const token = (): string => readFileSync(tokenFile, "utf8").trim();
    const plain = new PlainClient(endpoints, token, { keepAlive, maxSockets: 1 });
    const send = async (call: Parameters<PlainClient["send"]>[0]): Promise<string | null> => {
      const sent = await plain.send(call, TIMEOUT_MS);
      const { status, text } =
        "error" in sent ? { status: 0, text: `${sent.error}` } : sent.response;
      if ([200, 201, 404].includes(status)) return text;
      this.#note("failures", `${call.method} ${call.path}: ${text}`);
      return null;
    };
    for (; !this.#isStopping; await pause(200)) {
      const [key, body] = [nextKey(), randomBytes(256).toString("hex")];
      const path = `/v1/kv/${key}`;
      if ((await send({ method: "PUT", path, body })) === null) continue;
      acknowledged.set(key, hash("sha1", body));
      writes.push({ key, hash: acknowledged.get(key), timeMs: Date.now() });
      this.report.writes = this.#written.push(key);
      const read = await send({ method: "GET", path });
      if (read !== null && read !== body) this.#note("violations", `${key} reads as ${read}`);
    }
    plain.close();
  }

  async #watch(after: number): Promise<void> {
    let last = after;
    for await (const { revision, changes } of client.watch({
      prefix: "load/",
      revision: last + 1,
    })) {
      if (revision <= last) throw new Error(`the watch has revision ${revision} after ${last}`);
      last = revision;
      for (const key of changes.map((change) => Buffer.from(change.key).toString())) {
        if (key === LAST_KEY) return;
        if (this.#watched.has(key)) throw new Error(`the watch has ${key} twice`);
        if (!key.startsWith(LOCK)) this.#watched.add(key);
      }
    }
  }

  async #contend(): Promise<void> {
    await using own = connect();
    const hold = async (): Promise<void> => {
      await using lock = await own.lock(LOCK, { ttlMs: 30_000 });
      const before = this.#holder;
      if (before !== null && (!before.signal.aborted || before.token >= lock.token)) {
        this.#note("violations", `lock ${lock.token} was taken beside ${before.token}`);
      }
      this.#holder = lock;
      this.report.locks += 1;
      await pause(500);
    };
    for (; !this.#isStopping; await pause(100)) {
      await hold().catch((error) => this.#note("failures", `lock: ${error}`));
    }
  }
}

async function fill(mebibytes: number): Promise<void> {
  let left = mebibytes * FILL_VALUES_PER_MIB;
  const write = async (): Promise<void> => {
    while (left > 0) {
      left -= 1;
      const [key, value] = [nextKey(), randomBytes(2 ** 20 / FILL_VALUES_PER_MIB)];
      await client.put(key, value);
      acknowledged.set(key, hash("sha1", value));
    }
  };
  await Promise.all([write(), write(), write()]);
}

async function readHashes(): Promise<Readonly<Record<string, string>>> {
  const hashes: Record<string, string> = {};
  await using reader = connect();
  for await (const entry of reader.list({ prefix: "load/" })) {
    if (!entry.keyText().startsWith(LOCK)) hashes[entry.keyText()] = hash("sha1", entry.value);
  }
  return hashes;
}

async function findLost(): Promise<readonly string[]> {
  const hashes = await readHashes();
  return [...acknowledged.keys()].filter((key) => hashes[key] !== acknowledged.get(key));
}

let clients: Clients | null = null;

serveProgram(async (path) => {
  if (path === "/shards") return await client.admin.shards();
  if (path === "/backup") return await client.admin.backupStatus();
  if (path === "/writes") return writes;
  if (path === "/hashes") return await readHashes();
  if (path === "/delete") await client.deleteRange({ prefix: "load/" });
  if (path === "/lost") return await findLost();
  if (path.startsWith("/fill/")) await fill(Number(path.slice("/fill/".length)));
  if (path === "/stop") await clients?.stop();
  if (path === "/start") {
    const { revision } = await client.put(LAST_KEY, "");
    clients = new Clients(revision);
  }
  return clients?.report ?? {};
});
