/**
 * Checks linearizability by trying every order (Wing and Gong 1993), so it only suits tiny
 * histories. It's the reference for the real checker, and shares only the history format with it.
 */
import { isDeepStrictEqual } from "node:util";
import { ModelStore } from "./model-store.test-kit.ts";
import type { History, Operation, Response } from "./operation.test-kit.ts";

interface Search {
  readonly store: ModelStore;
  readonly rest: readonly Operation[];
}

/**
 * Checks a history.
 * @param history about eight operations that start from an empty store
 */
export function isLinearizable(history: History): boolean {
  const rest = history.operations.filter(({ outcome }) => outcome.type !== "failed");
  return search(history, { store: new ModelStore(), rest });
}

function search(history: History, { store, rest }: Search): boolean {
  const isOver = rest.every(({ outcome }) => outcome.type === "unknown");
  if (isOver && store.revision === history.revisions.length) return true;
  const mustComeFirst = Math.min(
    ...rest.map(({ outcome, returnedAt }) =>
      outcome.type === "ok" ? returnedAt : Number.POSITIVE_INFINITY,
    ),
  );
  return rest.some((operation) => {
    if (operation.calledAt > mustComeFirst) return false;
    const applied = store.apply(operation.request);
    if (applied === null) return false;
    const { outcome } = operation;
    if (outcome.type === "ok" && !agrees(outcome.response, applied.response)) return false;
    if (applied.changes.length > 0) {
      const written = history.revisions[store.revision]?.changes ?? [];
      if (!isDeepStrictEqual(sorted(written), sorted(applied.changes))) return false;
    }
    const others = rest.filter((other) => other !== operation);
    return search(history, { store: applied.store, rest: others });
  });
}

function sorted<T extends { readonly key: string }>(changes: readonly T[]): readonly T[] {
  return changes.toSorted((a, b) => (a.key < b.key ? -1 : 1));
}

/** Compares a response with the correct one. Fields that weren't reported always match. */
function agrees(reported: Response, right: Response): boolean {
  if (reported.type !== right.type) return false;
  return Object.entries(reported).every(([name, value]) => {
    const wanted: unknown = Object.entries(right).find(([other]) => other === name)?.[1];
    return value === null && name === "revision" ? true : isDeepStrictEqual(value, wanted);
  });
}
