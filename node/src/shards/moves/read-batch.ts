/**
 * Reads the next batch of a move from its source. The batch has current records only: events just
 * say which of the copied keys to read again. A record may be newer than the cursor, but then its
 * event is still ahead, so the copy is exact once the range is frozen and the cursor has caught up.
 */
import {
  type CopiedBatch,
  type EventPosition,
  fromBound,
  hasKey,
  type IdempotencyRecord,
  type ImportedChange,
  type Interval,
  keyInterval,
  NO_LEASE,
  overlaps,
  owns,
  prefixInterval,
  RECORD_KEY_LENGTH_MAX,
  toBound,
  toRevision,
} from "../../kv/index.ts";
import type { Deadline, ReplicaPort, StateReader } from "../../replica/index.ts";
import type { RequestOf } from "../rpc/calls.ts";

type BatchLimit = "eventBytes" | "changedBytes" | "pageBytes" | "pageKeys" | "records";

/** The limits of a move's batch, which is one log entry. Each may be exceeded by one record. */
export const BATCH: Readonly<Record<BatchLimit, number>> = {
  eventBytes: 128 * 1024,
  changedBytes: 1024 * 1024,
  pageBytes: 256 * 1024,
  pageKeys: 1024,
  records: 2048,
};
const KEYS_PER_READ = 64;

const DELETED = {
  modRevision: toRevision(0),
  createRevision: toRevision(0),
  version: 0,
  lease: NO_LEASE,
  value: new Uint8Array(0),
};

/** The local replica, and the deadline of the call that reads it. */
interface BatchSource {
  readonly replica: ReplicaPort;
  readonly deadline: Deadline;
}

/** Reads the next keys to copy to another shard. The caller must pass a read barrier first. */
export async function readBatch(
  port: BatchSource,
  reader: StateReader,
  { range, cursor }: RequestOf<"readBatch">,
): Promise<CopiedBatch | null> {
  const latest = reader.position().revision;
  const from = { revision: toRevision(cursor.revision || latest + 1), sub: cursor.sub };
  const changed = await readChanged(port, { start: range.start, end: cursor.key }, from);
  if (changed === null) return null;
  const isCurrent = changed.next.revision > latest;
  const rest = { start: cursor.key, end: range.end };
  const page = isCurrent ? await readPage(port, rest) : { changes: [], next: cursor.key };
  const { records, next: record, more } = reader.idempotencyRecords(cursor.record, BATCH.records);
  // Check that this shard still owns the range: after releasing it, the shard purges its keys.
  const { state } = reader.position();
  if (state === null || !owns(state, range)) return null;
  const isCaughtUp = isCurrent && page.next === range.end && !more;
  return {
    cursor: { key: page.next, ...changed.next, record, isCaughtUp },
    changes: [...changed.changes, ...page.changes],
    records: records.filter((one) => belongsTo(range, one)),
  };
}

interface Part<Next> {
  readonly changes: readonly ImportedChange[];
  readonly next: Next;
}

async function readChanged(
  port: BatchSource,
  copied: Interval,
  from: EventPosition,
): Promise<Part<EventPosition> | null> {
  const result = await port.replica.events(from, BATCH.eventBytes);
  if (result.type === "compacted") return null;
  const seen = new Set<string>();
  const events = result.events.filter((event) => {
    const key = toBound(event.key);
    return hasKey(copied, key) && !seen.has(key) && seen.add(key);
  });
  const changes: ImportedChange[] = [];
  for (let bytes = 0; changes.length < events.length; ) {
    const part = events.slice(changes.length, changes.length + KEYS_PER_READ);
    const { records } = await port.replica.getMany(
      part.map(({ key }) => key),
      port.deadline,
    );
    for (const [at, { key, revision, sub }] of part.slice(0, records.length).entries()) {
      if (bytes >= BATCH.changedBytes) return { changes, next: { revision, sub } };
      const record = records[at] ?? DELETED;
      changes.push({ key, ...record });
      bytes += key.length + record.value.length;
    }
  }
  return { changes, next: result.next };
}

async function readPage(port: BatchSource, { start, end }: Interval): Promise<Part<string>> {
  if (start >= end) return { changes: [], next: end };
  const page = await port.replica.scan(
    {
      start: fromBound(start),
      end: fromBound(end),
      revision: null,
      limit: BATCH.pageKeys,
      bytesMax: BATCH.pageBytes,
      keysOnly: false,
      countMax: 0,
    },
    port.deadline,
  );
  if (page.type === "failed") throw new Error(`the latest revision can't be read: ${page.code}`);
  const last = page.rows.at(-1);
  return {
    changes: page.rows.map(({ key, record }) => ({ key, ...record })),
    next: page.more && last !== undefined ? keyInterval(toBound(last.key)).end : end,
  };
}

/** Whether an idempotency record must be copied with a key range. If in doubt, it's copied. */
function belongsTo(range: Interval, { key }: IdempotencyRecord): boolean {
  if (key === undefined) return true;
  return key.length < RECORD_KEY_LENGTH_MAX
    ? hasKey(range, key)
    : overlaps(range, prefixInterval(key));
}
