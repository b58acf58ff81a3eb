/** Decodes each API response into the client's types. A malformed one causes BAD_RESPONSE. */
import {
  type AccessResponse,
  type AccessRules,
  type AddMemberResponse,
  accessResponseSchema,
  accessRulesSchema,
  addMemberResponseSchema,
  type BackupStatus,
  type BatchResponse,
  backupStatusSchema,
  batchResponseSchema,
  type ChangeResponse,
  type ClusterHistory,
  type ClusterSecurity,
  type ClusterStatus,
  type ClusterTenants,
  type CompactResponse,
  changeResponseSchema,
  clusterHistorySchema,
  clusterSecuritySchema,
  clusterStatusSchema,
  clusterTenantsSchema,
  compactResponseSchema,
  type DeleteResponse,
  deleteResponseSchema,
  headers,
  type JsonSchema,
  type KeyLocation,
  keyLocationSchema,
  type LeaderResponse,
  type LeaseDetails as LeaseDetailsDocument,
  type LeaseList,
  type LeaseRenewal,
  type LeaseSummary,
  type ListItem,
  type LogLevels,
  leaderResponseSchema,
  leaseDetailsSchema,
  leaseListSchema,
  leaseRenewalSchema,
  leaseSummarySchema,
  listPageSchema,
  logLevelsSchema,
  type MemberList,
  memberListSchema,
  type NodeIdentity,
  type NodeStatus,
  nodeIdentitySchema,
  nodeStatusSchema,
  type PutResponse,
  parseEtag,
  putResponseSchema,
  type Readiness,
  type RoleInfo,
  type RoleList,
  readinessSchema,
  roleInfoSchema,
  roleListSchema,
  type ShardsResponse,
  type StateHash,
  type StoreLoad,
  shardsResponseSchema,
  stateHashSchema,
  storeLoadSchema,
  transactionResponseSchema,
  type UserInfo,
  type UserList,
  userInfoSchema,
  userListSchema,
  type WatchedRevision,
  watchedRevisionSchema,
} from "@kvcluster/protocol";
import { fromBase64 } from "../encoding.ts";
import { Entry, toBytes } from "../entries.ts";
import { KVClientError, UnknownOutcomeError } from "../errors.ts";
import { type TransactionResult, toBranchResult } from "../transactions.ts";
import { decodeNumberHeader, decodeProblem, decoderOf } from "./decode-response.ts";
import type { HttpResponse } from "./transport.ts";

/** One page of keys from a range read, with the token that fetches the next page. */
export interface EntryPage {
  readonly entries: readonly Entry[];
  /** With `delimiter`: the common prefixes of the omitted keys, including the delimiter. */
  readonly prefixes: readonly Uint8Array[];
  readonly revision: number;
  /** The ID of the cluster that served this page of keys. */
  readonly clusterId: string | null;
  /** The token that continues the list, or null on the last page. */
  readonly continue: string | null;
  /** The number of keys in this page and all later ones. Null unless a count was requested. */
  readonly count: number | null;
  /** Whether the node stopped counting keys at its limit, which is a million by default. */
  readonly countTruncated: boolean;
}

/** A lease with its remaining time and its keys. */
export interface LeaseDetails extends Omit<LeaseDetailsDocument, "keys"> {
  readonly keys: readonly Uint8Array[];
  /** The subject and address of the client that created the lease. Shown only to admins. */
  readonly creator?: string;
}

type Decode<T> = (response: HttpResponse) => T;

function documentOf<T>(schema: JsonSchema<T>, title: string): Decode<T> {
  const decode = decoderOf(schema);
  return (response) => {
    const document = decode(response.body);
    if (document !== null) return document;
    throw badResponse(response, `not a ${title}`);
  };
}

