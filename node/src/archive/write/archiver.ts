/**
 * Continuous backups on one node. While the node leads, it archives its shard. Slow backups delay
 * only the trimming of the Raft log, and a node's first writes after a start (write-hold.ts).
 */
import type { RestorablePeriod, ShardBackupStatus } from "@kvcluster/protocol";
import { type ArchiveState, type ClusterSettings, isSharded } from "../../kv/index.ts";
import { type Deadline, ReplicaError, sleep, tolerate } from "../../replica/index.ts";
import { createId, directoryOf, termOfWriter } from "../names.ts";
import { Leadership, POLL_MS } from "./leadership.ts";
import { keysNeeded } from "./needed-keys.ts";
import { NOT_ARCHIVING, type StorePoint } from "./reports.ts";
import type { ArchiverSetup, ShardReport } from "./setup.ts";
import { Task } from "./task.ts";
import { beginTimeline, propose } from "./tenure.ts";
import { WriteHold } from "./write-hold.ts";

const TICK_MS = 100;
/** How long a node that is shutting down waits for its last log entries to be backed up. */
const FLUSH_MS = 2000;
/** After this long, a former leader assumes that the new leader has backed up the Raft log. */
const HANDOVER_MS = 15_000;

/** The backup requests that a shard's leader handles. "timeline" and "branch" are internal. */
export const BACKUP_ACTIONS = [
  "status",
  "flush",
  "full",
  "demote",
  "promote",
  "forcePromote",
  "timeline",
  "branch",
] as const;
export type BackupAction = (typeof BACKUP_ACTIONS)[number];

function demotionOf({ demotedAt, archive }: ClusterSettings): ShardBackupStatus["demotion"] {
  if (demotedAt === undefined) return "none";
  if (archive?.isReplaced) return "replaced";
  return archive?.cancellation ? "canceling" : "demoted";
}

export class Archiver {
  /** How often this process has found that entries were lost before they were archived. */
  gaps = 0;
  readonly hold: WriteHold;
  readonly #setup: ArchiverSetup;
  readonly #beginning: Task;
  readonly #memory = { hasMatched: false };
  #leadership: Leadership | null = null;
  #former: { readonly leadership: Leadership; readonly endedAtMs: number } | null = null;
  #stopTicks: (() => void) | null = null;

  constructor(setup: ArchiverSetup) {
    this.#setup = setup;
    this.hold = new WriteHold(setup);
    this.#beginning = new Task(setup, "beginning a timeline", setup.options.intervalMs);
  }

  start(): void {
    const { destination, runtime, replica } = this.#setup;
    if (destination !== null || replica.status().state.settings.archive !== undefined)
      this.#stopTicks = runtime.every(TICK_MS, () => this.#tick());
  }

