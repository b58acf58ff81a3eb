/** What is wrong with the cluster and what to do, in the words of the runbooks. Pure. */
import type { ClusterStatus, MemberHistory } from "@kvcluster/protocol";
import type { Finding } from "../../components/finding.tsx";
import { formatBytes, formatDuration, formatTime } from "../../components/formats.ts";
import type { Tone } from "../../components/status-sentence.tsx";
import { lastOf, latelyOf, type Reign } from "./history.ts";

export interface MemberRow {
  readonly name: string;
  readonly role: "Leader" | "Follower" | "Learner";
  readonly tone: Tone;
  readonly state: string;
  readonly lag: number | null;
  readonly syncMs: number | null;
  readonly memoryBytes: number | null;
  readonly diskBytes: number | null;
  /** Of the volume, 0 to 1; null while it isn't known. */
  readonly full: number | null;
  readonly version: string | null;
}

/** One sync in a hundred takes longer: see docs/operations/runbooks/KVClusterSlowDisk.md. */
const SLOW_SYNC_MS = 250;
const FULL_VOLUME = 0.9;
/** Entries; a busy follower is always a few behind. */
const LAG_MAX = 10_000;

export interface Facts {
  readonly status: ClusterStatus;
  readonly histories: ReadonlyMap<string, MemberHistory>;
  readonly silent: ReadonlyMap<string, string>;
}

function stateOf(row: Omit<MemberRow, "tone" | "state">, phase: string | null): [Tone, string] {
  if (phase === null) return ["bad", "Unreachable"];
  if (phase === "corrupt") return ["bad", "Data damaged"];
  if (phase !== "serving") return ["warn", phase === "draining" ? "Draining" : "Starting"];
  if (row.full !== null && row.full > FULL_VOLUME) return ["bad", "Disk almost full"];
  if (row.syncMs !== null && row.syncMs > SLOW_SYNC_MS) return ["warn", "Slow disk"];
  return row.lag !== null && row.lag > LAG_MAX ? ["warn", "Catching up"] : ["ok", "Healthy"];
}

/**
 * Only the leader knows who is healthy. For a follower, who doesn't respond to it is gone, unless
 * it did respond, but with a certificate that the follower has no reason to trust, or with an
 * error.
 */
function isResponding(silence: string | undefined): boolean {
  return silence === undefined || /certificate|responded with|too many queries/.test(silence);
}

/** By name, never by state: rows must not move while somebody reads them. */
export function judgeMembers({ status, histories, silent }: Facts): readonly MemberRow[] {
  const latest = Math.max(
    status.node.commitIndex,
    ...Array.from(histories.values(), ({ appliedIndex }) => appliedIndex),
  );
  const rows = status.members.map((member): MemberRow => {
    const history = histories.get(member.name);
    const isSilent = !(member.healthy ?? isResponding(silent.get(member.name)));
    const { stats } = history?.series ?? {};
    const isLeader = member.id === status.leader?.id;
    const volume = history?.volume ?? null;
    const row = {
      name: member.name,
      role: isLeader ? "Leader" : member.role === "voter" ? "Follower" : "Learner",
      lag: isLeader || isSilent || !history ? null : Math.max(0, latest - history.appliedIndex),
      syncMs: isSilent ? null : latelyOf(stats?.syncP99Ms),
      memoryBytes: isSilent ? null : lastOf(stats?.memoryBytes),
      diskBytes: lastOf(stats?.diskBytes),
      full: volume === null ? null : 1 - volume.freeBytes / volume.sizeBytes,
      version: history?.version ?? null,
    } as const;
    const [tone, state] = stateOf(row, isSilent ? null : (history?.phase ?? "serving"));
    return { ...row, tone, state };
  });
  return rows.sort((a, b) => (a.name < b.name ? -1 : 1));
}

const servesNothing: ReadonlySet<string> = new Set(["Unreachable", "Data damaged", "Starting"]);

/** Writes would wait for a member that can't take the leadership over. */
export function canLead({ role, state }: MemberRow): boolean {
  return role === "Follower" && !servesNothing.has(state);
}

/** A drain needs another member that load balancers can send requests to: no one ends it early. */
export function canDrain(row: MemberRow, rows: readonly MemberRow[]): boolean {
  return (
    row.state !== "Unreachable" &&
    row.state !== "Draining" &&
    rows.some((one) => one !== row && one.state !== "Draining" && !servesNothing.has(one.state))
  );
}