/** Creates a decoder for write responses, which reports a malformed one as an unknown outcome. */
function outcomeOf<T>(schema: JsonSchema<T>, title: string): Decode<T> {
  const decode = decoderOf(schema);
  return (response) => {
    const document = decode(response.body);
    if (document !== null) return document;
    const { message, status } = badResponse(response, `not a ${title}`);
    throw new UnknownOutcomeError({ message, status });
  };
}

function badResponse(response: HttpResponse, why: string): KVClientError {
  return new KVClientError("BAD_RESPONSE", {
    message: `the response with status ${response.status} is ${why}`,
    status: response.status,
  });
}

export const decodePut: Decode<PutResponse> = outcomeOf(putResponseSchema, "PutResponse");
export const decodeLeaseSummary: Decode<LeaseSummary> = outcomeOf(
  leaseSummarySchema,
  "LeaseSummary",
);
export const decodeLeaseRenewal: Decode<LeaseRenewal> = documentOf(
  leaseRenewalSchema,
  "LeaseRenewal",
);
export const decodeLeaseList: Decode<LeaseList> = documentOf(leaseListSchema, "LeaseList");
const decodeLeaseDocument = documentOf(leaseDetailsSchema, "LeaseDetails");

export function decodeLeaseDetails(response: HttpResponse): LeaseDetails {
  const { keys, ...details } = decodeLeaseDocument(response);
  return { ...details, keys: keys.map((key) => entryOf(key).key) };
}

export const decodeBatch: Decode<BatchResponse> = outcomeOf(batchResponseSchema, "BatchResponse");
export const decodeCompact: Decode<CompactResponse> = outcomeOf(
  compactResponseSchema,
  "CompactResponse",
);
export const decodeCluster: Decode<ClusterStatus> = documentOf(
  clusterStatusSchema,
  "ClusterStatus",
);
export const decodeMembers: Decode<MemberList> = documentOf(memberListSchema, "MemberList");
export const decodeStatus: Decode<NodeStatus> = documentOf(nodeStatusSchema, "NodeStatus");
export const decodeHash: Decode<StateHash> = documentOf(stateHashSchema, "StateHash");
export const decodeReadinessResponse: Decode<Readiness> = documentOf(readinessSchema, "Readiness");
export const decodeIdentity: Decode<NodeIdentity> = outcomeOf(nodeIdentitySchema, "NodeIdentity");
export const decodeAccess: Decode<AccessResponse> = documentOf(
  accessResponseSchema,
  "AccessResponse",
);
export const decodeAccessRules: Decode<AccessRules> = documentOf(accessRulesSchema, "AccessRules");
export const decodeClusterHistory: Decode<ClusterHistory> = documentOf(
  clusterHistorySchema,
  "ClusterHistory",
);
export const decodeBackupStatus: Decode<BackupStatus> = documentOf(
  backupStatusSchema,
  "BackupStatus",
);
export const decodeShards: Decode<ShardsResponse> = documentOf(shardsResponseSchema, "shards");
export const decodeUser: Decode<UserInfo> = documentOf(userInfoSchema, "UserInfo");
export const decodeUsers: Decode<UserList> = documentOf(userListSchema, "UserList");
export const decodeRole: Decode<RoleInfo> = documentOf(roleInfoSchema, "RoleInfo");
export const decodeRoles: Decode<RoleList> = documentOf(roleListSchema, "RoleList");
export const decodeKeyLocation: Decode<KeyLocation> = documentOf(keyLocationSchema, "KeyLocation");
export const decodeStoreLoad: Decode<StoreLoad> = documentOf(storeLoadSchema, "StoreLoad");
export const decodeLogLevels: Decode<LogLevels> = documentOf(logLevelsSchema, "LogLevels");
export const decodeClusterTenants: Decode<ClusterTenants> = documentOf(
  clusterTenantsSchema,
  "ClusterTenants",
);
export const decodeClusterSecurity: Decode<ClusterSecurity> = documentOf(
  clusterSecuritySchema,
  "ClusterSecurity",
);
export const decodeAddMember: Decode<AddMemberResponse> = outcomeOf(
  addMemberResponseSchema,
  "AddMemberResponse",
);
export const decodeChange: Decode<ChangeResponse> = outcomeOf(
  changeResponseSchema,
  "ChangeResponse",
);
export const decodeLeader: Decode<LeaderResponse> = outcomeOf(
  leaderResponseSchema,
  "LeaderResponse",
);

