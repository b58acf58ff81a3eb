/** Runs fixed seeds, then every seed that ever failed. See also new-seeds.long.test.ts. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { after, test } from "node:test";
import { isLong } from "../budget.test-kit.ts";
import { SeedRange } from "./seed-range.test-kit.ts";

/** `make test` plays five short runs that have different kinds of faults. */
const SEEDS = isLong ? Array.from({ length: 30 }, (_, at) => at + 1) : [7, 12, 21, 24, 25];

const range = await SeedRange.load();

for (const seed of SEEDS) {
  test(`seed ${seed} satisfies every property and makes progress`, () => range.play(seed));
}

test("the simulations covered all the situations that they are meant to test", () =>
  range.assertReached());

test("the simulation is deterministic: the same seed gives the same trace", async () => {
  for (const seed of isLong ? [1, 2, 3] : [12]) await range.assertRepeatable(seed);
});

const regressions = JSON.parse(
  readFileSync(join(import.meta.dirname, "seeds/regressions.json"), "utf8"),
) as { readonly seeds: readonly { readonly seed: number; readonly found: string }[] };

for (const { seed, found } of regressions.seeds) {
  test(`seed ${seed} passes, although it once found this bug: ${found}`, async () => {
    await range.playOne(seed);
  });
}

after(() => console.log(range.describe()));
