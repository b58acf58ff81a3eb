/** The clients' writes of keys. Each is recorded as the transaction that has the same effect. */
import { fromBound, type TransactionPut } from "../../../node/src/kv/index.ts";
import type {
  ClientComparison,
  ClientOperation,
  ClientTransaction,
  TransactionResult,
} from "../../../node/src/service/index.ts";
import type { Calls, Client, Method } from "./calls.test-kit.ts";
import { checkLeaseUse, drawLease, drawTtlMs } from "./leases.test-kit.ts";
import { checkPage, drawKeys, drawPrefix, toKeyRecord } from "./reads.test-kit.ts";
import { CLERK, rangeOf, type User } from "./users.test-kit.ts";
import { valueOfWrite } from "./values.test-kit.ts";
import type { ClientWrite, WriteResult } from "./write-history.test-kit.ts";

type Plan = Pick<ClientWrite, "name" | "tag" | "transaction" | "hasTtl"> & {
  readonly lease?: bigint | undefined;
};

const NONE = { type: "none" } as const;
const ERRORS = ["QUOTA_EXCEEDED", "CONDITION_FAILED", "LEASE_NOT_FOUND", "REVISION_COMPACTED"];
const ATTEMPTS_MAX = 3;

function always(...success: readonly ClientOperation[]): ClientTransaction {
  return { comparisons: [], success, failure: [] };
}

function only(key: string): { readonly start: Uint8Array; readonly end: null } {
  return { start: fromBound(key), end: null };
}

function deletion(range: ClientComparison["range"]): ClientOperation {
  return { type: "delete", range, returnsPrevious: false };
}

export class Writes {
  readonly history: ClientWrite[] = [];
  readonly #calls: Calls;

  constructor(calls: Calls) {
    this.#calls = calls;
  }

