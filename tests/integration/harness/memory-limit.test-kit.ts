/** Runs nodes with a memory limit, and measures how much memory they have used. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { container, inputsWith } from "../../../operator/testing/model/desired.ts";
import type { TestNode } from "./node.test-kit.ts";

export const MIB = 1_048_576;

/** Returns the allocator settings of the node's image, such as `MALLOC_ARENA_MAX=2`. */
function allocator(): Readonly<Record<string, string>> {
  const image = readFileSync(join(import.meta.dirname, "../../../node/Containerfile"), "utf8");
  const found = [...image.matchAll(/\b(MALLOC_\w+)=(\d+)/g)];
  return Object.fromEntries(found.map(([, name = "", value = ""]) => [name, value]));
}

/** Returns the environment that the operator gives a node with this memory limit. */
export function environmentWith(memoryMiB: number): Readonly<Record<string, string>> {
  const resources = { limits: { memory: `${memoryMiB}Mi` } };
  const variables = container(inputsWith({ resources }))["env"] as Variable[];
  const options = variables.find(({ name }) => name === "NODE_OPTIONS")?.value;
  const percent = /percentage=(\S+)/.exec(options ?? "")?.[1] ?? assert.fail("no heap limit");
  // These nodes have no control group, so pass the sizes that Node would derive from one.
  const [oldMiB, semiMiB] = [(memoryMiB * Number(percent)) / 100, memoryMiB / 128].map(Math.ceil);
  return {
    ...allocator(),
    KVCLUSTER_MEMORY_BYTES: `${memoryMiB * MIB}`,
    NODE_OPTIONS: `--max-old-space-size=${oldMiB} --max-semi-space-size=${semiMiB}`,
  };
}

interface Variable {
  readonly name: string;
  readonly value?: string;
}

/** Returns a node's peak resident memory since it started, including mapped files. */
export function peakMiB(node: TestNode): number {
  return statusMiB(node, "VmHWM");
}

/** The resident part of mapped files. The kernel evicts it before it kills a container. */
export function mappedMiB(node: TestNode): number {
  return statusMiB(node, "RssFile");
}

function statusMiB(node: TestNode, field: string): number {
  const status = readFileSync(`/proc/${node.pid}/status`, "utf8");
  const [, kibibytes] = new RegExp(`${field}:\\s+(\\d+) kB`).exec(status) ?? [];
  return Number(kibibytes) / 1024;
}
