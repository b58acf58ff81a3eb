#!/usr/bin/env bash
# @nxtedition/rocksdb 12.2.12 takes the option cacheSize modulo 2^32, without an error.
#
# Seen in the property rocksdb.block-cache-capacity: 3 GiB gives 3221225472, 4 GiB opens the
# database without any block cache (the property is empty), and 5 GiB gives 1073741824. Needs npm
# and Linux on x64.
set -euo pipefail
directory=$(mktemp -d)
trap 'rm -rf "$directory"' EXIT
cd "$directory"

echo '{}' > package.json
npm install --ignore-scripts --no-audit --no-fund --loglevel=error @nxtedition/rocksdb@12.2.12
cat > check.cjs <<'SCRIPT'
const assert = require("node:assert/strict");
const { RocksLevel } = require("@nxtedition/rocksdb");

async function capacityOf(gibibytes) {
  const database = await RocksLevel.open(`db-${gibibytes}`, { cacheSize: gibibytes * 2 ** 30 });
  const capacity = database.getProperty("rocksdb.block-cache-capacity");
  await database.close();
  return capacity;
}

Promise.all([3, 4, 5].map(capacityOf)).then((capacities) => {
  console.log(capacities);
  assert.deepEqual(capacities, ["3221225472", "", "1073741824"]);
});
SCRIPT
node check.cjs
