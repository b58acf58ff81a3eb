/** Tests the files of a release, built without images and only for this platform. */
import assert from "node:assert/strict";
import { execFileSync, spawnSync } from "node:child_process";
import { generateKeyPairSync, verify } from "node:crypto";
import { readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { makeRelease } from "../../../scripts/release.ts";
import { makeDirectory } from "../../temporary-directory.test-kit.ts";

const scripts = join(import.meta.dirname, "../../../scripts");

test("a release is reproducible, is signed, and refers to the configured registry", async (t) => {
  const directory = makeDirectory(t);
  const { privateKey, publicKey } = generateKeyPairSync("ed25519");
  const pem = privateKey.export({ type: "pkcs8", format: "pem" }).toString();
  const options = {
    registry: "registry.test/shop",
    url: null,
    executables: [],
    architectures: [],
    node: null,
    privateKey: pem,
  };
  const [first, second] = [join(directory, "1"), join(directory, "2")];
  await makeRelease({ ...options, target: first });
  // Plants a deleted source's leftover .d.ts file, which must not end up in the release.
  const stale = join(import.meta.dirname, "../../../client/dist/deleted-source.d.ts");
  writeFileSync(stale, "export {};");
  t.after(() => rmSync(stale));
  await makeRelease({ ...options, target: second });
  const sums = readFileSync(join(first, "SHA256SUMS"), "utf8");
  assert.equal(readFileSync(join(second, "SHA256SUMS"), "utf8"), sums);
  const listed = sums.split("\n").flatMap((line) => line.split("  ")[1] ?? []);
  const files = readdirSync(first).filter((name) => !name.startsWith("SHA256SUMS"));
  assert.deepEqual(listed, files.sort());
  execFileSync("sha256sum", ["--check", "--quiet", "SHA256SUMS"], { cwd: first });
  const signature = readFileSync(join(first, "SHA256SUMS.sig"));
  assert.ok(verify(null, Buffer.from(sums), publicKey, signature));

  const { metadata } = JSON.parse(readFileSync(join(first, "sbom.cdx.json"), "utf8"));
  assert.equal(metadata.component.name, "kvcluster", "not the name of the clone's directory");

  const manifest = readFileSync(join(first, "install.yaml"), "utf8");
  assert.match(manifest, /image: registry\.test\/shop\/kvcluster\/operator:/);
  assert.doesNotMatch(manifest, /localhost\/kvcluster/);
  const packed = execFileSync("tar", ["-xzOf", join(first, "manifests.tar.gz")]).toString();
  assert.match(packed, /image: registry\.test\/shop\/kvcluster\/node:/);
  assert.doesNotMatch(packed, /localhost\/kvcluster/);
  const chart = listed.find((name) => name.startsWith("kvcluster-operator-")) ?? "";
  const inside = ["-xzOf", join(first, chart), "kvcluster-operator/values.yaml"];
  const values = execFileSync("tar", inside, { encoding: "utf8" });
  assert.match(values, /^ {2}repository: registry\.test\/shop\/kvcluster\/operator$/m);
  assert.match(values, /^ {2}repository: registry\.test\/shop\/kvcluster\/node$/m);
});

test("a real or signed release requires official Node.js builds", () => {
  for (const env of [{}, { DRY_RUN: "1", RELEASE_KEY: "key.pem" }]) {
    const options = { cwd: scripts, env, encoding: "utf8" } as const;
    const { status, stderr } = spawnSync(process.execPath, ["release.ts"], options);
    assert.equal(status, 1);
    assert.match(stderr, /^Set NODE_DIST/);
  }
});

test("the archive of each platform's image has the tag that the charts refer to", (t) => {
  const chosen = { TOOL: "echo", IMAGES: "operator", ARCH: "x64 arm64", TAG: "1" };
  const env = { ...process.env, ...chosen, ARCHIVES: makeDirectory(t) };
  const options = { cwd: scripts, env, encoding: "utf8" } as const;
  const output = execFileSync(process.execPath, ["images.ts"], options);
  for (const arch of ["x64", "arm64"]) {
    const archive = `image-operator-linux-${arch}.tar:localhost/kvcluster/operator:1`;
    assert.match(output, new RegExp(`^push .*operator:1-${arch} .*/${archive}$`, "m"));
  }
});

test("images carry the timestamp of the commit, not of the build", () => {
  const env = { ...process.env, TOOL: "echo", IMAGES: "operator" };
  const options = { cwd: scripts, env, encoding: "utf8" } as const;
  const seconds = execFileSync("git", ["log", "-1", "--format=%ct"], options).trim();
  const output = execFileSync(process.execPath, ["images.ts"], options);
  assert.match(output, new RegExp(`^build .*--timestamp=${seconds} `, "m"));
});
