/** Takes a backup with the sample CronJob, and restores it into a new cluster. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import type { Load } from "../../harness/load.test-kit.ts";
import { type Shell, tokenPath } from "../../harness/pods.test-kit.ts";
import type { Stage } from "../../harness/stage.test-kit.ts";
import type { Store } from "../../harness/store.test-kit.ts";

const sample = join(import.meta.dirname, "../../../../manifests/samples/backup.yaml");

export interface BackupSetup {
  readonly stage: Stage;
  readonly store: Store;
  readonly shell: Shell;
}

/** The last observed state of the cluster that was backed up. */
export interface Original {
  readonly clusterId: string | undefined;
  readonly revision: number;
}

/** Takes a backup under load, stops and verifies the load, and deletes the store and its data. */
export async function backUpAndDelete(setup: BackupSetup, load: Load): Promise<Original> {
  const { stage, store } = setup;
  await list(setup, "/tmp/before");
  await runBackupJob(stage, store);
  await load.verify();
  const original = { revision: await write(setup), clusterId: (await store.status()).clusterId };
  await store.delete();
  await stage.kube.kubectl(["-n", store.namespace, "delete", "pvc", "-l", store.selector]);
  return original;
}

/** Returns the `spec.bootstrap` that restores one of the test's backup files. */
export function restoreOf(path: "whole.kvsnap" | "cut.kvsnap"): object {
  return { restore: { persistentVolumeClaim: { claimName: "backups", path } } };
}

export async function checkRestored(setup: BackupSetup, original: Original): Promise<void> {
  const { store, shell } = setup;
  await list(setup, "/tmp/after");
  const { stdout } = await shell.type("wc -l < /tmp/before; comm -23 /tmp/before /tmp/after");
  const [count, ...missing] = stdout.trim().split("\n");
  assert.ok(Number(count) > 50, stdout);
  assert.deepEqual(missing, []);
  assert.ok((await write(setup)) > original.revision, "a revision was given twice");
  assert.notEqual((await store.status()).clusterId, original.clusterId);
  assert.ok((await store.events()).some(({ reason }) => reason === "Restored"));
  const owners = (await store.claims()).flatMap(({ metadata }) => metadata.ownerReferences ?? []);
  assert.deepEqual(owners, [], "the data would go with the KVCluster");
  const pod = await store.kube.find(
    `/api/v1/namespaces/${store.namespace}/pods/${store.name}-restore`,
  );
  assert.equal(pod, null, "the pod would keep its volume claims from going");
}

/** Runs the sample backup job, which leaves `whole.kvsnap` and a truncated `cut.kvsnap`. */
export async function runBackupJob(stage: Stage, store: Store): Promise<void> {
  const { namespace, name, url } = store;
  const more = [
    "mv /backups/store-*.kvsnap /backups/whole.kvsnap",
    "head -c 5000 /backups/whole.kvsnap > /backups/cut.kvsnap",
  ];
  const manifest = readFileSync(sample, "utf8")
    .replace("10Gi", "512Mi")
    .replace("https://store:5000", url)
    .replace("name: store-auth", `name: ${name}-auth`)
    .replace("name: store-ca", `name: ${name}-ca`)
    .replace(/image: \S+/, `image: ${stage.images.node}`)
    .replace(/^( *)find .*-mtime.*$/m, (line, indent) => [line, ...more].join(`\n${indent}`));
  const at = ["-n", namespace];
  await stage.kube.kubectl(["apply", ...at, "-f", "-"], { input: manifest });
  await stage.kube.kubectl(["create", "job", ...at, "--from=cronjob/store-backup", "now"]);
  const wait = ["wait", ...at, "--for=condition=Complete", "job/now", "--timeout=90s"];
  await stage.kube.kubectl(wait);
}

/** Writes the test workload's keys, values and revisions to a file, one key per line. */
async function list({ store, shell }: BackupSetup, file: string): Promise<void> {
  const { code, stderr } = await shell.type(
    `export KV_ENDPOINTS=${store.url} KV_TOKEN_FILE=${tokenPath}
    kv --json list --prefix load/ > /tmp/listed && sort /tmp/listed > ${file}`,
  );
  assert.equal(code, 0, stderr);
}

async function write({ shell }: BackupSetup): Promise<number> {
  const { status, body } = await shell.curl("-X PUT -d x", "/v1/kv/load/last");
  assert.ok(status === 200 || status === 201, body);
  return JSON.parse(body).revision;
}
