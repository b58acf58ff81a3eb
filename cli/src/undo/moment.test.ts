import assert from "node:assert/strict";
import { test } from "node:test";
import { itemAt } from "../../testing/stored-items.ts";
import { beforeTermination, type Change, findMoment } from "./moment.ts";
import type { StoredItem } from "./stored-item.ts";

/** Finds the moment in steps such as `put:a mark:a delete:a@90`. Step 1 has revision 1. */
function momentIn(steps: string, name: string | null = null): Promise<number> {
  const states: (readonly StoredItem[])[] = [[]];
  const changes: Change[] = [];
  for (const step of steps.split(" ")) {
    const [verb, key, seconds] = step.split(/[:@]/);
    const [path, revision] = [`secrets/shop/${key}`, states.length];
    const others = (states.at(-1) ?? []).filter((item) => item.path !== path);
    const item = itemAt(path, { modRevision: revision, isTerminating: verb === "mark" });
    states.push(verb === "delete" ? others : [...others, item]);
    const timeMs = seconds === undefined ? null : Number(seconds) * 1_000;
    const type = verb === "put" ? "write" : "delete";
    if (verb !== "mark") changes.push({ type, path, revision, timeMs });
  }
  return findMoment(
    { kind: "Secret", directory: "secrets", namespace: "shop", name },
    {
      live: states.at(-1) ?? [],
      changes: () => Promise.resolve(changes),
      at: (revision) => Promise.resolve(states[revision] ?? []),
    },
  );
}

test("the moment is before an object began to terminate, whether or not it's gone", async () => {
  assert.equal(await momentIn("put:a put:a delete:a", "a"), 2);
  assert.equal(await momentIn("put:a put:a mark:a mark:a delete:a", "a"), 2);
  assert.equal(await momentIn("put:a delete:a put:a mark:a mark:a", "a"), 3);
  assert.equal(await momentIn("put:a delete:a put:a delete:a put:a", "a"), 3);
});

test("the moment of a kind is before the first of its last deletions", async () => {
  assert.equal(await momentIn("put:a put:b mark:b mark:a delete:a delete:b"), 2);
  assert.equal(await momentIn("put:a put:b put:ca delete:a delete:ca put:ca delete:b"), 3);
  assert.equal(await momentIn("put:old delete:old put:a put:b delete:a delete:b"), 4);
  assert.equal(await momentIn("put:old put:a put:b delete:old@0 delete:a@61 delete:b@62"), 4);
});

test("the search fails if nothing was deleted, or if the termination has no beginning", async () => {
  await assert.rejects(momentIn("put:a", "a"), /no recent deletion of Secret a in namespace shop/);
  const endless = (modRevision: number) =>
    Promise.resolve([itemAt("namespaces/a", { modRevision, isTerminating: true })]);
  await assert.rejects(beforeTermination(1_000, endless), /began before revision 900/);
});
