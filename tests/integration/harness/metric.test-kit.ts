/** Reads one sample from a node's metrics page. */
import assert from "node:assert/strict";
import type { TestNode } from "./node.test-kit.ts";

export async function metric(node: TestNode, name: string): Promise<number> {
  const page = await (await fetch(`${node.metricsAddress}/metrics`)).text();
  const line = page.split("\n").find((text) => text.startsWith(name) && !text.startsWith("#"));
  return Number(line?.slice(line.lastIndexOf(" ") + 1) ?? assert.fail(`no ${name} in\n${page}`));
}
