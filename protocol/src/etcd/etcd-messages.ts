/**
 * The messages of etcd's v3 API, as its clients send and read them. Names and numbers are etcd's
 * (rpc.proto, kv.proto). Only what KVCluster uses is here.
 */
import {
  bool,
  bytes,
  choice,
  int64,
  type Message,
  type MessageOf,
  message,
  nested,
  oneof,
  repeated,
  text,
  uint32,
  uint64,
} from "./message-codec.ts";

export type { Message };

/** The header of every response. */
export const ResponseHeader = message({
  clusterId: uint64(1),
  memberId: uint64(2),
  /** The store's revision at the time of the response, even if an earlier one was read. */
  revision: int64(3),
  raftTerm: uint64(4),
});
export type ResponseHeader = MessageOf<typeof ResponseHeader>;

/** The `header` field, which is field 1 of every response. */
export const header = nested(1, () => ResponseHeader);

/** A key with its value and revisions (`mvccpb.KeyValue`). */
export const KeyValue = message({
  key: bytes(1),
  createRevision: int64(2),
  modRevision: int64(3),
  /** The number of writes since the key was created. */
  version: int64(4),
  value: bytes(5),
  lease: int64(6),
});
export type KeyValue = MessageOf<typeof KeyValue>;

/** The type of a change. */
export const Event_EventType = { PUT: 0, DELETE: 1 } as const;
export type Event_EventType = (typeof Event_EventType)[keyof typeof Event_EventType];

/** One change of one key (`mvccpb.Event`). */
export const Event = message({
  type: choice(1, Event_EventType),
  /** The changed key. A deleted key has only its name and the revision that deleted it. */
  kv: nested(2, () => KeyValue),
  prevKv: nested(3, () => KeyValue),
});
export type Event = MessageOf<typeof Event>;

/** The order of the keys of a range. */
export const RangeRequest_SortOrder = { NONE: 0, ASCEND: 1, DESCEND: 2 } as const;

/** The field that a range is sorted by. */
export const RangeRequest_SortTarget = { KEY: 0, VERSION: 1, CREATE: 2, MOD: 3, VALUE: 4 } as const;
export type RangeRequest_SortTarget =
  (typeof RangeRequest_SortTarget)[keyof typeof RangeRequest_SortTarget];

/** Request of `KV/Range`. */
export const RangeRequest = message({
  key: bytes(1),
  /** The end of the range, exclusive. Empty means one key, and a zero byte means no end. */
  rangeEnd: bytes(2),
  /** Maximum number of keys to return. 0 means no limit. */
  limit: int64(3),
  /** The revision to read at. 0 means the latest. */
  revision: int64(4),
  sortOrder: choice(5, RangeRequest_SortOrder),
  sortTarget: choice(6, RangeRequest_SortTarget),
  /** Reads the responding node's own state, which may be stale. */
  serializable: bool(7),
  keysOnly: bool(8),
  countOnly: bool(9),
  minModRevision: int64(10),
  maxModRevision: int64(11),
  minCreateRevision: int64(12),
  maxCreateRevision: int64(13),
});
export type RangeRequest = MessageOf<typeof RangeRequest>;

/** Response of `KV/Range`. */
export const RangeResponse = message({
  header,
  kvs: repeated(nested(2, () => KeyValue)),
  more: bool(3),
  /** Number of keys in the whole range, regardless of the limit. */
  count: int64(4),
});
export type RangeResponse = MessageOf<typeof RangeResponse>;

/** Response of `KV/RangeStream`. */
export const RangeStreamResponse = message({ rangeResponse: nested(1, () => RangeResponse) });
export type RangeStreamResponse = MessageOf<typeof RangeStreamResponse>;

/** Request of `KV/Put`. */
export const PutRequest = message({
  key: bytes(1),
  value: bytes(2),
  lease: int64(3),
  prevKv: bool(4),
  /** If set, the put keeps the key's current value. */
  ignoreValue: bool(5),
  /** If set, the put keeps the key's current lease. */
  ignoreLease: bool(6),
});
export type PutRequest = MessageOf<typeof PutRequest>;

/** Response of `KV/Put`. */
export const PutResponse = message({ header, prevKv: nested(2, () => KeyValue) });
export type PutResponse = MessageOf<typeof PutResponse>;

