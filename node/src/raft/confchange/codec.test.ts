import assert from "node:assert/strict";
import { test } from "node:test";
import { seededRandom } from "../../../../tests/seeded-random.test-kit.ts";
import { testMember } from "../../../testing/raft/test-cluster.ts";
import { DecodeError } from "../../codec/index.ts";
import { type Configuration, decodeConfiguration, encodeConfiguration } from "../index.ts";

const configuration: Configuration = {
  members: [
    testMember(1),
    { ...testMember(2, "learner"), name: "näme", demoted: true },
    { ...testMember(2 ** 40, "learner") },
  ],
};

test("a configuration round-trips through its encoding, with learners and demotions", () => {
  assert.deepEqual(decodeConfiguration(encodeConfiguration(configuration)), configuration);
  assert.deepEqual(decodeConfiguration(encodeConfiguration({ members: [] })), { members: [] });
});

test("an unknown version or role, members out of order and left-over bytes are rejected", () => {
  const bytes = encodeConfiguration(configuration);
  const damaged = (at: number, value: number): Uint8Array => bytes.with(at, value);
  assert.throws(() => decodeConfiguration(damaged(0, 2)), DecodeError);
  assert.throws(() => decodeConfiguration(damaged(13, 9)), DecodeError);
  assert.throws(() => decodeConfiguration(damaged(12, 9)), DecodeError);
  assert.throws(() => decodeConfiguration(damaged(12, 0)), DecodeError);
  assert.throws(() => decodeConfiguration(new Uint8Array([...bytes, 0])), DecodeError);
});

test("decoding damaged bytes either returns a configuration or throws DecodeError", () => {
  const random = seededRandom(7);
  const bytes = encodeConfiguration(configuration);
  for (let n = 0; n < 5_000; n += 1) {
    const copy = bytes.slice(0, Math.floor(random() * (bytes.length + 1)));
    for (let flips = 0; flips < 3; flips += 1) {
      if (copy.length > 0) copy[Math.floor(random() * copy.length)] = Math.floor(random() * 256);
    }
    try {
      decodeConfiguration(copy);
    } catch (error) {
      assert.ok(error instanceof DecodeError, String(error));
    }
  }
});
