/** The paths of the gateway: those of etcd's methods (its rpc.proto), and its probes. */
import { STATUS_CODES } from "node:http";
import type { Service } from "../../../service/index.ts";
import { ETCD_VERSION, statusCodes } from "../../rpc/index.ts";
import type { RequestHeaders } from "../http2/index.ts";

/** The gRPC path of each route below `/v3/`. */
export const methodsByRoute: ReadonlyMap<string, string> = new Map(
  Object.entries({
    "etcdserverpb.KV": {
      "kv/range": "Range",
      "kv/put": "Put",
      "kv/deleterange": "DeleteRange",
      "kv/txn": "Txn",
      "kv/compaction": "Compact",
    },
    "etcdserverpb.Watch": { watch: "Watch" },
    "etcdserverpb.Lease": {
      "lease/grant": "LeaseGrant",
      "lease/keepalive": "LeaseKeepAlive",
      "lease/revoke": "LeaseRevoke",
      "lease/timetolive": "LeaseTimeToLive",
      "lease/leases": "LeaseLeases",
      "kv/lease/revoke": "LeaseRevoke",
      "kv/lease/timetolive": "LeaseTimeToLive",
      "kv/lease/leases": "LeaseLeases",
    },
    "etcdserverpb.Cluster": {
      "cluster/member/list": "MemberList",
      "cluster/member/add": "MemberAdd",
      "cluster/member/remove": "MemberRemove",
      "cluster/member/update": "MemberUpdate",
      "cluster/member/promote": "MemberPromote",
    },
    "etcdserverpb.Maintenance": {
      "maintenance/status": "Status",
      "maintenance/alarm": "Alarm",
      "maintenance/defragment": "Defragment",
      "maintenance/hash": "Hash",
      "maintenance/hashkv": "HashKV",
      "maintenance/transfer-leadership": "MoveLeader",
      "maintenance/snapshot": "Snapshot",
      "maintenance/downgrade": "Downgrade",
    },
    "etcdserverpb.Auth": {
      "auth/authenticate": "Authenticate",
      "auth/status": "AuthStatus",
      "auth/enable": "AuthEnable",
      "auth/disable": "AuthDisable",
      "auth/user/add": "UserAdd",
      "auth/user/get": "UserGet",
      "auth/user/list": "UserList",
      "auth/user/delete": "UserDelete",
      "auth/user/changepw": "UserChangePassword",
      "auth/user/grant": "UserGrantRole",
      "auth/user/revoke": "UserRevokeRole",
      "auth/role/add": "RoleAdd",
      "auth/role/get": "RoleGet",
      "auth/role/list": "RoleList",
      "auth/role/delete": "RoleDelete",
      "auth/role/grant": "RoleGrantPermission",
      "auth/role/revoke": "RoleRevokePermission",
    },
    "v3lockpb.Lock": { "lock/lock": "Lock", "lock/unlock": "Unlock" },
    "v3electionpb.Election": {
      "election/campaign": "Campaign",
      "election/proclaim": "Proclaim",
      "election/leader": "Leader",
      "election/observe": "Observe",
      "election/resign": "Resign",
    },
  }).flatMap(([service, methods]) =>
    Object.entries(methods).map(([route, name]) => [route, `/${service}/${name}`] as const),
  ),
);

/** grpc-gateway's `HTTPStatusFromCode`, for the codes that we send. The others are 500. */
const httpStatuses: Readonly<Record<number, number>> = {
  [statusCodes.invalidArgument]: 400,
  [statusCodes.failedPrecondition]: 400,
  [statusCodes.outOfRange]: 400,
  [statusCodes.unauthenticated]: 401,
  [statusCodes.permissionDenied]: 403,
  [statusCodes.notFound]: 404,
  [statusCodes.resourceExhausted]: 429,
  [statusCodes.unimplemented]: 501,
  [statusCodes.unavailable]: 503,
  [statusCodes.deadlineExceeded]: 504,
};

/** A complete HTTP response of the gateway. */
export interface Reply {
  readonly status: number;
  readonly type: string;
  readonly body: string;
}

export const JSON_TYPE = "application/json";
const TEXT_TYPE = "text/plain; charset=utf-8";

/** Builds the response for a failed call. Patroni 3 reads `error`, which etcd 3.7 omits. */
export function callError(code: number, message: string): Reply {
  const body = JSON.stringify({ error: message, code, message });
  return { status: httpStatuses[code] ?? 500, type: JSON_TYPE, body };
}

/** Builds a failed stream's response. Patroni 3 reads `grpc_code`, lua-resty-etcd `http_code`. */
export function streamError(code: number, message: string): Reply {
  const status = httpStatuses[code] ?? 500;
  const older = { grpc_code: code, http_code: status, http_status: STATUS_CODES[status] };
  const body = `${JSON.stringify({ error: { code, message, ...older } })}\n`;
  return { status, type: JSON_TYPE, body };
}

function health(query: string, { facts, health }: Service): Reply {
  const phase = facts.phase();
  const isSerializable = new URLSearchParams(query).get("serializable") === "true";
  const ok = isSerializable ? phase === "serving" : health.check("/readyz", false).status === 200;
  const reason = phase === "serving" ? "RAFT NO LEADER" : phase.toUpperCase();
  const body = JSON.stringify({ health: String(ok), reason: ok ? "" : reason });
  return { status: ok ? 200 : 503, type: TEXT_TYPE, body };
}

function probe(path: string, query: string, service: Service): Reply | null {
  if (path === "/health") return health(query, service);
  if (path === "/version") {
    const versions = { etcdserver: ETCD_VERSION, etcdcluster: ETCD_VERSION, storage: ETCD_VERSION };
    return { status: 200, type: JSON_TYPE, body: JSON.stringify(versions) };
  }
  if (path !== "/livez" && path !== "/readyz") return null;
  const { status } = service.health.check(path, false);
  return { status, type: TEXT_TYPE, body: status === 200 ? "ok\n" : "not ready\n" };
}

/** Returns the gRPC path of a request's method, or a response if the request calls no method. */
export function route(headers: RequestHeaders, service: Service): string | Reply {
  const [path = "", query = ""] = (headers.get(":path") ?? "").split("?", 2);
  const verb = headers.get(":method");
  const name = /^\/v3(?:beta)?\/(.*)/.exec(path)?.[1];
  if (name === undefined) {
    const reply = probe(path, query, service);
    if (reply === null) return { status: 404, type: TEXT_TYPE, body: "404 page not found\n" };
    return verb === "GET" ? reply : { status: 405, type: TEXT_TYPE, body: "Method Not Allowed\n" };
  }
  const method = methodsByRoute.get(name);
  if (method === undefined) return callError(statusCodes.notFound, "Not Found");
  if (verb !== "POST") return callError(statusCodes.unimplemented, "Method Not Allowed");
  // Reject requests with an Origin header, which browsers add to every POST (Fetch Standard).
  // Otherwise, any website could send requests with its visitor's client certificate.
  if (!headers.has("origin")) return method;
  const detail = "kvcluster: FORBIDDEN: this port doesn't serve browsers. Send no Origin header";
  return callError(statusCodes.permissionDenied, detail);
}
