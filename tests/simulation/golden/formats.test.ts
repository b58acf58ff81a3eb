/**
 * Every format on disk and between nodes, byte by byte. A difference means that nodes of two
 * releases can't share a cluster or a data directory, unless the change waits for a feature version
 * (docs/adr/0006-formats.md). `UPDATE=1` records again.
 */
import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { DecodeError, decode, encode, type Format } from "../../../node/src/codec/index.ts";
import { failureFormat } from "../../../node/src/kv/codec/result.ts";
import {
  type Command,
  type Condition,
  encodeCommand,
  resultFormat,
  toRevision,
} from "../../../node/src/kv/index.ts";
import type { EngineRow } from "../../../node/src/mvcc/index.ts";
import {
  encodeConfiguration,
  toClusterId,
  toLogIndex,
  toTerm,
} from "../../../node/src/raft/index.ts";
import { methodFormat } from "../../../node/src/shards/rpc/calls.ts";
import { readWhole } from "../../../node/src/storage/files.ts";
import { writePeerMessage } from "../../../node/src/transport/codec/peer-message.ts";
import { SegmentWriter } from "../../../node/src/transport/codec/segment-writer.ts";
import { FRAME_TYPES, route } from "../../../node/src/transport/connection/frame.ts";
import { DialHandshake, PURPOSES } from "../../../node/src/transport/connection/handshake.ts";
import { SAMPLE_IMPORT } from "../../../node/testing/kv/sample-import.ts";
import { SAMPLE_COMMANDS, SAMPLE_RESULTS } from "../../../node/testing/kv/sample-variants.ts";
import { SIMULATED_ROOT } from "../../../node/testing/storage/simulated.ts";
import {
  append,
  apply,
  CONFIGURATION,
  exportFrom,
  newDisk,
  openOn,
} from "../../../node/testing/storage/storage.ts";
import { direction, messages } from "../../../node/testing/transport/codec/messages.ts";

const BYTES_PER_LINE = 32;
const CLUSTER = toClusterId("00112233445566778899aabbccddeeff");
const KEY = Buffer.from("key");
const LARGE = Buffer.from("large");

function put(
  key: string,
  valueBytes: number,
  condition: Condition = { type: "none" },
): Extract<Command, { type: "put" }> {
  const value = new Uint8Array(valueBytes).fill(0xaa);
  return { type: "put", key: Buffer.from(key), value, condition };
}

function one(start: Uint8Array) {
  return { start, end: null };
}

const none = { comparisons: [], success: [], failure: [] };
const putKey = { type: "put", key: KEY, value: KEY, returnsPrevious: true } as const;

/** A transaction with every kind of comparison and operation. Its nested one puts `b`. */
const transaction: Command = {
  type: "transaction",
  keysMax: 2 ** 32 - 1,
  bytesMax: 2 ** 31,
  comparisons: [
    { range: one(KEY), target: "version", operator: "=", operand: 0 },
    { range: one(KEY), target: "createRevision", operator: ">", operand: -1 },
    { range: one(KEY), target: "modRevision", operator: "<", operand: 2 ** 53 },
    { range: { start: KEY, end: LARGE }, target: "lease", operator: "!=", operand: 2n ** 64n - 1n },
    { range: one(KEY), target: "value", holds: true, keys: 0, revision: toRevision(2 ** 40) },
  ],
  success: [
    { type: "transaction", ...none, success: [{ ...put("b", 1), returnsPrevious: false }] },
  ],
  failure: [
    { ...putKey, lease: 7n, mustExist: true },
    { ...putKey, lease: "kept", keepsValue: true, valueRevision: toRevision(2 ** 40) },
    { type: "delete", range: one(KEY), returnsPrevious: true },
    { type: "range", revision: toRevision(2 ** 40) },
    { type: "reject", code: "KEY_NOT_FOUND" },
  ],
};

/** The log index of the entry that starts the re-encryption. */
const REENCRYPTION_INDEX = 26;

const mark = { id: Buffer.from("id of a request."), fingerprint: Buffer.from("its fingerprint.") };

