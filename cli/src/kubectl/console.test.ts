import assert from "node:assert/strict";
import { test } from "node:test";
import { pause } from "@kvcluster/client/internal";
import { startBackend } from "../../../client/testing/http/backend.ts";
import { fakeKubectl, responsesFor, secret } from "../../testing/kubectl.ts";

test("kubectl kv console signs in once with its link, and forwards all other requests", async () => {
  const node = await startBackend("store-1");
  const { plugin, running } = fakeKubectl(responsesFor(new URL(node.url).port));
  const links: string[] = [];
  const shown = Promise.withResolvers<URL>();
  const onOutput = (text: string): void => {
    const [link] = /http:\S+/.exec(text) ?? [];
    if (link !== undefined) links.push(link);
    if (link !== undefined) shown.resolve(new URL(link));
  };
  const ended = plugin(["console", "store"], { onOutput });
  const link = await shown.promise;
  const body = JSON.stringify({ code: new URLSearchParams(link.hash.slice(1)).get("code") });
  const signIn = (): Promise<Response> =>
    fetch(new URL("/balancer/sign-in", link), { method: "POST", body });

  const { token } = (await (await signIn()).json()) as { readonly token: string };
  const claims = JSON.parse(atob(token.split(".")[1] ?? ""));
  assert.equal(claims.kv[0].verbs.length, 3);
  assert.equal((await signIn()).status, 401);
  assert.equal(links.length, 2, "for another browser");
  assert.notEqual(links[0], links[1]);
  assert.ok(!links.join().includes(token) && !links.join().includes(secret));

  const put = await fetch(new URL("/v1/kv/a?x=1", link), { method: "PUT", body: "four" });
  assert.equal(await put.text(), "PUT /v1/kv/a?x=1 4");
  assert.equal(put.headers.get("x-kv-node"), "backend");
  await node.kill();
  assert.equal((await fetch(new URL("/console", link))).status, 502);

  process.emit("SIGTERM");
  const { code, err } = await ended;
  assert.equal(code, 0, err);
  assert.deepEqual(running(), []);
});

test("an unreachable pod doesn't delay every request of the console", async (t) => {
  const node = await startBackend("store-0");
  const { plugin, calls } = fakeKubectl({
    "port-forward pod/store-1": { err: "error: error upgrading connection: dial timeout" },
    ...responsesFor(new URL(node.url).port),
  });
  const shown = Promise.withResolvers<string>();
  const onOutput = (text: string): void => {
    const [link] = /http:\S+/.exec(text) ?? [];
    if (link !== undefined) shown.resolve(link);
  };
  const ended = plugin(["console", "store"], { onOutput });
  const link = await shown.promise;
  for (let i = 0; i < 2; i += 1) {
    // Waits out the delay during which an unreachable pod isn't retried.
    await pause(1_100, t.signal);
    assert.equal((await fetch(new URL("/console", link))).status, 200);
  }
  process.emit("SIGTERM");
  assert.equal((await ended).code, 0);
  assert.equal(calls().filter((call) => call.includes("pod/store-1")).length, 1);
});
