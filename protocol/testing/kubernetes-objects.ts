/** Values that kube-apiserver 1.37 stored in etcd, each with what `kubectl get -o json` showed. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";

export interface Sample {
  readonly name: string;
  readonly stored: Buffer;
  /** kubectl's output with `--show-managed-fields`, without `resourceVersion`, if recorded. */
  readonly shown: unknown;
}

const lines = readFileSync(join(import.meta.dirname, "kubernetes-objects.jsonl"), "utf8");

export const samples: readonly Sample[] = lines
  .trim()
  .split("\n")
  .map((line) => JSON.parse(line))
  .map(({ name, stored, shown }) => ({ name, stored: Buffer.from(stored, "base64"), shown }));

export function stored(name: string): Buffer {
  return samples.find((sample) => sample.name === name)?.stored ?? assert.fail(name);
}
