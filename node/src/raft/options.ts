/** Limits and times of the core, chosen by its driver. All times are counts of ticks. */
export interface RaftOptions {
  readonly electionTimeoutTicks: number;
  readonly heartbeatTicks: number;
  /** Bytes of entry data in one AppendEntries. */
  readonly appendBytesMax: number;
  /**
   * So many messages with entries go to a follower ahead of its response, fewer when they are
   * large; a further one waits until it is full, one was answered, or its first entry is durable
   * here, because each costs both sides more than the entries in it.
   */
  readonly appendsAheadMax: number;
  readonly inflightMessagesMax: number;
  readonly inflightBytesMax: number;
  /** Bytes of appended but not committed proposals at the leader; full → `overloaded`. */
  readonly uncommittedBytesMax: number;
  /** Recent entries that the core keeps in memory to serve followers without reading the disk. */
  readonly cacheBytesMax: number;
  /** A learner whose gap in entries stays at or below this … */
  readonly promotionGapMax: number;
  /** … for so many ticks is promoted by the leader. 0 switches automatic promotion off. */
  readonly promotionTicks: number;
  /** Reads parked until the leader has committed in its term; full → `overloaded`. */
  readonly pendingReadsMax: number;
}
