/** Builds every file of a release, except for the images. */
import { test } from "node:test";
import { runCommand } from "../../program.test-kit.ts";

test("a dry run of the release succeeds", () => runCommand("make", ["release", "DRY_RUN=1"]));
