import assert from "node:assert/strict";
import { appendFileSync, readFileSync, unlinkSync } from "node:fs";
import { basename, dirname } from "node:path";
import { test } from "node:test";
import { auditFullNames, auditStart } from "@kvcluster/protocol";
import { checkAuditFiles, filesOf } from "../../../../cli/src/commands/audit-files.ts";
import { actor, makeAudit, putOf, rejected } from "../../../testing/auth/audit-log.ts";
import { AuditFile } from "./audit-file.ts";
import { noExtraBytes } from "./chain-writer.ts";

const small = { fileBytesMax: 300, filesMax: 3 };

test("a full audit file is rotated, and the oldest files are deleted", async () => {
  using audit = makeAudit();
  for (let i = 0; i < 3; i += 1) await audit.write(["a", "b"], small);
  assert.deepEqual(audit.files(), [
    "audit.log",
    "audit.log.000001",
    "audit.log.000002",
    "audit.log.head",
  ]);
  assert.deepEqual(await audit.problems(), []);
  for (let i = 0; i < 4; i += 1) await audit.write(["a", "b"], small);
  assert.deepEqual(audit.files(), [
    "audit.log",
    "audit.log.000005",
    "audit.log.000006",
    "audit.log.head",
  ]);
  assert.deepEqual(await audit.problems(), []);
  assert.equal((await checkAuditFiles(audit.path)).deleted, 12);
  await audit.write(["a"], { ...small, filesMax: 9 });
  unlinkSync(`${audit.path}.000006`);
  const [problem = ""] = await audit.problems();
  assert.match(problem, /^audit\.log\.000007:1: the log goes on after line/);
});

test("rotated audit files get distinct names, however the path is spelled", async () => {
  using audit = makeAudit();
  const path = `${dirname(audit.path)}/./././././${basename(audit.path)}`;
  for (let i = 0; i < 4; i += 1) await audit.write(["a", "b"], { ...small, path, filesMax: 9 });
  assert.equal(audit.files().length, 5);
  assert.deepEqual(await audit.problems(), []);
});

test("rotated audit files are ordered by their numbers", () => {
  const names = ["log.1000000", "log.999999", "log.head", "log.000001", "log.1", "logs.000001"];
  assert.deepEqual(auditFullNames("log", names), ["log.000001", "log.999999", "log.1000000"]);
});

test("an audit log continues after its file was removed, and verification shows the gap", async () => {
  using audit = makeAudit();
  for (let i = 0; i < 2; i += 1) await audit.write(["a", "b"], small);
  const log = await audit.open(small);
  unlinkSync(audit.path);
  log.record(actor, putOf("c"));
  await log.close();
  assert.deepEqual(audit.errors, []);
  assert.deepEqual(await audit.problems(), [
    "audit.log:1: the log goes on after line 6, but ended with line 3",
  ]);
});

test("an audit file that is removed while in use is recreated", async () => {
  using audit = makeAudit();
  const { path } = audit;
  const setup = { path, fileBytesMax: 2 ** 20, filesMax: 9, freeBytesMin: () => 0 };
  const file = await AuditFile.open(setup);
  await file.write(Buffer.from("1\n"), noExtraBytes());
  await file.sync(auditStart);
  assert.equal(file.isFull, false);
  unlinkSync(path);
  await file.sync(auditStart);
  assert.equal(file.isFull, true);
  await file.beginAnother();
  await file.write(Buffer.from("2\n"), noExtraBytes());
  await file.sync(auditStart);
  assert.deepEqual([file.isFull, audit.text()], [false, "2\n"]);
  await file.close();
});

test("the audit log leaves the last free space on a volume to the store", async () => {
  using audit = makeAudit();
  await audit.write(["a"], { freeBytesMin: () => Number.POSITIVE_INFINITY });
  assert.equal(audit.text(), "");
  assert.deepEqual(
    [...new Set(audit.errors)],
    ["the audit log can't be written", "the end of the audit log couldn't be written"],
  );
});

test("an audit log can be verified while it's being written", async () => {
  using audit = makeAudit();
  const more = { ...small, filesMax: 9 };
  for (let i = 0; i < 3; i += 1) await audit.write(["a", "b"], more);
  const before = [`${audit.path}.000001`, `${audit.path}.000002`, audit.path];
  const texts = before.map((path) => readFileSync(path, "utf8"));
  const found: string[] = [];
  for await (const { file } of filesOf(audit.path)) {
    // This write rotates the current file, which renames it during the check.
    if (found.length === 0) await audit.write(["c"], more);
    found.push(await file.readFile("utf8"));
  }
  assert.deepEqual(found, texts);
  appendFileSync(audit.path, '{"audit":"request"');
  const { problems, unsealed } = await checkAuditFiles(audit.path);
  assert.deepEqual([problems, unsealed], [[], 1]);
});

test("endless rejections and reads never cause the record of a change to be rotated away", async () => {
  using audit = makeAudit();
  const file = { fileBytesMax: 8000, filesMax: 2 };
  await audit.write(["first"], file);
  for (let i = 0; i < 20; i += 1) {
    const log = await audit.open(file);
    for (let j = 0; j < 3; j += 1) log.reject(actor, rejected);
    for (let j = 0; j < 3; j += 1) log.note(actor, { ...rejected, outcome: "CONDITION_FAILED" });
    for (let j = 0; j < 6; j += 1) log.recordRead(actor, { ...rejected, outcome: "OK" });
    await log.close();
  }
  assert.deepEqual(audit.files(), ["audit.log", "audit.log.head"]);
  assert.match(audit.text(), /"first".*"FORBIDDEN"/s);
  for (const path of [`${audit.path}.more-rejections`, `${audit.path}.more-reads`]) {
    const { problems, entries, deleted } = await checkAuditFiles(path);
    assert.deepEqual([problems, entries > 0, deleted > 0], [[], true, true]);
  }
});
