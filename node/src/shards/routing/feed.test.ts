/** Tests how a feed merges revisions that are too large for one read. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { put } from "../../../testing/mvcc/state.ts";
import { deleteRange, putIf, putOf } from "../../../testing/shards/commands.ts";
import { MemoryShards } from "../../../testing/shards/memory-shards.ts";
import { type Command, type EventPosition, toBound, toRevision } from "../../kv/index.ts";
import { Feed } from "./feed.ts";

/** Shard 0 has keys both before and after those of the other shards. */
const KEYS = ["0/", "1/", "2/", "3/"].flatMap((prefix) =>
  [..."abcdefgh"].map((one) => prefix + one),
);
const PAGE_BYTES = 150;

/** Writes the keys with a lease, and then deletes them with a command. */
async function afterDeleting(command: Command) {
  const store = await MemoryShards.start();
  const write = (one: Command) => store.run(store.write(one));
  await write({ type: "grantLease", lease: 1n, ttlMs: 60_000, owner: "", leasesMax: 9 });
  const filled = await write({
    ...putIf([]),
    success: KEYS.map((key) => putOf(key, { lease: 1n })),
  });
  // A delete that finds nothing leaves a gap in the revisions.
  await write(deleteRange("1/y", "1/z"));
  const { revision } = await write(command);
  await write(put("later", "v"));
  const feed = new Feed(store.at(0).shards.topology, 0b111, () => undefined);
  await store.run(store.until(() => feed.revision > revision));
  const read = async (from: EventPosition) => {
    const page = await store.run(feed.events(from, PAGE_BYTES));
    return page.type === "events" ? page : assert.fail();
  };
  return { read, revision, gap: toRevision(filled.revision + 1) };
}

for (const command of [{ type: "revokeLease", lease: 1n }, deleteRange("0/", "4")] as const) {
  test(`the many events of a ${command.type} come in key order, from any position`, async () => {
    const { read, revision } = await afterDeleting(command);
    const events: { readonly key: Uint8Array; readonly sub: number }[] = [];
    for (let from = { revision, sub: 0 }; from.revision === revision; ) {
      const page = await read(from);
      // A watch drops the events before the position that it asked for.
      events.push(...page.events.filter(({ sub }) => sub >= from.sub));
      from = page.next;
    }
    assert.deepEqual(
      events.map(({ key }) => toBound(key)),
      KEYS,
    );
    for (const event of events)
      assert.deepEqual((await read({ revision, sub: event.sub })).events[0], event);
  });
}

test("a read that starts in a gap stops before a revision that it can't return whole", async () => {
  const { read, revision, gap } = await afterDeleting(deleteRange("0/", "4"));
  const page = await read({ revision: gap, sub: 0 });
  assert.deepEqual(page, { type: "events", events: [], next: { revision, sub: 0 } });
});
