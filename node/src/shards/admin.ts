/** Makes an administrator's changes to the shard map. Any node can make them. */

import { SHARD_RETAIN_MS_DEFAULT } from "@kvcluster/protocol";
import {
  fromBound,
  hasKeys,
  type Interval,
  isSameKey,
  overlaps,
  prefixInterval,
  SHARDS_MAX,
  type ShardEntry,
  type ShardMap,
  toBound,
} from "../kv/index.ts";
import { announcementOf, type Deadline, ReplicaError, sleep, tolerate } from "../replica/index.ts";
import { hasSpaceFor, RANGES_MAX } from "./balancing/balancer.ts";
import { BOUND_LENGTH_MAX } from "./balancing/census.ts";
import { sizeIn, survey } from "./balancing/survey.ts";
import type { ShardsOptions } from "./ports.ts";
import { catchUp, readPlan } from "./recovery.ts";
import { stateOf, type Topology } from "./routing/topology.ts";
import { ShardClient } from "./rpc/shard-client.ts";
import { TICK_MS } from "./tasks.ts";

type Address = Omit<ShardEntry, "phase">;

/** The wanted state of sharding. What is omitted stays as it is. */
export interface ShardingSpec {
  /** The addresses of shards 1 and up. An existing shard that is omitted has its keys moved off. */
  readonly shards?: readonly Address[] | undefined;
  readonly prefixes?: readonly string[] | undefined;
  readonly balances?: boolean | undefined;
  readonly retainMs?: number | undefined;
  readonly clearLosses?: boolean | undefined;
}

/** The longest pause between attempts to recover lost shards, so concurrent ones can finish. */
const RECOVERY_RETRY_MS = 250;

export const CANCELED_BY_ADMIN = "an administrator canceled it";

function invalid(detail: string): ReplicaError {
  return new ReplicaError("SHARDING_INVALID", detail);
}

function conflict(detail: string): ReplicaError {
  return new ReplicaError("SHARDING_CONFLICT", detail);
}

function otherKey(shard: number): ReplicaError {
  return conflict(
    `shard ${shard} has another active encryption key: all shards need the same key ring`,
  );
}

function quote(prefix: string): string {
  return JSON.stringify(new TextDecoder().decode(fromBound(prefix)));
}

/**
 * Updates the shard map with a compare-and-swap, and retries if it has changed meanwhile.
 * @param change returns null to leave the map unchanged
 */
export async function updateMap(
  topology: Topology,
  deadline: Deadline,
  change: (map: ShardMap) => Partial<ShardMap> | null | Promise<Partial<ShardMap> | null>,
): Promise<void> {
  while (!deadline.hasPassed) {
    await topology.home.readBarrier(deadline);
    const { map, home } = topology;
    const changed = { ...map, ...(await change(map)) };
    if (JSON.stringify(changed) === JSON.stringify(map)) return;
    const next = { ...changed, version: map.version + 1 };
    const result = await home.step({ type: "configure", shard: 0, map: next }, deadline);
    if (result.type !== "failed") return;
    if (result.code === "DEMOTED") throw conflict("a demoted store can't get further shards");
    if (result.code === "IMPORT_IN_PROGRESS") throw conflict("an import from etcd is unfinished");
  }
  throw new ReplicaError("DEADLINE_EXCEEDED", "the shard map kept changing; nothing was changed");
}

/** Returns the dedicated shards, except for one whose move is being given up. */
export function withoutGoal({ dedicated, goal }: ShardMap): ShardMap["dedicated"] {
  return dedicated.filter(({ shard, prefix }) => shard !== goal?.to || prefix !== goal.start);
}

/** Returns the dedicated shards after a move request. Moving a prefix again releases its shard. */
function dedicate(
  map: ShardMap,
  goal: NonNullable<ShardMap["goal"]>,
  isDedicated: boolean,
): ShardMap["dedicated"] {
  if (isDedicated && (goal.to === 0 || goal.start === ""))
    throw invalid("shard 0 can't be dedicated, and neither can a shard for all keys");
  const others = map.dedicated.filter(({ prefix }) => prefix !== goal.start);
  const taken = others.find(
    ({ shard, prefix }) => shard === goal.to || overlaps(prefixInterval(prefix), goal),
  );
  if (taken !== undefined) {
    const owner = quote(taken.prefix);
    throw conflict(`shard ${taken.shard} is dedicated to ${owner}: move that prefix first`);
  }
  const all = isDedicated ? [...others, { shard: goal.to, prefix: goal.start }] : others;
  return all.toSorted((one, other) => one.shard - other.shard);
}

