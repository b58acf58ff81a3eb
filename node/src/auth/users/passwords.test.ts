import assert from "node:assert/strict";
import { hash, randomBytes } from "node:crypto";
import { test } from "node:test";
import { hashSync } from "bcryptjs";
import { directoryOf } from "../../../testing/auth/users.ts";
import { Users } from "./credentials.ts";
import { PasswordChecker, QUEUED_MAX, QUEUED_PER_ADDRESS_MAX } from "./passwords.ts";

const noBcrypt = () => 0;

function makeCredential(chosen?: string) {
  const salt = randomBytes(16);
  const password = chosen ?? `${salt.toString("hex", 0, 8)}secret`;
  return { id: password, user: "app", salt, key: hash("sha256", password, "buffer"), password };
}

/** A checker with a fast hash. It records the passwords that it hashes. */
function makeChecker(...credentials: ReturnType<typeof makeCredential>[]) {
  const hashed: string[] = [];
  let running = 0;
  const checker = new PasswordChecker(noBcrypt, async (password) => {
    assert.equal(running++, 0, "two hashes at a time");
    await Promise.resolve(hashed.push(password));
    running -= 1;
    return hash("sha256", password, "buffer");
  });
  const check = (password: string, address = "proxy") =>
    checker.check({ name: "app", password }, credentials, address);
  const flood = (length: number, start = "") =>
    Promise.all(Array.from({ length }, (_, at) => check(`${start}guess ${at}`)));
  return { hashed, check, flood, credentials };
}

test("a correct password is hashed once, for any number of logins", async () => {
  for (const credential of [makeCredential(), makeCredential("chosen")]) {
    const { hashed, check } = makeChecker(credential);
    const results = await Promise.all(
      Array.from({ length: 500 }, () => check(credential.password)),
    );
    assert.deepEqual(
      new Set([...results, await check(credential.password)]),
      new Set([credential]),
    );
    assert.equal(hashed.length, 1);
    assert.equal(await check(`${credential.password}x`), "wrong");
  }
});

test("a failed login always computes two password hashes, whether the user has zero, one or two passwords", async () => {
  for (const length of [0, 1, 2]) {
    const { hashed, check } = makeChecker(...Array.from({ length }, () => makeCredential()));
    assert.equal(await check("guess"), "wrong");
    assert.equal(hashed.length, 2);
  }
});

test("a login with a generated password doesn't queue behind wrong guesses that come from the same IP address", async () => {
  const credential = makeCredential();
  const { hashed, check, flood } = makeChecker(credential);
  const guesses = flood(QUEUED_PER_ADDRESS_MAX + 5);
  assert.equal(await check(credential.password), credential);
  assert.ok(hashed.length <= 3, `${hashed}`);
  assert.equal((await guesses).filter((result) => result === "limited").length, 5);
});

test("an address that floods logins is rate-limited even for a cached password, but other addresses can log in", async () => {
  const credential = makeCredential("chosen");
  const { hashed, check, flood } = makeChecker(credential);
  await check("chosen");
  const guesses = flood(QUEUED_PER_ADDRESS_MAX);
  assert.equal(await check("chosen"), "limited");
  assert.equal(await check("chosen", "elsewhere"), credential);
  assert.ok(hashed.length < 10, `${hashed}`);
  await guesses;
});

test("logins are rate-limited even if they use a generated password's prefix or come from many addresses", async () => {
  const credential = makeCredential();
  const { check, flood } = makeChecker(credential);
  assert.equal((await flood(QUEUED_PER_ADDRESS_MAX + 2, credential.password)).at(-1), "limited");
  const spread = Array.from({ length: QUEUED_MAX + 1 }, (_, at) => check(`${at}`, `${at}`));
  assert.equal((await Promise.all(spread)).at(-1), "limited");
});

test("a password that was already found wrong isn't hashed again until the user's passwords change", async () => {
  const { hashed, check, credentials } = makeChecker(makeCredential());
  assert.deepEqual([await check("next"), await check("next")], ["wrong", "wrong"]);
  assert.equal(hashed.length, 2);
  credentials.push(makeCredential("next"));
  assert.equal(await check("next"), credentials[1]);
});

