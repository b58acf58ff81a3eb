/**
 * Installs the client and `kv` from the files of `make release`, and uses them with a node.
 * tests/kubernetes/e2e-full/release.test.ts installs the files that are for Kubernetes.
 */
import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { readFileSync, realpathSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { before, test } from "node:test";
import { parse } from "yaml";
import { HOST_PLATFORM } from "../../../scripts/node-runtime.js";
import { makeDirectory } from "../../temporary-directory.test-kit.ts";
import { DEADLINE, onCluster } from "../harness/cluster.test-kit.ts";
import { DownloadedRelease } from "./downloaded.test-kit.ts";

const manifest = join(import.meta.dirname, "../../../package.json");
const { version } = JSON.parse(readFileSync(manifest, "utf8"));
const directory = realpathSync(makeDirectory());

/** Node's permission model keeps the programs from reading anything but the release's files. */
const confined = {
  NODE_OPTIONS: [
    `--permission --allow-fs-read=${directory} --no-warnings`,
    process.allowedNodeEnvironmentFlags.has("--allow-net") ? "--allow-net" : "",
  ].join(" "),
};

const PROGRAM = `import { KVStoreClient } from "@kvcluster/client";
const { KV_ENDPOINTS: endpoints, KV_TOKEN: token } = process.env;
const store = new KVStoreClient({ endpoints, auth: { token } });
await store.put("app/colour", "green");
await store.close();`;

let release: DownloadedRelease;
before(async () => {
  release = await DownloadedRelease.make(directory);
});

test(
  "the npm packages, the executable and the plugin work without the clone",
  DEADLINE,
  onCluster(
    async (cluster) => {
      writeFileSync(join(directory, "package.json"), '{"type":"module"}');
      writeFileSync(join(directory, "program.js"), PROGRAM);
      release.env["npm_config_offline"] = "true";
      await release.follow("The client and `kv`");
      await release.run(`tar -xzf kubectl-kv-${HOST_PLATFORM}.tar.gz`);
      const endpoints = cluster.nodes.map((node) => node.clientAddress).join();
      const env = { ...confined, KV_ENDPOINTS: endpoints, KV_TOKEN: cluster.token("user") };
      await assert.rejects(release.run(`node -p 'fs.readFileSync("${manifest}")'`, env), /DENIED/);
      await release.run("node program.js", env);
      for (const kv of ["node_modules/.bin/kv", `./kv-${HOST_PLATFORM}`]) {
        assert.equal(await release.run(`${kv} get app/colour`, env), "green");
        assert.equal(await release.run(`${kv} --version`, env), `${version}\n`);
      }
      assert.match(await release.run("./kubectl-kv --help", env), /kubectl kv/);
    },
    { nodes: 1 },
  ),
);

test("the krew manifest has the version, and the checksum of the plugin's archive", () => {
  const { spec } = parse(readFileSync(join(directory, "kv.yaml"), "utf8"));
  assert.equal(spec.version, `v${version}`);
  const [{ uri, sha256 }] = spec.platforms;
  const archive = readFileSync(join(directory, uri));
  assert.equal(createHash("sha256").update(archive).digest("hex"), sha256);
});

test("without a registry, the chart refers to the names in the image archives", async () => {
  const file = `kvcluster-operator-${version}.tgz`;
  const values = parse(await release.run(`tar -xzOf ${file} kvcluster-operator/values.yaml`));
  assert.equal(values.image.repository, "localhost/kvcluster/operator");
  assert.equal(values.nodeImage.repository, "localhost/kvcluster/node");
});
