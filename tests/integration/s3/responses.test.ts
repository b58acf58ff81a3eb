/** The S3 store against scripted servers: wrong endpoints, limits, slow links and STS. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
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
for (const name of Object.keys(process.env))
  if (/^AWS_|_proxy$/i.test(name)) delete process.env[name];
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

test("a web server's responses are never mistaken for an empty bucket or a successful upload", async () => {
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

test("S3 errors report a refused connection and the bucket's region, but no object name", async () => {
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

test("S3 listings and objects have size limits, and a partial listing is never returned", async () => {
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

test("a call to an unresponsive STS times out, and web identity works once STS recovers", async () => {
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

test("a rewritten credentials file applies to the next call", async () => {
  const file = join(directory, "credentials");
  process.env["AWS_SHARED_CREDENTIALS_FILE"] = file;
  handle = ({ headers }, response) => response.end(headers.authorization);
  const store = openStore(url);
  for (const id of ["first", "second"]) {
    writeFileSync(file, `[default]\naws_access_key_id = ${id}\naws_secret_access_key = a\n`);
    assert.match(String(await store.get("a")), new RegExp(`Credential=${id}/`));
  }
});

test("the credential helper runs again after the server rejects its keys", async () => {
  const output = join(directory, "helper.json");
  const issue = (AccessKeyId: string): void =>
    writeFileSync(output, JSON.stringify({ Version: 1, AccessKeyId, SecretAccessKey: "a" }));
  writeFileSync(join(directory, "credentials"), `[default]\ncredential_process = cat ${output}\n`);
  const store = openStore(url);
  issue("first");
  respond(400, () => "<Error><Code>ExpiredToken</Code></Error>");
  await assert.rejects(store.get("a"), { code: "ExpiredToken" });
  issue("second");
  handle = ({ headers }, response) => response.end(headers.authorization);
  assert.match(String(await store.get("a")), /Credential=second\//);
});

test("an upload requests server-side encryption, and a denial names the missing permission", async () => {
  const seen: unknown[] = [];
  handle = ({ headers }, response) => {
    const name = "x-amz-server-side-encryption";
    seen.push([headers[name], headers[`${name}-aws-kms-key-id`]]);
    response.writeHead(403).end("<Error><Code>AccessDenied</Code></Error>");
  };
  for (const query of ["AES256", "aws:kms&kmsKeyId=alias/backups"]) {
    const store = openStore(`${url}&serverSideEncryption=${query}`);
    await assert.rejects(store.put("a", Buffer.of(1)), /the put \(s3:PutObject\) is denied/);
  }
  await assert.rejects(openStore(url).delete("a"), /the delete \(s3:DeleteObject\) is denied/);
  assert.deepEqual(seen.slice(0, 2), [
    ["AES256", undefined],
    ["aws:kms", "alias/backups"],
  ]);
});

test("S3 and STS follow the proxy variables, and errors omit the proxy's password", async () => {
  delete process.env["AWS_SHARED_CREDENTIALS_FILE"];
  const proxy = `user:hush@127.0.0.1:${port}`;
  Object.assign(process.env, {
    AWS_ROLE_ARN: "arn:aws:iam::123456789012:role/backups",
    AWS_ENDPOINT_URL_STS: "http://sts.invalid",
    HTTP_PROXY: proxy,
    https_proxy: `http://${proxy}`,
    NO_PROXY: "example.invalid, localhost",
  });
  handle = ({ url: target, headers }, response) =>
    response.end(`${target} ${headers.authorization}`);
  const at = (endpoint: string) => openStore(`s3://bucket?region=a&endpoint=${endpoint}`).get("a");
  assert.match(String(await at("http://s3.invalid")), /^http:\/\/s3.invalid\/bucket\/a.*=role\//);
  assert.match(String(await openStore(url).get("a")), /^\/bucket\/a/);
  const tunnels = new Set<unknown>();
  server.on("connect", (request, socket) => {
    tunnels.add(request.url);
    socket.end("HTTP/1.1 407 Proxy Authentication Required\r\n\r\n");
  });
  await assert.rejects(at("https://s3.invalid"), { message: /^(?!.*hush).*407/ });
  process.env["AWS_ENDPOINT_URL_STS"] = "https://sts.invalid";
  await assert.rejects(at("https://s3.invalid"), { message: /^(?!.*hush).*407/ });
  assert.deepEqual([...tunnels], ["s3.invalid:443", "sts.invalid:443"]);
});
