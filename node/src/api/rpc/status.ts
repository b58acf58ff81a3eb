/**
 * Errors as etcd's clients expect them. Clients compare error texts, so the texts match etcd's
 * exactly. An error that etcd doesn't have keeps our own code and text.
 *
 * A status is chosen by what clients do next (retry.go and `isHaltErr` in etcd's client/v3).
 * docs/etcd.md has the table.
 */
import { type ErrorCode, errorInfo } from "@kvcluster/protocol";
import { ApiError, toApiError } from "../../service/index.ts";

/** gRPC's status codes (https://grpc.io/docs/guides/status-codes/). */
export const statusCodes = {
  ok: 0,
  canceled: 1,
  unknown: 2,
  invalidArgument: 3,
  deadlineExceeded: 4,
  notFound: 5,
  permissionDenied: 7,
  resourceExhausted: 8,
  failedPrecondition: 9,
  outOfRange: 11,
  unimplemented: 12,
  internal: 13,
  unavailable: 14,
  dataLoss: 15,
  unauthenticated: 16,
} as const;

/** The gRPC status and message with which a failed call ends. */
export class GrpcError extends Error {
  override readonly name = "GrpcError";
  readonly status: number;

  constructor(status: number, detail: string) {
    // As with ApiError, skip the stack trace. It's never used, and is costly during a flood.
    const { stackTraceLimit } = Error;
    Error.stackTraceLimit = 0;
    super(detail);
    Error.stackTraceLimit = stackTraceLimit;
    this.status = status;
  }
}

type Row = readonly [status: number, text: string];

const {
  invalidArgument,
  notFound,
  permissionDenied,
  resourceExhausted,
  failedPrecondition,
  outOfRange,
  unavailable,
  dataLoss,
  unauthenticated,
} = statusCodes;

const noLeader: Row = [unavailable, "etcdserver: no leader"];
const stopped: Row = [unavailable, "etcdserver: server stopped"];
const timedOut: Row = [unavailable, "etcdserver: request timed out"];
const corrupt: Row = [dataLoss, "etcdserver: corrupt cluster"];
const invalidToken: Row = [unauthenticated, "etcdserver: invalid auth token"];
const tooLarge: Row = [invalidArgument, "etcdserver: request is too large"];
const tooMany: Row = [resourceExhausted, "etcdserver: too many requests"];

type Named =
  | "emptyKey"
  | "keyNotFound"
  | "unknownOrder"
  | "valueProvided"
  | "leaseProvided"
  | "authFailed"
  | "memberNotFound"
  | "noUser"
  | "noRole"
  | "noRootRole"
  | "noPermission"
  | "invalidAuthManagement"
  | "tooLarge"
  | "tooMany"
  | "noLeader";

/** The status and text of errors that methods raise themselves (etcd's rpctypes/error.go). */
export const etcdErrors: Readonly<Record<Named, Row>> = {
  emptyKey: [invalidArgument, "etcdserver: key is not provided"],
  keyNotFound: [invalidArgument, "etcdserver: key not found"],
  unknownOrder: [invalidArgument, "etcdserver: invalid sort option"],
  valueProvided: [invalidArgument, "etcdserver: value is provided"],
  leaseProvided: [invalidArgument, "etcdserver: lease is provided"],
  authFailed: [invalidArgument, "etcdserver: authentication failed, invalid user ID or password"],
  memberNotFound: [notFound, "etcdserver: member not found"],
  noUser: [invalidArgument, "etcdserver: user name is empty"],
  noRole: [invalidArgument, "etcdserver: role name is empty"],
  noRootRole: [failedPrecondition, "etcdserver: root user does not have root role"],
  noPermission: [invalidArgument, "etcdserver: permission not given"],
  invalidAuthManagement: [invalidArgument, "etcdserver: invalid auth management"],
  tooLarge,
  tooMany,
  noLeader,
};

