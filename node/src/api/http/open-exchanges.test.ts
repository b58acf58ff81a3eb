import assert from "node:assert/strict";
import { test } from "node:test";
import { type Indexed, OpenExchanges } from "./open-exchanges.ts";

function made(count: number): Indexed[] {
  return Array.from({ length: count }, () => ({ index: -1 }));
}

test("the list of open HTTP requests stays correct in whatever order requests are removed from it", () => {
  const all = made(5);
  for (const first of all) {
    for (const second of all) {
      const open = new OpenExchanges<Indexed>();
      for (const one of all) open.add(one);
      open.delete(first);
      open.delete(second);
      const left = all.filter((one) => one !== first && one !== second);
      assert.equal(open.size, left.length);
      assert.deepEqual(new Set(open.values()), new Set(left));
    }
  }
});

test("removing an unknown or already removed request from the set of open HTTP requests changes nothing", () => {
  const open = new OpenExchanges<Indexed>();
  const [one, other, stranger] = made(3);
  assert.ok(one && other && stranger);
  open.add(one);
  open.add(other);
  open.delete(stranger);
  open.delete(one);
  open.delete(one);
  assert.deepEqual([...open.values()], [other]);
});
