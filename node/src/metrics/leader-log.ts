/** Who led when, as this node saw it: the latest changes. Pure: the clock is an input. */
import type { LeaderChange } from "@kvcluster/protocol";

export const LEADER_CHANGES_MAX = 256;

export class LeaderLog {
  #changes: LeaderChange[] = [];

  tick(now: LeaderChange): void {
    const last = this.#changes.at(-1);
    if (last !== undefined && last.term === now.term && last.leader === now.leader) return;
    this.#changes.push(now);
    if (this.#changes.length > LEADER_CHANGES_MAX) this.#changes.shift();
  }

  changes(): readonly LeaderChange[] {
    return [...this.#changes];
  }
}
