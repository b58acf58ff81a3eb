/**
 * Keeps the cluster's settings at what all members support. Each node announces to its leader what
 * it supports, repeatedly, because a message may be lost. The leader forgets an announcement when
 * the connection breaks: the member may come back with another version or key ring.
 */
import {
  type Command,
  FEATURE_VERSION,
  isSameKey,
  neededFeatureVersion,
  type SealingKey,
} from "../../kv/index.ts";
import type { NodeId, RaftStatus } from "../../raft/index.ts";
import { type KeyNeed, ReplicaError } from "../api.ts";
import type {
  Announcement,
  OtherShards,
  PeerMessage,
  PendingChange,
  Placement,
  SealingKeys,
  StateSummary,
} from "../ports.ts";
import { needsOfKeys, offeredVersion, planSettings } from "./plan.ts";

export interface AgreementOptions {
  readonly keys: SealingKeys;
  /** Highest feature version that this node lets the cluster switch to. 0 means no limit. */
  readonly featureVersionMax?: number | undefined;
  readonly otherShards?: OtherShards | undefined;
  /** Minimum ms between a node's announcements, and between the leader's settings updates. */
  readonly intervalMs: number;
  placement?(): Placement | undefined;
  status(): RaftStatus;
  state(): StateSummary;
  send(to: NodeId, message: PeerMessage): void;
  propose(command: Command): Promise<unknown>;
  /** Called when the set of members that block a settings change has changed. */
  pendingChanged(pending: readonly PendingChange[]): void;
}

const NOTHING_PENDING: readonly PendingChange[] = [];
const NO_NEEDS: readonly KeyNeed[] = [];

/**
 * Returns what this node tells its peers: its feature version and the encryption keys it needs. A
 * lagging node needs the key of its applied state, even if the other members have replaced it.
 */
export function announcementOf(
  { keys, featureVersionMax = 0 }: Pick<AgreementOptions, "keys" | "featureVersionMax">,
  { settings }: StateSummary,
): Announcement {
  const activeKey = keys.active();
  const { sealingKey } = settings;
  const isActive = sealingKey === null || sealingKey.id === activeKey?.id;
  const olderKeys = isActive ? keys.olderKeys : [...keys.olderKeys, sealingKey.id];
  const featureVersion = offeredVersion(FEATURE_VERSION, featureVersionMax, settings);
  return { featureVersion, activeKey, olderKeys };
}

export class SettingsAgreement {
  readonly #options: AgreementOptions;
  readonly #announced = new Map<NodeId, Announcement>();
  #lastMs = Number.NEGATIVE_INFINITY;
  /** The leader and term seen at the last tick, to detect a leader change. */
  #leader = "";
  #isProposing = false;
  #pending: readonly PendingChange[] = NOTHING_PENDING;
  #sealingKey: SealingKey | null = null;
  #keyNeeds: readonly KeyNeed[] = NO_NEEDS;

  constructor(options: AgreementOptions) {
    this.#options = options;
    this.follow(options.state());
  }

  /** Cluster settings changes that some members don't support yet. Only the leader knows them. */
  get pending(): readonly PendingChange[] {
    return this.#pending;
  }

  /** Which members need each encryption key. Only the leader knows this. */
  get keyNeeds(): readonly KeyNeed[] {
    return this.#keyNeeds;
  }

  /** Returns what a member has last announced to this leader about its zone. */
  placementOf(id: NodeId): Placement | undefined {
    return this.#announced.get(id)?.placement;
  }

  /** Switches to the encryption key in the settings that this node has applied. */
  follow({ settings }: StateSummary): void {
    const { sealingKey } = settings;
    if (sealingKey === null || isSameKey(sealingKey, this.#sealingKey)) return;
    this.#sealingKey = sealingKey;
    this.#options.keys.use(sealingKey);
  }

  /** Returns an error if some member can't read the command, which must stay out of the log. */
  rejection(command: Command): ReplicaError | null {
    const needed = neededFeatureVersion(command);
    const { featureVersion } = this.#options.state().settings;
    if (needed <= featureVersion) return null;
    const detail = `needs feature version ${needed}, the cluster has ${featureVersion}`;
    return new ReplicaError("UPGRADE_PENDING", `${command.type} ${detail}`);
  }

  receive(from: NodeId, announcement: Announcement): void {
    const known = this.#announced.get(from);
    this.#announced.set(from, announcement);
    // If a peer's version or encryption keys changed, replan the settings at the next tick.
    if (JSON.stringify(known) !== JSON.stringify(announcement)) {
      this.#lastMs = Number.NEGATIVE_INFINITY;
    }
  }

  /** Forgets a member's announcement, because the connection to it broke. */
  forget(member: NodeId): void {
    this.#announced.delete(member);
  }

  tick(nowMs: number): void {
    const { id, leader, term, role } = this.#options.status();
    const isNews = this.#leader !== `${leader}/${term}`;
    if (leader === null || (!isNews && nowMs - this.#lastMs < this.#options.intervalMs)) return;
    this.#lastMs = nowMs;
    this.#leader = `${leader}/${term}`;
    const placement = this.#options.placement?.();
    const own = {
      ...announcementOf(this.#options, this.#options.state()),
      ...(placement && { placement }),
    };
    if (role === "leader") {
      this.#announced.set(id, own);
      this.#lead(own);
      return;
    }
    this.#announced.clear();
    this.#pending = NOTHING_PENDING;
    this.#keyNeeds = NO_NEEDS;
    this.#options.send(leader, { type: "announcement", announcement: own });
  }

  #lead(own: Announcement): void {
    const { configuration, configurationIndex } = this.#options.status();
    const { settings } = this.#options.state();
    const { members } = configuration;
    const others = this.#options.otherShards?.members() ?? [];
    const facts = { own, members, announced: this.#announced, settings, others };
    const { next, pending } = planSettings(facts);
    this.#keyNeeds = needsOfKeys(facts, this.#options.keys.ids);
    const isNews = JSON.stringify(pending) !== JSON.stringify(this.#pending);
    this.#pending = pending;
    if (isNews) this.#options.pendingChanged(pending);
    if (next === null || this.#isProposing) return;
    this.#isProposing = true;
    const ended = (): void => {
      this.#isProposing = false;
    };
    // Errors can be ignored: if the settings change fails, it's planned and proposed again.
    this.#options
      .propose({ type: "changeSettings", settings: next, configurationIndex })
      .then(ended, ended);
  }
}
