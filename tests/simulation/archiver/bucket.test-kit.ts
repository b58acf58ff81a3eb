/**
 * A simulated bucket. Requests take time, fail, or fail and still take effect later, also after
 * their process has crashed. Listings are shuffled, and may keep emptied directories.
 */
import { posix } from "node:path";
import type { EventQueue } from "../../../bench/scale/event-queue.ts";
import type { Listing, ObjectStore } from "../../../node/src/archive/index.ts";
import { MemoryStore } from "../../../node/testing/archive/memory-store.ts";
import type { Coverage } from "../checks/coverage.test-kit.ts";
import type { Random } from "../random.test-kit.ts";
import type { NodeProcess } from "../simulator/process.test-kit.ts";
import type { Scenario } from "../simulator/scenario.test-kit.ts";
import type { Trace } from "../simulator/trace.test-kit.ts";
import type { System } from "../system.test-kit.ts";

/** The parts of a simulation, sharded or not, that the simulated archive uses. */
export interface Surroundings {
  readonly system: System;
  readonly scenario: Scenario;
  readonly queue: EventQueue;
  readonly random: Random;
  readonly coverage: Coverage;
  readonly trace: Trace;
  readonly failed: (error: unknown) => void;
}

export type BucketClient = Pick<NodeProcess, "host" | "isAlive" | "later">;

export const LATE_US_MAX = 1_500_000;

export class Bucket {
  /** The bucket's objects, which checks can read without simulated delays or faults. */
  readonly contents: MemoryStore;
  /** Every path that was ever stored. */
  readonly history: string[] = [];
  /** Objects that were stored although their put failed, so a leader may not know of them. */
  readonly latePuts: Set<string> = new Set();
  isFaulty = false;
  /** When the simulated bucket's last failed or slow request ended. */
  troubledUntilUs: number = Number.NEGATIVE_INFINITY;
  readonly #world: Surroundings;
  readonly #latencyUs: number;
  readonly #failureChance: number;
  readonly #directories: Set<string> | null;
  readonly #untilUs = { outage: 0, slowness: 0, "denied deletes": 0 };

  /**
   * Creates a bucket.
   * @param contents its objects, which other simulated buckets may share
   */
  constructor(world: Surroundings, contents: MemoryStore = new MemoryStore()) {
    const { random } = world;
    this.contents = contents;
    this.#world = world;
    this.#latencyUs = random.pick([500, 3000, 10_000]);
    this.#failureChance = random.pick([0, 0.02, 0.1]);
    this.#directories = random.chance(0.3) ? new Set() : null;
  }

  beginFault(): void {
    const { random, queue, coverage } = this.#world;
    const fault = random.pick(["outage", "slowness", "denied deletes"] as const);
    coverage.count(`fault bucket ${fault}`);
    this.#untilUs[fault] = queue.nowUs + random.exponential(1_500_000);
  }

  beginOutage(forUs: number): void {
    this.#untilUs.outage = this.#world.queue.nowUs + forUs;
  }

  beginSlowness(forUs: number): void {
    this.#untilUs.slowness = this.#world.queue.nowUs + forUs;
  }

  connect(from: BucketClient): ObjectStore {
    return {
      put: (path, bytes) => this.#send(from, ["put", path], () => this.#put(path, bytes)),
      get: (path) => this.#send(from, ["get", path], () => this.contents.get(path)),
      list: (path) => this.#send(from, ["list", path], () => this.#list(path)),
      delete: (path) => this.#send(from, ["delete", path], () => this.contents.delete(path)),
    };
  }

  #put(path: string, bytes: Uint8Array): Promise<void> {
    this.history.push(path);
    this.#directories?.add(posix.dirname(path));
    return this.contents.put(path, bytes);
  }

  async #list(path: string): Promise<Listing> {
    const { random } = this.#world;
    const { objects, directories } = await this.contents.list(path);
    const emptied = [...(this.#directories ?? [])].filter((one) => posix.dirname(one) === path);
    const all = new Set([...directories, ...emptied.map((one) => posix.basename(one))]);
    return { objects: random.shuffle(objects), directories: random.shuffle([...all]) };
  }

  #send<T>(
    from: BucketClient,
    [call, path]: readonly [keyof ObjectStore, string],
    effect: () => Promise<T>,
  ): Promise<T> {
    const { random, queue, coverage, trace, system } = this.#world;
    const { promise, resolve, reject } = Promise.withResolvers<T>();
    if (!from.isAlive) return promise;
    const lasts = (untilUs: number): boolean => this.isFaulty && queue.nowUs < untilUs;
    const delayUs = (): number => {
      const isSlow = lasts(this.#untilUs.slowness);
      const us = random.exponential(isSlow ? 150_000 : this.#latencyUs);
      if (isSlow || isDenied || isLate)
        this.troubledUntilUs = Math.max(this.troubledUntilUs, queue.nowUs + us);
      return us;
    };
    const isDenied =
      lasts(this.#untilUs.outage) || (call === "delete" && lasts(this.#untilUs["denied deletes"]));
    const isLate = this.isFaulty && random.chance(this.#failureChance);
    if (isDenied || isLate) {
      const error = new system.archive.ArchiveError(isDenied ? "AccessDenied" : "ETIMEDOUT", path);
      from.later(delayUs(), () => reject(error));
    }
    if (isDenied) return promise;
    queue.schedule(isLate ? random.integer(0, LATE_US_MAX) : delayUs(), () => {
      const what = `bucket ${call}${isLate ? " after its failure" : ""}`;
      coverage.count(what);
      trace.record({ atUs: queue.nowUs, who: from.host, what, details: [path] });
      if (isLate && call === "put") this.latePuts.add(path);
      const result = effect();
      if (!isLate) from.later(delayUs(), () => resolve(result));
    });
    return promise;
  }
}
