/** Tests how much of the console a browser loads before it shows the first page. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { gunzipSync } from "node:zlib";
import { makeDirectory } from "../tests/temporary-directory.test-kit.ts";
import { bundleConsole } from "./console-bundle.ts";

const FIRST_LOAD_BYTES_MAX = 250_000;

test("the console's first load stays below 250 KB, and its build is reproducible", async (t) => {
  const directory = makeDirectory(t);
  const { sizes } = await bundleConsole(directory);
  const page = gunzipSync(readFileSync(join(directory, "index.html"))).toString();
  const named = [...page.matchAll(/\/console\/files\/([^"]+)/g)].map(([, name = ""]) => name);
  assert.ok(named.length >= 2, "a script and a style");
  // The first load also includes the chunk of the page that is shown.
  const pages = [...sizes.keys()].filter((name) => name.includes("-page-"));
  const bytes = ["index.html", ...named, ...pages].map((name) => sizes.get(name) ?? Number.NaN);
  const total = bytes.reduce((sum, one) => sum + one, 0);
  assert.ok(total <= FIRST_LOAD_BYTES_MAX, `${total} bytes`);
  assert.deepEqual((await bundleConsole(directory)).sizes, sizes);
});