  async put(client: Client): Promise<void> {
    const { random } = this.#calls.world;
    const {
      tag,
      lease,
      keys: [key],
      putOf,
    } = this.#draw(client.user, 0.5);
    const put = putOf(key);
    const isCreate = random.chance(0.2);
    const absent = { range: only(key), target: "version", operator: "=", operand: 0 } as const;
    const transaction = { ...always(put), comparisons: isCreate ? [absent] : [] };
    const name = lease === undefined ? "put" : "put with a lease";
    await this.#write(client, { name, tag, lease, transaction }, ({ keys }, context) =>
      keys.write(context, { ...put, condition: isCreate ? { type: "absent" } : NONE }),
    );
  }

  async putWithTtl(client: Client): Promise<void> {
    const {
      tag,
      keys: [key],
      putOf,
    } = this.#draw(client.user, 0);
    const [put, ttlMs] = [putOf(key), drawTtlMs(this.#calls.world.random)];
    const plan = { name: "put with a TTL", tag, hasTtl: true, transaction: always(put) };
    await this.#write(client, plan, ({ keys }, context) =>
      keys.putWithTtl(context, { ...put, condition: NONE }, ttlMs),
    );
  }

  async delete(client: Client): Promise<void> {
    const [key] = drawKeys(this.#calls.world.random, client.user);
    const plan = {
      name: "delete",
      tag: `delete ${client.user.namespace}${key}`,
      transaction: always(deletion(only(key))),
    };
    await this.#write(client, plan, ({ keys }, context) =>
      keys.write(context, { type: "delete", key: fromBound(key), condition: NONE }),
    );
  }

  async deleteRange(client: Client): Promise<void> {
    const { granted, namespace } = client.user;
    const [start, end] = granted
      ? ["a/", "a/2"]
      : this.#calls.world.random.pick([
          ["a/10", "b/1"],
          ["q/00", "q/3"],
        ] as const);
    const range = { start: fromBound(start), end: fromBound(end) };
    const plan = {
      name: "range delete",
      tag: `delete ${namespace}${start}`,
      transaction: always(deletion(range)),
    };
    await this.#write(client, plan, ({ keys }, context) =>
      keys.write(context, { type: "deleteRange", ...range, keysMax: 100, bytesMax: 2 ** 20 }),
    );
  }

  async batch(client: Client): Promise<void> {
    const {
      tag,
      lease,
      keys: [deleted, first, second],
      putOf,
    } = this.#draw(client.user, 0.2);
    const puts = [first, second].map(putOf);
    const operations = [...puts, { type: "delete", key: fromBound(deleted) } as const];
    const transaction = always(...puts, deletion(only(deleted)));
    await this.#write(client, { name: "batch", tag, lease, transaction }, ({ keys }, context) =>
      keys.write(context, { type: "batch", operations }),
    );
  }

  /** Compares a key, writes it and maybe others, and may end with a read. */
  async transact(client: Client): Promise<void> {
    const { random } = this.#calls.world;
    const {
      tag,
      lease,
      keys: [key, second, third],
      putOf,
    } = this.#draw(client.user, 0.25);
    const comparison = this.#drawComparison(client.user, key);
    // Kubernetes' updates have the short shape.
    const shape = random.pick(["short", "short", "long", "long", "read-only"] as const);
    const prefix = shape === "short" ? key : drawPrefix(random, client.user);
    const read = {
      type: "range",
      range: shape === "short" ? only(key) : rangeOf(prefix),
      limit: null,
      keysOnly: false,
    } as const;
    const branches = {
      short: { success: [putOf(key)], failure: [read] },
      long: {
        success: [putOf(key), putOf(second), deletion(only(third)), read],
        failure: random.chance(0.5) ? [putOf(third)] : [read],
      },
      "read-only": { success: [read], failure: [] },
    };
    const transaction = { comparisons: [comparison], ...branches[shape] };
    const name = `${shape} transaction on a ${comparison.target}`;
    const format = async ({ revision, succeeded, results }: TransactionResult) => {
      const last = results.at(-1);
      const records = last?.type === "range" ? last.keys.map(toKeyRecord) : null;
      return { revision, succeeded, ...(records && { page: { prefix, revision, records } }) };
    };
    await this.#write(client, { name, tag, lease, transaction }, ({ transactions }, context) =>
      transactions.run(context, transaction, format),
    );
  }

  #drawComparison(user: User, key: string): ClientComparison {
    const { commits, random } = this.#calls.world;
    const record = commits.stateAt(this.#calls.floor - random.pick([0, 0, 20]), user, key).get(key);
    const common = { range: only(key), operator: "=" } as const;
    return random.chance(0.5)
      ? { ...common, target: "value", operand: record?.value ?? fromBound("") }
      : { ...common, target: "modRevision", operand: record?.modRevision ?? 0 };
  }

  #draw(user: User, leaseChance: number) {
    const { world } = this.#calls;
    const { random } = world;
    const tag = `${user.namespace}${this.#calls.nextId()}`;
    const lease = random.chance(leaseChance) ? drawLease(world, user) : undefined;
    const putOf = (key: string): TransactionPut => ({
      type: "put",
      key: fromBound(key),
      value: valueOfWrite(tag, random.pick([20, 200, 500])),
      returnsPrevious: false,
      ...(lease !== undefined && { lease }),
    });
    return { tag, lease, keys: drawKeys(random, user), putOf };
  }

  /** Sends a write. With an idempotency key, it's sent again, also before an attempt has ended. */
  async #write(
    first: Client,
    { lease, ...plan }: Plan,
    method: Method<WriteResult>,
  ): Promise<void> {
    const calls = this.#calls;
    const { random, coverage, sleep } = calls.world;
    const { user } = first;
    const writes = plan.transaction.success.some(({ type }) => type !== "range");
    // Each user counts for itself, so different users have the same idempotency keys.
    const key = `${this.history.filter((one) => one.user === user).length}`;
    const idempotency = writes &&
      random.chance(0.35) && { key, parameters: "[]", body: fromBound(plan.tag) };
    const write: ClientWrite = { ...plan, user, attempts: [], results: [] };
    this.history.push(write);
    const errors = user === CLERK && lease !== undefined ? [...ERRORS, "FORBIDDEN"] : ERRORS;
    const options = { ...plan, access: writes ? "write" : "read", errors } as const;
    const attempt = async (client: Client): Promise<void> => {
      const { call, ended } = calls.start(client, options, (service, context, own) =>
        method(service, idempotency ? { ...context, idempotency } : context, own),
      );
      write.attempts.push(call);
      const result = await ended;
      if (lease !== undefined && writes && result?.succeeded !== false)
        checkLeaseUse(calls.world, call, {
          lease,
          first: idempotency ? write.attempts[0] : undefined,
        });
      if (result === null) return;
      if (write.results.push(result) > 1) coverage.count("completed repeated write");
      if (result.page !== undefined) checkPage(calls, call, result.page);
      calls.saw(result.revision);
    };
    const attempts = [attempt(first)];
    while (idempotency && attempts.length < ATTEMPTS_MAX) {
      await Promise.race([attempts.at(-1), sleep(random.exponential(200))]);
      if (write.results.length > 0 && random.chance(0.6)) break;
      attempts.push(attempt(calls.connect(user)));
    }
    await Promise.all(attempts);
  }
}
