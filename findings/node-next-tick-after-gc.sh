#!/usr/bin/env bash
# In Node 26.10.0, process.nextTick stays several times slower after garbage collections that ran
# while no tick was pending, as they do on an idle server.
#
# nextTick builds its object with computed symbol keys. Once V8 has freed that object's hidden
# classes, the literal's feedback is megamorphic, and each key costs a call into V8's runtime.
# Seen: 500,000 ticks took 214 ms before and 1,148 ms afterwards; with one tick object kept alive,
# 193 ms and 198 ms. Every socket read schedules a tick. node/src/bin/warm-up.ts works around it.
# Needs micromamba.
set -euo pipefail
directory=$(mktemp -d)
trap 'rm -rf "$directory"' EXIT
cd "$directory"
micromamba create -qy -p "$PWD/node" --override-channels -c conda-forge nodejs==26.10.0

cat > ticks.mjs <<'JS'
import { executionAsyncResource } from "node:async_hooks";
import { setTimeout as sleep } from "node:timers/promises";
if (process.argv[2] === "kept") process.nextTick(() => (globalThis.kept = executionAsyncResource()));
const ticks = (count) =>
  new Promise((resolve) => {
    const start = performance.now();
    const next = () => (--count > 0 ? process.nextTick(next) : resolve(performance.now() - start));
    next();
  });
const fastest = async () => Math.min(await ticks(5e5), await ticks(5e5), await ticks(5e5));
const before = await fastest();
for (let round = 0; round < 6; round += 1) {
  await sleep(1);
  gc({ type: "major", flavor: "last-resort" });
  await ticks(10);
}
const after = await fastest();
console.error(`Node 26.10.0, ${process.argv[2]}: ${before.toFixed(0)} ms, then ${after.toFixed(0)} ms`);
console.log(after > 2.5 * before ? "slower" : "same");
JS

[ "$(node/bin/node --expose-gc ticks.mjs freed)" = slower ]
[ "$(node/bin/node --expose-gc ticks.mjs kept)" = same ]