const commands: readonly Command[] = [
  put("key", 3),
  put("large", 2000),
  put("key", 4, { type: "modRevision", revision: toRevision(2) }),
  put("large", 1),
  { type: "delete", key: KEY, condition: { type: "exists" } },
  { type: "batch", operations: [put("a", 1), { type: "delete", key: LARGE }] },
  transaction,
  { type: "deleteRange", start: KEY, end: new Uint8Array(0), keysMax: 9, bytesMax: 2 ** 24 },
  { type: "compact", revision: toRevision(3) },
  { type: "verifyHash", index: 1024, hash: 5 },
  {
    type: "changeSettings",
    settings: { featureVersion: 1, sealingKey: { id: "k1", fingerprint: "f1" } },
    configurationIndex: 1,
  },
  { type: "grantLease", lease: 2n ** 64n - 1n, ttlMs: 2 ** 40, owner: "o", leasesMax: 2 ** 32 - 1 },
  { ...put("c", 1), lease: 2n ** 64n - 1n },
  { type: "batch", operations: [{ ...put("c", 2), lease: "kept" }] },
  { type: "grantLease", lease: 1n, ttlMs: 1000, owner: "", leasesMax: 2 },
  { type: "revokeLease", lease: 1n, intervals: [{ start: "a/", end: "a0" }] },
  { type: "grantLease", lease: 1n, ttlMs: 1000, owner: "o", leasesMax: 2 },
  { type: "expireLease", lease: 1n, term: 2 ** 40, grantedAt: 18 },
  { type: "expireLease", lease: 1n, term: 1, grantedAt: 2 ** 40 },
  { type: "idempotent", mark, command: put("d", 1) },
  { type: "idempotent", mark, command: put("d", 1) },
  {
    type: "idempotent",
    mark: { ...mark, id: mark.fingerprint },
    command: { type: "reject", code: "LEASE_NOT_FOUND" },
  },
  put("a", 3),
  {
    type: "changeSettings",
    settings: { featureVersion: 1, sealingKey: { id: "k2", fingerprint: "f2" } },
    configurationIndex: 1,
  },
  { type: "beginReencryption" },
  {
    ...{ type: "reencrypt", startedAt: REENCRYPTION_INDEX, from: new Uint8Array(0) },
    ...{ next: Buffer.from("b"), keys: 1 },
    values: [
      { key: Buffer.from("a"), modRevision: toRevision(12), value: Buffer.from("\x01\x02k2") },
    ],
  },
  {
    type: "idempotent",
    mark: { ...mark, id: Buffer.from("id of one more..") },
    command: { type: "readOnlyTransaction", revision: toRevision(3), succeeded: true },
  },
  {
    ...{ type: "checkpointLeases", term: 1, clockMs: 2 ** 40 },
    ...{
      idle: [{ lease: 1n, grantedAt: 18 }],
      renewed: [{ lease: 2n ** 64n - 1n, grantedAt: 13 }],
    },
  },
];

/** Formats bytes as hexadecimal. A long run of one byte is written once, with its count. */
function toHex(bytes: Uint8Array): string[] {
  const lines: string[] = [];
  let line = "";
  const end = (): void => {
    if (line !== "") lines.push(line);
    line = "";
  };
  for (let at = 0; at < bytes.length; ) {
    let next = at;
    while (next < bytes.length && bytes[next] === bytes[at]) next += 1;
    const digits = (bytes[at] ?? 0).toString(16).padStart(2, "0");
    if (next - at >= BYTES_PER_LINE) {
      end();
      lines.push(`${digits} × ${next - at}`);
      at = next;
      continue;
    }
    line += digits;
    at += 1;
    if (line.length === 2 * BYTES_PER_LINE) end();
  }
  end();
  return lines;
}

function section(title: string, lines: readonly string[]): string {
  return [`# ${title}`, ...lines, ""].join("\n");
}

function compare(name: string, found: string): void {
  const path = join(import.meta.dirname, "formats", name);
  if (process.env["UPDATE"] === "1") writeFileSync(path, found);
  assert.equal(found, readFileSync(path, "utf8"), "UPDATE=1 shows the difference");
}

