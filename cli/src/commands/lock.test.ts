import assert from "node:assert/strict";
import { test } from "node:test";
import { type Behaviour, reject, startBackend } from "../../../client/testing/http/backend.ts";
import { kv } from "../../testing/cli.ts";
import { exitCodes } from "../exit-codes.ts";

const own = { key: "job/7", modRevision: 5, createRevision: 5, version: 1 };

/**
 * Fakes a node with an uncontended lock.
 * @param renewal its response to a lease renewal
 */
function unlocked(
  ttlMs: number,
  renewal: { readonly status: number; readonly body: object },
): Behaviour {
  return ({ method, url = "" }, response) => {
    const isRenewal = url.endsWith("/renew");
    if (url.startsWith("/v1/watch")) return;
    if (isRenewal) response.statusCode = renewal.status;
    if (isRenewal) response.end(JSON.stringify(renewal.body));
    else if (method === "POST") response.end(JSON.stringify({ id: "7", ttlMs }));
    else if (method === "PUT") response.end(JSON.stringify({ revision: 5, created: true }));
    else if (method === "GET") {
      response.end(JSON.stringify({ revision: 5, items: [own] }));
    } else response.end(JSON.stringify({ revision: 6, deleted: 1 }));
  };
}

async function lockWith(
  behaviour: Behaviour,
  script: string,
): Promise<{ readonly code: number; readonly err: string; readonly received: string[] }> {
  const node = await startBackend("a");
  node.behaviour = behaviour;
  const env = { KV_ENDPOINTS: node.url, KV_TOKEN: "t", KV_TIMEOUT_MS: "5000" };
  const words = ["lock", "job", "--", process.execPath, "-e", script];
  return { ...(await kv(words, { env })), received: node.received };
}

test("kv lock runs a command with the fencing token, exits with its code, and releases the lock", async () => {
  const script = "process.exit(Number(process.env.KV_LOCK_TOKEN) + 10)";
  const renewed = unlocked(60_000, { status: 200, body: { remainingMs: 60_000 } });
  const { code, err, received } = await lockWith(renewed, script);
  assert.equal(code, 15, err);
  // The watch request uses its own connection, so it may arrive after the other requests.
  assert.equal(
    received.findLast((one) => !one.includes("/watch")),
    "DELETE /v1/leases/7",
  );
});

test("Ctrl-C stops kv lock and kv elect at any stage, and leaves no lease behind", async () => {
  // The node hangs while `kv` requests a lease, or while it waits for the lock.
  const waits: readonly Behaviour[] = [
    () => undefined,
    ({ method, url = "" }, response) => {
      if (method === "POST" && !url.endsWith("/renew")) response.end('{"id":"7","ttlMs":60000}');
    },
  ];
  for (const command of ["lock", "elect"]) {
    for (const [before, wait] of waits.entries()) {
      const node = await startBackend("a");
      node.behaviour = (...exchange) => {
        const [{ method }, response] = exchange;
        if (method === "DELETE") response.end('{"revision":6,"deleted":0}');
        else wait(...exchange);
      };
      const env = { KV_ENDPOINTS: node.url, KV_TOKEN: "t" };
      const ended = kv([command, "job", "--", "true"], { env });
      await node.gotRequests(before + 1);
      process.emit("SIGINT");
      const { code, err } = await ended;
      assert.equal(code, exitCodes.error, err);
      assert.match(node.received.at(-1) ?? "", /^DELETE \/v1\/leases\/\d+$/);
    }
  }
});

test("kv doesn't parse the options of the command that it runs", async () => {
  for (const option of [["--timeout", "5"], ["--json"], ["--ttl", "5"]]) {
    const { code, err } = await kv(["lock", "job", "curl", "a.test", ...option]);
    assert.equal(code, exitCodes.usage);
    assert.match(err, /put -- before the command: job -- curl …/);
  }
});

test("kv elect --observe shows who leads", async () => {
  const node = await startBackend("a");
  const value = Buffer.from("anna").toString("base64");
  const forbidden = reject("FORBIDDEN", { status: 403, retryable: false });
  node.behaviour = (request, response, body) => {
    if (request.url?.startsWith("/v1/watch") === true) forbidden(request, response, body);
    else response.end(JSON.stringify({ revision: 5, items: [{ ...own, value }] }));
  };
  const env = { KV_ENDPOINTS: node.url, KV_TOKEN: "t" };
  const { out } = await kv(["elect", "--observe", "job"], { env });
  assert.equal(out, "anna (token 5)\n");
});

test("kv lock stops its command when the lock is lost", async () => {
  const problem = { code: "LEASE_NOT_FOUND", title: "", status: 404, retryable: false };
  const body = { type: "about:blank", detail: "", requestId: "r", ...problem };
  const ended = unlocked(1000, { status: 404, body });
  const { code, err } = await lockWith(ended, "setTimeout(() => {}, 60_000)");
  assert.equal(code, exitCodes.error);
  assert.match(err, /the lock was lost/);
});
