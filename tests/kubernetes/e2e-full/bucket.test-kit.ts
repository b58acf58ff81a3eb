/** A real S3 server and a recovery key, and the steps of the tests whose stores archive to it. */
import { mkdtempDisposableSync, readFileSync, symlinkSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { BackupStatus } from "@kvcluster/protocol";
import type { Condition } from "../../../operator/src/model/index.ts";
import { type S3Server, startS3Server } from "../../integration/harness/s3-server.test-kit.ts";
import { mustRun } from "../harness/kube.test-kit.ts";
import type { Stage } from "../harness/stage.test-kit.ts";
import { Store } from "../harness/store.test-kit.ts";
import { becomes, NotYet } from "../harness/waiting.test-kit.ts";
import type { ShardedStore } from "./sharded-store.test-kit.ts";

/** The IP address at which pods of the local test cluster reach this machine. */
const HOST = "10.66.0.1";
export const WAIT = { withinMs: 300_000, everyMs: 1_000 };
const root = join(import.meta.dirname, "../../..");

interface RecoveryKey {
  readonly recipient: string;
  readonly identity: string;
}

export class Bucket {
  readonly s3: S3Server;
  readonly #key: RecoveryKey;

  private constructor(s3: S3Server, key: RecoveryKey) {
    this.s3 = s3;
    this.#key = key;
  }

  static async start(): Promise<Bucket> {
    using directory = mkdtempDisposableSync(join(tmpdir(), "kv-recovery-"));
    const file = join(directory.path, "key");
    const tool = join(root, "node/src/bin/backup-tool.ts");
    const { recipient } = JSON.parse(await mustRun(process.execPath, [tool, "keygen", file]));
    const key = { recipient, identity: readFileSync(file, "utf8") };
    return new Bucket(await startS3Server({ host: HOST, tls: true }), key);
  }

  /** Returns the `spec.backup` of a store that archives to `prefix`. */
  backup(prefix: string): object {
    const { bucket, endpoint } = this.s3;
    const location = { url: `s3://${bucket}/e2e/${prefix}`, endpoint, pathStyle: true };
    const access = { credentialsSecret: "bucket", caConfigMap: "bucket" };
    return { s3: { ...location, ...access }, recoveryKeys: [this.#key.recipient] };
  }

  giveRecoveryKey(store: Store): Promise<void> {
    return putSecret(store, "store-recovery-key", { "recovery-key": this.#key.identity });
  }

  /** Recreates a namespace empty, except for the credentials of the bucket. */
  async newSite(stage: Stage, namespace: string): Promise<Store> {
    const { kube } = stage;
    await stage.emptyNamespace(namespace);
    await stage.makeNamespace(namespace);
    const data = { "ca.crt": readFileSync(this.s3.caFile, "utf8") };
    const metadata = { name: "bucket", namespace };
    await kube.apply({ apiVersion: "v1", kind: "ConfigMap", metadata, data });
    const store = new Store(kube, namespace, "store");
    await putSecret(store, "bucket", this.s3.credentials);
    return store;
  }
}

export async function putSecret(
  { kube, namespace }: Store,
  name: string,
  stringData: object,
): Promise<void> {
  await kube.apply({ apiVersion: "v1", kind: "Secret", metadata: { name, namespace }, stringData });
  // Annotate the pods, which makes the kubelet refresh their mounted Secrets at once.
  const mark = `e2e/secret=${Date.now()}`;
  await kube.kubectl(["-n", namespace, "annotate", "pods", "--all", "--overwrite", mark]);
}

export async function reports(
  store: Store,
  type: Condition["type"],
  pattern: RegExp,
): Promise<void> {
  const probe = async (): Promise<true | NotYet> => {
    const { status, reason, message } = (await store.condition(type)) ?? {};
    const text = `${status} ${reason}: ${message}`;
    return pattern.test(text) || new NotYet(text);
  };
  await becomes(`${type} matches ${pattern}`, probe, WAIT);
}

export async function isArchived(store: ShardedStore, timeMs: number): Promise<void> {
  const probe = async (): Promise<true | NotYet> => {
    const { periods } = await store.ask<BackupStatus>("/backup");
    return (periods.at(-1)?.to.timeMs ?? 0) >= timeMs || new NotYet(JSON.stringify(periods));
  };
  await becomes("the archive has caught up", probe, WAIT);
}

export async function kubectlKv(
  { name, namespace }: Store,
  ...words: readonly string[]
): Promise<string> {
  using directory = mkdtempDisposableSync(join(tmpdir(), "kv-plugin-"));
  const plugin = join(directory.path, "kubectl-kv");
  symlinkSync(join(root, "cli/bin/kv.js"), plugin);
  return await mustRun(plugin, [...words, name, "-n", namespace, "--yes"], {
    timeoutMs: WAIT.withinMs,
  });
}
