/**
 * Loads a key's versions, newest first. Each version's revision locates the next older one, so no
 * other key's history is read.
 */
import { KVClientError } from "@kvcluster/client/browser";
import { useEffect, useState } from "preact/hooks";
import { messageOf } from "../../api/error-message.ts";
import type { ByteString } from "./byte-string.ts";
import { readKey, type StoredValue } from "./stored-key.ts";

const VERSIONS_MAX = 25;
/** Maximum total size of the loaded versions' values, to bound the tab's memory. */
const BYTES_MAX = 8 * 1_024 * 1_024;

export interface History {
  readonly versions: readonly StoredValue[];
  /** A message that says why the key's history ends here, or null while it's still loading. */
  readonly end: string | null;
}

export function isCompacted(error: unknown): boolean {
  return error instanceof KVClientError && error.code === "REVISION_COMPACTED";
}

async function readBefore(
  key: ByteString,
  { createRevision, modRevision }: StoredValue,
  signal: AbortSignal,
): Promise<StoredValue | string> {
  if (modRevision === createRevision) return "Created at this revision.";
  try {
    const older = await readKey(key, modRevision - 1, signal);
    return older ?? "Created at this revision.";
  } catch (error) {
    return isCompacted(error) ? "Older versions were compacted." : messageOf(error);
  }
}

/**
 * Loads a key's versions.
 * @param latest the newest version, where loading begins
 */
export function useHistory(key: ByteString, latest: StoredValue): History {
  const [history, setHistory] = useState<History>({ versions: [latest], end: null });
  useEffect(() => {
    const left = new AbortController();
    const walk = async (): Promise<void> => {
      const versions = [latest];
      let bytes = latest.value.length;
      let end: string | null = null;
      while (end === null) {
        const older = await readBefore(key, versions.at(-1) ?? latest, left.signal);
        if (left.signal.aborted) return;
        if (typeof older === "string") end = older;
        else {
          versions.push(older);
          bytes += older.value.length;
          const isFull = versions.length >= VERSIONS_MAX || bytes >= BYTES_MAX;
          if (isFull)
            end = `Older versions: kv history, or a link with at=${older.modRevision - 1}.`;
        }
        setHistory({ versions: [...versions], end });
      }
    };
    void walk();
    return () => left.abort();
  }, [key, latest]);
  return history;
}
