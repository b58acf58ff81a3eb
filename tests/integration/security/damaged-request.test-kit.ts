/**
 * Generates random HTTP requests as bytes. Some are valid requests of a client with few
 * permissions, up to the maximum size, and some are damaged at a random position.
 */
import type { KvClaim } from "@kvcluster/protocol";
import { Random } from "../../simulation/random.test-kit.ts";

/** The prefix that some of the tokens may use. */
const OWN = "app/";
const REQUEST_BYTES_MAX = 4_200_000;

export const weakGrants: readonly KvClaim[] = [
  [],
  [{ prefix: OWN, verbs: ["read"] }],
  [{ prefix: OWN, verbs: ["read", "write"] }],
  [{ prefix: OWN, verbs: ["read", "write", "admin"] }],
];

interface Request {
  readonly line: string;
  readonly body?: string;
}

function json(line: string, body: unknown): Request {
  return { line, body: JSON.stringify(body) };
}

function puts(count: number, value: string, random: Random): object[] {
  return Array.from({ length: count }, () => ({
    type: "put",
    key: `${OWN}${random.integer(0, 20_000)}`,
    value,
  }));
}

/** A batch and a put of the maximum size. */
const longestBatch = json("POST /v1/batch", {
  operations: puts(128, "dmFs".repeat(8_000), new Random(1)),
});
const longestPut: Request = { line: `PUT /v1/kv/${OWN}large`, body: "v".repeat(1_572_864) };

/** Random requests use only this many lease IDs, so that they hit other clients' leases. */
const LEASES_MAX = 20;

function leaseId(random: Random): string {
  return `${random.integer(1, LEASES_MAX)}`;
}

/** Generates a random transaction with nested transactions. */
function transaction(random: Random, depth: number): object {
  return {
    compare: [{ key: `${OWN}1`, target: "version", operator: ">", operand: random.integer(0, 9) }],
    success: [
      { type: "put", key: `${OWN}${depth}`, value: "dmFs", lease: leaseId(random) },
      ...(depth > 0 ? [{ type: "txn", ...transaction(random, depth - 1) }] : []),
    ],
    failure: [
      { type: "get", key: OWN, prefix: true, limit: 100 },
      { type: "delete", key: `${OWN}${depth}`, returnPrevious: true },
    ],
  };
}

const leaseRequests: readonly ((random: Random) => Request)[] = [
  (random) => json("POST /v1/leases", { ttlMs: random.integer(1_000, 5_000), id: leaseId(random) }),
  (random) => ({ line: `GET /v1/leases/${leaseId(random)}` }),
  (random) => ({ line: `DELETE /v1/leases/${leaseId(random)}` }),
  (random) => ({ line: `POST /v1/leases/${leaseId(random)}/renew` }),
  () => ({ line: "GET /v1/leases?from=3" }),
  (random) => ({ line: `PUT /v1/kv/${OWN}1?lease=${leaseId(random)}`, body: "value" }),
  (random) => ({ line: `PUT /v1/kv/${OWN}${random.integer(0, 99)}?ttl=1000`, body: "value" }),
];
const requests: readonly ((random: Random) => Request)[] = [
  () => ({ line: `GET /v1/kv/${OWN}1` }),
  () => ({ line: `GET /v1/kv/${OWN}1?consistency=stale&revision=3` }),
  () => ({ line: `HEAD /v1/kv/${OWN}1` }),
  (random) => ({ line: `PUT /v1/kv/${OWN}${random.integer(0, 9)}`, body: "value" }),
  () => ({ line: `DELETE /v1/kv/${OWN}1` }),
  () => ({ line: `GET /v1/kv?prefix=${OWN}&limit=1000&count=true` }),
  () => ({ line: `GET /v1/kv?prefix=${OWN}&limit=1000&keysOnly=true&revision=9` }),
  () => ({ line: `DELETE /v1/kv?prefix=${OWN}` }),
  (random) => json("POST /v1/batch", { operations: puts(random.integer(1, 128), "dmFs", random) }),
  ...leaseRequests,
  (random) => json("POST /v1/txn", transaction(random, random.integer(0, 4))),
  () => ({ line: `GET /v1/watch?prefix=${OWN}&previous=true` }),
  () => ({ line: `GET /v1/watch?prefix=${OWN}&revision=2` }),
  () => json("POST /v1/compact", { revision: 1 }),
  () => json("PATCH /v1/cluster/members/1", { peerAddress: "127.0.0.1:1" }),
  () => json("POST /v1/cluster/join", { clusterId: "0".repeat(32), nodeId: 2, members: [] }),
  () => ({ line: "GET /v1/status" }),
  () => ({ line: "GET /v1/maintenance/snapshot" }),
  () => ({ line: "GET /readyz?verbose" }),
];

const words = [
  ...["\r\n", "\r\n\r\n", "\0", "%", "%00", "%ff", "..", "/", "\ufeff", "é", "[", "]", '{"a":'],
  ...["0,", '"', "\\u0000", "9007199254740993", "1e999", "-1", "__proto__", "&limit=", "*"],
  ...["Transfer-Encoding: chunked\r\n", "Expect: 100-continue\r\n", "Content-Length: 9\r\n"],
];

/** Damages a text in one place: changes a byte, inserts a word, or drops or repeats a part. */
function damage(text: string, random: Random): string {
  const at = random.integer(0, text.length);
  const end = Math.min(text.length, at + random.integer(1, 40));
  const [before, part, after] = [text.slice(0, at), text.slice(at, end), text.slice(end)];
  switch (random.integer(0, 4)) {
    case 0:
      return before + String.fromCharCode(random.integer(0, 255)) + text.slice(at + 1);
    case 1:
      return before + random.pick(words) + part + after;
    case 2:
      return before + after;
    case 3:
      return before;
    default: {
      const repeated = part === "" || random.chance(0.5) ? random.pick(words) : part;
      const spareBytes = Math.max(0, REQUEST_BYTES_MAX - text.length) / repeated.length;
      const count = Math.floor(Math.min(spareBytes, 10 ** random.exponential(1.5)));
      return before + repeated.repeat(count) + after;
    }
  }
}

function damageOften(text: string, random: Random): string {
  let damaged = text;
  while (random.chance(0.5)) damaged = damage(damaged, random);
  return damaged;
}

export interface RandomRequest {
  /** The HTTP request line, for failure reports. */
  readonly line: string;
  readonly bytes: Buffer;
}

export function randomRequest(random: Random, token: string): RandomRequest {
  const isLarge = random.chance(0.03);
  const { line, body } = isLarge
    ? random.pick([longestBatch, longestPut])
    : random.pick(requests)(random);
  const sent = body === undefined ? "" : damageOften(body, random);
  const fields = [
    `${line} HTTP/1.1`,
    "Host: x",
    `Authorization: Bearer ${random.chance(0.1) ? damage(token, random) : token}`,
    "Content-Type: application/json",
    `Content-Length: ${Buffer.byteLength(sent, "latin1")}`,
    ...(random.chance(0.5) ? ["Connection: close"] : []),
  ];
  const head = `${fields.join("\r\n")}\r\n\r\n`;
  const bytes = Buffer.from(
    (random.chance(0.5) ? damageOften(head, random) : head) + sent,
    "latin1",
  );
  return { line: `${line}, ${bytes.length} bytes`, bytes };
}
