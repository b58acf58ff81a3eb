import assert from "node:assert/strict";
import { test } from "node:test";
import { seededRandom } from "../../../../tests/seeded-random.test-kit.ts";
import { drawCommand, drawFrom } from "../../../testing/kv/random-command.ts";
import { SAMPLE_COMMANDS } from "../../../testing/kv/sample-variants.ts";
import { DecodeError } from "../../codec/index.ts";
import { FEATURE_VERSION } from "../cluster-settings.ts";
import { TRANSACTION_DEPTH_MAX } from "../transaction-tree.ts";
import type { Command, CommandHeader, Transaction } from "../types.ts";
import { toRevision } from "../types.ts";
import { decodeCommand, encodeCommand, readHeader, stampTimestamp } from "./command.ts";

const header: CommandHeader = {
  origin: 2 ** 48 - 1,
  sequence: Number.MAX_SAFE_INTEGER,
  timestampMs: 1_790_000_000_123,
};
const compact: Command = { type: "compact", revision: toRevision(7) };

test("a command decodes to what was encoded", () => {
  const draw = drawFrom(seededRandom(1));
  for (let round = 0; round < 2000; round += 1) {
    const command = drawCommand(draw, draw(100));
    const encoded = encodeCommand(header, command);
    assert.deepEqual(decodeCommand(encoded), { header, command });
    assert.deepEqual(readHeader(encoded), header);
  }
});

test("every variant of a command decodes to what was encoded", () => {
  for (const command of SAMPLE_COMMANDS)
    assert.deepEqual(
      decodeCommand(encodeCommand(header, command)).command,
      structuredClone(command),
    );
});

test("stamping the leader's time into an encoded command changes nothing else", () => {
  const command: Command = {
    type: "put",
    key: Uint8Array.of(1),
    value: Uint8Array.of(2, 3),
    condition: { type: "modRevision", revision: toRevision(2 ** 52) },
  };
  // Use a view with an offset, like a proposal that arrives from the network.
  const bytes = new Uint8Array(100);
  const encoded = encodeCommand(header, command);
  bytes.set(encoded, 31);
  const view = bytes.subarray(31, 31 + encoded.length);
  const timestampMs = 2 ** 40 + 5;
  stampTimestamp(view, timestampMs);
  assert.deepEqual(decodeCommand(view), { header: { ...header, timestampMs }, command });
});

test("a command's encoding matches the documented format", () => {
  const put: Command = {
    type: "put",
    key: Uint8Array.of(0x6b),
    value: Uint8Array.of(0x76),
    condition: { type: "modRevision", revision: toRevision(5) },
  };
  const fixed: CommandHeader = { origin: 0x0102_0304_0506, sequence: 7, timestampMs: 8 };
  assert.equal(
    Buffer.from(encodeCommand(fixed, put)).toString("hex"),
    "01000001020304050600000000000000070000000000000008" +
      "00000000016b000000000176" +
      "03000000000000000500",
  );
});

test("out-of-range numbers and empty keys are rejected when a command is encoded", () => {
  const none = { type: "none" } as const;
  const empty = new Uint8Array(0);
  for (const command of [
    { type: "delete", key: empty, condition: none },
    { type: "put", key: empty, value: empty, condition: none },
    { type: "batch", operations: [{ type: "delete", key: empty }] },
    { type: "verifyHash", index: -1, hash: 0 },
    { type: "verifyHash", index: 1, hash: 2 ** 32 },
    { type: "deleteRange", start: empty, end: empty, keysMax: 2 ** 32, bytesMax: 2 ** 24 },
  ] satisfies Command[]) {
    assert.throws(() => encodeCommand(header, command), RangeError);
  }
  assert.throws(() => encodeCommand({ ...header, origin: 2 ** 48 }, compact), RangeError);
  assert.throws(() => encodeCommand({ ...header, sequence: 2 ** 53 }, compact), RangeError);
  assert.throws(() => encodeCommand({ ...header, timestampMs: 0.5 }, compact), RangeError);
});

test("a command with an unknown version or type, or a trailing byte, is rejected", () => {
  const encoded = encodeCommand(header, compact);
  const version = Uint8Array.from(encoded);
  version[0] = FEATURE_VERSION + 1;
  const type = Uint8Array.from(encoded);
  type[25] = 99;
  for (const bytes of [version, type, Uint8Array.of(...encoded, 0), encoded.subarray(0, 25)]) {
    assert.throws(() => decodeCommand(bytes), DecodeError);
  }
  assert.throws(() => readHeader(version), DecodeError);
  assert.throws(() => stampTimestamp(version, 1), DecodeError);
  assert.throws(() => stampTimestamp(encoded.subarray(0, 25), 1), DecodeError);
});

test("decoding rejects a batch command whose operation count is too large for the remaining bytes", () => {
  const encoded = encodeCommand(header, { type: "batch", operations: [] });
  const bytes = Uint8Array.from(encoded);
  new DataView(bytes.buffer).setUint32(26, 0xffff_ffff);
  assert.throws(() => decodeCommand(bytes), /4294967295 items do not fit/);
});

test("transactions that are nested more deeply than the limit are rejected", () => {
  const nested = (depth: number): Transaction & { readonly type: "transaction" } => {
    const failure = depth === 1 ? [] : [nested(depth - 1)];
    return { type: "transaction", comparisons: [], success: [], failure };
  };
  const encode = (depth: number): Uint8Array =>
    encodeCommand(header, { ...nested(depth), keysMax: 1, bytesMax: 1 });
  const deepest = encode(TRANSACTION_DEPTH_MAX);
  assert.equal(decodeCommand(deepest).command.type, "transaction");
  assert.throws(() => encode(TRANSACTION_DEPTH_MAX + 1), RangeError);
  // Repeat the 13 bytes of one level, which follow the header, the type and the limits.
  const deeper = Buffer.concat([deepest.subarray(0, 34 + 13), deepest.subarray(34)]);
  assert.throws(() => decodeCommand(deeper), { name: "DecodeError", message: /nested too deeply/ });
});

test("an idempotent command inside another one is rejected", () => {
  const mark = { id: new Uint8Array(16), fingerprint: new Uint8Array(16) };
  const command = { type: "reject", code: "CONFLICT" } as const;
  const once = encodeCommand(header, { type: "idempotent", mark, command });
  const twice = Buffer.concat([once.subarray(0, -2), once.subarray(25)]);
  assert.throws(() => decodeCommand(twice), DecodeError);
});
