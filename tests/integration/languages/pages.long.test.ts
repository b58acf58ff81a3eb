/** Runs the programs of docs/python.md and docs/go.md against a node with TLS. */
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { createInterface } from "node:readline";
import { text } from "node:stream/consumers";
import { test } from "node:test";
import { fromCondaForge } from "../ecosystem/install.test-kit.ts";
import { DEADLINE, newKey, runScenario, type Scenario } from "../harness/cluster.test-kit.ts";
import { CertificateDirectory } from "../security/certificates.test-kit.ts";
import { run } from "./generated.test-kit.ts";

const files = await CertificateDirectory.make();
const options = { nodes: 1, settings: files.settings, ca: files.ca.cert };

function blocksOf(page: string, language: string): string {
  const markdown = readFileSync(join(import.meta.dirname, "../../../docs", page), "utf8");
  const blocks = [...markdown.matchAll(/```(\w+)\n(.*?)```/gs)];
  return blocks.flatMap(([, name, code]) => (name === language ? [code] : [])).join("\n");
}

function exercise(page: string, command: string, args: readonly string[]): Scenario {
  return async (cluster, t) => {
    const node = await cluster.leader();
    // These keys fill the first page of the list.
    const keys = Array.from({ length: 100 }, (_, i) => `shop/${100 + i}`);
    const client = cluster.client();
    for (const key of keys) await client.set(key, "x");
    const env = {
      KV: node.clientAddress,
      KV_CA_FILE: files.add("ca.crt", files.ca.cert),
      KV_TOKEN_FILE: files.add("token", cluster.token("app")),
    };
    const program = spawn(command, args, { env, timeout: 60_000 });
    t.after(() => program.kill("SIGKILL"));
    const errors = text(program.stderr);
    const lines = createInterface(program.stdout)[Symbol.asyncIterator]();
    const nextLine = async () => (await lines.next()).value ?? (await errors);
    const shown = blocksOf(page, "text").trim().split("\n");
    for (const line of shown.toSpliced(1, 0, ...keys.map((key) => `${key} x`))) {
      assert.equal(await nextLine(), line);
    }

    // The program misses a change, and only a new token lets it resume.
    for (const stop of ["terminate", "kill"] as const) {
      program.kill("SIGSTOP");
      await node[stop]();
      writeFileSync(cluster.secrets.tokenSecret, newKey());
      files.add("token", cluster.token("app"));
      await cluster.start(node);
      await cluster.client().set(`shop/crème ${stop}`, "x".repeat(100_000));
      program.kill("SIGCONT");
      assert.equal(await nextLine(), `put shop/crème ${stop}`);
    }

    files.add("token", "invalid");
    await node.kill();
    await cluster.start(node);
    assert.match(await nextLine(), /TOKEN_INVALID/);
  };
}

test("the Python page's program works, and its watch resumes", DEADLINE, async (t) => {
  const python = fromCondaForge("httpx-sse=0.4.3", "python");
  const source = files.add("main.py", blocksOf("python.md", "python"));
  await runScenario(t, exercise("python.md", python, [source]), options);
});

test("the Go page's program works, and its watch resumes", DEADLINE, async (t) => {
  const directory = dirname(files.add("main.go", blocksOf("go.md", "go")));
  assert.equal(run("gofmt -d main.go && go build main.go", directory), "");
  await runScenario(t, exercise("go.md", join(directory, "main"), []), options);
});
