/**
 * The leader's view of each follower, like the `tracker` package of etcd-io/raft. In `probe`, it
 * sends one message at a time until it finds where the logs agree. In `replicate`, it streams
 * entries within the in-flight window. In `snapshot`, it waits for a snapshot to arrive.
 */

import type { RaftOptions } from "./api.ts";
import {
  higherIndex,
  indexAfter,
  type LogIndex,
  lowerIndex,
  type NodeId,
  toLogIndex,
} from "./types.ts";

/**
 * A follower catches up in rounds: each one ends when the follower has what the log held when the
 * round began (thesis §4.2.1).
 */
interface CatchUpRound {
  readonly endIndex: LogIndex;
  readonly startedAtTick: number;
  /** How long the round before it took. */
  readonly previousTicks: number;
}

export interface PeerProgress {
  readonly id: NodeId;
  readonly inflight: InflightWindow;
  matchIndex: LogIndex;
  nextIndex: LogIndex;
  state: "probe" | "replicate" | "snapshot";
  /** In `probe`: a message is in flight. Wait for its response or a heartbeat response. */
  isPaused: boolean;
  /** Send an append even if it is empty. Its response shows whether an earlier one was lost. */
  isAppendDue: boolean;
  /** `asked`: the store reads for this follower. `rejected`: it had nothing; ask again later. */
  reading: "idle" | "asked" | "rejected";
  /** Snapshots in a row that this follower did not install. */
  snapshotFailures: number;
  /** No snapshot is sent before this tick. */
  snapshotDueTick: number;
  /** The highest commit index sent to this follower. */
  commitSent: LogIndex;
  /** Tick of the last response in this term; null: none yet. */
  heardAtTick: number | null;
  /** The highest ReadIndex round that this follower has confirmed. */
  readSequence: number;
  /** Ticks for which this learner has kept up with the log. */
  caughtUpTicks: number;
  round: CatchUpRound;
  /**
   * Set once the member is removed. It counts for no quorum, but gets the log until it has learned
   * that its removal is committed.
   */
  leaving: { readonly removalIndex: LogIndex; committedTicks: number } | null;
}

/** A follower of which nothing is known: probe it at the end of the log (§5.3). */
export function newProgress(id: NodeId, nextIndex: LogIndex, options: RaftOptions): PeerProgress {
  const none = toLogIndex(0);
  return {
    id,
    inflight: new InflightWindow(options.inflightMessagesMax, options.inflightBytesMax),
    matchIndex: none,
    nextIndex,
    state: "probe",
    isPaused: false,
    isAppendDue: false,
    reading: "idle",
    snapshotFailures: 0,
    snapshotDueTick: 0,
    commitSent: none,
    heardAtTick: null,
    readSequence: 0,
    caughtUpTicks: 0,
    round: {
      endIndex: none,
      startedAtTick: Number.NEGATIVE_INFINITY,
      previousTicks: Number.POSITIVE_INFINITY,
    },
    leaving: null,
  };
}

/** Begins the next round of catching up if the last one has ended. */
export function noteRound(peer: PeerProgress, lastIndex: LogIndex, tick: number): void {
  if (peer.matchIndex < peer.round.endIndex) return;
  const previousTicks = tick - peer.round.startedAtTick;
  peer.round = { endIndex: lastIndex, startedAtTick: tick, previousTicks };
}

/** How long a follower needs to get what the log holds now, judged by its last two rounds. */
export function catchUpTicks({ round }: PeerProgress, tick: number): number {
  return Math.max(round.previousTicks, tick - round.startedAtTick);
}

/** Back to one message at a time, from where the follower is known to agree. */
export function becomeProbe(peer: PeerProgress, nextIndex: LogIndex): void {
  peer.state = "probe";
  peer.isPaused = false;
  peer.nextIndex = higherIndex(nextIndex, indexAfter(peer.matchIndex));
  // The message with the commit index may have been lost.
  peer.commitSent = toLogIndex(0);
  peer.inflight.clear();
}

export function becomeReplicate(peer: PeerProgress): void {
  peer.state = "replicate";
  peer.isPaused = false;
  peer.nextIndex = indexAfter(peer.matchIndex);
  peer.inflight.clear();
}

