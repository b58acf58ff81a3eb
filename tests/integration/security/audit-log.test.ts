/** Tests what a real node writes to its audit log by itself, and that tampering is detected. */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { test } from "node:test";
import { entriesOf } from "../../../node/testing/auth/audit-log.ts";
import { makeDirectory } from "../../../node/testing/auth/auth.ts";
import { programOf } from "../../program.test-kit.ts";
import { eventually } from "../harness/polling.test-kit.ts";
import { DEADLINE, startTarget } from "./target.test-kit.ts";

test("kv audit verify finds an edited and a truncated log", DEADLINE, async () => {
  using directory = makeDirectory();
  const file = directory.write("audit.log", "");
  const read = (): string => readFileSync(file, "utf8");
  const { node, send } = await startTarget({ audit: { file } });
  await eventually("the log has a seal", () => /"bootstrap".*"seal".*\n$/s.test(read()));
  const before = read();
  assert.ok((await send("/v1/kv/salary", { method: "PUT", body: "a million" })).ok);
  await node.terminate();
  const whole = read();
  assert.doesNotMatch(whole, /a million|eyJ/);
  const verify = (text: string): number | null => {
    writeFileSync(file, text);
    const kv = programOf("cli/src/kv.ts");
    return spawnSync(process.execPath, [kv, "audit", "verify", file]).status;
  };
  const attacks = {
    "another key": whole.replace("salary", "celery"),
    "without the entry": whole.replace(/.*salary.*\n/, ""),
    "cut in a line": whole.slice(0, whole.indexOf("salary")),
    "cut after a seal": before,
    emptied: "",
  };
  for (const [name, text] of Object.entries(attacks)) assert.notEqual(verify(text), 0, name);
  assert.equal(verify(whole), 0);
});

test("the audit log records a lease's expiry with its revision", DEADLINE, async () => {
  const { node, send } = await startTarget({ audit: { file: "-" } });
  assert.ok((await send("/v1/kv/short?ttl=1000", { method: "PUT", body: "v" })).ok);
  await eventually("the expiry is recorded", () => /"expireLease".*"seal".*\n$/s.test(node.log()));
  const [put, expiry] = entriesOf(node.log()).slice(-2);
  const { subject, lease, revision, deleted } = expiry ?? {};
  assert.deepEqual(
    [subject, lease, revision, deleted],
    [node.name, put?.["lease"], Number(put?.["revision"]) + 1, 1],
  );
});
