/** Builders of IDs, statuses and other inputs for the unit tests of the replica's components. */
import {
  type Acceptance,
  type LogIndex,
  type NodeId,
  type RaftStatus,
  type ReadGrant,
  type Term,
  toLogIndex,
  toNodeId,
  toTerm,
} from "../../src/raft/index.ts";
import { ReplicaError } from "../../src/replica/api.ts";
import type { Applied, SealingKeys, StateSummary } from "../../src/replica/ports.ts";
import type { Accepted } from "../../src/replica/requests/pending-requests.ts";

export function at(index: number): LogIndex {
  return toLogIndex(index);
}

export function node(id: number): NodeId {
  return toNodeId(id);
}

export function term(number: number): Term {
  return toTerm(number);
}

export function summaryAt(appliedIndex: number): StateSummary {
  return {
    appliedIndex: at(appliedIndex),
    appliedTerm: term(1),
    revision: appliedIndex,
    compactRevision: 0,
    keys: 0,
    leases: 0,
    leaseClockMs: 0,
    hash: 0,
    checkpoint: null,
    settings: { featureVersion: 1, sealingKey: null },
  } as StateSummary;
}

export function appliedUpTo(index: number): Applied {
  return {
    summary: summaryAt(index),
    proposalResults: [],
    leases: [],
    divergence: null,
  };
}

/** Returns a sample Raft status of node 1, with the given overrides. */
export function statusWith(more: Partial<RaftStatus> = {}): RaftStatus {
  return {
    id: node(1),
    role: "follower",
    term: term(3),
    votedFor: null,
    leader: null,
    commitIndex: at(0),
    lastIndex: at(0),
    lastTerm: toTerm(1),
    persistedIndex: at(0),
    firstIndex: at(1),
    configuration: { members: [] },
    configurationIndex: at(0),
    transferTarget: null,
    progress: [],
    ...more,
  };
}

/** The empty key set of a node that encrypts nothing. */
export const noKeys: SealingKeys = {
  active: () => null,
  use: () => {},
  problem: () => "",
  ids: [],
  olderKeys: [],
  reseal: () => null,
  retireOlderKeys: () => {},
};

const NOTHING: Accepted = { accepted: [], reads: [], transferred: [] };

export function appended(...accepted: readonly Acceptance[]): Accepted {
  return {
    ...NOTHING,
    accepted,
  };
}

export function granted(...reads: readonly ReadGrant[]): Accepted {
  return { ...NOTHING, reads };
}

export function transferred(...ids: readonly number[]): Accepted {
  return {
    ...NOTHING,
    transferred: ids,
  };
}

/** Runs all ready tasks, and then returns a promise's outcome, or `pending`. */
export async function endOf(promise: Promise<unknown>): Promise<unknown> {
  let end: unknown = "pending";
  promise.then(
    (value) => {
      end = value;
    },
    (error: unknown) => {
      end = error instanceof ReplicaError ? error.code : error;
    },
  );
  for (let turn = 0; turn < 5; turn += 1) await undefined;
  return end;
}
