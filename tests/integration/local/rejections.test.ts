/** Tests that the launcher clearly reports why it can't start, and changes nothing in that case. */
import assert from "node:assert/strict";
import {
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { makeDirectory } from "../../temporary-directory.test-kit.ts";
import {
  chooseClusterPorts,
  closeServer,
  type Environment,
  listen,
  run,
} from "./launched.test-kit.ts";

async function rejectedWith(env: Environment): Promise<string> {
  const started = run({ ...(await chooseClusterPorts()), ...env });
  assert.equal(await started.ended(), 1, started.output);
  return started.output;
}

test("the error for a port in use names its purpose and the variable that changes it", async () => {
  const ports = await chooseClusterPorts();
  const taken = Number(ports["PEER_PORT_BASE"]) + 2;
  const server = await listen(taken);
  try {
    const output = await rejectedWith({ ...ports, KV_DATA: join(makeDirectory(), "data") });
    const message = `port ${taken}, the peer port of node-2, is in use; set PEER_PORT_BASE to`;
    assert.ok(output.includes(message), output);
  } finally {
    await closeServer(server);
  }
});

test("a port that is configured for two purposes is reported before anything starts", async () => {
  const output = await rejectedWith({
    KV_DATA: join(makeDirectory(), "data"),
    HTTP_PORT_BASE: "21000",
    PEER_PORT_BASE: "21001",
  });
  assert.match(output, /port 21002 would be both .*PEER_PORT_BASE.* and .*HTTP_PORT_BASE/);
});

test("a data directory with unrelated files is rejected and left unchanged", async () => {
  const directory = makeDirectory();
  writeFileSync(join(directory, "thesis.tex"), "precious");
  const output = await rejectedWith({ KV_DATA: directory });
  assert.match(output, /is not the data directory of a local cluster: it holds thesis.tex/);
  assert.deepEqual(readdirSync(directory), ["thesis.tex"]);
});

test("a local cluster doesn't start if its data directory has node directories but no cluster.json", async () => {
  const directory = makeDirectory();
  mkdirSync(join(directory, "node-1/data"), { recursive: true });
  assert.match(
    await rejectedWith({ KV_DATA: directory }),
    /holds node-1 but no cluster.json: it is half-written or damaged/,
  );
});

test("the launcher reports a damaged or too new cluster record, and a missing secret", async () => {
  const directory = makeDirectory();
  const record = {
    format: "kvcluster.io/local-cluster",
    version: 1,
    createdAt: "2026-01-01T00:00:00Z",
    clusterId: null,
    nodes: 3,
    peerPortBase: 5100,
    restoreFile: null,
  };
  const write = (text: string): void => writeFileSync(join(directory, "cluster.json"), text);
  write('{"format": "kvcl');
  assert.match(
    await rejectedWith({ KV_DATA: directory }),
    /cluster.json cannot be read: it is not JSON/,
  );
  write(JSON.stringify({ ...record, version: 2 }));
  assert.match(await rejectedWith({ KV_DATA: directory }), /unsupported version 2 \(expected 1\)/);
  write(JSON.stringify(record));
  const output = await rejectedWith({ KV_DATA: directory });
  assert.match(
    output,
    /key-ring.json is missing: without it the stored values cannot be decrypted/,
  );
  assert.match(output, /jwt-secret is missing/);
  assert.equal(existsSync(join(directory, "secrets")), false, "no new secret is made in its place");
});

test("a data directory that is a file is reported", async () => {
  const file = join(makeDirectory(), "data");
  writeFileSync(file, "");
  assert.match(
    await rejectedWith({ KV_DATA: file }),
    /the data directory .* cannot be used: .*EEXIST/,
  );
});

test("the launcher names each environment variable whose value is out of range", async () => {
  const KV_DATA = join(makeDirectory(), "data");
  assert.match(
    await rejectedWith({ KV_DATA, NODES: "0" }),
    /NODES must be .* from 1 to 9, not "0"/,
  );
  assert.match(await rejectedWith({ KV_DATA, NODES: "three" }), /NODES must be/);
  assert.match(await rejectedWith({ KV_DATA, SHARDS: "11" }), /SHARDS must be .* from 1 to 10/);
  assert.match(await rejectedWith({ KV_DATA, BALANCER_PORT: "70000" }), /BALANCER_PORT must be/);
  assert.equal(existsSync(KV_DATA), false);
});

test("if a local cluster's first start was interrupted, the next start finishes the setup and keeps the secrets", async () => {
  const directory = join(makeDirectory(), "data");
  mkdirSync(join(directory, "secrets"), { recursive: true });
  const secret = "a-secret-that-an-earlier-start-made-and-kept\n";
  writeFileSync(join(directory, "secrets/jwt-secret"), secret, { mode: 0o600 });
  const started = run({ ...(await chooseClusterPorts()), KV_DATA: directory, NODES: "1" });
  await started.isUp();
  assert.match(started.output, /has secrets but no cluster yet; the new cluster uses them/);
  assert.equal(readFileSync(join(directory, "secrets/jwt-secret"), "utf8"), secret);

  const second = run({ ...(await chooseClusterPorts()), KV_DATA: directory, NODES: "1" });
  assert.equal(await second.ended(), 1);
  const holder = `a local cluster is already running in ${directory} (process ${started.child.pid}`;
  assert.ok(second.output.includes(holder), second.output);
  assert.equal(started.hasEnded, false, "the first goes on");

  assert.equal(await started.interrupt(), 0, started.output);
  for (const name of ["jwt-secret", "peer-secret", "key-ring.json"]) {
    assert.equal(statSync(join(directory, "secrets", name)).mode & 0o777, 0o600, name);
  }
  assert.equal(statSync(join(directory, "token")).mode & 0o777, 0o600);
  assert.equal(statSync(join(directory, "secrets")).mode & 0o777, 0o700);
});

test("a node that does not start is reported with the end of its log", async () => {
  const KV_DATA = join(makeDirectory(), "data");
  const ports = await chooseClusterPorts();
  const started = run({ ...ports, KV_DATA, NODES: "1" });
  await started.isUp();
  assert.equal(await started.interrupt(), 0, started.output);
  const ring = join(KV_DATA, "secrets/key-ring.json");
  writeFileSync(ring, "{}", { mode: 0o600 });
  const output = await rejectedWith({ ...ports, KV_DATA });
  assert.match(output, /node-1 did not start \(exit code 2\)/);
  assert.match(output, /last lines of .*node-1.log:\n[\s\S]*key-ring.json/);
});

test("a restart with different peer ports is rejected, and the error names the right ones", async () => {
  const KV_DATA = join(makeDirectory(), "data");
  const ports = await chooseClusterPorts();
  const started = run({ ...ports, KV_DATA, NODES: "1" });
  await started.isUp();
  await started.interrupt();
  const others = { ...ports, PEER_PORT_BASE: String(Number(ports["PEER_PORT_BASE"]) + 20) };
  const output = await rejectedWith({
    ...others,
    METRICS_PORT_BASE: ports["PEER_PORT_BASE"] ?? "",
    KV_DATA,
  });
  const message = `Set PEER_PORT_BASE=${ports["PEER_PORT_BASE"]}, or use another KV_DATA`;
  assert.ok(output.includes(message), output);
  rmSync(KV_DATA, { recursive: true });
});
