/**
 * Forms a cluster of the desired size from the running nodes, one safe membership change at a time.
 * It stores nothing, so it can be interrupted anywhere. It handles the first start, a restart, a
 * wiped data directory and a change in the number of nodes.
 */

import { type Auth, KVClientError, KVStoreClient } from "@kvcluster/client";
import {
  type ClusterMember,
  type ClusterStatus,
  describeHistories,
  findHistories,
  type Holding,
  type NodePhase,
  whyKept,
} from "@kvcluster/protocol";
import { LaunchError } from "./launch-error.ts";
import type { LocalNode } from "./launch-settings.ts";
import {
  describeLostQuorum,
  findLostQuorum,
  findRollback,
  type LostQuorum,
  type Rollback,
} from "./lost-quorum.ts";
import { keepTrying, Pending, type WaitOptions } from "./waiting.ts";

/** What the code that forms a cluster needs from a node's process: its state and a reset. */
export interface FormationNode {
  readonly node: LocalNode;
  readonly isRunning: boolean;
  explainFailure(what: string): LaunchError;
  /** Stops the node, moves its directory aside and starts it again without data. */
  startOver(): Promise<void>;
}

export interface FormationOptions extends WaitOptions {
  /** Returns all running nodes, including former members. */
  readonly running: () => readonly FormationNode[];
  /** IDs of the nodes that should end up as members. */
  readonly wanted: ReadonlySet<number>;
  readonly auth: Auth;
  /** The cluster ID that was recorded when node 1 was bootstrapped, or null before that. */
  readonly clusterId: string | null;
  readonly onBootstrapped: (clusterId: string) => void;
  /** Returns advice for the user in case no node has data. */
  readonly adviseWithoutData: () => string;
  /** Whether a node's exit is an error. True during startup; later, such a node is restarted. */
  readonly deadIsFatal: boolean;
}

interface ObservedNode {
  readonly process: FormationNode;
  /** The node's lifecycle phase, such as "serving", or null if the node doesn't respond. */
  readonly phase: NodePhase | null;
  readonly isReady: boolean;
  readonly reasons: readonly string[];
}

/** The result of one step in forming the cluster. `settled` means that no work is left. */
type Step = "settled" | Pending;

const done = new Pending("the membership is changing");

export class Formation {
  readonly #options: FormationOptions;
  #clusterId: string | null;
  /** The incarnation of each node, by name, that this formation has tried to add. */
  readonly #admitted = new Map<string, string>();

  constructor(options: FormationOptions) {
    this.#options = options;
    this.#clusterId = options.clusterId;
  }

