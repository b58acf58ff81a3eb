/** Keeps a user who may have lost its access from writing, or from reading current data. */
import type { ReplicaPort } from "../../replica/index.ts";

interface Unconfirmed {
  readonly confirmUser?: ((deadlineMs: number, isWrite?: boolean) => Promise<void>) | undefined;
}

/** Returns a port that runs `Caller.confirmUser`, if it's set, before each call that needs it. */
export function confirmingUser({ confirmUser }: Unconfirmed, port: ReplicaPort): ReplicaPort {
  if (confirmUser === undefined) return port;
  /** Resolves with the rest of the deadline. */
  const confirm = async (deadlineMs: number, isWrite = false): Promise<number> => {
    const endsAtMs = performance.now() + deadlineMs;
    await confirmUser(deadlineMs, isWrite);
    return Math.max(1, Math.ceil(endsAtMs - performance.now()));
  };
  return {
    get shards() {
      return port.shards;
    },
    propose: async (command, deadlineMs) => port.propose(command, await confirm(deadlineMs, true)),
    readBarrier: async (deadlineMs) => port.readBarrier(await confirm(deadlineMs)),
    // A stale read needs no quorum, as in etcd.
    catchUp: async (wanted, deadlineMs) =>
      port.catchUp(wanted, wanted.stale === null ? await confirm(deadlineMs) : deadlineMs),
    get: async (key, deadlineMs) => port.get(key, await confirm(deadlineMs)),
    timeToLive: async (query, deadlineMs) => port.timeToLive(query, await confirm(deadlineMs)),
    // A request makes the other calls only after one of those above.
    getMany: (keys) => port.getMany(keys),
    getAt: (key, revision, window) => port.getAt(key, revision, window),
    scan: (request) => port.scan(request),
    events: (from, bytesMax) => port.events(from, bytesMax),
    summary: () => port.summary(),
    getLeases: (ids) => port.getLeases(ids),
    listLeases: (from, max) => port.listLeases(from, max),
    leasedKeys: (id, from, max) => port.leasedKeys(id, from, max),
    idempotencyRecord: (number) => port.idempotencyRecord(number),
  };
}
