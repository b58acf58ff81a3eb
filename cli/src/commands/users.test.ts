import assert from "node:assert/strict";
import { readFileSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { makeDirectory } from "../../../tests/temporary-directory.test-kit.ts";
import { kv } from "../../testing/cli.ts";
import { exitCodes } from "../exit-codes.ts";
import { readPolicies } from "./policies-file.ts";

const directory = makeDirectory();

test("kv users rotate keeps the newer password hash, and edits keep the policies file's comments and permissions", async () => {
  const file = join(directory, "policies.yaml");
  writeFileSync(file, "# Ours\npolicies: []\n", { mode: 0o640 });
  const { mode } = statSync(file);
  const users = (...args: string[]) => kv(["users", ...args, "--file", file]);
  const hashes = async () => (await readPolicies(file)).users?.[0]?.passwordHashes ?? [];
  const { out } = await users("add", "007", "--prefix", "a/", "--prefix", "b/");
  assert.match(out, /^[0-9a-f]{64}\n$/);
  assert.ok(!readFileSync(file, "utf8").includes(out.trim()));
  const [old] = await hashes();
  await users("rotate", "007");
  const [fresh] = await hashes();
  assert.equal((await users("add", "007")).code, exitCodes.conditionFailed);
  assert.equal((await users("rotate", "007")).code, exitCodes.conditionFailed);
  assert.equal((await users("remove", "008")).code, exitCodes.notFound);
  assert.deepEqual(await hashes(), [fresh, old]);
  await users("retire", "007");
  assert.deepEqual(await hashes(), [fresh]);
  await users("remove", "007");
  assert.equal(readFileSync(file, "utf8"), "# Ours\npolicies: []\nusers: []\n");
  assert.equal(statSync(file).mode, mode);
});

test("a policies file that is invalid or locked isn't changed", async () => {
  const file = join(directory, "other.yaml");
  writeFileSync(file, "name: node-1\n");
  assert.match((await kv(["users", "add", "a", "--file", file])).err, /isn't a valid policies/);
  writeFileSync(`${file}.lock`, "", { flag: "wx" });
  assert.match((await kv(["users", "add", "a", "--file", file])).err, /another kv is editing/);
  assert.equal(readFileSync(file, "utf8"), "name: node-1\n");
});
