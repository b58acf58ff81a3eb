/** Two of three volumes are destroyed under a writer, and `kubectl kv recover` repairs it. */
import assert from "node:assert/strict";
import { mkdtempSync, rmSync, symlinkSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import type { KVRestore } from "../../../operator/src/model/index.ts";
import { type Ran, run } from "../harness/kube.test-kit.ts";
import { type Shell, tokenPath } from "../harness/pods.test-kit.ts";
import { Reader } from "../harness/readme.test-kit.ts";
import { setStage } from "../harness/stage.test-kit.ts";
import { API, describeStatus, type Store, TEST_SPEC } from "../harness/store.test-kit.ts";
import { becomes, NotYet, timed } from "../harness/waiting.test-kit.ts";

const pluginDirectory = mkdtempSync(join(tmpdir(), "kvcluster-plugin-"));
const plugin = join(pluginDirectory, "kubectl-kv");
symlinkSync(join(import.meta.dirname, "../../../cli/bin/kv.js"), plugin);
after(() => rmSync(pluginDirectory, { recursive: true }));

const appPolicy = {
  name: "app",
  serviceAccounts: [{ name: "app" }],
  grants: [{ prefix: "app/", verbs: ["read", "write"] }],
};

let store: Store;
let shell: Shell;
const stage = setStage("recovery", {
  prepare: async (it) => {
    store = it.store("store");
    await store.create({ auth: { policies: [...TEST_SPEC.auth.policies, appPolicy] } });
    await store.settles();
    shell = await it.startShell(store, "shell");
    const reader = await Reader.open(it.namespace);
    await reader.type([
      "kubectl apply -f manifests/samples/app-with-service-account-token.yaml",
      "kubectl rollout status deployment/app --timeout=120s",
    ]);
    reader.leave();
  },
});

function kubectl(...args: readonly string[]): Promise<string> {
  return store.kube.kubectl(["-n", store.namespace, ...args], { timeoutMs: 150_000 });
}

function kv(...args: readonly string[]): Promise<Ran> {
  return run(process.execPath, [plugin, ...args, "-n", store.namespace], { timeoutMs: 600_000 });
}

function restores(): Promise<readonly KVRestore[]> {
  return store.kube.list<KVRestore>(`${API}/namespaces/${store.namespace}/kvrestores`);
}

/** Writes numbered keys through the Service, and notes each that was acknowledged. */
async function startWriter(prefix: string): Promise<() => Promise<readonly string[]>> {
  const program = `
    const { appendFileSync, existsSync, readFileSync } = require("node:fs");
    const headers = { authorization: "Bearer " + readFileSync("${tokenPath}", "utf8") };
    (async () => {
      for (let i = 100000; i < 200000 && !existsSync("/tmp/stop"); i++) {
        const key = "${prefix}" + i;
        const init = { method: "PUT", headers, body: key, signal: AbortSignal.timeout(2000) };
        const response = await fetch("${store.url}/v1/kv/" + key, init).catch(() => null);
        if (response?.ok) appendFileSync("/tmp/acknowledged", key + "\\n");
        await response?.text().catch(() => {});
      }
    })();`;
  await shell.type(
    `rm -f /tmp/stop; : > /tmp/acknowledged; node -e '${program}' >/dev/null 2>&1 &`,
  );
  const acknowledged = async (): Promise<readonly string[]> =>
    (await shell.type("cat /tmp/acknowledged")).stdout.split("\n").filter(Boolean);
  await becomes(
    "300 writes are acknowledged",
    async () => (await acknowledged()).length >= 300 || new NotYet("fewer"),
    { withinMs: 120_000 },
  );
  return async () => {
    await shell.type("touch /tmp/stop");
    return await acknowledged();
  };
}

/** Kills all pods, and destroys the volumes of all but `survivor`. */
async function loseMajority(survivor: string): Promise<void> {
  const current = ["get", "pvc", "-l", "!kvcluster.io/superseded", "-o", "name"];
  const claims = (await kubectl(...current)).split("\n").filter(Boolean);
  // Deletes the claims first. They stay until their pods are killed by the next command.
  await kubectl("delete", "--wait=false", ...claims.filter((name) => !name.endsWith(survivor)));
  await kubectl("delete", "pod", "-l", store.selector, "--force", "--grace-period=0");
  await becomes(
    "the status says that waiting won't help",
    async () => {
      const stalled = await store.condition("Stalled");
      const isStalled = stalled?.status === "True";
      const namesRemedy = stalled?.message.includes("kubectl kv recover store") === true;
      return (isStalled && namesRemedy) || new NotYet(describeStatus(await store.status()));
    },
    { withinMs: 240_000 },
  );
  await becomes(
    `${survivor} has restarted`,
    async () => {
      const { stderr } = await kv("recover", "store", "--dry-run");
      return new RegExp(`${survivor} +\\d+ +\\d+ +intact`).test(stderr) || new NotYet(stderr);
    },
    { withinMs: 120_000 },
  );
}

/** Key names aren't encrypted, so they can be read from the log's files. */
async function keysInLog(pod: string, prefix: string): Promise<ReadonlySet<string>> {
  const grep = `cat /var/lib/kvcluster/data/member/log/* | grep -aoE '${prefix}[0-9]{6}'`;
  return new Set((await kubectl("exec", pod, "-c", "node", "--", "sh", "-c", grep)).split("\n"));
}

async function assertAppContinues(): Promise<void> {
  const since = `--since-time=${new Date().toISOString()}`;
  await becomes(
    "the sample application writes and reads",
    async () => {
      const log = await kubectl("logs", "deployment/app", since);
      return /^put 20\d.*\nget 200 hello/m.test(log) || new NotYet(log);
    },
    { withinMs: 60_000 },
  );
  const restarts = "jsonpath={.items[*].status.containerStatuses[0].restartCount}";
  assert.equal(await kubectl("get", "pods", "-l", "app=app", "-o", restarts), "0");
}

interface Outage {
  readonly prefix: string;
  readonly survivor: string;
  /** A disturbance that runs concurrently with the recovery command, until `isDone` is true. */
  readonly disturb?: (isDone: () => boolean) => Promise<void>;
}

async function loseAndRecover(outage: Outage): Promise<Readonly<Record<string, number>>> {
  const { prefix, survivor, disturb } = outage;
  const { clusterId } = await store.status();
  const stopWriter = await startWriter(prefix);
  await loseMajority(survivor);
  const acknowledged = await stopWriter();
  const inLog = await keysInLog(survivor, prefix);
  const expected = acknowledged.filter((key) => inLog.has(key));
  assert.ok(expected.length >= 250, `only ${expected.length} writes are in the survivor's log`);
  const oldClaims = (await store.claims()).map(({ metadata }) => metadata.uid);

  let isDone = false;
  const recover = async (): Promise<void> => {
    const { code, stdout, stderr } = await kv("recover", "store", "--yes");
    isDone = true;
    assert.equal(code, 0, stderr);
    assert.match(stdout, new RegExp(`^recovered \\d+ keys from ${survivor}`));
  };
  const [{ seconds }] = await Promise.all([timed(recover), disturb?.(() => isDone)]);
  const status = await store.settles();
  assert.equal(status.recoveredFrom, clusterId);
  const listed = await kv("list", "store", "--prefix", prefix, "--keys-only", "-o", "value");
  const present = new Set(listed.stdout.split("\n"));
  assert.deepEqual(
    expected.filter((key) => !present.has(key)),
    [],
    listed.stderr,
  );
  const claims = (await store.claims()).map(({ metadata }) => metadata.uid);
  assert.ok(oldClaims.every((uid) => claims.includes(uid)));
  await assertAppContinues();
  return {
    "serving again after s": seconds,
    "writes acknowledged": acknowledged.length,
    "of them in the survivor's log": expected.length,
  };
}

test("a recovery request is rejected while the cluster has a quorum", {
  timeout: 120_000,
}, async () => {
  const { code, stderr } = await kv("recover", "store", "--yes");
  assert.equal(code, 1);
  assert.match(stderr, /3 of 3 voters respond, which is a quorum/);
  const pods = await store.uids();
  const { clusterId } = await store.status();
  await store.kube.apply({
    apiVersion: "kvcluster.io/v1alpha1",
    kind: "KVRestore",
    metadata: { name: "too-early", namespace: store.namespace },
    spec: { cluster: "store", salvage: { clusterId } },
  });
  await kubectl("wait", "kvrestore/too-early", "--for=condition=Stalled", "--timeout=60s");
  assert.match(await kubectl("get", "kvrestores"), /too-early +store +Failed +QuorumAvailable/);
  assert.deepEqual(await store.uids(), pods);
});

test("kubectl kv recover recovers every write in the survivor's log", {
  timeout: 900_000,
}, async (t) => {
  stage().measure(t, await loseAndRecover({ prefix: "load/first/", survivor: "store-2" }));
});

test("a recovery keeps every write even if the operator is killed at each step", {
  timeout: 1_200_000,
}, async (t) => {
  const killedAt: string[] = [];
  const disturb = async (isDone: () => boolean): Promise<void> => {
    const killAtNewStep = async (): Promise<true | NotYet> => {
      const running = (await restores()).find(({ status }) => status?.phase === "Running");
      const step = running?.status?.conditions?.[0]?.reason;
      if (step !== undefined && !killedAt.includes(step)) {
        killedAt.push(step);
        await stage().operator.kill();
      }
      return isDone() || new NotYet(`killed at ${killedAt.join(", ")}`);
    };
    await becomes("the recovery ends", killAtNewStep, { withinMs: 600_000, everyMs: 50 });
  };
  const stats = await loseAndRecover({ prefix: "load/second/", survivor: "store-1", disturb });
  stage().measure(t, { ...stats, "operator killed while": killedAt.join(", ") });
  // Ignores the Committing step, which can be too short to observe. Simulations cover it.
  const steps = killedAt.filter((step) => step !== "Committing");
  assert.deepEqual(steps, ["Stopping", "Inspecting", "Salvaging", "Starting"]);
  assert.equal((await store.status()).volumeGeneration, 3);
});
