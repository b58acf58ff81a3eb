/**
 * Checks the clients' writes against what was committed. Each revision must be the end of a lease, a
 * step of a lock, or what the reference model makes of one write that wasn't rejected.
 */
import {
  type Comparison,
  type KvRecord,
  NO_LEASE,
  toBound,
  toLogged,
} from "../../../node/src/kv/index.ts";
import type { ClientComparison, ClientTransaction } from "../../../node/src/service/index.ts";
import { decideTransaction } from "../../../node/testing/mvcc/reference-transaction.ts";
import { assertProperty } from "../checks/violation.test-kit.ts";
import { checkWriteAudited } from "./audit.test-kit.ts";
import type { Call } from "./calls.test-kit.ts";
import { type Commits, type CommittedChange, seenBy } from "./commits.test-kit.ts";
import { type checkPage, revisionsBetween } from "./reads.test-kit.ts";
import { PROPERTIES } from "./scenario.test-kit.ts";
import { ADMIN, LOCKS, QUOTAS, type User } from "./users.test-kit.ts";
import { TAG_BYTES, writeOfValue } from "./values.test-kit.ts";
import type { World } from "./world.test-kit.ts";

export interface WriteResult {
  readonly revision: number;
  /** Which branch of a transaction ran, and what it read. */
  readonly succeeded?: boolean;
  readonly page?: Parameters<typeof checkPage>[2];
  /** The number of keys that a delete has removed. */
  readonly count?: number;
}

export interface ClientWrite {
  readonly name: string;
  readonly user: User;
  readonly tag: string;
  readonly transaction: ClientTransaction;
  /** Whether the service creates a lease for the put. */
  readonly hasTtl?: boolean;
  readonly attempts: Call[];
  readonly results: WriteResult[];
}

function floorOf({ attempts }: ClientWrite): number {
  return attempts[0]?.floor ?? 0;
}

function describe({ tag, attempts, results }: ClientWrite): string {
  return `${tag} by ${attempts}, acknowledged at [${results.map(({ revision }) => revision)}]`;
}

export class WriteHistory {
  readonly #commits: Commits;
  /** How old the usage may be by which a node accepts a write (docs/sharding.md). */
  readonly #usageAgeUs: number;
  readonly #writes: readonly ClientWrite[];
  /** The revision at which each write took effect, if it's known. */
  readonly #revisions = new Map<ClientWrite, number>();

  constructor({ commits, scenario }: World, writes: readonly ClientWrite[]) {
    this.#usageAgeUs = scenario.isSharded ? 1_000_000 : 0;
    this.#commits = commits;
    this.#writes = writes;
  }

  check(): void {
    const commits = this.#commits;
    const byRevision = Map.groupBy(commits.changesOf(""), ({ revision }) => revision);
    for (const [revision, changes] of byRevision) {
      const isLock = changes.every(({ key }) => key.includes(LOCKS));
      if (!isLock && !commits.leaseEnds.has(revision)) this.#checkRevision(revision, changes);
    }
    for (const [revision, { id }] of commits.leaseEnds) {
      const leased = [...commits.stateAt(revision - 1, ADMIN)]
        .filter(([, { lease }]) => lease === id)
        .map(([key]) => key);
      const deleted = (byRevision.get(revision) ?? []).map(({ key }) => key);
      assertProperty(
        `${leased}` === `${deleted}`,
        PROPERTIES.linearizable,
        () => `the end of lease ${id} at ${revision} deleted [${deleted}], not [${leased}]`,
      );
    }
    for (const write of this.#writes) this.#checkResponses(write);
    for (const quota of QUOTAS) this.#checkQuota(quota);
  }

  /** Runs a write on the reference model, with the state of a revision. */
  #evaluate({ user, transaction, hasTtl }: ClientWrite, revision: number) {
    const keys = this.#commits.stateAt(revision, user);
    const comparison = (one: ClientComparison): Comparison => {
      if (one.target !== "value") return one;
      const record = keys.get(toBound(one.range.start));
      const holds = record !== undefined && Buffer.compare(record.value, one.operand) === 0;
      return { ...one, holds, keys: record ? 1 : 0, revision: revision as KvRecord["modRevision"] };
    };
    const logged = toLogged(transaction, { comparison, put: (put) => put, range: () => null });
    const decided = decideTransaction(
      { keys, revision, compactRevision: 0 },
      { ...logged, keysMax: Infinity, bytesMax: Infinity },
    );
    if (typeof decided === "string") throw new Error(`the reference model reports ${decided}`);
    const changes = decided.changes.map((one) => {
      const key = user.namespace + toBound(one.key);
      return one.type === "put"
        ? `${key} ${hasTtl ?? one.lease ?? NO_LEASE} ${toBound(one.value)}`
        : key;
    });
    return { succeeded: decided.succeeded, changes };
  }

