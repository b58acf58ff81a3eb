import assert from "node:assert/strict";
import { rmSync, truncateSync, writeFileSync } from "node:fs";
import { test } from "node:test";
import { auditStart } from "@kvcluster/protocol";
import { checkAuditFiles } from "../../../../cli/src/commands/audit-files.ts";
import {
  actor,
  clientOf,
  entriesOf,
  makeAudit,
  putOf,
  requestsIn,
} from "../../../testing/auth/audit-log.ts";
import { deadlineIn } from "../../runtime/index.ts";
import { AuditFileError } from "./audit-file.ts";
import { ROOM_CHECK_MS } from "./audit-log.ts";
import { type AuditOutput, STALL_SECONDS } from "./chain-writer.ts";
import { PART_CHARS_MAX } from "./entry-lines.ts";
import { QUEUE_BYTES_MAX } from "./queue-shares.ts";

test("an audit entry records who did what from where, and the outcome", async () => {
  using audit = makeAudit();
  const log = await audit.open({}, { nowMs: () => Date.UTC(2026, 0, 2) });
  log.record(actor, { ...putOf("a/\n"), about: { keys: ["a/\n"], revision: 7 } });
  await log.close();
  const [entry] = entriesOf(audit.text());
  assert.deepEqual(entry, {
    audit: "request",
    time: "2026-01-02T00:00:00.000Z",
    issuer: "here",
    subject: "anna",
    address: "10.0.0.1",
    action: "put",
    keys: ["a/\n"],
    revision: 7,
    outcome: "OK",
  });
  assert.deepEqual(await audit.problems(), []);
});

test("changed, removed, added, moved and truncated audit lines are detected", async () => {
  using audit = makeAudit();
  for (const keys of [["a", "b", "c"], ["d"], ["e", "f"]]) await audit.write(keys);
  assert.deepEqual(await audit.problems(), []);
  const whole = audit.text();
  const lines = whole.split("\n");
  const at = lines.findIndex((line) => line.includes('"b"'));
  const [b = "", c = ""] = lines.slice(at, at + 2);
  const withLines = (changed: readonly string[]): string =>
    [...lines.slice(0, at), ...changed, ...lines.slice(at + 2)].join("\n");
  const lastSeal = whole.lastIndexOf('{"audit":"seal"');
  const lastBatch = whole.lastIndexOf('{"audit":"start"');
  const damaged: readonly (readonly [string, RegExp])[] = [
    [whole.replace('"b"', '"x"'), /^audit\.log:5: the 4 lines before this seal were changed/],
    [withLines([c]), /^audit\.log:4: 1 lines are missing before this seal/],
    [withLines([b, b, c]), /1 lines are too many before this seal/],
    [withLines([c, b]), /the 4 lines before this seal were changed, or moved/],
    // Disguise a seal (checksum line) as an audit entry, by adding a duplicate JSON field.
    [whole.replace('"seal"', '"seal","audit":"request"'), /goes on after line 4, but ended with/],
    [whole.slice(0, lastSeal), /the last 3 lines have no seal/],
    [whole.slice(0, -9), /the last \d lines have no seal/],
    [whole.slice(0, lastBatch), /the end is missing: the log had 9 lines, and has 6/],
    [whole.slice(whole.indexOf("\n") + 1), /the beginning is missing/],
    ["", /the end is missing/],
  ];
  for (const [text, problem] of damaged) {
    writeFileSync(audit.path, text);
    const problems = await audit.problems();
    assert.match(problems[0] ?? "", problem);
  }
  writeFileSync(audit.path, whole.replace('"a"', '"x"').replace('"e"', '"x"'));
  assert.equal((await audit.problems()).length, 2, "each problem is found");
});

test("a node that was killed during an audit write continues the same hash chain", async () => {
  using audit = makeAudit();
  await audit.write(["a", "b"]);
  const whole = audit.text();
  const next = `${whole.split("\n")[1]}\n`;
  for (const torn of [next, `${next}{"audit":"requ`, "{", `${next}{"audit":"seal","lines":9`]) {
    rmSync(`${audit.path}.head`);
    writeFileSync(audit.path, whole + torn);
    await audit.write(["c"]);
    assert.deepEqual(await audit.problems(), [], JSON.stringify(torn));
    assert.ok(audit.text().startsWith(whole + torn), "nothing is removed");
  }
});

test("the audit log stays verifiable after a node was killed while it wrote the log's very first line", async () => {
  using audit = makeAudit();
  writeFileSync(audit.path, '{"audit":"sta');
  await audit.write(["a"]);
  assert.deepEqual(await audit.problems(), []);
});

