/** Shares a node's processor time between clients. */
import { Rate, type Waits } from "./rate.ts";

const ACTIVE_MS = 250;
const BURST_MS = Number(process.env["X_BURST"] ?? 5);
const SHARE = Number(process.env["X_SHARE"] ?? 0.5);
const STEP_MS = 0.1;
const MS_PER_BYTE = 5 / 1e6;

export class FairShares {
  readonly #nowMs: () => number;
  readonly anonymous: Rate;
  #last: Rate | null = null;
  #lastAtMs = Number.NEGATIVE_INFINITY;
  #otherAtMs = Number.NEGATIVE_INFINITY;

  constructor(nowMs: () => number) {
    this.#nowMs = nowMs;
    this.anonymous = this.createShare();
  }

  createShare(): Rate {
    return new Rate(BURST_MS, this.#nowMs);
  }

  noteActive(share: Rate): void {
    if (share !== this.#last) [this.#last, this.#otherAtMs] = [share, this.#lastAtMs];
    this.#lastAtMs = this.#nowMs();
  }

  turn(share: Rate, waits: Waits): Promise<void> | undefined {
    const otherAtMs = share === this.#last ? this.#otherAtMs : this.#lastAtMs;
    const isContended = this.#nowMs() - otherAtMs < ACTIVE_MS;
    share.perSecond = isContended ? SHARE * 1000 : Number.POSITIVE_INFINITY;
    return share.take(STEP_MS, waits);
  }

  count(share: Rate, bytes: number): void {
    share.add(bytes * MS_PER_BYTE);
  }
}