/** Request of `KV/DeleteRange`. */
export const DeleteRangeRequest = message({ key: bytes(1), rangeEnd: bytes(2), prevKv: bool(3) });
export type DeleteRangeRequest = MessageOf<typeof DeleteRangeRequest>;

/** Response of `KV/DeleteRange`. */
export const DeleteRangeResponse = message({
  header,
  deleted: int64(2),
  prevKvs: repeated(nested(3, () => KeyValue)),
});
export type DeleteRangeResponse = MessageOf<typeof DeleteRangeResponse>;

/** One operation of a transaction. */
export const RequestOp = message({
  request: oneof({
    requestRange: nested(1, () => RangeRequest),
    requestPut: nested(2, () => PutRequest),
    requestDeleteRange: nested(3, () => DeleteRangeRequest),
    requestTxn: nested(4, (): Message<TxnRequest> => TxnRequest),
  }),
});
export type RequestOp = MessageOf<typeof RequestOp>;

/** The result of one operation of a transaction. */
export const ResponseOp = message({
  response: oneof({
    responseRange: nested(1, () => RangeResponse),
    responsePut: nested(2, () => PutResponse),
    responseDeleteRange: nested(3, () => DeleteRangeResponse),
    responseTxn: nested(4, (): Message<TxnResponse> => TxnResponse),
  }),
});
export type ResponseOp = MessageOf<typeof ResponseOp>;

/** The operator of a comparison. */
export const Compare_CompareResult = { EQUAL: 0, GREATER: 1, LESS: 2, NOT_EQUAL: 3 } as const;
export type Compare_CompareResult =
  (typeof Compare_CompareResult)[keyof typeof Compare_CompareResult];

/** The field that a comparison reads. */
export const Compare_CompareTarget = { VERSION: 0, CREATE: 1, MOD: 2, VALUE: 3, LEASE: 4 } as const;

/** One condition of a transaction. */
export const Compare = message({
  result: choice(1, Compare_CompareResult),
  target: choice(2, Compare_CompareTarget),
  key: bytes(3),
  targetUnion: oneof({
    version: int64(4),
    createRevision: int64(5),
    modRevision: int64(6),
    value: bytes(7),
    lease: int64(8),
  }),
  rangeEnd: bytes(64),
});
export type Compare = MessageOf<typeof Compare>;

/** Request of `KV/Txn`. */
export interface TxnRequest {
  readonly compare: readonly Compare[];
  readonly success: readonly RequestOp[];
  readonly failure: readonly RequestOp[];
}
export const TxnRequest: Message<TxnRequest> = message({
  compare: repeated(nested(1, () => Compare)),
  success: repeated(nested(2, () => RequestOp)),
  failure: repeated(nested(3, () => RequestOp)),
});

/** Response of `KV/Txn`. */
export interface TxnResponse {
  readonly header: ResponseHeader | undefined;
  readonly succeeded: boolean;
  readonly responses: readonly ResponseOp[];
}
export const TxnResponse: Message<TxnResponse> = message({
  header,
  succeeded: bool(2),
  responses: repeated(nested(3, () => ResponseOp)),
});

/** Request of `KV/Compact`. */
export const CompactionRequest = message({ revision: int64(1), physical: bool(2) });
export type CompactionRequest = MessageOf<typeof CompactionRequest>;

/** Response of `KV/Compact`. */
export const CompactionResponse = message({ header });
export type CompactionResponse = MessageOf<typeof CompactionResponse>;

/** Request of `Watch/Watch`. */
export const WatchRequest = message({
  requestUnion: oneof({
    createRequest: nested(1, () => WatchCreateRequest),
    cancelRequest: nested(2, () => WatchCancelRequest),
    progressRequest: nested(3, () => WatchProgressRequest),
  }),
});
export type WatchRequest = MessageOf<typeof WatchRequest>;

/** Types of events that a watch omits. */
export const WatchCreateRequest_FilterType = { NOPUT: 0, NODELETE: 1 } as const;
export type WatchCreateRequest_FilterType =
  (typeof WatchCreateRequest_FilterType)[keyof typeof WatchCreateRequest_FilterType];

