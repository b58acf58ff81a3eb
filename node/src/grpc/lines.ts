/**
 * Lock and Election, for clients that don't bring their own: each contender puts a key with its
 * lease below the name, and waits until those that came earlier are gone. Clients of etcd that do
 * it themselves use the same keys, so both stand in one line.
 */
import { prefixEnd } from "@kvcluster/protocol";
import type { KeyValue, ResponseHeader } from "@kvcluster/protocol/etcd";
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
import type { Condition, Revision } from "../kv/index.ts";
import type { KeyRange, Transaction } from "../service/index.ts";
import { fromInt64, toHeader, toInt64 } from "./keys.ts";
import { type Call, callerOf, type Method, streaming, unary } from "./method.ts";
import { readAll } from "./ranges.ts";
import { GrpcError, hasLeft, statusCodes } from "./status.ts";

/** How often a contender looks whether its client is still there. */
const lookMs = 5_000;
const ownLeaseMs = 60_000;

interface Place {
  readonly key: Uint8Array;
  /** Whoever has the lowest is first. */
  readonly createRevision: number;
  /** Of the call that took the place, or took it over: a client may have given up and come back. */
  readonly modRevision: Revision;
}

interface Line {
  readonly start: Uint8Array;
  readonly end: Uint8Array;
}

const lineOf = (name: Uint8Array): Line => {
  const start = Buffer.concat([name, Buffer.from("/")]);
  return { start, end: prefixEnd(start) };
};

/** Everybody in the line, the first one first. */
async function readLine(line: Line, call: Call) {
  const { kvs, revision } = await readAll(line, call);
  const order = (one: KeyValue, other: KeyValue): number =>
    Number(one.createRevision - other.createRevision);
  return { contenders: [...kvs].sort(order), revision };
}

interface Contender {
  readonly name: Uint8Array;
  readonly lease: bigint;
  readonly value: Uint8Array;
}

/** Keeps the place that the lease has already. */
async function joinLine({ name, lease, value }: Contender, call: Call): Promise<Place> {
  const key = Buffer.concat([lineOf(name).start, Buffer.from(lease.toString(16))]);
  const own = { start: key, end: null };
  const put = { type: "put", key, value, lease: fromInt64(lease), returnsPrevious: false } as const;
  const read = { type: "range", range: own, limit: null, keysOnly: true } as const;
  const transaction: Transaction = {
    comparisons: [{ range: own, target: "createRevision", operator: "=", operand: 0 }],
    success: [put, read],
    failure: [put, read],
  };
  return await call.service.keys.transact(callerOf(call), transaction, async ({ results }) => {
    const last = results.at(-1);
    const found = last?.type === "range" ? last.keys[0] : undefined;
    if (found === undefined) throw new Error("a transaction doesn't see its own put");
    const { createRevision, modRevision } = found.metadata;
    return { key, createRevision, modRevision };
  });
}

async function leave(key: Uint8Array, condition: Condition, call: Call): Promise<ResponseHeader> {
  const caller = callerOf(call);
  const write = { type: "delete", key, condition } as const;
  const { revision } = await call.service.keys.write(caller, write);
  return toHeader({ ...call.service.gate.positionFor(caller), revision });
}

/** Resolves when nobody is left who came earlier. */
async function awaitTurn(line: Line, place: Place, call: Call): Promise<ResponseHeader> {
  for (;;) {
    const { contenders, revision } = await readLine(line, call);
    // Nobody would end what it won.
    if (call.client.destroyed) throw hasLeft();
    const at = contenders.findIndex(({ key }) => Buffer.compare(key, place.key) === 0);
    if (at < 0) throw new GrpcError(statusCodes.notFound, "etcdserver: requested lease not found");
    const before = contenders[at - 1];
    if (before === undefined) {
      const position = call.service.gate.positionFor(callerOf(call));
      return toHeader({ ...position, revision });
    }
    await awaitEnd(before.key, revision, call);
  }
}

async function awaitEnd(key: Uint8Array, revision: number, call: Call): Promise<void> {
  const range = { start: key, end: null };
  const request = { range, from: revision + 1, only: "delete" } as const;
  const watch = await call.service.watches.open(callerOf(call), request);
  try {
    while (!call.client.destroyed) {
      const { changes } = await watch.next({ ...callerOf(call), deadlineMs: lookMs });
      if (changes.length > 0) return;
    }
  } finally {
    watch.close();
  }
}

/** For who brings none, as etcd: the place ends with it, unless the client renews it. */
const grantOwn = async (call: Call): Promise<bigint> =>
  toInt64(await call.service.leases.grant(callerOf(call), null, ownLeaseMs));