export function becomeSnapshot(peer: PeerProgress): void {
  peer.state = "snapshot";
  peer.isPaused = false;
  peer.inflight.clear();
}

/** The longest pause between two snapshots that a follower does not install. */
export const SNAPSHOT_PAUSE_ELECTION_TIMEOUTS_MAX = 16;

/**
 * A snapshot was not installed. The pause before the next one doubles from one heartbeat, because
 * each of them is the whole state, and a follower may have a reason that doesn't pass.
 */
export function delaySnapshot(peer: PeerProgress, ticks: number, options: RaftOptions): void {
  const { heartbeatTicks, electionTimeoutTicks } = options;
  const pauseMax = electionTimeoutTicks * SNAPSHOT_PAUSE_ELECTION_TIMEOUTS_MAX;
  peer.snapshotDueTick = ticks + Math.min(pauseMax, heartbeatTicks * 2 ** peer.snapshotFailures);
  peer.snapshotFailures += 1;
}

/** The next snapshot may follow at once: one was installed, or the connection is a new one. */
export function forgetSnapshotFailures(peer: PeerProgress): void {
  peer.snapshotFailures = 0;
  peer.snapshotDueTick = 0;
}

/**
 * Everything up to `matchIndex` is durable on the follower.
 * @returns whether that is news, or ends a probe.
 */
export function acknowledge(peer: PeerProgress, matchIndex: LogIndex): boolean {
  if (matchIndex < peer.matchIndex) return false;
  const isNews = matchIndex > peer.matchIndex || peer.state === "probe";
  peer.matchIndex = matchIndex;
  peer.nextIndex = higherIndex(peer.nextIndex, indexAfter(matchIndex));
  peer.inflight.freeThrough(matchIndex);
  return isNews;
}

/**
 * The follower rejected an append after `rejectedIndex` and may agree at `hint`.
 * @returns false when the rejection is stale and changed nothing.
 */
export function reject(peer: PeerProgress, rejectedIndex: LogIndex, hint: LogIndex): boolean {
  if (peer.state === "snapshot" || rejectedIndex <= peer.matchIndex) return false;
  if (peer.state === "replicate") {
    becomeProbe(peer, indexAfter(peer.matchIndex));
    return true;
  }
  // In probe one message is out: a rejection of any other is a late copy.
  if (rejectedIndex !== peer.nextIndex - 1) return false;
  becomeProbe(peer, lowerIndex(rejectedIndex, indexAfter(hint)));
  return true;
}

interface InflightAppend {
  readonly lastIndex: LogIndex;
  readonly bytes: number;
}

/**
 * The appends in flight to one follower (etcd's `Inflights`). They are bounded by count and by
 * bytes, so that a slow follower can't grow the leader's memory or network queue.
 */
export class InflightWindow {
  readonly #messagesMax: number;
  readonly #bytesMax: number;
  #appends: InflightAppend[] = [];
  #head = 0;
  #bytes = 0;

  constructor(messagesMax: number, bytesMax: number) {
    this.#messagesMax = messagesMax;
    this.#bytesMax = bytesMax;
  }

  get count(): number {
    return this.#appends.length - this.#head;
  }

  get bytes(): number {
    return this.#bytes;
  }

  /** No more may be sent before an acknowledgement. One message may go over the limit of bytes. */
  get isFull(): boolean {
    return this.count >= this.#messagesMax || this.#bytes >= this.#bytesMax;
  }

  add(lastIndex: LogIndex, bytes: number): void {
    this.#appends.push({ lastIndex, bytes });
    this.#bytes += bytes;
  }

  /** Everything up to `index` was acknowledged. */
  freeThrough(index: LogIndex): void {
    for (;;) {
      const oldest = this.#appends[this.#head];
      if (oldest === undefined || oldest.lastIndex > index) break;
      this.#bytes -= oldest.bytes;
      this.#head += 1;
    }
    if (this.#head * 2 <= this.#appends.length) return;
    this.#appends = this.#appends.slice(this.#head);
    this.#head = 0;
  }

  clear(): void {
    this.#appends = [];
    this.#head = 0;
    this.#bytes = 0;
  }
}