/**
 * Validates sorted hints.
 * @throws ReplicaError SHARDING_INVALID
 */
export function checkPrefixes(prefixes: readonly string[]): void {
  for (const [at, prefix] of prefixes.entries()) {
    if (prefix.length > BOUND_LENGTH_MAX / 2)
      throw invalid(`a prefix has more than ${BOUND_LENGTH_MAX / 2} bytes`);
    if (prefix === prefixes[at - 1]) throw invalid(`the prefix ${quote(prefix)} is listed twice`);
    if (prefix !== "" && !prefix.endsWith("/"))
      throw invalid(`the prefix ${quote(prefix)} must end with "/"`);
  }
}

/** Every method can throw ReplicaError SHARDING_INVALID, SHARDING_CONFLICT or SHARD_UNAVAILABLE. */
export class ShardAdmin {
  readonly #options: ShardsOptions;
  readonly #topology: Topology;

  constructor(options: ShardsOptions, topology: Topology) {
    this.#options = options;
    this.#topology = topology;
  }

  /** Sets the store's shards and hints. Keys then move in the background. */
  async configure(spec: ShardingSpec, deadline: Deadline): Promise<void> {
    const topology = this.#topology;
    const prefixes = spec.prefixes?.toSorted();
    checkPrefixes(prefixes ?? []);
    const { home } = topology;
    const ids = [home.clusterId, ...(spec.shards ?? []).map(({ clusterId }) => clusterId)];
    if (ids.length > SHARDS_MAX) throw invalid(`a store has at most ${SHARDS_MAX} shards`);
    if (new Set(ids).size < ids.length) throw invalid("two shards have the same cluster ID");
    // A new shard finds its store through the shard map, so create the map first.
    await updateMap(topology, deadline, async (map) => {
      if (map.shards.length > 1) return null;
      await this.#checkMembers(home, deadline);
      return {
        ...(map.version === 0 && { retainMs: SHARD_RETAIN_MS_DEFAULT }),
        shards: [
          { clusterId: home.clusterId, members: home.report?.members ?? [], phase: "active" },
        ],
      };
    });
    await updateMap(topology, deadline, async (map) => {
      const shards = spec.shards === undefined ? map.shards : entriesFor(map, spec.shards);
      checkNames(shards);
      const added = shards.slice(map.shards.length);
      await Promise.all(
        added.map((entry, at) =>
          this.#enlist({ ...entry, number: map.shards.length + at }, deadline),
        ),
      );
      const isLeaving = map.goal !== null && shards[map.goal.to]?.phase === "draining";
      return {
        shards,
        prefixes: prefixes ?? map.prefixes,
        goal: isLeaving ? null : map.goal,
        dedicated: map.dedicated.filter(({ shard }) => shards[shard]?.phase !== "draining"),
        balances: spec.balances ?? map.balances,
        retainMs: spec.retainMs ?? map.retainMs,
        recovery: spec.clearLosses ? null : map.recovery,
      };
    });
  }

  /**
   * Replaces lost shards with the clusters that were salvaged from them (recovery.ts).
   * @param addresses the addresses of all shards, starting with shard 0
   */
  async recover(addresses: readonly Address[], deadline: Deadline): Promise<void> {
    checkNames(addresses);
    if (this.#topology.shards.length === 0)
      throw conflict("this node doesn't know the store: send the request to another shard");
    const { runtime } = this.#options;
    const connections = addresses.map((address, number) => this.#connect(address, number));
    const shards = connections.map(({ shard }) => shard);
    try {
      while (!(await this.#stepRecovery(shards, deadline))) {
        if (deadline.leftMs < 2 * RECOVERY_RETRY_MS)
          throw conflict("the recovery hasn't finished in time: repeat the request");
        await sleep(runtime, runtime.random() * RECOVERY_RETRY_MS);
      }
    } finally {
      for (const { close } of connections) close();
    }
  }

  /** Requests that all keys with a prefix move to a shard. */
  move(prefix: Uint8Array, to: number, deadline: Deadline): Promise<void> {
    return this.#request(prefix, { to, isDedicated: false }, deadline);
  }

  /** Like `move`, and reserves the shard for the prefix. Its other keys move off later. */
  dedicate(prefix: Uint8Array, to: number, deadline: Deadline): Promise<void> {
    return this.#request(prefix, { to, isDedicated: true }, deadline);
  }

  async #request(
    prefix: Uint8Array,
    { to, isDedicated }: { readonly to: number; readonly isDedicated: boolean },
    deadline: Deadline,
  ): Promise<void> {
    if (prefix.length > BOUND_LENGTH_MAX)
      throw invalid(`the prefix has more than ${BOUND_LENGTH_MAX} bytes`);
    const interval = prefixInterval(toBound(prefix));
    await updateMap(this.#topology, deadline, async (map) => {
      const goal = { ...interval, to };
      const dedicated = dedicate(map, goal, isDedicated);
      if (JSON.stringify(goal) === JSON.stringify(map.goal)) return { dedicated };
      checkMove(map, goal);
      await this.#checkTarget(interval, to, deadline);
      return { goal, dedicated };
    });
  }

  /** Cancels the requested and the running move. A move past its commit point still finishes. */
  async cancel(deadline: Deadline): Promise<void> {
    await updateMap(this.#topology, deadline, (map) => {
      const { goal, move } = map;
      if (goal === null && move === null) throw conflict("no move is running");
      const cancelReason = move === null ? "" : CANCELED_BY_ADMIN;
      return { goal: null, cancelReason, dedicated: withoutGoal(map) };
    });
  }

