/**
 * One round of clients on a sharded store, and its check. Each key prefix has its own workload and
 * must be linearizable. A list over all prefixes counts as a read in each of their histories, and
 * a watch over all must report exactly the changes between the round's first and last list.
 */
import assert from "node:assert/strict";
import type { KVStoreClient } from "@kvcluster/client";
import type { Random } from "../../simulation/random.test-kit.ts";
import { pause } from "../harness/polling.test-kit.ts";
import { LockContest, type TakeLock } from "../linearizability/lock-contest.test-kit.ts";
import type { Operation } from "../linearizability/operation.test-kit.ts";
import type { Performer } from "../linearizability/plain-client.test-kit.ts";
import { ProductClient } from "../linearizability/product-client.test-kit.ts";
import { checkWorkload } from "../linearizability/read-back.test-kit.ts";
import { TransactionClient } from "../linearizability/transaction-client.test-kit.ts";
import { Watcher } from "../linearizability/watcher.test-kit.ts";
import { PREFIX, readState, Workload } from "../linearizability/workload.test-kit.ts";

/** The size of each prefix's values. Large ones are stored apart from their records. */
const VALUE_BYTES = { [`${PREFIX}a/`]: 256, [`${PREFIX}b/`]: 256, [`${PREFIX}c/`]: 6_000 };
export const PREFIXES: readonly string[] = Object.keys(VALUE_BYTES);
/** The clients' pauses, which limit a round's memory and leave CPU time for nine nodes. */
const PAUSE_MS = { workload: 80, list: 400 } as const;
const LIST = { type: "list", prefix: PREFIX, at: null } as const;

export interface RoundClients {
  /** Clients that never retry, one for each node, grouped by shard. */
  readonly plain: readonly (readonly Performer[])[];
  /** A library client that is connected to all nodes. */
  readonly product: KVStoreClient;
  readonly watching: readonly KVStoreClient[];
  readonly locking: readonly TakeLock[];
}

/** How many operations, lists, watch events and locks a round has checked. */
export type Counts = Record<"operations" | "lists" | "events" | "locks", number>;

export class Round implements AsyncDisposable {
  /** The store's revision at the start of this test round, from its first list of keys. */
  baseRevision = 0;
  readonly #clients: RoundClients;
  readonly #random: Random;
  readonly #workloads: Workload[] = [];
  readonly #lists: Operation[] = [];
  readonly #contest: LockContest;
  #watchers: readonly Watcher[] = [];
  #listing: Promise<void> = Promise.resolve();
  #isStopping = false;

  constructor(clients: RoundClients, random: Random) {
    this.#clients = clients;
    this.#random = random;
    this.#contest = new LockContest(clients.locking);
  }

  get written(): number {
    return this.#workloads.reduce((sum, { written }) => sum + written, 0);
  }

  async start(): Promise<void> {
    const { plain, product, watching } = this.#clients;
    const { state } = await readState(new ProductClient(product), PREFIX);
    this.baseRevision = state.revision;
    this.#watchers = watching.map((client) => new Watcher(client, state.revision + 1));
    for (const [prefix, valueBytes] of Object.entries(VALUE_BYTES)) {
      const random = this.#random.fork(prefix);
      const atEachShard = () => plain.map((nodes) => random.pick(nodes));
      const writers = [
        new ProductClient(product),
        new TransactionClient(product),
        ...atEachShard(),
      ];
      const options = { random, prefix, valueBytes, pauseMs: PAUSE_MS.workload };
      const workload = await Workload.start({ writers, readers: atEachShard() }, options);
      this.#workloads.push(workload);
      const records = state.records.filter(({ key }) => key.startsWith(prefix));
      assert.deepEqual(workload.base.records, records);
    }
    this.#listing = this.#keepListing();
    // Avoids an unhandled rejection. The error is thrown when the round is checked.
    this.#listing.catch(() => undefined);
  }

  /**
   * Checks the round. Call it after the faults have ended.
   * @param unresolved by prefix, the writes that may still take effect. Updated in place.
   */
  async check(unresolved: Map<string, readonly Operation[]>): Promise<Counts> {
    await Promise.all(this.#workloads.map((workload) => workload.progresses(10)));
    // Stop the requests before checking the locks, so that overload can't look like a stuck lock.
    await this.#stopRequests();
    assert.deepEqual(await this.#contest.end(), []);
    await this.#listing;
    const { product } = this.#clients;
    this.#lists.push((await readState(new ProductClient(product), PREFIX)).operation);
    const histories = await Promise.all(
      this.#workloads.map((workload) => this.#checkPrefix(workload, unresolved)),
    );
    const account = histories
      .flatMap(({ revisions }) => revisions.filter(({ changes }) => changes.length > 0))
      .sort((one, other) => one.revision - other.revision);
    for (const watcher of this.#watchers) assert.deepEqual(await watcher.compare(account), []);
    const operations = histories.flatMap((history) => history.operations);
    return {
      operations: operations.filter(({ outcome }) => outcome.type === "ok").length,
      lists: this.#lists.length,
      events: account.length * this.#watchers.length,
      locks: this.#contest.taken,
    };
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#stopRequests();
    await Promise.all([this.#contest, ...this.#watchers].map((one) => one.stop()));
  }

  async #checkPrefix(workload: Workload, unresolved: Map<string, readonly Operation[]>) {
    const { plain, product } = this.#clients;
    const { prefix } = workload.options;
    const lists = this.#lists.map((list) => partOf(list, prefix));
    const { history, violations, resolved } = await checkWorkload(workload, {
      nodes: plain.flat(),
      others: product,
      operations: [...(unresolved.get(prefix) ?? []), ...lists],
    });
    assert.deepEqual(violations.slice(0, 5), []);
    const unknown = workload.operations.filter(({ outcome }) => outcome.type === "unknown");
    unresolved.set(
      prefix,
      unknown.filter((one) => !resolved.has(one)),
    );
    return history;
  }

  async #stopRequests(): Promise<void> {
    this.#isStopping = true;
    await Promise.all(this.#workloads.map((workload) => workload.stop()));
  }

  async #keepListing(): Promise<void> {
    const nodes = this.#clients.plain.flat();
    while (!this.#isStopping) {
      const calledAt = performance.now();
      const outcome = await this.#random.pick(nodes).perform(LIST, { timeoutMs: 5_000 });
      const list = { client: -1, request: LIST, calledAt, returnedAt: performance.now(), outcome };
      if (outcome.type === "ok") this.#lists.push(list);
      await pause(PAUSE_MS.list);
    }
  }
}

/** Converts a recorded list of all keys into a list of one prefix, to check it separately. */
function partOf(list: Operation, prefix: string): Operation {
  const { outcome } = list;
  assert.ok(outcome.type === "ok" && outcome.response.type === "page");
  const records = outcome.response.records.filter(({ key }) => key.startsWith(prefix));
  const response = { ...outcome.response, records };
  return { ...list, request: { ...LIST, prefix }, outcome: { type: "ok", response } };
}
