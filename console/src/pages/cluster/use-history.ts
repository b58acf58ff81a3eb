/** Polls the members' metrics, and fetches only the samples that are new. */
import { KVClientError } from "@kvcluster/client/browser";
import type { ClusterHistory } from "@kvcluster/protocol";
import { useEffect, useState } from "preact/hooks";
import { fetchJson } from "../../api/request.ts";
import { atShard } from "../../api/shards.ts";
import { addResponse, type Histories, knownUntil } from "./history.ts";

export interface HistoryRange {
  readonly name: string;
  readonly title: string;
  readonly lengthMs: number;
  readonly everyMs: number;
}

const HOUR = 3_600_000;

export const ranges: readonly HistoryRange[] = [
  { name: "1h", title: "Last hour", lengthMs: HOUR, everyMs: 5_000 },
  { name: "24h", title: "Last 24 hours", lengthMs: 24 * HOUR, everyMs: 120_000 },
  { name: "14d", title: "Last 14 days", lengthMs: 336 * HOUR, everyMs: 1_800_000 },
];

const REFRESH_MS = 5_000;

export interface KnownHistory {
  readonly members: Histories;
  readonly silent: ClusterHistory["silent"];
}

export function useHistory({ lengthMs, everyMs }: HistoryRange): KnownHistory | null {
  const [known, setKnown] = useState<KnownHistory | null>(null);
  useEffect(() => {
    const left = new AbortController();
    let timer = 0;
    let members: Histories = new Map();
    let sinceMs = Date.now() - lengthMs;
    const next = async (): Promise<void> => {
      try {
        const path = atShard(`/v1/cluster/history?every=${everyMs}&since=${sinceMs}`);
        const response = await fetchJson<ClusterHistory>(path, { signal: left.signal });
        members = addResponse(members, response, Date.now() - lengthMs);
        sinceMs = Math.max(sinceMs, knownUntil(response));
        setKnown({ members, silent: response.silent });
      } catch (error) {
        if (left.signal.aborted) return;
        // Request errors are ignored here, because the page's headline already reports them.
        if (!(error instanceof KVClientError)) throw error;
      }
      if (!left.signal.aborted) timer = setTimeout(() => void next(), REFRESH_MS);
    };
    void next();
    return () => {
      left.abort();
      clearTimeout(timer);
    };
  }, [lengthMs, everyMs]);
  return known;
}
