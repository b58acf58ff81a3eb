/** `TLS=1 make run`, and back to plain HTTP with the same data. */
import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { makeDirectory } from "../../temporary-directory.test-kit.ts";
import { chooseClusterPorts, kv, type LocalRun, run } from "./launched.test-kit.ts";

test("a local cluster switches to TLS and back, and keeps its data", async () => {
  const directory = join(makeDirectory(), "data");
  const caFile = join(directory, "ca.pem");
  const ports = await chooseClusterPorts();
  const env = { ...ports, KV_DATA: directory, NODES: "1" };
  const plainAddress = `http://127.0.0.1:${ports["BALANCER_PORT"]}`;
  const secureAddress = plainAddress.replace("http:", "https:");
  const client = { env: { KV_TOKEN_FILE: join(directory, "token") } };
  const get = async (...flags: readonly string[]): Promise<string> => {
    const { stdout, stderr } = await kv([...flags, "get", "kept"], client);
    return stdout.toString() || stderr;
  };
  const clusterIs = async (local: LocalRun, scheme: RegExp): Promise<void> => {
    await local.isUp();
    assert.match(local.output, scheme);
  };

  const plain = run(env);
  await clusterIs(plain, /node-1 +http:.*plain HTTP, on this machine only/s);
  assert.equal((await kv(["--endpoints", plainAddress, "put", "kept", "yes"], client)).code, 0);
  await plain.interrupt();

  const secure = run({ ...env, TLS: "1" });
  await clusterIs(secure, /node-1 +https:.*Clients use TLS/s);
  assert.equal(await get("--endpoints", secureAddress, "--ca-file", caFile), "yes");
  assert.match(await get("--endpoints", secureAddress), /certificate/);
  const status = await kv(["--endpoints", secureAddress, "--ca-file", caFile, "status"], client);
  assert.match(status.stdout.toString(), /first certificate to expire: node-1, at 20/);
  await secure.interrupt();

  const again = run(env);
  await clusterIs(again, /node-1 +http:/);
  assert.equal(await get("--endpoints", plainAddress), "yes");
  assert.equal(existsSync(caFile), false);
  await again.interrupt();
});
