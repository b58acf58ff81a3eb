#!/usr/bin/env bash
# @grpc/grpc-js 1.14.7 can't open a TLS connection to an IP address on Node 26.
#
# It passes the target's host to tls.connect as `servername`, also if that is an IP address. RFC 6066
# doesn't allow that, and Node 26 throws ERR_INVALID_ARG_VALUE where earlier versions warned
# (DEP0123). Every call to 127.0.0.1:PORT then fails with UNAVAILABLE. That's why
# cli/src/copy-etcd/etcd-client.ts overrides the server name. Needs npm and Node 26.
set -euo pipefail
[ "$(node -p 'parseInt(process.versions.node)')" -ge 26 ]
directory=$(mktemp -d)
trap 'rm -rf "$directory"' EXIT
cd "$directory"

echo '{}' > package.json
npm install --ignore-scripts --no-audit --no-fund --loglevel=error @grpc/grpc-js@1.14.7
cat > call.cjs <<'JS'
const { Client, credentials } = require("@grpc/grpc-js");
// The error comes before the handshake, so any listener shows it.
const server = require("node:net").createServer((socket) => socket.end());
server.listen(0, "127.0.0.1", () => {
  const options = { "grpc.enable_http_proxy": 0 };
  const client = new Client(`127.0.0.1:${server.address().port}`, credentials.createSsl(), options);
  const same = (bytes) => bytes;
  client.makeUnaryRequest("/a.B/C", same, same, Buffer.alloc(0), (error) => {
    console.log(error.details);
    process.exit();
  });
});
JS
node call.cjs | grep 'Setting the TLS ServerName to an IP address is not permitted'
