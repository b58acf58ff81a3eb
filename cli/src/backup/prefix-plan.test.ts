import assert from "node:assert/strict";
import { readdirSync } from "node:fs";
import { Readable } from "node:stream";
import { test } from "node:test";
import { Entry } from "@kvcluster/client";
import type { Mode } from "@kvcluster/client/tasks";
import { makeDirectory } from "../../../tests/temporary-directory.test-kit.ts";
import { PlanFile } from "./plan-file.ts";
import { planPrefix } from "./prefix-plan.ts";

const bytes = (text: string): Buffer => Buffer.from(text, "latin1");
const text = (data: Uint8Array): string => Buffer.from(data).toString("latin1");

/** Builds a dump from `key=value` rows. A key with the value "leased" gets a lease. */
function dumpOf(rows: string): string[] {
  const lines = rows.split(" ").map((row) => {
    const [keyBase64, valueBase64] = row.split("=").map(btoa);
    return { keyBase64, valueBase64, hasLease: row.endsWith("leased") };
  });
  return [...lines, { end: true, revision: 5, keys: lines.length }].map((one) =>
    JSON.stringify(one),
  );
}

async function writesOf(
  dump: readonly string[],
  rows: string,
  { mode = "mirror" as Mode, into = "p/" } = {},
): Promise<string> {
  const entries = rows.split(" ").map((row) => {
    const [key = "", value = ""] = row.split("=");
    const fields = { modRevision: 9, createRevision: 2, version: 3 };
    const lease = value === "leased" ? "7" : null;
    return new Entry({ key: bytes(key), value: bytes(value), lease, ...fields });
  });
  const writes: string[] = [];
  await planPrefix({
    ...{ prefix: "p/", into, mode, dump: Readable.from(dump) },
    live: Readable.from(entries)[Symbol.asyncIterator](),
    onWrite: ({ key, value, modRevision }) => {
      writes.push(`${text(key)}=${value && text(value)}@${modRevision}`);
      return Promise.resolve();
    },
  });
  return writes.join(" ");
}

test("restore modes: add creates missing keys, overwrite also updates changed ones, mirror also deletes extra ones", async () => {
  const plan = (mode: Mode) =>
    writesOf(dumpOf("p/b= p/c=1 p/\xfe=1"), "p/a=2 p/c=1 p/\xfe=2 p/\xff=2", { mode });
  assert.equal(await plan("add"), "p/b=@0");
  assert.equal(await plan("overwrite"), "p/b=@0 p/\xfe=1@9");
  assert.equal(await plan("mirror"), "p/a=null@9 p/b=@0 p/\xfe=1@9 p/\xff=null@9");
});

test("restoring a prefix never writes or deletes a key that has a lease, either in the backup or in the store", async () => {
  assert.equal(
    await writesOf(dumpOf("p/a=leased p/b=leased p/c=1"), "p/b=2 p/c=leased p/d=leased"),
    "",
  );
});

test("restoring a prefix never writes or deletes Kubernetes' Leases and Events", async () => {
  const past =
    'p/events/a/b=k8s\0 p/events/a/c=plain p/leases/a/b=k8s\0old p/leases/a/c={"kind":"Lease",';
  const live = "p/leases/a/b=k8s\0new p/leases/a/new=k8s:enc:";
  assert.equal(
    await writesOf(dumpOf(`${past} p/pods/leases/b=k8s\0`), live),
    "p/events/a/c=plain@0 p/pods/leases/b=k8s\0@0",
  );
});

test("a restore into another prefix compares the backup's keys with the existing keys under that target prefix", async () => {
  assert.equal(await writesOf(dumpOf("p/a=1 p/b=1"), "old/a=1", { into: "old/" }), "old/b=1@0");
});

test("planning a prefix restore fails if the backup's key listing is truncated, lacks a line or is out of order", async () => {
  const dump = dumpOf("p/a=1 p/b=1");
  const whole = dump.join("\n");
  const cuts = Array.from(whole, (_, at) => whole.slice(0, at).split("\n"));
  for (const lines of [
    ...cuts,
    dump.slice(1),
    ...["p/b=1 p/a=1", "p/a=1 p/a=1", "q=1"].map(dumpOf),
  ]) {
    await assert.rejects(writesOf(lines, "p/a=1 p/b=1"), /Nothing was changed/);
  }
});

test("the temporary file of planned restore writes isn't visible on disk, and is read back in limited batches", async (t) => {
  const directory = makeDirectory();
  const file = await PlanFile.create(directory);
  t.after(() => file.close());
  const values = [...Array(130).fill(null), Buffer.alloc(1_500_000, 1), Buffer.alloc(0)];
  const writes = values.map((value, at) => ({ key: Buffer.of(at), value, modRevision: at }));
  for (const write of writes) await file.add(write);
  assert.deepEqual(readdirSync(directory), []);
  const batches = await Readable.from(file.batches()).toArray();
  assert.deepEqual(
    batches.map(({ length }) => length),
    [128, 2, 1, 1],
  );
  assert.deepEqual(batches.flat(), writes);
});
