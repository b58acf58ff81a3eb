/** The clients' lease calls and their checks. Both namespaces choose the same IDs. */
import { NO_LEASE, toBound } from "../../../node/src/kv/index.ts";
import { assertProperty } from "../checks/violation.test-kit.ts";
import type { Random } from "../random.test-kit.ts";
import { checkWriteAudited } from "./audit.test-kit.ts";
import type { Call, Calls, Client } from "./calls.test-kit.ts";
import type { LeaseLife } from "./commits.test-kit.ts";
import { checkReceived, revisionsBetween } from "./reads.test-kit.ts";
import { PROPERTIES } from "./scenario.test-kit.ts";
import { ADMIN, CLERK, type User } from "./users.test-kit.ts";
import type { World } from "./world.test-kit.ts";

const CHOSEN_IDS = [1n, 2n, 3n];

export function drawTtlMs(random: Random): number {
  return random.pick([500, 1500, 600_000]);
}

/** Draws one of the user's own IDs, or the stored ID of a lease in the other namespace. */
export function drawLease({ random, commits }: World, user: User): bigint {
  const alive = commits.leases.filter((one) => one.endedUs === Infinity);
  const foreign = alive.filter((one) => !isVisible(one, user));
  const own = CHOSEN_IDS.filter((id) => alive.some((one) => one.id === user.swapLease(id)));
  if (own.length > 0 && random.chance(0.7)) return random.pick(own);
  return foreign.length > 0 && random.chance(0.4)
    ? random.pick(foreign).id
    : random.pick(CHOSEN_IDS);
}

function isVisible({ creator }: LeaseLife, user: User): boolean {
  return creator.user.namespace === user.namespace;
}

function errorsOf({ user }: Client): readonly string[] {
  return user === CLERK ? ["LEASE_NOT_FOUND", "FORBIDDEN"] : ["LEASE_NOT_FOUND"];
}

interface LeaseUse {
  readonly lease: bigint;
  /** The first attempt of a request with an idempotency key. All attempts share one result. */
  readonly first?: Call | undefined;
}

/** Returns the keys that had a lease at some revision during a call, and those that always had. */
function keysDuring({ commits }: World, call: Call, { lease, first = call }: LeaseUse) {
  const lists = revisionsBetween(first.floor, call.ceiling).map((revision) =>
    [...commits.stateAt(revision, call.user)].flatMap(([key, record]) =>
      record.lease === lease ? key : [],
    ),
  );
  const ever = [...new Set(lists.flat())];
  return { ever, always: ever.filter((key) => lists.every((keys) => keys.includes(key))) };
}

/** Checks that a call has found a lease if and only if it existed, and that its user may use it. */
export function checkLeaseUse(world: World, call: Call, use: LeaseUse): void {
  const { user, code, endedUs, options } = call;
  const { startedUs } = use.first ?? call;
  const lives = world.commits.livesOf(user.swapLease(use.lease), { startedUs, endedUs });
  const own = lives.filter((one) => isVisible(one, user));
  const what = (): string => `lease ${use.lease} in ${call}`;
  // FORBIDDEN is stored as LEASE_NOT_FOUND under an idempotency key.
  if (code === "LEASE_NOT_FOUND" && !(user === CLERK && use.first)) {
    // A leader reports a lease as missing before its expiry is committed.
    const isAlive = (one: LeaseLife) =>
      one.grantedUs < startedUs &&
      endedUs < Math.min(one.endedUs, one.creator.startedUs + one.ttlMs * 1000);
    assertProperty(!own.some(isAlive), PROPERTIES.linearizable, what);
  }
  if (code !== "OK") return;
  assertProperty(lives.length > 0, PROPERTIES.linearizable, what);
  assertProperty(own.length > 0, PROPERTIES.isolation, what);
  if (user.granted === "" || options.access !== "write") return;
  world.atEnd(() => {
    const isAllowed = keysDuring(world, call, use).always.every((key) =>
      key.startsWith(user.granted),
    );
    assertProperty(isAllowed, PROPERTIES.leaseRights, what);
  });
}

/** Checks that a lease doesn't expire within the time that a call has promised. */
function checkPromise(
  { commits, atEnd }: World,
  call: Call,
  [lease, forMs]: readonly [bigint, number],
): void {
  atEnd(() => {
    const lives = commits.livesOf(call.user.swapLease(lease), call);
    const isKept = lives.some(
      (one) => !one.hasExpired || one.endedUs >= call.startedUs + forMs * 1000,
    );
    assertProperty(
      isKept,
      PROPERTIES.leaseLasts,
      () =>
        `${call} promised ${forMs} ms, and lease ${lease} ended at ${lives.map((one) => one.endedUs / 1000)}`,
    );
  });
}

/** Grants a lease, by default with a chosen ID. Returns its ID, or null after an error. */
export async function grant(
  calls: Calls,
  client: Client,
  generated?: { readonly ttlMs: number },
): Promise<bigint | null> {
  const { random } = calls.world;
  const [id, ttlMs] = generated
    ? [null, generated.ttlMs]
    : [random.pick(CHOSEN_IDS), drawTtlMs(random)];
  const options = { name: "grant", access: "write", errors: ["LEASE_EXISTS"] } as const;
  const { call, result } = await calls.send(client, options, ({ leases }, context) =>
    leases.grant(context, id, ttlMs),
  );
  if (result !== null) checkPromise(calls.world, call, [result, ttlMs]);
  if (call.code === "LEASE_EXISTS") {
    const lives = calls.world.commits.livesOf(client.user.swapLease(id ?? NO_LEASE), call);
    assertProperty(lives.length > 0, PROPERTIES.isolation, () => `lease ${id} in ${call}`);
  }
  return result;
}