  /** Uploads the last entries at shutdown, since all other members may be stopping too. */
  async flush(): Promise<void> {
    await (this.#leadership ?? this.#former?.leadership)?.flush(FLUSH_MS);
  }

  stop(): void {
    this.#stopTicks?.();
    this.hold.release();
    this.#leadership?.end();
  }

  /** Returns the shard's backup status, or null unless this node is the leader. */
  status(): ShardBackupStatus | null {
    const { replica, shard, clusterId, destination } = this.#setup;
    const { raft, state } = replica.status();
    if (raft.role !== "leader") return null;
    return {
      shard,
      clusterId,
      isEnabled: destination !== null,
      demotedAt: state.settings.demotedAt ?? null,
      demotion: demotionOf(state.settings),
      revision: state.revision,
      ...(this.#leadership?.status() ?? NOT_ARCHIVING),
      keysNeeded: keysNeeded(this.#setup),
      hasKeyRecovery: (destination?.recoverableKeys().length ?? 0) > 0,
    };
  }

  /**
   * Runs an action. All are idempotent.
   * @throws ReplicaError NO_LEADER if not the leader
   */
  async execute(action: BackupAction, deadline: Deadline): Promise<ShardReport> {
    const { replica } = this.#setup;
    if (action === "demote")
      await replica.propose({ type: "archive", step: { type: action } }, deadline);
    else await replica.readBarrier(deadline);
    this.#tick();
    const leadership = this.#leadership;
    if (action === "flush") leadership?.requestFlush();
    if (action === "full") leadership?.requestFull();
    if (action === "promote") await this.#cancelDemotion(deadline);
    if (action === "forcePromote") await this.#forcePromotion();
    if (action === "branch" && leadership?.tenure.isConfirmed)
      await leadership.tenure.branch("the archive has a history that another shard lacks");
    this.#tick();
    const report = this.report();
    if (report === null || (action === "full" && report.status.isEnabled && !this.#leadership))
      throw new ReplicaError("NO_LEADER", "the leader has changed");
    return report;
  }

  /** Returns the shard's backup report, or null unless this node is the leader. */
  report(): ShardReport | null {
    const status = this.status();
    if (status === null) return null;
    const { replica, clusterId, shard } = this.#setup;
    const { inventory, tenure, neighbors, timeline: led } = this.#leadership ?? {};
    const { archive } = replica.status().state.settings;
    const own = archive?.clusterId === clusterId ? archive : undefined;
    const isConfirmed = tenure?.isConfirmed === true && led === own?.timeline.id;
    const { timeline, inheritedShards = [], isReplaced = false } = own ?? {};
    const standing = { isReplaced, isRejected: Boolean(tenure?.rejection), isConfirmed };
    const memberships = inventory?.memberships() ?? new Map<string, RestorablePeriod>();
    return {
      status,
      isConfirmed,
      directory: directoryOf(timeline?.id ?? clusterId),
      home: timeline && shard === 0 ? { timeline, inheritedShards, ...standing } : null,
      otherTimelines: (neighbors?.active ?? []).map(({ id, name, namespace }) => ({
        timeline: id,
        name,
        namespace,
      })),
      memberships: Object.fromEntries(memberships),
      points: inventory && memberships.size > 0 ? inventory.pointsIn(status.periods) : [],
      limits: tenure?.unverified.limits,
      storePeriods: this.#leadership?.store.periods,
    };
  }

  /** Returns the whole store's restorable point. Null unless this node leads shard 0 and knows it. */
  storePoint(): StorePoint | null {
    const { replica, runtime } = this.#setup;
    const { revision, settings } = replica.status().state;
    const status = this.status();
    const own = status?.isListed ? status.periods : undefined;
    const periods = isSharded(settings.sharding) ? this.#leadership?.store.periods : own;
    if (periods === undefined || settings.archive === undefined || this.#setup.shard > 0)
      return null;
    const point = periods.at(-1)?.to;
    const ageMs = runtime.wallMs() - (point?.timeMs ?? settings.archive.timeline.beganAtMs);
    return { point, lagMs: (point?.revision ?? -1) >= revision ? 0 : Math.max(0, ageMs) };
  }

  /**
   * Makes a demoted (read-only) store writable again. That happens only once the cancellation is
   * archived, possibly after the deadline, because a standby may take over until then.
   */
  async #cancelDemotion(deadline: Deadline): Promise<void> {
    const { replica, runtime, destination } = this.#setup;
    const settings = (): ClusterSettings => replica.status().state.settings;
    if (settings().demotedAt === undefined) return;
    const { archive } = settings();
    // End read-only mode at once if the store has no backups that a standby could take over from.
    const isCopy = archive?.restored && archive.restored.origin !== "recovery";
    if (archive === undefined || isCopy) return await this.#forcePromotion();
    if (destination === null || this.#leadership?.tenure.rejection) return;
    // Leave a quarter of the deadline for the response to reach the client.
    const patience = deadline.within(0.75 * deadline.leftMs);
    const cancellation = createId(runtime.wallMs(), () => runtime.random());
    await replica.propose({ type: "archive", step: { type: "cancel", cancellation } }, deadline);
    while (demotionOf(settings()) === "canceling" && !patience.hasPassed)
      await sleep(runtime, POLL_MS);
  }

  /** Makes a demoted store writable at once, unless a standby's takeover marker still exists. */
  async #forcePromotion(): Promise<void> {
    const { tenure } = this.#leadership ?? {};
    const { demotedAt, archive } = this.#setup.replica.status().state.settings;
    if (demotedAt === undefined) return;
    let clearsFence = false;
    if (archive?.isReplaced === true && tenure !== undefined) {
      const isListed = await tenure.check("tail").then(
        () => true,
        (error: unknown) => tolerate(error) ?? error === tenure.rejection,
      );
      clearsFence = isListed && !tenure.isFenced && tenure.fenceProblem === null;
    }
    if (archive?.isReplaced === true && !clearsFence) return;
    if (tenure?.rejection) await tenure.branch("the store was promoted by force");
    await propose(this.#setup, { type: "promote", clearsFence });
  }

  #tick(): void {
    const { replica, destination, runtime, keys, clusterId } = this.#setup;
    const { raft, state, corrupt } = replica.status();
    const isLeader = raft.role === "leader" && state.appliedTerm === raft.term && !corrupt;
    const nowMs = runtime.monotonicMs();
    const { archive } = state.settings;
    const { term, timeline } = this.#leadership ?? {};
    const isHolding = this.hold.isHolding();
    // A leader commits its writer ID only after it has compared the cluster with the archive.
    const writer = archive?.clusterId === clusterId ? archive.writers.at(-1) : undefined;
    if (writer && raft.leader !== null && termOfWriter(writer.id) === raft.term)
      this.#memory.hasMatched = true;
    if (
      this.#leadership &&
      !(isLeader && term === raft.term && timeline === archive?.timeline.id)
    ) {
      this.#leadership.end();
      this.#former = { leadership: this.#leadership, endedAtMs: nowMs };
      this.#leadership = null;
    }
    if (nowMs - (this.#former?.endedAtMs ?? nowMs) > HANDOVER_MS) this.#former = null;
    if (isLeader && destination === null && archive) this.#releaseHolds(archive, raft.term);
    if (!isLeader || destination === null || keys.problem() !== "") return;
    if (archive?.clusterId !== clusterId) {
      this.#beginning.runAfter(0, () => beginTimeline(this.#setup, raft.term));
      return;
    }
    this.#leadership ??= new Leadership(
      { ...this.#setup, destination, memory: this.#memory },
      archive,
      () => this.#onGap(),
    );
    this.#leadership.tick(archive, isHolding);
    this.#leadership.store.tick(() => this.report());
  }

  /** Commits a backup checkpoint entry, which tells members to stop delaying client writes. */
  #releaseHolds(archive: ArchiveState, term: number): void {
    if (archive.checkedTerm === term) return;
    const { index, revision, timeMs, keys, inheritedKeys, timeline } = archive;
    const progress = { index, revision, timeMs, keys, inheritedKeys };
    const step = { type: "checkpoint", term, timeline: timeline.id, progress } as const;
    this.#beginning.runAfter(0, () => propose(this.#setup, step));
  }

  #onGap(): void {
    this.gaps += 1;
    this.#setup.log.warn({}, "the archive has a gap: the log was trimmed before it was archived");
  }
}
