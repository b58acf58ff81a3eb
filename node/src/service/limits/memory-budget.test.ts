import assert from "node:assert/strict";
import { test } from "node:test";
import { seededRandom } from "../../../../tests/seeded-random.test-kit.ts";
import {
  ACCOUNTS_MAX,
  LIGHT_CLIENTS,
  MemoryBudget,
  type MemoryClient,
  type MemoryUsage,
  SMALL_REQUEST_BYTES,
} from "./memory-budget.ts";

const MIB = 2 ** 20;
const BUDGET_BYTES = 64 * MIB;
const KINDS = {
  upload: "uploads",
  response: "responses",
  stream: "streams",
  watch: "watches",
  transaction: "transactions",
  anonymous_upload: "uploads",
  anonymous_response: "responses",
  anonymous_stream: "streams",
} as const;
type Kind = keyof typeof KINDS;
const kinds = Object.keys(KINDS) as Kind[];

function makeBudget(): MemoryBudget {
  return new MemoryBudget({ memoryBudgetBytes: BUDGET_BYTES, pageBytesMax: MIB });
}

function clientOf(subject: string): MemoryClient {
  return { issuer: "issuer", subject };
}

function usageOf(budget: MemoryBudget, kind: string): MemoryUsage {
  return budget.usage().find((usage) => usage.kind === kind) ?? assert.fail(kind);
}

/** Reserves memory until the budget rejects a reservation. Returns the bytes reserved. */
function fill(budget: MemoryBudget, kind: Kind, { subject = "a", stepBytes = 1024 } = {}): number {
  const client = kind.startsWith("anonymous") ? null : clientOf(subject);
  let bytes = 0;
  while (budget[KINDS[kind]].tryReserve(client, stepBytes)) bytes += stepBytes;
  return bytes;
}

interface Request {
  readonly kind: Kind;
  readonly client: MemoryClient;
  bytes: number;
}

/** Makes random calls, and checks the budget's guarantees against a list of requests. */
class RandomRun {
  readonly seen = { rejected: 0, kindGuarantee: 0, clientGuarantee: 0, alone: 0 };
  readonly budget = makeBudget();
  readonly #random: () => number;
  readonly #clients: readonly MemoryClient[];
  readonly #requests: Request[] = [];
  /** The size of the largest request that the test makes. */
  readonly #bytesMax: number;

  constructor(seed: number, bytesMax: number) {
    this.#random = seededRandom(seed);
    this.#bytesMax = bytesMax;
    this.#clients = Array.from({ length: 1 + (seed % 12) }, (_, n) => clientOf(`client-${n}`));
  }

