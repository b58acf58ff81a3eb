#!/usr/bin/env bash
# Node 26.10.0's HTTPS server rejects a valid request that arrives before the last response drained.
#
# The server pauses its HTTP parser, but TLS still passes it the records that were already read.
# Seen: a 300 kB PUT behind a large response raises the clientError HPE_PAUSED over TLS, and succeeds
# over plain HTTP. The client here doesn't read until it has sent the PUT, to make that repeatable.
# A keep-alive client that waits for each response hits it too, now and then, as ECONNRESET.
# node/src/api/http/connections/listener.ts works around it. Needs micromamba and openssl.
set -euo pipefail
directory=$(mktemp -d)
trap 'rm -rf "$directory"' EXIT
cd "$directory"
micromamba create -qy -p "$PWD/node" --override-channels -c conda-forge nodejs==26.10.0
openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout key.pem -out cert.pem \
  -subj /CN=localhost -addext subjectAltName=IP:127.0.0.1 2>/dev/null

cat > upload.mjs <<'JS'
import { once } from "node:events";
import { readFileSync } from "node:fs";
const isTls = process.argv[2] === "https";
const { createServer } = await import(`node:${process.argv[2]}`);
const { connect } = await import(isTls ? "node:tls" : "node:net");
const [key, cert] = [readFileSync("key.pem"), readFileSync("cert.pem")];
const finish = (result) => {
  console.log(result);
  process.exit(0);
};
const server = createServer({ key, cert }, (request, response) => {
  if (request.method === "GET") response.end(Buffer.alloc(32 << 20));
  else request.resume().on("end", () => finish("uploaded"));
});
server.on("clientError", (error) => finish(error.code));
await once(server.listen(0, "127.0.0.1"), "listening");
const client = connect({ host: "127.0.0.1", port: server.address().port, ca: cert });
client.write("GET / HTTP/1.1\r\nHost: localhost\r\n\r\n");
await once(server, "request");
client.write(`PUT / HTTP/1.1\r\nHost: localhost\r\nContent-Length: 300000\r\n\r\n${"x".repeat(300000)}`);
await once(server, "request");
client.resume();
JS

for expected in http:uploaded https:HPE_PAUSED; do
  result=$(node/bin/node upload.mjs "${expected%:*}")
  echo "Node 26.10.0, ${expected%:*}: $result"
  [ "$result" = "${expected#*:}" ]
done
