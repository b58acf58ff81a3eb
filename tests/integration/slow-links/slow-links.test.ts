/** Runs each scenario in its own network and PID namespaces, so that nothing outlives it. */
import { test } from "node:test";
import { runCommand } from "../../program.test-kit.ts";

const NAMESPACES = ["--net", "--pid", "--mount-proc", "--fork", "--kill-child"];

for (const scenario of ["largest-batches", "large-store"]) {
  test(`the test file scenarios/${scenario}.ts passes in a network namespace with slow links`, () => {
    const node = [
      process.execPath,
      "--test",
      `tests/integration/slow-links/scenarios/${scenario}.ts`,
    ];
    const withLoopback = ["sh", "-c", 'ip link set lo up && exec "$@"', "sh", ...node];
    return runCommand("unshare", [...NAMESPACES, ...withLoopback]);
  });
}
