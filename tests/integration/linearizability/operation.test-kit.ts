/**
 * The input of the linearizability checker: the clients' operations with their outcomes, and the
 * store's revision history. Keys are ASCII, so that string order is byte order.
 */

/** A key's value and metadata, as the store returns them. */
export interface KeyRecord {
  readonly value: string;
  readonly modRevision: number;
  readonly createRevision: number;
  readonly version: number;
}

export interface NamedRecord extends KeyRecord {
  readonly key: string;
}

export type Condition =
  | { readonly type: "none" }
  | { readonly type: "absent" }
  | { readonly type: "exists" }
  | { readonly type: "modRevision"; readonly revision: number };

/** One write of a batch. A null `value` deletes the key. */
export interface BatchItem {
  readonly key: string;
  readonly value: string | null;
}

/** A write request. No two requests write the same value. */
export type WriteRequest =
  | {
      readonly type: "put";
      readonly key: string;
      readonly value: string;
      readonly condition: Condition;
    }
  | { readonly type: "delete"; readonly key: string; readonly condition: Condition }
  | { readonly type: "deletePrefix"; readonly prefix: string }
  | { readonly type: "batch"; readonly items: readonly BatchItem[] };

/** A read request at the revision `at`, or a linearizable one if `at` is null. */
export type ReadRequest =
  | { readonly type: "get"; readonly key: string; readonly at: number | null }
  | { readonly type: "list"; readonly prefix: string; readonly at: number | null };

export type Request = WriteRequest | ReadRequest;

export type Response =
  /** A successful write. Only a put sets `created`, and only a batch sets `puts`. */
  | {
      readonly type: "written";
      readonly revision: number;
      readonly created?: boolean;
      readonly puts?: number;
      readonly deletes?: number;
    }
  /** A write that changed nothing. `revision` is the store's revision, if it was reported. */
  | { readonly type: "nothing"; readonly revision: number | null }
  /** A failed condition, with the key's modRevision at that time (0 if it didn't exist). */
  | { readonly type: "conditionFailed"; readonly modRevision: number }
  /** The result of reading one key. `revision` is the store's revision, if it was reported. */
  | {
      readonly type: "record";
      readonly revision: number | null;
      readonly record: KeyRecord | null;
    }
  | {
      readonly type: "page";
      readonly revision: number;
      readonly records: readonly NamedRecord[];
    };

export type Outcome =
  | { readonly type: "ok"; readonly response: Response }
  /** The request was definitely rejected, and never takes effect. */
  | { readonly type: "failed"; readonly code?: string; readonly isRetryable?: boolean }
  /** The request may have taken effect, or may still take effect later. */
  | { readonly type: "unknown"; readonly code?: string };

export interface Operation {
  readonly client: number;
  readonly request: Request;
  /** When the operation was called and when it returned, on one clock in any unit. */
  readonly calledAt: number;
  readonly returnedAt: number;
  readonly outcome: Outcome;
  /** Whether the operation was executed atomically, as a transaction. */
  readonly isTransaction?: boolean;
}

/** A change to one key. `record` is null if the key was deleted. */
export interface Change {
  readonly key: string;
  readonly record: KeyRecord | null;
}

/** The changes of one revision, as read from the store's history after the workload. */
export interface RevisionChanges {
  readonly revision: number;
  /** The changed keys. Empty only if the revision changed keys outside the checked workload. */
  readonly changes: readonly Change[];
  readonly isElsewhere?: true;
}

export interface History {
  /** The state before the first operation was called. */
  readonly base: { readonly revision: number; readonly records: readonly NamedRecord[] };
  readonly operations: readonly Operation[];
  /** The changes of every revision that the store wrote during the test, in order. */
  readonly revisions: readonly RevisionChanges[];
}

export type Rule =
  /** Rules for the consistency of the store's revision history itself. */
  | "revisions are without gaps"
  | "records count their changes"
  /** Rules that compare the responses with the store's revision history. */
  | "one write per revision"
  | "a write does what was asked"
  | "nothing happens unasked"
  | "a condition is judged at its revision"
  /** Rules about the real-time order of operations. */
  | "revisions follow real time"
  | "reads are not stale"
  | "reads show one revision"
  /** The rules that the checker applies to watch events and lock holders. */
  | "a watch reports each change once"
  | "one holder at a time"
  | "tokens grow";

export interface Violation {
  readonly rule: Rule;
  readonly message: string;
}

export function isWrite(request: Request): request is WriteRequest {
  return request.type !== "get" && request.type !== "list";
}

/** Describes an operation in one line, for failure messages. */
export function describeOperation(operation: Operation): string {
  const { client, request, calledAt, returnedAt, outcome } = operation;
  const response = JSON.stringify(outcome.type === "ok" ? outcome.response : outcome);
  const short = response.length > 300 ? `${response.slice(0, 300)}…` : response;
  const time = `${calledAt.toFixed(3)}–${returnedAt.toFixed(3)}`;
  return `client ${client} at ${time}: ${JSON.stringify(request)} → ${short}`;
}
