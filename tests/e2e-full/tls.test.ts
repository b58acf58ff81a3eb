/**
 * TLS between clients and nodes, as the operator provides it: certificates are renewed and nodes
 * restart under load, and a cluster with clients is switched to TLS and back. No request fails.
 * The same for TLS between the nodes.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { peerTlsAnnotation } from "../../operator/src/model/index.ts";
import { setStage } from "../e2e/kubernetes/stage.test-kit.ts";
import type { Store } from "../e2e/kubernetes/store.test-kit.ts";
import { underLoad } from "../e2e/kubernetes/under-load.test-kit.ts";
import { becomes, NotYet } from "../e2e/kubernetes/waiting.test-kit.ts";
import { areRenewed } from "./renewals.test-kit.ts";

const stage = setStage("tls");

const RENEWALS = 3;

test("certificates of minutes are renewed and nodes restart without a failed request", {
  timeout: 1_600_000,
}, async (t) => {
  const store = stage().store("secure");
  await store.create({ tls: { certificateLifetime: "5m" } });
  await store.settles();
  const { figures } = await underLoad(stage(), store, {
    isPlanned: true,
    act: async () => {
      for (let renewal = 0; renewal < RENEWALS; renewal += 1) await areRenewed(store);
      const pods = await store.uids();
      await store.change({ podTemplate: { annotations: { "e2e/restarted": "once" } } });
      await store.areMadeAnew(pods);
      await store.settles();
    },
  });
  stage().measure(t, { renewals: RENEWALS, ...figures });
  const { tls } = await store.status();
  assert.equal(tls?.mode, "Operator");
  await store.delete();
});

test("a cluster with clients is switched to TLS and back without a failed request", {
  timeout: 1_600_000,
}, async (t) => {
  const store = stage().store("switched");
  await store.create({ tls: { mode: "Disabled" } });
  await store.settles();
  const change = async (scheme: Store["scheme"], tls: object): Promise<void> => {
    store.scheme = scheme;
    const { elections, figures } = await underLoad(stage(), store, {
      isPlanned: true,
      act: async () => {
        const pods = await store.uids();
        await store.change({ tls });
        await store.areMadeAnew(pods);
        await store.settles();
      },
    });
    stage().measure(t, { "clients use": scheme, ...figures });
    assert.ok(elections <= 1, `${elections} elections`);
  };
  await change("http", { mode: "Operator", acceptPlainHttp: true });
  // Now the applications are switched over, one after the other.
  await change("https", { acceptPlainHttp: false });
  const shell = await stage().startShell(store, "applicant");
  assert.equal((await shell.curl("", "/readyz")).status, 200);
  store.scheme = "http";
  const plain = await stage().startShell(store, "straggler");
  assert.equal((await plain.curl("", "/readyz")).status, 0, "tokens are never sent in plain text");
  await change("https", { acceptPlainHttp: true });
  await change("http", { mode: "Disabled", acceptPlainHttp: false });
  await store.delete();
});

/** Each node's connections to all others use TLS, or none does. */
async function areEncrypted(store: Store, wanted: boolean): Promise<void> {
  await becomes(
    `connections between nodes ${wanted ? "use" : "don't use"} TLS`,
    async () => {
      const names = (await store.pods()).map(({ metadata }) => metadata.name);
      const links = names.flatMap((from) =>
        names.filter((to) => to !== from).map((to) => ({ from, to })),
      );
      const figures = await Promise.all(
        links.map(({ from, to }) => store.metric(from, `kvcluster_peer_encrypted{peer="${to}"}`)),
      );
      const isSwitched = figures.length > 0 && figures.every((one) => one === Number(wanted));
      return isSwitched || new NotYet(figures.join(" "));
    },
    { withinMs: 60_000 },
  );
}

/** Every pod has the last of the templates of a switch: there are up to two rolls. */
async function haveMode(store: Store, wanted: "required" | undefined): Promise<void> {
  await becomes(
    `every pod has TLS between nodes: ${wanted ?? "off"}`,
    async () => {
      const pods = await store.pods();
      const modes = pods.map(({ metadata }) => metadata.annotations?.[peerTlsAnnotation]);
      return modes.every((mode) => mode === wanted) || new NotYet(modes.join(" "));
    },
    { withinMs: 480_000 },
  );
}

/** The folders below `/etc/kvcluster` with private keys, as the first node sees them. */
async function foldersWithKeys({ kube, namespace, name }: Store): Promise<readonly string[]> {
  const find = ["grep", "-rl", "PRIVATE KEY", "/etc/kvcluster"];
  const exec = ["-n", namespace, "exec", `${name}-0`, "-c", "node", "--", ...find];
  const files = (await kube.kubectl(exec)).trim().split("\n");
  return files.map((file) => file.split("/")[3] ?? "").sort();
}

test("TLS between nodes is the default, and is switched off and on without a failed request", {
  timeout: 1_600_000,
}, async (t) => {
  const store = stage().store("mutual");
  await store.create({});
  await store.settles();
  await haveMode(store, "required");
  await areEncrypted(store, true);
  assert.deepEqual(await foldersWithKeys(store), ["peer-key", "tls"], "one file each");
  for (const betweenNodes of [false, true]) {
    const { elections, figures } = await underLoad(stage(), store, {
      isPlanned: true,
      act: async () => {
        await store.change({ tls: { betweenNodes } });
        await haveMode(store, betweenNodes ? "required" : undefined);
        await store.settles();
        await areEncrypted(store, betweenNodes);
      },
    });
    stage().measure(t, { "TLS between nodes": String(betweenNodes), ...figures });
    assert.ok(elections <= 2, `${elections} elections in two rolls`);
  }
  await store.delete();
});
