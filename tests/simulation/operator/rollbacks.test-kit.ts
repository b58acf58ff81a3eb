/** Runs the whole operator while volumes go back in time and links fail. */

import { plan } from "../../../operator/src/model/index.ts";
import type { Planner } from "../../../operator/src/reconcile/index.ts";
import { setStorageClass } from "../../../operator/testing/world/faults.ts";
import { LoggedWorld } from "../../../operator/testing/world/logged-world.ts";
import type { World } from "../../../operator/testing/world/world.ts";
import { condition, ShardedStage, sharded } from "./shards.test-kit.ts";

interface Options {
  readonly plan?: Planner;
  readonly isLegacy?: boolean;
}

export class RollbackStage extends ShardedStage {
  declare readonly world: LoggedWorld;

  constructor(seed: number, { isLegacy, ...options }: Options = {}) {
    super({ seed, ...options }, new LoggedWorld(seed, isLegacy));
    this.onReconciled = (shard) => this.world.checkReady(shard);
  }

  override async pass(shard: World): Promise<number> {
    if (shard.findCluster() === null) return 0;
    const before = this.world.claims();
    const writes = await super.pass(shard);
    this.world.checkDeletions(before);
    return writes;
  }

  /**
   * Runs until the store is Ready with its current spec.
   * @returns that moment
   */
  async ready(): Promise<number> {
    await this.until(
      (writes) => writes === 0 && condition(this.parent, "Ready").startsWith("True"),
    );
    return this.world.moments.length - 1;
  }

  /** Lets time pass while the operator is down. */
  leaveAlone(ticks: number): void {
    for (let tick = 0; tick < ticks; tick += 1) this.parent.tick();
  }

  /** Deletes all objects, and recreates them as Velero does: with new UIDs, without a status. */
  restoreObjects(): void {
    const { spec } = this.parent.cluster;
    this.parent.log.push("the objects are restored");
    this.parent.delete();
    for (const { kubernetes, recovery } of this.world.shards) {
      recovery.cancel();
      kubernetes.pods = [];
      kubernetes.claims = kubernetes.claims.map((claim) => ({
        ...claim,
        uid: kubernetes.newUid(),
        wasCreatedBlank: false,
      }));
    }
    this.parent.create(spec);
  }
}

type Change = (stage: RollbackStage, shard: World) => void;

/** Any set of volumes goes back, to one moment or to one each. */
const rollBack: Change = ({ world }, shard) => {
  const { random } = shard;
  const now = world.moments.length;
  const earlier = (): number => now - 1 - random.below(Math.min(now, random.pick([3, 20, now])));
  const [common, share] = [random.chance(0.6) ? earlier() : null, random.pick([0.4, 0.7, 1])];
  for (const one of random.chance(0.3) ? world.shards : [shard]) {
    for (const claim of one.kubernetes.claims)
      if (random.chance(share)) world.rollBack(one, claim, common ?? earlier());
  }
};

/** Any single link fails, and the previous one works again. */
const cutLink: Change = ({ world }, { random, kubernetes, log }) => {
  const pod = (): string => random.pick(kubernetes.pods)?.name ?? "";
  world.cut = random.pick([
    [pod(), pod()],
    ["operator", pod()],
    ["demo", random.pick(world.shards).name],
  ]);
  log.push(`link ${world.cut.join(" to ")} fails`);
};

const loseMachine: Change = (_, { kubernetes, random, log }) => {
  const pod = random.pick(kubernetes.pods);
  log.push(`the machine of ${pod?.name} fails`);
  if (pod?.nodeName) kubernetes.nodes.set(pod.nodeName, kubernetes.now);
};

const repair: Change = ({ world }, { kubernetes, log }) => {
  log.push("machines and links are repaired");
  world.cut = [];
  for (const name of kubernetes.nodes.keys()) kubernetes.nodes.set(name, null);
};

