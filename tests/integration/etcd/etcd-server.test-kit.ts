/** A real etcd, for tests that copy from one or compare with one. */
import assert from "node:assert/strict";
import { execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { eventually } from "../harness/polling.test-kit.ts";
import { choosePort } from "../harness/ports.test-kit.ts";

const run = promisify(execFile);

export interface Etcd {
  readonly url: string;
  ctl(...args: readonly string[]): Promise<string>;
}

export async function startEtcd(t: { after(stop: () => Promise<void>): void }): Promise<Etcd> {
  const directory = mkdtempSync(join(tmpdir(), "kvcluster-etcd-"));
  const [url, peers] = [await choosePort(), await choosePort()].map(
    (at) => `http://127.0.0.1:${at}`,
  );
  assert.ok(url !== undefined && peers !== undefined);
  const flags = {
    "data-dir": directory,
    "listen-client-urls": url,
    "advertise-client-urls": url,
    "listen-peer-urls": peers,
    "initial-advertise-peer-urls": peers,
    "initial-cluster": `default=${peers}`,
    "log-level": "panic",
  };
  const etcd = spawn(
    "etcd",
    Object.entries(flags).map(([name, value]) => `--${name}=${value}`),
    { stdio: "inherit" },
  );
  t.after(async () => {
    etcd.kill();
    await once(etcd, "exit");
    rmSync(directory, { recursive: true });
  });
  const ctl = async (...args: readonly string[]): Promise<string> => {
    const env = { PATH: process.env["PATH"], ETCDCTL_ENDPOINTS: url };
    return (await run("etcdctl", args, { env, maxBuffer: 2 ** 28 })).stdout.trim();
  };
  await eventually("etcd responds", () => ctl("endpoint", "health"));
  return { url, ctl };
}
