#!/usr/bin/env bash
# croner 11.2.0 rejects `0 0/6 * * *` (every six hours) by default. croner 9.1.0 accepts it.
#
# Seen: "stepping with numeric prefix ('0/6') is not allowed". With `sloppyRanges`, the next hours
# are 6,12,18, as in 9.1.0. node/src/backup/restore/destination.ts sets that option. Needs npm.
set -euo pipefail
directory=$(mktemp -d)
trap 'rm -rf "$directory"' EXIT
cd "$directory"

echo '{}' > package.json
npm install --ignore-scripts --no-audit --no-fund --loglevel=error croner@11.2.0 old@npm:croner@9.1.0
node - <<'JS'
const assert = require("node:assert/strict");
function hours(name, options) {
  const cron = new (require(name).Cron)("0 0/6 * * *", { timezone: "Etc/UTC", ...options });
  return cron.nextRuns(3, new Date("2026-01-01")).map((run) => run.getUTCHours()).join();
}
assert.equal(hours("old"), "6,12,18");
assert.throws(() => hours("croner"), /stepping with numeric prefix \('0\/6'\) is not allowed/);
assert.equal(hours("croner", { sloppyRanges: true }), "6,12,18");
console.log("rejected by default; 6,12,18 with sloppyRanges");
JS