  /**
   * Forms the cluster.
   * @throws LaunchError with the reason if it isn't ready in time
   */
  async settle(): Promise<void> {
    await keepTrying(() => this.#observeAll(), this.#options);
    await keepTrying(() => this.#nextStep(), this.#options);
  }

  /**
   * Reports whether a majority of the voters still have their data. It changes nothing.
   * @throws LaunchError if a node doesn't start or respond
   */
  hasQuorum(): Promise<boolean> {
    return keepTrying(async () => {
      const seen = await this.#observeAll();
      if (seen instanceof Pending) return seen;
      const views = await this.#viewsOf(seen);
      const rollback = rollbackIn(seen, views);
      if (rollback?.hasQuorum) throw new LaunchError(rollback.message);
      const histories = findHistories(views);
      if (histories !== null) {
        const remedy = "salvage one of their directories (docs/operations/backup.md)";
        this.#options.print(`Note that ${describeHistories(histories)}, ${remedy}.`);
      }
      if (rollback !== null) return false;
      return !seen.every(isWithoutData) && lostQuorumIn(seen, views) === null;
    }, this.#options);
  }

  /** Asks a shard that the store lacks why its directories must be kept. Null if it's empty. */
  whyShardIsKept(): Promise<{ readonly why: string | null }> {
    return keepTrying(async () => {
      const seen = await this.#observeAll();
      if (seen instanceof Pending) return seen;
      const views = await this.#viewsOf(seen);
      const mayLead =
        views.length > 0 && rollbackIn(seen, views) === null && lostQuorumIn(seen, views) === null;
      const leader = views.find(
        ({ node }) => mayLead && node.role === "leader" && node.appliedIndex === node.lastIndex,
      );
      const via = seen.find(({ process }) => process.node.name === leader?.node.name);
      if (mayLead && via === undefined) return new Pending(`no leader yet (${reasonsOf(seen)})`);
      const status = via && (await this.#at(via.process.node, (client) => client.status()));
      const shard = { type: "shardVolume", isNamed: false, keys: status?.keys ?? null } as const;
      const doubts = seen.flatMap(
        (one) => whyKept({ ...shard, holds: holdingOf(one, views, leader) }) ?? [],
      );
      return { why: doubts[0] ?? null };
    }, this.#options);
  }

  /** Returns the cluster as each member reports it, including those that were rolled back. */
  #viewsOf(seen: readonly ObservedNode[]): Promise<readonly ClusterStatus[]> {
    const members = seen.filter((one) => isFormed(one) || one.phase === "rolledBack");
    return Promise.all(
      members.map(({ process }) => this.#at(process.node, (client) => client.cluster())),
    );
  }

  /** Observes the nodes if all respond, ready or not. If one has exited, the error has its log. */
  async #observeAll(): Promise<readonly ObservedNode[] | Pending> {
    const dead = this.#options.running().find((process) => !process.isRunning);
    if (dead !== undefined && this.#options.deadIsFatal) throw dead.explainFailure("did not start");
    const seen = await this.#observe();
    const silent = seen.find(({ phase }) => phase === null || phase === "starting");
    if (silent === undefined) return seen;
    const { name, logFile } = silent.process.node;
    return new Pending(`${name} doesn't respond yet. Its log is ${logFile}`);
  }

  async #observe(): Promise<readonly ObservedNode[]> {
    return await Promise.all(this.#options.running().map((process) => this.#observeNode(process)));
  }

  async #observeNode(process: FormationNode): Promise<ObservedNode> {
    try {
      const readiness = await this.#at(process.node, (client) => client.readiness());
      const { phase, ready, detached = false, reasons } = readiness;
      return { process, phase, isReady: ready || detached, reasons };
    } catch (error) {
      if (!(error instanceof KVClientError)) throw error;
      return { process, phase: null, isReady: false, reasons: [error.message] };
    }
  }

  async #nextStep(): Promise<Step> {
    const seen = await this.#observe();
    const views = await this.#viewsOf(seen);
    const rollback = rollbackIn(seen, views);
    if (rollback !== null) throw new LaunchError(rollback.message);
    const lost = seen.some(({ isReady }) => isReady) ? null : lostQuorumIn(seen, views);
    if (lost !== null) throw new LaunchError(describeLostQuorum(lost));
    const damaged = seen.find(({ phase }) => phase === "corrupt");
    if (damaged !== undefined) throw damagedError(damaged.process);
    const tooNew = seen.find(({ phase }) => phase === "incompatible");
    if (tooNew !== undefined) throw new LaunchError(reasonsOf([tooNew]));
    const formed = seen.filter(isFormed);
    if (formed.length === 0) return await this.#begin(seen);
    const serving = formed.find(({ isReady }) => isReady);
    if (serving === undefined) return new Pending(`no leader yet (${reasonsOf(formed)})`);
    const cluster = await this.#at(serving.process.node, (client) => client.cluster());
    this.#rememberCluster(cluster.clusterId);
    return await this.#change(seen, serving.process.node, cluster);
  }

  /** Handles the case that no node is a member: the first start, or all data was wiped. */
  async #begin(seen: readonly ObservedNode[]): Promise<Step> {
    const [first] = seen.filter(({ process }) => this.#options.wanted.has(process.node.id));
    if (first === undefined || first.phase !== "blank") return new Pending("nodes are starting");
    if (seen.some(({ phase }) => phase !== "blank")) return new Pending("nodes are starting");
    if (this.#clusterId !== null) {
      const { shard } = first.process.node;
      throw new LaunchError(
        `the data of every node${shard ? ` of shard ${shard}` : ""} is gone, ` +
          `although cluster ${this.#clusterId} was created here.\n` +
          "Put the node directories back if you still have them.\n" +
          (shard ? "To keep the other shards, run `RECOVER=1 make run`.\n" : "") +
          this.#options.adviseWithoutData(),
      );
    }
    const { node } = first.process;
    this.#options.print(`Bootstrapping a new cluster on ${node.name}`);
    const identity = await this.#at(node, (client) => client.admin.bootstrap());
    this.#rememberCluster(identity.clusterId);
    return done;
  }

  #rememberCluster(clusterId: string): void {
    if (this.#clusterId === clusterId) return;
    if (this.#clusterId !== null) {
      throw new LaunchError(
        `a node belongs to cluster ${clusterId}, but this directory belongs to ${this.#clusterId}`,
      );
    }
    this.#clusterId = clusterId;
    this.#options.onBootstrapped(clusterId);
  }

  /** Corrects the first difference between the actual and the desired members. */
  async #change(
    seen: readonly ObservedNode[],
    via: LocalNode,
    cluster: ClusterStatus,
  ): Promise<Step> {
    const { wanted } = this.#options;
    const former = seen.find(({ phase }) => phase === "removed");
    if (former !== undefined && wanted.has(former.process.node.id)) {
      this.#options.print(
        `${former.process.node.name} was removed earlier; adding it as a new member`,
      );
      await former.process.startOver();
      return done;
    }
    const blank = seen.find(
      ({ phase, process }) => phase === "blank" && wanted.has(process.node.id),
    );
    if (blank !== undefined) return await this.#admit(blank.process.node, via, cluster);
    const names = new Set(seen.filter(isWanted(wanted)).map(({ process }) => process.node.name));
    const extra = cluster.members.findLast(({ name }) => !names.has(name));
    if (extra !== undefined) return await this.#remove(extra, via, cluster);
    const moved = await this.#announceAddresses(seen, via, cluster);
    if (moved) return done;
    return this.#judgeMembers(seen, cluster);
  }

  /** Adds an empty node as a learner, after removing any old member that has the same name. */
  async #admit(node: LocalNode, via: LocalNode, cluster: ClusterStatus): Promise<Step> {
    const { incarnation, featureVersionSupported } = await this.#at(node, (client) =>
      client.status(),
    );
    const old = cluster.members.find(({ name }) => name === node.name);
    // After a timeout, the member may be this very node. Adding it again returns the same ID.
    if (old !== undefined && this.#admitted.get(node.name) !== incarnation) {
      this.#options.print(
        `${node.name} (member ${old.id}) has lost its data: removing the member, ` +
          "then adding the node as a new one",
      );
      await this.#at(via, (client) => client.admin.removeMember(old.id));
      return done;
    }
    const { name, peerAddress, clientAddress } = node;
    this.#admitted.set(name, incarnation);
    const body = { incarnation, featureVersionSupported, name, peerAddress, clientAddress };
    const added = await this.#at(via, (client) => client.admin.addMember(body));
    const { clusterId, nodeId, members } = added;
    await this.#at(node, (client) => client.admin.join({ clusterId, nodeId, members }));
    this.#options.print(`${node.name} joined the cluster`);
    return done;
  }

  /** Removes a member that is no longer wanted, after transferring leadership away from it. */
  async #remove(extra: ClusterMember, via: LocalNode, cluster: ClusterStatus): Promise<Step> {
    if (cluster.leader?.id === extra.id) {
      const successor = cluster.members.find(({ id, role }) => id !== extra.id && role === "voter");
      this.#options.print(
        `${extra.name} is the leader; transferring to ${successor?.name ?? "another voter"}`,
      );
      await this.#at(via, (client) => client.admin.transferLeader(successor?.id ?? null));
      return done;
    }
    this.#options.print(`Removing ${extra.name} (member ${extra.id})`);
    await this.#at(via, (client) => client.admin.removeMember(extra.id));
    return done;
  }

  /** Updates the members' advertised addresses if the HTTP ports changed since the last run. */
  async #announceAddresses(
    seen: readonly ObservedNode[],
    via: LocalNode,
    cluster: ClusterStatus,
  ): Promise<boolean> {
    for (const { process } of seen) {
      const { name, clientAddress } = process.node;
      const member = cluster.members.find((candidate) => candidate.name === name);
      if (member === undefined || member.clientAddress === clientAddress) continue;
      await this.#at(via, (client) => client.admin.updateMember(member.id, { clientAddress }));
      return true;
    }
    return false;
  }

  #judgeMembers(seen: readonly ObservedNode[], cluster: ClusterStatus): Step {
    const learner = cluster.members.find(({ role }) => role === "learner");
    if (learner !== undefined) return new Pending(`${learner.name} is still catching up`);
    const waiting = seen.filter(isWanted(this.#options.wanted)).filter(({ isReady }) => !isReady);
    if (waiting.length > 0) return new Pending(reasonsOf(waiting));
    return "settled";
  }

  async #at<T>(node: LocalNode, task: (client: KVStoreClient) => Promise<T>): Promise<T> {
    const { auth, limits, signal } = this.#options;
    const client = new KVStoreClient({
      endpoints: node.clientAddress,
      auth,
      limits: { timeoutMs: limits.requestMs, attemptsMax: 1 },
    });
    const giveUp = (): void => client.abort();
    signal.addEventListener("abort", giveUp, { once: true });
    try {
      return await task(client);
    } finally {
      signal.removeEventListener("abort", giveUp);
      await client.close();
    }
  }
}

