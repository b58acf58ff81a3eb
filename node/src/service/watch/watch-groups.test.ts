import assert from "node:assert/strict";
import { test } from "node:test";
import { WATCH_GROUPS_MAX } from "@kvcluster/protocol";
import { defaultTransportLimits } from "../../transport/index.ts";
import type { KeyRange } from "../authorization.ts";
import { groupWatches } from "./watch-groups.ts";

function bytes(text: string): Uint8Array {
  return Buffer.from(text);
}

const flags: KeyRange = { start: bytes("flags/"), end: bytes("flags0") };
const identity = { subject: "anna", issuer: "kvcluster" };

function watch(keys: KeyRange, ...cursors: readonly number[]) {
  return { keys, members: cursors.map((from) => ({ identity, progress: from - 1 })) };
}

function behind(revision: number) {
  return ({ progress }: { readonly progress: number }): number => revision - progress;
}

test("the watch report groups a client's watches on the same keys, and shows the lag of each group's slowest watch", () => {
  const one: KeyRange = { start: bytes("flags/"), end: null };
  const rest: KeyRange = { start: bytes("b"), end: bytes("") };
  const watches = [watch(flags, 11, 4), watch(one, 11), watch(rest, 10)];
  assert.deepEqual(groupWatches(watches, behind(10)), [
    { ...identity, keys: "prefix", start: { key: "flags/" }, watches: 2, behind: 7 },
    { ...identity, keys: "range", start: { key: "b" }, end: { key: "" }, watches: 1, behind: 1 },
    { ...identity, keys: "key", start: { key: "flags/" }, watches: 1, behind: 0 },
  ]);
});

test("the watch report shows no lag for a watch on a future revision, and keeps the slowest watches when truncated", () => {
  const many = Array.from({ length: WATCH_GROUPS_MAX + 1 }, (_, at) =>
    watch({ start: bytes(`${at}`), end: null }, at + 2),
  );
  const groups = groupWatches(many, behind(1));
  assert.equal(groups.length, WATCH_GROUPS_MAX);
  assert.ok(groups.every(({ behind }) => behind === 0));
  assert.deepEqual(groupWatches(many, behind(WATCH_GROUPS_MAX + 1))[0]?.start, { key: "0" });
});

test("long keys don't make the watch report too large for other members to accept", () => {
  const many = Array.from({ length: WATCH_GROUPS_MAX }, (_, at) => {
    const start = Buffer.alloc(4096, 1);
    start.writeUInt16BE(at);
    return watch({ start, end: Buffer.alloc(4096, 2) }, 1);
  });
  const short = watch(flags, 2);
  const groups = groupWatches([...many, short].slice(1), behind(2));
  assert.ok(JSON.stringify(groups).length < defaultTransportLimits.queryResponseBytesMax);
  assert.deepEqual(groups.at(-1)?.start, { key: "flags/" });
});