  step(releaseChance: number): void {
    const existing = this.#requests.length > 0 ? this.#pick(this.#requests) : null;
    if (existing !== null && this.#random() < releaseChance) this.#release(existing);
    else if (existing !== null && this.#random() < 0.1) this.#reserve(existing);
    else {
      const kind = this.#pick(kinds);
      // Skew the choice, so that the first clients are much busier than the last ones.
      const client = this.#clients[Math.floor(this.#random() ** 4 * this.#clients.length)] ?? null;
      this.#reserve({ kind, client: kind.startsWith("anonymous") ? null : client, bytes: 0 });
    }
    for (const { kind, bytes } of this.budget.usage()) assert.equal(bytes, this.#bytesOf(kind));
  }

  releaseAll(): void {
    for (const request of [...this.#requests]) this.#release(request);
  }

  #pick<T>(items: readonly T[]): T {
    return items[Math.floor(this.#random() * items.length)] as T;
  }

  #bytesOf(kind: string, client?: MemoryClient): number {
    return this.#requests
      .filter((one) => one.kind === kind && (client === undefined || one.client === client))
      .reduce((sum, { bytes }) => sum + bytes, 0);
  }

  #release(request: Request): void {
    this.budget[KINDS[request.kind]].release(request.client, request.bytes);
    this.#requests.splice(this.#requests.indexOf(request), 1);
  }

  #reserve(request: Request): void {
    const { kind, client } = request;
    const bytes = Math.ceil(this.#random() ** 2 * this.#bytesMax);
    const promise = this.#promiseFor(request, bytes);
    if (promise !== null) this.seen[promise] += 1;
    if (!this.budget[KINDS[kind]].tryReserve(client, bytes, request.bytes)) {
      assert.equal(promise, null, `${bytes} bytes of ${kind} were rejected`);
      this.seen.rejected += 1;
      return;
    }
    if (request.bytes === 0) this.#requests.push(request);
    request.bytes += bytes;
    if (promise === "alone" || promise === "clientGuarantee") return;
    const usage = usageOf(this.budget, kind);
    assert.ok(usage.bytes <= usage.bytesMax, `${kind} exceeds its maximum`);
    if (usage.bytes <= usage.guaranteedBytes) return;
    const claims = this.budget.usage().map((one) => Math.max(one.bytes, one.guaranteedBytes));
    assert.ok(claims.reduce((a, b) => a + b) <= BUDGET_BYTES, `${kind} took guaranteed memory`);
  }

  /** Returns the name of the rule that obliges the budget to grant a reservation, or null. */
  #promiseFor({ kind, client, bytes: heldBytes }: Request, bytes: number) {
    const { guaranteedBytes } = usageOf(this.budget, kind);
    const usedBytes = this.#bytesOf(kind);
    if (usedBytes === heldBytes) return "alone";
    if (client === null) return usedBytes + bytes <= guaranteedBytes ? "kindGuarantee" : null;
    const shareBytes = guaranteedBytes / 2 / LIGHT_CLIENTS;
    const lightBytes = this.#clients
      .map((one) => this.#bytesOf(kind, one))
      .reduce((sum, own) => sum + (own <= shareBytes ? own : 0), 0);
    const isLight = this.#bytesOf(kind, client) + bytes <= shareBytes;
    if (isLight && lightBytes + bytes <= guaranteedBytes / 2) return "clientGuarantee";
    // The budget must grant memory while at most a third of this kind's guaranteed share is used.
    return usedBytes + bytes <= guaranteedBytes / 3 ? "kindGuarantee" : null;
  }
}

for (const bytesMax of [MIB, 40 * MIB]) {
  test(`the memory budget keeps its guaranteed shares and limits under random reservations of up to ${bytesMax / MIB} MiB`, () => {
    const seen = new Map<string, number>();
    const capacities = kinds.map((kind) => fill(makeBudget(), kind, { stepBytes: 16_384 }));
    for (let seed = 1; seed <= 24; seed += 1) {
      const run = new RandomRun(seed, bytesMax);
      for (let step = 0; step < 1_500; step += 1) run.step(step % 750 < 600 ? 0.1 : 0.8);
      run.releaseAll();
      const at = seed % kinds.length;
      const capacity = fill(run.budget, kinds[at] as Kind, { stepBytes: 16_384 });
      assert.equal(capacity, capacities[at], `seed ${seed} leaked memory`);
      for (const [name, n] of Object.entries(run.seen)) seen.set(name, (seen.get(name) ?? 0) + n);
    }
    for (const [name, count] of seen) assert.ok(count > 20, `only ${count} cases of ${name}`);
  });
}

test("many clients that exhaust every kind of memory, in any order, stay within the budget", () => {
  for (const first of kinds) {
    const budget = makeBudget();
    for (const kind of [first, ...kinds]) {
      for (let n = 0; n < 20; n += 1) fill(budget, kind, { subject: `client-${n}` });
    }
    const usage = budget.usage().filter(({ kind }) => kind !== "page");
    const bytes = usage.reduce((sum, one) => sum + one.bytes, usageOf(budget, "page").bytesMax);
    assert.equal(bytes, BUDGET_BYTES);
    assert.equal(usageOf(budget, first).bytes, usageOf(budget, first).bytesMax);
    for (const one of usage) assert.ok(one.bytes >= one.guaranteedBytes, one.kind);
  }
});

test("a client's large uploads leave memory for its small ones and for other clients", () => {
  const budget = makeBudget();
  const large = fill(budget, "upload", { stepBytes: SMALL_REQUEST_BYTES + 1 });
  const small = fill(budget, "upload", { stepBytes: SMALL_REQUEST_BYTES });
  // Of the 20 MiB, 4 MiB are set aside for clients that use little memory.
  const shares = [large, large + small].map((bytes) => (bytes / (16 * MIB)).toFixed(1));
  assert.deepEqual(shares, ["0.7", "0.8"]);
  assert.throws(() => budget.uploads.reserve(clientOf("a"), MIB), { code: "OVERLOADED" });
  budget.uploads.reserve({ issuer: "another", subject: "a" }, 2 * MIB);
});

test("pages of range reads get a quarter of the memory budget, and one page always fits", async () => {
  for (const [pageBytesMax, slots] of [
    [MIB, 4],
    [100 * MIB, 1],
  ] as const) {
    const budget = new MemoryBudget({ memoryBudgetBytes: BUDGET_BYTES, pageBytesMax });
    for (const kind of kinds) fill(budget, kind);
    const built = Array.from({ length: 8 }, (_, at) =>
      budget.pages.run({ identity: clientOf(`reader-${at}`), deadline: null }, async () => 0),
    );
    assert.equal(usageOf(budget, "page").bytes, slots * 4 * pageBytesMax);
    await Promise.all(built);
  }
});

test("the memory accounts of idle clients are deleted, and those in use are kept", () => {
  const budget = makeBudget();
  const bytes = fill(budget, "upload");
  for (let n = 0; n < 3 * ACCOUNTS_MAX; n += 1) {
    budget.uploads.reserve(clientOf(`client-${n}`), 1);
    budget.uploads.release(clientOf(`client-${n}`), 1);
  }
  assert.ok(budget.accountCount <= ACCOUNTS_MAX);
  assert.equal(fill(budget, "upload"), 0);
  budget.uploads.release(clientOf("a"), bytes);
  assert.equal(fill(budget, "upload"), bytes);
});

test("namespaces with the same subject neither share an account nor see each other's use", () => {
  const { uploads } = makeBudget();
  const red = { issuer: "issuer", subject: "a", namespace: "red/" };
  const others = [{ ...red, namespace: "blue/" }, clientOf("a")];
  while (uploads.tryReserve(red, 1024));
  for (const client of others) assert.ok(uploads.tryReserve(client, 1024));
  assert.match(uploads.exhausted(others[0] ?? null).message, /this client holds 1024 bytes \(/);
});