const decodeDeleteDocument: Decode<DeleteResponse> = outcomeOf(
  deleteResponseSchema,
  "DeleteResponse",
);
const decodePageDocument = documentOf(listPageSchema, "ListPage");

/** Decodes a delete's response. A 404 for a missing key means that nothing was deleted. */
export function decodeDelete(response: HttpResponse): DeleteResponse {
  if (response.status !== 404) return decodeDeleteDocument(response);
  assertKeyNotFound(response);
  return { revision: decodeNumberHeader(response, headers.revision) ?? 0, deleted: 0 };
}

export function decodeEntry(key: Uint8Array, response: HttpResponse): Entry | null {
  if (response.status === 404) {
    assertKeyNotFound(response);
    return null;
  }
  const modRevision = parseEtag(response.headers.etag ?? "")?.modRevision;
  const createRevision = decodeNumberHeader(response, headers.createRevision);
  const version = decodeNumberHeader(response, headers.version);
  if (modRevision === undefined || createRevision === null || version === null) {
    throw badResponse(response, "without the headers of a key");
  }
  const lease = textHeader(response, headers.lease);
  return new Entry({ key, value: response.body, modRevision, createRevision, version, lease });
}

function textHeader(response: HttpResponse, name: string): string | null {
  const value = response.headers[name];
  return typeof value === "string" ? value : null;
}

function assertKeyNotFound(response: HttpResponse): void {
  const problem = decodeProblem(response);
  if (problem?.code === "KEY_NOT_FOUND") return;
  throw new KVClientError(problem?.code ?? "BAD_RESPONSE", {
    message: problem?.detail ?? "404 without a problem document",
    status: 404,
    problem,
  });
}

export function decodePage(response: HttpResponse): EntryPage {
  const page = decodePageDocument(response);
  return {
    entries: page.items.map((item) => toEntry(response, item)),
    prefixes: (page.prefixes ?? []).map((prefix) => entryOf(prefix).key),
    revision: page.revision,
    clusterId: textHeader(response, headers.clusterId),
    continue: page.continue ?? null,
    count: page.count ?? null,
    countTruncated: page.countTruncated ?? false,
  };
}

const decodeTransactionDocument = outcomeOf(transactionResponseSchema, "TransactionResponse");

export function decodeTransaction(response: HttpResponse): TransactionResult {
  const { revision, ...outcome } = decodeTransactionDocument(response);
  return { revision, ...toBranchResult(outcome, (item) => toEntry(response, item)) };
}

const decodeWatched = decoderOf(watchedRevisionSchema);

/** Decodes a watch's `changes` event, or a `progress` event, which has no changes. */
export function decodeWatchedRevision(data: string): WatchedRevision {
  const document = decodeWatched(toBytes(data));
  if (document !== null) return document;
  throw new KVClientError("BAD_RESPONSE", { message: "an event of a watch isn't understood" });
}

function toEntry(response: HttpResponse, item: ListItem): Entry {
  const { key, keyBase64 } = item;
  if (key === undefined && keyBase64 === undefined)
    throw badResponse(response, "a list without keys");
  return entryOf(item);
}

export function entryOf(item: Partial<ListItem>): Entry {
  const { key, keyBase64, value, modRevision = 0, createRevision = 0, version = 0 } = item;
  return new Entry({
    key: keyBase64 === undefined ? toBytes(key ?? "") : fromBase64(keyBase64),
    value: fromBase64(value ?? ""),
    modRevision,
    createRevision,
    version,
    lease: item.lease ?? null,
  });
}