function diskAfter(applied: readonly Command[]): string {
  const disk = newDisk(1);
  const storage = openOn(disk);
  const term = toTerm(1);
  const entries = applied.map((command, at) => {
    const header = { origin: 2 ** 48 - 1, sequence: 2 ** 32 + at, timestampMs: 2 ** 41 };
    const data = encodeCommand(header, command);
    return { index: toLogIndex(2 + at), term, type: "command", data } as const;
  });
  const last = toLogIndex(2 + entries.length);
  const data = encodeConfiguration(CONFIGURATION);
  append(storage, [...entries, { index: last, term, type: "configuration", data }]);
  apply(storage, last);
  const { chunks } = exportFrom(storage);
  const member = `${SIMULATED_ROOT}/member`;
  const read = (path: string): Uint8Array => readWhole(disk.files, `${member}/${path}`);
  const text = (path: string): string =>
    section(path, [Buffer.from(read(path)).toString().trimEnd()]);
  const rows: EngineRow[] = [];
  disk.states.open("state-1", (engine) => {
    const all = engine.iterate({ start: Uint8Array.of(0), end: Uint8Array.of(0xff) });
    rows.push(...all.next(1000));
    all.close();
  });
  const found = [
    text("identity.json"),
    text("CURRENT"),
    ...disk.files.list(`${member}/log`).map((name) => section(name, toHex(read(`log/${name}`)))),
    ...rows.map(({ key, value }) => section(`row ${toHex(key).join("")}`, toHex(value))),
    ...chunks.map((chunk, at) => section(`chunk ${at} of a snapshot`, toHex(chunk))),
  ];
  return found.join("\n");
}

test("the bytes that a node writes to its disk match the golden file", () =>
  compare("disk.txt", diskAfter(commands)));

test("the bytes that an import writes to the disk match the golden file", () =>
  compare("import.txt", diskAfter(SAMPLE_IMPORT)));

test("the bytes that continuous backups write to the disk match the golden file", () => {
  const progress = {
    ...{ index: 2 ** 40, revision: 2 ** 52, timeMs: 2 ** 42, inheritedKeys: ["k0"] },
    keys: [
      { id: "k1", until: 7 },
      { id: "k2", until: null },
    ],
  };
  const timeline = {
    ...{ id: CLUSTER, beganAtMs: 2 ** 41, parent: "", origin: "branch" as const },
    ...{ parentRevision: 1, firstRevision: 2 ** 50 },
  };
  const steps = [
    { type: "begin", term: 1, clusterId: CLUSTER, timeline, inheritedShards: ["s"], progress },
    { type: "claim", term: 1, timeline: CLUSTER, writer: "1.w", revisionMin: 0 },
    { type: "checkpoint", term: 1, timeline: CLUSTER, progress },
    { type: "demote" },
    { type: "cancel", cancellation: "c" },
    { type: "resume", cancellation: "c" },
    { type: "promote", clearsFence: false },
    { type: "fence" },
  ] as const;
  compare("archive.txt", diskAfter(steps.map((step) => ({ type: "archive", step }))));
});

/** Lists the constants of an enumeration in the order of their numbers. */
function constantsOf<T>(format: Format<T>): readonly T[] {
  const constants: T[] = [];
  assert.throws(() => {
    for (;;) constants.push(decode(format, Uint8Array.of(constants.length)));
  }, DecodeError);
  return constants;
}

test("the bytes of every kind of command, result and constant match the golden file", () => {
  const header = { origin: 1, sequence: 2, timestampMs: 3 };
  const found = [
    ...SAMPLE_COMMANDS.map((command) => {
      const title = "step" in command ? `${command.type} ${command.step.type}` : command.type;
      return section(`command ${title}`, toHex(encodeCommand(header, command)));
    }),
    ...SAMPLE_RESULTS.map((one) => section(`result ${one.type}`, toHex(encode(resultFormat, one)))),
    section("failures, numbered from 0", constantsOf(failureFormat)),
    section("calls to a shard, numbered from 0", constantsOf(methodFormat)),
    section("frame types, numbered from 0", FRAME_TYPES),
    section("purposes of a connection, numbered from 0", PURPOSES),
  ];
  compare("variants.txt", found.join("\n"));
});

test("the bytes that nodes send to each other match the golden file", () => {
  const [member] = CONFIGURATION.members;
  assert.ok(member !== undefined);
  const { incarnation } = member;
  const { hello } = new DialHandshake(
    {
      clusterId: CLUSTER,
      self: direction.from,
      incarnation,
      secrets: [],
      binding: () => new Uint8Array(0),
      nonce: () => new Uint8Array(32).fill(1),
    },
    { peer: direction.to, incarnation, purpose: "messages" },
  );
  const bodies = messages.map((message) => {
    const out = new SegmentWriter();
    writePeerMessage(out, message);
    const { type } = message.type === "raft" ? message.message : message;
    return section(type, toHex(Buffer.concat(out.finish())));
  });
  const addresses = toHex(route(CLUSTER, direction.from, direction.to));
  const found = [section("hello", toHex(hello)), section("addresses of a frame", addresses)];
  compare("peers.txt", [...found, ...bodies].join("\n"));
});
