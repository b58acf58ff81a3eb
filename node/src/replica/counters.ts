/** Gathers the replica's counters and gauges from the parts that keep them. */
import type { Applier } from "./applier.ts";
import type { CoreLoop } from "./core-loop.ts";
import type { Housekeeping } from "./housekeeping.ts";
import type { LeaseRequests } from "./leases/requests.ts";
import type { ProposalTable } from "./requests/proposals.ts";
import type { ReadBarriers } from "./requests/read-barriers.ts";
import type { ReplicaCounters } from "./service.ts";
import type { SnapshotReceiver } from "./snapshots/receiver.ts";
import type { SnapshotSender } from "./snapshots/sender.ts";

export interface CountedParts {
  readonly proposals: ProposalTable;
  readonly reads: ReadBarriers;
  readonly applier: Applier;
  readonly loop: CoreLoop;
  readonly sender: SnapshotSender;
  readonly receiver: SnapshotReceiver;
  readonly housekeeping: Housekeeping;
  readonly leases: LeaseRequests;
}

export function countersOf(
  { proposals, reads, applier, loop, sender, receiver, housekeeping, leases }: CountedParts,
  leaderChanges: number,
): ReplicaCounters {
  return {
    leaderChanges,
    proposalsAccepted: proposals.settled,
    proposalsFailed: proposals.failed,
    proposalsPending: proposals.pending,
    readsPending: reads.pending,
    entriesApplied: applier.entriesApplied,
    inboxItems: loop.inboxItems,
    inboxBytes: loop.inboxBytes,
    snapshotsSent: sender.sent,
    snapshotsFailed: sender.failed,
    snapshotsInstalled: receiver.installed,
    hashChecksUndecided: housekeeping.hashCheck.undecided,
    leases: leases.counts,
  };
}
