/**
 * Collects the writes, messages and other results of one step, and returns them as `Effects`. Each
 * list is in the order in which things happened.
 */

import type {
  Acceptance,
  Effects,
  EntriesToRead,
  ReadGrant,
  Rejection,
  RejectionReason,
} from "./api.ts";
import { assertInvariant } from "./assertion.ts";
import type { AppendEntriesResponse, Message } from "./messages.ts";
import type { Entry, HardState, LogIndex, NodeId } from "./types.ts";

export class Outbox {
  #entries: Entry[] = [];
  #messages: Message[] = [];
  #messagesAfterWrite: Message[] = [];
  #accepted: Acceptance[] = [];
  #rejected: Rejection[] = [];
  #reads: ReadGrant[] = [];
  #entriesToRead: EntriesToRead[] = [];
  #snapshotsToSend: NodeId[] = [];
  #transferred: number[] = [];
  #isCommitDeferred = false;

  /** Queues a message that may be sent at once, in parallel with the write. */
  send(message: Message): void {
    this.#messages.push(message);
  }

  /** Queues a message that must wait until this step's write and all earlier ones are durable. */
  sendAfterWrite(message: Message): void {
    this.#messagesAfterWrite.push(message);
  }

  /** Queues an acknowledgement of entries. Of several in one step, only the highest is sent. */
  acknowledge(message: AppendEntriesResponse): void {
    const last = this.#messagesAfterWrite.at(-1);
    const isSuperseding =
      last?.type === "appendEntriesResponse" &&
      last.success &&
      last.to === message.to &&
      last.term === message.term;
    if (!isSuperseding) this.#messagesAfterWrite.push(message);
    else if (message.matchIndex > last.matchIndex) this.#messagesAfterWrite.splice(-1, 1, message);
  }

  /** Queues an entry for writing, and drops any entries of this step that it overwrites. */
  write(entry: Entry): void {
    const first = this.#entries[0];
    if (first !== undefined && entry.index <= first.index) this.#entries = [];
    else if (first !== undefined)
      this.#entries.length = Math.min(this.#entries.length, entry.index - first.index);
    assertInvariant(
      this.#entries.length === 0 || this.#entries.at(-1)?.index === entry.index - 1,
      () => `entry ${entry.index} written after ${this.#entries.at(-1)?.index}`,
    );
    this.#entries.push(entry);
  }

  /** Drops the entries queued in this step, because a snapshot has replaced the log. */
  discardEntries(): void {
    this.#entries = [];
  }

  accept(acceptance: Acceptance): void {
    this.#accepted.push(acceptance);
  }

  reject(id: number, reason: RejectionReason, detail: string): void {
    this.#rejected.push({ id, reason, detail });
  }

  grantRead(grant: ReadGrant): void {
    this.#reads.push(grant);
  }

  deferCommit(): void {
    this.#isCommitDeferred = true;
  }

  readEntries(range: EntriesToRead): void {
    this.#entriesToRead.push(range);
  }

  sendSnapshot(to: NodeId): void {
    this.#snapshotsToSend.push(to);
  }

  transferred(id: number): void {
    this.#transferred.push(id);
  }

  /** Returns the collected effects and empties the outbox. */
  take(hardState: HardState | null, commitIndex: LogIndex): Effects {
    const hasWrite = hardState !== null || this.#entries.length > 0;
    const effects: Effects = {
      write: hasWrite ? { hardState, entries: this.#entries } : null,
      messages: this.#messages,
      messagesAfterWrite: this.#messagesAfterWrite,
      commitIndex,
      isCommitDeferred: this.#isCommitDeferred,
      accepted: this.#accepted,
      rejected: this.#rejected,
      reads: this.#reads,
      entriesToRead: this.#entriesToRead,
      snapshotsToSend: this.#snapshotsToSend,
      transferred: this.#transferred,
    };
    this.#entries = [];
    this.#messages = [];
    this.#messagesAfterWrite = [];
    this.#accepted = [];
    this.#rejected = [];
    this.#reads = [];
    this.#entriesToRead = [];
    this.#snapshotsToSend = [];
    this.#transferred = [];
    this.#isCommitDeferred = false;
    return effects;
  }
}
