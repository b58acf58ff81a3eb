import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { generatePassword } from "../../../../client/src/password.ts";
import {
  makeAuthConfig,
  makeDirectory,
  makeKeyConfig,
  makeSecret,
  signToken,
} from "../../../testing/auth/auth.ts";
import { openAuth } from "../auth.ts";

const [first, second] = [await generatePassword(), await generatePassword()];
const [OLD_SECRET, NEW_SECRET] = ["o".repeat(32), "n".repeat(32)];
const INVALID = { code: "TOKEN_INVALID" };

function policiesWith(passwordHashes: readonly string[], prefix = "app/"): string {
  const grants = [{ prefix, verbs: ["read"] }];
  return JSON.stringify({
    users: [{ name: "app", passwordHashes }],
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
    config: makeAuthConfig([key], directory.write("policies", policiesWith([first.hash]))),
    peers: { secretFile: directory.write("peers", peerSecrets), ownName: "node-1" },
    log: { info: write, warn: write, error: write },
    nowMs: () => clock.nowMs,
  });
  t.after(() => {
    auth.close();
    directory[Symbol.dispose]();
  });
  const { authorizer } = auth;
  return {
    authorizer,
    clock,
    logged,
    signer,
    logIn: async (password: string, name = "app") =>
      (await authorizer.logIn({ name, password }, "192.0.2.1")).token,
    verify: (token: string) => authorizer.authenticate(`Bearer ${token}`),
    load: async (policies: string) => {
      directory.write("policies", policies);
      await auth.reload();
    },
  };
}

test("a token works on every node that has the peer secret, also in a rotation", async (t) => {
  const token = await (await openNode(t)).logIn(first.password);
  assert.equal((await openNode(t)).verify(token).subject, "app");
  assert.equal((await openNode(t, `${NEW_SECRET}\n${OLD_SECRET}`)).verify(token).subject, "app");
  const stranger = await openNode(t, NEW_SECRET);
  assert.throws(() => stranger.verify(token), INVALID);
});

test("removing a password ends its logins, tokens and streams, but not the other's", async (t) => {
  const { authorizer, logIn, verify, load } = await openNode(t);
  const old = await logIn(first.password);
  await load(policiesWith([second.hash, first.hash]));
  const stream = authorizer.resume(verify(old));
  const fresh = await logIn(second.password);
  await load(policiesWith([second.hash]));
  await assert.rejects(logIn(first.password), { code: "LOGIN_FAILED" });
  assert.throws(() => verify(old), INVALID);
  assert.throws(() => authorizer.resume(stream), INVALID);
  assert.equal(verify(fresh).subject, "app");
});

test("a stream outlasts its token, and the log names the expired subject", async (t) => {
  const { authorizer, clock, logged, logIn, verify, load } = await openNode(t);
  const token = await logIn(first.password);
  const stream = verify(token);
  clock.nowMs += 3_600_000;
  for (const path of ["cached", "verified again"]) {
    assert.throws(() => verify(token), { code: "TOKEN_EXPIRED" });
    assert.match(logged.pop() ?? "", /tokenExpired.*"subject":"app"/, path);
  }
  await load(policiesWith([first.hash], "other/"));
  assert.equal(authorizer.accessOf(authorizer.resume(stream)).grants[0]?.prefix, "other/");
});

test("a configured key can't sign for a user", async (t) => {
  const { signer, logIn, verify } = await openNode(t);
  const parts = (await logIn(first.password)).split(".", 2);
  const [header, claims] = parts.map((part) => JSON.parse(`${Buffer.from(part, "base64url")}`));
  assert.throws(() => verify(signToken(signer, claims, header)), INVALID);
});

test("an unknown name fails like a wrong password, and neither is logged", async (t) => {
  const { logged, logIn } = await openNode(t);
  const failed = { code: "LOGIN_FAILED", message: "The name or the password is wrong." };
  await assert.rejects(logIn("hunter2"), failed);
  await assert.rejects(logIn(first.password, "hunter2"), failed);
  assert.doesNotMatch(logged.join(), /hunter2/);
});
