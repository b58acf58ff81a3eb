#!/usr/bin/env bash
# undici 8.12.4 closes an idle HTTP/1.1 connection when a request is aborted before its first byte.
#
# A dispatch handler can drop a request in onRequestStart, before anything is written. If it calls
# controller.abort(), the socket is destroyed, and the next request connects again. If it throws,
# the request fails in the same way, and the socket is reused. With one connection, and five dropped
# requests that each precede a sent one, the sent ones use: "abort 5", "throw 1" connections.
set -euo pipefail
directory=$(mktemp -d)
trap 'rm -rf "$directory"' EXIT
cd "$directory"

npm install --silent --no-audit --no-fund --prefix . undici@8.12.4
cat > count.mjs <<'END'
import { once } from "node:events";
import { createServer } from "node:http";
import { Pool } from "undici";

const unused = { onResponseStart() {}, onResponseData() {}, onResponseEnd() {} };
const drops = {
  abort: (controller) => controller.abort(new Error("expired")),
  throw: () => { throw new Error("expired"); },
};
for (const [name, onRequestStart] of Object.entries(drops)) {
  const sockets = new Set();
  const server = createServer((request, response) => {
    sockets.add(request.socket);
    response.end();
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  const pool = new Pool(`http://127.0.0.1:${server.address().port}`, { connections: 1 });
  const get = { method: "GET", path: "/" };
  for (let i = 0; i < 5; i += 1) {
    const { promise, resolve: onResponseError } = Promise.withResolvers();
    pool.dispatch(get, { ...unused, onRequestStart, onResponseError });
    await promise;
    await (await pool.request(get)).body.dump();
  }
  console.log(name, String(sockets.size));
  await pool.close();
  server.close();
}
END
node count.mjs | tee output
[ "$(cat output)" = $'abort 5\nthrow 1' ]
