import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { live } from "../../../testing/kube/kube-fixtures.ts";
import { ManualClock, ScriptedApiServer } from "../../../testing/kube/scripted-api-server.ts";
import { resources } from "../client/resources.ts";
import { readResize } from "./resize.ts";

/**
 * Reads a claim that requests 2Gi and has 1Gi.
 * @param events null: they must not be read
 */
async function read(t: TestContext, status: object, events: readonly object[] | null = []) {
  const server = await ScriptedApiServer.start(t);
  const claim = live(resources.claim, "data-store-0", {
    spec: { resources: { requests: { storage: "2Gi" } } },
    status: { capacity: { storage: "1Gi" }, ...status },
  });
  const reading = readResize(server.connect(new ManualClock()), claim);
  if (events !== null) {
    const request = await server.next();
    assert.equal(request.query("fieldSelector"), "regarding.uid=uid-data-store-0");
    request.reply(200, { metadata: { resourceVersion: "1" }, items: events });
  }
  return await reading;
}

function event(reason: string, second: number): object {
  const metadata = { namespace: "shop", name: reason, uid: reason, resourceVersion: "1" };
  const deprecatedLastTimestamp = new Date(second * 1000).toISOString();
  return { metadata, reason, note: `note ${second}`, deprecatedLastTimestamp };
}

function having(type: string): object {
  return { conditions: [{ type, status: "True", message: "no room" }] };
}

function inState(storage: string, tried = "2Gi"): object {
  return { allocatedResourceStatuses: { storage }, allocatedResources: { storage: tried } };
}

test("no Events are read for a claim that has its size or no volume", async (t) => {
  assert.equal(await read(t, { capacity: { storage: "3Gi" } }, null), null);
  assert.equal(await read(t, { capacity: {} }, null), null);
});

test("the stage of an expansion comes from the claim's conditions or its resource status", async (t) => {
  for (const [status, stage] of [
    [{}, undefined],
    [having("Resizing"), "volume"],
    [having("FileSystemResizePending"), "fileSystem"],
    [inState("ControllerResizeInProgress"), "volume"],
    [inState("NodeResizePending"), "fileSystem"],
    [inState("NodeResizeInProgress"), "fileSystem"],
    [inState("ControllerResizeInfeasible"), "infeasible"],
    [inState("NodeResizeInfeasible"), "infeasible"],
    [inState("ControllerResizeFailed"), "infeasible"],
    // The size was corrected, and Kubernetes hasn't tried the new one yet.
    [inState("ControllerResizeInfeasible", "2000Gi"), "volume"],
  ] as const) {
    assert.equal((await read(t, status))?.stage, stage, JSON.stringify(status));
  }
});

test("an error comes from a condition, or else from the last Event that no success follows", async (t) => {
  for (const type of ["ControllerResizeError", "NodeResizeError"]) {
    assert.equal((await read(t, having(type), null))?.error, "no room");
  }
  const failed = [event("VolumeResizeFailed", 5), event("Resizing", 6)];
  assert.deepEqual(await read(t, {}, failed), { stage: "volume", error: "note 5" });
  const passed = [...failed, event("FileSystemResizeRequired", 7)];
  assert.equal(await read(t, {}, passed), null);
  const again = [event("FileSystemResizeFailed", 8), ...passed];
  assert.equal((await read(t, {}, again))?.error, "note 8");
});
