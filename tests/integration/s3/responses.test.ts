/** The S3 store against scripted servers: wrong endpoints, limits, slow links and STS. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { createServer, type RequestListener } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import type * as source from "../../../node/src/backup/stores/open-store.ts";
import { bundleFiles, forNode } from "../../../scripts/bundle.ts";
import { eventually } from "../harness/polling.test-kit.ts";
import { choosePort } from "../harness/ports.test-kit.ts";

// The SDK imports its credential providers on demand, which must also work in the bundle.
const directory = mkdtempSync(join(tmpdir(), "kvcluster-s3-bundle-"));
process.on("exit", () => rmSync(directory, { recursive: true }));
await bundleFiles(["node/src/backup/stores/open-store.ts"], directory, forNode);
const { openStore }: typeof source = await import(join(directory, "open-store.js"));

const port = await choosePort();
const url = `s3://bucket?region=us-east-1&endpoint=http://localhost:${port}`;
let handle: RequestListener = () => {};
let isStsSilent = false;
const server = createServer((request, response) => {
  request.resume();
  if (request.method !== "POST") return handle(request, response);
  if (isStsSilent) return;
  response.end(`<AssumeRoleWithWebIdentityResponse><AssumeRoleWithWebIdentityResult><Credentials>
    <AccessKeyId>role</AccessKeyId><SecretAccessKey>secret</SecretAccessKey>
    </Credentials></AssumeRoleWithWebIdentityResult></AssumeRoleWithWebIdentityResponse>`);
});
await once(server.listen(port, "127.0.0.1"), "listening");
after(() => server.close().closeAllConnections());
for (const name of Object.keys(process.env)) if (name.startsWith("AWS_")) delete process.env[name];
Object.assign(process.env, {
  HOME: directory,
  AWS_ROLE_ARN: "arn:aws:iam::123456789012:role/backups",
  AWS_WEB_IDENTITY_TOKEN_FILE: import.meta.filename,
  AWS_ENDPOINT_URL_STS: `http://127.0.0.1:${port}`,
  AWS_EC2_METADATA_DISABLED: "true",
});

function respond(status: number, body: () => string, headers = {}): void {
  handle = (_, response) => response.writeHead(status, headers).end(body());
}

function truncatedPage(token: string): string {
  return `<ListBucketResult><IsTruncated>true</IsTruncated>
    <NextContinuationToken>${token}</NextContinuationToken></ListBucketResult>`;
}

test("a web server is never taken for an empty bucket, or for one that stores data", async () => {
  const store = openStore(url);
  respond(200, () => "<html><body>Welcome</body></html>");
  await assert.rejects(store.list(""), { code: "EPROTO" });
  await assert.rejects(store.put("a", Buffer.of(1)), { code: "EPROTO" });
  for (const body of ["", "not found", "<html><body>Not found</body></html>"]) {
    respond(404, () => body);
    await assert.rejects(store.get("a"), { code: "HTTP_404" });
    await assert.rejects(store.delete("a"), { code: "HTTP_404" });
  }
});

test("errors name a closed port and the bucket's region, but no object", async () => {
  const closed = openStore(url.replace(String(port), String(await choosePort())));
  await assert.rejects(closed.get("a"), { code: "ECONNREFUSED", message: /connection refused/ });
  const message = "<Message>arn:aws:s3:::bucket/log/17 has moved</Message>";
  const headers = { "x-amz-bucket-region": "eu-west-1" };
  respond(301, () => `<Error><Code>PermanentRedirect</Code>${message}</Error>`, headers);
  await assert.rejects(openStore(url).get("a"), {
    code: "PermanentRedirect",
    message: /bucket\/\* has moved \(HTTP 301; the bucket is in eu-west-1\)$/,
  });
});

test("listings and objects are limited, and a listing is never returned in part", async () => {
  const store = openStore(url, { namesMax: 2000, objectBytesMax: 10 });
  for (const token of ["", "same"]) {
    respond(200, () => truncatedPage(token));
    await assert.rejects(store.list(""), { code: "EPROTO" });
  }
  respond(200, () => truncatedPage(crypto.randomUUID()));
  await assert.rejects(store.list(""), { code: "ARCHIVE_TOO_LARGE" });
  await assert.rejects(store.get("a"), { code: "ARCHIVE_TOO_LARGE" });
});

test("a slow download continues until the request's time limit, and is then closed", async () => {
  const closed = Promise.withResolvers();
  handle = (_, response) => {
    const timer = setInterval(() => response.write("x"), 20);
    response.on("close", () => closed.resolve(clearInterval(timer)));
  };
  const startedMs = performance.now();
  const store = openStore(url, { idleMsMax: 500, requestMsMax: 1200 });
  await assert.rejects(store.get("a"), { code: "ETIMEDOUT" });
  assert.ok(performance.now() - startedMs > 1000);
  await closed.promise;
});

test("an upload that times out on a slow link gets more time when it's repeated", async () => {
  handle = (_, response) => setTimeout(() => response.writeHead(200, { etag: "x" }).end(), 1000);
  const store = openStore(url, { idleMsMax: 200 });
  await eventually("the upload succeeds", () => store.put("a", Buffer.alloc(2 ** 19)));
});

test("a silent STS times out, and web identity works when it's back", async () => {
  handle = ({ headers }, response) => response.end(headers.authorization);
  const store = openStore(url, { idleMsMax: 400 });
  isStsSilent = true;
  await assert.rejects(store.get("a"), { message: /timed out/ });
  isStsSilent = false;
  assert.match(String(await eventually("a response", () => store.get("a"))), /Credential=role\//);
});

test("without credentials a call fails, and EKS Pod Identity can provide them", async () => {
  delete process.env["AWS_ROLE_ARN"];
  await assert.rejects(openStore(url).get("a"), { code: "CredentialsProviderError" });
  process.env["AWS_CONTAINER_CREDENTIALS_FULL_URI"] = `http://127.0.0.1:${port}/pod`;
  const Expiration = new Date(Date.now() + 3_600_000);
  const keys = JSON.stringify({ AccessKeyId: "pod", SecretAccessKey: "a", Token: "b", Expiration });
  handle = ({ url, headers }, response) =>
    response.end(url === "/pod" ? keys : headers.authorization);
  assert.match(String(await openStore(url).get("a")), /Credential=pod\//);
});
