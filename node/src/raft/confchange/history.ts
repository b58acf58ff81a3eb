/**
 * Tracks the current membership configuration and the earlier ones that it may roll back to. A
 * configuration is in force as soon as its entry is appended (thesis §4.1), so truncating that
 * entry restores the previous configuration.
 */
import { assertInvariant } from "../assertion.ts";
import type { Configuration, LogIndex, Member, NodeId } from "../types.ts";

interface Generation {
  readonly index: LogIndex;
  readonly configuration: Configuration;
  readonly voters: readonly NodeId[];
}

function generation(index: LogIndex, configuration: Configuration): Generation {
  return {
    index,
    configuration,
    voters: configuration.members.filter((member) => member.role === "voter").map(({ id }) => id),
  };
}

export class ConfigurationHistory {
  /** The configurations by ascending index. There's at least one, and the first is applied. */
  #generations: [Generation, ...Generation[]];

  constructor(index: LogIndex, configuration: Configuration) {
    this.#generations = [generation(index, configuration)];
  }

  /** The configuration in force. */
  get current(): Configuration {
    return this.#last.configuration;
  }

  /** The index of the log entry that holds the current configuration. */
  get index(): LogIndex {
    return this.#last.index;
  }

  /** The voters of the configuration in force, ascending. */
  get voters(): readonly NodeId[] {
    return this.#last.voters;
  }

  /** Returns the index since which the member `id` has had no vote, or null if it's a voter. */
  withoutVoteSince(id: NodeId): LogIndex | null {
    const at = this.#generations.findLastIndex(({ voters }) => voters.includes(id));
    return this.#generations[at + 1]?.index ?? null;
  }

  /** The voters before the latest membership change. */
  get formerVoters(): readonly NodeId[] {
    return this.#generations.at(-2)?.voters ?? [];
  }

  isVoter(id: NodeId): boolean {
    return this.#last.voters.includes(id);
  }

  member(id: NodeId): Member | undefined {
    return this.#last.configuration.members.find((member) => member.id === id);
  }

  /**
   * Reports whether an uncommitted membership change removes or demotes the voter `id`. There's at
   * most one such change after the index `committed`, because changes are made one at a time.
   */
  losesVote(id: NodeId, committed: LogIndex): boolean {
    return this.index > committed && !this.isVoter(id) && this.formerVoters.includes(id);
  }

  /** Returns the members that the current configuration removed, if it's not yet `committed`. */
  membersRemovedAfter(committed: LogIndex): readonly NodeId[] {
    const before = this.#generations.findLast((one) => one.index <= committed);
    const former = before?.configuration.members ?? [];
    return former.map(({ id }) => id).filter((id) => this.member(id) === undefined);
  }

  /** Whether an entry in (`after`, `upTo`] changed the configuration. */
  hasChangeIn(after: LogIndex, upTo: LogIndex): boolean {
    return this.#generations.some(({ index }) => index > after && index <= upTo);
  }

  append(index: LogIndex, configuration: Configuration): void {
    assertInvariant(
      index > this.index,
      () => `configuration at ${index} appended after the one at ${this.index}`,
    );
    this.#generations.push(generation(index, configuration));
  }

  /** Rolls back every change whose entry is at or after `index`. */
  truncateFrom(index: LogIndex): void {
    const [first, ...rest] = this.#generations;
    this.#generations = [first, ...rest.filter((one) => one.index < index)];
  }

  /** Drops the memberships that were replaced at or before `index`. They can't be restored. */
  forgetBefore(index: LogIndex): void {
    const at = this.#generations.findLastIndex((one) => one.index <= index);
    const [first, ...rest] = this.#generations.slice(at);
    if (at > 0 && first !== undefined) this.#generations = [first, ...rest];
  }

  /** Resets the history to the configuration of a snapshot that replaced the whole log. */
  reset(index: LogIndex, configuration: Configuration): void {
    this.#generations = [generation(index, configuration)];
  }

  /** Replaces the history up to `through` with a snapshot's configuration. Later changes stay. */
  rebase(through: LogIndex, index: LogIndex, configuration: Configuration): void {
    const later = this.#generations.filter((one) => one.index > through);
    this.#generations = [generation(index, configuration), ...later];
  }

  get #last(): Generation {
    return this.#generations.at(-1) ?? this.#generations[0];
  }
}
