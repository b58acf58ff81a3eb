/**
 * Plans the cluster's next settings, and finds the members that block them. It's pure: the leader
 * decides from what the members announced. It must never choose settings that a current member
 * doesn't support.
 */
import { type ClusterSettings, isSameKey, type SealingKey } from "../../kv/index.ts";
import type { Member, NodeId } from "../../raft/index.ts";
import type { KeyNeed } from "../api.ts";
import type { Announcement, MemberAnnouncement, PendingChange } from "../ports.ts";

export interface SettingsFacts {
  /** The feature version and the encryption keys that the leader itself supports. */
  readonly own: Announcement;
  readonly members: readonly Member[];
  /** Each member's announcement, including the leader's. Members without one are absent. */
  readonly announced: ReadonlyMap<NodeId, Announcement>;
  readonly settings: ClusterSettings;
  /** What the members of the other shards have announced about themselves. */
  readonly others?: readonly MemberAnnouncement[];
}

function allMembers({
  members,
  announced,
  others = [],
}: SettingsFacts): readonly MemberAnnouncement[] {
  return [...members.map(({ id, name }) => ({ name, announcement: announced.get(id) })), ...others];
}

export interface SettingsPlan {
  /** The settings to propose, or null if they stay as they are. */
  readonly next: ClusterSettings | null;
  readonly pending: readonly PendingChange[];
}

/**
 * Lists which members need each encryption key.
 * @param ids the keys in the leader's key ring
 */
export function needsOfKeys(facts: SettingsFacts, ids: readonly string[]): readonly KeyNeed[] {
  const { settings } = facts;
  const members = allMembers(facts);
  const others = members.flatMap(({ announcement }) => announcement?.olderKeys ?? []);
  const isNeeded = ({ announcement }: MemberAnnouncement, id: string): boolean => {
    if (announcement === undefined) return true;
    return announcement.activeKey?.id === id || announcement.olderKeys.includes(id);
  };
  return [...new Set([...ids, ...others])].sort().map((id) => {
    const isSealing = settings.sealingKey?.id === id;
    const needing = members.filter((member) => isSealing || isNeeded(member, id));
    return { id, neededBy: needing.map(({ name }) => name) };
  });
}

export function planSettings(facts: SettingsFacts): SettingsPlan {
  const version = planFeatureVersion(facts);
  const key = planSealingKey(facts);
  const { settings } = facts;
  const isChanged =
    version.next !== settings.featureVersion || !isSameKey(key.next, settings.sealingKey);
  return {
    next: isChanged ? { featureVersion: version.next, sealingKey: key.next } : null,
    pending: [version.pending, key.pending].filter((pending) => pending !== null),
  };
}

interface Planned<T> {
  readonly next: T;
  readonly pending: PendingChange | null;
}

/**
 * Returns the feature version that a node announces. An administrator's limit keeps the cluster
 * from raising its version, but can't lower it.
 * @param limit 0 for none
 */
export function offeredVersion(supported: number, limit: number, now: ClusterSettings): number {
  return limit === 0 ? supported : Math.min(supported, Math.max(limit, now.featureVersion));
}

/** Picks the highest feature version that all members support. It may skip versions. */
function planFeatureVersion(facts: SettingsFacts): Planned<number> {
  const { settings } = facts;
  const members = allMembers(facts);
  const versionOf = (one: MemberAnnouncement): number => one.announcement?.featureVersion ?? 0;
  const versions = members.map(versionOf);
  const next = Math.max(settings.featureVersion, Math.min(...versions));
  const wanted = Math.max(...versions);
  const awaited = members.filter((member) => versionOf(member) < wanted).map(({ name }) => name);
  const change = { change: "featureVersion", to: String(wanted), awaited } as const;
  return { next, pending: wanted > next ? change : null };
}

/**
 * Picks the cluster's encryption key: the one that all members report as active. A new cluster
 * takes the leader's at once, and a member that lacks that key reports that it isn't ready.
 */
function planSealingKey(facts: SettingsFacts): Planned<SealingKey | null> {
  const { own, settings } = facts;
  const members = allMembers(facts);
  const present = settings.sealingKey;
  if (present === null) return { next: own.activeKey, pending: null };
  const keyOf = (one: MemberAnnouncement): SealingKey | null => one.announcement?.activeKey ?? null;
  const keys = members.map(keyOf);
  const wanted = keys.find((key) => key !== null && !isSameKey(key, present)) ?? null;
  if (wanted === null) return { next: present, pending: null };
  const awaited = members
    .filter((member) => !isSameKey(keyOf(member), wanted))
    .map(({ name }) => name);
  if (awaited.length === 0) return { next: wanted, pending: null };
  return { next: present, pending: { change: "sealingKey", to: wanted.id, awaited } };
}