/** Whoever gives up while waiting makes room for the others. */
async function stand(asked: Contender, call: Call) {
  const contender = { ...asked, lease: asked.lease || (await grantOwn(call)) };
  const place = await joinLine(contender, call);
  try {
    const header = await awaitTurn(lineOf(contender.name), place, call);
    return { place, lease: contender.lease, header };
  } catch (error) {
    const isOurs = { type: "modRevision", revision: place.modRevision } as const;
    await leave(place.key, isOurs, call).catch(() => undefined);
    throw error;
  }
}

const noValue = new Uint8Array(0);

async function lock(request: LockRequest, call: Call): Promise<LockResponse> {
  const { place, header } = await stand({ ...request, value: noValue }, call);
  return { header, key: place.key };
}

async function campaign(request: CampaignRequest, call: Call): Promise<CampaignResponse> {
  const { place, lease, header } = await stand(request, call);
  const { name } = request;
  return { header, leader: { name, lease, key: place.key, rev: BigInt(place.createRevision) } };
}

const noLeader = (): GrpcError => new GrpcError(statusCodes.unknown, "election: no leader");

async function findLeader({ name }: LeaderRequest, call: Call): Promise<LeaderResponse> {
  const { contenders, revision } = await readLine(lineOf(name), call);
  const [kv] = contenders;
  if (kv === undefined) throw noLeader();
  const position = call.service.gate.positionFor(callerOf(call));
  return { header: toHeader({ ...position, revision }), kv };
}

/** Carries out an operation if the key is still that of this leader. */
async function asLeader(
  leader: LeaderKey | undefined,
  operation: (key: Uint8Array) => Transaction["success"][number],
  call: Call,
): Promise<{ readonly succeeded: boolean; readonly header: ResponseHeader }> {
  if (leader === undefined) {
    throw new GrpcError(statusCodes.invalidArgument, '"leader" field must be provided');
  }
  const { key, rev } = leader;
  const range: KeyRange = { start: key, end: null };
  const transaction: Transaction = {
    comparisons: [{ range, target: "createRevision", operator: "=", operand: Number(rev) }],
    success: [operation(key)],
    failure: [],
  };
  const position = call.service.gate.positionFor(callerOf(call));
  return await call.service.keys.transact(
    callerOf(call),
    transaction,
    async ({ succeeded, revision }) => ({
      succeeded,
      header: toHeader({ ...position, revision }),
    }),
  );
}

async function observe(
  requests: AsyncIterable<LeaderRequest>,
  send: (answer: LeaderResponse) => Promise<void>,
  call: Call,
): Promise<void> {
  for await (const request of requests) {
    const { start, end } = lineOf(request.name);
    const watch = await call.service.watches.open(callerOf(call), {
      range: { start, end },
      from: null,
      only: null,
    });
    let told = 0n;
    try {
      while (!call.client.destroyed) {
        const { contenders, revision } = await readLine({ start, end }, call);
        const [kv] = contenders;
        if (kv !== undefined && kv.modRevision !== told) {
          told = kv.modRevision;
          const position = call.service.gate.positionFor(callerOf(call));
          await send({ header: toHeader({ ...position, revision }), kv });
        }
        while (!call.client.destroyed) {
          const page = await watch.next({ ...callerOf(call), deadlineMs: lookMs });
          if (page.changes.length > 0) break;
        }
      }
    } finally {
      watch.close();
    }
    return;
  }
}

/** They wait for their turn as long as it takes. */
const waits = { mutates: true, isStream: true };
const mutates = { mutates: true };

export const lineMethods: Readonly<Record<string, Method>> = {
  "/v3lockpb.Lock/Lock": unary([LockRequest, LockResponse], lock, waits),
  "/v3lockpb.Lock/Unlock": unary(
    [UnlockRequest, UnlockResponse],
    async ({ key }, call) => ({ header: await leave(key, { type: "none" }, call) }),
    mutates,
  ),
  "/v3electionpb.Election/Campaign": unary([CampaignRequest, CampaignResponse], campaign, waits),
  "/v3electionpb.Election/Leader": unary([LeaderRequest, LeaderResponse], findLeader),
  "/v3electionpb.Election/Observe": streaming([LeaderRequest, LeaderResponse], observe, {
    streams: "answers",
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
    mutates,
  ),
  "/v3electionpb.Election/Resign": unary(
    [ResignRequest, ResignResponse],
    async ({ leader }, call) => {
      const remove = (start: Uint8Array) =>
        ({ type: "delete", range: { start, end: null }, returnsPrevious: false }) as const;
      // Whoever doesn't lead any more has resigned already.
      const { header } = await asLeader(leader, remove, call);
      return { header };
    },
    mutates,
  ),
};
