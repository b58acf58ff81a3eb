/** The backup status of a healthy shard, whose archive has one old gap. */
import type { RestorePoint, ShardBackupStatus } from "@kvcluster/protocol";

const HOUR_MS = 3_600_000;

export function sampleBackupStatus(nowMs: number): ShardBackupStatus {
  const ago = (hours: number): RestorePoint => ({
    revision: 90_000 - 700 * hours,
    timeMs: nowMs - hours * HOUR_MS,
  });
  return {
    shard: 0,
    clusterId: "5f".repeat(16),
    isEnabled: true,
    isListed: true,
    isFlushing: false,
    demotedAt: null,
    demotion: "none",
    revision: 90_010,
    archivedRevision: 90_000,
    lagMs: 2500,
    logShare: 0.01,
    isRestorable: true,
    periods: [
      { from: ago(100), to: ago(60) },
      { from: ago(52), to: ago(0) },
    ],
    fullBackups: [100, 76, 52, 28, 4].map((hours) => ({ ...ago(hours), bytes: 5e8 - hours * 1e6 })),
    nextFullMs: nowMs + 20 * HOUR_MS,
    runningFull: null,
    lastTest: { timeMs: ago(20).timeMs, durationMs: 42_000, error: "" },
    keysNeeded: ["k1"],
    hasKeyRecovery: true,
    problems: [],
  };
}
