/**
 * Polls a document while its page is shown. The last value stays when a request fails: old metrics
 * with their age are better than none.
 */
import { KVClientError } from "@kvcluster/client/browser";
import { useEffect, useState } from "preact/hooks";
import { fetchJson } from "./request.ts";

export interface Polled<T> {
  /** null: no response yet. */
  readonly value: T | null;
  /** The path of `value`. After a change of the path, it's the previous one for a moment. */
  readonly responded: string;
  /** When `value` was received, in milliseconds since 1970. */
  readonly at: number;
  /** Why the last request failed; null: it didn't. */
  readonly error: KVClientError | null;
  /** Asks now, for example after a change. */
  readonly refresh: () => void;
}

/** @param path null: nothing is polled */
export function usePolled<T>(path: string | null, everyMs: number): Polled<T> {
  const [known, setKnown] = useState<Omit<Polled<T>, "refresh">>({
    value: null,
    responded: "",
    at: 0,
    error: null,
  });
  const [round, setRound] = useState(0);
  useEffect(() => {
    if (path === null) return;
    const left = new AbortController();
    let timer = 0;
    const next = async (): Promise<void> => {
      try {
        const value = await fetchJson<T>(path, { signal: left.signal, timeoutMs: 5_000 });
        setKnown({ value, responded: path, at: Date.now(), error: null });
      } catch (error) {
        if (left.signal.aborted) return;
        if (!(error instanceof KVClientError)) throw error;
        setKnown((before) => ({ ...before, error }));
      }
      if (!left.signal.aborted) timer = setTimeout(() => void next(), everyMs);
    };
    void next();
    return () => {
      left.abort();
      clearTimeout(timer);
    };
  }, [path, everyMs, round]);
  return { ...known, refresh: () => setRound((before) => before + 1) };
}
