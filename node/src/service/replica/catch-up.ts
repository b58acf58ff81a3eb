/** Waits until the local replica is as current as a read or a backup requires. */

import type { Consistency, Deadline, StaleLimit, StateAge } from "../../replica/index.ts";
import { ReplicaError, type ReplicaService } from "../../replica/index.ts";
import { ApiError } from "../api-error.ts";

type Driver = Pick<ReplicaService, "status" | "stalenessMs" | "readBarrier">;

/**
 * Waits until this node's state is current enough for a read.
 * @returns the age of the data for a stale read, or null for a linearizable read
 * @throws ReplicaError as readBarrier, ApiError STALENESS_EXCEEDED
 */
export async function catchUp(
  replica: Driver,
  { revision, stale }: Consistency,
  deadline: Deadline,
): Promise<StateAge | null> {
  const age = stale === null ? null : await boundAge(replica, stale, deadline);
  // Wait for a read barrier, except for a stale read of the latest data, or a read of a revision
  // that this node has applied, since a revision's data is the same on every node.
  const isCurrent =
    revision === null ? stale !== null : revision <= replica.status().state.revision;
  if (!isCurrent) await replica.readBarrier(deadline);
  return age;
}

/**
 * Waits until this node's state is current enough for a backup. Unapplied entries may be
 * acknowledged writes, and after the loss of a quorum this log may have their only copy. So a stale
 * backup without an age limit fails rather than omitting them.
 * @throws ReplicaError as readBarrier, ApiError STALENESS_EXCEEDED
 */
export async function catchUpForBackup(
  replica: Driver,
  stale: StaleLimit | null,
  deadline: Deadline,
): Promise<StateAge | null> {
  const unapplied = (): number => {
    const { raft, state } = replica.status();
    return raft.lastIndex - state.appliedIndex;
  };
  const isIncomplete = stale?.maxAgeMs === null && unapplied() > 0;
  const cause = isIncomplete ? await tryBarrier(replica, deadline) : null;
  if (cause !== null && unapplied() > 0) {
    const detail =
      `a backup would lack ${unapplied()} entries of this node's log, which may be ` +
      "acknowledged writes, and which it can't apply without a leader. If the quorum is lost " +
      "permanently, stop this node and run `kv snapshot salvage DATA_DIR FILE`, or on " +
      "Kubernetes run `kubectl kv recover NAME`";
    throw new ApiError("STALENESS_EXCEEDED", detail, { cause });
  }
  return await catchUp(replica, { revision: null, stale }, deadline);
}

/** Makes sure that a stale read's data is recent enough. Waiting reads share one read barrier. */
async function boundAge(
  replica: Driver,
  { maxAgeMs }: StaleLimit,
  deadline: Deadline,
): Promise<StateAge> {
  const before = replica.stalenessMs();
  const isMet =
    before === null
      ? maxAgeMs === null && !replica.status().isRecovering
      : maxAgeMs === null || before <= maxAgeMs;
  const cause = isMet ? null : await tryBarrier(replica, deadline);
  const ageMs = replica.stalenessMs();
  if (cause === null) return ageMs === null ? "unknown" : Math.ceil(ageMs);
  const age = ageMs === null ? "unknown" : `${Math.ceil(ageMs)} ms`;
  const problem =
    maxAgeMs === null
      ? "this node has restarted, and its data may be older than what it served before"
      : `age ${age}, limit ${maxAgeMs} ms`;
  const detail = `${problem}; not refreshed: ${cause.message}`;
  throw new ApiError("STALENESS_EXCEEDED", detail, { cause });
}

/** Passes a read barrier. Returns its error if the cluster is leaderless, overloaded or slow. */
async function tryBarrier(replica: Driver, deadline: Deadline): Promise<ReplicaError | null> {
  try {
    await replica.readBarrier(deadline);
    return null;
  } catch (error) {
    const temporary = ["NO_LEADER", "OVERLOADED", "DEADLINE_EXCEEDED"];
    if (error instanceof ReplicaError && temporary.includes(error.code)) return error;
    throw error;
  }
}
