/** A sharded store of real processes: several clusters that share their secrets and their CA. */
import assert from "node:assert/strict";
import type { KVStoreClient, KVStoreClientOptions } from "@kvcluster/client";
import type { ShardAddress, ShardingRequest, ShardsResponse } from "@kvcluster/protocol";
import { type ClusterOptions, TestCluster } from "./cluster.test-kit.ts";
import type { TestNode } from "./node.test-kit.ts";
import { eventually, WAIT_MS, type WaitOptions } from "./polling.test-kit.ts";

export interface ShardedOptions extends ClusterOptions {
  /** The number of nodes in each shard, if they differ. */
  readonly nodesByShard?: readonly number[];
}

export class ShardedStore {
  /** The clusters, by shard number. The nodes of shard 1 are `s1-node-1` and so on. */
  readonly shards: TestCluster[] = [];

  /** Creates `shards` clusters, each with these options. */
  constructor(shards: number, { nodesByShard, ...options }: ShardedOptions = {}) {
    for (let shard = 0; shard < shards; shard += 1) {
      const sharding = { shard, ...options.settings?.["sharding"] };
      // Use a long timeout, because all nodes connect to each other at once on one machine.
      const peers = { connectTimeoutMs: 10_000, ...options.settings?.["peers"] };
      const settings = { ...options.settings, sharding, peers };
      const [home] = this.shards;
      const nodes = nodesByShard?.[shard];
      this.shards.push(
        new TestCluster({
          ...options,
          settings,
          ...(nodes !== undefined && { nodes }),
          ...(home && { shardOf: home, namePrefix: `s${shard}-` }),
        }),
      );
    }
  }

  get nodes(): readonly TestNode[] {
    return this.shards.flatMap(({ nodes }) => nodes);
  }

  shard(number: number): TestCluster {
    return this.shards[number] ?? assert.fail(`no shard ${number}`);
  }

  /** Starts each shard's cluster, without joining them into one sharded store yet. */
  async form(): Promise<void> {
    await this.shard(0).peers.ca();
    await Promise.all(this.shards.map((shard) => shard.form()));
  }

  /** Starts each shard's cluster, and joins them into one sharded store. */
  async start(): Promise<void> {
    await this.form();
    await this.configure();
  }

  /** A client of all nodes, which retries. */
  client(limits: KVStoreClientOptions["limits"] = {}): KVStoreClient {
    return this.shard(0).client(this.nodes, limits);
  }

  /** A client of one running node of a shard, which never retries. */
  via(shard: number): KVStoreClient {
    return this.shard(0).at(
      this.shard(shard).runningMembers()[0] ?? assert.fail(`shard ${shard} is down`),
    );
  }

  async addressOf(shard: number): Promise<ShardAddress> {
    const { clusterId, members } = await this.via(shard).cluster();
    return { clusterId, members: members.map(({ name, peerAddress }) => ({ name, peerAddress })) };
  }

  /** Configures sharding. By default, nothing moves unless a test asks for it. */
  async configure(
    count: number = this.shards.length,
    request: Partial<ShardingRequest> = {},
  ): Promise<ShardsResponse> {
    const shards = await Promise.all(
      Array.from({ length: count - 1 }, (_, at) => this.addressOf(at + 1)),
    );
    await this.via(0).admin.configureShards(
      {
        shards,
        balance: false,
        retainMs: 0,
        ...request,
      },
      { timeoutMs: WAIT_MS },
    );
    return await this.settled();
  }

  async move(prefix: string, shard: number, wait: WaitOptions = {}): Promise<void> {
    await this.via(0).admin.moveRange({ prefix, shard });
    assert.equal((await this.settled(wait)).lastMove?.cancelReason ?? "", "");
  }

  settled(wait: WaitOptions = {}): Promise<ShardsResponse> {
    return eventually(
      "the shards have settled",
      async () => {
        const status = await this.via(0).admin.shards();
        return status.settled && status;
      },
      wait,
    );
  }

  /** Runs test code against the store. If it fails, prints the end of every node's log. */
  async check(scenario: () => Promise<void>): Promise<void> {
    try {
      await scenario();
      for (const shard of this.shards) shard.assertNoUnexpectedEnd();
    } catch (error) {
      for (const shard of this.shards) shard.showLogs();
      throw error;
    }
  }

  async destroy(): Promise<void> {
    for (const shard of this.shards.toReversed()) await shard.destroy();
  }
}
