import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { test } from "node:test";
import { actor, makeAudit, putOf, rejected } from "../../../node/testing/auth/audit-log.ts";
import { kv } from "../../testing/cli.ts";

const small = { fileBytesMax: 300, filesMax: 2 };

test("audit verification reports when the log begins, and that older files were rotated out", async () => {
  using audit = makeAudit();
  const writeOn = async (day: number): Promise<void> => {
    const log = await audit.open(small, { nowMs: () => Date.UTC(2026, 0, day) });
    log.record(actor, putOf("a"));
    await log.close();
  };
  await writeOn(1);
  const whole = await kv(["audit", "verify", audit.path]);
  assert.match(whole.out, /^the log is whole: 1 entries, up to \w+\n {2}it begins at 2026-01-01T/);
  for (const day of [2, 3]) await writeOn(day);
  const { code, out } = await kv(["audit", "verify", audit.path]);
  assert.equal(code, 0);
  assert.match(out, /its beginning was rotated away.*\n {2}it begins at 2026-01-02T/);
  assert.doesNotMatch(out, /whole/);
  const piped = await kv(["audit", "verify", "-"], { stdin: audit.text().replace(/.*\n/, "") });
  assert.match(piped.out, /its beginning was rotated away/);
});

test("kv audit verify also detects tampering in the separate log file for excess rejected requests", async () => {
  using audit = makeAudit();
  const log = await audit.open(small);
  log.reject(actor, rejected);
  await log.close();
  assert.match((await kv(["audit", "verify", audit.path])).out, /more-rejections is whole: 1 /);
  const path = `${audit.path}.more-rejections`;
  writeFileSync(path, readFileSync(path, "utf8").replace("anna", "otto"));
  const { code, err } = await kv(["audit", "verify", audit.path]);
  assert.equal(code, 1);
  assert.match(err, /more-rejections:3: the 2 lines before this seal were changed/);
});