  #explains(write: ClientWrite, revision: number, changes: readonly CommittedChange[]): boolean {
    const found = changes.map(({ key, record }) => {
      if (record === undefined) return key;
      const { lease, value } = seenBy(write.user, key, record);
      return `${key} ${write.hasTtl ? lease !== NO_LEASE : lease} ${toBound(value)}`;
    });
    return (
      floorOf(write) < revision && `${found}` === `${this.#evaluate(write, revision - 1).changes}`
    );
  }

  #checkRevision(revision: number, changes: readonly CommittedChange[]): void {
    const tag = writeOfValue(changes.find(({ record }) => record)?.record?.value);
    const author = this.#writes.find((one) =>
      tag === undefined
        ? one.results.some((result) => result.revision === revision && result.count)
        : one.tag === tag,
    );
    // A delete leaves no value, so any unacknowledged one with this effect may be the author.
    const suspects = author
      ? [author]
      : this.#writes.filter((one) => one.results.length === 0 && one.tag.startsWith("delete"));
    const authors = suspects.filter((one) => this.#explains(one, revision, changes));
    const what = (): string =>
      `[${changes.map(({ key }) => key)}] changed at ${revision}: ${suspects.map(describe)}`;
    assertProperty(!(author && this.#revisions.has(author)), PROPERTIES.once, what);
    assertProperty(authors.length > 0, PROPERTIES.linearizable, what);
    const calls = authors.flatMap(({ attempts }) => attempts).filter((one) => one.mayHaveWritten);
    assertProperty(calls.length > 0, PROPERTIES.rejected, what);
    for (const { key } of changes) checkWriteAudited(calls, key);
    if (author === undefined) return;
    this.#revisions.set(author, revision);
    for (const call of calls) call.hasCommitted = author.name.includes("transaction");
  }

  #checkResponses(write: ClientWrite): void {
    const appliedAt = this.#revisions.get(write);
    for (const { revision, succeeded = true, count } of write.results) {
      const expected = this.#evaluate(write, appliedAt === undefined ? revision : revision - 1);
      const { length } = expected.changes;
      const isPlaced =
        appliedAt === undefined
          ? length === 0 && revision >= floorOf(write)
          : revision === appliedAt;
      const isRight = isPlaced && succeeded === expected.succeeded && (count ?? length) === length;
      assertProperty(
        isRight,
        PROPERTIES.linearizable,
        () => `${describe(write)}, applied at ${appliedAt}`,
      );
    }
    for (const { ceiling } of write.attempts.filter(({ code }) => code === "CONDITION_FAILED")) {
      const hasFailed = revisionsBetween(floorOf(write), ceiling).some(
        (at) => !this.#evaluate(write, at).succeeded,
      );
      assertProperty(hasFailed && appliedAt === undefined, PROPERTIES.linearizable, () =>
        describe(write),
      );
    }
  }

  /**
   * Each node may hand out what is left of a quota (docs/security.md). So at some revision during a
   * write, there was room for it and for all that its node has added since.
   */
  #checkQuota({ prefix, keys, bytes = Infinity }: (typeof QUOTAS)[number]): void {
    const usageAt = (revision: number): number => {
      const state = [...this.#commits.stateAt(revision, ADMIN, prefix)];
      // A sealed value has its key, a separator and a tag.
      return keys
        ? state.length
        : state.reduce(
            (sum, [key, { value }]) => sum + 2 * key.length + 1 + value.length + TAG_BYTES,
            0,
          );
    };
    const added = Array.from(this.#revisions, ([write, revision]) => {
      const [call, other] = write.attempts.filter((one) => one.mayHaveWritten);
      // With several attempts, it's unknown which node has accepted the write.
      return {
        write,
        revision,
        source: other ?? call?.node,
        growth: usageAt(revision) - usageAt(revision - 1),
      };
    }).filter(({ growth }) => growth > 0);
    for (const { write, revision, source } of added) {
      const own = added.filter((one) => one.source === source && one.revision <= revision);
      const knownUs = (write.attempts[0]?.startedUs ?? 0) - this.#usageAgeUs;
      const unseen =
        this.#commits.changesOf(prefix).find(({ atUs }) => atUs > knownUs)?.revision ?? revision;
      const hadRoom = revisionsBetween(Math.min(floorOf(write), unseen - 1), revision - 1).some(
        (at) =>
          own.reduce((sum, one) => sum + (one.revision > at ? one.growth : 0), usageAt(at)) <=
          (keys ?? bytes),
      );
      assertProperty(
        hadRoom,
        PROPERTIES.quota,
        () => `${prefix} has ${usageAt(revision)} at ${revision}, after ${describe(write)}`,
      );
    }
  }
}
