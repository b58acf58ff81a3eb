import assert from "node:assert/strict";
import { test } from "node:test";
import {
  type Backend,
  type Behaviour,
  reject,
  startBackend,
} from "../../../client/testing/http/backend.ts";
import { kv } from "../../testing/cli.ts";
import { exitCodes } from "../exit-codes.ts";

const TTL_MS = 60_000;

/** A fake node that has one lease, with the ID 7. */
const leaseNode: Behaviour = ({ method, url = "" }, response) => {
  const lease = { id: "7", ttlMs: TTL_MS };
  if (method === "DELETE") response.end(JSON.stringify({ revision: 6, deleted: 2 }));
  else if (url.endsWith("/renew")) response.end(JSON.stringify({ remainingMs: TTL_MS }));
  else if (url === "/v1/leases?from=1")
    response.end(JSON.stringify({ leases: [lease], next: "8" }));
  else if (url === "/v1/leases?from=8") response.end(JSON.stringify({ leases: [] }));
  else if (method === "GET") {
    const keys = [{ key: "a" }, { keyBase64: "/w==" }];
    response.end(JSON.stringify({ ...lease, remainingMs: 5, keys }));
  } else response.end(JSON.stringify(lease));
};

async function start(): Promise<{ node: Backend; env: NodeJS.ProcessEnv }> {
  const node = await startBackend("a");
  node.behaviour = leaseNode;
  return { node, env: { KV_ENDPOINTS: node.url, KV_TOKEN: "t" } };
}

test("kv lease creates, shows, lists and revokes leases", async () => {
  const { env } = await start();
  const cases = [
    [["grant", "--ttl", "60000"], "7\n", { id: "7", ttlMs: TTL_MS }],
    [["list"], "7\t60000 ms\n", { id: "7", ttlMs: TTL_MS }],
    [
      ["show", "7"],
      "5 of 60000 ms left, 2 keys\na\nbase64:/w==\n",
      { id: "7", ttlMs: TTL_MS, remainingMs: 5, keys: [{ key: "a" }, { keyBase64: "/w==" }] },
    ],
    [["keep-alive", "--once", "7"], "lease 7 has 60000 ms\n", { id: "7", remainingMs: TTL_MS }],
    [["revoke", "7"], "2 keys deleted at revision 6\n", { revision: 6, deleted: 2 }],
  ] as const;
  for (const [args, text, document] of cases) {
    assert.equal((await kv(["lease", ...args], { env })).out, text);
    const { out } = await kv(["lease", ...args, "--json"], { env });
    assert.deepEqual(JSON.parse(out), document);
  }
});

test("a lease that has ended is not found", async () => {
  const { node, env } = await start();
  node.behaviour = reject("LEASE_NOT_FOUND", { status: 404, retryable: false });
  for (const args of [["show"], ["revoke"], ["keep-alive"]]) {
    assert.equal(
      (await kv(["lease", ...args, "7"], { env })).code,
      exitCodes.notFound,
      args.join(),
    );
  }
});

test("Ctrl-C revokes a lease only if kv lease keep-alive has created it", async () => {
  for (const [args, last] of [
    [["7"], "POST /v1/leases/7/renew"],
    [["--ttl", "60000"], "DELETE /v1/leases/7"],
  ] as const) {
    const { node, env } = await start();
    const isRenewed = Promise.withResolvers<void>();
    const ended = kv(["lease", "keep-alive", ...args], {
      env,
      onOutput: () => isRenewed.resolve(),
    });
    await isRenewed.promise;
    process.emit("SIGINT");
    const { code, err } = await ended;
    assert.equal(code, exitCodes.ok, err);
    assert.equal(node.received.at(-1), last);
  }
});

test("kv put attaches a key to an existing lease with --lease, or to a new one with --ttl", async () => {
  const { node, env } = await start();
  node.behaviour = (_request, response) => response.end('{"revision":5,"created":true}');
  await kv(["put", "a", "1", "--lease", "7"], { env });
  await kv(["put", "a", "1", "--ttl", "5000"], { env });
  assert.deepEqual(node.received, ["PUT /v1/kv/a?lease=7", "PUT /v1/kv/a?ttl=5000"]);
  const { code } = await kv(["put", "a", "1", "--ttl", "5000", "--lease", "7"], { env });
  assert.equal(code, exitCodes.usage);
});

test("a lease ID can be given in hexadecimal, as it appears in a lock's key", async () => {
  const { node, env } = await start();
  for (const id of ["1a", "0x26", "26"]) await kv(["lease", "revoke", id], { env });
  const leases = node.received.map((line) => line.split("/").at(-1));
  assert.deepEqual(leases, ["26", "38", "26"]);
});
