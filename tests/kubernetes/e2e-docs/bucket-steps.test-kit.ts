/** Test steps for the docs page on buckets: a versioned bucket's archive, and an attack on it. */
import { dirname } from "node:path";
import { walk } from "../../../node/src/archive/index.ts";
import { openStore } from "../../../node/src/backup/stores/open-store.ts";
import { fromCondaForge } from "../../integration/ecosystem/install.test-kit.ts";
import { startS3Server } from "../../integration/harness/s3-server.test-kit.ts";
import { enableVersioning, nextSecond } from "../../integration/s3/versions.test-kit.ts";
import type { Terminal } from "./terminal.test-kit.ts";
import type { Workspace } from "./workspace.test-kit.ts";

interface Context {
  readonly workspace: Workspace;
  readonly terminal: Terminal;
}

/** The file that holds the URL of the bucket's root. */
const URL_FILE = ".bucket-url";

export async function archiveToVersionedBucket({ workspace, terminal }: Context): Promise<void> {
  const server = await startS3Server();
  workspace.cleanups.push(() => server.stop());
  workspace.write(URL_FILE, server.url(""));
  workspace.placeholders.set("my-backups", server.bucket);
  workspace.placeholders.set("other-backups", `${server.bucket}/copy`);
  await enableVersioning(server);
  const remotes = ["SOURCE", "TARGET"].flatMap((remote) =>
    Object.entries({
      TYPE: "s3",
      PROVIDER: "Other",
      ENV_AUTH: true,
      ENDPOINT: server.endpoint,
    }).map(([name, value]) => `RCLONE_CONFIG_${remote}_${name}=${value}`),
  );
  const env = { ...server.credentials, AWS_ENDPOINT_URL: server.endpoint, NODES: "1" };
  const variables = Object.entries(env).map(([name, value]) => `${name}=${value}`);
  const path = `PATH=$PATH:${dirname(fromCondaForge("rclone=1.73.3", "rclone"))}`;
  await terminal.run(`export ${[...variables, ...remotes, path].join(" ")}`);
  const archiving = { ...env, ARCHIVE: `s3://${server.bucket}/store` };
  await workspace.serve("make run", /Ctrl-C stops everything/, archiving);
  await workspace.stopServers();
  await terminal.run("cp .data/secrets/recovery-key.txt . && rm -r .data");
  await nextSecond();
}

export async function deleteArchive({ workspace }: Context): Promise<void> {
  const store = openStore(workspace.read(URL_FILE));
  await nextSecond();
  workspace.placeholders.set(
    "2026-05-04T14:02:11.000Z",
    `${new Date().toISOString().slice(0, 19)}Z`,
  );
  for await (const { path } of walk(store, "store")) await store.delete(path);
}
