/** A real Prometheus under prometheus-operator finds, scrapes and watches a KVCluster. */
import assert from "node:assert/strict";
import type { Prometheus } from "../../harness/prometheus.test-kit.ts";
import type { Store } from "../../harness/store.test-kit.ts";
import { becomes, NotYet } from "../../harness/waiting.test-kit.ts";

interface Series {
  readonly metric: Readonly<Record<string, string>>;
  readonly value: readonly [number, string];
}

export async function checkScraped(prometheus: Prometheus, store: Store): Promise<void> {
  const query = async (expression: string): Promise<readonly Series[]> => {
    const path = `/query?query=${encodeURIComponent(expression)}`;
    return (await prometheus.get<{ result: readonly Series[] }>(path)).result;
  };
  const ofStore = `namespace="${store.namespace}"`;
  const expected = [0, 1, 2].map((ordinal) => `${store.name}-${ordinal}`).join();
  const series = await becomes(
    "Prometheus has series of every pod",
    async () => {
      const found = await query(`kvcluster_ready{${ofStore}}`);
      const pods = found.map(({ metric }) => metric["pod"] ?? "none").sort();
      return pods.join() === expected ? found : new NotYet(`pods: ${pods.join(", ")}`);
    },
    { withinMs: 240_000 },
  );
  for (const { metric, value } of series) assert.equal(value[1], "1", metric["pod"] ?? "no pod");
  // Wait for exactly one leader: pods are scraped at different times, so two or none may show.
  await becomes(
    "one pod says that it leads",
    async () => {
      const [leaders] = await query(`sum(kvcluster_is_leader{${ofStore}})`);
      return leaders?.value[1] === "1" || new NotYet(`${leaders?.value[1]} say so`);
    },
    { withinMs: 60_000 },
  );
}

interface RuleGroup {
  readonly rules: readonly {
    readonly type: string;
    readonly name: string;
    readonly health: string;
    readonly state?: string;
    readonly lastError?: string;
    readonly labels?: Readonly<Record<string, string>>;
    readonly annotations?: Readonly<Record<string, string>>;
  }[];
  readonly file: string;
}

/**
 * Checks that the alerts load, evaluate without errors and don't fire.
 * @returns their number
 */
export async function checkAlerts(prometheus: Prometheus, store: Store): Promise<number> {
  const rules = await becomes(
    "the alerts were evaluated",
    async () => {
      const { groups } = await prometheus.get<{ groups: readonly RuleGroup[] }>(
        "/rules?type=alert",
      );
      const ours = groups
        .filter(({ file }) => file.includes(store.namespace))
        .flatMap((group) => group.rules);
      const states = ours.map(({ name, health, lastError }) => `${name} ${health} ${lastError}`);
      const areWell = ours.length > 0 && ours.every(({ health }) => health === "ok");
      return areWell ? ours : new NotYet(states.join("\n") || "none of ours");
    },
    { withinMs: 150_000 },
  );
  for (const { name, state, labels = {}, annotations = {} } of rules) {
    assert.notEqual(state, "firing", name);
    assert.ok(labels["severity"], `${name} has no severity`);
    assert.ok(annotations["summary"], `${name} has no summary`);
    assert.ok(annotations["runbook"], `${name} has no runbook`);
  }
  return rules.length;
}
