import type { MemberHistory } from "@kvcluster/protocol";
import { MetricHistory } from "../../src/metrics/history.ts";

/** Returns the empty metric history of a node that has just started. */
export function noHistory(everyMs: number, sinceMs: number): MemberHistory {
  return {
    name: "node-1",
    version: "0.0.0-test",
    phase: "serving",
    keys: 0,
    appliedIndex: 0,
    stateBytes: 0,
    volume: null,
    series: new MetricHistory().read(everyMs, sinceMs),
    leaders: [],
  };
}
