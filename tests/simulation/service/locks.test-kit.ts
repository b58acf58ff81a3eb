/**
 * Clients that compete for a lock. A holder's key must be the oldest of its queue, and must stay
 * until the holder releases it or its lease ends. With the checks of leases, that is mutual
 * exclusion with growing fencing tokens.
 */
import { lockKeySuffix } from "@kvcluster/protocol";
import { fromBound } from "../../../node/src/kv/index.ts";
import { assertProperty } from "../checks/violation.test-kit.ts";
import { checkWriteAudited } from "./audit.test-kit.ts";
import type { Call, Calls, Client } from "./calls.test-kit.ts";
import { grant, renew, revoke } from "./leases.test-kit.ts";
import { PROPERTIES } from "./scenario.test-kit.ts";
import { LOCKS, type User } from "./users.test-kit.ts";

const NAME = `${LOCKS}job`;
const TTL_MS = { short: 700, long: 600_000 };

interface Acquired {
  readonly createRevision: number;
  readonly revision: number;
}

export class Contest {
  readonly #calls: Calls;
  /** The stored keys of failed calls, which only their nodes can remove. */
  readonly #failed = new Map<string, Call>();

  constructor(calls: Calls) {
    this.#calls = calls;
  }

  /** Describes the keys that failed calls have left, unless their node has crashed. */
  abandoned(): readonly string[] {
    const { commits } = this.#calls.world;
    return [...this.#failed]
      .filter(
        ([key, { node }]) => node.nodeProcess.isAlive && commits.versionsOf(key).at(-1)?.record,
      )
      .map(([key, call]) => `${key} of ${call}`);
  }

  /** Tries to take the lock with a new lease, and releases it or dies with it. */
  async compete(client: Client): Promise<void> {
    const calls = this.#calls;
    const { random, commits, atEnd } = calls.world;
    const { user } = client;
    // With a long lease, no expiry hides a key that a failed call has left.
    const isShort = random.chance(0.6);
    const lease = await grant(calls, client, { ttlMs: isShort ? TTL_MS.short : TTL_MS.long });
    if (lease === null) return;
    const key = user.namespace + NAME + lockKeySuffix(lease);
    let attempt = this.#acquire(client, lease);
    const attempts = [attempt.call];
    await attempt.call.closed.promise;
    if (isShort && attempt.call.code !== "OK") {
      // The repeated call races with the first one's cleanup.
      attempt = this.#acquire(calls.connect(user), lease);
      attempts.push(attempt.call);
    }
    atEnd(() => commits.versionsOf(key).length > 0 && checkWriteAudited(attempts, key));
    const acquired = await attempt.ended;
    if (acquired !== null) await this.#hold(attempt.call, lease, acquired);
    else if (attempts.length === 1 && attempt.call.code !== "CRASH") {
      this.#failed.set(key, attempt.call);
      return;
    }
    if (!isShort || random.chance(0.8)) await this.#release(user, lease);
  }

  #acquire(client: Client, lease: bigint) {
    const { random } = this.#calls.world;
    const leavesAfterMs = random.between(0, random.pick([20, 300, 1500]));
    const options = {
      name: "lock",
      access: "write",
      isOpenEnded: true,
      leavesAfterMs,
      errors: ["LEASE_NOT_FOUND", "REVISION_COMPACTED"],
    } as const;
    const contender = {
      name: fromBound(NAME),
      lease,
      value: random.pick([null, fromBound("candidate")]),
    };
    return this.#calls.start(client, options, ({ locks }, context, call) => {
      const first = [context];
      return locks.acquire(() => first.pop() ?? call.context(), contender);
    });
  }

  async #hold(call: Call, lease: bigint, { createRevision, revision }: Acquired): Promise<void> {
    const calls = this.#calls;
    const { random, queue, commits, sleep, atEnd } = calls.world;
    const { user } = call;
    const key = NAME + lockKeySuffix(lease);
    calls.saw(revision);
    await sleep(random.exponential(100));
    if (random.chance(0.5)) await renew(calls, calls.connect(user), lease);
    const releasedUs = queue.nowUs;
    atEnd(() => {
      const waiting = commits.stateAt(revision, user, NAME);
      const oldest = Math.min(...Array.from(waiting.values(), (one) => one.createRevision));
      const isFirst = createRevision === oldest && waiting.get(key)?.createRevision === oldest;
      assertProperty(
        isFirst,
        PROPERTIES.oneHolder,
        () => `${call} got the lock at ${revision} with ${createRevision}, before ${oldest}`,
      );
      const end = commits
        .versionsOf(user.namespace + key)
        .find((one) => one.revision > revision && !one.record);
      const isKept =
        end === undefined || end.atUs >= releasedUs || commits.leaseEnds.has(end.revision);
      assertProperty(
        isKept,
        PROPERTIES.oneHolder,
        () => `the key of ${call} was deleted at ${end?.revision}`,
      );
    });
  }

  /** Deletes the key or revokes the lease, until one of them has worked. */
  async #release(user: User, lease: bigint): Promise<void> {
    const calls = this.#calls;
    const { random, commits, sleep } = calls.world;
    const key = NAME + lockKeySuffix(lease);
    const options = {
      name: "unlock",
      access: "write",
      tag: `delete ${user.namespace}${key}`,
    } as const;
    const write = { type: "delete", key: fromBound(key), condition: { type: "none" } } as const;
    while (commits.stateAt(Infinity, user, key).has(key)) {
      const client = calls.connect(user);
      if (random.chance(0.5)) await revoke(calls, client, lease);
      else await calls.send(client, options, ({ keys }, context) => keys.write(context, write));
      await sleep(50);
    }
  }
}
