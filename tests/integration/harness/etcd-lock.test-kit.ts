/** Takes a lock through etcd's Election service, to compete with the client library's locks. */
import { connect } from "node:http2";
import { KVClientError, type KVStoreClient, type Lock } from "@kvcluster/client";
import { CampaignRequest, CampaignResponse } from "@kvcluster/protocol/etcd-locks";
import { TestCall } from "../../../node/testing/api/grpc/etcd.ts";

export interface EtcdLockOptions {
  /** The `host:port` of the node that gets the request. */
  readonly address: string;
  /** A token with the same identity as the client that grants and renews the lease. */
  readonly token: string;
  readonly ttlMs: number;
  readonly signal: AbortSignal;
}

/**
 * Takes a lock.
 * @throws KVClientError if the call fails, the lease is lost or the signal fires
 */
export async function lockWithEtcd(
  client: KVStoreClient,
  name: string,
  { address, token, ttlMs, signal }: EtcdLockOptions,
): Promise<Pick<Lock, "token" | "signal" | "release">> {
  const lease = await client.lease({ ttlMs, signal });
  const session = connect(`http://${address}`).on("error", () => undefined);
  const stream = session.request(
    {
      ":path": "/v3electionpb.Election/Campaign",
      ":method": "POST",
      "content-type": "application/grpc",
      token,
    },
    { signal: AbortSignal.any([signal, lease.signal]) },
  );
  const call = new TestCall(stream, [CampaignRequest, CampaignResponse]);
  call.send({ name: Buffer.from(name), lease: BigInt(lease.id), value: Buffer.alloc(0) }).end();
  const leader = (await call.next().catch(() => null))?.leader;
  session.destroy();
  if (leader !== undefined) {
    return { token: Number(leader.rev), signal: lease.signal, release: () => lease.revoke() };
  }
  await lease.revoke();
  throw new KVClientError("CONNECTION_BROKEN", { message: `Campaign at ${address} failed` });
}