  /**
   * Runs one round of replacing lost shards.
   * @returns whether that is known to be complete
   */
  async #stepRecovery(shards: readonly ShardClient[], deadline: Deadline): Promise<boolean> {
    const plan = await readPlan(shards, deadline);
    if (plan === null) return false;
    const former = this.#topology.shards.filter(
      ({ number, clusterId }) => clusterId !== shards[number]?.clusterId,
    );
    if (plan.replaced.length === 0) return former.length === 0;
    const alive = former.find((one) => plan.replaced.includes(one.number) && one.leader !== null);
    if (alive !== undefined)
      throw conflict(`shard ${alive.number} still has a leader: stop its nodes`);
    for (const shard of shards) if (stateOf(shard).map.version === 0) this.#checkEmpty(shard);
    if (await catchUp(shards, plan, deadline)) return false;
    for (const { start, end } of plan.incomplete) {
      const range = { start: quote(start), end: quote(end) };
      this.#options.log.warn(
        range,
        "no shard has all keys of this range: check it against a backup",
      );
    }
    for (const { shard, step } of plan.steps) {
      if ((await shards[shard]?.step(step, deadline))?.type === "failed") break;
    }
    return false;
  }

  /** Checks the empty cluster that replaces an abandoned shard, as none of its values needs a key. */
  #checkEmpty(shard: ShardClient): void {
    const { number, report } = shard;
    this.#checkVersion(shard);
    const { activeKey } = announcementOf(this.#options, this.#options.driver().status().state);
    if (report && !isSameKey(report.announcement.activeKey, activeKey)) throw otherKey(number);
  }

  /** Checks that a new shard's members can read the commands and keys that they'll be sent. */
  #checkVersion({ links }: ShardClient): void {
    const used = this.#options.driver().status().state.settings.featureVersion;
    for (const { address, report } of links) {
      const offered = report?.announcement.featureVersion ?? used;
      if (offered >= used) continue;
      throw conflict(
        `${address.name} supports feature version ${offered}, the store uses ${used}: upgrade ` +
          "that node first, or raise its replica.featureVersionMax",
      );
    }
  }

  async #checkTarget(interval: Interval, to: number, deadline: Deadline): Promise<void> {
    const topology = this.#topology;
    const shards = topology.membersOf(topology.holders(interval) | (1 << to));
    const down = shards.find(({ isDown }) => isDown);
    if (down !== undefined) throw down.unavailable();
    const surveys = await Promise.all(shards.map((shard) => survey(topology, shard, deadline)));
    const target = surveys.find(({ shard }) => shard === to);
    if (target === undefined || surveys.length === 1) return;
    const bytes = surveys.reduce(
      (sum, one) => sum + (one === target ? 0 : sizeIn(one, interval).bytes),
      0,
    );
    if (!hasSpaceFor(target, bytes)) {
      const why = `${target.freeBytes} bytes are available, and the keys take ${bytes}`;
      throw conflict(
        `shard ${to} has too little disk space: ${why}. Grow its volumes, or pick another shard`,
      );
    }
    if (target.owned.length >= RANGES_MAX) {
      throw conflict(
        `shard ${to} has the maximum of ${RANGES_MAX} ranges: move neighboring prefixes together`,
      );
    }
  }

  /** Checks that all members have sharding enabled, or they'd serve keys that have moved away. */
  async #checkMembers(shard: ShardClient, deadline: Deadline): Promise<void> {
    for (;;) {
      const silent = shard.links.find(({ report }) => report?.shard !== shard.number);
      if (silent === undefined && shard.leader !== null) return;
      if (deadline.leftMs < 2 * TICK_MS || silent?.report) {
        if (silent === undefined) throw shard.unavailable();
        const why = silent.report
          ? `it has ${silent.report.shard}`
          : (silent.problem ?? "no response");
        const needs = `must run in cluster ${shard.clusterId} with sharding.shard=${shard.number}`;
        throw conflict(`${silent.address.name} ${needs} (${why})`);
      }
      await this.#topology.changed.wait();
    }
  }

  /** Assigns a new cluster its shard number and the store it belongs to, before it gets keys. */
  async #enlist(
    entry: ShardEntry & { readonly number: number },
    deadline: Deadline,
  ): Promise<void> {
    const { number, clusterId } = entry;
    const { map, home } = this.#topology;
    const { shard, close } = this.#connect(entry, number);
    try {
      await this.#checkMembers(shard, deadline);
      this.#checkVersion(shard);
      if (!isSameKey(shard.report?.announcement.activeKey ?? null, home.report?.sealingKey ?? null))
        throw otherKey(number);
      await this.#awaitFullBackup(shard, deadline);
      await shard.step({ type: "configure", shard: number, map }, deadline);
      const state = stateOf(shard);
      if (
        state.shard === number &&
        state.map.shards[0]?.clusterId === home.clusterId &&
        !state.owned.some(hasKeys) &&
        // An abandoned shard that has returned may hold the copies of a move.
        state.incoming === null &&
        state.garbage.length === 0
      )
        return;
      throw conflict(
        `cluster ${clusterId} has data of its own or of another store: a new shard must be empty`,
      );
    } finally {
      close();
    }
  }

  /**
   * Waits for a new shard's first full backup, without which the store can't be restored. That
   * takes only a moment because the shard is empty. It doesn't wait if the archive is failing.
   */
  async #awaitFullBackup(shard: ShardClient, deadline: Deadline): Promise<void> {
    if (this.#options.driver().status().state.settings.archive === undefined) return;
    const patience = deadline.within(deadline.leftMs / 2);
    while (!patience.hasPassed) {
      const report = await shard.callLeader("backup", "status", patience).catch(tolerate);
      if (report === null) return;
      const { isEnabled, isRestorable, problems } = JSON.parse(report).status;
      if (!isEnabled || isRestorable || problems.length > 0) return;
      await sleep(this.#options.runtime, TICK_MS);
    }
  }

  /** Opens a temporary connection to a shard's cluster, which needn't be in the shard map. */
  #connect(entry: Address, number: number): { readonly shard: ShardClient; close(): void } {
    const { clusterId } = entry;
    const onState = (): void => undefined;
    const shard = new ShardClient(this.#options, { number, clusterId, local: null, onState });
    const stop = this.#options.runtime.every(TICK_MS, () => shard.tick());
    shard.connect(entry);
    const close = (): void => {
      stop();
      shard.close();
    };
    return { shard, close };
  }
}

