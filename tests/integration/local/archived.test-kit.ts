/** Local clusters with one node per shard, which share an archive in a directory. */
import assert from "node:assert/strict";
import { join } from "node:path";
import { after } from "node:test";
import { KVStoreClient } from "@kvcluster/client";
import { makeDirectory } from "../../temporary-directory.test-kit.ts";
import {
  chooseShardedPorts,
  type Environment,
  kv,
  type LocalRun,
  run,
} from "./launched.test-kit.ts";

/** Starts `make run`, by default in a new directory. */
export async function launch(env: Environment): Promise<LocalRun> {
  const tuning = { NODES: "1", SAMPLES: "0", KVCLUSTER_BACKUP_INTERVAL_MS: "1000" };
  return run({ ...(await chooseShardedPorts()), ...tuning, KV_DATA: makeDirectory(), ...env });
}

export async function connect(local: LocalRun): Promise<KVStoreClient> {
  await local.isUp();
  const client = new KVStoreClient({ endpoints: local.balancer, auth: { token: local.token } });
  after(() => client.close());
  return client;
}

export function recoveryKeyOf({ env }: LocalRun): string {
  return join(env["KV_DATA"] ?? "", "secrets/recovery-key.txt");
}

export function shellOf({ env, balancer }: LocalRun): Environment {
  return { KV_DATA: env["KV_DATA"] ?? "", KV_ENDPOINTS: balancer };
}

/** Runs `kv`, asserts that it succeeds, and returns its output. */
export async function outputOf(local: LocalRun, command: string): Promise<string> {
  const { code, stdout, stderr } = await kv(command.split(" "), { env: shellOf(local) });
  assert.equal(code, 0, `kv ${command}: ${stderr}\n${local.output}`);
  return String(stdout);
}

export async function contentsOf(client: KVStoreClient): Promise<string[]> {
  return Array.fromAsync(
    client.list(),
    (entry) => `${Buffer.from(entry.key).toString("latin1")}=${entry.text()}`,
  );
}
