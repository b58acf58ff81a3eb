import assert from "node:assert/strict";
import { test } from "node:test";
import { appliedUpTo, at } from "../../../testing/replica/replica.ts";
import { DataAge } from "./read-barriers.ts";

const term = appliedUpTo(1).summary.appliedTerm;

test("a lagging node's reported staleness drops each time it applies the log up to another confirmed read index", () => {
  const age = new DataAge();
  assert.equal(age.ageMs(0), null);
  for (const moment of [10, 20, 30])
    age.confirmed({ askedAtMs: moment, term, index: at(moment * 100) });
  age.applied(appliedUpTo(999).summary);
  assert.equal(age.ageMs(50), null);
  age.applied(appliedUpTo(2500).summary);
  assert.equal(age.ageMs(50), 30);
  age.applied(appliedUpTo(3000).summary);
  assert.equal(age.ageMs(50), 20);
});

test("the data age after a long lag may be slightly overestimated, but never underestimated", () => {
  const age = new DataAge();
  const confirmed = 100_000;
  for (let moment = 1; moment <= confirmed; moment += 1) {
    age.confirmed({ askedAtMs: moment, term, index: at(moment) });
  }
  for (const applied of [50_000, 90_000, confirmed - 1, confirmed]) {
    age.applied(appliedUpTo(applied).summary);
    const reported = age.ageMs(confirmed) ?? Number.POSITIVE_INFINITY;
    assert.ok(reported >= confirmed - applied, `${reported} at ${applied}`);
    assert.ok(reported <= confirmed - applied + confirmed / 64, `${reported} at ${applied}`);
  }
});
