/** Runs every command of docs/api.md and compares what it prints. */
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { promisify } from "node:util";
import { readExamples, toPattern } from "../../../../tests/documented-commands.test-kit.ts";
import { makeApi } from "../../../testing/api/http/api.ts";
import { makeDirectory } from "../../../testing/auth/auth.ts";
import { apiRoutes } from "./create.ts";

const run = promisify(execFile);

test("every command in docs/api.md prints the output that the page shows", async () => {
  await using api = await makeApi();
  using directory = makeDirectory();
  const address = await api.server.listen("127.0.0.1:0");
  const token = api.bearer().slice("Bearer ".length);
  const env = { ...process.env, KV: `http://${address}`, KV_TOKEN: token };
  const examples = readExamples("docs/api.md");
  assert.ok(examples.length > 15);
  for (const { location, command, expected } of examples) {
    const { stdout } = await run("bash", ["-euo", "pipefail", "-c", command], {
      env,
      cwd: directory.path,
    });
    const printed = stdout.replaceAll("\r", "").trimEnd();
    assert.match(printed, toPattern(expected), location);
  }
});

test("the compare-and-set of docs/api.md writes nothing if its read fails", async () => {
  await using api = await makeApi();
  const address = await api.server.listen("127.0.0.1:0");
  const token = api.bearer().slice("Bearer ".length);
  const env = { ...process.env, KV: `http://${address}`, KV_TOKEN: token };
  const conditional = readExamples("docs/api.md").filter(({ command }) =>
    /ETAG=.*-X PUT/s.test(command),
  );
  assert.equal(conditional.length, 1);
  for (const { command } of conditional) {
    const withoutKey = command.replaceAll("app/config", "app/absent");
    await assert.rejects(run("bash", ["-c", withoutKey], { env }), /ETAG/);
    assert.equal((await api.send({ url: "/v1/kv/app/absent" })).statusCode, 404);
  }
});

test("docs/api.md names every route", () => {
  const page = readFileSync(join(import.meta.dirname, "../../../../docs/api.md"), "utf8");
  const missing = apiRoutes.filter(({ path }) => {
    const shown = path.replace("/v1/kv/{key}", "/v1/kv/app/config").replace(/\/demote$/, "");
    return !page.includes(shown);
  });
  assert.deepEqual(missing, []);
});
