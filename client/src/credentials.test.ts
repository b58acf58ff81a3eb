import assert from "node:assert/strict";
import { renameSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import jwt from "jsonwebtoken";
import { makeDirectory } from "../../tests/temporary-directory.test-kit.ts";
import { reject, startBackend } from "../testing/http/backend.ts";
import { KVStoreClient } from "./client.ts";
import { createTokenSource, readSecret } from "./credentials.ts";
import { KVClientError } from "./errors.ts";

function isCredentials(error: unknown): boolean {
  return error instanceof KVClientError && error.code === "CREDENTIALS";
}

test("a token file is read again when Kubernetes swaps the link behind it", async () => {
  const directory = makeDirectory();
  writeFileSync(join(directory, "one"), "token-1\n");
  writeFileSync(join(directory, "two"), "token-2\n");
  symlinkSync("one", join(directory, "token"));
  const source = createTokenSource({ tokenFile: join(directory, "token") });
  assert.equal(await source.token(), "token-1");
  symlinkSync("two", join(directory, "next"));
  renameSync(join(directory, "next"), join(directory, "token"));
  source.renew();
  assert.equal(await source.token(), "token-2");
});

test("a call that is rejected with a rotated token is sent again with the new one", async () => {
  const file = join(makeDirectory(), "token");
  writeFileSync(file, "old");
  const backend = await startBackend("a");
  const seen: string[] = [];
  backend.behaviour = (request, response, body) => {
    seen.push(String(request.headers.authorization));
    if (request.headers.authorization === "Bearer old") {
      writeFileSync(file, "newer");
      reject("TOKEN_EXPIRED", { status: 401, retryable: false })(request, response, body);
    } else {
      response.end('{"revision":1,"created":true}');
    }
  };
  await using client = new KVStoreClient({ endpoints: backend.url, auth: { tokenFile: file } });
  assert.equal((await client.set("k", "v")).revision, 1);
  assert.deepEqual(seen, ["Bearer old", "Bearer newer"]);
});

test("a token that is rejected again after one retry fails the call", async () => {
  const file = join(makeDirectory(), "token");
  writeFileSync(file, "bad");
  const backend = await startBackend("a");
  backend.behaviour = reject("TOKEN_INVALID", { status: 401, retryable: false });
  await using client = new KVStoreClient({ endpoints: backend.url, auth: { tokenFile: file } });
  await assert.rejects(client.set("k", "v"), { code: "TOKEN_INVALID", status: 401 });
  assert.equal(backend.received.length, 2);
});

test("a fixed token isn't retried after it's rejected", async () => {
  const backend = await startBackend("a");
  backend.behaviour = reject("TOKEN_INVALID", { status: 401, retryable: false });
  await using client = new KVStoreClient({ endpoints: backend.url, auth: { token: "t" } });
  await assert.rejects(client.set("k", "v"), { code: "TOKEN_INVALID" });
  assert.equal(backend.received.length, 1);
});

test("a short-lived token is minted from a secret, and reused until it nears expiry", async () => {
  const file = join(makeDirectory(), "secret");
  const secret = "0123456789abcdef0123456789abcdef";
  writeFileSync(file, `${secret}\n`);
  const grants = [{ prefix: "app/", verbs: ["read"] as const }];
  const source = createTokenSource({ secretFile: file, user: "ann", grants });
  const token = await source.token();
  const claims = Object(jwt.verify(String(token), secret, { algorithms: ["HS256"] }));
  assert.deepEqual([claims.sub, claims.iss, claims.aud], ["ann", "kvcluster", "kvcluster"]);
  assert.deepEqual(claims.kv, grants);
  assert.ok(claims.exp - claims.iat <= 600);
  assert.equal(await source.token(), token);
});

test("a secret is its file's content without the final line break", async () => {
  const file = join(makeDirectory(), "secret");
  for (const end of ["", "\n", "\r\n"]) {
    writeFileSync(file, `${"s".repeat(32)}${end}`);
    assert.equal((await readSecret(file)).byteLength, 32, JSON.stringify(end));
  }
});

test("missing, empty, partly written and short credential files are reported without their content", async () => {
  const directory = makeDirectory();
  const file = join(directory, "file");
  await assert.rejects(createTokenSource({ tokenFile: file }).token(), isCredentials);
  for (const content of ["", "two\nlines", "\u0000"]) {
    writeFileSync(file, content);
    await assert.rejects(createTokenSource({ tokenFile: file }).token(), isCredentials);
  }
  writeFileSync(file, "short-secret");
  await assert.rejects(readSecret(file), (error: Error) => {
    return isCredentials(error) && !error.message.includes("short-secret");
  });
  assert.throws(() => createTokenSource({ token: "" }), isCredentials);
});

test("the client can sign its own tokens with a secret that is passed as a buffer", async () => {
  const secret = Buffer.from("0123456789abcdef0123456789abcdef");
  const source = createTokenSource({ secret, user: "operator" });
  const token = await source.token();
  const claims = jwt.verify(token ?? "", secret, { algorithms: ["HS256"], complete: false });
  assert.equal(claims.sub, "operator");
  assert.equal(await source.token(), token);
});

test("after a token is rejected, getToken is called again, unless that token was only just obtained", async (t) => {
  t.mock.timers.enable({ apis: ["Date"] });
  const source = createTokenSource({ getToken: () => Promise.resolve("given") });
  assert.equal(await source.token(), "given");
  assert.equal(source.renew(), false);
  t.mock.timers.tick(3_600_000);
  assert.equal(await source.token(), "given");
  assert.equal(source.renew(), true, "a watch ends with its token, and goes on with the next");
});
