/**
 * Every command in docs/operations is run by tests/kubernetes/e2e-docs, or says why it can't be.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { metricsSearchedBy, parsePage, variantsOf } from "../kubernetes/e2e-docs/page.test-kit.ts";
import { steps } from "../kubernetes/e2e-docs/steps.test-kit.ts";
import { assertNone, listFiles, readText } from "./source-files.test-kit.ts";

const SKIPPED_BLOCKS_MAX = 8;
const pages = listFiles("docs/operations/*.md").map((path) => ({
  path,
  ...parsePage(readText(path)),
}));
const actions = pages.flatMap(({ path, actions }) => actions.map((one) => ({ path, ...one })));

function sh(text: string): string {
  return `\`\`\`sh\n${text}\n\`\`\`\n`;
}

test("every block of commands in docs/operations is run, or is skipped for a stated reason", () => {
  assert.ok(actions.some(({ path }) => path.includes("/runbooks/")));
  assertNone(pages.flatMap(({ path, problems }) => problems.map((one) => `${path}:${one}`)));
  assert.ok(actions.filter(({ type }) => type === "skip").length <= SKIPPED_BLOCKS_MAX);
});

test("every named test step that the operations docs refer to is implemented, and every implemented one is used", () => {
  const used = new Set(actions.flatMap((action) => (action.type === "step" ? action.name : [])));
  assert.deepEqual([...used].sort(), Object.keys(steps).sort());
});

test("no command in the docs selects a store's objects by app.kubernetes.io labels, which other objects may share", () => {
  const shared = /(-l|--selector)[ =]["']?app\.kubernetes\.io\/(instance=|name=kvcluster(?![-,]))/;
  const advice = "select a store's objects by kvcluster.io/cluster";
  assertNone(
    listFiles("*.md", "manifests/samples/*", "charts/*/NOTES.txt").flatMap((path) =>
      readText(path)
        .split("\n")
        .flatMap((line, i) => (shared.test(line) ? [`${path}:${i + 1} ${advice}`] : [])),
    ),
  );
});

test("a docs code block is split into commands where bash would split it", () => {
  const texts = ["A=1 # one", "a \\\n  b &&\nc", "for i in 1; do\n  d\ndone", "e <<X\n# f\nX"];
  const [block] = parsePage(`Text\n${sh(`# comment\n${texts.join("\n\n")}`)}`).actions;
  assert.deepEqual(block?.type === "shell" && block.commands, texts);
});

test("the docs parser finds code blocks inside lists, and includes unmarked blocks in every variant of a page", () => {
  const indented = "1. Item\n\n   ```sh\n   a\n   ```\n";
  const page = `${indented}<!-- test: only x -->\n${sh("b")}<!-- test: only y -->\n${sh("c")}`;
  const lines = [...variantsOf(parsePage(page))].map(([name, own]) => [
    name,
    ...own.map(({ line }) => line),
  ]);
  assert.deepEqual(lines, [
    ["x", 3, 7],
    ["y", 3, 11],
  ]);
});

test("the docs parser reports code blocks that the docs tests wouldn't run, and invalid or misplaced test comments", () => {
  for (const markdown of [
    "```bash\nls\n```\n",
    "```\nkubectl get pods\n```\n",
    sh("echo 'unfinished"),
    `<!-- test: skip -->\n${sh("a")}`,
    `<!-- test: expect ( -->\n${sh("a")}`,
    `<!-- test: expect a -->\nText\n${sh("a")}`,
    "<!-- test: skip It has a good reason. -->\n",
    "<!-- test: start somewhere -->\n",
    "<!-- test: stpe settle -->\n",
  ]) {
    assert.equal(parsePage(markdown).problems.length, 1, markdown);
  }
});

test("the metric names in a documented grep command are extracted by expanding its regex alternatives", () => {
  const command = "curl host/metrics |\n grep -E 'a_(b|c)|d'";
  assert.deepEqual(metricsSearchedBy(command).toSorted(), ["a_b", "a_c", "d"]);
  assert.deepEqual(metricsSearchedBy("kubectl logs pod | grep -E 'a|b'"), []);
});
