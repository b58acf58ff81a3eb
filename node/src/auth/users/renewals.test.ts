import assert from "node:assert/strict";
import { test } from "node:test";
import { PAGE_RENEWALS_MAX, RENEWALS_MAX, Renewals } from "./renewals.ts";

const LIFETIME_MS = 8000;

function makeNode(): Renewals {
  return new Renewals({ lifetimeMs: LIFETIME_MS, clockSkewMs: 0 });
}

/** Returns a login that happened at time 0. */
function login(id: string | number, credentialId = "app") {
  return { id: `${id}`, credentialId, expiresAtMs: LIFETIME_MS };
}

function all(node: Renewals) {
  return node.since("", Number.POSITIVE_INFINITY).renewals;
}

/** Returns a function that copies new renewals from one node to another, and counts them. */
function follow(from: Renewals, to: Renewals): () => number {
  let cursor = "";
  return () => {
    for (let count = 0; ; ) {
      const page = from.since(cursor);
      assert.ok(page.renewals.length <= PAGE_RENEWALS_MAX);
      to.merge(page.renewals, 2000);
      count += page.renewals.length;
      cursor = page.cursor;
      if (!page.hasMore) return count;
    }
  };
}

test("a token needs no renewal right after its login, and only a few in constant use", () => {
  const node = makeNode();
  let changes = 0;
  node.onChange = () => {
    changes += 1;
  };
  node.renew(login("a"), 1000);
  assert.equal(changes, 0);
  for (let nowMs = 1000; nowMs <= 9000; nowMs += 1) {
    node.renew(login("a"), nowMs);
    assert.ok(node.notAfterMs(login("a")) >= nowMs + LIFETIME_MS);
  }
  assert.equal(changes, 8);
  node.forgetExpired(17_000);
  assert.equal(all(node).length, 1);
  node.forgetExpired(18_000);
  assert.deepEqual(all(node), []);
});

test("extensions of login tokens' lifetimes spread from node to node, and aren't copied again once all have them", () => {
  const [a, b, c] = [makeNode(), makeNode(), makeNode()];
  const links = [follow(a, b), follow(b, c), follow(c, a)];
  const count = 2 * PAGE_RENEWALS_MAX + 1;
  for (let id = 0; id < count; id += 1) a.renew(login(id), 2000);
  const round = () => links.map((copy) => copy());
  assert.deepEqual([round(), round()], [Array(3).fill(count), [0, 0, 0]]);
  assert.deepEqual(all(c), all(a));
  assert.equal(c.since(a.since("").cursor).renewals[0]?.id, "0", "another node's cursor");
});

test("a token renewal from another node never shortens the token's life, or extends it more than a local renewal would", () => {
  const node = makeNode();
  node.renew(login("a"), 2000);
  node.merge([{ ...login("a"), untilMs: 10_000 }], 2000);
  node.merge([{ ...login("b"), untilMs: 1e12 }], 2000);
  assert.deepEqual([node.notAfterMs(login("a")), node.notAfterMs(login("b"))], [11_000, 11_000]);
});

test("too many token renewals for one password evict only that password's renewals, and nodes still converge", () => {
  const [a, b] = [makeNode(), makeNode()];
  a.renew(login("quiet", "other"), 1500);
  for (let id = 0; id <= RENEWALS_MAX; id += 1) {
    a.renew(login(`a${id}`), 2000 - id / 100);
    b.renew(login(`b${id}`), 2000 - id / 100);
  }
  const links = [follow(a, b), follow(b, a)];
  const copied = Array.from({ length: 4 }, () => links.map((copy) => copy()));
  assert.deepEqual(copied.at(-1), [0, 0]);
  for (const node of [a, b]) {
    assert.ok(all(node).length <= RENEWALS_MAX);
    assert.equal(node.notAfterMs(login("quiet", "other")), 10_500);
  }
});
