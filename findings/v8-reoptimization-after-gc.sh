#!/usr/bin/env bash
# In Node 26.10.0, a function whose Maglev code was discarded by a garbage collection isn't compiled
# by Maglev again after --invocation-count-for-maglev calls. It runs as baseline code for about
# --invocation-count-for-turbofan calls, although the tier that it then gets is Maglev.
#
# A collection discards optimized code when a hidden class that the code expects has no objects
# left, as happens on an idle server. So raising TurboFan's threshold to save compile time slows
# such a server down for that many requests. node/src/bin/warm-up.ts leaves it alone.
# Seen, with a Maglev threshold of 100: about 120 calls at first. After a collection, 2,520 calls
# with TurboFan's threshold at 3,000, and 29,520 with 30,000.
# Needs micromamba.
set -euo pipefail
directory=$(mktemp -d)
trap 'rm -rf "$directory"' EXIT
cd "$directory"
micromamba create -qy -p "$PWD/node" --override-channels -c conda-forge nodejs==26.10.0

cat > tiers.cjs <<'JS'
const { setTimeout: sleep } = require("node:timers/promises");
const sum = (point) => point.x + point.y;
async function callsUntilMaglev(name) {
  const point = { [name]: 0, x: 1, y: 2 };
  let calls = 0;
  for (; !%ActiveTierIsMaglev(sum) && calls < 100_000; await sleep(1)) {
    for (const end = calls + 20; calls < end; calls += 1) sum(point);
  }
  for (let more = 0; more < 500; more += 1) sum(point);
  return calls;
}
%NeverOptimizeFunction(callsUntilMaglev);
(async () => {
  const first = await callsUntilMaglev("first");
  await sleep(1);
  for (let round = 0; round < 4; round += 1) gc();
  console.log(first, await callsUntilMaglev("second"));
})();
JS

for threshold in 3000 30000; do
  read -r first second < <(node/bin/node --allow-natives-syntax --expose-gc \
    --invocation-count-for-maglev=100 --minimum-invocations-after-ic-update=50 \
    --invocation-count-for-turbofan=$threshold tiers.cjs)
  echo "Node 26.10.0, TurboFan after $threshold calls: Maglev after $first calls, then $second"
  ((first < 1000 && second > threshold / 2 && second < 2 * threshold))
done
