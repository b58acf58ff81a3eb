/** A gRPC client that sends exactly the given messages, to etcd or to a node. */

import { type ClientHttp2Session, connect } from "node:http2";
import * as etcd from "@kvcluster/protocol/etcd";
import * as auth from "@kvcluster/protocol/etcd-auth";
import * as locks from "@kvcluster/protocol/etcd-locks";
import { TestCall } from "../../../node/testing/api/grpc/etcd.ts";

type Of<Codec> = Codec extends etcd.Message<infer T> ? T : never;

/** The request and the response of each method. */
export interface Methods {
  AuthEnable: [Of<typeof auth.AuthEnableRequest>, Of<typeof auth.AuthEnableResponse>];
  Authenticate: [etcd.AuthenticateRequest, etcd.AuthenticateResponse];
  UserAdd: [Of<typeof auth.AuthUserAddRequest>, Of<typeof auth.AuthUserAddResponse>];
  UserGet: [Of<typeof auth.AuthUserGetRequest>, Of<typeof auth.AuthUserGetResponse>];
  UserList: [Of<typeof auth.AuthUserListRequest>, Of<typeof auth.AuthUserListResponse>];
  UserDelete: [Of<typeof auth.AuthUserDeleteRequest>, Of<typeof auth.AuthUserDeleteResponse>];
  UserChangePassword: [
    Of<typeof auth.AuthUserChangePasswordRequest>,
    Of<typeof auth.AuthUserChangePasswordResponse>,
  ];
  UserGrantRole: [
    Of<typeof auth.AuthUserGrantRoleRequest>,
    Of<typeof auth.AuthUserGrantRoleResponse>,
  ];
  UserRevokeRole: [
    Of<typeof auth.AuthUserRevokeRoleRequest>,
    Of<typeof auth.AuthUserRevokeRoleResponse>,
  ];
  RoleAdd: [Of<typeof auth.AuthRoleAddRequest>, Of<typeof auth.AuthRoleAddResponse>];
  RoleGet: [Of<typeof auth.AuthRoleGetRequest>, Of<typeof auth.AuthRoleGetResponse>];
  RoleList: [Of<typeof auth.AuthRoleListRequest>, Of<typeof auth.AuthRoleListResponse>];
  RoleDelete: [Of<typeof auth.AuthRoleDeleteRequest>, Of<typeof auth.AuthRoleDeleteResponse>];
  RoleGrantPermission: [
    Of<typeof auth.AuthRoleGrantPermissionRequest>,
    Of<typeof auth.AuthRoleGrantPermissionResponse>,
  ];
  RoleRevokePermission: [
    Of<typeof auth.AuthRoleRevokePermissionRequest>,
    Of<typeof auth.AuthRoleRevokePermissionResponse>,
  ];
  Range: [etcd.RangeRequest, etcd.RangeResponse];
  /** The response is that of all messages of the stream, merged. */
  RangeStream: [etcd.RangeRequest, etcd.RangeResponse];
  Put: [etcd.PutRequest, etcd.PutResponse];
  DeleteRange: [etcd.DeleteRangeRequest, etcd.DeleteRangeResponse];
  Txn: [etcd.TxnRequest, etcd.TxnResponse];
  Compact: [etcd.CompactionRequest, etcd.CompactionResponse];
  Watch: [etcd.WatchRequest, etcd.WatchResponse];
  LeaseGrant: [etcd.LeaseGrantRequest, etcd.LeaseGrantResponse];
  LeaseRevoke: [etcd.LeaseRevokeRequest, etcd.LeaseRevokeResponse];
  LeaseKeepAlive: [etcd.LeaseKeepAliveRequest, etcd.LeaseKeepAliveResponse];
  LeaseTimeToLive: [etcd.LeaseTimeToLiveRequest, etcd.LeaseTimeToLiveResponse];
  LeaseLeases: [etcd.LeaseLeasesRequest, etcd.LeaseLeasesResponse];
  Campaign: [locks.CampaignRequest, locks.CampaignResponse];
  Proclaim: [
    ReturnType<typeof locks.ProclaimRequest.decode>,
    ReturnType<typeof locks.ProclaimResponse.decode>,
  ];
  Leader: [locks.LeaderRequest, locks.LeaderResponse];
  Resign: [
    ReturnType<typeof locks.ResignRequest.decode>,
    ReturnType<typeof locks.ResignResponse.decode>,
  ];
}

const [KV, LEASE, ELECTION] = ["etcdserverpb.KV", "etcdserverpb.Lease", "v3electionpb.Election"];
const AUTH = "etcdserverpb.Auth";

const NOTHING = new Uint8Array(0);

