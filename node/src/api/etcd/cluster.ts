/**
 * The supported parts of etcd's Cluster, Maintenance and Auth services, and gRPC's health check.
 */

import {
  AlarmRequest,
  AlarmResponse,
  AuthenticateRequest,
  AuthenticateResponse,
  AuthStatusRequest,
  AuthStatusResponse,
  DefragmentRequest,
  DefragmentResponse,
  HashKVRequest,
  HashKVResponse,
  HashRequest,
  HashResponse,
  HealthCheckRequest,
  HealthCheckResponse,
  MemberListRequest,
  MemberListResponse,
  MoveLeaderRequest,
  MoveLeaderResponse,
  HealthCheckResponse_ServingStatus as Serving,
  StatusRequest,
  StatusResponse,
} from "@kvcluster/protocol/etcd";
import { ApiError, type Identity, LOGIN_BYTES_MAX } from "../../service/index.ts";
import {
  type Call,
  contextOf,
  ETCD_VERSION,
  etcdErrors,
  type Method,
  unary,
} from "../rpc/index.ts";
import { fromRevision, toHeader } from "./keys.ts";

function headerOf(call: Call) {
  return toHeader(call.service.gate.positionFor(contextOf(call)));
}

function status(_: StatusRequest, call: Call): StatusResponse {
  const position = call.service.gate.positionFor(contextOf(call));
  const { stateBytes, leaderId, commitIndex, appliedIndex, term, isLearner } = position;
  const bytes = BigInt(stateBytes);
  return {
    header: toHeader(position),
    version: ETCD_VERSION,
    dbSize: bytes,
    dbSizeInUse: bytes,
    dbSizeQuota: 0n,
    leader: BigInt(leaderId),
    raftIndex: BigInt(commitIndex),
    raftAppliedIndex: BigInt(appliedIndex),
    raftTerm: BigInt(term),
    errors: leaderId === 0 ? [etcdErrors.noLeader[1]] : [],
    isLearner,
    storageVersion: ETCD_VERSION,
  };
}

async function listMembers(request: MemberListRequest, call: Call): Promise<MemberListResponse> {
  if (request.linearizable) await call.service.gate.confirmMembers(contextOf(call));
  const members = await call.service.etcdMembers.list(contextOf(call));
  return {
    header: headerOf(call),
    members: members.map(({ id, name, role, peerAddress, etcdUrls }) => ({
      ID: BigInt(id),
      name,
      peerURLs: [`kvcluster://${peerAddress}`],
      clientURLs: [...etcdUrls],
      isLearner: role === "learner",
    })),
  };
}

async function moveLeader(
  { targetID }: MoveLeaderRequest,
  call: Call,
): Promise<MoveLeaderResponse> {
  await call.service.cluster.transfer(contextOf(call), String(targetID));
  return { header: headerOf(call) };
}

/** Implements etcd's `Maintenance/Hash`: returns the hash of this node's applied state. */
function hash(_: unknown, call: Call) {
  const found = call.service.maintenance.hash(contextOf(call));
  return { header: headerOf(call), hash: Number.parseInt(found.hash, 16) };
}

async function hashKeys({ revision }: HashKVRequest, call: Call): Promise<HashKVResponse> {
  const asked = revision > 0n ? fromRevision(revision) : null;
  const found = await call.service.maintenance.hashAt(contextOf(call), asked);
  return {
    header: headerOf(call),
    hash: found.hash,
    // etcd reports -1 until the first compaction.
    compactRevision: BigInt(found.compactRevision || -1),
    hashRevision: BigInt(found.revision),
  };
}

function loginFailed(cause?: ApiError): ApiError {
  return new ApiError("LOGIN_FAILED", "The name or the password is wrong.", { cause });
}

/** Matches a JWT, which starts with `{"` in base64. */
const JWT_FORM = /^eyJ[\w-]+\.[\w-]+\.[\w-]+$/;

/**
 * Exchanges a user's password for a token. The password can also be a token, with its subject as
 * the name. etcdctl splits `NAME:TOKEN` at the first colon, but a subject can contain colons, as
 * that of a service account does. A JWT can't, so the token starts after the last one.
 *
 * A failure is never UNAUTHENTICATED, which makes clients log in again until their deadline.
 */
async function authenticate(
  request: AuthenticateRequest,
  call: Call,
): Promise<AuthenticateResponse> {
  const { gate } = call.service;
  const { name, password } = request;
  const token = password.slice(password.lastIndexOf(":") + 1);
  if (!JWT_FORM.test(token)) {
    if (name.length + password.length > LOGIN_BYTES_MAX) throw loginFailed();
    const login = await call.admitted.logIn(request);
    return { header: toHeader(gate.positionFor(login)), token: login.token };
  }
  let identity: Identity;
  try {
    identity = await call.admitted.logInWithToken(token);
  } catch (error) {
    throw error instanceof ApiError ? loginFailed(error) : error;
  }
  if (`${name}:${password}` !== `${identity.subject}:${token}`) throw loginFailed();
  return { header: toHeader(gate.positionFor({ identity })), token };
}

const forClients = { kind: "admin", access: "token", inNamespace: true, holds: "keys" } as const;
const forAdmins = { kind: "admin", access: "admin", holds: "keys" } as const;

export const clusterMethods: Readonly<Record<string, Method>> = {
  "/etcdserverpb.Maintenance/Status": unary([StatusRequest, StatusResponse], status, forClients),
  "/etcdserverpb.Maintenance/Alarm": unary(
    [AlarmRequest, AlarmResponse],
    // `etcdctl endpoint health` reads one key and the alarms, so this is where it sees other shards.
    async (_, call) => {
      await call.service.gate.checkShards(contextOf(call));
      return { header: headerOf(call), alarms: [] };
    },
    forClients,
  ),
  // Defragment does nothing, because RocksDB compacts its files by itself.
  "/etcdserverpb.Maintenance/Defragment": unary(
    [DefragmentRequest, DefragmentResponse],
    (_, call) => ({ header: headerOf(call) }),
    forClients,
  ),
  "/etcdserverpb.Maintenance/Hash": unary([HashRequest, HashResponse], hash, forAdmins),
  "/etcdserverpb.Maintenance/HashKV": unary([HashKVRequest, HashKVResponse], hashKeys, forAdmins),
  "/etcdserverpb.Maintenance/MoveLeader": unary(
    [MoveLeaderRequest, MoveLeaderResponse],
    moveLeader,
    { ...forAdmins, mutates: true },
  ),
  "/etcdserverpb.Cluster/MemberList": unary(
    [MemberListRequest, MemberListResponse],
    listMembers,
    forClients,
  ),
  "/etcdserverpb.Auth/AuthStatus": unary(
    [AuthStatusRequest, AuthStatusResponse],
    (_, call) => ({
      header: headerOf(call),
      enabled: true,
      authRevision: BigInt(call.service.userSync.revision),
    }),
    forClients,
  ),
  "/etcdserverpb.Auth/Authenticate": unary(
    [AuthenticateRequest, AuthenticateResponse],
    authenticate,
    { kind: "admin", access: "public", holds: "credentials", isLogin: true },
  ),
  "/grpc.health.v1.Health/Check": unary(
    [HealthCheckRequest, HealthCheckResponse],
    (_, { service }) => ({
      status:
        service.health.check("/readyz", false).status === 200
          ? Serving.SERVING
          : Serving.NOT_SERVING,
    }),
    { kind: "admin", access: "public", holds: "keys" },
  ),
};
