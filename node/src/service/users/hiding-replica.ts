/** Makes the history of deleted tenants look compacted, for every kind of read. */
import type { Revision } from "../../kv/index.ts";
import type { ReplicaPort } from "../../replica/index.ts";

/** Returns a port that reads no state, and no stored result, of a revision that `isHidden`. */
export function hidingHistory(
  port: ReplicaPort,
  isHidden: (revision: Revision) => boolean,
): ReplicaPort {
  const compacted = async () => {
    const { revision } = await port.summary();
    return { type: "failed", code: "REVISION_COMPACTED", revision } as const;
  };
  return {
    get shards() {
      return port.shards;
    },
    getAt: (key, revision, window) =>
      revision !== null && isHidden(revision) ? compacted() : port.getAt(key, revision, window),
    scan: (request) =>
      request.revision !== null && isHidden(request.revision) ? compacted() : port.scan(request),
    idempotencyRecord: async (number) => {
      const record = await port.idempotencyRecord(number);
      return record !== undefined && isHidden(record.result.revision) ? undefined : record;
    },
    // Clients get events only through watches, which share a port and check their start instead.
    events: (from, bytesMax) => port.events(from, bytesMax),
    propose: (command, deadlineMs) => port.propose(command, deadlineMs),
    readBarrier: (deadlineMs) => port.readBarrier(deadlineMs),
    catchUp: (wanted, deadlineMs) => port.catchUp(wanted, deadlineMs),
    get: (key, deadlineMs) => port.get(key, deadlineMs),
    getMany: (keys) => port.getMany(keys),
    summary: () => port.summary(),
    getLeases: (ids) => port.getLeases(ids),
    listLeases: (from, max) => port.listLeases(from, max),
    leasedKeys: (id, from, max) => port.leasedKeys(id, from, max),
    timeToLive: (query, deadlineMs) => port.timeToLive(query, deadlineMs),
  };
}
