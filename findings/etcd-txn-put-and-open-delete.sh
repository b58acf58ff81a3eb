#!/usr/bin/env bash
# etcd 3.4.16 rejects a transaction that deletes a range and puts a key in it, unless the range
# has no end.
#
# Seen: `del a c` with `put b` fails with "duplicate key given in txn request". `del a --from-key`
# with `put b` succeeds, so one revision changes b twice, and b starts again at version 1.
# KVCluster rejects both (docs/etcd.md). Needs micromamba.
set -euo pipefail
directory=$(mktemp -d)
trap 'kill "${server:-}" 2>/dev/null || true; wait; rm -rf "$directory"' EXIT
cd "$directory"

micromamba create --quiet --yes --prefix ./env --channel conda-forge etcd=3.4.16 >/dev/null
client=unix://localhost:1 peer=unix://localhost:2
env/bin/etcd --listen-client-urls $client --advertise-client-urls $client --listen-peer-urls $peer \
  --initial-advertise-peer-urls $peer --initial-cluster default=$peer 2>log &
server=$!
ctl() { env/bin/etcdctl --endpoints $client --command-timeout 30s "$@"; }

ctl put b old
(printf '\ndel a c\nput b new\n\n\n' | ctl txn 2>&1 || true) | grep '^Error: .*duplicate key'
printf '\ndel a --from-key\nput b new\n\n\n' | ctl txn | grep SUCCESS
ctl get b --write-out json | grep -o '"create_revision":3,"mod_revision":3,"version":1'