/** Creates a watch on a stream. */
export const WatchCreateRequest = message({
  key: bytes(1),
  rangeEnd: bytes(2),
  /** The revision at which the watch starts. 0 means the next revision. */
  startRevision: int64(3),
  /** Sends periodic progress notifications while there are no events. */
  progressNotify: bool(4),
  filters: repeated(choice(5, WatchCreateRequest_FilterType)),
  prevKv: bool(6),
  /** The ID of the new watch. If it's 0, the server chooses one. */
  watchId: int64(7),
  /** Allows the server to split one revision across several responses. */
  fragment: bool(8),
});
export type WatchCreateRequest = MessageOf<typeof WatchCreateRequest>;

/** Cancels a watch on a stream. */
export const WatchCancelRequest = message({ watchId: int64(1) });

/** Requests a progress notification for all watches of a stream. */
export const WatchProgressRequest = message({});

/** Response of `Watch/Watch`. */
export const WatchResponse = message({
  header,
  /** The ID of the watch. -1 means all watches of the stream. */
  watchId: int64(2),
  created: bool(3),
  canceled: bool(4),
  /** The compaction revision. Set if the watch is canceled because it starts before that. */
  compactRevision: int64(5),
  cancelReason: text(6),
  /** Set if the next response has more events of the same revision. */
  fragment: bool(7),
  events: repeated(nested(11, () => Event)),
});
export type WatchResponse = MessageOf<typeof WatchResponse>;

/** Request of `Lease/LeaseGrant`. */
export const LeaseGrantRequest = message({
  /** The lease's time to live, in seconds. */
  TTL: int64(1),
  /** The ID of the new lease. If it's 0, the server chooses one. */
  ID: int64(2),
});
export type LeaseGrantRequest = MessageOf<typeof LeaseGrantRequest>;

/** Response of `Lease/LeaseGrant`. */
export const LeaseGrantResponse = message({
  header,
  ID: int64(2),
  TTL: int64(3),
  error: text(4),
});
export type LeaseGrantResponse = MessageOf<typeof LeaseGrantResponse>;

/** Request of `Lease/LeaseRevoke`. */
export const LeaseRevokeRequest = message({ ID: int64(1) });
export type LeaseRevokeRequest = MessageOf<typeof LeaseRevokeRequest>;

/** Response of `Lease/LeaseRevoke`. */
export const LeaseRevokeResponse = message({ header });
export type LeaseRevokeResponse = MessageOf<typeof LeaseRevokeResponse>;

/** Request of `Lease/LeaseKeepAlive`. */
export const LeaseKeepAliveRequest = message({ ID: int64(1) });
export type LeaseKeepAliveRequest = MessageOf<typeof LeaseKeepAliveRequest>;

/** Response of `Lease/LeaseKeepAlive`. */
export const LeaseKeepAliveResponse = message({
  header,
  ID: int64(2),
  /** The lease's new time to live in seconds, or 0 if the lease doesn't exist. */
  TTL: int64(3),
});
export type LeaseKeepAliveResponse = MessageOf<typeof LeaseKeepAliveResponse>;

/** Request of `Lease/LeaseTimeToLive`. */
export const LeaseTimeToLiveRequest = message({ ID: int64(1), keys: bool(2) });
export type LeaseTimeToLiveRequest = MessageOf<typeof LeaseTimeToLiveRequest>;

/** Response of `Lease/LeaseTimeToLive`. */
export const LeaseTimeToLiveResponse = message({
  header,
  ID: int64(2),
  /** The lease's remaining time in seconds, or -1 if the lease doesn't exist. */
  TTL: int64(3),
  grantedTTL: int64(4),
  keys: repeated(bytes(5)),
});
export type LeaseTimeToLiveResponse = MessageOf<typeof LeaseTimeToLiveResponse>;

/** Request of `Lease/LeaseLeases`. */
export const LeaseLeasesRequest = message({});
export type LeaseLeasesRequest = MessageOf<typeof LeaseLeasesRequest>;

/** One lease of a `LeaseLeasesResponse`. */
export const LeaseStatus = message({ ID: int64(1) });

/** Response of `Lease/LeaseLeases`. */
export const LeaseLeasesResponse = message({
  header,
  leases: repeated(nested(2, () => LeaseStatus)),
});
export type LeaseLeasesResponse = MessageOf<typeof LeaseLeasesResponse>;

/** One member of a `MemberListResponse`. */
export const Member = message({
  ID: uint64(1),
  name: text(2),
  peerURLs: repeated(text(3)),
  clientURLs: repeated(text(4)),
  isLearner: bool(5),
});

