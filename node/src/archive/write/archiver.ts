/**
 * Continuous backups on one node. While the node leads, it archives its shard. Nothing in the
 * replica waits for it: the only effect on a member is that it trims its log later.
 */
import type { BackupStatus, RestorablePeriod, ShardBackupStatus } from "@kvcluster/protocol";
import type { ArchiveState } from "../../kv/index.ts";
import { ReplicaError } from "../../replica/index.ts";
import { directoryOf } from "../names.ts";
import { advertised, isOngoing, restrict } from "../periods.ts";
import { Leadership, REPORTED_MAX } from "./leadership.ts";
import { keysNeeded } from "./needed-keys.ts";
import { type ArchiverSetup, PROPOSAL_MS } from "./setup.ts";
import { Task } from "./task.ts";

const TICK_MS = 100;
/** How long a shutdown waits for the last segment. */
const FLUSH_MS = 2000;
/** After this time, the next leader has archived what a former one has left. */
const HANDOVER_MS = 15_000;

export const BACKUP_ACTIONS: readonly BackupAction[] = ["status", "full", "demote", "promote"];
export type BackupAction = "status" | "full" | "demote" | "promote";

/** A leader's response to an action. */
export interface ShardReport {
  readonly status: ShardBackupStatus;
  /** See `membershipsOf`. */
  readonly memberships: Readonly<Record<string, RestorablePeriod>>;
}

/** @param others the reports of shards 1, 2 and so on */
export function combineReports(home: ShardReport, others: readonly ShardReport[]): BackupStatus {
  // A shard that has just left reports nothing, and shard 0 hasn't listed its objects yet.
  const unknown = Object.entries(home.memberships).filter(
    ([shard, one]) =>
      isOngoing(one) && !others.some(({ status }) => directoryOf(status.clusterId) === shard),
  );
  const periods = others.reduce(
    (common, { status }) =>
      restrict(common, status.periods, home.memberships[directoryOf(status.clusterId)]),
    unknown.reduce((left, [, one]) => restrict(left, [], one), home.status.periods),
  );
  const shards = [home, ...others].map(({ status }) => status);
  return {
    timeline: home.status.clusterId,
    periods: advertised(periods).slice(-REPORTED_MAX),
    shards,
  };
}

const NOT_ARCHIVING: ReturnType<Leadership["status"]> = {
  isListed: false,
  archivedRevision: 0,
  lagMs: 0,
  logShare: 0,
  isRestorable: false,
  periods: [],
  fullBackups: [],
  nextFullMs: null,
  runningFull: null,
  lastTest: null,
  problems: [],
};

export class Archiver {
  /** How often this process has found that entries were lost before they were archived. */
  gaps = 0;
  readonly #setup: ArchiverSetup;
  readonly #beginning: Task;
  #leadership: Leadership | null = null;
  #former: { readonly leadership: Leadership; readonly endedAtMs: number } | null = null;
  #stopTicks: (() => void) | null = null;

  constructor(setup: ArchiverSetup) {
    this.#setup = setup;
    this.#beginning = new Task(setup, "beginning a timeline", setup.options.intervalMs);
  }

  start(): void {
    if (this.#setup.destination !== null)
      this.#stopTicks = this.#setup.runtime.every(TICK_MS, () => this.#tick());
  }

  /** For a shutdown, in which all other members may be stopping too. */
  async flush(): Promise<void> {
    await (this.#leadership ?? this.#former?.leadership)?.flush(FLUSH_MS);
  }

  stop(): void {
    this.#stopTicks?.();
    this.#leadership?.end();
  }

  /** Returns null unless this node leads. */
  status(): ShardBackupStatus | null {
    const { replica, shard, clusterId, destination } = this.#setup;
    const { raft, state } = replica.status();
    if (raft.role !== "leader") return null;
    return {
      shard,
      clusterId,
      isEnabled: destination !== null,
      demotedAt: state.settings.demotedAt ?? null,
      revision: state.revision,
      ...(this.#leadership?.status() ?? NOT_ARCHIVING),
      keysNeeded: keysNeeded(this.#setup),
      hasKeyRecovery: (destination?.recoverableKeys().length ?? 0) > 0,
    };
  }

  /** Every action can be repeated. @throws ReplicaError NO_LEADER unless this node leads */
  async execute(action: BackupAction, deadlineMs: number): Promise<ShardReport> {
    const { replica } = this.#setup;
    if (action === "demote" || (action === "promote" && !this.#leadership?.isFenced()))
      await replica.propose({ type: "archive", step: { type: action } }, deadlineMs);
    else await replica.readBarrier(deadlineMs);
    this.#tick();
    if (action === "full") this.#leadership?.requestFull();
    const report = this.report();
    if (report === null || (action === "full" && report.status.isEnabled && !this.#leadership))
      throw new ReplicaError("NO_LEADER", "the leader has changed");
    return report;
  }

  /** Returns null unless this node leads. */
  report(): ShardReport | null {
    const status = this.status();
    const memberships = Object.fromEntries(this.#leadership?.inventory.memberships() ?? []);
    return status && { status, memberships };
  }

  #tick(): void {
    const { replica, destination, runtime, keys, clusterId } = this.#setup;
    const { raft, state, corrupt } = replica.status();
    const isLeader = raft.role === "leader" && state.appliedTerm === raft.term && !corrupt;
    const nowMs = runtime.monotonicMs();
    if (this.#leadership !== null && !(isLeader && this.#leadership.term === raft.term)) {
      this.#leadership.end();
      this.#former = { leadership: this.#leadership, endedAtMs: nowMs };
      this.#leadership = null;
    }
    if (nowMs - (this.#former?.endedAtMs ?? nowMs) > HANDOVER_MS) this.#former = null;
    if (!isLeader || destination === null || keys.problem() !== "") return;
    const { archive } = state.settings;
    if (archive?.clusterId !== clusterId) {
      this.#beginning.runAfter(0, () => this.#begin(archive));
      return;
    }
    this.#leadership ??= new Leadership({ ...this.#setup, destination }, archive, () =>
      this.#onGap(),
    );
    this.#leadership.tick(archive);
  }

  /** This precedes all uploads, so every restored state names the timeline that it came from. */
  #begin(parent: ArchiveState | undefined): Promise<unknown> {
    const { replica, runtime, clusterId, keys } = this.#setup;
    const {
      raft,
      state: { appliedIndex: index, revision },
    } = replica.status();
    const timeMs = Math.floor(runtime.wallMs());
    const timeline = { clusterId, parent: parent?.clusterId ?? "", beganAtMs: timeMs };
    const state = { ...timeline, index, revision, timeMs, keys: [], inheritedKeys: keys.ids };
    return replica.propose(
      { type: "archive", step: { type: "checkpoint", term: raft.term, state } },
      PROPOSAL_MS,
    );
  }

  #onGap(): void {
    this.gaps += 1;
    this.#setup.log.warn({}, "the archive has a gap: the log was trimmed before it was archived");
  }
}
