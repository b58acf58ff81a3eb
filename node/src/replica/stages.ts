/**
 * The stages of a request. A request is in one stage at a time, so their times add up to its
 * duration. Code that makes a request wait names the stage through the request's `Deadline`.
 */

/** The stages, as indexes of an array of times. `StageTimes` in the protocol describes them. */
export const Stage = {
  receiving: 0,
  admission: 1,
  execution: 2,
  leader: 3,
  log: 4,
  apply: 5,
  shards: 6,
  sending: 7,
} as const;

export type Stage = (typeof Stage)[keyof typeof Stage];

/** Records what a request waits for. */
export interface StageTimer {
  /** Ends the current stage and starts another, at a time on the monotonic clock. */
  enter(stage: Stage, atMs: number): void;
  /** Notes that the request needs a shard. */
  visit(shard: number): void;
}
