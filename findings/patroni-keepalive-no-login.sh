#!/usr/bin/env bash
# Patroni 3.0.2 logs in again after "invalid auth token", except when it renews its lease.
#
# Older versions of etcd didn't authenticate renewals (Patroni's pull requests 2332 and 3580). An
# idle primary sends nothing else, so it loses its lock when its token expires. The server here
# rejects every token. Seen: a grant causes 1 login, and a renewal 0.
# Here, each use renews a token, so it doesn't matter. Needs Debian 12 with python3.
set -euo pipefail
directory=$(mktemp -d)
trap 'rm -rf "$directory"' EXIT
cd "$directory"

apt-get download -qq patroni=3.0.2-1 python3-{etcd,urllib3,dnspython,six,dateutil}
for package in *.deb; do dpkg -x "$package" root; done
PYTHONPATH=root/usr/lib/python3/dist-packages /usr/bin/python3 -S - <<'PY'
import contextlib, http.server, json, threading
from patroni.dcs.etcd import DnsCachingResolver
from patroni.dcs.etcd3 import Etcd3Client, InvalidAuthToken

LOGIN = "/v3/auth/authenticate"
bodies = {"/version": {"etcdserver": "3.7.0", "etcdcluster": "3.7.0"}, LOGIN: {"token": "t"}}
rejection = {"code": 16, "error": "etcdserver: invalid auth token"}
paths = []

class Gateway(http.server.BaseHTTPRequestHandler):
    def do_POST(self):
        paths.append(self.path)
        self.rfile.read(int(self.headers.get("content-length", 0)))
        self.send_response_only(200 if self.path in bodies else 401)
        self.end_headers()
        self.wfile.write(json.dumps(bodies.get(self.path, rejection)).encode())
    do_GET = do_POST

server = http.server.HTTPServer(("127.0.0.1", 0), Gateway)
threading.Thread(target=server.serve_forever, daemon=True).start()
config = {"host": "127.0.0.1", "port": server.server_port, "use_proxies": True, "retry_timeout": 30}
client = Etcd3Client({**config, "username": "u", "password": "p"}, DnsCachingResolver())
for call, logins in (client.lease_grant, 1), (client.lease_keepalive, 0):
    paths.clear()
    with contextlib.suppress(InvalidAuthToken):
        call(30)
    print(paths)
    assert paths.count(LOGIN) == logins
PY