const scale: Change = ({ parent }) =>
  parent.editSpec({ replicas: parent.random.pick([1, 2, 3, 3, 5]) });

const reshard: Change = (stage, shard) => {
  const { parent } = stage;
  if (parent.cluster.spec.sharding === undefined) scale(stage, shard);
  else parent.editSpec(sharded(parent.random.pick([1, 1, 2, 3])));
};

const recover: Change = ({ world }) => {
  for (const shard of world.shards) {
    if (condition(shard, "Available").startsWith("False RecoveryRequired"))
      shard.recovery.request(`recovery-${shard.now}`);
  }
};

/** The others go back in time just when a member with the latest writes becomes unreachable. */
const rollBackOthers: Change = ({ world }, shard) => {
  const { kubernetes, random } = shard;
  const pod = random.pick(kubernetes.pods);
  if (pod?.nodeName == null) return;
  shard.log.push(`${pod.name} becomes unreachable`);
  if (random.chance(0.6)) kubernetes.nodes.set(pod.nodeName, kubernetes.now);
  else world.cut = ["operator", pod.name];
  const moment = world.moments.length - 1 - random.below(random.pick([4, world.moments.length]));
  for (const claim of kubernetes.claims)
    if (claim.ordinal !== pod.ordinal) world.rollBack(shard, claim, moment);
};

const operations: readonly Change[] = [
  ...[scale, reshard, reshard, reshard, repair],
  ({ parent }) => setStorageClass(parent, parent.random.pick(["standard", "fast"])),
  (stage) => stage.restoreObjects(),
];
const faults = [
  rollBack,
  rollBack,
  rollBack,
  rollBackOthers,
  rollBackOthers,
  cutLink,
  cutLink,
  loseMachine,
];

/** Skips the plan before the nodes are queried. The next one has the same repairs. */
function withoutEarlyPlan(planner: Planner): Planner {
  const idle = { actions: [], events: [], statusEvents: [], requeueAfterMs: 0 };
  return (observed, defaults) =>
    observed.nodes.length === 0 && observed.pods.some(({ ip }) => ip !== null)
      ? { ...idle, status: observed.cluster.status ?? {} }
      : planner(observed, defaults);
}

/** Makes one change, and runs the operator for some rounds. It may be down at first. */
async function step(
  stage: RollbackStage,
  changes: readonly Change[],
  rounds: number,
): Promise<void> {
  const { random, shards } = stage.parent;
  random.pick(changes)(stage, random.pick(shards.filter((one) => one.findCluster() !== null)));
  stage.leaveAlone(random.pick([0, 0, 6]));
  const pace = random.pick([0, 3, 5]);
  for (let round = 0; round < rounds; round += 1) {
    await stage.round();
    stage.leaveAlone(pace);
  }
}

/**
 * Runs one seed.
 * @throws Error whose cause is the violation
 */
export async function walk(seed: number, options: Options = {}): Promise<void> {
  const stage = new RollbackStage(seed, {
    ...options,
    plan: withoutEarlyPlan(options.plan ?? plan),
  });
  const { parent } = stage;
  const { random } = parent;
  const spec =
    seed % 3 === 0
      ? { ...sharded(2), replicas: random.pick([1, 1, 3]) }
      : { replicas: random.pick([1, 3, 3]) };
  try {
    parent.create({
      ...spec,
      repair: { enabled: true, replaceAfterSeconds: 60, replacementsPerDayMax: 100 },
    });
    await stage.ready();
    stage.isErratic = true;
    for (let turn = 0; turn < 3; turn += 1) {
      if (random.chance(0.5)) recover(stage, parent);
      await step(stage, operations, random.below(10));
      if (random.chance(0.3)) await step(stage, faults, 0);
      await step(stage, faults, random.pick([2, 8, 10]));
    }
  } catch (cause) {
    if (process.env["WALKS"] === "1") console.log(parent.log.join("\n"), stage.describe());
    throw new Error(`seed ${seed}: ${cause}`, { cause });
  }
}
