/**
 * Sends the same random requests to a real etcd and to three nodes, and compares whole responses,
 * errors and watch events. `make test-long` sends 100,000. `REQUESTS=n` sets another number.
 * It does the same with three shards that keep moving, and in a namespace with a noisy neighbor,
 * and then compares revisions by their order.
 */
import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { mintToken, readSecret } from "@kvcluster/client";
import type { WatchRequest, WatchResponse } from "@kvcluster/protocol/etcd";
import type { TestCall } from "../../../../node/testing/api/grpc/etcd.ts";
import { bytes, rangeOf, watchOf } from "../../../../node/testing/api/grpc/requests.ts";
import { isLong, seed } from "../../../budget.test-kit.ts";
import { Random } from "../../../simulation/random.test-kit.ts";
import { onCluster } from "../../harness/cluster.test-kit.ts";
import { MovingShards } from "../../harness/moving-shards.test-kit.ts";
import type { TestNode } from "../../harness/node.test-kit.ts";
import { eventually } from "../../harness/polling.test-kit.ts";
import { startEtcd } from "../etcd-server.test-kit.ts";
import { GrpcClient, type Methods } from "../grpc-client.test-kit.ts";
import * as differences from "./differences.test-kit.ts";
import { CUTS, Requests } from "./requests.test-kit.ts";
import { RankedRevisions, type Revisions, sameRevisions } from "./revisions.test-kit.ts";

const REQUESTS = Number(process.env["REQUESTS"] || (isLong ? 100_000 : 2000));
const SHARDED_REQUESTS = Number(process.env["REQUESTS"] || (isLong ? 100_000 : 400));
/** The number of requests per round. Each round has its own watches and ends in a compaction. */
const STEPS_PER_ROUND = 200;
const TTL = 100_000n;
/** Header fields that differ between any two clusters, so only their presence is compared. */
const IDENTIFIERS = new Set(["clusterId", "memberId", "raftTerm"]);

function toJson(message: unknown): string {
  return JSON.stringify(message, function (this: Record<string, unknown>, name, converted) {
    const value = this[name];
    if (typeof value === "bigint") return IDENTIFIERS.has(name) ? value !== 0n : String(value);
    if (!(value instanceof Uint8Array)) return converted;
    const text = Buffer.from(value).toString("latin1");
    return text.replace(/(.)\1{20,}/g, (run) => `${run[0]}×${run.length}`);
  });
}

function assertSame(ours: unknown, etcds: unknown, request: unknown): void {
  const [actual, expected] = [toJson(ours), toJson(etcds)];
  if (actual === expected) return;
  assert.fail(
    `seed ${seed}\nrequest:   ${toJson(request)}\nKVCluster: ${actual}\netcd:      ${expected}`,
  );
}

/** One watch stream. The two stores may batch events differently, so it lists them by watch. */
class Watcher {
  readonly byWatch: Record<string, unknown[]> = {};
  readonly #call: TestCall<WatchRequest, WatchResponse>;
  #created = Promise.withResolvers<WatchResponse>();
  #hasProgressed = false;
  readonly #canceled = new Set<bigint>();

  constructor(client: GrpcClient) {
    this.#call = client.open("Watch");
    this.#read().catch((error) => this.#created.reject(error));
  }

  create(request: WatchRequest): Promise<WatchResponse> {
    this.#created = Promise.withResolvers();
    this.#call.send(request);
    return this.#created.promise;
  }

  /** Waits for all events. etcd ignores a progress request while a watch is catching up. */
  async finish(): Promise<unknown> {
    await eventually("the watches have caught up", () => {
      this.#call.send({ requestUnion: { $case: "progressRequest", value: {} } });
      return this.#hasProgressed;
    });
    this.#call.cancel();
    return this.byWatch;
  }

