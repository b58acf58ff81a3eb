/** A node that needs a snapshot while clients write more than the log keeps for a slow follower. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { startTrio } from "./three-nodes.test-kit.ts";

const LIMITS = { logEntriesKept: 10, logEntriesKeptMax: 50, logTrimEntries: 10 };
/** How many writes the test sends at a time, between short pauses. */
const BURST = 10;
const PAUSE_US = 10_000;

test("a node catches up with one snapshot, however much is written meanwhile", async () => {
  const trio = await startTrio(LIMITS);
  const away = 2;
  trio.kill(away, true).crash();
  await trio.elect();
  await trio.write(200);
  await trio.time.pass(100_000);
  trio.restart(away);
  const lag = (): number => {
    const applied = trio.living.map((at) => trio.replica(at).status().state.appliedIndex);
    return Math.max(...applied) - Math.min(...applied);
  };
  for (let bursts = 0; lag() > 2 * BURST; bursts += 1) {
    assert.ok(bursts < 500, `after ${bursts} bursts it lags by ${lag()}`);
    await trio.write(BURST);
    await trio.time.pass(PAUSE_US);
  }
  assert.equal(trio.replica(away).status().counters.snapshotsInstalled, 1);
});
