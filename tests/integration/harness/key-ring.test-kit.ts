/** Key rings of running nodes: read, replaced, and observed in the metrics. */
import { readFileSync, renameSync, writeFileSync } from "node:fs";
import { newKey, type TestCluster } from "./cluster.test-kit.ts";
import type { TestNode } from "./node.test-kit.ts";
import { eventually } from "./polling.test-kit.ts";

export interface Ring {
  readonly active: string;
  readonly keys: Readonly<Record<string, string>>;
}

/** Replaces a secret file atomically, as an administrator or a mounted Secret does. */
export function replaceSecretly(path: string, text: string): void {
  writeFileSync(`${path}.next`, text, { mode: 0o600 });
  renameSync(`${path}.next`, path);
}

export function writeSecretly(path: string, document: object): void {
  replaceSecretly(path, JSON.stringify(document));
}

export function readRing({ keyRing }: TestNode): Ring {
  const ring: unknown = JSON.parse(readFileSync(keyRing, "utf8"));
  return ring as Ring;
}

/** Returns the key ring with a new active key, in addition to its existing keys. */
export function rotate(ring: Ring): Ring {
  return { ...ring, active: "key-2", keys: { ...ring.keys, "key-2": newKey() } };
}

/** Returns the `key_id` label of one of a node's metrics. */
export async function keyIdIn(metric: string, node: TestNode): Promise<string | undefined> {
  const page = await (await fetch(`${node.metricsAddress}/metrics`)).text();
  return new RegExp(`^${metric}\\{[^}]*key_id="([^"]+)"[^}]*\\} 1$`, "m").exec(page)?.[1];
}

export async function sealWith(cluster: TestCluster, key: string): Promise<void> {
  await eventually(`every node seals with ${key}`, async () => {
    const used = cluster.nodes.map((node) => keyIdIn("kvcluster_encryption_key_info", node));
    return (await Promise.all(used)).every((id) => id === key);
  });
}
