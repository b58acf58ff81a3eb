import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { test } from "node:test";
import { bytes } from "../../testing/api/grpc/requests.ts";
import {
  goodClaims,
  ISSUER,
  makeAuthConfig,
  makeDirectory,
  makeKeyConfig,
  makeRecordingLog,
  makeSecret,
  NOW_SECONDS,
  nowMs,
  type RecordingLog,
  signToken,
  type TestDirectory,
} from "../../testing/auth/auth.ts";
import { ApiError } from "../service/api-error.ts";
import type { Permission } from "../service/authorization.ts";
import { type Auth, openAuth } from "./auth.ts";
import { AuthConfigurationError, FAILURE_LINES_MAX } from "./failures.ts";
import { RECENT_HEADERS_MS } from "./tokens/token-cache.ts";

interface Opened extends Disposable {
  readonly auth: Auth;
  readonly log: RecordingLog;
  readonly signer: ReturnType<typeof makeSecret>;
  readonly secretFile: string;
  readonly policiesFile: string;
}

async function open(directory: TestDirectory, policies = "policies: []"): Promise<Opened> {
  const signer = makeSecret();
  const secretFile = directory.write("secret", signer.secret);
  const policiesFile = directory.write("policies.yaml", policies);
  const log = makeRecordingLog();
  const auth = await openAuth({
    config: makeAuthConfig([makeKeyConfig({ file: secretFile })], policiesFile),
    log,
    nowMs: () => nowMs,
  });
  return { auth, log, signer, secretFile, policiesFile, [Symbol.dispose]: () => auth.close() };
}

function codeOf(work: () => void): string {
  try {
    work();
    return "allowed";
  } catch (error) {
    assert.ok(error instanceof ApiError, String(error));
    return error.code;
  }
}

function mayDo(opened: Opened, claims: object, needs: readonly Permission[]): string {
  const { authorizer } = opened.auth;
  const token = signToken(opened.signer, { ...goodClaims(), ...claims });
  return codeOf(() => authorizer.authorize(authorizer.authenticate(`Bearer ${token}`), needs));
}

test("a request is allowed only if every range of every permission it needs is granted", async () => {
  using directory = makeDirectory();
  using opened = await open(directory);
  const key = (name: string): { start: Uint8Array; end: null } => ({
    start: bytes(name),
    end: null,
  });
  const check = (needs: readonly Permission[]): string => mayDo(opened, {}, needs);
  assert.equal(check([{ verb: "write", ranges: [key("app/a"), key("app/b")] }]), "allowed");
  assert.equal(check([{ verb: "write", ranges: [key("app/a"), key("apq/b")] }]), "FORBIDDEN");
  const range = { start: bytes("app/a"), end: bytes("app0") };
  assert.equal(check([{ verb: "read", ranges: [range] }]), "allowed");
  const wide = { start: bytes("app/a"), end: bytes("app1") };
  assert.equal(check([{ verb: "read", ranges: [range, wide] }]), "FORBIDDEN");
  const mixed: Permission[] = [
    { verb: "read", ranges: [key("app/a")] },
    { verb: "write", ranges: [key("other")] },
  ];
  assert.equal(check(mixed), "FORBIDDEN");
});

test("admin access needs the admin verb on the empty prefix, and other verbs don't imply it", async () => {
  using directory = makeDirectory();
  using opened = await open(directory);
  const admin: Permission[] = [{ verb: "admin", ranges: [] }];
  const kv = (prefix: string, ...verbs: string[]): object => ({ kv: [{ prefix, verbs }] });
  assert.equal(mayDo(opened, kv("", "admin"), admin), "allowed");
  assert.equal(mayDo(opened, kv("app/", "admin"), admin), "FORBIDDEN");
  assert.equal(mayDo(opened, kv("", "read", "write"), admin), "FORBIDDEN");
  const read: Permission[] = [{ verb: "read", ranges: [{ start: bytes("a"), end: null }] }];
  assert.equal(mayDo(opened, kv("", "admin"), read), "FORBIDDEN");
});

test("a token without grants is denied, and so is a permission check that names no key", async () => {
  using directory = makeDirectory();
  using opened = await open(directory);
  const read: Permission[] = [{ verb: "read", ranges: [{ start: bytes("app/a"), end: null }] }];
  assert.equal(mayDo(opened, { kv: undefined }, read), "FORBIDDEN");
  assert.equal(mayDo(opened, { kv: [] }, read), "FORBIDDEN");
  assert.equal(mayDo(opened, {}, [{ verb: "write", ranges: [] }]), "FORBIDDEN");
  assert.equal(mayDo(opened, { kv: [] }, []), "allowed", "any authenticated caller");
});