/** Renews a lease, alone or as etcd's stream does. */
export async function renew(
  calls: Calls,
  client: Client,
  lease: bigint = drawLease(calls.world, client.user),
): Promise<void> {
  const isBatch = calls.world.random.chance(0.5);
  const options = {
    name: isBatch ? "renewal batch" : "renewal",
    access: "write",
    errors: errorsOf(client),
  } as const;
  const { call, result } = await calls.send(client, options, async ({ leases }, context) =>
    isBatch
      ? (await leases.renewAll(context, [lease])).remainingMs[0]
      : leases.renew(context, lease),
  );
  // A batch reports 0 for both a missing and a forbidden lease.
  if (result !== 0) checkLeaseUse(calls.world, call, { lease });
  if (result) checkPromise(calls.world, call, [lease, result]);
}

export async function revoke(
  calls: Calls,
  client: Client,
  lease: bigint = drawLease(calls.world, client.user),
): Promise<void> {
  const { commits, atEnd } = calls.world;
  const { user } = client;
  const id = user.swapLease(lease);
  const isOwn = !commits.leases.some((one) => one.id === id && !isVisible(one, user));
  const options = {
    name: "revoke",
    access: "write",
    errors: errorsOf(client),
    ...(isOwn && { tag: `revoke ${id}` }),
  } as const;
  const { call, result } = await calls.send(client, options, ({ leases }, context) =>
    leases.revoke(context, lease),
  );
  checkLeaseUse(calls.world, call, { lease });
  if (result === null) return;
  calls.saw(result.revision);
  const ended = commits
    .livesOf(id, call)
    .filter((one) => one.endedUs < Infinity && !one.hasExpired);
  assertProperty(ended.length > 0, PROPERTIES.linearizable, () => `${call} left lease ${lease}`);
  if (result.deleted === 0) return;
  atEnd(() => {
    const before = [...commits.stateAt(result.revision - 1, user)];
    const isAllowed = before.every(
      ([key, record]) => record.lease !== lease || key.startsWith(user.granted),
    );
    assertProperty(isAllowed, PROPERTIES.leaseRights, () => `${call} deleted others' keys`);
  });
}

export async function getLease(
  calls: Calls,
  client: Client,
  lease: bigint = drawLease(calls.world, client.user),
): Promise<void> {
  const { world } = calls;
  const options = { name: "lease get", access: "token", errors: ["LEASE_NOT_FOUND"] } as const;
  const { call, result } = await calls.send(client, options, ({ leases }, context) =>
    leases.get(context, lease, { withKeys: true }),
  );
  checkLeaseUse(world, call, { lease });
  if (result === null) return;
  const keys = result.keys.map(toBound);
  for (const key of keys) checkReceived(call, key);
  world.coverage.count("keys listed by leases", keys.length);
  world.atEnd(() => {
    const { ever, always } = keysDuring(world, call, { lease });
    const isComplete = always.every(
      (key) => keys.includes(key) || !key.startsWith(client.user.granted),
    );
    assertProperty(
      isComplete && keys.every((key) => ever.includes(key)),
      PROPERTIES.linearizable,
      () => `${call} lists [${keys}] for lease ${lease}, not between [${always}] and [${ever}]`,
    );
  });
}

export async function listLeases(calls: Calls, client: Client): Promise<void> {
  const { call, result } = await calls.send(
    client,
    { name: "lease list", access: "token" },
    ({ leases }, context) => leases.list(context, 1n, 100),
  );
  for (const { id } of result ?? []) checkLeaseUse(calls.world, call, { lease: id });
}

/** Checks that calls explain each grant and revocation, and that no key has outlived its lease. */
export function checkLeases({ commits }: World): void {
  for (const { id, creator, endedUs, hasExpired } of commits.leases) {
    checkWriteAudited([creator], id);
    // A put with a TTL may fail after its grant, and revokes that lease itself.
    if (creator.options.name !== "grant") continue;
    assertProperty(creator.mayHaveWritten, PROPERTIES.rejected, () => `${creator}`);
    if (hasExpired || endedUs === Infinity) continue;
    const revocations = commits
      .sendersOf(`revoke ${id}`)
      .filter(
        (one) =>
          one.mayHaveWritten &&
          one.startedUs <= endedUs &&
          (one.code !== "OK" || endedUs <= one.endedUs),
      );
    assertProperty(
      revocations.length > 0,
      PROPERTIES.rejected,
      () => `lease ${id} was revoked at ${endedUs / 1000} ms`,
    );
    checkWriteAudited(revocations, id);
  }
  for (const [key, { lease }] of commits.stateAt(Infinity, ADMIN)) {
    const isAlive = commits.leases.some(({ id, endedUs }) => id === lease && endedUs === Infinity);
    assertProperty(
      lease === NO_LEASE || isAlive,
      PROPERTIES.linearizable,
      () => `${key} has outlived lease ${lease}`,
    );
  }
}
