/** Restarts nodes under real HTTP clients with default settings. RESTARTS=n sets how often. */
import { test } from "node:test";
import { runScript } from "../../program.test-kit.ts";

const restarts = process.env["RESTARTS"] || "20";

test("curl, Go, Python and fetch see no error while nodes restart gracefully", () =>
  runScript("tests/integration/ordinary-clients/main.ts", `--restarts=${restarts}`));
