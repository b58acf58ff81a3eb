/** Many power cuts under load. CUTS=n sets their number, and WRITE=1 rewrites the report. */
import { test } from "node:test";
import { seed, writesReports } from "../../budget.test-kit.ts";
import { runScript } from "../../program.test-kit.ts";

const cuts = process.env["CUTS"] || "100";

test(`no acknowledged write is lost in ${cuts} power cuts`, () => {
  const report = writesReports ? ["--report=docs/reports/power-cuts.md"] : [];
  const limits = [`--cuts=${cuts}`, "--minutes=60"];
  return runScript(
    "tests/integration/linearizability/main.ts",
    "--only=power loss",
    `--seed=${seed}`,
    ...limits,
    ...report,
  );
});
