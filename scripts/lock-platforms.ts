/**
 * Adds to package-lock.json the platform builds that the registry didn't offer (a mirror may have
 * only some). npm 11 won't install from a lock file that omits one. Run it after `npm install` if
 * tests/tidy asks for it. It doesn't change a complete lock file.
 */

import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { completeLock } from "./platform-builds.ts";

const path = join(import.meta.dirname, "../package-lock.json");
const before = readFileSync(path, "utf8");
const { lock, added } = completeLock(JSON.parse(before));
writeFileSync(path, `${JSON.stringify(lock, null, 2)}\n`);
console.log(`added ${added.length} ${added.join(" ")}`);
