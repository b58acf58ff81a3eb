/**
 * Tests client TLS as the operator provides it. No request may fail while certificates are renewed,
 * nodes restart, or a cluster is switched to TLS and back. A pod must have only its own peer key.
 */
import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { setStage } from "../harness/stage.test-kit.ts";
import type { Store } from "../harness/store.test-kit.ts";
import { underLoad } from "../harness/under-load.test-kit.ts";
import { areRenewed } from "./renewals.test-kit.ts";

// Creates the service account up front, so that the two concurrent stores don't race to do so.
const stage = setStage("tls", { prepare: (it) => it.store("secure").createAccount("load") });

const RENEWALS = 3;

// The subtests run concurrently, because the first mostly waits for its certificates to age.
test("TLS changes cause no failed request", {
  concurrency: true,
  timeout: 1_800_000,
}, async (t) => {
  await Promise.all([
    t.test(
      "no request fails while short-lived certificates are renewed and nodes restart",
      renewAndRestart,
    ),
    t.test("no request fails while a cluster is switched to TLS and back", switchOnAndOff),
  ]);
});

async function renewAndRestart(t: TestContext): Promise<void> {
  const store = stage().store("secure");
  await store.create({ tls: { certificateLifetime: "5m" } });
  await store.settles();
  assert.deepEqual(await directoriesWithKeys(store), ["peer-key", "tls"], "one file each");
  const { stats } = await underLoad(stage(), store, {
    isPlanned: true,
    act: async () => {
      for (let renewal = 0; renewal < RENEWALS; renewal += 1) await areRenewed(store);
      await store.roll();
    },
  });
  stage().measure(t, { renewals: RENEWALS, ...stats });
  const { tls } = await store.status();
  assert.equal(tls?.mode, "Operator");
  await store.delete();
}

async function switchOnAndOff(t: TestContext): Promise<void> {
  const store = stage().store("switched");
  await store.create({ tls: { mode: "Disabled" } });
  await store.settles();
  const change = async (scheme: Store["scheme"], tls: object): Promise<void> => {
    store.scheme = scheme;
    const { elections, stats } = await underLoad(stage(), store, {
      isPlanned: true,
      act: async () => {
        const pods = await store.uids();
        await store.change({ tls });
        await store.areRecreated(pods);
        await store.settles();
      },
    });
    stage().measure(t, { "clients use": scheme, ...stats });
    assert.ok(elections <= 1, `${elections} elections`);
  };
  await change("http", { mode: "Operator", acceptPlainHttp: true });
  // Clients now use HTTPS, so the store can stop accepting plain HTTP.
  await change("https", { acceptPlainHttp: false });
  const shell = await stage().startShell(store, "applicant");
  assert.equal((await shell.curl("", "/readyz")).status, 200);
  store.scheme = "http";
  const plain = await stage().startShell(store, "straggler");
  assert.equal((await plain.curl("", "/readyz")).status, 0, "tokens are never sent in plain text");
  await change("https", { acceptPlainHttp: true });
  await change("http", { mode: "Disabled", acceptPlainHttp: false });
  await store.delete();
}

/** The directories below `/etc/kvcluster` with private keys, as the first node sees them. */
async function directoriesWithKeys({ kube, namespace, name }: Store): Promise<readonly string[]> {
  const find = ["grep", "-rl", "PRIVATE KEY", "/etc/kvcluster"];
  const exec = ["-n", namespace, "exec", `${name}-0`, "-c", "node", "--", ...find];
  const files = (await kube.kubectl(exec)).trim().split("\n");
  return files.map((file) => file.split("/")[3] ?? "").sort();
}
