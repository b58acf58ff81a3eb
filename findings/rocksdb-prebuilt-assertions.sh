#!/usr/bin/env bash
# The linux-x64 binary of @nxtedition/rocksdb 12.2.12 contains RocksDB compiled without NDEBUG.
#
# So assertions are on, including those that check the memtable's skip list after every insert,
# and so are RocksDB's test hooks. Seen: the binary imports __assert_fail, has the text of those
# assertions, and exports rocksdb::SyncPoint::Process, which release builds leave out. Needs npm
# and binutils.
set -euo pipefail
directory=$(mktemp -d)
trap 'rm -rf "$directory"' EXIT
cd "$directory"

echo '{}' > package.json
npm install --ignore-scripts --no-audit --no-fund --loglevel=error @nxtedition/rocksdb@12.2.12
binary=node_modules/@nxtedition/rocksdb/prebuilds/linux-x64/@nxtedition+rocksdb.node
nm --dynamic --demangle "$binary" | grep 'U __assert_fail'
nm --dynamic --demangle "$binary" | grep 'T rocksdb::SyncPoint::Process'
strings "$binary" | grep -F 'splice->prev_[i + 1] == splice->prev_[i]'
