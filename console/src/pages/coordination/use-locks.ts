/** Polls the leases with their remaining time, and the locks among them, every few seconds. */
import { KVClientError } from "@kvcluster/client/browser";
import type { LeaseDetails, LeaseList, ListPage } from "@kvcluster/protocol";
import { useEffect, useState } from "preact/hooks";
import { fetchJson } from "../../api/request.ts";
import { type KnownLease, type LockQueue, lockNamesOf, lockQueueOf } from "./locks.ts";

/** Maximum number of leases shown, because each one costs a request. */
export const LEASES_MAX = 100;
const REQUESTS_MAX = 6;
const REFRESH_MS = 3_000;

export interface Coordination {
  readonly leases: readonly KnownLease[];
  /** Whether the list of leases was truncated because there are too many to show. */
  readonly isCut: boolean;
  readonly locks: readonly LockQueue[];
}

/** Runs a request for each item, a few at a time, and returns the results in order. */
async function fetchAll<T, R>(
  items: readonly T[],
  one: (item: T) => Promise<R | null>,
): Promise<readonly R[]> {
  const found = new Map<number, R>();
  const waiting = [...items.entries()];
  const work = async (): Promise<void> => {
    for (let next = waiting.shift(); next !== undefined; next = waiting.shift()) {
      const response = await one(next[1]);
      if (response !== null) found.set(next[0], response);
    }
  };
  await Promise.all(Array.from({ length: REQUESTS_MAX }, work));
  return [...found].sort(([a], [b]) => a - b).map(([, response]) => response);
}

async function askLease(id: string, signal: AbortSignal): Promise<KnownLease | null> {
  const askedAt = Date.now();
  try {
    const details = await fetchJson<LeaseDetails>(`/v1/leases/${id}`, { signal });
    return { ...details, endsAt: askedAt + details.remainingMs };
  } catch (error) {
    // Skip a lease that has ended since it was listed.
    if (error instanceof KVClientError && error.status === 404) return null;
    throw error;
  }
}

async function fetchQueue(
  name: string,
  leases: ReadonlyMap<string, KnownLease>,
  signal: AbortSignal,
): Promise<LockQueue> {
  const query = new URLSearchParams({ prefix: `${name}/`, limit: "200" });
  const { items } = await fetchJson<ListPage>(`/v1/kv?${query}`, { signal });
  return lockQueueOf(name, items, leases);
}

async function askEverything(signal: AbortSignal): Promise<Coordination> {
  const list = await fetchJson<LeaseList>("/v1/leases", { signal });
  const ids = list.leases.slice(0, LEASES_MAX).map(({ id }) => id);
  const leases = await fetchAll(ids, (id) => askLease(id, signal));
  const byId = new Map(leases.map((lease) => [lease.id, lease]));
  const names = [...new Set(leases.flatMap(lockNamesOf))].sort();
  const locks = await fetchAll(names, (name) => fetchQueue(name, byId, signal));
  return {
    leases: leases.toSorted((a, b) => a.endsAt - b.endsAt),
    isCut: list.leases.length > LEASES_MAX || list.next !== undefined,
    locks: locks.filter(({ waiters }) => waiters.length > 0),
  };
}

export interface KnownCoordination {
  readonly value: Coordination | null;
  readonly error: KVClientError | null;
}

export function useLocks(): KnownCoordination {
  const [known, setKnown] = useState<KnownCoordination>({ value: null, error: null });
  useEffect(() => {
    const left = new AbortController();
    let timer = 0;
    const next = async (): Promise<void> => {
      try {
        setKnown({ value: await askEverything(left.signal), error: null });
      } catch (error) {
        if (left.signal.aborted) return;
        if (!(error instanceof KVClientError)) throw error;
        setKnown(({ value }) => ({ value, error }));
      }
      if (!left.signal.aborted) timer = setTimeout(() => void next(), REFRESH_MS);
    };
    void next();
    return () => {
      left.abort();
      clearTimeout(timer);
    };
  }, []);
  return known;
}
