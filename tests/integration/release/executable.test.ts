/** Tests `kv` as a single executable. Downloads Node from npm unless this one can be embedded. */
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { before, test } from "node:test";
import { promisify } from "node:util";
import { HOST_PLATFORM } from "../../../scripts/node-runtime.js";
import { makeExecutable } from "../../../scripts/packages.ts";
import { makeDirectory } from "../../temporary-directory.test-kit.ts";
import { DEADLINE, onCluster } from "../harness/cluster.test-kit.ts";

const directory = makeDirectory();

let executable = "";
before(async () => {
  executable = await makeExecutable(HOST_PLATFORM, directory, null);
});

test(
  "the executable works without Node or any other files",
  DEADLINE,
  onCluster(
    async (cluster) => {
      const tokenFile = join(directory, "token");
      const token = cluster.token("user");
      writeFileSync(tokenFile, token, { mode: 0o600 });
      const endpoints = cluster.nodes.map((node) => node.clientAddress).join();
      const env = { KV_ENDPOINTS: endpoints, KV_TOKEN_FILE: tokenFile };
      const kv = (...args: string[]) => promisify(execFile)(executable, args, { env });
      await kv("put", "app/color", "green");
      assert.equal((await kv("get", "app/color")).stdout, "green");
    },
    { nodes: 1 },
  ),
);

test("the build of the executable is reproducible", async () => {
  const second = await makeExecutable(HOST_PLATFORM, join(directory, "second"), null);
  assert.ok(readFileSync(second).equals(readFileSync(executable)));
});
