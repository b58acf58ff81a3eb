import assert from "node:assert/strict";
import {
  appendFileSync,
  chmodSync,
  existsSync,
  mkdirSync,
  readFileSync,
  renameSync,
  rmSync,
  symlinkSync,
  truncateSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { makeDirectory } from "../../../tests/temporary-directory.test-kit.ts";
import { bytes, key, rejects } from "../../testing/crypto/crypto.ts";
import type { SealingKey } from "../kv/index.ts";
import type { CryptoErrorCode } from "./crypto-error.ts";
import { Encryption } from "./encryption.ts";
import { keyIdOf } from "./value-cipher.ts";
import { WrappedKeys } from "./wrapped-keys.ts";

interface Fixture {
  readonly directory: string;
  readonly ring: string;
  readonly use: string;
  readonly logs: string[];
}

function makeFixture(t: TestContext): Fixture {
  const directory = makeDirectory(t);
  return {
    directory,
    ring: join(directory, "ring"),
    use: join(directory, "keys-in-use"),
    logs: [],
  };
}

/**
 * Writes a key ring file.
 * @param active the active key; `ring-2/k1` also sets the ring's ID
 */
function write(path: string, active: string, keys: Record<string, number>): void {
  const encoded = Object.entries(keys).map(([name, seed]) => [name, key(seed)]);
  const [id = "", keyId = ""] = active.includes("/") ? active.split("/") : ["ring-1", active];
  const content = { version: 1, id, active: keyId, keys: Object.fromEntries(encoded) };
  rmSync(path, { force: true });
  writeFileSync(path, JSON.stringify(content), { mode: 0o600 });
}

/** Starts encryption with `sealingKey`, or by default with the key ring's active key. */
function start(
  { ring, use, logs }: Fixture,
  sealingKey?: SealingKey,
): Encryption & { timers: () => number } {
  let timers = 0;
  const log = (fields: object, message: string): void => {
    logs.push(`${message} ${JSON.stringify(fields)}`);
  };
  const encryption = new Encryption({
    keyRingPath: ring,
    keyUsePath: use,
    wrappedKeys: new WrappedKeys(null),
    pollMs: 1_000,
    runtime: {
      every: () => {
        timers += 1;
        return () => {
          timers -= 1;
        };
      },
    },
    log: { info: log, error: log },
  });
  encryption.use(sealingKey ?? encryption.active());
  return Object.assign(encryption, { timers: () => timers });
}

test("an encryption key's ID is recorded on disk at startup, before the key encrypts anything", (t) => {
  const at = makeFixture(t);
  write(at.ring, "k1", { k1: 1, k2: 2 });
  start(at);
  const note = readFileSync(at.use, "latin1");
  assert.match(
    note,
    /^kvcluster-keys-in-use 1 ring-1 [0-9a-f]{8}\n\+ k1 [0-9a-f]{32} [0-9a-f]{8}\n/,
  );
  assert.match(note, /\+ k2 /);
  assert.equal(note.includes(key(1)), false);
  start(at);
  assert.equal(readFileSync(at.use, "latin1"), note, "nothing is written twice");
});

test("startup fails and names a missing key, and succeeds once the key is back", (t) => {
  const at = makeFixture(t);
  write(at.ring, "k1", { k1: 1 });
  const sealed = start(at).seal(bytes("a"), bytes("v"));
  write(at.ring, "k3", { k3: 3 });
  rejects(() => start(at), "KEY_MISSING", /ring ring-1 lacks key k1, /);
  write(at.ring, "k3", { k1: 1, k3: 3 });
  assert.deepEqual(start(at).open(bytes("a"), sealed), bytes("v"));
  write(at.ring, "k4", { k4: 4 });
  rejects(() => start(at), "KEY_MISSING", /lacks keys k1, k3, /);
});

test("a node doesn't start if its key ring was swapped for another, or an encryption key changed under the same ID", (t) => {
  const at = makeFixture(t);
  write(at.ring, "k1", { k1: 1 });
  start(at);
  write(at.ring, "ring-2/k1", { k1: 1 });
  rejects(() => start(at), "KEY_RING_CHANGED", /encrypted with ring ring-1, this is ring ring-2/);
  write(at.ring, "k1", { k1: 9 });
  rejects(() => start(at), "KEY_RING_CHANGED", /key k1 of ring ring-1 is not the key/);
});

test("a changed key ring file is reloaded without a restart", (t) => {
  const at = makeFixture(t);
  write(at.ring, "k1", { k1: 1 });
  const encryption = start(at);
  const old = encryption.seal(bytes("a"), bytes("v"));
  encryption.poll();
  assert.equal(encryption.stats().reloads, 0, "nothing changed");
  write(at.ring, "k2", { k1: 1, k2: 2 });
  encryption.poll();
  assert.equal(encryption.stats().reloads, 1);
  assert.equal(encryption.stats().activeKey, "k2");
  assert.equal(keyIdOf(encryption.seal(bytes("a"), bytes("v"))), "k1", "others may lack k2");
  encryption.use(encryption.active());
  assert.equal(keyIdOf(encryption.seal(bytes("a"), bytes("v"))), "k2");
  assert.deepEqual(encryption.open(bytes("a"), old), bytes("v"));
  assert.match(readFileSync(at.use, "latin1"), /\+ k2 /);
  assert.equal(encryption.timers(), 1);
  encryption.close();
  assert.equal(encryption.timers(), 0);
});

test("a key ring is reloaded when Kubernetes swaps its Secret's symbolic link", (t) => {
  const at = makeFixture(t);
  // Use the kubelet's layout: ring -> ..data/ring, and ..data -> ..<timestamp>, swapped by rename.
  const publish = (stamp: string, active: string, keys: Record<string, number>): void => {
    mkdirSync(join(at.directory, stamp));
    write(join(at.directory, stamp, "ring"), active, keys);
    symlinkSync(stamp, join(at.directory, "..data_tmp"));
    renameSync(join(at.directory, "..data_tmp"), join(at.directory, "..data"));
  };
  publish("..2026_1", "k1", { k1: 1 });
  symlinkSync("..data/ring", at.ring);
  const encryption = start(at);
  publish("..2026_2", "k2", { k1: 1, k2: 2 });
  rmSync(join(at.directory, "..2026_1"), { recursive: true });
  encryption.poll();
  assert.equal(encryption.stats().activeKey, "k2");
});

test("an invalid key ring file is logged once and counted, and the old ring stays", (t) => {
  const at = makeFixture(t);
  write(at.ring, "k1", { k1: 1, k2: 2 });
  const encryption = start(at);
  const bad: readonly [() => void, CryptoErrorCode][] = [
    [() => writeFileSync(at.ring, "{", { mode: 0o600 }), "KEY_RING_INVALID"],
    [() => write(at.ring, "k1", { k1: 1 }), "KEY_MISSING"],
    [() => write(at.ring, "ring-2/k1", { k1: 1, k2: 2 }), "KEY_RING_CHANGED"],
    [() => write(at.ring, "k1", { k1: 7, k2: 2 }), "KEY_RING_CHANGED"],
    [() => chmodSync(at.ring, 0o644), "KEY_RING_PERMISSIONS"],
    [() => rmSync(at.ring), "KEY_RING_UNREADABLE"],
  ];
  for (const [index, [spoil, code]] of bad.entries()) {
    spoil();
    encryption.poll();
    encryption.poll();
    const stats = encryption.stats();
    assert.equal(stats.reloadProblem?.code, code);
    assert.equal(stats.reloadFailures, 2 * (index + 1));
    assert.equal(at.logs.length, index + 1, "logged once");
    const sealed = encryption.seal(bytes("a"), bytes("v"));
    assert.deepEqual(encryption.open(bytes("a"), sealed), bytes("v"));
  }
  write(at.ring, "k2", { k1: 1, k2: 2 });
  encryption.poll();
  assert.equal(encryption.stats().reloadProblem, null);
  assert.equal(encryption.stats().activeKey, "k2");
});

test("retired keys may be removed from the ring, before and after a restart", (t) => {
  const at = makeFixture(t);
  write(at.ring, "k2", { k1: 1, k2: 2 });
  const encryption = start(at);
  assert.deepEqual(encryption.olderKeys, ["k1"]);
  encryption.retireOlderKeys();
  assert.deepEqual(encryption.olderKeys, []);
  start(at);
  write(at.ring, "k2", { k2: 2 });
  encryption.poll();
  assert.equal(encryption.stats().reloadProblem, null);
  start(at);
  write(at.ring, "k1", { k1: 1, k2: 2 });
  start(at);
  write(at.ring, "k2", { k2: 2 });
  rejects(() => start(at), "KEY_MISSING", /k1/);
});

test("an encryption key that was no longer needed is required at startup again once the cluster reuses it", (t) => {
  const [at, other] = [makeFixture(t), makeFixture(t)];
  write(at.ring, "k1", { k1: 1, k2: 2 });
  write(other.ring, "k2", { k2: 2 });
  const encryption = start(at);
  encryption.retireOlderKeys();
  encryption.use(start(other).active());
  encryption.use(encryption.active());
  assert.deepEqual(encryption.olderKeys, ["k2"]);
  write(at.ring, "k1", { k1: 1 });
  rejects(() => start(at), "KEY_MISSING", /k2/);
});

test("a torn last line of the key-use file is dropped, and other damage is rejected", (t) => {
  const at = makeFixture(t);
  write(at.ring, "k1", { k1: 1 });
  start(at);
  const whole = readFileSync(at.use, "latin1");
  appendFileSync(at.use, "+ k2 0123");
  start(at);
  assert.equal(readFileSync(at.use, "latin1"), whole);
  for (let at2 = 0; at2 < whole.length; at2 += 1) {
    const damaged = Buffer.from(whole, "latin1");
    damaged[at2] = (damaged[at2] ?? 0) ^ 1;
    // A damaged end of the last line looks like a torn write, so the key is recorded again.
    if (at2 === whole.length - 1) continue;
    writeFileSync(at.use, damaged);
    rejects(() => start(at), "KEY_USE_DAMAGED", /line [123] is damaged/);
  }
  truncateSync(at.use, 0);
  rejects(() => start(at), "KEY_USE_DAMAGED", /empty/);
});

test("the key-use file is recreated if a crash interrupted its creation", (t) => {
  const at = makeFixture(t);
  write(at.ring, "k1", { k1: 1 });
  writeFileSync(`${at.use}.new`, "kvclus");
  start(at);
  assert.match(readFileSync(at.use, "latin1"), /\+ k1 /);
  assert.equal(existsSync(`${at.use}.new`), false);
});

test("a value that already uses the current key isn't re-encrypted, and repeated decryption failures log once", (t) => {
  const at = makeFixture(t);
  write(at.ring, "k1", { k1: 1 });
  const encryption = start(at);
  const old = encryption.seal(bytes("a"), bytes("v"));
  write(at.ring, "k2", { k1: 1, k2: 2 });
  encryption.poll();
  encryption.use(encryption.active());
  const sealed = encryption.reseal(bytes("a"), old) ?? assert.fail();
  assert.equal(keyIdOf(sealed), "k2");
  assert.deepEqual(encryption.open(bytes("a"), sealed), bytes("v"));
  assert.equal(encryption.reseal(bytes("a"), sealed), null);
  const before = at.logs.length;
  rejects(() => encryption.reseal(bytes("b"), old), "RECORD_REJECTED", /damaged/);
  rejects(() => encryption.reseal(bytes("b"), old), "RECORD_REJECTED", /damaged/);
  assert.equal(at.logs.length, before + 1);
});

test("a node encrypts nothing until it has the cluster's exact encryption key", (t) => {
  const [at, other] = [makeFixture(t), makeFixture(t)];
  write(at.ring, "k1", { k1: 1 });
  write(other.ring, "k2", { k1: 1, k2: 2 });
  const encryption = start(at);
  encryption.use(start(other).active());
  const message = /^key ring ring-1 lacks key k2, which the cluster encrypts with$/;
  rejects(() => encryption.seal(bytes("a"), bytes("v")), "SEALING_KEY_MISSING", message);
  assert.match(encryption.problem(), message);
  write(at.ring, "k1", { k1: 1, k2: 7 });
  encryption.poll();
  assert.match(encryption.problem(), message, "another key with the same id");
});

test("a node switches to the cluster's encryption key once its key file has it, even if the file prefers another", (t) => {
  const [at, other] = [makeFixture(t), makeFixture(t)];
  write(at.ring, "k1", { k1: 1 });
  write(other.ring, "k2", { k1: 1, k2: 2 });
  const encryption = start(at);
  encryption.use(start(other).active());
  write(at.ring, "k1", { k1: 1, k2: 2 });
  encryption.poll();
  assert.equal(encryption.problem(), "");
  assert.equal(keyIdOf(encryption.seal(bytes("a"), bytes("v"))), "k2");
});

test("a node that joined with the wrong key ring doesn't encrypt values until it gets the cluster's key ring", (t) => {
  const cluster = makeFixture(t);
  write(cluster.ring, "k1", { k1: 1 });
  const leader = start(cluster);
  const sealed = leader.seal(bytes("a"), bytes("v"));
  for (const wrong of ["ring-2/k1", "k1", "k9"]) {
    for (const isRestarted of [true, false]) {
      const at = makeFixture(t);
      write(at.ring, wrong, { k1: 7, k9: 9 });
      let joiner = start(at, leader.active());
      rejects(() => joiner.seal(bytes("a"), bytes("v")), "SEALING_KEY_MISSING", /lacks key k1/);
      write(at.ring, "k1", { k1: 1 });
      if (isRestarted) joiner = start(at, leader.active());
      else joiner.poll();
      assert.deepEqual(joiner.open(bytes("a"), sealed), bytes("v"));
      assert.deepEqual(leader.open(bytes("b"), joiner.seal(bytes("b"), bytes("w"))), bytes("w"));
      write(at.ring, wrong, { k1: 7, k9: 9 });
      rejects(() => start(at), "KEY_RING_CHANGED", /ring-1/);
    }
  }
});
