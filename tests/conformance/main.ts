/**
 * Runs third-party tests for etcd against three nodes, and against three moving shards. With
 * --write, their results go to docs/reports/conformance.md. It needs etcd, etcdctl, and Go, which
 * fetches and builds them once.
 */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { bundlePrograms, shareCompiledCode } from "../../scripts/fast-start.ts";
import { isBundled } from "../program.test-kit.ts";
import { ciliumSuite, runCiliumTests } from "./cilium.ts";
import { compareEtcdctl } from "./etcdctl.ts";
import type { Result } from "./go-tests.ts";
import { h2specSuite, runH2spec } from "./h2spec.ts";
import { recipesSuite, runRecipeTests } from "./recipes.ts";
import { robustnessSuite, runRobustnessTests } from "./robustness.ts";
import { runStorageTests, storageSuite } from "./storage.ts";

const reportFile = join(import.meta.dirname, "../../docs/reports/conformance.md");

interface Suite {
  readonly name: string;
  readonly title: string;
  readonly about: string;
  readonly run: (only: string) => Promise<readonly Result[]>;
}

const suites: readonly Suite[] = [
  {
    name: "storage",
    title: "How the API server of Kubernetes uses its store",
    about: `\`${storageSuite}\`. Each test has a new store.

Changed: \`TestCompact\` waits up to 5 s for a compaction instead of 100 ms. That limit is for one
etcd in the test's process that doesn't sync its disk. Three new nodes on a busy machine exceed it.

Not run: \`RunTestOptionalWatchBookmarksWithCorrectResourceVersion\`. It tests the API server's
watch cache, and this package doesn't run it against etcd either.`,
    run: runStorageTests,
  },
  {
    name: "storage-sharded",
    title: "The API server's store, on moving shards",
    about: `The same tests on three shards that are cut at random keys and keep moving. Some assume
that only their own writes take revisions, so their client numbers the revisions by their order.`,
    run: (only) => runStorageTests(only, true),
  },
  {
    name: "robustness",
    title: "While nodes fail",
    about:
      `\`${robustnessSuite}\`: clients write, read, watch and compact as etcd's users do\n` +
      "and as Kubernetes does. Meanwhile the leader is killed, paused or cut off, or all nodes " +
      "are killed.\nThen etcd's checkers compare what the clients have seen with a node's log." +
      "\n`TestMovingShards` runs on three shards that keep moving, " +
      "[with some changes](../correctness.md#shards-of-real-processes).",
    run: runRobustnessTests,
  },
  {
    name: "recipes",
    title: "Sessions, mutexes, elections, STM, leasing and ordering",
    about: `\`${recipesSuite}\`: the tests and examples of \`concurrency\`,
\`leasing\` and \`ordering\`.

Changed: \`TestLeasingTxnOwnerIf\` uses the revision that its put returns, instead of assuming 2.
The three tests named \`…OrderViolation\` cut members off instead of stopping them, because a
restarted node accepts no connections until it has a quorum.

Not run: \`TestElectionWithAuthEnabled\`. It creates users and roles,
which KVCluster doesn't have.`,
    run: runRecipeTests,
  },
  {
    name: "recipes-sharded",
    title: "The same recipes, on moving shards",
    about: `Where a test stops or isolates a member, that happens to one node of each shard.

Changed: \`TestLeasingPutInvalidateNew\` and \`TestLeasingPutInvalidateExisting\` ignore the
header's revision when they compare a cached response with a new one. A move raises it too.`,
    run: (only) => runRecipeTests(only, true),
  },
  {
    name: "cilium",
    title: "How Cilium uses its store",
    about: `\`${ciliumSuite}\`.`,
    run: runCiliumTests,
  },
  {
    name: "cilium-sharded",
    title: "Cilium's store, on moving shards",
    about: "The same tests on three shards that are cut at random keys and keep moving.",
    run: (only) => runCiliumTests(only, true),
  },
  {
    name: "etcdctl",
    title: "The output of etcdctl",
    about: `Each command must have the same output and exit status as against a real etcd. The
comparison ignores IDs, terms, addresses, durations, the client's log, and the values in the status
table. The first commands are those of [Clients of etcd](../etcd.md).`,
    run: compareEtcdctl,
  },
  {
    name: "h2spec",
    title: "HTTP/2 and HPACK",
    about: `\`${h2specSuite}\`, with \`--strict\`.`,
    run: runH2spec,
  },
];

function passed(results: readonly Result[]): string {
  const passed = results.filter(({ outcome }) => outcome === "PASS");
  return `${passed.length} of ${results.length} passed`;
}

/** Renders a suite's chapter of the report. It names only the tests that didn't pass. */
function describe({ title, about }: Suite, results: readonly Result[]): string {
  const others = results
    .filter(({ outcome }) => outcome !== "PASS")
    .map(({ name, outcome }) => `- ${outcome}: \`${name}\``);
  const paragraphs = [`## ${title}`, about, `${passed(results)}.`, others.join("\n")];
  return `${paragraphs.filter(Boolean).join("\n\n")}\n`;
}

const { values, positionals: chosen } = parseArgs({
  options: { only: { type: "string", default: "" }, write: { type: "boolean", default: false } },
  allowPositionals: true,
});
const names = suites.map(({ name }) => name);
if (chosen.some((name) => !names.includes(name)) || (values.only !== "" && chosen.length !== 1)) {
  throw new RangeError(`The suites are ${names.join(", ")}. --only needs exactly one of them.`);
}

/** Returns a suite's chapter from the existing report. Empty if it has never been run in full. */
function lastChapter({ title }: Suite): string {
  return (
    readFileSync(reportFile, "utf8")
      .split(/^(?=## )/m)
      .find((chapter) => chapter.startsWith(`## ${title}\n`))
      ?.trimEnd()
      .concat("\n") ?? ""
  );
}

// Some tests allow only seconds for several restarts. Nodes that run from their sources need more.
if (!isBundled()) {
  shareCompiledCode();
  await bundlePrograms(["node"]);
}

const chapters: string[] = [];
for (const suite of suites) {
  if (chosen.length > 0 && !chosen.includes(suite.name)) {
    chapters.push(lastChapter(suite));
    continue;
  }
  const results = await suite.run(values.only);
  console.log(passed(results));
  chapters.push(describe(suite, results));
  if (results.some(({ outcome }) => outcome === "FAIL")) process.exitCode = 1;
}

const INTRODUCTION = `# Conformance

Made by \`make test-long SUITE=conformance WRITE=1\`; do not edit.
These tests were written for etcd. They run over [etcd's API](../etcd.md), against three nodes
unless a chapter says otherwise.
`;
const report = [INTRODUCTION, ...chapters].filter(Boolean).join("\n");
if (values.write && values.only === "") writeFileSync(reportFile, report);
