import assert from "node:assert/strict";
import { test } from "node:test";
import { at } from "../../../testing/replica/replica.ts";
import { DataAge } from "./read-barriers.ts";

test("a lagging node's reported staleness drops each time it applies the log up to another confirmed read index", () => {
  const age = new DataAge();
  assert.equal(age.ageMs(0), null);
  for (const moment of [10, 20, 30]) age.confirmed({ askedAtMs: moment, index: at(moment * 100) });
  age.applied(at(999));
  assert.equal(age.ageMs(50), null);
  age.applied(at(2500));
  assert.equal(age.ageMs(50), 30);
  age.applied(at(3000));
  assert.equal(age.ageMs(50), 20);
});

test("the data age after a long lag may be slightly overestimated, but never underestimated", () => {
  const age = new DataAge();
  const confirmed = 100_000;
  for (let moment = 1; moment <= confirmed; moment += 1) {
    age.confirmed({ askedAtMs: moment, index: at(moment) });
  }
  for (const applied of [50_000, 90_000, confirmed - 1, confirmed]) {
    age.applied(at(applied));
    const reported = age.ageMs(confirmed) ?? Number.POSITIVE_INFINITY;
    assert.ok(reported >= confirmed - applied, `${reported} at ${applied}`);
    assert.ok(reported <= confirmed - applied + confirmed / 64, `${reported} at ${applied}`);
  }
});
