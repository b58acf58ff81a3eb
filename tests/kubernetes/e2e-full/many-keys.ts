/**
 * Runs in a pod beside the store. Writes many keys, and reads them back on request.
 *
 *   GET /        the number of keys written, and the result of the last check
 *   GET /check   starts to read all keys from every node
 */
import { KVStoreClient } from "@kvcluster/client";
import { serveProgram } from "../harness/program-server.ts";

const { LOAD_ENDPOINT = "", LOAD_NODES = "", LOAD_KEYS = "0" } = process.env;
const PREFIX = "load/many/";
const PER_BATCH = 128;
const FILLERS = 8;
const PAGE = 1_000;

export interface ManyKeys {
  readonly put: number;
  /** The number of keys with the right value on each node. Null while the check is running. */
  readonly found: readonly number[] | null;
  readonly hashes: readonly string[];
}

const count = Number(LOAD_KEYS);
const state = { put: 0, found: null as readonly number[] | null, hashes: [] as string[] };

function textOf(number: number): string {
  return `${number}.`.padEnd(64, "v");
}

function connect(endpoints: string): KVStoreClient {
  return new KVStoreClient({
    endpoints,
    auth: { tokenFile: "/var/run/secrets/kvcluster/token" },
  });
}

let next = 0;

async function fill(): Promise<void> {
  await using client = connect(LOAD_ENDPOINT);
  while (next < count) {
    const from = next;
    next = Math.min(next + PER_BATCH, count);
    const numbers = Array.from({ length: next - from }, (_, at) => from + at);
    await client.batch(
      numbers.map((one) => ({ type: "put", key: `${PREFIX}${one}`, value: textOf(one) })),
    );
    state.put += numbers.length;
  }
}

async function countAt(node: string): Promise<number> {
  await using client = connect(node);
  let right = 0;
  for await (const entry of client.list({ prefix: PREFIX, pageSize: PAGE, timeoutMs: 60_000 })) {
    const number = Number(entry.keyText().slice(PREFIX.length));
    if (entry.text() === textOf(number)) right += 1;
  }
  return right;
}

async function hashAt(node: string): Promise<string> {
  await using client = connect(node);
  const { appliedIndex, hash } = await client.hash();
  return `${appliedIndex} ${hash}`;
}

async function check(): Promise<void> {
  state.found = null;
  const found: number[] = [];
  for (const node of LOAD_NODES.split(",")) found.push(await countAt(node));
  state.hashes = await Promise.all(LOAD_NODES.split(",").map(hashAt));
  state.found = found;
}

/** Serves the test's requests. An error in the background check ends the program and its pod. */
serveProgram(async (path) => {
  if (path === "/check") void check();
  return state;
});

await Promise.all(Array.from({ length: FILLERS }, fill));
