/** Tests how the web console's files are served to a browser and a proxy. */
import assert from "node:assert/strict";
import { readdirSync } from "node:fs";
import { connect } from "node:net";
import { join } from "node:path";
import { before, test } from "node:test";
import { gunzipSync } from "node:zlib";
import type { SignInIssuer } from "@kvcluster/protocol";
import { bundleAnew } from "../../../../../scripts/bundle.ts";
import { makeApi } from "../../../../testing/api/http/api.ts";
import type { Call, PlainResponse } from "../route.ts";
import { consoleRoutes } from "./console.ts";

before(async () => {
  // Build the console's bundles, unless `make test` has already built them.
  if (process.env["KVCLUSTER_TEST_BUNDLES"] === undefined) await bundleAnew("console");
});

const browser = { authorization: "", "accept-encoding": "gzip, deflate, br" };

/** Calls the console route's handler directly, and returns its response. */
async function getFile(key: string, issuers: readonly SignInIssuer[]): Promise<PlainResponse> {
  const call = { key, headers: {}, service: { facts: { issuers } } } as unknown as Call;
  const response = await consoleRoutes[0]?.handler(call);
  assert.ok(response?.type === "plain");
  return response;
}

test("every path below /console serves the console's page", async () => {
  await using api = await makeApi();
  const pages = ["/console", "/console/", "/console/data?key=a%2Fb&unknown=1", "/console/%ff"];
  for (const url of pages) {
    const response = await api.send({ url, headers: browser });
    assert.equal(response.statusCode, 200, url);
    assert.match(gunzipSync(response.rawPayload).toString(), /<div id="console">/);
    assert.equal(response.headers["cache-control"], "no-cache");
  }
  assert.equal((await api.send({ url: "/consoles" })).statusCode, 404);
  assert.equal((await api.send({ method: "PUT", url: "/console/a" })).statusCode, 405);
});

test("the console's security policy allows only its own scripts, and forbids framing", async () => {
  await using api = await makeApi();
  const { headers } = await api.send({ url: "/console", headers: browser });
  const policy = String(headers["content-security-policy"]);
  assert.match(policy, /default-src 'none'.*connect-src 'self'.*frame-ancestors 'none'/);
  assert.doesNotMatch(policy, /unsafe|\*|data:/);
  assert.equal(headers["x-content-type-options"], "nosniff");
  assert.equal(headers["referrer-policy"], "no-referrer");
});

test("anonymous clients can list the sign-in issuers, and the console may connect to them", async () => {
  const issuer = "https://id.example:8443/realms/shop";
  const issuers = [{ name: "people", issuer, clientId: "console" }];
  const listed = await getFile("issuers.json", issuers);
  assert.deepEqual(JSON.parse(String(listed.body)), issuers);
  const { headers } = await getFile("access", issuers);
  const policy = headers[headers.indexOf("content-security-policy") + 1];
  assert.match(policy ?? "", /; connect-src 'self' https:\/\/id\.example:8443; /);
});

test("console assets are cached forever, and an asset of another release is not found", async () => {
  await using api = await makeApi();
  const page = (await api.send({ url: "/console" })).body;
  const [, script = ""] = /<script type="module" src="([^"]+)"/.exec(page) ?? [];
  const response = await api.send({ url: script, headers: browser });
  assert.equal(response.statusCode, 200);
  assert.equal(response.headers["content-type"], "text/javascript; charset=utf-8");
  assert.match(String(response.headers["cache-control"]), /immutable/);
  const plain = await api.send({ url: script, headers: { "accept-encoding": "identity" } });
  assert.equal(plain.headers["content-encoding"], undefined);
  assert.equal(plain.body, gunzipSync(response.rawPayload).toString());
  for (const url of ["/console/files/console-OLD.js", "/console/files/..%2findex.html"]) {
    assert.equal((await api.send({ url, headers: browser })).statusCode, 404, url);
  }
});

/** The path of the largest file, below /console. */
function largestFile(): string {
  const names = readdirSync(join(import.meta.dirname, "../../../../../console/dist/files"));
  return `files/${names.find((name) => name.startsWith("code-editor-"))}`;
}

test("a console file is in memory only once, however many clients request it", async () => {
  const [first, second] = await Promise.all([0, 1].map(() => getFile(largestFile(), [])));
  assert.ok(first !== undefined && first.body.length > 65_536);
  assert.equal(first.body, second?.body);
});

test("console files that anonymous clients don't read don't use the budget of other responses", async () => {
  await using api = await makeApi("--limits.memoryBudgetBytes=4194304");
  const { hostname, port } = new URL(`http://${await api.server.listen("127.0.0.1:0")}`);
  await api.send({ method: "PUT", url: "/v1/kv/a", payload: "v".repeat(500_000) });
  const request = `GET /console/${largestFile()} HTTP/1.1\r\nHost: x\r\n\r\n`;
  const deaf = Array.from({ length: 4 }, () =>
    connect(Number(port), hostname)
      .on("error", () => undefined)
      .pause(),
  );
  const headers = { authorization: api.bearer() };
  const statuses = new Set<number>();
  // Repeat, because at first the kernel's buffers absorb the unread responses.
  for (let round = 0; round < 50; round += 1) {
    for (const socket of deaf) socket.write(request);
    const response = await fetch(`http://${hostname}:${port}/v1/kv/a`, { headers });
    await response.arrayBuffer();
    statuses.add(response.status);
  }
  for (const socket of deaf) socket.destroy();
  assert.deepEqual([...statuses], [200]);
});

test("a browser is redirected to the console, and can follow an error's type link", async () => {
  await using api = await makeApi();
  const get = (url: string) => api.send({ url, headers: browser });
  const root = await get("/");
  assert.deepEqual([root.statusCode, root.headers.location], [302, "/console"]);
  const { type } = (await get("/v1/kv/a")).json();
  assert.match((await get(type)).body, /\(HTTP 401\)\n\n.+\n\n.+/);
  assert.equal((await get("/errors/constructor")).statusCode, 404);
});
