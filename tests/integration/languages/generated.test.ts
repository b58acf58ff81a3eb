import { test } from "node:test";
import { runTutorial, withNpm } from "./generated.test-kit.ts";

test("a client from @hey-api/openapi-ts runs the tutorial", async (t) => {
  const build = withNpm(["@hey-api/openapi-ts@0.99.0"], "openapi-ts -i ./openapi.yaml -o api");
  await runTutorial(t, "hey-api.ts", build);
});
