/** The S3 store against MinIO and Garage. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, test } from "node:test";
import { openStore } from "../../../node/src/backup/stores/open-store.ts";
import { fromCondaForge } from "../ecosystem/install.test-kit.ts";
import { type S3Program, startS3Server } from "../harness/s3-server.test-kit.ts";
import { testServer } from "./server-contract.test-kit.ts";
import { testVersions } from "./versions.test-kit.ts";

const minio: S3Program = ({ directory, port, credentials }) => ({
  command: [
    fromCondaForge("minio-server=2025.01.20.14.49.07", "minio"),
    ...["server", "--address", `127.0.0.1:${port}`, join(directory, "data")],
  ],
  env: {
    MINIO_ROOT_USER: credentials.AWS_ACCESS_KEY_ID,
    MINIO_ROOT_PASSWORD: credentials.AWS_SECRET_ACCESS_KEY,
    MINIO_SITE_REGION: "us-east-1",
    MINIO_BROWSER: "off",
    MINIO_UPDATE: "off",
  },
});

const garage: S3Program = ({ directory, port, credentials }) => {
  const { AWS_ACCESS_KEY_ID: id, AWS_SECRET_ACCESS_KEY: secret } = credentials;
  const binary = fromCondaForge("garage=2.2.0", "garage");
  const env = { GARAGE_CONFIG_FILE: join(directory, "garage.toml") };
  const config = `metadata_dir = "${directory}/meta"
    data_dir = "${directory}/data"
    replication_factor = 1
    rpc_bind_addr = "127.0.0.1:${port + 1}"
    rpc_public_addr = "127.0.0.1:${port + 1}"
    rpc_secret = "${secret}"
    s3_api = { s3_region = "us-east-1", api_bind_addr = "127.0.0.1:${port}" }`;
  writeFileSync(env.GARAGE_CONFIG_FILE, config);
  const run = (line: string): string =>
    `${execFileSync(binary, line.split(" "), { env, stdio: "pipe" })}`;
  const prepare = (): void => {
    run(`layout assign --zone a --capacity 1G ${run("node id --quiet").slice(0, 16)}`);
    run("layout apply --version 1");
    run(`key import --yes ${id} ${secret}`);
    run(`key allow --create-bucket ${id}`);
  };
  return { command: [binary, "server"], env, prepare };
};

const servers = {
  MinIO: await startS3Server({ program: minio }),
  Garage: await startS3Server({ program: garage }),
};
for (const [title, server] of Object.entries(servers)) {
  after(() => server.stop());
  testServer(title, server);
  test(`with the S3 server ${title}, using the wrong region gives an error that mentions a region`, async () => {
    await assert.rejects(openStore(server.url("a", { region: "eu-west-1" })).list(""), {
      code: "AuthorizationHeaderMalformed",
      message: /us-east-1|eu-west-1/,
    });
  });
}
testVersions("MinIO", servers.MinIO);