test("a truncation of the audit log while the node was down stays detectable", async () => {
  using audit = makeAudit();
  await audit.write(["a"]);
  const { length } = audit.text();
  await audit.write(["b", "c"]);
  truncateSync(audit.path, length);
  await audit.write(["d"]);
  assert.deepEqual(audit.errors, ["the end of the audit log is missing"]);
  const [problem] = await audit.problems();
  assert.equal(problem, "audit.log:5: 3 lines before it were gone when the node started");
});

test("a file that isn't an audit log is rejected and left unchanged", async () => {
  using audit = makeAudit();
  writeFileSync(audit.path, "my notes\n");
  await assert.rejects(audit.open(), AuditFileError);
  assert.equal(audit.text(), "my notes\n");
});

/** Creates a fake disk that can be made full. */
function makeDisk() {
  const disk = { isFull: true, text: "" };
  const output: AuditOutput = {
    end: { sealed: auditStart, unsealed: new Uint8Array(0) },
    missing: null,
    isFull: false,
    roomFor: () => Number.POSITIVE_INFINITY,
    beginAnother: async () => undefined,
    write: async (batch) => {
      if (disk.isFull) throw new Error("ENOSPC");
      disk.text += Buffer.from(batch);
    },
    sync: async () => undefined,
    close: async () => undefined,
  };
  return { disk, output };
}

test("on a full disk, audit entries are queued, and dropped ones are reported", async (t) => {
  t.mock.timers.enable({ apis: ["setTimeout"] });
  using audit = makeAudit();
  const { disk, output } = makeDisk();
  const log = audit.make(output);
  const long = putOf("k".repeat(QUEUE_BYTES_MAX / 8));
  for (let i = 0; i < 10; i += 1) log.record(actor, long);
  log.record(clientOf("quiet"), long);
  assert.deepEqual(log.stats(), { entries: 4, lost: 7, isFailing: false, sealed: null });
  t.mock.timers.tick(50);
  await new Promise((resolve) => setImmediate(resolve));
  assert.equal(log.stats().isFailing, true);
  log.admit();
  disk.isFull = false;
  await log.close();
  assert.equal(entriesOf(disk.text).length, 4);
  assert.match(disk.text, /^\{"audit":"lost",.*"entries":7,"clients":.*"anna","entries":7\}\]\}$/m);
  const { isFailing, sealed } = log.stats();
  assert.equal(isFailing, false);
  assert.match(disk.text, new RegExp(`"lines":6,"hash":"${sealed?.hash}"\\}\n$`));
});

test("in `block` mode, no request starts unless it can be audited", async (t) => {
  t.mock.timers.enable({ apis: ["setTimeout"] });
  using audit = makeAudit();
  const { disk, output } = makeDisk();
  const log = audit.make(output, { whenFull: "block" });
  log.admit();
  log.record(actor, putOf("a"));
  t.mock.timers.tick(50);
  await new Promise((resolve) => setImmediate(resolve));
  assert.throws(() => log.admit(), { code: "OVERLOADED", message: /blocked: ENOSPC; free up/ });
  disk.isFull = false;
  t.mock.timers.tick(1000);
  await new Promise((resolve) => setImmediate(resolve));
  log.admit();
  await log.close();
  assert.equal(entriesOf(disk.text).length, 1);
});

const large = putOf("k".repeat(QUEUE_BYTES_MAX / 16));

