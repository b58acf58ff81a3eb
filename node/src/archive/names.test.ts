import assert from "node:assert/strict";
import { test } from "node:test";
import { fullAt, pointAt, segmentOf, timelineAt } from "../../testing/archive/sample-archive.ts";
import { SHARDS_MAX } from "../kv/index.ts";
import {
  fullName,
  markerName,
  type NameFormat,
  sampleName,
  segmentName,
  timelineName,
} from "./names.ts";

function check<T>(format: NameFormat<T>, value: T, unpadded: string): void {
  const name = format.write(value);
  assert.equal(name.replaceAll(/\b0+(?=\d)/g, ""), unpadded);
  assert.deepEqual(format.read(name), value);
  for (const foreign of ["", ".DS_Store", unpadded, `${name}-1`, name.replace("00", "xx")])
    assert.equal(format.read(foreign), null, foreign);
}

test("archive object names keep their format, and unrecognized names are ignored", () => {
  check(timelineName, timelineAt("a", 5), "a-50-_-blank-5-5-_-_");
  const drill = timelineAt("b", 6, { parent: "a", namespace: "team-a", name: "drill" });
  check(timelineName, drill, "b-60-a-restore-6-6-team~a-drill");
  check(
    segmentName,
    { ...segmentOf(1, 2), revision: 2 ** 53 - 1 },
    "1-2-1-9007199254740991-20-0-1.w-1.2",
  );
  check(fullName, { ...fullAt(3), revision: 4, bytes: 9 }, "3-4-30-1-9-30.f");
  check(sampleName, { ...pointAt(3), since: pointAt(2), shards: ["b", "c"] }, "3-2-2-20-3-30-b.c");
  const subject = { timeMs: 1, id: "2.f", index: 3 };
  check(markerName, { type: "expired", ...subject }, "expired-1-2.f-3");
  check(markerName, { type: "tested", ...subject, durationMs: 4, error: "" }, "tested-1-2.f-3-4-_");
  check(markerName, { type: "promoted", ...subject }, "promoted-1-2.f-3");
});

test("an archive object's name, which includes all shard IDs, fits in 255 bytes even with the most shards allowed", () => {
  const shards = Array.from({ length: SHARDS_MAX - 1 }, () => "12345678");
  assert.ok(sampleName.write({ ...pointAt(1), since: pointAt(0), shards }).length <= 255);
});

test("the longest name of a timeline fits into a file name", () => {
  const [id, name] = ["a".repeat(32), "n".repeat(63)];
  const timeline = timelineAt(id, 1, { parent: id, origin: "promotion", name, namespace: name });
  assert.ok(timelineName.write(timeline).length <= 255);
});
