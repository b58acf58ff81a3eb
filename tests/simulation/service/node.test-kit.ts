/** One process's real service and sharding layer, connected as node/src/server connects them. */
import type { ClusterId, NodeId } from "../../../node/src/raft/index.ts";
import type {
  AppliedListeners,
  Deadline,
  NodeService,
  Replica,
  ReplicaPort,
  UsageMeter,
} from "../../../node/src/replica/index.ts";
import { NodeUsage } from "../../../node/src/server/kv-node.ts";
import type { PeerQueries, Service } from "../../../node/src/service/index.ts";
import type { Limiter } from "../../../node/src/service/limits/limiter.ts";
import type { ServiceOptions } from "../../../node/src/service/service.ts";
import type { Shards, ShardsOptions } from "../../../node/src/shards/index.ts";
import { silentLog } from "../../../node/testing/auth/auth.ts";
import { noKeys } from "../../../node/testing/replica/replica.ts";
import type { Machine, UpperLayers } from "../simulator/machine.test-kit.ts";
import type { NodeProcess } from "../simulator/process.test-kit.ts";
import { MemoryAudit } from "./audit.test-kit.ts";
import { configOf, zoneOf } from "./scenario.test-kit.ts";
import { createAuthorizer, QUOTAS } from "./users.test-kit.ts";
import { sealer } from "./values.test-kit.ts";
import type { World } from "./world.test-kit.ts";

/** The most recently started node on each host. */
export type Nodes = Map<string, ServiceNode>;

interface ServiceNodeOptions {
  readonly nodes: Nodes;
  /** The node's shard, or -1 in a store without shards. */
  readonly shard: number;
  readonly clusterId: ClusterId;
  readonly machine: Machine;
  readonly nodeProcess: NodeProcess;
  readonly meter: UsageMeter;
}

function unused(): never {
  throw new Error("no simulated client needs this");
}

export class ServiceNode implements UpperLayers {
  readonly nodeProcess: NodeProcess;
  readonly runtime: ServiceOptions["runtime"];
  readonly service: Service;
  readonly shards: Shards | null;
  readonly audit: MemoryAudit | null;

  /** The deadlines with which a write has reached the replica or the router. */
  readonly proposed: Set<Deadline> = new Set();
  readonly #world: World;
  readonly #options: ServiceNodeOptions;
  readonly #applied: AppliedListeners = new Set();
  readonly #limiters = new Set<Limiter>();
  readonly #clients = new Set<ReturnType<Service["clients"]["enter"]>>();
  #onQuery: Parameters<PeerQueries["serve"]>[0] = unused;
  #isStarted = false;

  constructor(world: World, options: ServiceNodeOptions) {
    const { code, scenario, random } = world;
    const { nodeProcess, shard, meter } = options;
    this.#world = world;
    this.#options = options;
    this.nodeProcess = nodeProcess;
    this.runtime = this.#createRuntime();
    this.audit = scenario.isAudited ? new MemoryAudit(random) : null;
    const usage = new NodeUsage();
    const served = { port: unused, usage: () => usage.local() };
    this.service = new code.Service({
      node: this.#createNode(),
      runtime: this.runtime,
      authorizer: createAuthorizer(code, this.runtime.wallMs),
      sealer,
      config: configOf(scenario, shard),
      version: "simulated",
      history: unused,
      log: { ...silentLog, level: "info", isLevelEnabled: () => false, debug: silentLog.info },
      audit: this.audit,
      usage,
      peers: {
        send: (...query) => this.#query(...query),
        serve: (handler) => {
          this.#onQuery = handler;
        },
      },
      shards: {
        current: () => (this.#isStarted ? this.shards : null),
        serve: (port) => Object.assign(served, { port }),
        serveUsers: (reloadUsers) => Object.assign(served, { reloadUsers }),
      },
    });
    this.service.quotas.follow(QUOTAS);
    this.shards = shard < 0 ? null : this.#createShards(served);
    usage.attach(meter as Parameters<NodeUsage["attach"]>[0], this.shards);
  }

  get machine(): Machine {
    return this.#options.machine;
  }

  get #replica(): Replica {
    return this.nodeProcess.replica as Replica;
  }

  start(): void {
    this.#observe();
    this.shards?.start();
    this.#isStarted = true;
    this.service.userSync.start();
  }

