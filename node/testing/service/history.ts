import type { MemberHistory } from "@kvcluster/protocol";
import { FigureHistory } from "../../src/metrics/figure-ring.ts";

/** Of a node that has just begun. */
export const noHistory = (everyMs: number, sinceMs: number): MemberHistory => ({
  name: "node-1",
  version: "0.0.0-test",
  phase: "serving",
  keys: 0,
  appliedIndex: 0,
  volume: null,
  series: new FigureHistory().read(everyMs, sinceMs),
  leaders: [],
});
