/** Finds other clusters that write to the same archive. A restore can't choose among them. */
import { findLastSegment } from "../catalog.ts";
import { directoryOf, type NamedTimeline } from "../names.ts";
import type { EnabledOptions } from "./setup.ts";

/** How many of the newest backup histories are checked for other clusters that still upload. */
const CHECKED_MAX = 10;
/** Another cluster in the same bucket counts as stopped after this many missed periodic uploads. */
const SILENT_CHECKPOINTS_MAX = 3;

export class Neighbors {
  /** The backup histories of other clusters that are still uploading to the same archive. */
  active: readonly NamedTimeline[] = [];
  readonly #setup: EnabledOptions;
  /** Backup histories without recent uploads. Each update rechecks only one, in rotation. */
  readonly #silent = new Set<string>();

  constructor(setup: EnabledOptions) {
    this.#setup = setup;
  }

  async update(timelines: readonly NamedTimeline[]): Promise<void> {
    const { destination, replica, runtime, options, log } = this.#setup;
    const { id: ownId, beganAtMs = 0 } = replica.status().state.settings.archive?.timeline ?? {};
    const periodMs = Math.max(options.checkpointMs, options.intervalMs);
    const recentMs = runtime.wallMs() - SILENT_CHECKPOINTS_MAX * periodMs;
    const [stalest = ""] = this.#silent;
    this.#silent.delete(stalest);
    const active: NamedTimeline[] = [];
    for (const timeline of timelines.slice(-CHECKED_MAX)) {
      const { id, name, namespace } = timeline;
      if (id === ownId || this.#silent.has(id)) continue;
      const listing = { directory: directoryOf(id), markers: [] };
      const { timeMs = 0, demotedAt = 0 } =
        (await findLastSegment(destination.store, listing)) ?? {};
      const endMs = Math.max(timeMs, timeline.beganAtMs);
      if (endMs < recentMs) this.#silent.add(id);
      if (endMs < recentMs || endMs <= beganAtMs || demotedAt > 0) continue;
      active.push(timeline);
      if (!this.active.some((one) => one.id === id))
        log.warn({ timeline: id, name, namespace }, "another cluster writes to the same archive");
    }
    this.active = active;
  }
}
