/**
 * Plans a prefix restore from the archive. It never writes to the store. A dump that is incomplete
 * or out of order fails the whole plan, because its missing keys would look like keys to delete.
 */
import type { Entry, KVStoreClient } from "@kvcluster/client";
import { KVClientError } from "@kvcluster/client/internal";
import {
  type PlannedKey,
  type PrefixPlan,
  planRestore,
  type RestoreParts,
} from "@kvcluster/client/tasks";
import { prefixEnd } from "@kvcluster/protocol";
import { show } from "../session.ts";

export interface PlanParts extends Pick<RestoreParts, "mode" | "live" | "onWrite"> {
  readonly prefix: string;
  readonly into: string;
  /** The output of the backup tool's `dump`. */
  readonly dump: AsyncIterable<string>;
}

interface ArchivedKey extends PlannedKey {
  readonly key: Buffer;
  readonly value: Buffer;
  readonly hasLease: boolean;
}

/** Whether a key is one of Kubernetes' Leases or Events. An old Lease would depose a leader. */
function isLeaseOrEvent({ key, value }: PlannedKey): boolean {
  const text = (bytes: Uint8Array): string => Buffer.from(bytes).toString("latin1");
  return (
    /^(k8s\0|k8s:enc:|\{"kind":"(Lease|LeaseCandidate|Event)",)/.test(
      text(value.subarray(0, 32)),
    ) && /\/(leases|leasecandidates|events)\/[^/]+\/[^/]+$/.test(text(key))
  );
}

/** Plans the writes that restore a prefix. If it throws, the caller must discard those writes. */
export function planPrefix(parts: PlanParts): Promise<PrefixPlan> {
  return planRestore({
    ...parts,
    show,
    isKubernetes: isLeaseOrEvent,
    readPast: (visit) => readDump(parts, visit),
  });
}

/**
 * Visits each backed-up key, renamed to the target prefix.
 * @returns the backup's revision
 */
export async function readDump(
  parts: Pick<PlanParts, "prefix" | "into" | "dump">,
  visit: (key: ArchivedKey) => Promise<void>,
): Promise<number> {
  const [prefix, into] = [Buffer.from(parts.prefix), Buffer.from(parts.into)];
  let previous = Buffer.alloc(0);
  let count = 0;
  let end: { readonly revision: number; readonly keys: number } | null = null;
  for await (const line of parts.dump) {
    // Skip a truncated line of the backup's key dump, as a JSON error would reveal a value.
    if (!line.endsWith("}")) continue;
    const row = JSON.parse(line);
    if (row.end === true) {
      end = row;
      continue;
    }
    const key = Buffer.from(row.keyBase64, "base64");
    if (key.compare(previous) <= 0 || !key.subarray(0, prefix.length).equals(prefix)) {
      throw new Error(`the archived key ${show(key)} is out of order. Nothing was changed`);
    }
    previous = key;
    count += 1;
    await visit({
      key: Buffer.concat([into, key.subarray(prefix.length)]),
      value: Buffer.from(row.valueBase64, "base64"),
      modRevision: row.modRevision,
      hasLease: row.hasLease,
    });
  }
  if (end?.keys === count) return end.revision;
  throw new Error("the list of archived keys is incomplete. Nothing was changed");
}

/** Yields the cluster's current keys. After a compaction, it continues at a newer revision. */
export async function* liveEntries(
  client: KVStoreClient,
  prefix: string,
  signal: AbortSignal,
): AsyncGenerator<Entry, void, void> {
  const end = prefix === "" ? {} : { end: prefixEnd(Buffer.from(prefix)) };
  let last: Uint8Array | null = null;
  for (;;) {
    const start: Uint8Array | null = last;
    try {
      for await (const entry of client.list({
        ...(start === null ? { prefix } : { start, ...end }),
        signal,
      })) {
        if (start !== null && Buffer.compare(entry.key, start) === 0) continue;
        last = entry.key;
        yield entry;
      }
      return;
    } catch (error) {
      const isCompacted = error instanceof KVClientError && error.code === "REVISION_COMPACTED";
      if (!isCompacted || last === start) throw error;
    }
  }
}
