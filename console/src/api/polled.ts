/**
 * Polls a document while its page is shown. The last value stays when a request fails: old metrics
 * with their age are better than none.
 */
import { KVClientError } from "@kvcluster/client/browser";
import { useEffect, useState } from "preact/hooks";
import { fetchJson } from "./request.ts";

export interface Polled<T> {
  /** The latest document, or null before the first response. */
  readonly value: T | null;
  /** The path that `value` was fetched from. Just after a path change, it's still the old one. */
  readonly valuePath: string;
  /** When `value` was received, in milliseconds since 1970. */
  readonly at: number;
  /** The error of the last request, or null if it succeeded. */
  readonly error: KVClientError | null;
  /** Polls again immediately, for example after a change. */
  readonly refresh: () => void;
}

/**
 * Polls a path at an interval.
 * @param path null to poll nothing
 * @param load fetches the value, if that takes several requests
 */
export function usePolled<T>(
  path: string | null,
  everyMs: number,
  load: typeof fetchJson<T> = fetchJson,
): Polled<T> {
  const [known, setKnown] = useState<Omit<Polled<T>, "refresh">>({
    value: null,
    valuePath: "",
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
        const value = await load(path, { signal: left.signal, timeoutMs: 5_000 });
        setKnown({ value, valuePath: path, at: Date.now(), error: null });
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
  }, [path, everyMs, round, load]);
  return { ...known, refresh: () => setRound((before) => before + 1) };
}