/** Request of `Cluster/MemberList`. */
export const MemberListRequest = message({ linearizable: bool(1) });
export type MemberListRequest = MessageOf<typeof MemberListRequest>;

/** Response of `Cluster/MemberList`. */
export const MemberListResponse = message({ header, members: repeated(nested(2, () => Member)) });
export type MemberListResponse = MessageOf<typeof MemberListResponse>;

/** The types of etcd's alarms. */
export const AlarmType = { NONE: 0, NOSPACE: 1, CORRUPT: 2 } as const;

/** What an `AlarmRequest` does. */
export const AlarmRequest_AlarmAction = { GET: 0, ACTIVATE: 1, DEACTIVATE: 2 } as const;

/** Request of `Maintenance/Alarm`. */
export const AlarmRequest = message({
  action: choice(1, AlarmRequest_AlarmAction),
  memberID: uint64(2),
  alarm: choice(3, AlarmType),
});

/** An alarm of one member. */
export const AlarmMember = message({ memberID: uint64(1), alarm: choice(2, AlarmType) });

/** Response of `Maintenance/Alarm`. */
export const AlarmResponse = message({ header, alarms: repeated(nested(2, () => AlarmMember)) });

/** Request of `Maintenance/Status`. */
export const StatusRequest = message({});
export type StatusRequest = MessageOf<typeof StatusRequest>;

/** Response of `Maintenance/Status`. */
export const StatusResponse = message({
  header,
  /** The etcd version whose API is served. Clients use it to decide which features to use. */
  version: text(2),
  dbSize: int64(3),
  leader: uint64(4),
  raftIndex: uint64(5),
  raftTerm: uint64(6),
  raftAppliedIndex: uint64(7),
  errors: repeated(text(8)),
  dbSizeInUse: int64(9),
  isLearner: bool(10),
  storageVersion: text(11),
  dbSizeQuota: int64(12),
});
export type StatusResponse = MessageOf<typeof StatusResponse>;

/** Request of `Maintenance/Defragment`. */
export const DefragmentRequest = message({});

/** Response of `Maintenance/Defragment`. */
export const DefragmentResponse = message({ header });

/** Request of `Maintenance/MoveLeader`. */
export const MoveLeaderRequest = message({ targetID: uint64(1) });
export type MoveLeaderRequest = MessageOf<typeof MoveLeaderRequest>;

/** Response of `Maintenance/MoveLeader`. */
export const MoveLeaderResponse = message({ header });
export type MoveLeaderResponse = MessageOf<typeof MoveLeaderResponse>;

/** Request of `Maintenance/Hash`. */
export const HashRequest = message({});

/** Response of `Maintenance/Hash`. */
export const HashResponse = message({ header, hash: uint32(2) });

/** Request of `Maintenance/HashKV`. */
export const HashKVRequest = message({ revision: int64(1) });
export type HashKVRequest = MessageOf<typeof HashKVRequest>;

/** Response of `Maintenance/HashKV`. */
export const HashKVResponse = message({
  header,
  hash: uint32(2),
  compactRevision: int64(3),
  hashRevision: int64(4),
});
export type HashKVResponse = MessageOf<typeof HashKVResponse>;

/** Request of `Auth/AuthStatus`. */
export const AuthStatusRequest = message({});

/** Response of `Auth/AuthStatus`. */
export const AuthStatusResponse = message({ header, enabled: bool(2), authRevision: uint64(3) });

/** Request of `Auth/Authenticate`. */
export const AuthenticateRequest = message({
  name: text(1),
  /** The password, or a JSON Web Token in its place. */
  password: text(2),
});
export type AuthenticateRequest = MessageOf<typeof AuthenticateRequest>;

/** Response of `Auth/Authenticate`. */
export const AuthenticateResponse = message({ header, token: text(2) });
export type AuthenticateResponse = MessageOf<typeof AuthenticateResponse>;

/** Request of `grpc.health.v1.Health/Check`. */
export const HealthCheckRequest = message({ service: text(1) });

/** The result of a health check. */
export const HealthCheckResponse_ServingStatus = {
  UNKNOWN: 0,
  SERVING: 1,
  NOT_SERVING: 2,
  SERVICE_UNKNOWN: 3,
} as const;

/** Response of `grpc.health.v1.Health/Check`. */
export const HealthCheckResponse = message({
  status: choice(1, HealthCheckResponse_ServingStatus),
});
