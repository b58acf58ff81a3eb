/** Helpers for writing short histories by hand, with one operation per line. */
import { ModelStore } from "./model-store.test-kit.ts";
import type {
  Change,
  Condition,
  History,
  KeyRecord,
  Operation,
  Outcome,
  Request,
  Response,
  RevisionChanges,
} from "./operation.test-kit.ts";

export const always: Condition = { type: "none" };

export function put(key: string, value: string, condition: Condition = always): Request {
  return {
    type: "put",
    key,
    value,
    condition,
  };
}

export function remove(key: string, condition: Condition = always): Request {
  return {
    type: "delete",
    key,
    condition,
  };
}

export function get(key: string, at: number | null = null): Request {
  return { type: "get", key, at };
}

export function list(prefix: string): Request {
  return { type: "list", prefix, at: null };
}

export function ok(response: Response): Outcome {
  return { type: "ok", response };
}

export function written(revision: number): Outcome {
  return ok({ type: "written", revision });
}

export function found(revision: number | null, record: KeyRecord | null): Outcome {
  return ok({ type: "record", revision, record });
}

export const failed: Outcome = { type: "failed" };
export const unknown: Outcome = { type: "unknown" };

/** Builds an operation with the given call time and return time. */
export function during(
  [calledAt, returnedAt]: readonly [number, number],
  request: Request,
  outcome: Outcome,
): Operation {
  return { client: 1, request, calledAt, returnedAt, outcome };
}

/** Builds the revision history of a correct store that executes these writes in order. */
export function revisionsOf(...writes: readonly Request[]): readonly RevisionChanges[] {
  let store = new ModelStore();
  return writes.map((write) => {
    const applied = store.apply(write);
    if (applied === null || applied.changes.length === 0) throw new Error("writes nothing");
    store = applied.store;
    return { revision: store.revision, changes: applied.changes };
  });
}

export function history(
  revisions: readonly RevisionChanges[],
  ...operations: readonly Operation[]
): History {
  return { base: { revision: 0, records: [] }, operations, revisions };
}

/** Builds the key record that a write at this revision creates. */
export function recordOf(
  revisions: readonly RevisionChanges[],
  revision: number,
  key: string,
): KeyRecord {
  const changes: readonly Change[] = revisions[revision - 1]?.changes ?? [];
  const record = changes.find((change) => change.key === key)?.record;
  if (record === undefined || record === null) throw new Error(`no ${key} at ${revision}`);
  return record;
}
