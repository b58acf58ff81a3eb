import assert from "node:assert/strict";
import { createServer, type ServerResponse } from "node:http";
import { type TestContext, test } from "node:test";
import { listenOn } from "../../../../tests/listen.test-kit.ts";
import {
  goodClaims,
  keySetText,
  makeAuthConfig,
  makeKeyPair,
  makeKeySetConfig,
  makeRecordingLog,
  nowMs,
  signToken,
} from "../../../testing/auth/auth.ts";
import { ApiError } from "../../service/index.ts";
import { openAuth } from "../auth.ts";
import { AUTH_FILE_BYTES_MAX } from "../auth-files.ts";
import { REFRESH_MS_MAX, REFRESH_MS_MIN } from "./jwks-download.ts";

const pairs = { old: makeKeyPair("ES256"), new: makeKeyPair("ES256") };
type KeyId = keyof typeof pairs;
type Response = (response: ServerResponse) => unknown;

function textOf(kid: KeyId): string {
  return keySetText({ ...pairs[kid].publicJwk, kid });
}

function publish(kid: KeyId): Response {
  return (response) => response.end(textOf(kid));
}

async function open(t: TestContext, response: Response) {
  const issuer = { response, downloads: 0 };
  const server = createServer(({ url }, response) => {
    issuer.downloads += 1;
    (url === "/moved" ? publish("new") : issuer.response)(response);
  });
  t.after(() => server.close().closeAllConnections());
  const jwksUrl = `http://127.0.0.1:${await listenOn(server)}/keys`;
  let clockMs = nowMs;
  const config = makeAuthConfig([makeKeySetConfig({ jwksUrl })]);
  const auth = await openAuth({ config, log: makeRecordingLog(), nowMs: () => clockMs });
  t.after(() => auth.close());
  const accepts = (kid: KeyId): boolean => {
    const token = signToken(
      pairs[kid].signer,
      { ...goodClaims(), exp: clockMs / 1000 + 60 },
      { kid },
    );
    try {
      return auth.authorizer.authenticate(`Bearer ${token}`).type === "identity";
    } catch (error) {
      assert.ok(error instanceof ApiError && error.code === "TOKEN_INVALID", String(error));
      return false;
    }
  };
  const pass = async (milliseconds: number): Promise<void> => {
    clockMs += milliseconds;
    await auth.reload();
  };
  return { issuer, accepts, pass, isStale: () => auth.stats().reloads.jwks.stale };
}

test("a key that the issuer withdraws is rejected after the next refresh", async (t) => {
  const { issuer, accepts, pass } = await open(t, publish("old"));
  issuer.response = publish("new");
  await pass(REFRESH_MS_MAX - 1000);
  assert.deepEqual([accepts("old"), issuer.downloads], [true, 1]);
  await pass(1000);
  assert.deepEqual([accepts("old"), accepts("new"), issuer.downloads], [false, true, 2]);
  issuer.response = (response) => response.end(keySetText());
  await pass(REFRESH_MS_MAX);
  assert.equal(accepts("new"), false, "the last key");
});

test("any number of tokens with an unknown key cause only one early key set download", async (t) => {
  const { issuer, accepts, pass } = await open(t, publish("old"));
  issuer.response = publish("new");
  for (let tenth = 0; tenth < 10; tenth += 1) {
    assert.equal(accepts("new"), false);
    await pass(REFRESH_MS_MIN / 10);
  }
  assert.deepEqual([accepts("new"), issuer.downloads], [true, 2]);
});

test("a bad response to a key set download leaves the keys unchanged", async (t) => {
  const { issuer, accepts, pass, isStale } = await open(t, publish("old"));
  const responses: readonly Response[] = [
    (response) => response.writeHead(500).end(textOf("new")),
    (response) => response.writeHead(302, { location: "/moved" }).end(),
    (response) => response.end(textOf("new").padEnd(AUTH_FILE_BYTES_MAX + 1)),
    (response) => response.end("<html>"),
    (response) => response.destroy(),
  ];
  for (const response of responses) {
    issuer.response = response;
    await pass(REFRESH_MS_MAX);
    assert.deepEqual([accepts("old"), isStale()], [true, true], String(response));
  }
});

test("a node starts even if the issuer never finishes its response, and retries the download", async (t) => {
  const { issuer, accepts, pass, isStale } = await open(t, (response) => response.write("{"));
  assert.equal(isStale(), true);
  issuer.response = publish("old");
  await pass(REFRESH_MS_MIN);
  assert.deepEqual([accepts("old"), isStale()], [true, false]);
});