const methods: {
  readonly [M in keyof Methods]: [string, etcd.Message<Methods[M][0]>, etcd.Message<Methods[M][1]>];
} = {
  AuthEnable: [AUTH, auth.AuthEnableRequest, auth.AuthEnableResponse],
  Authenticate: [AUTH, etcd.AuthenticateRequest, etcd.AuthenticateResponse],
  UserAdd: [AUTH, auth.AuthUserAddRequest, auth.AuthUserAddResponse],
  UserGet: [AUTH, auth.AuthUserGetRequest, auth.AuthUserGetResponse],
  UserList: [AUTH, auth.AuthUserListRequest, auth.AuthUserListResponse],
  UserDelete: [AUTH, auth.AuthUserDeleteRequest, auth.AuthUserDeleteResponse],
  UserChangePassword: [
    AUTH,
    auth.AuthUserChangePasswordRequest,
    auth.AuthUserChangePasswordResponse,
  ],
  UserGrantRole: [AUTH, auth.AuthUserGrantRoleRequest, auth.AuthUserGrantRoleResponse],
  UserRevokeRole: [AUTH, auth.AuthUserRevokeRoleRequest, auth.AuthUserRevokeRoleResponse],
  RoleAdd: [AUTH, auth.AuthRoleAddRequest, auth.AuthRoleAddResponse],
  RoleGet: [AUTH, auth.AuthRoleGetRequest, auth.AuthRoleGetResponse],
  RoleList: [AUTH, auth.AuthRoleListRequest, auth.AuthRoleListResponse],
  RoleDelete: [AUTH, auth.AuthRoleDeleteRequest, auth.AuthRoleDeleteResponse],
  RoleGrantPermission: [
    AUTH,
    auth.AuthRoleGrantPermissionRequest,
    auth.AuthRoleGrantPermissionResponse,
  ],
  RoleRevokePermission: [
    AUTH,
    auth.AuthRoleRevokePermissionRequest,
    auth.AuthRoleRevokePermissionResponse,
  ],
  Range: [KV, etcd.RangeRequest, etcd.RangeResponse],
  RangeStream: [
    KV,
    etcd.RangeRequest,
    {
      ...etcd.RangeResponse,
      decode: (bytes) =>
        etcd.RangeStreamResponse.decode(bytes).rangeResponse ?? etcd.RangeResponse.decode(NOTHING),
    },
  ],
  Put: [KV, etcd.PutRequest, etcd.PutResponse],
  DeleteRange: [KV, etcd.DeleteRangeRequest, etcd.DeleteRangeResponse],
  Txn: [KV, etcd.TxnRequest, etcd.TxnResponse],
  Compact: [KV, etcd.CompactionRequest, etcd.CompactionResponse],
  Watch: ["etcdserverpb.Watch", etcd.WatchRequest, etcd.WatchResponse],
  LeaseGrant: [LEASE, etcd.LeaseGrantRequest, etcd.LeaseGrantResponse],
  LeaseRevoke: [LEASE, etcd.LeaseRevokeRequest, etcd.LeaseRevokeResponse],
  LeaseKeepAlive: [LEASE, etcd.LeaseKeepAliveRequest, etcd.LeaseKeepAliveResponse],
  LeaseTimeToLive: [LEASE, etcd.LeaseTimeToLiveRequest, etcd.LeaseTimeToLiveResponse],
  LeaseLeases: [LEASE, etcd.LeaseLeasesRequest, etcd.LeaseLeasesResponse],
  Campaign: [ELECTION, locks.CampaignRequest, locks.CampaignResponse],
  Proclaim: [ELECTION, locks.ProclaimRequest, locks.ProclaimResponse],
  Leader: [ELECTION, locks.LeaderRequest, locks.LeaderResponse],
  Resign: [ELECTION, locks.ResignRequest, locks.ResignResponse],
};

function connectTo(url: string): ClientHttp2Session {
  // Ignore session errors, because the session's calls fail too.
  return connect(url, { maxSessionMemory: 1000 }).on("error", () => undefined);
}

export class GrpcClient implements Disposable {
  readonly #url: string;
  #session: ClientHttp2Session;
  readonly #metadata: Readonly<Record<string, string>>;

  constructor(url: string, metadata: Readonly<Record<string, string>> = {}) {
    this.#url = url;
    this.#session = connectTo(url);
    this.#metadata = { ":method": "POST", "content-type": "application/grpc", ...metadata };
  }

  open<M extends keyof Methods>(method: M): TestCall<Methods[M][0], Methods[M][1]> {
    const [service, request, response] = methods[method];
    // A node closes a connection that has been idle for long.
    if (this.#session.closed) this.#session = connectTo(this.#url);
    const stream = this.#session.request({ ":path": `/${service}/${method}`, ...this.#metadata });
    return new TestCall(stream, [request, response]);
  }

  /**
   * Calls a gRPC method.
   * @throws Error with the status code and its message
   */
  async call<M extends keyof Methods>(method: M, request: Methods[M][0]): Promise<Methods[M][1]> {
    const call = this.open(method).send(request).end();
    let response = await call.next();
    for (let next = await call.next(); next !== null; next = await call.next()) {
      const pages = [response, next] as etcd.RangeResponse[];
      response = { ...next, kvs: pages.flatMap(({ kvs }) => kvs) };
    }
    const { status, text } = await call.ended;
    if (status !== 0 || response === null) throw new Error(`${status}: ${text}`);
    return response;
  }

  [Symbol.dispose](): void {
    this.#session.destroy();
  }
}
