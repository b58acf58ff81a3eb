/** Tests the linux-arm64 image on an emulated processor. */
import assert from "node:assert/strict";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { TestCluster } from "../harness/cluster.test-kit.ts";
import type { Host } from "../harness/node.test-kit.ts";
import { eventually } from "../harness/polling.test-kit.ts";
import { ArmMachine, emulatedNode } from "./emulator.test-kit.ts";

/** An emulated processor is ten times slower, and this machine may be busy. */
const SLOW = { withinMs: 1_200_000, everyMs: 1_000 };
const REQUEST = { timeoutMs: SLOW.withinMs };

let machine: ArmMachine | undefined;
let image = "";
before(async () => {
  machine = ArmMachine.make();
  image = await machine.buildNodeImage();
});
after(() => machine?.destroy());

/** Returns a host whose shell runs the image's emulated Node instead of this machine's. */
function emulatedHost(): Host {
  return {
    enter: ["sh", "-c", `shift && exec ${emulatedNode(image).join(" ")} "$@"`, "sh"],
    clientHost: "127.0.0.1",
    peerHost: "127.0.0.1",
  };
}

test("a node starts from the image and serves puts and gets", async () => {
  const program = join(image, "app/node/dist/main.js");
  const cluster = new TestCluster({ hosts: { arm: emulatedHost() }, program });
  try {
    const node = await cluster.addProcess("arm");
    const client = cluster.at(node);
    const hasStarted = async () => (await client.readiness(REQUEST)).phase !== "starting";
    await eventually("the node has started", hasStarted, SLOW);
    await client.admin.bootstrap(REQUEST);
    await cluster.isReady(node, SLOW);
    await client.set("app/colour", "blue", REQUEST);
    assert.equal((await client.get("app/colour", REQUEST))?.text(), "blue");
    cluster.assertNoUnexpectedEnd();
  } finally {
    await cluster.destroy();
  }
});