  onApplied(...applied: Parameters<UpperLayers["onApplied"]>): void {
    this.shards?.onApplied();
    for (const listener of this.#applied) listener(...applied);
  }

  /** Lists what the node still holds for clients. */
  held(): readonly string[] {
    const { memory, watches } = this.service;
    const counts = [
      ["limiters", [...this.#limiters].filter(({ isIdle }) => !isIdle).length],
      ["watches", watches.count],
      ["audit reservations", this.audit?.reservations ?? 0],
      ...memory.usage().map(({ kind, bytes }) => [`${kind} bytes`, bytes]),
      ...[...this.#clients].flatMap((client) => [
        ...(["requests", "calls", "watches", "grants"] as const).map((kind) => [
          `${kind} of ${client.identity.subject}`,
          client[kind],
        ]),
        ...Object.entries(memory).map(([kind, one]) => [
          `${kind} bytes of ${client.identity.subject}`,
          one.heldBy?.(client.identity) ?? 0,
        ]),
      ]),
    ];
    return counts
      .filter(([, count]) => count !== 0)
      .map(([what, count]) => `${this.nodeProcess.host} has ${count} ${what}`);
  }

  /** Notes the limiters, the proposals and the clients' accounts. It changes nothing. */
  #observe(): void {
    const run = this.nodeProcess.run.bind(this.nodeProcess);
    this.nodeProcess.run = (task) => {
      this.#world.running.limiters = this.#limiters;
      run(task);
    };
    const noteProposals = <Port extends Pick<ReplicaPort, "propose">>(port: Port): Port => {
      const propose = port.propose.bind(port);
      port.propose = (command, deadline) => {
        if (!deadline.isCanceled) this.proposed.add(deadline);
        return propose(command, deadline);
      };
      return port;
    };
    noteProposals(this.#replica);
    if (this.shards !== null) {
      const route = this.shards.port.bind(this.shards);
      this.shards.port = (request) => noteProposals(route(request));
    }
    const { clients } = this.service;
    const enter = clients.enter.bind(clients);
    clients.enter = (...call) => {
      const client = enter(...call);
      this.#clients.add(client);
      return client;
    };
  }

  #createRuntime(): ServiceOptions["runtime"] {
    const { runtime } = this.nodeProcess;
    const { scenario, failed } = this.#world;
    return {
      ...runtime,
      // As in Node, a timer takes at least 1 ms, and one that is overdue can still be canceled.
      after: (ms, task) => {
        let isCanceled = false;
        const cancel = runtime.after(Math.max(1, ms), () => isCanceled || task());
        return () => {
          isCanceled = true;
          cancel();
        };
      },
      // It's called from promises, where nothing would catch an exception.
      fatal: failed as typeof runtime.fatal,
      busyMs: () => scenario.utilization * runtime.monotonicMs(),
      randomUuid: () => `${runtime.random()} ${runtime.random()}`,
      randomBytes: (length) => Buffer.from(Array.from({ length }, () => runtime.random() * 256)),
    };
  }

  #createNode(): NodeService {
    const {
      clusterId,
      machine: { name, incarnation },
    } = this.#options;
    return {
      name,
      applied: this.#applied,
      phase: () => (this.#isStarted ? "serving" : "starting"),
      identity: () => ({ clusterId, nodeId: this.nodeProcess.nodeId, incarnation, name }),
      incarnation: () => incarnation,
      replica: () => (this.#isStarted ? this.#replica : null),
      dataError: () => null,
      alarms: () => [],
      bootstrap: unused,
      join: unused,
      drain: unused,
      openSnapshot: unused,
    };
  }

  #createShards(served: Pick<ShardsOptions, "port" | "usage">): Shards {
    const { system, scenario, links, trace, queue, failed } = this.#world;
    const { shard, clusterId, nodeProcess } = this.#options;
    const log = (fields: object, what: string): void => {
      trace.record({ atUs: queue.nowUs, who: nodeProcess.host, what, details: [fields] });
      if ("err" in fields) failed(fields.err);
    };
    return new system.shards.Shards({
      ...served,
      shard,
      clusterId,
      zone: zoneOf(nodeProcess.host),
      electionTimeoutMs: scenario.options.raft.electionTimeoutTicks * scenario.options.tickMs,
      imbalanceMs: 1000,
      runtime: this.runtime,
      network: links.plugIn(nodeProcess),
      keys: noKeys,
      log: { info: log, warn: log },
      driver: () => this.#replica,
      freeBytes: () => 2 ** 40,
      openSnapshot: unused,
    });
  }

  /** Sends a query to another member over the simulated network. */
  #query(to: NodeId, query: Uint8Array, timeoutMs: number): Promise<Uint8Array> {
    const { network } = this.#world;
    const member = this.#replica.status().raft.configuration.members.find(({ id }) => id === to);
    const peer = this.#options.nodes.get(member?.name ?? "") as ServiceNode;
    const carry = (from: NodeProcess, target: NodeProcess, task: () => void): void => {
      if (!network.isBlocked(from.host, target.host))
        target.later(network.delayBetweenUs(from.host, target.host), task);
    };
    return new Promise((resolve, reject) => {
      this.runtime.after(timeoutMs, () => reject(new Error("the member didn't respond in time")));
      carry(this.nodeProcess, peer.nodeProcess, () => {
        const response = peer.#onQuery(
          { name: this.nodeProcess.host, remoteAddress: undefined },
          query,
        );
        const respond = () => carry(peer.nodeProcess, this.nodeProcess, () => resolve(response));
        response.then(respond, respond);
      });
    });
  }
}
