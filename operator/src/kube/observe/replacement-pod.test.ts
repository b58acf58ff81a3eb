import assert from "node:assert/strict";
import { test } from "node:test";
import { live } from "../../../testing/kube/kube-fixtures.ts";
import { ManualClock, ScriptedApiServer } from "../../../testing/kube/scripted-api-server.ts";
import { resources } from "../client/resources.ts";
import { tryReplacement } from "./replacement-pod.ts";

const podWith = (memory: string) => ({
  spec: { containers: [{ resources: { limits: { memory } } }] },
});
const set = live(resources.statefulSet, "store", { spec: { template: podWith("2Gi") } });
const pods = [live(resources.pod, "store-0", podWith("1Gi"))];

function exceeded(resource: string, ...amounts: readonly string[]): string {
  const [requested, used, limited] = amounts.map((amount) => `${resource}=${amount}`);
  return `exceeded quota: q, requested: ${requested}, used: ${used}, limited: ${limited}`;
}

const cases = [
  ["only its name is taken", 409, "exists", "4Gi", null],
  [
    "it fits a quota without the old pod",
    403,
    exceeded("limits.memory", "2Gi", "3Gi", "4Gi"),
    "4Gi",
    null,
  ],
  [
    "it exceeds a quota even so",
    403,
    exceeded("limits.memory", "2Gi", "3Gi", "3Gi"),
    "4Gi",
    /exceeded quota/,
  ],
  ["it exceeds a second quota", 403, exceeded("pods", "1", "3", "3"), "3Gi", /ResourceQuota other/],
  ["a limit range forbids it", 403, "maximum memory usage", "4Gi", /maximum memory/],
  ["a webhook is down", 500, "failed calling webhook", "4Gi", /webhook/],
] as const;

for (const [what, code, message, memory, expected] of cases) {
  test(`a replacement is ${expected ? "rejected" : "admitted"} if ${what}`, async (t) => {
    const server = await ScriptedApiServer.start(t);
    const status = { hard: { memory }, used: { memory: "3Gi" } };
    const items = [live(resources.resourceQuota, "other", { status })];
    server.serve(
      ({ method }) => method === "GET",
      (list) => list.reply(200, { metadata: { resourceVersion: "1" }, items }),
    );
    const outcome = tryReplacement(server.connect(new ManualClock()), set, pods);
    const request = await server.next();
    assert.equal(request.query("dryRun"), "All");
    request.reply(code, { message, reason: code === 409 ? "AlreadyExists" : "" });
    assert.match(String(await outcome), expected ?? /^null$/);
  });
}
