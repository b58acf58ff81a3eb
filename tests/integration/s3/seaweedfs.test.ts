/** The S3 store against SeaweedFS over TLS, with faults between them. */
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { createServer } from "node:http";
import { connect } from "node:net";
import { join } from "node:path";
import { after, afterEach, test } from "node:test";
import { promisify } from "node:util";
import { openStore } from "../../../node/src/backup/stores/open-store.ts";
import { bundleFiles, forNode } from "../../../scripts/bundle.ts";
import { moment, scenario } from "../archive/archive.test-kit.ts";
import { choosePort } from "../harness/ports.test-kit.ts";
import { startS3Server } from "../harness/s3-server.test-kit.ts";
import { testServer } from "./server-contract.test-kit.ts";
import { testVersions } from "./versions.test-kit.ts";

const BYTES = Buffer.from("some bytes");
const server = await startS3Server({ tls: true });
const { proxy } = server;
const store = openStore(server.url("faults"));
await store.put("a", BYTES);
after(() => server.stop());
afterEach(() => {
  proxy.fault = null;
});

testServer("SeaweedFS", server);

for (const [fault, code] of [
  ["down", "ECONNRESET"],
  ["lost-response", "ECONNRESET"],
  ["truncated-body", "ECONNRESET"],
  ["5xx", "ServiceUnavailable"],
] as const) {
  test(`${fault}: an S3 call is tried three times, and always fails with the same message`, async () => {
    let count = 0;
    proxy.fault = () => (count++ % 2 === 0 ? fault : null);
    assert.deepEqual(await store.get("a"), BYTES);
    assert.equal((await store.list("")).objects.length, 1);
    await store.put("a", BYTES);
    proxy.fault = fault;
    const before = proxy.requests.get;
    const { message } = await store.get("b").catch((error) => error);
    assert.equal(proxy.requests.get - before, 3);
    await assert.rejects(store.get("a"), { name: "ArchiveError", code, message });
  });
}

test("S3 calls time out if the server doesn't respond or the body stalls", async () => {
  const impatient = openStore(server.url("faults"), { idleMsMax: 200 });
  for (const fault of ["silent", "stalled-body"] as const) {
    proxy.fault = fault;
    await assert.rejects(impatient.get("a"), { code: "ETIMEDOUT" });
    await assert.rejects(impatient.list(""), { code: "ETIMEDOUT" });
  }
});

test("a denied S3 delete and an unknown CA are reported with distinct error codes", async () => {
  proxy.fault = "denied-deletes";
  await assert.rejects(store.delete("a"), { code: "AccessDenied" });
  const untrusting = openStore(server.url("faults", { caFile: null }));
  await assert.rejects(untrusting.get("a"), { code: "UNABLE_TO_VERIFY_LEAF_SIGNATURE" });
});

scenario("a node's S3 archive restores to a time during a full backup", async (archive) => {
  archive.url = server.url("during");
  const site = await archive.start();
  proxy.fault = (call, url) => (call === "put" && url.includes("/parts/") ? "lost-response" : null);
  await site.client.admin.startFullBackup();
  await site.save("during");
  const time = await moment();
  await site.save("after");
  proxy.fault = null;
  await site.until("it ends", ({ fullBackups }) => fullBackups.length === 2);
  assert.deepEqual(await archive.dump(time), { during: "" });
});

test("the bundled code loads the AWS SDK lazily, uses the AWS_* variables, and leaves no socket or timer open", async () => {
  const cwd = join(server.credentialsDirectory, "bundle");
  await bundleFiles(["node/src/backup/stores/open-store.ts"], cwd, forNode);
  assert.ok(!readFileSync(join(cwd, "open-store.js"), "utf8").includes("@aws-sdk"));
  const script = `const { openStore } = await import("./open-store.js");
    const bytes = await openStore("s3://${server.bucket}/faults?caFile=../ca.pem").get("a");
    const active = process.getActiveResourcesInfo().filter((name) => /TCP|Timeout/.test(name));
    console.log(String(bytes), active);`;
  const env = { ...server.credentials, AWS_ENDPOINT_URL: server.endpoint };
  const output = await promisify(execFile)(process.execPath, ["-e", script], { cwd, env });
  assert.deepEqual({ ...output }, { stdout: `${BYTES} []\n`, stderr: "" });
});

test("a server with a private CA is reached through a proxy's tunnel", async (t) => {
  let tunnels = 0;
  const forwarder = createServer().on("connect", (_, socket) => {
    tunnels += 1;
    const upstream = connect(Number(new URL(server.endpoint).port), "127.0.0.1");
    socket.write("HTTP/1.1 200 OK\r\n\r\n");
    socket.pipe(upstream).pipe(socket);
    t.after(() => void [socket.destroy(), upstream.destroy()]);
  });
  const port = await choosePort();
  await once(forwarder.listen(port, "127.0.0.1"), "listening");
  t.after(() => forwarder.close());
  t.mock.property(process, "env", { HTTPS_PROXY: `http://127.0.0.1:${port}` });
  const tunneled = openStore(server.url("faults"));
  await tunneled.put("a", BYTES);
  assert.deepEqual(await tunneled.get("a"), BYTES);
  assert.ok(tunnels > 0);
});

testVersions("SeaweedFS", server);

test("an S3 listing that ends early is an error if the credentials may not list object versions", async () => {
  proxy.fault = (_, url) => (url.includes("versions=") ? "denied" : null);
  const limited = openStore(server.url("markers"));
  await limited.put("full/99", BYTES);
  await assert.rejects(limited.list("full"), { code: "ARCHIVE_LISTING_INCOMPLETE" });
});
