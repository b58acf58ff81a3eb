import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { makeDirectory } from "../../../tests/temporary-directory.test-kit.ts";
import { bytes } from "../../testing/crypto/crypto.ts";
import { TestKms } from "../../testing/crypto/kms-plugin.ts";
import type { CryptoErrorCode } from "./crypto-error.ts";
import type { Encryption } from "./encryption.ts";
import { openEncryption } from "./encryption.ts";
import { generateKeyRing, loadKeyRing, parseKeyRing } from "./key-ring.ts";
import { KmsPlugin } from "./kms-plugin.ts";
import { createPrivateFile } from "./private-file.ts";
import { type KeyRingDocument, wrapKeyRing } from "./wrap-key-ring.ts";
import { WrappedKeys } from "./wrapped-keys.ts";

interface Fixture {
  readonly kms: TestKms;
  readonly directory: string;
  /** The path of a generated key ring with plaintext keys. */
  readonly plain: string;
  /** The path of the same key ring, encrypted by the key service. */
  readonly wrapped: string;
  readonly ring: KeyRingDocument;
}

async function makeFixture(t: TestContext): Promise<Fixture> {
  const directory = makeDirectory(t);
  const kms = await new TestKms(t).start();
  const [plain, wrapped] = [join(directory, "plain"), join(directory, "wrapped")];
  createPrivateFile(plain, generateKeyRing());
  const ring = await wrapKeyRing(plain, new KmsPlugin(kms.socket));
  writeFileSync(wrapped, JSON.stringify(ring), { mode: 0o600 });
  return { kms, directory, plain, wrapped, ring };
}

interface Opened {
  readonly encryption: Promise<Encryption>;
  /** The reason for each wait on the key service. */
  readonly reasons: string[];
  readonly errors: string[];
}

/**
 * Starts to open a key ring.
 * @param onWaiting called after each failed attempt
 */
function open({ kms, directory }: Fixture, path: string, onWaiting = async () => {}): Opened {
  const [reasons, errors]: [string[], string[]] = [[], []];
  const encryption = openEncryption({
    keyRingPath: path,
    keyUsePath: join(directory, "keys-in-use"),
    wrappedKeys: new WrappedKeys(new KmsPlugin(kms.socket)),
    pollMs: 1000,
    runtime: {
      every: () => () => {},
      after: (_ms, task) => {
        setImmediate(task);
        return () => {};
      },
    },
    log: { info: () => {}, error: (fields) => errors.push(JSON.stringify(fields)) },
    onWaiting: async (reason) => {
      reasons.push(reason);
      await onWaiting();
    },
  });
  return { encryption, reasons, errors };
}

function rejection(code: CryptoErrorCode, message: RegExp) {
  return { code, message };
}

test("a KMS-wrapped key ring yields the same keys, and its file reveals none", async (t) => {
  const at = await makeFixture(t);
  const keys: Record<string, string> = JSON.parse(readFileSync(at.plain, "utf8")).keys;
  for (const key of Object.values(keys)) assert.ok(!JSON.stringify(at.ring).includes(key));
  const before = await open(at, at.plain).encryption;
  before.use(before.active());
  const sealed = before.seal(bytes("a"), bytes("v"));
  assert.deepEqual((await open(at, at.wrapped).encryption).open(bytes("a"), sealed), bytes("v"));
});

test("a starting node waits for the key service, and reports why", async (t) => {
  const at = await makeFixture(t);
  await at.kms.stop();
  at.kms.rejection = "no permission";
  const opened = open(at, at.wrapped, async () => {
    // The key service is first down, then rejects requests, and then works.
    if (opened.reasons.length === 1) await at.kms.start();
    if (opened.reasons.at(-1)?.includes("gRPC status") === true) at.kms.rejection = "";
  });
  await opened.encryption;
  const [down = "", ...rejected] = opened.reasons;
  assert.match(down, /^key service .*socket: connect ENOENT/);
  assert.match(rejected.at(-1) ?? "", /request failed with gRPC status 7: no permission$/);
});

test("a running node needs the key service only for new keys", async (t) => {
  const at = await makeFixture(t);
  const { encryption: opening, errors } = open(at, at.wrapped);
  const encryption = await opening;
  const { calls } = at.kms;
  const both = join(at.directory, "both");
  const added = {
    ...at.ring,
    keys: { ...at.ring.keys, added: Buffer.alloc(32, "k1").toString("base64") },
  };
  writeFileSync(both, JSON.stringify(added), { mode: 0o600 });
  const next = await wrapKeyRing(both, new KmsPlugin(at.kms.socket));
  assert.equal(next.keys[at.ring.active], at.ring.keys[at.ring.active], "encrypted once");
  assert.ok(at.kms.calls > calls);
  await at.kms.stop();
  writeFileSync(at.wrapped, `${JSON.stringify(at.ring)}\n\n`, { mode: 0o600 });
  encryption.poll();
  assert.equal(encryption.stats().reloads, 1, "it knows these keys");
  writeFileSync(at.wrapped, JSON.stringify(next), { mode: 0o600 });
  while (errors.length === 0) {
    encryption.poll();
    await new Promise(setImmediate);
  }
  assert.match(errors.join(), /KEY_SERVICE_UNAVAILABLE/);
  assert.deepEqual(encryption.ids, [at.ring.active]);
  await at.kms.start();
  while (encryption.ids.length === 1) {
    encryption.poll();
    await new Promise(setImmediate);
  }
  assert.equal(encryption.stats().reloadProblem, null);
});

test("a wrapped key is rejected under another ID, if damaged, or without a KMS", async (t) => {
  const { kms, ring, wrapped: path } = await makeFixture(t);
  const { active, keys } = ring;
  const key = keys[active] ?? "";
  const parse = async (changes: object, service: KmsPlugin | null = new KmsPlugin(kms.socket)) => {
    const wrapped = new WrappedKeys(service);
    const changed = JSON.stringify({ ...ring, ...changes });
    return await wrapped.whenOpened(() => parseKeyRing(changed, path, wrapped));
  };
  await parse({});
  const moved = rejection("KEY_RING_INVALID", /was encrypted as another key/);
  await assert.rejects(parse({ id: "ring-2" }), moved);
  await assert.rejects(parse({ active: "k", keys: { k: key } }), moved);
  const damaged = { keys: { [active]: "kms-v2:AAAA" } };
  await assert.rejects(parse(damaged), rejection("KEY_RING_INVALID", /can't be read/));
  const none = rejection("KEY_RING_INVALID", /set keyService.socket/);
  await assert.rejects(parse({}, null), none);
  assert.throws(() => loadKeyRing(path), none);
});

test("if the key service unwraps the wrong encryption key, the result isn't cached and the next attempt asks again", async () => {
  const responses = ["another key", "r\0k\0key"].map(bytes);
  const wrapped = new WrappedKeys({
    wrap: async (plain) => plain,
    unwrap: async () => responses.shift() ?? assert.fail("asked again"),
  });
  const openKey = () =>
    wrapped.whenOpened(() => wrapped.open({ ringId: "r", keyId: "k" }, "kms-v2:AAAA"));
  await assert.rejects(openKey(), rejection("KEY_RING_INVALID", /was encrypted as another key/));
  await new Promise(setImmediate);
  assert.equal((await openKey()).toString(), "key");
});