test("a rate-limited address is rejected even while another client's login checks the same password", async () => {
  const credential = makeCredential("chosen");
  const { check, flood } = makeChecker(credential);
  const guesses = flood(QUEUED_PER_ADDRESS_MAX);
  const results = await Promise.all([check("chosen", "elsewhere"), check("chosen")]);
  assert.deepEqual(results, [credential, "limited"]);
  await guesses;
});

test("logins with a correct generated password succeed even while wrong guesses fill the password check queue", async () => {
  const credential = makeCredential();
  const { check, flood } = makeChecker(credential);
  const guesses = flood(QUEUED_PER_ADDRESS_MAX);
  const results = await Promise.all([check(credential.password), check(credential.password)]);
  assert.deepEqual(results, [credential, credential]);
  await guesses;
});

test("a login doesn't share the result of a concurrent password check that uses the user's outdated credentials", async () => {
  const checker = new PasswordChecker(noBcrypt, async (password) =>
    hash("sha256", password, "buffer"),
  );
  const login = { name: "app", password: "next" };
  const next = makeCredential("next");
  const checks = [checker.check(login, [], "proxy"), checker.check(login, [next], "proxy")];
  assert.deepEqual(await Promise.all(checks), ["wrong", next]);
});

test("a zero-padded password is rejected, although the hash ignores the padding", async () => {
  const credential = makeCredential("chosen");
  const checker = new PasswordChecker(noBcrypt, async () => credential.key);
  const check = (password: string) => checker.check({ name: "app", password }, [credential], "");
  assert.deepEqual([await check("chosen\0"), await check("chosen")], ["wrong", credential]);
});

function bcryptCredentials(passwordHash: string) {
  return new Users(directoryOf({ app: [passwordHash] })).get("app")?.credentials ?? assert.fail();
}

test("a bcrypt hash accepts its password, even if another user's hash costs more", async () => {
  // A test vector of Openwall's crypt_blowfish.
  const credentials = bcryptCredentials(
    "$2a$05$CCCCCCCCCCCCCCCCCCCCC.E5YPO9kmyuRGyh0XouQYb4YMJKvyOeW",
  );
  const checker = new PasswordChecker(() => 6);
  const check = (password: string) => checker.check({ name: "app", password }, credentials, "");
  assert.deepEqual([await check("U*U"), await check("U*U*")], [credentials[0], "wrong"]);
});

test("a bcrypt hash rejects an empty password, and other spellings of its password", async () => {
  const longest = "é".repeat(36);
  for (const [password, isAccepted] of [
    ["", false],
    ["a\0a", false],
    [`${longest}x`, false],
    [longest, true],
  ] as const) {
    const credentials = bcryptCredentials(hashSync(password, 4));
    const derive = async (_password: string, { credential }: { credential: unknown }) =>
      credential === undefined ? Buffer.alloc(0) : (credentials[0]?.key ?? assert.fail());
    const checker = new PasswordChecker(() => 4, derive);
    const result = await checker.check({ name: "app", password }, credentials, "");
    assert.equal(result, isAccepted ? credentials[0] : "wrong", password);
  }
});

test("if any user has a bcrypt hash, a failed login takes the same work for every name", async () => {
  const users = new Users(directoryOf({ cheap: [hashSync("a", 4)], dear: [hashSync("a", 5)] }));
  const cheap = users.get("cheap")?.credentials ?? assert.fail();
  for (const credentials of [[], [makeCredential()], cheap, [makeCredential(), ...cheap]]) {
    const work: string[] = [];
    const checker = new PasswordChecker(
      () => users.bcryptCost,
      async (_password, { bcrypt }) => {
        work.push(bcrypt ? `bcrypt ${Math.max(bcrypt.cost, bcrypt.paddedCost)}` : "scrypt");
        return Buffer.alloc(bcrypt ? 31 : 32);
      },
    );
    assert.equal(await checker.check({ name: "app", password: "b" }, credentials, ""), "wrong");
    assert.deepEqual(work.sort(), ["bcrypt 5", "scrypt", "scrypt"]);
  }
});
