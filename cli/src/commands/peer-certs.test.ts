import assert from "node:assert/strict";
import { createPrivateKey, X509Certificate } from "node:crypto";
import { copyFileSync, readdirSync, readFileSync, rmSync, statSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { makeDirectory } from "../../../tests/temporary-directory.test-kit.ts";
import { kv } from "../../testing/cli.ts";

const DAY_MS = 86_400_000;

function newDir(): string {
  return join(makeDirectory(), "certs");
}

function run(dir: string, ...args: string[]) {
  return kv(["peer-certs", "--dir", dir, ...args]);
}

function read(dir: string, file: string): string {
  return readFileSync(join(dir, file), "utf8");
}

function contentsOf(dir: string): Record<string, string> {
  return Object.fromEntries(readdirSync(dir).map((file) => [file, read(dir, file)]));
}

function assertIssued(dir: string, node: string, cluster: string): X509Certificate {
  const certificate = new X509Certificate(read(dir, `${node}.crt`));
  assert.equal(certificate.subjectAltName, `DNS:${node}, URI:kvcluster://${cluster}/${node}`);
  assert.ok(certificate.verify(new X509Certificate(read(dir, "ca.crt")).publicKey));
  assert.ok(certificate.checkPrivateKey(createPrivateKey(read(dir, `${node}.key`))));
  return certificate;
}

test("the first run creates a CA and a certificate for each node, with private keys", async () => {
  const dir = newDir();
  const { code, out } = await run(dir, "a", "b");
  assert.equal(code, 0);
  assert.match(out, /^Created the CA/);
  assert.doesNotMatch(out, /PRIVATE KEY/);
  for (const node of ["a", "b"]) assertIssued(dir, node, "default");
  for (const key of ["ca.key", "a.key", "b.key"]) {
    assert.equal(statSync(join(dir, key)).mode & 0o777, 0o600, key);
  }
  assert.equal(statSync(dir).mode & 0o777, 0o700);
});

test("a node that is added later gets the same CA and cluster name", async () => {
  const dir = newDir();
  await run(dir, "--cluster", "shop", "a");
  const before = contentsOf(dir);
  const { out } = await run(dir, "b", "--json");
  assert.partialDeepStrictEqual(JSON.parse(out), { cluster: "shop", isNewCa: false });
  assertIssued(dir, "b", "shop");
  assert.partialDeepStrictEqual(contentsOf(dir), before);
});

test("kv peer-certs --renew replaces a node's certificate but not its key, and the new one never outlives the CA", async () => {
  const dir = newDir();
  await run(dir, "a", "--ttl", "2d");
  const first = assertIssued(dir, "a", "default");
  assert.equal(
    Math.round((+first.validToDate - +first.validFromDate) / DAY_MS),
    3,
    "from a day ago",
  );
  const { "a.crt": _, ...others } = contentsOf(dir);
  assert.equal((await run(dir, "a", "--renew", "--ttl", "9000d")).code, 0);
  const ca = new X509Certificate(read(dir, "ca.crt"));
  assert.deepEqual(assertIssued(dir, "a", "default").validToDate, ca.validToDate);
  assert.partialDeepStrictEqual(contentsOf(dir), others);
});

test("kv peer-certs changes no file if its arguments are invalid", async () => {
  const dir = newDir();
  await run(dir, "a");
  const before = contentsOf(dir);
  const mistakes: readonly (readonly [readonly string[], RegExp])[] = [
    [["b", "a"], /a\.crt already exists.*--renew/],
    [["b", "--renew"], /b\.key is missing/],
    [["ca", "--renew"], /other than "ca"/],
    [["../b"], /DNS label/],
    [["b", "--cluster", "other"], /belongs to the cluster "default"/],
    [["b", "--cluster", "a,O=b"], /--cluster must be a DNS label/],
    [["b", "--ttl", "soon"], /--ttl/],
  ];
  for (const [args, message] of mistakes) {
    const { code, err } = await run(dir, ...args);
    assert.equal(code, 2, err);
    assert.match(err, message);
    assert.deepEqual(contentsOf(dir), before);
  }
});

test("a CA that can't be used is reported and never replaced", async () => {
  const damages: readonly (readonly [(dir: string) => void, RegExp])[] = [
    [(dir) => rmSync(join(dir, "ca.key")), /incomplete: restore .*ca\.key/],
    [(dir) => rmSync(join(dir, "ca.crt")), /incomplete: restore .*ca\.crt/],
    [(dir) => copyFileSync(join(dir, "a.key"), join(dir, "ca.key")), /isn't the key of/],
    [(dir) => copyFileSync(join(dir, "a.crt"), join(dir, "ca.crt")), /wasn't created by/],
  ];
  for (const [damage, message] of damages) {
    const dir = newDir();
    await run(dir, "a");
    damage(dir);
    const before = contentsOf(dir);
    const { code, err } = await run(dir, "b");
    assert.equal(code, 1, err);
    assert.match(err, message);
    assert.deepEqual(contentsOf(dir), before);
  }
});

test("an expired CA issues nothing", async (t) => {
  const dir = newDir();
  await run(dir, "a");
  t.mock.timers.enable({ apis: ["Date"], now: Date.now() + 3_651 * DAY_MS });
  assert.match((await run(dir, "b")).err, /ca\.crt has expired/);
});
