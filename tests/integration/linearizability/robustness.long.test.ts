/** Rounds of every kind of fault against real nodes. WRITE=1 rewrites the report. */
import { test } from "node:test";
import { minutes, seed, writesReports } from "../../budget.test-kit.ts";
import { runScript } from "../../program.test-kit.ts";

test("histories stay linearizable through rounds of faults", () => {
  const report = writesReports ? ["--report=docs/reports/robustness.md"] : [];
  return runScript(
    "tests/integration/linearizability/main.ts",
    `--seed=${seed}`,
    `--minutes=${minutes}`,
    ...report,
  );
});
