/** Runs h2spec, which checks that the gRPC server follows the RFCs of HTTP/2 and HPACK. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { buildOnce, cache, go, type Result } from "./go-tests.ts";
import { endpointsOf, formOne } from "./stores.ts";

const MODULE = "github.com/summerwind/h2spec";
const VERSION = "v2.2.1+incompatible";

export const h2specSuite: string = `${MODULE} ${VERSION}`;

function build(): string {
  return buildOnce("h2spec", VERSION, (program) => {
    const directory = join(cache, "h2spec");
    mkdirSync(directory, { recursive: true });
    writeFileSync(join(directory, "go.mod"), `module h2spec\ngo 1.26\nrequire ${h2specSuite}\n`);
    go(["build", "-mod=mod", "-o", program, `${MODULE}/cmd/h2spec`], directory);
  });
}

const TEST_CASE = /<testcase package="(.*?)" classname="(.*?)" time=".*?">(.*?)<\/testcase>/gs;

function toResult([, section, name = "", inner = ""]: RegExpExecArray): Result {
  const notPassed = inner.includes("<skipped") ? "SKIP" : "FAIL";
  return {
    name: `${section}: ${name.replaceAll("&#34;", '"').replaceAll("&#39;", "'")}`,
    outcome: inner.trim() === "" ? "PASS" : notPassed,
  };
}

/**
 * Runs h2spec.
 * @param only the section to run, such as `http2/6.9`
 */
export async function runH2spec(only: string): Promise<readonly Result[]> {
  const program = build();
  const report = `${program}.xml`;
  rmSync(report, { force: true });
  const cluster = await formOne();
  try {
    const [host = "", port = ""] = endpointsOf(cluster)[0]?.split(":") ?? [];
    const args = ["--strict", "--host", host, "--port", port, "--junit-report", report];
    await once(spawn(program, only === "" ? args : [...args, only], { stdio: "inherit" }), "close");
    cluster.assertNoUnexpectedEnd();
  } finally {
    await cluster.destroy();
  }
  const results = [...readFileSync(report, "utf8").matchAll(TEST_CASE)].map(toResult);
  if (results.length === 0) throw new Error(`h2spec ran no test: see ${report}`);
  return results;
}
