import assert from "node:assert/strict";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { generatePassword } from "../../../../client/src/password.ts";
import {
  makeAuthConfig,
  makeDirectory,
  makeKeyConfig,
  makeSecret,
  signToken,
} from "../../../testing/auth/auth.ts";
import { directoryOf } from "../../../testing/auth/users.ts";
import { openAuth } from "../auth.ts";
import { Pace } from "./pace.ts";

const [first, second] = [await generatePassword(), await generatePassword()];
const [OLD_SECRET, NEW_SECRET] = ["o".repeat(32), "n".repeat(32)];
const LIFETIME_MS = 900_000;
const EXPIRED = { code: "TOKEN_EXPIRED" };
const INVALID = { code: "TOKEN_INVALID" };

function policiesWith(prefix = "app/"): string {
  const grants = [{ prefix, verbs: ["read"] }];
  return JSON.stringify({
    policies: [{ name: "app", match: { iss: "kvcluster-users", sub: "app" }, grants }],
  });
}

async function openNode(t: TestContext, peerSecrets = OLD_SECRET) {
  const directory = makeDirectory();
  const signer = makeSecret();
  const key = makeKeyConfig({
    file: directory.write("key", signer.secret),
    issuer: "kvcluster-users",
  });
  const clock = { nowMs: Date.UTC(2030, 0) };
  const logged: string[] = [];
  const write = (fields: object): void => void logged.push(JSON.stringify(fields));
  const auth = await openAuth({
    config: makeAuthConfig([key], directory.write("policies", policiesWith())),
    peers: { secretFile: directory.write("peers", peerSecrets), ownName: "node-1" },
    log: { info: write, warn: write, error: write },
    nowMs: () => clock.nowMs,
  });
  t.after(() => {
    auth.close();
    directory[Symbol.dispose]();
  });
  const { authorizer } = auth;
  authorizer.setUsers(directoryOf({ app: [first.hash] }));
  return {
    auth,
    authorizer,
    directory,
    clock,
    logged,
    signer,
    logIn: async (password: string, name = "app") =>
      (await authorizer.logIn({ name, password }, "192.0.2.1")).token,
    verify: (token: string) => authorizer.authenticate(`Bearer ${token}`),
    load: async (hashes: readonly string[], prefix?: string) => {
      authorizer.setUsers(directoryOf({ app: hashes }));
      directory.write("policies", policiesWith(prefix));
      await auth.reload();
    },
  };
}

test("all tokens of a user share one copy of its grants", async (t) => {
  const { logIn, verify } = await openNode(t);
  const [one, other] = [await logIn(first.password), await logIn(first.password)];
  assert.equal(verify(one).grants, verify(other).grants);
});

test("a namespace for a user's certificate also confines its password", async (t) => {
  const { auth, directory, logIn, verify } = await openNode(t);
  const match = { iss: "client-certificate", sub: "app" };
  const grants = [{ prefix: "", verbs: ["read"] }];
  const policies = [{ name: "app", match, namespace: "/app/", grants }];
  directory.write("policies", JSON.stringify({ policies }));
  await auth.reload();
  assert.equal(verify(await logIn(first.password)).namespace, "/app/");
});

test("a login token is valid on every node that shares the peer secret, even while that secret is being rotated", async (t) => {
  const token = await (await openNode(t)).logIn(first.password);
  assert.equal((await openNode(t)).verify(token).subject, "app");
  assert.equal((await openNode(t, `${NEW_SECRET}\n${OLD_SECRET}`)).verify(token).subject, "app");
  const stranger = await openNode(t, NEW_SECRET);
  assert.throws(() => stranger.verify(token), INVALID);
});

test("removing one of a user's two passwords invalidates only the tokens and streams that came from that password", async (t) => {
  const { authorizer, logIn, verify, load } = await openNode(t);
  const old = await logIn(first.password);
  await load([second.hash, first.hash]);
  const stream = authorizer.resume(verify(old));
  const fresh = await logIn(second.password);
  await load([second.hash]);
  await assert.rejects(logIn(first.password), { code: "LOGIN_FAILED" });
  assert.throws(() => verify(old), INVALID);
  assert.throws(() => authorizer.resume(stream), INVALID);
  assert.equal(verify(fresh).subject, "app");
});

