/** The error of a request to a node: what was attempted, and a stable code. */
import { KVClientError } from "@kvcluster/client";

/** Codes that no node and no client gives. */
export type MembersErrorCode =
  /** The pod that an action names has no address. */
  | "NO_ADDRESS"
  /** Nodes do not agree who the members are, or too few of them respond. */
  | "UNPROVEN"
  /** A leader still leads after a leadership transfer. */
  | "LEADER_UNCHANGED"
  /** The nodes belong to another cluster than the resource says. */
  | "FOREIGN_CLUSTER";

/** A failed request to the nodes of a store. Callers act on `code`. */
export class MembersError extends Error {
  override readonly name: string = "MembersError";
  /** A code of the nodes' error table, of the client, or of this directory. */
  readonly code: MembersErrorCode | KVClientError["code"];

  constructor(code: MembersError["code"], message: string, options: ErrorOptions = {}) {
    super(message, options);
    this.code = code;
  }
}

/** What the client threw, with the leader's reason, and without numbers that change each time. */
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