  /** Cancels a watch. An uncanceled compacted watch blocks etcd's progress notifications. */
  #cancel(watchId: bigint): void {
    this.#canceled.add(watchId);
    this.#call.send({ requestUnion: { $case: "cancelRequest", value: { watchId } } });
  }

  async #read(): Promise<void> {
    for (let one = await this.#call.next(); one !== null; one = await this.#call.next()) {
      const { watchId, events, canceled, compactRevision, cancelReason } = one;
      if (one.created) this.#created.resolve(one);
      else if (watchId === -1n) this.#hasProgressed = true;
      else if (!this.#canceled.has(watchId)) {
        if (canceled) this.#cancel(watchId);
        const end = canceled ? [{ compactRevision, cancelReason }] : [];
        this.byWatch[`${watchId}`] = [...(this.byWatch[`${watchId}`] ?? []), ...events, ...end];
      }
    }
    throw new Error(`the watch stream ended: ${toJson(await this.#call.ended)}`);
  }
}

interface Adapter<M extends keyof Methods> {
  /** The request that is sent to etcd instead of the original, to avoid a known difference. */
  readonly forEtcd?: Methods[M][0];
  readonly fromEtcd?: (request: Methods[M][0], response: Methods[M][1]) => Methods[M][1];
  /** Strips nondeterministic fields from etcd's and KVCluster's responses before comparing. */
  readonly normalize?: (response: Methods[M][1]) => unknown;
}

class Comparison {
  readonly counts = { requests: 0, errors: 0, events: 0 };
  readonly #random = new Random(seed);
  readonly #requests: Requests;
  readonly #compacts: boolean;
  readonly #etcd: GrpcClient;
  readonly #nodes: readonly GrpcClient[];
  readonly #revisions: Revisions;
  #node: GrpcClient;

  constructor(etcd: GrpcClient, nodes: readonly GrpcClient[], store: Store) {
    const [first = assert.fail()] = nodes;
    this.#revisions = store.hasGaps ? new RankedRevisions(first) : sameRevisions;
    this.#requests = new Requests(this.#random, store.isInNamespace);
    // A compaction in a namespace removes nothing.
    this.#compacts = store.isInNamespace !== true;
    this.#etcd = etcd;
    this.#nodes = nodes;
    this.#node = this.#random.pick(nodes);
  }

