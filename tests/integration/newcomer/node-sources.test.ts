/**
 * `make run` in a clean clone, with each of the three ways to get Node. The machine's Node is
 * replaced by one from conda-forge, so these tests need micromamba in PATH.
 */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  realpathSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { delimiter, join } from "node:path";
import { after, type TestContext, test } from "node:test";
import { HOST_PLATFORM, PINNED_VERSION } from "../../../scripts/node-runtime.js";
import { environment, Newcomer } from "./newcomer.test-kit.ts";

const manifest = JSON.parse(
  readFileSync(join(import.meta.dirname, "../../../package.json"), "utf8"),
);
const MINIMUM_VERSION = /[\d.]+/.exec(manifest.engines.node)?.[0] ?? assert.fail();
/** The oldest major version that the README allows. */
const OLD_VERSION = "20.20.2";

const directory = realpathSync(mkdtempSync(join(tmpdir(), "kv-node-sources-")));
after(() => rmSync(directory, { recursive: true }));
const machinePath = (environment()["PATH"] ?? "").split(delimiter);

/** Returns a directory with `node` and `npm`. */
function installNode(version: string): string {
  const prefix = join(directory, version);
  const options = ["--yes", "--quiet", "--override-channels", "--channel", "conda-forge"];
  if (!existsSync(prefix)) {
    execFileSync("micromamba", ["create", ...options, "--prefix", prefix, `nodejs==${version}`]);
  }
  return join(prefix, "bin");
}

/** Returns a PATH directory as it is or, if it has micromamba, a copy without that command. */
function hideMicromamba(path: string): string {
  if (!existsSync(join(path, "micromamba"))) return path;
  const links = join(mkdtempSync(join(directory, "path-")), "bin");
  mkdirSync(links);
  for (const name of readdirSync(path)) {
    if (name !== "micromamba") symlinkSync(join(path, name), join(links, name));
  }
  return links;
}

/** Starts a cluster, puts and gets a key, and stops the cluster. */
async function runCluster(
  t: TestContext,
  path: readonly string[],
  env: NodeJS.ProcessEnv = {},
): Promise<Newcomer> {
  const user = await Newcomer.arrive({ ...env, PATH: path.join(delimiter) });
  t.after(() => user.leave());
  await user.makeRun();
  const request = `"$KV/v1/kv/color" -H "Authorization: Bearer $KV_TOKEN"`;
  assert.equal((await user.curl(`curl -X PUT --data-binary blue ${request}`)).status, 201);
  assert.equal((await user.curl(`curl ${request}`)).body, "blue");
  const { stdout, stderr } = await user.paste("KV_ENDPOINTS=$KV npx kv get color");
  assert.equal(stdout, "blue", stderr);
  await user.interrupt();
  return user;
}

function linkedNode(user: Newcomer): string {
  return realpathSync(join(user.clone, "node_modules/.bin/node"));
}

function assertOnlyInstalled(user: Newcomer, name: string): void {
  const runtimes = realpathSync(join(user.clone, ".node"));
  assert.deepEqual(readdirSync(runtimes), [name]);
  assert.equal(linkedNode(user), join(runtimes, name, "bin/node"));
}

test("the machine's Node is used if it has the minimum version", async (t) => {
  const bin = installNode(MINIMUM_VERSION);
  const user = await runCluster(t, [bin, ...machinePath]);
  assert.equal(linkedNode(user), join(bin, "node"));
  assert.ok(!existsSync(join(user.clone, ".node")));
});

test("with Node 20 and micromamba, Node comes from conda-forge and no other channel", async (t) => {
  const config = join(directory, "condarc.yaml");
  writeFileSync(config, `channels: ["file://${directory}/missing-channel"]\n`);
  const user = await runCluster(t, [installNode(OLD_VERSION), ...machinePath], { CONDARC: config });
  assertOnlyInstalled(user, `conda-forge-${PINNED_VERSION}`);
  assert.equal((await user.paste("git status --porcelain")).stdout, "");
  assert.equal((await user.paste("make clean")).code, 0);
  assert.ok(!existsSync(join(user.clone, ".node")));
});

test("with only Node 20, make run installs Node from npm and prints one line about it", async (t) => {
  const user = await runCluster(t, [installNode(OLD_VERSION), ...machinePath.map(hideMicromamba)]);
  assertOnlyInstalled(user, `npm-${PINNED_VERSION}-${HOST_PLATFORM}`);
  assert.equal(user.output.match(/third party's build of Node/g)?.length, 1, user.output);
});
