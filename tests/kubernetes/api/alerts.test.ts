/**
 * Tests the alerts with promtool: the rules are valid, each alert fires once in its scenario and
 * not too early, and nothing fires on a healthy KVCluster or during a rolling update.
 */

import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { chmodSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { grafanaDashboard } from "../../../operator/src/model/desired/monitoring/dashboard.ts";
import {
  clusterRuleGroups,
  type DesiredInputs,
  type Json,
  operatorAlerts,
  operatorRuleGroups,
} from "../../../operator/src/model/index.ts";
import { inputsWith } from "../../../operator/testing/model/desired.ts";
import { draw } from "../../budget.test-kit.ts";
import { makeDirectory } from "../../temporary-directory.test-kit.ts";
import { findEngine } from "../harness/kind.test-kit.ts";
import { mustRun, type Ran, run } from "../harness/kube.test-kit.ts";
import {
  fourOfFive,
  healthy,
  healthyOperator,
  healthySingle,
  inShard,
  of,
  operatorScenarios,
  partlyLabeled,
  rolling,
  type Scenario,
  type SeriesMap,
  scenarios,
} from "./alert-scenarios.test-kit.ts";

const directory = makeDirectory();

/** Writes a file for promtool as JSON, which is also valid YAML. */
function write(name: string, content: Json): string {
  const path = join(directory, name);
  writeFileSync(path, JSON.stringify(content));
  return path;
}

const backup = { s3: { url: "s3://backups/shop" } };
const groups = clusterRuleGroups(inputsWith({ backup }));
const rules = write("cluster.json", { groups });
const operatorRules = write("operator.json", { groups: operatorRuleGroups });

function namesIn(value: unknown): string[] {
  return [...JSON.stringify(value).matchAll(/"alert":"(\w+)"/g)].map(([, name = ""]) => name);
}

const PROMTOOL_IMAGE = "quay.io/prometheus/prometheus:v2.42.0";

/** Returns the command for promtool: the one in PATH, or else one that runs in a container. */
function findPromtool(): readonly [string, ...string[]] {
  if (spawnSync("promtool", ["--version"]).status === 0) return ["promtool"];
  // Makes the directory readable, because the container runs as another user.
  chmodSync(directory, 0o755);
  const flags = ["--rm", "--volume", `${directory}:${directory}:ro,z`, "--entrypoint", "promtool"];
  return [findEngine(), "run", ...flags, PROMTOOL_IMAGE];
}

const [program, ...prefix] = findPromtool();

function promtool(...args: readonly string[]): Promise<string> {
  return mustRun(program, [...prefix, ...args]);
}

function testRules(file: string): Promise<Ran> {
  return run(program, [...prefix, "test", "rules", file]);
}

interface Expectation {
  readonly minute: number;
  readonly firing: readonly string[];
}

function unitTest(series: SeriesMap, expected: readonly Expectation[]): Json {
  return {
    interval: "1m",
    input_series: Object.entries(series).map(([name, values]) => ({ series: name, values })),
    promql_expr_test: expected.map(({ minute, firing }) => ({
      expr: 'count by (alertname) (ALERTS{alertstate="firing"})',
      eval_time: `${minute}m`,
      exp_samples: [...firing]
        .sort()
        .map((name) => ({ labels: `{alertname="${name}"}`, value: 1 })),
    })),
  };
}

function testFile(ruleFile: string, tests: readonly Json[]): Json {
  return {
    rule_files: [ruleFile],
    evaluation_interval: "1m",
    tests,
  };
}

function illSeries(well: SeriesMap, { ill }: Scenario): SeriesMap {
  const laid = Object.entries({ ...well, ...ill });
  return Object.fromEntries(laid.flatMap(([name, values]) => (values ? [[name, values]] : [])));
}

async function assertFires(ruleFile: string, well: SeriesMap, scenario: Scenario): Promise<void> {
  const { alert, quietAt, firesAt } = scenario;
  const expected = [
    { minute: quietAt, firing: [] },
    { minute: firesAt, firing: [alert] },
  ];
  const file = write(
    `${alert}.json`,
    testFile(ruleFile, [unitTest(illSeries(well, scenario), expected)]),
  );
  const { code, stdout, stderr } = await testRules(file);
  assert.equal(code, 0, `${alert}:\n${stdout}${stderr}`);
}

test("promtool accepts the alert rules", async () => {
  for (const [file, count] of [
    [rules, namesIn(groups).length],
    [operatorRules, operatorAlerts.length],
  ] as const) {
    assert.match(await promtool("check", "rules", file), new RegExp(`SUCCESS: ${count} rules`));
  }
});

test("there is a scenario for every alert", () => {
  const firing = (list: readonly Scenario[]): string[] =>
    [...new Set(list.map(({ alert }) => alert))].sort();
  assert.deepEqual(firing(scenarios), namesIn(groups).sort());
  assert.deepEqual(firing(operatorScenarios), operatorAlerts.map(({ name }) => name).sort());
});

for (const [i, scenario] of draw([...scenarios.entries()], 6)) {
  test(`alert scenario ${i + 1}: the alert ${scenario.alert} fires on time, and no other alert does`, async () => {
    await assertFires(rules, healthy, scenario);
  });
}

for (const scenario of draw(operatorScenarios, 6)) {
  test(`${scenario.alert} fires on time, and no other alert does`, async () => {
    await assertFires(operatorRules, healthyOperator, scenario);
  });
}

test("no alert fires for a healthy store, a single node, a rolling update, or 1 of 5 nodes down", async () => {
  const quiet = [5, 12, 20, 35, 59].map((minute) => ({ minute, firing: [] }));
  const well = [healthy, healthySingle, fourOfFive, rolling].map((series) =>
    unitTest(series, quiet),
  );
  await promtool("test", "rules", write("well.json", testFile(rules, well)));
  const operator = testFile(operatorRules, [unitTest(healthyOperator, quiet)]);
  await promtool("test", "rules", write("operator-well.json", operator));
});

function sharded(...states: readonly ("Active" | "Starting" | "Removing")[]): DesiredInputs {
  const inputs = inputsWith({ backup, sharding: { shards: states.length } });
  const shards = states.map((state, number) => ({ number, state, name: "", available: true }));
  const status = { sharding: { ready: "", mapVersion: 1, shards } };
  return { ...inputs, cluster: { ...inputs.cluster, status } };
}

async function assertPasses(inputs: DesiredInputs, tests: readonly Json[]): Promise<void> {
  const ruleFile = write("sharded.json", { groups: clusterRuleGroups(inputs) });
  const { code, stdout, stderr } = await testRules(write("test.json", testFile(ruleFile, tests)));
  assert.equal(code, 0, stdout + stderr);
}

test("each alert fires for a single failing shard, unless that shard hasn't joined the store", async () => {
  const once = [...new Map(scenarios.map((scenario) => [scenario.alert, scenario])).values()];
  const tests = draw(once, 6).map((scenario) => {
    const ill = illSeries(healthy, scenario);
    const series = { ...inShard(0, healthySingle), ...inShard(1, ill) };
    const firing = (...names: readonly string[]): Json =>
      unitTest(series, [{ minute: scenario.firesAt, firing: names }]);
    return { loud: firing(scenario.alert), quiet: firing() };
  });
  const [loud, quiet] = [tests.map((one) => one.loud), tests.map((one) => one.quiet)];
  await assertPasses(sharded("Active", "Active", "Removing"), loud);
  await assertPasses(sharded("Active", "Starting"), quiet);
});

test("no alert fires while sharding is turned on or off", async () => {
  for (const inputs of [sharded("Active"), inputsWith()]) {
    await assertPasses(inputs, [unitTest(partlyLabeled, [{ minute: 20, firing: [] }])]);
  }
});

test("the dashboard's queries are valid, and count each selected shard once", async () => {
  const keys = { [of("kvcluster_keys", "store-0")]: "10", [of("kvcluster_keys", "store-1")]: "10" };
  const two = { ...inShard(0, keys), ...inShard(1, keys) };
  for (const [inputs, series, selected, value] of [
    [inputsWith(), keys, "", 10],
    [sharded("Active"), { ...keys, ...inShard(0, keys) }, ".*", 10],
    [sharded("Active", "Active"), two, ".*", 20],
    [sharded("Active", "Active"), two, "1", 10],
  ] as const) {
    const text = JSON.stringify(grafanaDashboard(inputs.cluster)["panels"]);
    const panels: { title: string; targets?: { expr: string }[] }[] = JSON.parse(
      text.replaceAll("$shard", selected).replaceAll("$__rate_interval", "5m"),
    );
    const queries = panels.flatMap(({ title, targets = [] }) =>
      targets.map(({ expr }) =>
        title === "Keys"
          ? { expr, exp_samples: [{ labels: "{}", value }] }
          : { expr: `(${expr}) < 0`, exp_samples: [] },
      ),
    );
    await assertPasses(inputs, [{ ...Object(unitTest(series, [])), promql_expr_test: queries }]);
  }
});

test("promtool fails on a wrong expectation, so the alert tests can fail", async () => {
  const wrong = unitTest(healthy, [{ minute: 5, firing: ["KVClusterNoLeader"] }]);
  const file = write("wrong.json", testFile(rules, [wrong]));
  assert.equal((await testRules(file)).code, 1);
});