test("a stream stays open after its token expires, and the log names the subject", async (t) => {
  const { authorizer, clock, logged, logIn, verify, load } = await openNode(t);
  const token = await logIn(first.password);
  const stream = verify(token);
  clock.nowMs += 3_600_000;
  for (const path of ["cached", "verified again"]) {
    assert.throws(() => verify(token), { code: "TOKEN_EXPIRED" });
    assert.match(logged.pop() ?? "", /tokenExpired.*"subject":"app"/, path);
  }
  await load([first.hash], "other/");
  assert.equal(authorizer.accessOf(authorizer.resume(stream)).grants[0]?.prefix, "other/");
});

test("a request or a stream message renews its login token on every node", async (t) => {
  const [node, other] = [await openNode(t), await openNode(t)];
  const logIn = () => node.logIn(first.password);
  const [called, streamed, idle] = [await logIn(), await logIn(), await logIn()];
  const stream = node.verify(streamed);
  for (let round = 0; round < 3; round += 1) {
    node.clock.nowMs += LIFETIME_MS;
    node.verify(called);
    node.authorizer.resume(stream);
    await node.load([first.hash], `${round}/`);
  }
  other.clock.nowMs = node.clock.nowMs;
  assert.throws(() => other.verify(called), EXPIRED);
  other.auth.logins.merge(node.auth.logins.since("").renewals);
  for (const { authorizer, clock, verify } of [node, other]) {
    assert.throws(() => verify(idle), EXPIRED);
    assert.equal(verify(streamed).subject, "app");
    assert.ok(authorizer.accessOf(verify(called)).notAfterMs > clock.nowMs + LIFETIME_MS);
    clock.nowMs += 1.2 * LIFETIME_MS;
    assert.throws(() => verify(called), EXPIRED);
  }
});

test("extended login token lifetimes survive a restart, and a corrupt or unwritable state file only logs a warning", async (t) => {
  using directory = makeDirectory();
  const path = directory.write("logins", '{"renewals":');
  const before = await openNode(t);
  const stop = await before.auth.keepLogins(path);
  assert.match(before.logged.pop() ?? "", /logins/);
  const token = await before.logIn(first.password);
  before.clock.nowMs += LIFETIME_MS;
  before.verify(token);
  await stop();

  const after = await openNode(t);
  after.clock.nowMs += 2 * LIFETIME_MS;
  await (await after.auth.keepLogins(path))();
  const stopFailing = await after.auth.keepLogins(join(directory.path, "missing/logins"));
  assert.equal(after.verify(token).subject, "app");
  await stopFailing();
  assert.match(after.logged.pop() ?? "", /ENOENT/);
});

test("all logins with a wrong password share one rate limit, and each correct password has a separate rate limit", async (t) => {
  const { load, logIn } = await openNode(t);
  await load([second.hash, first.hash]);
  const { mock } = t.mock.method(Pace.prototype, "nextDelayMs");
  for (const password of ["wrong", "false", first.password, first.password, second.password]) {
    await Promise.allSettled([logIn(password)]);
  }
  const paces = mock.calls.map((call) => call.this);
  assert.deepEqual(
    paces.map((pace) => paces.indexOf(pace)),
    [0, 0, 2, 2, 4],
  );
});

test("a copy of a password login's token is rejected if it's re-signed with one of the configured JWT keys", async (t) => {
  const { signer, logIn, verify } = await openNode(t);
  const parts = (await logIn(first.password)).split(".", 2);
  const [header, claims] = parts.map((part) => JSON.parse(`${Buffer.from(part, "base64url")}`));
  assert.throws(() => verify(signToken(signer, claims, header)), INVALID);
});

test("an unknown user name fails like a wrong password, and neither is logged", async (t) => {
  // Use two nodes, because on a slow machine one failure reaches a node's rate limit.
  const [one, other] = [await openNode(t), await openNode(t)];
  const failed = { code: "LOGIN_FAILED", message: "The name or the password is wrong." };
  await assert.rejects(one.logIn("hunter2"), failed);
  await assert.rejects(other.logIn(first.password, "hunter2"), failed);
  assert.doesNotMatch([...one.logged, ...other.logged].join(), /hunter2/);
});

test("a node that doesn't know the users yet makes their clients try another node", async (t) => {
  const { authorizer, clock, logIn, verify } = await openNode(t);
  const token = await logIn(first.password);
  authorizer.setUsers(null);
  const starting = { code: "STARTING" };
  const certificate = { commonName: "app", notBeforeMs: 0, notAfterMs: clock.nowMs + LIFETIME_MS };
  assert.throws(() => verify(token), starting);
  assert.throws(() => authorizer.authenticateCertificate(certificate), starting);
  await assert.rejects(logIn(first.password), starting);
});
