/** Tests peers with DNS names, such as pods, whose address may change or not exist yet. */
import assert from "node:assert/strict";
import type { LookupFunction } from "node:net";
import { test } from "node:test";
import { heartbeat, redial, startPeer, until } from "../../../testing/transport/transport.ts";

/** Returns a fake DNS lookup that gives these responses in order, and repeats the last one. */
function fakeLookup(responses: readonly (string | null)[], asked: string[]): LookupFunction {
  return (hostname, _options, callback) => {
    const address = responses[Math.min(asked.length, responses.length - 1)] ?? null;
    asked.push(hostname);
    if (address === null)
      callback(Object.assign(new Error("ENOTFOUND"), { code: "ENOTFOUND" }), "");
    else callback(null, [{ address, family: 4 }]);
  };
}

test("a peer's DNS name is resolved again on each attempt, until the peer is reached", async (t) => {
  const asked: string[] = [];
  const b = await startPeer(t, 2);
  // The name is unknown twice, then resolves to a deleted pod's address, then to the new pod.
  const lookup = fakeLookup([null, null, "127.0.0.254", "127.0.0.1"], asked);
  const a = await startPeer(t, 1, { lookup });
  const name = "store-1.store-peers.shop.svc";
  a.transport.setPeers([{ ...b.member(), peerAddress: `${name}:${b.port}` }]);
  await redial(a, 50, "connected to the peer");
  assert.deepEqual(asked, [name, name, name, name]);
  a.transport.send(b.id, heartbeat(1, 2, 1));
  await until(() => b.received.length === 1, "the message arrives");
  assert.match(a.logs.join("\n"), /store-1\.store-peers\.shop\.svc.*ENOTFOUND/);
});
