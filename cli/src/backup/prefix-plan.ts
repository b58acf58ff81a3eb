/**
 * Plans a prefix restore with a merge join of the archived and the live keys. It never writes to
 * the store. A dump that is incomplete or out of order fails the whole plan, because its missing
 * keys would look like keys to delete.
 */
import type { Entry, KVStoreClient } from "@kvcluster/client";
import { KVClientError } from "@kvcluster/client/internal";
import { prefixEnd } from "@kvcluster/protocol";
import { show } from "../session.ts";
import type { PlannedWrite } from "./plan-file.ts";

export type Mode = "add" | "overwrite" | "mirror";
export type Action =
  | "add"
  | "overwrite"
  | "delete"
  | "unchanged"
  | "keepChanged"
  | "keepNewer"
  | "skipLeased"
  | "skipKubernetes";

const EXAMPLES_MAX = 10;

/** Counts keys, and keeps the first few as examples. */
export class Tally {
  count = 0;
  readonly examples: string[] = [];

  add(key: Uint8Array): void {
    this.count += 1;
    if (this.examples.length < EXAMPLES_MAX) this.examples.push(show(key));
  }
}

export interface PrefixPlan {
  /** The revision of the archived state. */
  readonly revision: number;
  readonly keys: Readonly<Record<Action, Tally>>;
}

export interface PlanParts {
  readonly prefix: string;
  readonly into: string;
  readonly mode: Mode;
  /** The output of the backup tool's `dump`. */
  readonly dump: AsyncIterable<string>;
  /** The live keys under the destination prefix (`into`), in key order. */
  readonly live: AsyncIterator<Entry, void>;
  readonly onWrite: (write: PlannedWrite) => Promise<void>;
}

interface ArchivedKey {
  readonly key: Buffer;
  readonly value: Buffer;
  readonly modRevision: number;
  readonly hasLease: boolean;
}

/** Whether a key is one of Kubernetes' Leases or Events. An old Lease would depose a leader. */
function isLeaseOrEvent({ key, value }: Pick<Entry, "key" | "value">): boolean {
  const text = (bytes: Uint8Array): string => Buffer.from(bytes).toString("latin1");
  return (
    /^(k8s\0|k8s:enc:|\{"kind":"(Lease|LeaseCandidate|Event)",)/.test(
      text(value.subarray(0, 32)),
    ) && /\/(leases|leasecandidates|events)\/[^/]+\/[^/]+$/.test(text(key))
  );
}

function chooseAction(mode: Mode, archived: ArchivedKey | null, live: Entry | null): Action {
  if (archived?.hasLease || live?.lease) return "skipLeased";
  if ([archived, live].some((one) => one !== null && isLeaseOrEvent(one))) return "skipKubernetes";
  if (live === null) return "add";
  if (archived === null) return mode === "mirror" ? "delete" : "keepNewer";
  if (archived.value.equals(live.value)) return "unchanged";
  return mode === "add" ? "keepChanged" : "overwrite";
}

/** Plans the writes that restore a prefix. If it throws, the caller must discard those writes. */
export async function planPrefix(parts: PlanParts): Promise<PrefixPlan> {
  const keys = {
    add: new Tally(),
    overwrite: new Tally(),
    delete: new Tally(),
    unchanged: new Tally(),
    keepChanged: new Tally(),
    keepNewer: new Tally(),
    skipLeased: new Tally(),
    skipKubernetes: new Tally(),
  };
  const record = async (key: Uint8Array, archived: ArchivedKey | null, live: Entry | null) => {
    const action = chooseAction(parts.mode, archived, live);
    keys[action].add(key);
    if (action !== "add" && action !== "overwrite" && action !== "delete") return;
    await parts.onWrite({
      key,
      value: archived?.value ?? null,
      modRevision: live?.modRevision ?? 0,
    });
  };
  // Read the cluster's keys only once the backup's keys arrive, which may take minutes.
  let next: IteratorResult<Entry, void> | undefined;
  /** Adds live keys before `key` (all if null) to the plan, and returns `key`'s live entry. */
  const advanceTo = async (key: Buffer | null): Promise<Entry | null> => {
    next ??= await parts.live.next();
    while (!next.done && (key === null || key.compare(next.value.key) >= 0)) {
      const entry = next.value;
      next = await parts.live.next();
      if (key?.equals(entry.key)) return entry;
      await record(entry.key, null, entry);
    }
    return null;
  };
  const revision = await readDump(parts, async (one) =>
    record(one.key, one, await advanceTo(one.key)),
  );
  await advanceTo(null);
  return { revision, keys };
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