function entriesFor(map: ShardMap, addresses: readonly Address[]): readonly ShardEntry[] {
  const wanted = addresses.map(({ clusterId, members }, at): ShardEntry => {
    const known = map.shards[at + 1];
    if (known !== undefined && known.clusterId !== clusterId) {
      throw conflict(
        `shard ${at + 1} is cluster ${known.clusterId}, and another cluster wouldn't have its data`,
      );
    }
    return { clusterId, members, phase: known?.phase === "active" ? "active" : "filling" };
  });
  const draining = map.shards
    .slice(wanted.length + 1)
    .map((one) => ({ ...one, phase: "draining" as const }));
  return [...map.shards.slice(0, 1), ...wanted, ...draining];
}

/** Certificates, logs and `kv members` identify a node by its name alone. */
function checkNames(shards: readonly Address[]): void {
  const names = shards.flatMap(({ members }) => members.map(({ name }) => name));
  const repeated = names.find((name, at) => names.indexOf(name) < at);
  if (repeated !== undefined)
    throw invalid(`two nodes are called ${repeated}: names must differ across all shards`);
}

function checkMove(map: ShardMap, goal: NonNullable<ShardMap["goal"]>): void {
  const phase = map.shards[goal.to]?.phase;
  if (phase === undefined)
    throw invalid(
      `there is no shard ${goal.to}: the highest is ${Math.max(0, map.shards.length - 1)}`,
    );
  if (phase === "draining") throw conflict(`shard ${goal.to} is draining`);
  if (map.goal !== null)
    throw conflict(`${quote(map.goal.start)} is still moving: wait for it, or cancel it`);
}
