/**
 * Runs third-party conformance tests for etcd. WRITE=1 rewrites docs/reports/conformance.md. To run
 * one of them: `node tests/conformance/main.ts storage --only TestWatch`.
 */
import { test } from "node:test";
import { writesReports } from "../budget.test-kit.ts";
import { runScript } from "../program.test-kit.ts";

test("the tests of Kubernetes, etcd and h2spec pass with and without shards", () =>
  runScript("tests/conformance/main.ts", ...(writesReports ? ["--write"] : [])));
