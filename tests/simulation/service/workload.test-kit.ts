/** Decides who calls what, and when: the users' clients, and an administrator. */
import { fromBound, NO_LEASE, toRevision } from "../../../node/src/kv/index.ts";
import type { Directory } from "../../../node/src/service/index.ts";
import type { Shards } from "../../../node/src/shards/index.ts";
import { Calls, type Client, type Method } from "./calls.test-kit.ts";
import type { ServiceCluster } from "./cluster.test-kit.ts";
import { getLease, grant, listLeases, renew, revoke } from "./leases.test-kit.ts";
import { Contest } from "./locks.test-kit.ts";
import { get, list, select } from "./reads.test-kit.ts";
import { ADMIN, BLUE, CLERK, DIRECTORY, GUEST, LOCKS, RED, type User } from "./users.test-kit.ts";
import { Watcher } from "./watches.test-kit.ts";
import type { World } from "./world.test-kit.ts";
import { Writes } from "./writes.test-kit.ts";

type Operation = (client: Client) => Promise<unknown>;

const USERS = [RED, BLUE, CLERK, GUEST, RED, BLUE, RED, GUEST];
const MOVED = [RED, BLUE].flatMap(({ namespace }) =>
  ["", "a/", "b/", "q/", LOCKS].map((prefix) => namespace + prefix),
);
const ADMIN_ERRORS = ["NOT_BOOTSTRAPPED", "SHARDING_CONFLICT", "REVISION_COMPACTED"];
const PATIENT = { timeoutMs: 5000, leavesAfterMs: Infinity };

export class Workload {
  readonly calls: Calls;
  readonly writes: Writes;
  readonly contest: Contest;
  readonly watchers: Watcher[] = [];
  /** The number of operations in progress, without the watches. */
  running = 0;
  readonly #world: World;
  #isOn = true;

  constructor(world: World, nodes: Calls["nodes"]) {
    this.#world = world;
    this.calls = new Calls(world, nodes);
    this.writes = new Writes(this.calls);
    this.contest = new Contest(this.calls);
  }

