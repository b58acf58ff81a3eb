/** Keeps a short outage of the bucket from discarding the work of a long restore. */
import { setTimeout as sleep } from "node:timers/promises";
import { ArchiveError, type ObjectStore } from "../../archive/index.ts";

const DELAY_MS = { min: 250, max: 4000 };
const PERMANENT = /^(ARCHIVE_|AccessDenied|InvalidObjectState|NoSuchBucket|E(ACCES|PERM|NOTDIR))/;

export interface RetryPolicy {
  readonly outageMsMax: number;
  /** Aborts the retries of downloads that are no longer needed. */
  readonly signal: AbortSignal;
  /** Called once for each outage of the bucket. */
  onOutage(error: ArchiveError): void;
}

/** Retries reads, but only after one has succeeded, so that a wrong URL fails at once. */
export function withRetries(store: ObjectStore, policy: RetryPolicy): ObjectStore {
  const { outageMsMax, signal, onOutage } = policy;
  let state: "unknown" | "up" | "down" = "unknown";
  const retry = async <T>(read: () => Promise<T>): Promise<T> => {
    const endsAtMs = performance.now() + outageMsMax;
    for (let delayMs = DELAY_MS.min; ; delayMs = Math.min(2 * delayMs, DELAY_MS.max)) {
      try {
        const result = await read();
        state = "up";
        return result;
      } catch (error) {
        if (!(error instanceof ArchiveError) || PERMANENT.test(error.code)) throw error;
        if (state === "unknown" || signal.aborted || performance.now() >= endsAtMs) throw error;
        if (state === "up") onOutage(error);
        state = "down";
        await sleep(delayMs);
      }
    }
  };
  return {
    get: (path) => retry(() => store.get(path)),
    list: (path) => retry(() => store.list(path)),
    put: (path, bytes) => store.put(path, bytes),
    delete: (path) => store.delete(path),
  };
}
