/** The error of a request to a node: what was attempted, and a stable code. */
import { KVClientError } from "@kvcluster/client";

/** The operator's own error codes, which neither a node nor the client library returns. */
export type MembersErrorCode =
  /** The pod that an action names has no address. */
  | "NO_ADDRESS"
  /** The nodes disagree about the member list, or too few of them respond. */
  | "UNPROVEN"
  /** A leader still leads after a leadership transfer. */
  | "LEADER_UNCHANGED"
  /** The nodes have a different cluster ID than the KVCluster's status. */
  | "FOREIGN_CLUSTER";

/** A failed request to the nodes of a store. Callers act on `code`. */
export class MembersError extends Error {
  override readonly name: string = "MembersError";
  /** The error code, from the nodes, the client library or the operator itself. */
  readonly code: MembersErrorCode | KVClientError["code"];

  constructor(code: MembersError["code"], message: string, options: ErrorOptions = {}) {
    super(message, options);
    this.code = code;
  }
}

/** Wraps a client error. Keeps the leader's reason, but omits numbers that change each time. */
export function toMembersError(attempted: string, error: unknown): MembersError {
  if (error instanceof MembersError) return error;
  if (!(error instanceof KVClientError)) {
    const message = error instanceof Error ? error.message : String(error);
    return new MembersError("INTERNAL", `${attempted}: ${message}`, { cause: error });
  }
  const reason = error.problem?.reason;
  const why = reason === undefined ? error.message : `${error.code} ${reason}`;
  return new MembersError(error.code, `${attempted}: ${why}`, { cause: error });
}