function lostQuorumIn(
  seen: readonly ObservedNode[],
  views: readonly ClusterStatus[],
): LostQuorum | null {
  const withData = seen.filter((one) => !isWithoutData(one));
  return findLostQuorum(views, new Set(withData.map(({ process }) => process.node.name)));
}

function rollbackIn(
  seen: readonly ObservedNode[],
  views: readonly ClusterStatus[],
): Rollback | null {
  const stopped = seen.filter(({ phase }) => phase === "rolledBack");
  return findRollback(
    views,
    stopped.map(({ process }) => process.node.name),
  );
}

function holdingOf(
  { phase, process }: ObservedNode,
  views: readonly ClusterStatus[],
  leader?: ClusterStatus,
): Holding {
  if (phase === "blank" || phase === "rolledBack") return phase;
  const view = views.find(({ node }) => node.name === process.node.name);
  if (view === undefined || leader === undefined) return "unknown";
  if (view.clusterId !== leader.clusterId) return "foreign";
  return leader.members.some(({ id }) => id === view.node.id) ? "replica" : "unknown";
}

function isFormed({ phase }: ObservedNode): boolean {
  return phase === "serving" || phase === "draining";
}

function isWithoutData({ phase }: ObservedNode): boolean {
  return phase === "blank" || phase === "corrupt";
}

function damagedError(process: FormationNode): LaunchError {
  return process.explainFailure(
    "has corrupt data. If the other nodes are healthy, delete " +
      `${process.node.dataDir} and start again: the node then copies the data from them`,
  );
}

function isWanted(wanted: ReadonlySet<number>) {
  return ({ process }: ObservedNode): boolean => wanted.has(process.node.id);
}

function reasonsOf(seen: readonly ObservedNode[]): string {
  return seen
    .map(({ process, reasons }) => `${process.node.name}: ${reasons.join(", ") || "not ready"}`)
    .join("; ");
}
