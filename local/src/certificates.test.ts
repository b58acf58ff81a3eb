/** Tests how the certificates of a local cluster's nodes are reused across starts. */
import assert from "node:assert/strict";
import { X509Certificate } from "node:crypto";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { makeDirectory } from "../../tests/temporary-directory.test-kit.ts";
import { peerCertificateFiles, renewPeerCertificates } from "./certificates.ts";

const DAY_MS = 86_400_000;

test("certificates are kept, unless the clock was ahead when they were made", async (t) => {
  const directory = makeDirectory(t);
  const secrets = {
    peerCa: join(directory, "ca.pem"),
    peerCertificates: join(directory, "peers"),
  };
  const files = peerCertificateFiles(secrets, "node-1");
  const start = async (): Promise<readonly string[]> => {
    await renewPeerCertificates(secrets, ["node-1"]);
    return [files.certificate, files.ca].map((path) => readFileSync(path, "utf8"));
  };
  t.mock.timers.enable({ apis: ["Date"], now: Date.now() + 10 * DAY_MS });
  const first = await start();
  assert.deepEqual(await start(), first);
  t.mock.timers.reset();
  const second = await start();
  for (const text of second) assert.ok(new X509Certificate(text).validFromDate < new Date());
  assert.deepEqual(await start(), second);
});