test("in `block` mode, a client that floods the audit log is rejected before other clients", async () => {
  using audit = makeAudit();
  const { disk, output } = makeDisk();
  disk.isFull = false;
  const log = audit.make(output, { whenFull: "block" });
  const reserve = async (subject: string) =>
    await log.reserve(clientOf(subject), QUEUE_BYTES_MAX / 16, deadlineIn(0));
  const held = await Promise.all(Array.from({ length: 7 }, () => reserve("flooder")));
  await assert.rejects(reserve("flooder"), { code: "OVERLOADED", message: /this client's/ });
  for (let i = 0; i < 7; i += 1) log.recordRead(clientOf("reader"), large);
  assert.throws(() => log.recordRead(clientOf("reader"), large), { code: "OVERLOADED" });
  for (let i = 0; i < 10_000; i += 1) log.reject(clientOf(`${i}`), large);
  log.recordRead(clientOf("quiet"), large);
  for (const reservation of [...held, await reserve("quiet")]) {
    reservation.record(large);
    reservation.release();
  }
  await log.close();
  assert.equal(requestsIn(entriesOf(disk.text)), 7 + 7 + 10_000 + 2);
});

test('even in "drop" mode, a write waits for room in the audit queue as long as the audit log\'s disk works', async () => {
  using audit = makeAudit();
  const { disk, output } = makeDisk();
  disk.isFull = false;
  const log = audit.make(output);
  const change = async (): Promise<void> => {
    const reservation = await log.reserve(
      actor,
      QUEUE_BYTES_MAX / 16,
      deadlineIn(100 * ROOM_CHECK_MS),
    );
    reservation.record(large);
    reservation.release();
  };
  await Promise.all(Array.from({ length: 20 }, change));
  await log.close();
  assert.deepEqual([entriesOf(disk.text).length, log.stats().lost], [20, 0]);
});

test("a batch write whose audit entry is larger than the audit queue is recorded as several numbered entries", async () => {
  using audit = makeAudit();
  const log = await audit.open({ fileBytesMax: 2 ** 30 });
  const keys = Array.from({ length: 4200 }, (_, i) => `${i}`.padEnd(4096, "k"));
  const about = { puts: keys.slice(0, 100), deletes: keys.slice(100), revision: 7 };
  log.record(actor, { action: "batch", about, outcome: "OK" });
  log.record(clientOf("quiet"), putOf("a"));
  await log.close();
  const parts = entriesOf(audit.text()).filter(({ revision }) => revision === 7);
  for (const field of ["puts", "deletes"] as const) {
    assert.deepEqual(
      parts.flatMap((part) => part[field]),
      about[field],
    );
  }
  assert.ok(parts.every(({ part, parts: all }, at) => part === at + 1 && all === parts.length));
  assert.ok(parts.every((part) => JSON.stringify(part).length < PART_CHARS_MAX + 1000));
  assert.equal((await checkAuditFiles(audit.path)).entries, 2);
});

test("a stalled audit output is reported as failing, and delays closing only briefly", async (t) => {
  t.mock.timers.enable({ apis: ["setTimeout", "setInterval"] });
  using audit = makeAudit();
  const log = audit.make({ ...makeDisk().output, write: () => new Promise(() => undefined) });
  log.record(actor, putOf("a"));
  t.mock.timers.tick(50);
  await new Promise((resolve) => setImmediate(resolve));
  assert.equal(log.stats().isFailing, false);
  t.mock.timers.tick(STALL_SECONDS * 1000);
  assert.equal(log.stats().isFailing, true);
  const closing = log.close();
  t.mock.timers.tick(STALL_SECONDS * 1000);
  await closing;
  assert.equal(audit.errors.at(-1), "the end of the audit log couldn't be written");
});

test("an audit backlog larger than one batch is written without pauses between batches", async (t) => {
  t.mock.timers.enable({ apis: ["setTimeout"] });
  using audit = makeAudit();
  const { disk, output } = makeDisk();
  disk.isFull = false;
  const log = audit.make(output);
  for (let i = 0; i < 8; i += 1) log.record(clientOf(`${i}`), large);
  t.mock.timers.tick(50);
  for (let i = 0; i < 8; i += 1) {
    await new Promise((resolve) => setImmediate(resolve));
    t.mock.timers.tick(1);
  }
  assert.equal(entriesOf(disk.text).length, 8);
  await log.close();
});

test("namespaces with the same subject have their own names and shares of the queue", async () => {
  using audit = makeAudit();
  const log = await audit.open({});
  const inNamespace = (namespace: string) => ({
    ...actor,
    identity: { issuer: "here", subject: "anna", namespace },
  });
  const [red, blue] = [inNamespace("red/"), inNamespace("blue/")];
  const reserves = async (client: typeof red): Promise<boolean> => {
    const reservation = log.reserve(client, QUEUE_BYTES_MAX / 64, deadlineIn(0));
    if (!(reservation instanceof Promise)) return true;
    await reservation.catch(() => undefined);
    return false;
  };
  while (await reserves(red));
  const hasRoom = await reserves(blue);
  log.record(blue, putOf("blue/a"));
  log.reject(blue, { ...putOf("blue/b"), outcome: "FORBIDDEN" });
  await log.close();
  assert.ok(hasRoom);
  const entries = entriesOf(audit.text()).filter((one) => one["action"] === "put");
  assert.deepEqual(
    entries.map((one) => one["namespace"]),
    ["blue/", "blue/"],
  );
});
