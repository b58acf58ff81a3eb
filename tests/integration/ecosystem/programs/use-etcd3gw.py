"""Watches and locks with etcd3gw, which has no password option."""
from os import environ

from etcd3gw.client import Etcd3Client

host, port = environ["ENDPOINTS"].split(",")[0].split(":")


def connect(**certificate):
    return Etcd3Client(host, port, "https", environ["CA"], api_path="/v3/", **certificate)


first = connect(cert_cert=environ["CERT"], cert_key=environ["KEY"])
second = connect()
login = {"name": environ["NAME"], "password": environ["PASSWORD"]}
token = second.post(second.get_url("/auth/authenticate"), json=login)["token"]
second.session.headers["Authorization"] = token
assert first.status()["leader"] in [member["ID"] for member in first.members()]

key = "/locks/etcd3gw/key"
events, cancel = second.watch(key)
try:
    lease = first.lease(60)
    # The event spans many TLS records, and must still be one chunk.
    value = b"v" * 500_000
    first.put(key, value, lease)
    assert next(events)["kv"]["value"] == value
    assert lease.keys() == [key.encode()]
    lease.revoke()
    assert next(events)["type"] == "DELETE"
finally:
    cancel()

held, wanted = first.lock("etcd3gw/lock", 60), second.lock("etcd3gw/lock", 60)
assert held.acquire() and not wanted.acquire()
assert held.refresh() == 60
assert held.release() and wanted.acquire() and wanted.is_acquired()
