/**
 * Converts a time to a revision, from samples that this node keeps in memory. The result may be
 * early but is never late, so it doesn't include a change that was made after that time.
 */
import type { RevisionAtTime } from "@kvcluster/protocol";

export const SAMPLES_MAX = 4096;
/** Maximum gap between thinned samples, as a share of their age. Ten years fit `SAMPLES_MAX`. */
const GAP_SHARE_MAX = 0.01;

export class RevisionClock {
  /** When each revision was first and last seen, oldest first. */
  #samples: { readonly revision: number; readonly fromMs: number; untilMs: number }[] = [];

  /** Call it every second while the replica is caught up. */
  record(nowMs: number, revision: number): void {
    // If the clock was set back, the later samples have the wrong time.
    while ((this.#samples.at(-1)?.fromMs ?? 0) > nowMs) this.#samples.pop();
    const last = this.#samples.at(-1);
    if (last?.revision === revision) last.untilMs = nowMs;
    else this.#samples.push({ revision, fromMs: nowMs, untilMs: nowMs });
    if (this.#samples.length > SAMPLES_MAX) this.#thin(nowMs);
  }

  find(timeMs: number): RevisionAtTime {
    const found = this.#samples.findLast(({ fromMs }) => fromMs <= timeMs);
    if (found === undefined) return { revision: null, timeMs: this.#samples[0]?.fromMs ?? timeMs };
    return { revision: found.revision, timeMs: Math.min(found.untilMs, timeMs) };
  }

  #thin(nowMs: number): void {
    let keptUntilMs = Number.NEGATIVE_INFINITY;
    this.#samples = this.#samples.filter(({ untilMs }, at, all) => {
      const nextMs = all[at + 1]?.fromMs ?? nowMs;
      if (nextMs - keptUntilMs < (nowMs - nextMs) * GAP_SHARE_MAX) return false;
      keptUntilMs = untilMs;
      return true;
    });
  }
}
