/** What the S3 store must do with every real server. */
import assert from "node:assert/strict";
import { cpSync, mkdtempSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { openStore } from "../../../node/src/backup/stores/open-store.ts";
import { testStoreContract } from "../../../node/testing/archive/store-contract.ts";
import type { S3Server } from "../harness/s3-server.test-kit.ts";

export function testServer(title: string, server: S3Server): void {
  testStoreContract(title, () => openStore(server.url(`nested/${crypto.randomUUID()}`)), 510);

  test(`with the S3 server ${title}, a missing bucket is an error, not an empty archive`, async () => {
    const store = openStore(server.url("a").replace(server.bucket, "missing"));
    await assert.rejects(store.list(""), { code: "NoSuchBucket" });
    await assert.rejects(store.get("a"), { code: "NoSuchBucket" });
  });

  test(`${title}: an upload that is damaged in transit replaces nothing`, async () => {
    const store = openStore(server.url("damaged"));
    await store.put("a", Buffer.from("old"));
    server.proxy.fault = "corrupt-upload";
    const put = store.put("a", Buffer.from("new")).finally(() => {
      server.proxy.fault = null;
    });
    await assert.rejects(put, { code: /^(BadDigest|InvalidDigest|InvalidRequest)$/ });
    assert.equal(String(await store.get("a")), "old");
  });

  test(`with the S3 server ${title}, wrong credentials cause an error, and work once their files are corrected`, async () => {
    const credentialsDirectory = mkdtempSync(join(server.credentialsDirectory, ".other-"));
    const store = openStore(server.url("a", { credentialsDirectory }));
    await assert.rejects(store.get("a"), { code: "ENOENT", message: /AWS_ACCESS_KEY_ID/ });
    const [id, secret] = ["AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY"] as const;
    cpSync(join(server.credentialsDirectory, id), join(credentialsDirectory, id));
    writeFileSync(join(credentialsDirectory, secret), "wrong");
    await assert.rejects(store.get("a"), { code: /^(SignatureDoesNotMatch|AccessDenied)$/ });
    writeFileSync(join(credentialsDirectory, secret), `${server.credentials[secret]}\n`);
    assert.equal(await store.get("a"), null);
  });
}
