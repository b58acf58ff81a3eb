/** The replicated state of continuous backups, the steps that change it, and their formats. */
import { type Format, list, or, struct, text, u64, union } from "../codec/index.ts";
import type { EffectSink, StateView } from "./apply/state.ts";
import type { ArchiveState, ArchiveStep, Command, CommandResult } from "./types.ts";

export const archiveStateFormat: Format<ArchiveState> = struct({
  clusterId: text,
  parent: text,
  beganAtMs: u64,
  index: u64,
  revision: u64,
  timeMs: u64,
  keys: list(struct({ id: text, until: or(u64, null) })),
  inheritedKeys: list(text),
});

export const archiveStepFormat: Format<ArchiveStep> = union({
  checkpoint: { term: u64, state: archiveStateFormat },
  demote: {},
  promote: {},
});

export function applyArchiveStep(
  view: StateView,
  sink: EffectSink,
  step: ArchiveStep,
): CommandResult {
  const { demotedAt = view.revision, ...promoted } = view.settings;
  if (step.type === "demote") sink.changeSettings({ ...promoted, demotedAt });
  else if (step.type === "promote") sink.changeSettings(promoted);
  else if (step.term === view.term) sink.changeSettings({ ...view.settings, archive: step.state });
  return { type: "settings", revision: view.revision };
}

/** Whether a command may change keys or leases. A demoted store rejects those. */
export function changesData(command: Command): boolean {
  switch (command.type) {
    case "idempotent":
      return changesData(command.command);
    case "shard":
      return command.step.type === "endGuest";
    case "archive":
    case "compact":
    case "verifyHash":
    case "changeSettings":
    case "beginReencryption":
    case "reencrypt":
    case "checkpointLeases":
    case "readOnlyTransaction":
      return false;
    default:
      return true;
  }
}
