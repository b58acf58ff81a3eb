import assert from "node:assert/strict";
import { test } from "node:test";
import { DecodeError, decode, encode, NewerVersionError } from "../codec/index.ts";
import { FEATURE_VERSION, settingsAfter } from "./cluster-settings.ts";
import { decodeCommand, encodeCommand, readHeader, stampTimestamp } from "./codec/command.ts";
import { settingsFormat } from "./codec/settings.ts";
import { type ClusterSettings, type Command, toRevision } from "./types.ts";

const sealingKey = { id: "k1", fingerprint: "ab".repeat(16) };
const header = { origin: 1, sequence: 2, timestampMs: 3 };
const NEXT = FEATURE_VERSION + 1;
const upgrade = new RegExp(
  `^needs feature version ${NEXT}, this version supports ${FEATURE_VERSION}: upgrade this node$`,
);

function isFromTheFuture(error: unknown): boolean {
  return error instanceof NewerVersionError && upgrade.test(error.message);
}

const other = { id: "other", fingerprint: "f" };

/** Returns a view of the state just before log entry 9. */
function viewOf(settings: ClusterSettings): Parameters<typeof settingsAfter>[0] {
  return {
    ...{ index: 9, timestampMs: 80, revision: toRevision(70), settings },
  };
}

function changeTo(
  settings: ClusterSettings,
  configurationIndex = 5,
): Extract<Command, { type: "changeSettings" }> {
  return {
    type: "changeSettings",
    settings,
    configurationIndex,
  };
}

test("cluster settings survive encoding and decoding", () => {
  for (const settings of [
    { featureVersion: 1, sealingKey: null },
    { featureVersion: 1, sealingKey },
  ]) {
    assert.deepEqual(decode(settingsFormat, encode(settingsFormat, settings)), settings);
    const command = changeTo(settings);
    assert.deepEqual(decodeCommand(encodeCommand(header, command)), { header, command });
  }
});

test("a command from a newer version is distinguished from a damaged one", () => {
  const encoded = encodeCommand(header, changeTo({ featureVersion: 1, sealingKey }));
  const future = Uint8Array.from(encoded);
  future[0] = NEXT;
  future[25] = 99;
  assert.throws(() => decodeCommand(future), isFromTheFuture);
  assert.throws(() => readHeader(future), isFromTheFuture);
  assert.throws(() => stampTimestamp(future, 1), isFromTheFuture);
  const damaged = Uint8Array.from(encoded);
  damaged[25] = 99;
  assert.throws(
    () => decodeCommand(damaged),
    (error) => error instanceof DecodeError && !(error instanceof NewerVersionError),
  );
});

test("a settings change that needs a newer version is rejected before it's applied", () => {
  const encoded = encodeCommand(header, changeTo({ featureVersion: NEXT, sealingKey }));
  assert.throws(() => decodeCommand(encoded), isFromTheFuture);
});

test("a change of cluster settings is ignored if the membership changed after the leader checked the members' support", () => {
  const present = { featureVersion: 2, sealingKey: null };
  const wanted = { featureVersion: 3, sealingKey };
  const view = viewOf(present);
  assert.deepEqual(settingsAfter(view, changeTo(wanted, 5), 5), wanted);
  assert.equal(settingsAfter(view, changeTo(wanted, 5), 6), null);
  assert.equal(settingsAfter(view, changeTo({ featureVersion: 1, sealingKey }, 5), 5), null);
});

test("setting the first encryption key of an empty store marks re-encryption as already finished", () => {
  const wanted = { featureVersion: 1, sealingKey };
  const empty = { ...viewOf({ featureVersion: 1, sealingKey: null }), revision: toRevision(1) };
  const done = { startedAt: 9, keysDone: 0, next: null, revision: 0, endedAtMs: 80 };
  assert.deepEqual(settingsAfter(empty, changeTo(wanted), 5)?.reencryption, done);
  const others = [
    settingsAfter({ ...empty, revision: toRevision(2) }, changeTo(wanted), 5),
    settingsAfter({ ...empty, settings: { ...wanted, sealingKey: other } }, changeTo(wanted), 5),
  ];
  for (const settings of others) assert.equal(settings?.reencryption, undefined);
});

test("re-encryption applies each batch of keys once and in order, and restarts when the encryption key changes", () => {
  const from = Buffer.from("m");
  const part = { type: "reencrypt", startedAt: 9, from: new Uint8Array(0), keys: 3 } as const;
  let settings: ClusterSettings = { featureVersion: 1, sealingKey };
  const after = (command: Command): ClusterSettings | null => {
    const next = settingsAfter(viewOf(settings), command, 5);
    settings = next ?? settings;
    return next;
  };
  assert.equal(after({ ...part, next: from, values: [] }), null, "none has begun");
  assert.deepEqual(after({ type: "beginReencryption" })?.reencryption?.next, part.from);
  assert.equal(after({ type: "beginReencryption" }), null, "it has begun");
  assert.equal(after({ ...part, startedAt: 8, next: from, values: [] }), null, "an earlier one");
  assert.equal(after({ ...part, next: from, values: [] })?.reencryption?.keysDone, 3);
  assert.equal(after({ ...part, next: null, values: [] }), null, "this part is done");
  assert.deepEqual(after({ ...part, from, next: null, values: [] })?.reencryption, {
    ...{ startedAt: 9, keysDone: 6, next: null },
    ...{ revision: toRevision(70), endedAtMs: 80 },
  });
  const upgraded = after(changeTo({ featureVersion: 2, sealingKey }));
  assert.equal(upgraded?.reencryption?.keysDone, 6);
  const rotated = after(changeTo({ featureVersion: 2, sealingKey: { ...sealingKey, id: "k2" } }));
  assert.equal(rotated?.reencryption, undefined);
});