const rows: Partial<Record<ErrorCode, Row>> = {
  INVALID_KEY: etcdErrors.emptyKey,
  KEY_NOT_FOUND: etcdErrors.keyNotFound,
  KEY_TOO_LARGE: tooLarge,
  VALUE_TOO_LARGE: tooLarge,
  BODY_TOO_LARGE: tooLarge,
  BATCH_TOO_LARGE: [invalidArgument, "etcdserver: too many operations in txn request"],
  DUPLICATE_KEY: [invalidArgument, "etcdserver: duplicate key given in txn request"],
  REVISION_COMPACTED: [outOfRange, "etcdserver: mvcc: required revision has been compacted"],
  REVISION_IN_FUTURE: [outOfRange, "etcdserver: mvcc: required revision is a future revision"],
  LEASE_NOT_FOUND: [notFound, "etcdserver: requested lease not found"],
  LEASE_EXISTS: [failedPrecondition, "etcdserver: lease already exists"],
  QUOTA_EXCEEDED: [resourceExhausted, "etcdserver: mvcc: database space exceeded"],
  OVERLOADED: tooMany,
  LIMIT_REACHED: tooMany,
  MEMBER_NOT_FOUND: etcdErrors.memberNotFound,
  // Don't report this as "invalid auth token", which makes etcd's client retry a hundred times.
  UNAUTHENTICATED: etcdErrors.noUser,
  LOGIN_FAILED: etcdErrors.authFailed,
  TOKEN_INVALID: invalidToken,
  TOKEN_EXPIRED: invalidToken,
  TOKEN_NOT_YET_VALID: invalidToken,
  FORBIDDEN: [permissionDenied, "etcdserver: permission denied"],
  USER_EXISTS: [failedPrecondition, "etcdserver: user name already exists"],
  USER_NOT_FOUND: [failedPrecondition, "etcdserver: user name not found"],
  ROLE_EXISTS: [failedPrecondition, "etcdserver: role name already exists"],
  ROLE_NOT_FOUND: [failedPrecondition, "etcdserver: role name not found"],
  ROLE_NOT_GRANTED: [failedPrecondition, "etcdserver: role is not granted to the user"],
  PERMISSION_NOT_GRANTED: [failedPrecondition, "etcdserver: permission is not granted to the role"],
  NO_LEADER: noLeader,
  OUTCOME_UNKNOWN: timedOut,
  DEADLINE_EXCEEDED: timedOut,
  SHUTTING_DOWN: stopped,
  STARTING: stopped,
  NOT_BOOTSTRAPPED: stopped,
  REMOVED: stopped,
  VALUE_UNREADABLE: corrupt,
};

/**
 * Returns the status for an error that etcd lacks. Clients try another node only after UNAVAILABLE.
 * So CORRUPT, which concerns one node, gets that instead of etcd's cluster-wide DATA_LOSS.
 */
function ownStatusOf(code: ErrorCode): number {
  const { retryable, status } = errorInfo(code);
  if (retryable) return unavailable;
  if (code === "INTERNAL") return statusCodes.internal;
  return status === 400 ? invalidArgument : failedPrecondition;
}

/** Creates the error that stops the work for a disconnected client. It's never sent. */
export function clientLeftError(): GrpcError {
  return new GrpcError(statusCodes.canceled, "the client has left");
}

/** Creates the error for a row of `etcdErrors`. */
export function etcdError([status, text]: Row): GrpcError {
  return new GrpcError(status, text);
}

function withOwnText({ code, message }: ApiError): GrpcError {
  return new GrpcError(ownStatusOf(code), `kvcluster: ${code}: ${message}`);
}

function fromApi(error: ApiError): GrpcError {
  const row = rows[error.code];
  return row === undefined ? withOwnText(error) : etcdError(row);
}

/**
 * Converts an error to gRPC.
 * @param mutates if true, unexpected errors mean "outcome unknown"
 */
export function toGrpcError(error: unknown, mutates: boolean): GrpcError {
  return error instanceof GrpcError ? error : fromApi(toApiError(error, mutates));
}

/** Formats an error as grpc-go does. etcd reports why it rejected a watch in this form. */
export function describeStatus({ status, message }: Pick<GrpcError, "status" | "message">): string {
  const [name = "unknown"] = Object.entries(statusCodes).find(([, one]) => one === status) ?? [];
  return `rpc error: code = ${name.charAt(0).toUpperCase()}${name.slice(1)} desc = ${message}`;
}

/**
 * Converts the error of a watch, keepalive or observe stream. It avoids etcd's texts "no leader"
 * and "too many requests", after which Go's client closes its watches instead of resuming them.
 * @param needsLeader the client set `WithRequireLeader`, and so does get "no leader"
 */
export function toStreamError(error: ApiError, needsLeader: boolean): GrpcError {
  const row = rows[error.code];
  const wouldHalt = row === tooMany || (row === noLeader && !needsLeader);
  return wouldHalt ? withOwnText(error) : fromApi(error);
}

/**
 * Returns the `cancel_reason` of a watch that couldn't be created. Clients never retry it.
 * @throws the error itself if a retry may succeed, so that it ends the whole stream
 */
export function toCancelReason(error: unknown): string {
  if (!(error instanceof ApiError)) throw error;
  const rejection = fromApi(error);
  if (rejection.status === unavailable) throw error;
  const concernsAccess = [401, 403].includes(errorInfo(error.code).status);
  return concernsAccess ? describeStatus(rejection) : rejection.message;
}
