/** Random rollbacks and link failures. `SEED=17 WALKS=1 node …` replays one run and prints it. */
import { test } from "node:test";
import { isLong, seed } from "../../budget.test-kit.ts";
import { walk } from "./rollbacks.test-kit.ts";

const walks = Number(process.env["WALKS"] || (isLong ? 2_000 : 24));

test("the operator deletes no write's last copy, and reports no store with two histories as Ready", async () => {
  for (let one = seed; one < seed + walks; one += 1) await walk(one);
});
