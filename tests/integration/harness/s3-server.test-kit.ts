/** A real S3 server from conda-forge, with one bucket, behind a proxy that injects faults. */
import { spawn } from "node:child_process";
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { globSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { CreateBucketCommand, PutObjectCommand, S3Client } from "@aws-sdk/client-s3";
import { createCa, issueCertificate, validForDays } from "@kvcluster/certificates";
import { fromCondaForge } from "../ecosystem/install.test-kit.ts";
import { eventually } from "./polling.test-kit.ts";
import { choosePorts } from "./ports.test-kit.ts";
import { S3Proxy } from "./s3-proxy.test-kit.ts";

export type S3Credentials = Readonly<Record<"AWS_ACCESS_KEY_ID" | "AWS_SECRET_ACCESS_KEY", string>>;

export interface S3Server {
  /** The endpoint of the fault-injecting proxy. */
  readonly endpoint: string;
  /** The server's direct endpoint. Benchmarks use it to avoid the CPU cost of the proxy. */
  readonly directEndpoint: string;
  readonly bucket: string;
  /** The credentials, usable as environment variables or as the data of a Secret. */
  readonly credentials: S3Credentials;
  readonly credentialsDirectory: string;
  /** The path of the CA certificate. The file exists only with `tls`. */
  readonly caFile: string;
  readonly proxy: S3Proxy;
  /** Returns a complete archive URL. A parameter that is null is left out. */
  url(prefix: string, parameters?: Record<string, string | null>): string;
  stop(): Promise<void>;
}

/** How to run a server in `directory`. It serves S3 on `port`, and may use the next seven. */
export type S3Program = (setup: {
  directory: string;
  port: number;
  credentials: S3Credentials;
}) => {
  readonly command: readonly [string, ...string[]];
  readonly env?: Record<string, string>;
  /** A setup step, which is retried until it succeeds. */
  readonly prepare?: () => void;
};

export interface S3ServerOptions {
  /** The address that the proxy listens on. The server itself stays on 127.0.0.1. */
  readonly host?: string;
  readonly tls?: boolean;
  readonly program?: S3Program;
}

const BUCKET = "backups";

const seaweedFs: S3Program = ({ directory, port, credentials }) => ({
  env: { ...credentials, WEED_MASTER_VOLUME_GROWTH_COPY_1: "1" },
  command: [
    fromCondaForge("seaweedfs=4.18", "weed"),
    ...[
      "-logtostderr",
      "server",
      "-s3",
      `-dir=${directory}`,
      "-ip=127.0.0.1",
      "-ip.bind=127.0.0.1",
    ],
    ...["-master.telemetry=false", "-s3.port.iceberg=0", "-volume.minFreeSpace=0"],
    ...["-master.volumeSizeLimitMB=1024", "-volume.max=100"],
    ...["-master.electionTimeout=500ms"],
    ...["s3", "filer"].map((part) => `-${part}.localSocket=${directory}/${part}.sock`),
    ...["s3", "master", "volume", "filer"].flatMap((part, at) => [
      `-${part}.port=${port + 2 * at}`,
      `-${part}.port.grpc=${port + 2 * at + 1}`,
    ]),
  ],
});

export async function startS3Server(options: S3ServerOptions = {}): Promise<S3Server> {
  const { host = "127.0.0.1", tls = false, program = seaweedFs } = options;
  const directory = mkdtempSync(join(tmpdir(), "kv-s3-"));
  const credentials = {
    // Garage accepts access key IDs only in this format.
    AWS_ACCESS_KEY_ID: `GK${randomBytes(12).toString("hex")}`,
    AWS_SECRET_ACCESS_KEY: randomBytes(32).toString("hex"),
  };
  for (const [name, text] of Object.entries(credentials))
    writeFileSync(join(directory, name), text);
  const port = await choosePorts(8);
  const stopProgram = await launch(program, { directory, port, credentials });
  const caFile = join(directory, "ca.pem");
  const ca = tls ? await createCa("S3", validForDays(1)) : undefined;
  if (ca !== undefined) writeFileSync(caFile, ca.cert);
  const pair = ca && (await issueCertificate(ca, [host], validForDays(1)));
  const proxy = await S3Proxy.start(port, host, pair);
  const access = { endpoint: proxy.endpoint, credentialsDirectory: directory };
  return {
    ...access,
    directEndpoint: `http://127.0.0.1:${port}`,
    bucket: BUCKET,
    credentials,
    caFile,
    proxy,
    url(prefix, parameters = {}) {
      const all = Object.entries({ ...access, caFile: tls ? caFile : null, ...parameters });
      const given = all.filter((entry): entry is [string, string] => entry[1] !== null);
      return `s3://${BUCKET}/${prefix}?${new URLSearchParams(given)}`;
    },
    async stop() {
      proxy.close();
      await stopProgram();
    },
  };
}

/** Starts the S3 server. Returns a function that stops it and removes its directory. */
async function launch(
  program: S3Program,
  setup: Parameters<S3Program>[0],
): Promise<() => Promise<void>> {
  const { command, env, prepare } = program(setup);
  const child = spawn(command[0], command.slice(1), {
    cwd: setup.directory,
    env: { PATH: process.env["PATH"], HOME: setup.directory, ...env },
    stdio: ["ignore", "ignore", "pipe"],
  });
  let log = "";
  child.stderr.on("data", (chunk) => {
    log = `${log}${chunk}`.slice(-4000);
  });
  const exited = once(child, "exit");
  const kill = (): void => {
    child.kill("SIGKILL");
    rmSync(setup.directory, { recursive: true, force: true, maxRetries: 5 });
    // Remove SeaweedFS's Unix sockets from /tmp. It has no option to put them elsewhere.
    const sockets = `/tmp/seaweedfs-*-grpc-{${setup.port}..${setup.port + 7}}.sock`;
    for (const socket of globSync(sockets)) rmSync(socket, { force: true });
  };
  process.once("exit", kill);
  try {
    await eventually("the S3 server is set up", () => prepare?.());
    await createBucket(setup.port, setup.credentials);
  } catch (cause) {
    kill();
    throw new Error(`${command[0]} didn't start:\n${log}`, { cause });
  }
  return async () => {
    process.off("exit", kill);
    kill();
    await exited;
  };
}

async function createBucket(port: number, keys: S3Credentials): Promise<void> {
  const client = new S3Client({
    endpoint: `http://127.0.0.1:${port}`,
    region: "us-east-1",
    credentials: {
      accessKeyId: keys.AWS_ACCESS_KEY_ID,
      secretAccessKey: keys.AWS_SECRET_ACCESS_KEY,
    },
    maxAttempts: 1,
    requestHandler: { socketTimeout: 1500 },
  });
  const create = (): Promise<unknown> =>
    client
      .send(new CreateBucketCommand({ Bucket: BUCKET }))
      .catch((error) => /^BucketAlready/.test(error.name) || Promise.reject(error));
  await eventually("the bucket exists", create, { everyMs: 200 });
  const put = new PutObjectCommand({ Bucket: BUCKET, Key: "ready", Body: "ready" });
  // A new SeaweedFS accepts one object, then none for 15 s (findings/seaweedfs-warm-up.sh).
  await eventually("the bucket accepts objects", () => client.send(put));
  await eventually("the bucket accepts more objects", () => client.send(put));
  client.destroy();
}

// Exit explicitly on a signal, so that the exit handlers run.
for (const signal of ["SIGINT", "SIGTERM"]) process.once(signal, () => process.exit(1));
