/**
 * Tests the most that the holder of each credential can do, as listed in docs/security.md. Requests
 * without a token or without grants are tested in tests/integration/auth-matrix, and the peer
 * secret in peer-outsider.test.ts.
 */

import assert from "node:assert/strict";
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { before, test } from "node:test";
import type { KvClaim } from "@kvcluster/protocol";
import { readUnlessDeleted } from "../../../node/testing/storage/open-database.ts";
import { DEADLINE, startTarget, type Target } from "./target.test-kit.ts";

const KEY = "app/known-key";
const VALUE = "a value that nobody may see";

let target: Target;
before(async () => {
  // Uses the default timeouts, because no test in this file is about slow clients.
  target = await startTarget({});
  assert.equal((await target.send(`/v1/kv/${KEY}`, { method: "PUT", body: VALUE })).status, 201);
});

type Attempt = readonly [
  request: string,
  status: number,
  headers?: Readonly<Record<string, string>>,
];

async function attempt(grants: KvClaim, attempts: readonly Attempt[]): Promise<void> {
  const authorization = `Bearer ${target.token(grants)}`;
  for (const [request, status, headers] of attempts) {
    const [method = "", path = ""] = request.split(" ");
    const body = method === "PUT" ? "x" : null;
    const response = await target.send(path, {
      method,
      body,
      headers: { ...headers, authorization },
    });
    await response.arrayBuffer();
    assert.equal(response.status, status, request);
  }
}

/** Asserts that the bytes contain the key's name, but no value or secret in plain text. */
function assertSealed(what: string, bytes: Buffer): void {
  const { tokenSecret, peerSecret, keyRing } = target.cluster.secrets;
  const keys = Object.values(JSON.parse(readFileSync(keyRing, "utf8")).keys as object);
  const secrets = [tokenSecret, peerSecret].map((path) => readFileSync(path, "utf8").trim());
  assert.ok(bytes.includes(KEY), `${what} lacks the key`);
  for (const secret of [VALUE, ...secrets, ...keys]) {
    assert.ok(!bytes.includes(secret), `${what} has ${secret.slice(0, 7)}…`);
  }
}

test(
  "a token with only write access can learn which keys exist, but nothing more",
  DEADLINE,
  async () => {
    await attempt(
      [{ prefix: "app/", verbs: ["write"] }],
      [
        [`GET /v1/kv/${KEY}`, 403],
        ["GET /v1/kv?prefix=app/", 403],
        [`PUT /v1/kv/${KEY}`, 412, { "if-none-match": "*" }],
        ["PUT /v1/kv/app/new", 201, { "if-none-match": "*" }],
        ["PUT /v1/kv/other", 403, { "if-none-match": "*" }],
        ["DELETE /v1/kv?all=true", 403],
        ["GET /v1/status", 403],
      ],
    );
  },
);

test(
  "a token with only admin access can see key names, but can't read or write values",
  DEADLINE,
  async () => {
    const grants: KvClaim = [{ prefix: "", verbs: ["admin"] }];
    await attempt(grants, [
      [`GET /v1/kv/${KEY}`, 403],
      [`PUT /v1/kv/${KEY}`, 403],
      [`DELETE /v1/kv/${KEY}`, 403],
      ["GET /v1/cluster", 200],
    ]);
    const headers = { authorization: `Bearer ${target.token(grants)}` };
    const backup = await target.send("/v1/maintenance/snapshot", { headers });
    assertSealed("a backup", Buffer.from(await backup.arrayBuffer()));
  },
);

test("the data directory has key names, but no value and no secret", DEADLINE, () => {
  const { dataDir } = target.node;
  const files = readdirSync(dataDir, { recursive: true, withFileTypes: true });
  const contents = files
    .filter((file) => file.isFile())
    .flatMap((file) => readUnlessDeleted(join(file.parentPath, file.name)) ?? []);
  assertSealed("the data directory", Buffer.concat(contents));
});