function listNames(names: readonly string[]): string {
  return new Intl.ListFormat("en").format(names);
}

function findingOf(row: MemberRow, voters: number, away: number): Finding | null {
  const { name, state, syncMs, diskBytes } = row;
  const more = Math.ceil(voters / 2) - 1 - away;
  const logs = `kubectl logs ${name} --tail=100`;
  switch (state) {
    case "Unreachable":
      return {
        tone: more < 0 ? "bad" : "warn",
        title: `${name} doesn’t respond`,
        effect:
          more > 0
            ? `Clients don’t notice. The cluster can bear ${more} more.`
            : more === 0
              ? "Clients don’t notice, but one more failure stops all writes."
              : "Too few members are left to accept writes.",
        remedy: "bring it back",
        steps: "See whether its process runs and reaches the others. It catches up by itself.",
        command: `kubectl describe pod ${name}`,
      };
    case "Slow disk":
      return {
        tone: "warn",
        title: `${name} writes slowly to its disk`,
        effect:
          `One in a hundred syncs takes ${Math.round(syncMs ?? 0)} ms. Every write waits for a ` +
          "majority of the disks; a slow one of the leader can cost it the leadership.",
        remedy: "move the volume",
        steps: "See who else uses the disk, or replace it by a faster one.",
        command: logs,
      };
    case "Disk almost full":
      return {
        tone: "bad",
        title: `The disk of ${name} is almost full`,
        effect:
          `The cluster’s data takes ${formatBytes(diskBytes ?? 0)} of it. When the reserve is ` +
          "reached, this member rejects writes; reads and deletions go on.",
        remedy: "grow the volume",
        steps: "Or delete keys, and compact the history.",
        command: "kv compact",
      };
    case "Data damaged":
      return {
        tone: "bad",
        title: `The data of ${name} is damaged`,
        effect: "It serves nothing, because its values could be wrong. The others go on.",
        remedy: "replace the member",
        steps: "The operator does so by itself. Elsewhere, remove it and add an empty one.",
        command: logs,
      };
    default:
      return null;
  }
}

export function findProblems(rows: readonly MemberRow[]): readonly Finding[] {
  const voters = rows.filter(({ role }) => role !== "Learner").length;
  const away = rows.filter(({ state, role }) => state === "Unreachable" && role !== "Learner");
  return rows
    .map((row) => findingOf(row, voters, away.length))
    .filter((finding): finding is Finding => finding !== null);
}

export interface Summary {
  readonly tone: Tone;
  readonly sentence: string;
}

export interface Moment {
  readonly nowMs: number;
  /** When the status was answered. */
  readonly respondedMs: number;
  /** Why the last request failed; null: it didn't. */
  readonly error: string | null;
}

/** The response to "is it well?", worst news first. */
export function summarize(
  { status }: Facts,
  rows: readonly MemberRow[],
  { reigns, moment }: { readonly reigns: readonly Reign[]; readonly moment: Moment },
): Summary {
  const { nowMs, respondedMs, error } = moment;
  if (error !== null) {
    const since = formatTime(respondedMs);
    return {
      tone: "warn",
      sentence: `No response from the cluster. This is how it was at ${since}`,
    };
  }
  const { leader } = status;
  const away = rows.filter(({ state }) => state === "Unreachable").map(({ name }) => name);
  const present = `${rows.length - away.length} of ${rows.length} members`;
  if (leader === null) {
    const isLost = 2 * away.length >= rows.length;
    const why = isLost ? "a majority is missing" : "an election is under way";
    return { tone: "bad", sentence: `No leader, so no writes: ${why}. ${present} answer` };
  }
  const reign = reigns.findLast((one) => one.leader === leader.name);
  const led = reign === undefined ? "leads" : `has led for ${formatDuration(nowMs - reign.fromMs)}`;
  if (away.length > 0) {
    const verb = away.length > 1 ? "don’t" : "doesn’t";
    const sentence = `Reads and writes work, but ${listNames(away)} ${verb} answer`;
    return { tone: "warn", sentence };
  }
  const worst = rows.find(({ tone }) => tone !== "ok");
  const state = worst === undefined ? "Healthy" : "Working, with a warning";
  return {
    tone: worst === undefined ? "ok" : "warn",
    sentence: `${state}. ${present}, ${leader.name} ${led}`,
  };
}
