/** etcd's Lock and Election services, for clients that don't run the recipes themselves. */
import type { ResponseHeader } from "@kvcluster/protocol/etcd";
import {
  CampaignRequest,
  CampaignResponse,
  type LeaderKey,
  LeaderRequest,
  LeaderResponse,
  LockRequest,
  LockResponse,
  ProclaimRequest,
  ProclaimResponse,
  ResignRequest,
  ResignResponse,
  UnlockRequest,
  UnlockResponse,
} from "@kvcluster/protocol/etcd-locks";
import { type ClientOperation, type Holder, ifCreatedAt } from "../../service/index.ts";
import {
  type Call,
  contextOf,
  GrpcError,
  type Method,
  statusCodes,
  streaming,
  unary,
} from "../rpc/index.ts";
import { fromInt64, toHeader, toInt64, toKeyValue } from "./keys.ts";

/** TTL of the lease that is created for a lock or election call without one, as in etcd. */
const DEFAULT_TTL_MS = 60_000;

/** Returns a response header builder. It skips the token check, as the call already ran. */
function headersOf(call: Call): (revision: number) => ResponseHeader {
  const context = contextOf(call);
  return (revision) => toHeader({ ...call.service.gate.positionFor(context), revision });
}

async function acquire({ name, lease: given }: LockRequest, value: Uint8Array | null, call: Call) {
  const { leases, locks } = call.service;
  const headerAt = headersOf(call);
  const lease = fromInt64(given) || (await leases.grant(contextOf(call), null, DEFAULT_TTL_MS));
  const { revision, ...entry } = await locks.acquire(() => contextOf(call), { name, lease, value });
  return { ...entry, lease: toInt64(lease), header: headerAt(revision) };
}

async function lock(request: LockRequest, call: Call): Promise<LockResponse> {
  const { header, key } = await acquire(request, null, call);
  return { header, key };
}

async function unlock({ key }: UnlockRequest, call: Call): Promise<UnlockResponse> {
  const headerAt = headersOf(call);
  const write = { type: "delete", key, condition: { type: "none" } } as const;
  return { header: headerAt((await call.service.keys.write(contextOf(call), write)).revision) };
}

async function campaign(request: CampaignRequest, call: Call): Promise<CampaignResponse> {
  const { header, key, lease, createRevision } = await acquire(request, request.value, call);
  return { header, leader: { name: request.name, lease, key, rev: BigInt(createRevision) } };
}

function toLeader({ holder, revision }: Holder, call: Call): LeaderResponse {
  if (holder === null) throw new GrpcError(statusCodes.unknown, "election: no leader");
  return { header: headersOf(call)(revision), kv: toKeyValue(holder) };
}

async function findLeader({ name }: LeaderRequest, call: Call): Promise<LeaderResponse> {
  return toLeader(await call.service.locks.holderOf(contextOf(call), name, null), call);
}

/** Runs an election operation, such as resigning, only if the leader's key still exists. */
async function asLeader(
  leader: LeaderKey | undefined,
  operation: (key: Uint8Array) => ClientOperation,
  call: Call,
): Promise<{ readonly succeeded: boolean; readonly header: ResponseHeader }> {
  if (leader === undefined) {
    throw new GrpcError(statusCodes.invalidArgument, '"leader" field must be provided');
  }
  const { key, rev } = leader;
  const headerAt = headersOf(call);
  const transaction = {
    ...ifCreatedAt({ key, createRevision: Number(rev) }),
    success: [operation(key)],
  };
  return await call.service.transactions.run(
    contextOf(call),
    transaction,
    async ({ succeeded, revision }) => ({ succeeded, header: headerAt(revision) }),
  );
}

async function observe(
  requests: AsyncIterable<LeaderRequest>,
  send: (response: LeaderResponse) => Promise<void>,
  call: Call,
): Promise<void> {
  for await (const { name } of requests) {
    await call.service.locks.observe(
      () => contextOf(call),
      name,
      (leader) => send(toLeader(leader, call)),
    );
  }
}

const reads = { kind: "read", access: "read", inNamespace: true, holds: "keys" } as const;
const writes = {
  kind: "write",
  access: "write",
  inNamespace: true,
  holds: "values",
  mutates: true,
} as const;
/** Settings of the Lock and Campaign methods: they write, and have no deadline. */
const waits = { ...writes, kind: "stream", isOpenEnded: true } as const;

export const lockMethods: Readonly<Record<string, Method>> = {
  "/v3lockpb.Lock/Lock": unary([LockRequest, LockResponse], lock, waits),
  "/v3lockpb.Lock/Unlock": unary([UnlockRequest, UnlockResponse], unlock, writes),
  "/v3electionpb.Election/Campaign": unary([CampaignRequest, CampaignResponse], campaign, waits),
  "/v3electionpb.Election/Leader": unary([LeaderRequest, LeaderResponse], findLeader, reads),
  "/v3electionpb.Election/Observe": streaming([LeaderRequest, LeaderResponse], observe, {
    ...reads,
    kind: "stream",
    streams: "responses",
    isOpenEnded: true,
  }),
  "/v3electionpb.Election/Proclaim": unary(
    [ProclaimRequest, ProclaimResponse],
    async ({ leader, value }, call) => {
      const lease = "kept" as const;
      const put = (key: Uint8Array) =>
        ({ type: "put", key, value, lease, returnsPrevious: false }) as const;
      const { succeeded, header } = await asLeader(leader, put, call);
      if (!succeeded) throw new GrpcError(statusCodes.unknown, "election: not leader");
      return { header };
    },
    writes,
  ),
  "/v3electionpb.Election/Resign": unary(
    [ResignRequest, ResignResponse],
    async ({ leader }, call) => {
      const remove = (start: Uint8Array) =>
        ({ type: "delete", range: { start, end: null }, returnsPrevious: false }) as const;
      // As in etcd, resigning succeeds even if the client is no longer the leader.
      const { header } = await asLeader(leader, remove, call);
      return { header };
    },
    writes,
  ),
};
