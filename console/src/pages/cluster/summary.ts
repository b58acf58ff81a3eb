/** What the cluster page derives from the health rules: its rows, its actions and its headline. */
import {
  type ClusterObservation,
  type MemberHealth,
  type MemberState,
  memberHealth,
} from "@kvcluster/client/health";
import type { ClusterStatus } from "@kvcluster/protocol";
import { formatDuration, formatTime, listNames } from "../../components/formats.ts";
import type { Tone } from "../../components/status-sentence.tsx";
import { lastOf, type Tenure } from "./history.ts";

export interface MemberRow extends MemberHealth {
  readonly tone: Tone;
  readonly memoryBytes: number | null;
  readonly diskBytes: number | null;
  readonly version: string | null;
}

const tones: Readonly<Record<MemberState, Tone>> = {
  Unreachable: "bad",
  Corrupt: "bad",
  "Rolled back": "bad",
  Starting: "warn",
  Draining: "warn",
  "Disk almost full": "bad",
  "Slow disk": "warn",
  Lagging: "warn",
  Healthy: "ok",
};

/** Returns the table's rows, sorted by name instead of state so that they don't jump around. */
export function memberRows(observed: ClusterObservation): readonly MemberRow[] {
  return memberHealth(observed).map((health) => {
    const history = observed.history.members.find(({ name }) => name === health.name);
    const stats = history?.series.stats;
    return {
      ...health,
      tone: tones[health.state],
      memoryBytes: health.state === "Unreachable" ? null : lastOf(stats?.memoryBytes),
      diskBytes: lastOf(stats?.diskBytes),
      version: history?.version ?? null,
    };
  });
}

const servesNothing: ReadonlySet<MemberState> = new Set([
  "Unreachable",
  "Rolled back",
  "Corrupt",
  "Starting",
]);

/** Whether a member can take the leadership. A transfer to one that can't would block writes. */
export function canLead({ role, state }: MemberRow): boolean {
  return role === "Follower" && !servesNothing.has(state);
}

/** Whether a member may be drained. Another one must be serving, as drains can't end early. */
export function canDrain(row: MemberRow, rows: readonly MemberRow[]): boolean {
  return (
    row.state !== "Unreachable" &&
    row.state !== "Draining" &&
    rows.some((one) => one !== row && one.state !== "Draining" && !servesNothing.has(one.state))
  );
}

export interface Summary {
  readonly tone: Tone;
  readonly sentence: string;
}

export interface Moment {
  readonly nowMs: number;
  /** When the cluster's status was received. */
  readonly respondedMs: number;
  /** The error of the last request, or null if it succeeded. */
  readonly error: string | null;
}

interface Circumstances {
  readonly tenures: readonly Tenure[];
  readonly moment: Moment;
  /** Why the store is slow, as `kv check` says it. */
  readonly cause?: string | undefined;
}

/** Returns the page's headline, with the most severe problem first. */
export function summarize(
  { leader }: ClusterStatus,
  rows: readonly MemberRow[],
  { tenures, moment, cause }: Circumstances,
): Summary {
  const { nowMs, respondedMs, error } = moment;
  if (error !== null) {
    const since = formatTime(respondedMs);
    return {
      tone: "warn",
      sentence: `The cluster isn’t responding. Showing its state as of ${since}`,
    };
  }
  const away = rows.filter(({ state }) => state === "Unreachable").map(({ name }) => name);
  const present = `${rows.length - away.length} of ${rows.length} members`;
  if (leader === null) {
    const isLost = 2 * away.length >= rows.length;
    const why = isLost ? "the quorum is lost" : "an election is in progress";
    return { tone: "bad", sentence: `No leader, so no writes: ${why}. ${present} are reachable` };
  }
  const tenure = tenures.findLast((one) => one.leader === leader.name);
  const led =
    tenure === undefined ? "leads" : `has led for ${formatDuration(nowMs - tenure.fromMs)}`;
  if (away.length > 0) {
    const verb = away.length > 1 ? "are" : "is";
    const sentence = `Reads and writes work, but ${listNames(away)} ${verb} unreachable`;
    return { tone: "warn", sentence };
  }
  if (cause !== undefined) return { tone: "warn", sentence: cause };
  const worst = rows.find(({ tone }) => tone !== "ok");
  const state = worst === undefined ? "Healthy" : "Working, with a warning";
  return {
    tone: worst === undefined ? "ok" : "warn",
    sentence: `${state}. ${present}, ${leader.name} ${led}`,
  };
}
