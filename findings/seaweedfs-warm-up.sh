#!/usr/bin/env bash
# A new SeaweedFS 4.18 stores its first object at once, but the second only after its warm-up.
#
# Seen: the first PUT takes under a second, and the second 13 to 20 s. Meanwhile, the log says
# "master is warming up, topology is still loading". So one successful upload doesn't show that the
# server is ready, and tests/integration/harness/s3-server.test-kit.ts waits for two.
# Needs micromamba, curl, and the ports 9410 to 9417.
set -euo pipefail
directory=$(mktemp -d)
trap 'kill -9 "${server:-}" || true; wait 2>/dev/null; rm -rf "$directory" /tmp/seaweedfs-*-941[0-7].sock' EXIT
cd "$directory"

micromamba create -qy -p "$PWD/env" --override-channels -c conda-forge seaweedfs=4.18 >/dev/null
export AWS_ACCESS_KEY_ID=test AWS_SECRET_ACCESS_KEY=test
env/bin/weed -logtostderr -v=1 server -s3 -dir=. -ip=127.0.0.1 -ip.bind=127.0.0.1 \
  -master.telemetry=false -master.volumeSizeLimitMB=64 -s3.port.iceberg=0 \
  -s3.port=9410 -s3.port.grpc=9411 -master.port=9412 -master.port.grpc=9413 \
  -volume.port=9414 -volume.port.grpc=9415 -filer.port=9416 -filer.port.grpc=9417 >log 2>&1 &
server=$!
put() {
  curl -fs -m 60 -o response --aws-sigv4 aws:amz:us-east-1:s3 --user test:test \
    -H 'x-amz-content-sha256: UNSIGNED-PAYLOAD' -H 'content-type: text/plain' \
    -X PUT "http://127.0.0.1:9410/$1" "${@:2}"
}

put bucket --retry 60 --retry-delay 1 --retry-connrefused
first=$(put bucket/a -d a -w '%{time_total}')
second=$(put bucket/b -d b -w '%{time_total}')
echo "first: $first s, second: $second s"
grep -m1 -o 'master is warming up.*' log
((${first%.*} < 3 && ${second%.*} >= 5))