test("a rejection returns only its code, and the log has the reason but not the token", async () => {
  using directory = makeDirectory();
  using opened = await open(directory);
  const { authorizer } = opened.auth;
  const responses = new Set<string>();
  const tokens = [
    signToken(makeSecret(), goodClaims()),
    signToken(opened.signer, { ...goodClaims(), aud: "other" }),
    signToken(opened.signer, { ...goodClaims(), iss: "other" }),
    "garbage",
  ];
  for (const token of tokens) {
    assert.throws(
      () => authorizer.authenticate(`Bearer ${token}`),
      (error) =>
        error instanceof ApiError && Boolean(responses.add(`${error.code} ${error.message}`)),
    );
  }
  assert.deepEqual([...responses], ["TOKEN_INVALID The token was rejected."]);
  const logged = opened.log.lines.join("\n");
  for (const reason of ["signatureInvalid", "audienceWrong", "issuerUnknown", "tokenMalformed"]) {
    assert.match(logged, new RegExp(reason));
    assert.equal([...opened.auth.stats().failures].find(([name]) => name === reason)?.[1], 1);
  }
  for (const token of tokens) {
    for (const part of token.split(".")) assert.equal(logged.includes(part), false);
  }
});

test("expired and not-yet-valid tokens get their own error codes", async () => {
  using directory = makeDirectory();
  using opened = await open(directory);
  assert.equal(mayDo(opened, { exp: NOW_SECONDS - 60 }, []), "TOKEN_EXPIRED");
  assert.equal(mayDo(opened, { nbf: NOW_SECONDS + 60 }, []), "TOKEN_NOT_YET_VALID");
  const { authorizer } = opened.auth;
  assert.equal(
    codeOf(() => authorizer.authenticate(undefined)),
    "UNAUTHENTICATED",
  );
});

test("policies and keys are reloaded without a restart, and apply to tokens already in use", async () => {
  using directory = makeDirectory();
  using opened = await open(directory);
  const read: Permission[] = [{ verb: "read", ranges: [{ start: bytes("new/a"), end: null }] }];
  assert.equal(mayDo(opened, {}, read), "FORBIDDEN");
  const match = { iss: ISSUER, sub: "alice" };
  const grants = [{ prefix: "new/", verbs: ["read"] }];
  writeFileSync(opened.policiesFile, JSON.stringify({ policies: [{ name: "n", match, grants }] }));
  await opened.auth.reload();
  assert.equal(mayDo(opened, {}, read), "allowed");
  writeFileSync(opened.policiesFile, "policies: [{name: n}]");
  await opened.auth.reload();
  assert.equal(mayDo(opened, {}, read), "allowed", "a bad file changes nothing");
  assert.equal(opened.auth.stats().reloads.policies.stale, true);
  writeFileSync(opened.policiesFile, "policies: []");
  await opened.auth.reload();
  assert.equal(mayDo(opened, {}, read), "FORBIDDEN", "a right taken away is gone at once");
  writeFileSync(opened.secretFile, makeSecret().secret);
  await opened.auth.reload();
  assert.equal(mayDo(opened, {}, read), "TOKEN_INVALID", "the old secret is worth nothing");
});

test("an idle node clears its cache of recent Authorization headers, so that raw tokens don't stay in memory", async (t) => {
  t.mock.timers.enable({ apis: ["setInterval"] });
  using directory = makeDirectory();
  const signer = makeSecret();
  const config = makeAuthConfig([
    makeKeyConfig({ file: directory.write("secret", signer.secret) }),
  ]);
  const auth = await openAuth({
    config: { ...config, tokenCacheMax: 1 },
    log: makeRecordingLog(),
    nowMs: () => nowMs,
  });
  const authenticate = (sub: string): void => {
    auth.authorizer.authenticate(`Bearer ${signToken(signer, { ...goodClaims(), sub })}`);
  };
  // Bob's token evicts Alice's from the main cache, but hers is still in the recent-header cache.
  for (const sub of ["alice", "alice", "bob", "alice"]) authenticate(sub);
  assert.equal(auth.stats().cacheHits, 2);
  t.mock.timers.tick(RECENT_HEADERS_MS);
  authenticate("alice");
  assert.equal(auth.stats().cacheHits, 2, "the header is still in memory");
  auth.close();
});

test("a node doesn't start with invalid key or policy files", async () => {
  using directory = makeDirectory();
  await assert.rejects(open(directory, "policies: 7"), AuthConfigurationError);
});

test("a flood of rejections is counted in full, but only partly logged", async () => {
  using directory = makeDirectory();
  using opened = await open(directory);
  for (let i = 0; i < FAILURE_LINES_MAX * 5; i += 1) {
    codeOf(() => opened.auth.authorizer.authenticate("Bearer x"));
  }
  assert.equal(opened.log.lines.length, FAILURE_LINES_MAX);
  const counted = opened.auth.stats().failures.get("tokenMalformed");
  assert.equal(counted, FAILURE_LINES_MAX * 5);
});
