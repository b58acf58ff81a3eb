/** Tests that the short ranges in memory return exactly what a scan of the engine returns. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { seededRandom } from "../../../../tests/seeded-random.test-kit.ts";
import { type Draw, drawCommand, drawFrom } from "../../../testing/kv/random-command.ts";
import { MemoryEngine } from "../../../testing/mvcc/memory-engine.ts";
import {
  assertSame,
  bytes,
  commandEntry,
  drawScan,
  EVERYTHING,
  ORIGIN,
  put,
  readerOf,
  remove,
} from "../../../testing/mvcc/state.ts";
import { type Command, toRevision } from "../../kv/index.ts";
import { type Entry, toTerm } from "../../raft/index.ts";
import type { ScanRequest } from "../../replica/index.ts";
import { Overlay, OverlayReader, StateMachine } from "../index.ts";

/** Creates an overlay above an engine that lags, and a second engine that is always current. */
function makeStore() {
  const [engine, currentEngine] = [new MemoryEngine(), new MemoryEngine()];
  const [writer, current] = [StateMachine.open(engine), StateMachine.open(currentEngine)];
  const overlay = new Overlay(writer.summary, {
    getCached: (keys) => engine.getMany(keys),
    filter: { mayHave: () => true },
    ...{ origin: ORIGIN, keysMax: 1000, cacheBytes: 4096 },
  });
  const unwritten: Entry[] = [];
  const flush = (): void => {
    if (overlay.isAhead) overlay.markWritten(writer.apply(unwritten.splice(0), ORIGIN).summary);
  };
  const apply = (command: Command, isHandedOver = false): void => {
    const entry = { ...commandEntry(current.summary.appliedIndex + 1, command), term: toTerm(1) };
    current.apply([entry], ORIGIN);
    if (!isHandedOver && overlay.apply([entry]) !== null) unwritten.push(entry);
    else {
      flush();
      overlay.reset(writer.apply([entry], ORIGIN).summary);
    }
  };
  const stored = readerOf(engine);
  const reader = new OverlayReader(overlay, stored, async () => flush());
  return { overlay, stored, reader, reference: readerOf(currentEngine), apply, flush };
}

function drawWrite(draw: Draw): Command {
  const key = `${"abc"[draw(3)]}${draw(4) || ""}`;
  // A few values are too large for a range to stay in memory.
  const value = String(draw(10)).repeat(draw(200) === 0 ? 1100 : draw(20));
  return draw(3) === 0 ? remove(key) : put(key, value);
}

function drawWholeRange(draw: Draw): ScanRequest {
  const [start, end] = [draw(2) === 0 ? "a" : "b", draw(2) === 0 ? "c" : ""];
  return { ...EVERYTHING, start: bytes(start), end: bytes(end) };
}

function drawRead(draw: Draw, latest: number): ScanRequest {
  const { start, end } = drawWholeRange(draw);
  const past = toRevision(Math.max(1, latest + 1 - draw(draw(2) === 0 ? 6 : 80)));
  const limits = draw(3) === 0 ? EVERYTHING : drawScan(draw, past);
  return { ...limits, start, end, revision: draw(2) === 0 ? null : past };
}

for (const seed of [1, 2, 3]) {
  test(`short ranges in memory equal the engine's scans (seed ${seed})`, async (t) => {
    const draw = drawFrom(seededRandom(seed));
    const { overlay, stored, reader, reference, apply, flush } = makeStore();
    let scans = 0;
    const scan = stored.scan.bind(stored);
    stored.scan = (request) => {
      scans += 1;
      return scan(request);
    };
    const hits = { latest: 0, past: 0, limited: 0 };
    for (let step = 0; step < 1200; step += 1) {
      // A scan that a write overtakes must not be kept.
      const overtaken = draw(4) === 0 ? reader.scan(drawWholeRange(draw)) : null;
      const { revision } = overlay.summary;
      if (draw(400) === 0) apply({ type: "compact", revision });
      apply(draw(40) === 0 ? drawCommand(draw, revision) : drawWrite(draw), draw(200) === 0);
      if (draw(8) === 0) flush();
      await overtaken;
      const [request, scansBefore] = [drawRead(draw, overlay.summary.revision), scans];
      const page = await reader.scan(request);
      // A page that is merged with the engine's rows may end early, so it isn't compared.
      if (scans > scansBefore || page.type !== "page") continue;
      assertSame(page, await reference.scan(request), `step ${step}`);
      hits[page.revision < overlay.summary.revision ? "past" : "latest"] += 1;
      hits.limited += Number(page.more);
    }
    t.diagnostic(JSON.stringify(hits));
    for (const [kind, count] of Object.entries(hits)) assert.ok(count >= 50, `${count} ${kind}`);
  });
}
