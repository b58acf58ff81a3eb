#!/usr/bin/env bash
# With versioning, SeaweedFS 4.18 ends ListObjectsV2 early at delete markers, and calls it complete.
# ListObjectVersions of the same directory is right.
#
# Seen: after six delete markers and one object, a page of three has no key and IsTruncated=false.
# So node/src/backup/stores/s3-store.ts lists such a bucket by its versions.
# Needs micromamba, curl, and eight ports from PORT_BASE (9420).
set -euo pipefail
directory=$(mktemp -d) port=${PORT_BASE:-9420}
trap 'kill -9 "${server:-}" || true; wait 2>/dev/null; rm -rf "$directory"' EXIT
cd "$directory"

micromamba create -qy -p "$PWD/env" --override-channels -c conda-forge seaweedfs=4.18 >/dev/null
export AWS_ACCESS_KEY_ID=test AWS_SECRET_ACCESS_KEY=test
env/bin/weed -logtostderr server -s3 -dir=. -ip=127.0.0.1 -ip.bind=127.0.0.1 \
  -master.telemetry=false -master.volumeSizeLimitMB=64 -s3.port.iceberg=0 \
  -s3.port=$port -s3.port.grpc=$((port + 1)) -master.port=$((port + 2)) \
  -master.port.grpc=$((port + 3)) -volume.port=$((port + 4)) -volume.port.grpc=$((port + 5)) \
  -filer.port=$((port + 6)) -filer.port.grpc=$((port + 7)) >log 2>&1 &
server=$!
s3() {
  curl -fs -m 60 --aws-sigv4 aws:amz:us-east-1:s3 --user test:test \
    -H 'x-amz-content-sha256: UNSIGNED-PAYLOAD' -X "$1" "http://127.0.0.1:$port/bucket$2" "${@:3}"
}

s3 PUT '' -H 'x-amz-bucket-object-lock-enabled: true' --retry 60 --retry-delay 1 --retry-connrefused
s3 DELETE '/d/a[1-6]'
s3 PUT /d/z -H 'content-type: text/plain' -d z
objects=$(s3 GET '?delimiter=%2F&list-type=2&max-keys=3&prefix=d%2F')
versions=$(s3 GET '?delimiter=%2F&prefix=d%2F&versions=')
echo "$objects"
[[ $objects == *'<IsTruncated>false'* && $objects != *d/z* && $versions == *d/z* ]]
