/** A gRPC client that sends exactly the given messages, to etcd or to a node. */
import { type ClientHttp2Session, connect } from "node:http2";
import * as etcd from "@kvcluster/protocol/etcd";
import * as locks from "@kvcluster/protocol/etcd-locks";
import { TestCall } from "../../../node/testing/api/grpc/etcd.ts";

/** The request and the response of each method. */
export interface Methods {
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

const NOTHING = new Uint8Array(0);

const methods: {
  readonly [M in keyof Methods]: [string, etcd.Message<Methods[M][0]>, etcd.Message<Methods[M][1]>];
} = {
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

  /** Calls a gRPC method. @throws Error with the status code and its message */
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
