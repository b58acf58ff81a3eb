/** Runs the same `etcdctl` commands against etcd and three nodes, and compares the output. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { startEtcd } from "../integration/etcd/etcd-server.test-kit.ts";
import type { Result } from "./go-tests.ts";
import { endpointsOf, formOne, tokenFor } from "./stores.ts";

const page = readFileSync(join(import.meta.dirname, "../../docs/etcd.md"), "utf8");
const [introduction = ""] = page.split("\n## ");

/** The etcdctl commands to run, in order. `$LEASE` is the lease that was granted last. */
const commands: readonly string[] = [
  ...(introduction.match(/^(printf .*)?etcdctl [^#\n]*/gm) ?? []).map((line) => line.trim()),
  ...[
    "put a 3",
    "put b 2",
    "put c 1",
    "put a 4 --prev-kv",
    "get a -w json",
    "get missing -w json",
    "get a c",
    "get --from-key b --keys-only",
    "get --prefix '' --limit 2 -w json",
    "get --prefix '' --count-only -w fields",
    "get a d --sort-by VALUE",
    "get a d --sort-by MODIFY --order DESCEND",
    "get a d --max-create-rev 2",
    "get app/colour --rev 2",
    "get a --rev 1000",
    "get a --consistency s --print-value-only",
    "put '' 1",
    "put missing --ignore-value",
    "lease grant 600",
    "put b --ignore-value --lease $LEASE",
    "put b 5 --ignore-lease",
    "lease timetolive $LEASE --keys",
    "lease list | grep -c $LEASE",
    "lease keep-alive --once $LEASE",
    "lease revoke $LEASE",
    "lease timetolive $LEASE",
    "lease revoke $LEASE",
    "put b 1 --lease $LEASE",
    "del missing -w json",
    "del a d --range --prev-kv",
    "compaction 4",
    "compaction 4",
    "get a --rev 3",
    "watch a --rev 3",
    "alarm list",
    "alarm disarm",
    "defrag",
    "endpoint health",
  ].map((line) => `etcdctl ${line}`),
];

/** Commands that run until Ctrl-C, each with the number of output lines after which it's sent. */
const endless: readonly (readonly [RegExp, number])[] = [
  [/ elect /, 2],
  [/ watch --prefix /, 6],
];

/** Masks the parts of the output that would also differ between two etcd clusters. */
function mask(output: string): string {
  return (
    output
      .replace(/^\{"level".*\n/gm, "")
      .replace(/("(cluster_?id|member_?id|raft_?term)" ?: ?)\d+/gi, "$1ID")
      .replace(/\b[0-9a-f]{8,16}\b/g, "ID")
      .replace(/127\.0\.0\.1:\d+/g, "ADDRESS")
      .replace(/(took|remaining)\W+[\d.]+\S?s/g, "$1")
      // In the `endpoint status` table, mask each member's stats and the resulting column widths.
      .replace(/^[|│] +ADDRESS.*/gm, (row) => row.replace(/[^|│]/g, ""))
      .replace(/^[+|│┌├└].*/gm, (row) => row.replace(/[- ─]/g, ""))
  );
}

/**
 * Runs an etcdctl command.
 * @returns the masked output and the exit status
 */
async function run(command: string, env: NodeJS.ProcessEnv): Promise<string> {
  const child = spawn("bash", ["--norc", "-c", command], { env, timeout: 60_000 });
  const lines = endless.find(([pattern]) => pattern.test(command))?.[1] ?? Number.POSITIVE_INFINITY;
  let [output, errors] = ["", ""];
  child.stdin.end();
  child.stderr.setEncoding("utf8").on("data", (text) => (errors += text));
  child.stdout.setEncoding("utf8").on("data", (text) => {
    output += text;
    if (output.split("\n").length > lines) child.kill("SIGINT");
  });
  const [code, signal] = await once(child, "close");
  if (signal === "SIGTERM") throw new Error(`${command} timed out:\n${output}${errors}`);
  env["LEASE"] = /^lease (\w+) granted with TTL\S+$/m.exec(output)?.[1] ?? env["LEASE"];
  return `${mask(output + errors)}exit ${code ?? signal}`;
}

export async function compareEtcdctl(): Promise<readonly Result[]> {
  await using stack = new AsyncDisposableStack();
  const etcd = await startEtcd({ after: (stop) => stack.defer(stop) });
  const cluster = stack.adopt(await formOne(), (formed) => formed.destroy());
  const { PATH } = process.env;
  const theirs = { PATH, ETCDCTL_ENDPOINTS: new URL(etcd.url).host };
  const user = `conformance:${await tokenFor(cluster)}`;
  const ours = { PATH, ETCDCTL_ENDPOINTS: endpointsOf(cluster).at(-1), ETCDCTL_USER: user };
  const results: Result[] = [];
  for (const name of commands) {
    const expected = await run(name, theirs);
    const actual = await run(name, ours);
    console.log(`$ ${name}\n${actual}`);
    if (actual !== expected) console.log(`--- FAIL: with etcd, the output is\n${expected}`);
    results.push({ name, outcome: actual === expected ? "PASS" : "FAIL" });
  }
  return results;
}
