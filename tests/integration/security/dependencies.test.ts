/** Tests the third-party packages that ship with the product: integrity, licenses and the SBOM. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { productionPackages } from "../../../scripts/dependencies.ts";

const root = join(import.meta.dirname, "../../..");

test("every production dependency has an integrity hash and an allowed license, and isn't deprecated", () => {
  const packages = productionPackages();
  assert.ok(packages.length > 50, `${packages.length} packages`);
  assert.deepEqual(
    packages.filter(({ problems }) => problems.length > 0),
    [],
  );
});

test("the dependency check detects each kind of problem", () => {
  const good = { version: "1.0.0", license: "MIT", integrity: "sha512-x" };
  const faultsOf = (entry: object): readonly string[] | undefined =>
    productionPackages({ packages: { "node_modules/a": { ...good, ...entry } } })[0]?.problems;
  assert.deepEqual(faultsOf({}), []);
  assert.deepEqual(faultsOf({ license: "AGPL-3.0" }), ["licence AGPL-3.0"]);
  assert.deepEqual(faultsOf({ license: "(MIT AND Apache-2.0)" }), []);
  const partly = "(MIT AND AGPL-3.0)";
  assert.deepEqual(faultsOf({ license: partly }), [`licence ${partly}`]);
  assert.deepEqual(faultsOf({ license: undefined }), ["licence none"]);
  assert.deepEqual(faultsOf({ integrity: undefined }), ["no integrity"]);
  assert.deepEqual(faultsOf({ deprecated: "use b" }), ["deprecated: use b"]);
  assert.deepEqual(faultsOf({ hasInstallScript: true }), ["runs a script when it is installed"]);
  assert.deepEqual(productionPackages({ packages: { "node_modules/a": { dev: true } } }), []);
});

test("npm is configured not to run the install scripts of dependencies", () => {
  assert.match(readFileSync(join(root, ".npmrc"), "utf8"), /^ignore-scripts=true$/m);
});
