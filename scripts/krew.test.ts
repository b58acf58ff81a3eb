import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { createHash } from "node:crypto";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { parse } from "yaml";
import { makeDirectory } from "../tests/temporary-directory.test-kit.ts";
import { krewManifest, packPlugin } from "./krew.ts";

test("the krew manifest lists kubectl-kv for each platform, and the archives are reproducible", (t) => {
  const directory = makeDirectory(t);
  const executable = join(directory, "kv-linux-x64");
  writeFileSync(executable, "#!/bin/sh\necho kv\n");
  const archive = packPlugin(executable, "linux-x64");
  const bytes = readFileSync(archive.path);
  packPlugin(executable, "linux-x64");
  assert.ok(readFileSync(archive.path).equals(bytes));
  execFileSync("tar", ["-xzf", archive.path, "-C", directory]);
  assert.equal(execFileSync(join(directory, "kubectl-kv")).toString(), "kv\n");
  assert.match(readFileSync(join(directory, "LICENSE"), "utf8"), /Apache/);

  const url = "https://releases.test/0.1.0";
  const { metadata, spec } = parse(krewManifest([archive], { version: "0.1.0", url }));
  assert.deepEqual([metadata.name, spec.version], ["kv", "v0.1.0"]);
  assert.deepEqual(spec.platforms, [
    {
      selector: { matchLabels: { os: "linux", arch: "amd64" } },
      uri: `${url}/kubectl-kv-linux-x64.tar.gz`,
      sha256: createHash("sha256").update(bytes).digest("hex"),
      bin: "kubectl-kv",
    },
  ]);
});
