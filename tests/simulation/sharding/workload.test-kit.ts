/** Simulated clients, watchers and an administrator who keeps moving ranges, all via any node. */
import { ALL_KEYS, fromBound } from "../../../node/src/kv/index.ts";
import { codeOf } from "../../../node/src/replica/index.ts";
import type { Shards } from "../../../node/src/shards/index.ts";
import type { Random } from "../random.test-kit.ts";
import { DIRECTORIES } from "./oracle.test-kit.ts";
import { DEADLINE_MS, MOVED_PREFIXES, Requests } from "./requests.test-kit.ts";
import type { Shard, ShardNode, World } from "./shard.test-kit.ts";

type Request = (shards: Shards) => Promise<unknown>;

/** The weight of each kind of request. */
const MIX = {
  put: 5,
  write: 3,
  span: 2,
  transact: 3,
  retry: 2,
  get: 2,
  getPast: 2,
  list: 2,
  listPast: 3,
  grant: 1,
  renew: 1,
  revoke: 1,
};
const KINDS = Object.entries(MIX).flatMap(([kind, weight]) =>
  Array.from({ length: weight }, () => kind as keyof typeof MIX),
);

export class Workload {
  readonly requests: Requests;
  /** The names of the requests that are under way. */
  readonly pending: string[] = [];
  readonly #world: World;
  readonly #shards: readonly Shard[];
  readonly #random: Random;
  #isOn = true;

  constructor(world: World, shards: readonly Shard[]) {
    this.#world = world;
    this.#shards = shards;
    this.#random = world.random.fork("workload");
    this.requests = new Requests(world);
  }

  start(): void {
    const { clients, thinkUs } = this.#world.scenario;
    const { requests } = this;
    const random = this.#random;
    const every = (meanUs: number, name: string, request: Request): void =>
      this.#repeat(meanUs, () => this.send(name, request));
    for (let client = 0; client < clients; client += 1) {
      this.#repeat(thinkUs, () => {
        const kind = random.pick(KINDS);
        return this.send(kind, (shards) => requests[kind](shards));
      });
    }
    for (const forMs of [100, 2000])
      every(100_000, "watch", (shards) => requests.watch(shards, forMs));
    every(random.pick([500_000, 4_000_000]), "compact", (shards) => requests.compact(shards));
    every(50_000, "move", ({ admin, topology }) =>
      admin.move(
        fromBound(random.pick(MOVED_PREFIXES)),
        random.pick(this.#shards).number,
        topology.deadline(DEADLINE_MS),
      ),
    );
    every(random.pick([300_000, 3_000_000]), "cancel", ({ admin, topology }) =>
      admin.cancel(topology.deadline(DEADLINE_MS)),
    );
    // Pause the store as a backup does, whose coordinator then dies.
    if (random.chance(0.3))
      every(
        2_000_000,
        "pause",
        async ({ topology }) => await topology.home.step({ type: "pause" }),
      );
    if (random.chance(0.5))
      this.#repeat(1_000_000, () => this.configure(random.pick([1, 2, 3, 3, 3])));
  }

  stop(): void {
    this.#isOn = false;
  }

  /** Sets the store's number of shards, which adds shards or moves the keys off surplus ones. */
  configure(count: number): Promise<boolean> {
    const shards = this.#shards.slice(1, count).map(({ address }) => address);
    const spec = { shards, prefixes: ["p/"], balances: this.#random.chance(0.5), retainMs: 0 };
    return this.send("configure", ({ admin, topology }) =>
      admin.configure(spec, topology.deadline(DEADLINE_MS)),
    );
  }

  /** Checks liveness through a node: writes to every directory, then lists and watches. */
  probe(node: ShardNode): Promise<boolean> {
    const request: Request = async (shards) => {
      for (const directory of DIRECTORIES) await this.requests.put(shards, `${directory}0`);
      await this.requests.transact(shards);
      await this.requests.list(shards, ALL_KEYS);
      await this.requests.watch(shards, 0);
    };
    return this.send("probe", request, [node]);
  }

  /**
   * Sends a request to one of `nodes`.
   * @returns false after an expected error or a crash
   */
  async send(
    name: string,
    request: Request,
    nodes: readonly ShardNode[] = this.#shards.flatMap(({ serving }) => serving),
  ): Promise<boolean> {
    if (nodes.length === 0) return false;
    const { coverage, trace, queue, failed } = this.#world;
    const { nodeProcess, shards } = this.#random.pick(nodes);
    const { promise, resolve } = Promise.withResolvers<string | null>();
    this.pending.push(name);
    nodeProcess.onEnd(() => resolve("a crash"));
    request(shards).then(
      () => resolve(null),
      (error: unknown) => (/^$|^ERR_/.test(codeOf(error)) ? failed(error) : resolve(codeOf(error))),
    );
    const problem = await promise;
    this.pending.splice(this.pending.indexOf(name), 1);
    coverage.count(problem === null ? `completed ${name}` : `requests ended by ${problem}`);
    trace.record({
      atUs: queue.nowUs,
      who: nodeProcess.host,
      what: name,
      details: [problem ?? "done"],
    });
    return problem === null;
  }

  #repeat(meanUs: number, task: () => Promise<unknown>): void {
    const { queue, failed } = this.#world;
    queue.schedule(this.#random.exponential(meanUs), () => {
      if (this.#isOn) task().then(() => this.#repeat(meanUs, task), failed);
    });
  }
}
