import assert from "node:assert/strict";
import { generateKeyPairSync, randomBytes } from "node:crypto";
import { chmodSync, mkdirSync, symlinkSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { makeDirectory, makeKeyPair, makeSpec } from "../../../testing/auth/auth.ts";
import { algorithms } from "../../config/index.ts";
import {
  AUTH_FILE_BYTES_MAX,
  findSecretProblem,
  findWritableProblem,
  readSecretFile,
  readTextFile,
} from "../auth-files.ts";
import { AuthConfigurationError } from "../failures.ts";
import { isSecretAlgorithm } from "./algorithms.ts";
import { AUTH_KEYS_MAX, loadKeys } from "./keys.ts";

const secret = randomBytes(32).toString("hex");

function rejected(message: RegExp) {
  return (error: unknown) => error instanceof AuthConfigurationError && message.test(error.message);
}

test("an HS256 secret needs at least 32 bytes, not counting a final line break", async () => {
  using directory = makeDirectory();
  const short = directory.write("short", `${"x".repeat(31)}\n`);
  await assert.rejects(loadKeys([makeSpec({ file: short })]), rejected(/31 bytes.*at least 32/));
  const exact = directory.write("exact", `${"x".repeat(32)}\n`);
  const [key] = await loadKeys([makeSpec({ file: exact })]);
  assert.equal(key?.key.symmetricKeySize, 32);
});

test("a secret means the same with LF, CRLF or no final line break", async () => {
  using directory = makeDirectory();
  for (const ending of ["", "\n", "\r\n"]) {
    const bytes = await readSecretFile(directory.write("secret", secret + ending));
    assert.equal(bytes.toString(), secret);
  }
  const twoBreaks = await readSecretFile(directory.write("secret", `${secret}\n\n`));
  assert.equal(twoBreaks.toString(), `${secret}\n`, "only one line break is taken off");
});

test("a secret file that other users can read is rejected, for each permission bit", async () => {
  using directory = makeDirectory();
  const file = directory.write("secret", secret);
  for (const mode of [0o640, 0o620, 0o610, 0o604, 0o602, 0o601, 0o777]) {
    chmodSync(file, mode);
    await assert.rejects(loadKeys([makeSpec({ file })]), rejected(/open to others.*chmod 0600/));
  }
  for (const mode of [0o600, 0o400]) {
    chmodSync(file, mode);
    await loadKeys([makeSpec({ file })]);
  }
});

test("a secret file may be group-readable only if root owns it, and is rejected if an unrelated user owns it", () => {
  const problem = (uid: number, mode: number): string =>
    findSecretProblem({ uid, mode }, 1000) ?? "";
  for (const mode of [0o100400, 0o100440, 0o100600, 0o100640]) assert.equal(problem(0, mode), "");
  for (const mode of [0o660, 0o650, 0o444, 0o641]) assert.match(problem(0, mode), /chmod 0640/);
  assert.equal(problem(1000, 0o600), "");
  assert.match(problem(1000, 0o640), /chmod 0600/);
  assert.match(problem(1001, 0o600), /owned by user 1001/);
  assert.match(findSecretProblem({ uid: 0, mode: 0o640 }, 0) ?? "", /chmod 0600/, "root itself");
});

test("a secret behind symlinks is checked by the permissions of the target file", async () => {
  using directory = makeDirectory();
  mkdirSync(join(directory.path, "..2026"));
  directory.write("..2026/secret", secret, 0o644);
  symlinkSync("..2026", join(directory.path, "..data"));
  symlinkSync("..data/secret", join(directory.path, "secret"));
  const file = join(directory.path, "secret");
  await assert.rejects(readSecretFile(file), rejected(/mode 0644/));
  chmodSync(file, 0o400);
  assert.equal((await readSecretFile(file)).toString(), secret);
});

test("a key file that is missing, too large, not UTF-8 or a directory is rejected", async () => {
  using directory = makeDirectory();
  await assert.rejects(readTextFile(join(directory.path, "none")), rejected(/none.*ENOENT/));
  await assert.rejects(readTextFile(directory.path), rejected(/not a regular file/));
  const large = directory.write("large", "x".repeat(AUTH_FILE_BYTES_MAX + 1));
  await assert.rejects(readTextFile(large), rejected(/large has \d+ bytes, more than/));
  await assert.rejects(
    readTextFile(directory.write("latin1", Buffer.from([0xe4, 0x20]))),
    rejected(/not valid UTF-8/),
  );
});

test("a file that other users may change is rejected", async () => {
  using directory = makeDirectory();
  const file = directory.write("policies.yaml", "policies: []");
  for (const mode of [0o646, 0o664]) {
    chmodSync(file, mode);
    await assert.rejects(readTextFile(file), rejected(/other users could change it/));
  }
  const problem = (uid: number): string => findWritableProblem({ uid, mode: 0o644 }, 1000) ?? "";
  assert.deepEqual([problem(0), problem(1000)], ["", ""]);
  assert.match(problem(1001), /owned by user 1001, who could change it/);
});

test("a public key is accepted for the algorithm that matches it", async () => {
  using directory = makeDirectory();
  for (const algorithm of algorithms) {
    if (isSecretAlgorithm(algorithm)) continue;
    const file = directory.write(`${algorithm}.pem`, makeKeyPair(algorithm).publicPem, 0o644);
    const [key] = await loadKeys([makeSpec({ algorithm, file })]);
    assert.match(key?.fingerprint ?? "", /^[0-9a-f]{12}$/);
  }
});

test("a public key of another type, curve or strength is rejected", async () => {
  using directory = makeDirectory();
  const p256 = directory.write("p256.pem", makeKeyPair("ES256").publicPem);
  const rsa = directory.write("rsa.pem", makeKeyPair("RS256").publicPem);
  const small = generateKeyPairSync("rsa", { modulusLength: 1024 }).publicKey;
  const weak = directory.write("weak.pem", small.export({ type: "spki", format: "pem" }));
  const pss = generateKeyPairSync("rsa-pss", { modulusLength: 2048, hashAlgorithm: "sha256" });
  const pssFile = directory.write("pss.pem", pss.publicKey.export({ type: "spki", format: "pem" }));
  const cases = [
    ["ES384", p256, /needs a key on secp384r1, this is prime256v1/],
    ["EdDSA", p256, /needs an Ed25519 or Ed448 key, this is ec/],
    ["RS256", p256, /needs an RSA key, this is ec/],
    ["ES256", rsa, /needs a key on prime256v1, this is rsa/],
    ["RS256", weak, /at least 2048 bits, this has 1024/],
    ["RS256", pssFile, /restricted to RSA-PSS/],
    ["PS512", pssFile, /restricted to sha256/],
  ] as const;
  for (const [algorithm, file, message] of cases) {
    await assert.rejects(loadKeys([makeSpec({ algorithm, file })]), rejected(message));
  }
  await loadKeys([makeSpec({ algorithm: "PS256", file: pssFile })]);
});

test("a public key is rejected as a secret, and a private key as a public key", async () => {
  using directory = makeDirectory();
  const { publicPem, privatePem } = makeKeyPair("RS256");
  const file = directory.write("public.pem", publicPem);
  await assert.rejects(loadKeys([makeSpec({ file })]), rejected(/PEM file.*must not be public/));
  const wrong = [
    ["private.pem", privatePem, /found PRIVATE KEY/],
    ["both.pem", privatePem + publicPem, /found PRIVATE KEY and PUBLIC KEY/],
    ["two.pem", publicPem + publicPem, /found PUBLIC KEY and PUBLIC KEY/],
    ["none.pem", "hello", /found no PEM block/],
    ["torn.pem", publicPem.slice(0, 200), /no readable public key/],
  ] as const;
  for (const [name, content, message] of wrong) {
    const spec = makeSpec({ algorithm: "RS256", file: directory.write(name, content) });
    await assert.rejects(loadKeys([spec]), rejected(message));
  }
});

test("a list of keys is rejected if it's empty, too long or has conflicts", async () => {
  using directory = makeDirectory();
  const file = directory.write("secret", secret);
  await assert.rejects(loadKeys([]), rejected(/no auth key/));
  await assert.rejects(
    loadKeys([makeSpec({ file }), makeSpec({ file })]),
    rejected(/two auth keys "test"/),
  );
  await assert.rejects(
    loadKeys([
      makeSpec({ file, name: "a", keyId: "k" }),
      makeSpec({ file, name: "b", keyId: "k" }),
    ]),
    rejected(/"a" and "b" have the same issuer/),
  );
  await assert.rejects(loadKeys([makeSpec({ file, audiences: [] })]), rejected(/an audience/));
  await assert.rejects(loadKeys([makeSpec({ file, issuer: "" })]), rejected(/an issuer/));
  const many = Array.from({ length: AUTH_KEYS_MAX + 1 }, (_, i) =>
    makeSpec({ file, name: `k${i}` }),
  );
  await assert.rejects(loadKeys(many), rejected(/33 auth keys, the limit is 32/));
  assert.equal((await loadKeys(many.slice(1))).length, AUTH_KEYS_MAX);
});

test("error messages about a secret never contain the secret", async () => {
  using directory = makeDirectory();
  const word = "correct-horse";
  const file = directory.write("secret", word);
  await assert.rejects(loadKeys([makeSpec({ file })]), (error) => !String(error).includes(word));
});
