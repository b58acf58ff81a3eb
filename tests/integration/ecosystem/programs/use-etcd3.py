"""Watches and locks with python3-etcd3, which sends a password only over TLS."""
from os import environ

import etcd3

addresses = [endpoint.split(":") for endpoint in environ["ENDPOINTS"].split(",")]
ca = environ["CA"]
first = etcd3.client(*addresses[0], ca, user=environ["NAME"], password=environ["PASSWORD"])
second = etcd3.client(*addresses[1], ca, cert_cert=environ["CERT"], cert_key=environ["KEY"])
assert first.status().leader.name.startswith("node-")

key = "/locks/python/key"
events, cancel = first.watch(key)
lease = second.lease(60)
second.put(key, "value", lease)
assert next(events).value == b"value"
lease.revoke()
assert isinstance(next(events), etcd3.events.DeleteEvent)
cancel()

held, wanted = first.lock("python/lock", 60), second.lock("python/lock", 60)
assert held.acquire() and not wanted.acquire(timeout=0)
assert held.refresh()[0].TTL == 60
assert held.release() and wanted.acquire() and wanted.is_acquired()