  async round(): Promise<void> {
    const watched = this.#node;
    const revisions = this.#revisions;
    const watchers = [new Watcher(watched), new Watcher(this.#etcd)] as const;
    const watches = [watchOf("\0", "\0", { prevKv: true, watchId: 1n })];
    while (watches.length < 8) watches.push(this.#requests.watch(100n + BigInt(watches.length)));
    for (const request of watches) {
      const [ours, etcds] = await Promise.all([
        watchers[0].create(revisions.fromEtcd(request)),
        watchers[1].create(request),
      ]);
      assertSame(revisions.toEtcd(ours), etcds, request);
    }
    for (let step = 0; step < STEPS_PER_ROUND; step += 1) await this.#step();
    await this.#moveTo(watched);
    const [ours, etcds] = await Promise.all(watchers.map((one) => one.finish()));
    assertSame(revisions.toEtcd(ours), etcds, watches);
    this.counts.events += Object.values(watchers[0].byWatch).flat().length;
    await this.#moveTo(this.#random.pick(this.#nodes));
    if (!this.#compacts) return;
    const revision = this.#requests.someRevision();
    const compacted = await this.#both("Compact", { revision, physical: false });
    if (compacted !== null) this.#requests.compactRevision = revision;
  }

  /** Switches to another node, and makes it catch up so that serializable reads are current. */
  async #moveTo(node: GrpcClient): Promise<void> {
    this.#node = node;
    await this.#both("Range", rangeOf("\0", { rangeEnd: bytes("\0") }));
  }

  #step(): Promise<unknown> {
    const kind = this.#random.next();
    if (kind < 0.22) return this.#both("Put", this.#requests.put());
    if (kind < 0.26) return this.#both("DeleteRange", this.#requests.delete());
    if (kind < 0.36) return this.#lease();
    if (kind < 0.365) return this.#election();
    if (kind < 0.39) return this.#moveTo(this.#random.pick(this.#nodes));
    if (kind < 0.47) return this.#stream();
    if (kind < 0.65) {
      const request = this.#requests.range();
      const forEtcd = differences.rangeForEtcd(request);
      return this.#both("Range", request, { forEtcd, fromEtcd: differences.rangeFromEtcd });
    }
    const request = this.#requests.transaction();
    if (differences.hasMissedDuplicate(request)) {
      return assert.rejects(
        this.#node.call("Txn", this.#revisions.fromEtcd(request)),
        /^Error: 3: etcdserver: /,
      );
    }
    const forEtcd = differences.transactionForEtcd(request);
    return this.#both("Txn", request, { forEtcd, fromEtcd: differences.transactionFromEtcd });
  }

  #stream(): Promise<unknown> {
    const request = differences.comparableStream(this.#requests.range());
    const forEtcd = differences.streamForEtcd(request);
    return this.#both("RangeStream", request, { forEtcd, fromEtcd: differences.rangeFromEtcd });
  }

  #lease(): Promise<unknown> {
    const [kind, ID] = [this.#random.next(), this.#requests.lease()];
    if (kind < 0.45) return this.#both("LeaseGrant", { ID, TTL });
    if (kind < 0.57) return this.#both("LeaseRevoke", { ID });
    if (kind < 0.7) return this.#both("LeaseKeepAlive", { ID });
    if (kind < 0.8) {
      return this.#both(
        "LeaseLeases",
        {},
        {
          normalize: (list) => ({ ...list, leases: list.leases.map(toJson).sort() }),
        },
      );
    }
    return this.#both(
      "LeaseTimeToLive",
      { ID, keys: this.#random.chance(0.7) },
      {
        normalize: (lease) => ({
          ...lease,
          TTL: lease.TTL > TTL / 2n && lease.TTL <= TTL ? "running" : lease.TTL,
          keys: lease.keys.toSorted(Buffer.compare),
        }),
      },
    );
  }

  async #election(): Promise<void> {
    const name = bytes("election");
    const request = { name, lease: this.#requests.lease(), value: this.#requests.value() };
    const leader = (await this.#both("Campaign", request))?.leader;
    for (let times = 0; leader !== undefined && times < 2; times += 1) {
      await this.#both("Proclaim", { leader, value: this.#requests.value() });
      await this.#both("Leader", { name });
      await this.#both("Resign", { leader });
    }
  }

  /** Sends a request to both stores. Returns etcd's response, or null if both fail the same way. */
  async #both<M extends keyof Methods>(
    method: M,
    request: Methods[M][0],
    { forEtcd = request, fromEtcd, normalize }: Adapter<M> = {},
  ): Promise<Methods[M][1] | null> {
    const revisions = this.#revisions;
    const calls = [
      this.#node.call(method, revisions.fromEtcd(request)),
      this.#etcd
        .call(method, forEtcd)
        .then((one) => fromEtcd?.(request, one) ?? one, differences.rethrowFromEtcd),
    ] as const;
    const [ours, etcds] = await Promise.all(calls.map((call) => call.then(normalize, String)));
    const response = await calls[1].catch(() => null);
    const before = this.#requests.revision;
    const revision = response === null ? before : (response.header?.revision ?? assert.fail());
    // A request that failed only here has no event, so report it without waiting for one.
    if (typeof ours === "string") assertSame(ours, etcds, { method, request, revision: before });
    await revisions.reach(revision);
    const isWrite = revision > before && ["Put", "DeleteRange", "Txn"].includes(method);
    assertSame(revisions.toEtcd(ours, isWrite), etcds, { method, request, revision: before });
    this.counts.requests += 1;
    if (response === null) this.counts.errors += 1;
    this.#requests.revision = revision;
    return response;
  }
}

interface Store {
  readonly nodes: readonly TestNode[];
  readonly token: string;
  readonly hasGaps: boolean;
  readonly isInNamespace?: boolean;
}

async function compare(t: TestContext, store: Store, requestsMin: number): Promise<void> {
  using clients = new DisposableStack();
  const etcd = clients.use(new GrpcClient((await startEtcd(t)).url));
  const metadata = { token: store.token, "grpc-timeout": "60S" };
  const nodes = store.nodes.map(({ etcdAddress }) =>
    clients.use(new GrpcClient(`http://${etcdAddress}`, metadata)),
  );
  const comparison = new Comparison(etcd, nodes, store);
  while (comparison.counts.requests < requestsMin) await comparison.round();
  const { requests, errors, events } = comparison.counts;
  t.diagnostic(`${requests} requests, ${errors} of them rejected by both; ${events} events`);
  assert.ok(errors < requests / 3 && events > requests / 3, "the requests do too little");
}

// Use small pages, so that most ranges span several.
const options = { servesEtcd: true, settings: { limits: { pageItemsMax: 3 } } };

test(
  `${REQUESTS} random requests get the same responses and events as from etcd`,
  { timeout: 3_600_000 },
  onCluster(async (cluster, t) => {
    const token = await cluster.adminToken();
    await compare(t, { nodes: cluster.nodes, token, hasGaps: false }, REQUESTS);
  }, options),
);

test(`so do ${SHARDED_REQUESTS} on three shards that keep moving`, { timeout: 7_200_000 }, (t) => {
  const shards = new MovingShards({ ...options, nodes: isLong ? 3 : 1 }, CUTS);
  return shards.run(t, async ({ nodes }) => {
    const token = await shards.store.shard(0).adminToken();
    await compare(t, { nodes, token, hasGaps: true }, SHARDED_REQUESTS);
  });
});

/** Sends random writes with the same keys and lease IDs as the test's. Returns how many succeed. */
async function makeNoise(client: GrpcClient, signal: AbortSignal): Promise<number> {
  const requests = new Requests(new Random(seed + 1), true);
  const calls = [
    () => client.call("LeaseGrant", { ID: requests.lease(), TTL }),
    () => client.call("Put", requests.put()),
    () => client.call("Txn", requests.transaction()),
    () => client.call("Put", requests.put()),
    () => client.call("DeleteRange", requests.delete()),
    () => client.call("LeaseRevoke", { ID: requests.lease() }),
    () => client.call("Compact", { revision: requests.revision, physical: false }),
  ];
  let successes = 0;
  while (!signal.aborted) {
    for (const call of calls) {
      const response = await call().catch(() => null);
      requests.revision = response?.header?.revision ?? requests.revision;
      if (response !== null) successes += 1;
    }
  }
  return successes;
}

const NAMESPACE = "tenant/";
// A namespace counts against the size of a key.
const limits = { ...options.settings.limits, keyBytesMax: 4096 + NAMESPACE.length };

test(
  `so do ${SHARDED_REQUESTS} in a namespace with a noisy neighbor`,
  { timeout: 7_200_000 },
  onCluster(
    async (cluster, t) => {
      const { nodes, secrets } = cluster;
      // Only the namespace of a user or a policy can choose lease IDs.
      for (const name of ["tenant", "tenant0"])
        await cluster.client().admin.putUser(name, { roles: [], namespace: `${name}/` });
      const secret = await readSecret(secrets.tokenSecret);
      const grants = [{ prefix: "", verbs: ["read", "write"] }] as const;
      const tokenIn = (namespace: string): string =>
        mintToken({ secret, subject: "app", ttlSeconds: 7200, grants, namespace });
      // The neighbor's keys directly follow the namespace.
      using neighbor = new GrpcClient(`http://${nodes[0]?.etcdAddress}`, {
        token: tokenIn("tenant0/"),
      });
      const done = new AbortController();
      const noise = makeNoise(neighbor, done.signal);
      const store = { nodes, token: tokenIn(NAMESPACE), hasGaps: true, isInNamespace: true };
      await compare(t, store, SHARDED_REQUESTS).finally(() => done.abort());
      assert.ok((await noise) > 10, "the neighbor does too little");
    },
    { ...options, nodes: isLong ? 3 : 1, settings: { limits } },
  ),
);
