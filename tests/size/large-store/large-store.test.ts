/** Operates a store with ten times as much data as memory. See docs/reports/large-store.md. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { metric } from "../../integration/harness/metric.test-kit.ts";
import { Recorder } from "./recorder.test-kit.ts";
import { Site } from "./site.test-kit.ts";
import { type Step, steps } from "./steps.test-kit.ts";

const numberOf = (step: Step): number => steps.indexOf(step) + 1;

/** The numbers of the steps to leave out, such as `SKIP=8,9,10`. */
const SKIP = process.env["SKIP"]?.split(",").map(Number) ?? [];

async function runStep(step: Step, site: Site, recorder: Recorder): Promise<void> {
  const { cluster, load } = site;
  const term = async () => metric(await cluster.leader(), "kvcluster_raft_term");
  const [termBefore, end] = [await term(), recorder.begin(numberOf(step), step.name)];
  const [outcome] = await Promise.allSettled([step.run(site)]);
  const [elections, errors] = [(await term()) - termBefore, load.errors.splice(0)];
  const result = outcome.status === "fulfilled" ? outcome.value : "**Failed**";
  await end({ result, elections, errors: errors.length });
  console.log(`${step.name}: ${result}. See ${recorder.write()}`);
  for (const [request, failed] of Map.groupBy(errors, (error) => error.split(":")[0])) {
    console.log([`  ${request}: ${failed.length} failed`, ...failed.slice(0, 10)].join("\n    "));
  }
  if (outcome.status === "rejected") throw outcome.reason;
  assert.equal(site.oomKills, 0, "a process exceeded its memory");
  cluster.assertNoUnexpectedEnd();
  assert.deepEqual(errors.slice(0, 5), []);
  // Allow two terms if the leader was stopped, as a vote may split, and otherwise none.
  assert.ok(elections <= (step.stopsLeader ? 2 : 0), `${elections} elections`);
}

test("a store with ten times more data than memory supports every operation under load", async (t) => {
  await using site = new Site();
  await site.cluster.form();
  using recorder = new Recorder(site);
  for (const step of steps.filter((one) => !SKIP.includes(numberOf(one)))) {
    await t.test(step.name, () =>
      runStep(step, site, recorder).catch((error: unknown) => {
        site.cluster.showLogs();
        throw error;
      }),
    );
  }
});