  /** Connects the shards, spreads the keys over them, and creates the users. */
  async prepare([, ...others]: readonly ServiceCluster[]): Promise<void> {
    const { random } = this.#world;
    if (others.length > 0) {
      const spec = {
        shards: others.map(({ address }) => address),
        prefixes: ["t/"],
        balances: false,
        retainMs: 0,
      };
      await this.#insist("configure", (_, { deadline }, { node }) =>
        (node.shards as Shards).admin.configure(spec, deadline),
      );
      for (const shard of [1, 2]) await this.#insist("move", moving(random.pick(MOVED), shard));
    }
    const { users, roles } = DIRECTORY;
    await this.#insist(
      "user creation",
      changingUsers((before) => ({ ...before, users, roles })),
    );
  }

  start(): void {
    const { random, scenario, sleep } = this.#world;
    const { calls } = this;
    const operations = this.#operations();
    for (const user of [RED, BLUE]) void this.#track(grant(calls, calls.connect(user)));
    for (const user of USERS.slice(0, scenario.clients)) {
      this.#repeat(user, scenario.thinkUs / 1000, (client) => {
        // A burst of one kind of call at one node makes its limiters queue.
        const [operation, length] = [random.pick(operations), random.chance(0.08) ? 6 : 1];
        const burst = this.#track(Promise.all(Array.from({ length }, () => operation(client))));
        return Promise.race([burst, sleep(200)]);
      });
    }
    for (const user of [RED, RED, RED, BLUE])
      this.#repeat(user, 200, (client) => this.#track(this.contest.compete(client)));
    for (const user of [RED, BLUE, CLERK, GUEST]) {
      this.#repeat(user, 300, (client) => {
        const watcher = new Watcher(calls, client);
        this.watchers.push(watcher);
        return watcher.call.closed.promise;
      });
    }
    this.#administer();
  }

  stop(): void {
    this.#isOn = false;
  }

  /** Reads through every node, which also makes each shard apply what was decided for it. */
  async probe(): Promise<void> {
    const { sleep } = this.#world;
    const options = { name: "probe", access: "token", ...PATIENT } as const;
    await Promise.all(
      Array.from(this.calls.nodes.values(), async (node) => {
        const send = () =>
          this.calls.send({ user: RED, node }, options, async ({ gate }, context) => {
            await gate.checkShards(context);
            return await gate.newestPositionFor(context);
          });
        while ((await send()).result === null) await sleep(100);
      }),
    );
  }

  /** Lists the keys of each lease that still has some. */
  async readLeases(): Promise<void> {
    const { calls } = this;
    const reads = [RED, BLUE].flatMap((user) =>
      [...this.#world.commits.stateAt(Infinity, user).values()]
        .filter(({ lease }) => lease !== NO_LEASE)
        .map(({ lease }) => getLease(calls, calls.connect(user), lease)),
    );
    await Promise.all(reads);
  }

  /** Returns the kinds of operations, each as often as its weight. */
  #operations(): readonly Operation[] {
    const { calls, writes } = this;
    const kinds = [
      "put",
      "put",
      "put",
      "put",
      "putWithTtl",
      "delete",
      "deleteRange",
      "batch",
      "transact",
      "transact",
      "transact",
      "transact",
    ] as const;
    const others = [
      get,
      get,
      list,
      select,
      grant,
      grant,
      renew,
      renew,
      revoke,
      getLease,
      getLease,
      listLeases,
    ];
    return [
      ...kinds.map((kind) => (client: Client) => writes[kind](client)),
      ...others.map((operation) => (client: Client) => operation(calls, client)),
    ];
  }

  #administer(): void {
    const { random, scenario, sleep } = this.#world;
    const { calls } = this;
    const every = (meanMs: number, name: string, draw: () => Method<unknown>): void =>
      this.#repeat(ADMIN, meanMs, (client) =>
        this.#track(calls.send(client, { name, access: "admin", errors: ADMIN_ERRORS }, draw())),
      );
    if (scenario.isSharded)
      every(700, "move", () => moving(random.pick(MOVED), random.integer(0, 2)));
    every(4000, "compaction", () => {
      const revision = toRevision(Math.max(1, calls.floor - 15));
      return ({ keys }, context) => keys.write(context, { type: "compact", revision });
    });
    void this.#track(
      sleep((random.between(0.2, 0.7) * scenario.safetyUs) / 1000).then(() => this.#removeGuest()),
    );
  }

  async #removeGuest(): Promise<void> {
    const { random, queue, commits, sleep } = this.#world;
    const { calls } = this;
    const remove = changingUsers((before) => ({
      ...before,
      users: before.users.filter(({ name }) => name !== GUEST.name),
    }));
    for (; this.#isOn; await sleep(50)) {
      const options = {
        name: "user removal",
        access: "admin",
        timeoutMs: random.pick([300, 2500, 2500]),
      } as const;
      if ((await calls.send(calls.connect(ADMIN), options, remove)).result === null) continue;
      calls.removal = { atUs: queue.nowUs, revision: commits.revision };
      return;
    }
  }

  /** Repeats an administrator's call at a node of shard 0 until it succeeds. */
  async #insist(name: string, method: Method<unknown>): Promise<void> {
    const client = { user: ADMIN, node: this.calls.nodes.get("s0n1") as Client["node"] };
    const options = { name, access: "admin", errors: ADMIN_ERRORS, ...PATIENT } as const;
    while ((await this.calls.send(client, options, method)).call.code !== "OK")
      await this.#world.sleep(50);
  }

  async #track(operation: Promise<unknown>): Promise<void> {
    this.running += 1;
    await operation.catch(this.#world.failed);
    this.running -= 1;
  }

  #repeat(user: User, meanMs: number, operation: Operation): void {
    const { queue, random, failed } = this.#world;
    queue.schedule(random.exponential(meanMs * 1000), () => {
      if (this.#isOn)
        operation(this.calls.connect(user)).then(
          () => this.#repeat(user, meanMs, operation),
          failed,
        );
    });
  }
}

function moving(prefix: string, shard: number): Method<unknown> {
  return (_, { deadline }, { node }) =>
    (node.shards as Shards).admin.move(fromBound(prefix), shard, deadline);
}

function changingUsers(edit: (before: Directory) => Directory): Method<Directory> {
  return ({ users }, context) => users.change(context, { action: "changeUsers", about: {}, edit });
}
