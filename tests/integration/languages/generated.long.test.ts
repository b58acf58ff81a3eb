import { test } from "node:test";
import { runTutorial, withGo, withNpm } from "./generated.test-kit.ts";

test("a client from openapi-typescript runs the tutorial", async (t) => {
  const packages = ["openapi-typescript@7.13.0", "openapi-fetch@0.17.0"];
  const build = withNpm(packages, "openapi-typescript openapi.yaml -o api.ts");
  await runTutorial(t, "openapi-fetch.ts", build);
});

test("a client from oapi-codegen runs the tutorial", async (t) => {
  const generate = "oapi-codegen -generate types,client -package api -o api/api.go openapi.yaml";
  await runTutorial(t, "oapi-codegen.go", withGo(generate));
});

test("a client from ogen runs the tutorial", async (t) => {
  await runTutorial(t, "ogen.go", withGo("ogen openapi.yaml"));
});
