#!/usr/bin/env bash
# Node 24.14.1 and 25.8.2 don't emit "close" on queued responses when the client disconnects.
#
# A client pipelines three HTTP/1.1 requests and disconnects before any response. The documentation
# says that "close" means "the response is completed, or its underlying connection was terminated
# prematurely". Seen: 1 of 3 responses emits it on 24.14.1 and 25.8.2, and all 3 on 24.16.0 and
# 26.1.0. Code that releases a resource on "close" leaks it, so this sets `engines` in package.json.
# Needs micromamba.
set -euo pipefail
directory=$(mktemp -d)
trap 'rm -rf "$directory"' EXIT
cd "$directory"

cat > pipelined.mjs <<'JS'
import { createServer } from "node:http";
import { connect } from "node:net";
let requests = 0;
let closed = 0;
const server = createServer((request, response) => {
  response.on("close", () => closed++);
  if (++requests === 3) client.destroy();
});
server.on("connection", (socket) => socket.on("close", () => server.close()));
await new Promise((resolve) => server.listen(0, "127.0.0.1", resolve));
const client = connect(server.address().port, "127.0.0.1");
client.write("GET / HTTP/1.1\r\nHost: localhost\r\n\r\n".repeat(3));
process.on("exit", () => console.log(String(closed)));
JS

for expected in 24.14.1:1 24.16.0:3 25.8.2:1 26.1.0:3; do
  version=${expected%:*}
  micromamba create -qy -p "$PWD/$version" --override-channels -c conda-forge "nodejs==$version"
  closed=$("$version/bin/node" pipelined.mjs)
  echo "Node $version: $closed of 3 responses emitted close"
  [ "$closed" = "${expected#*:}" ]
done
