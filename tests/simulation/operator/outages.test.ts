/**
 * Tests that the status reflects what clients see, with simulated outages that Raft doesn't notice.
 * After a grace period, a failing write must always show in Available or Degraded.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { type Condition, conditionOf } from "../../../operator/src/model/index.ts";
import { makeSpec } from "../../../operator/testing/model/plan.ts";
import { accidents, strike } from "../../../operator/testing/world/faults.ts";
import {
  breakPods,
  failedWrites,
  loseService,
  mutateService,
  outages,
} from "../../../operator/testing/world/outages.ts";
import type { World } from "../../../operator/testing/world/world.ts";
import { seed as firstSeed, isLong } from "../../budget.test-kit.ts";
import { install, Stage } from "./scenario.test-kit.ts";
import { loseVolume } from "./scenarios.test-kit.ts";

const PASS_MS = 5_000;
/** The longest grace period before the status reports an outage, plus Kubernetes' own delay. */
const GRACE_MS = 90_000;

function get({ cluster }: World, type: Condition["type"]): Condition {
  return conditionOf(cluster.status, type) ?? assert.fail(`no condition ${type}`);
}

function brief(world: World, type: Condition["type"]): string {
  return `${get(world, type).status} ${get(world, type).reason}`;
}

/** Runs the operator, and checks after each reconcile that the status matches what clients see. */
async function watch(stage: Stage, ms: number): Promise<void> {
  const { world } = stage;
  let failingSince = new Map<string, number>();
  for (let passed = 0; passed < ms; passed += PASS_MS) {
    await stage.pass();
    const causes = failedWrites(world);
    failingSince = new Map(
      causes.map(({ source }) => [source, failingSince.get(source) ?? world.now]),
    );
    const [available, degraded] = [get(world, "Available"), get(world, "Degraded")];
    const reported = [
      ...(available.status === "False" ? [available.message] : []),
      ...(degraded.status === "True" ? [degraded.message] : []),
    ].join("\n");
    for (const cause of causes) {
      if (world.now - (failingSince.get(cause.source) ?? 0) < GRACE_MS) continue;
      assert.match(
        reported,
        cause,
        `${cause}: ${JSON.stringify(world.cluster.status?.conditions)}`,
      );
    }
    if (get(world, "Stalled").status === "False") continue;
    assert.notEqual(get(world, "Ready").status, "True");
  }
}

/** `SEED=17 WALKS=1 node …` replays one random run. */
const walks = Number(process.env["WALKS"] || (isLong ? 400 : Object.keys(outages).length));

test("a write that keeps failing shows in Available or Degraded, with its cause", async () => {
  const all = Object.entries(outages);
  for (let seed = firstSeed; seed < firstSeed + walks; seed += 1) {
    const stage = new Stage({ worldSeed: seed });
    const { world } = stage;
    world.create({ replicas: world.random.pick([1, 2, 3, 3, 3, 5]) });
    await stage.settle("install");
    const first = all[seed % all.length] ?? assert.fail();
    try {
      for (const [name, begin] of [first, world.random.pick(all)]) {
        world.log.push(`outage: ${name}`);
        begin(world);
        if (world.random.chance(0.3)) strike(world, accidents);
        await watch(stage, GRACE_MS + 40_000);
      }
    } catch (error) {
      if (walks === 1) console.log(world.log.slice(-40).join("\n"));
      throw new Error(`seed ${seed}`, { cause: error });
    }
  }
});

test("sidecars that crash in every pod are reported, and a correction is rolled out", async () => {
  const stage = await install({ replicas: 3, image: "kv:1" });
  const { world } = stage;
  breakPods(world, world.kubernetes.pods, "sidecar");
  await watch(stage, 15_000);
  assert.equal(brief(world, "Available"), "False NoEndpoints");
  assert.equal(brief(world, "Degraded"), "True PodFailing");
  assert.match(get(world, "Degraded").message, /demo-2: CrashLoopBackOff: .*\(container log\)/);
  assert.equal(brief(world, "Stalled"), "False AsExpected");
  await watch(stage, 120_000);
  assert.equal(brief(world, "Stalled"), "True PodFailing");
  assert.equal(get(world, "Progressing").status, "False");
  world.editSpec({ image: "kv:2" });
  for (let pass = 0; pass < 60 && world.cluster.status?.ready !== "3/3"; pass += 1) {
    await stage.pass();
    assert.equal(brief(world, "Stalled"), "False AsExpected");
    assert.notEqual(world.store.leader, null);
  }
  await stage.settle("the correction");
  assert.equal(brief(world, "Ready"), "True AsSpecified");
});

test("a full disk makes the cluster Degraded, or unavailable if it's the leader's", async () => {
  const stage = await install({ replicas: 3, image: "kv:1" });
  const { world } = stage;
  const diskAt = (ordinal: number) => world.kubernetes.claimAt(ordinal)?.disk ?? assert.fail();
  diskAt(1).alarm = "DISK_FULL";
  await stage.pass();
  assert.equal(brief(world, "Available"), "True QuorumHealthy");
  assert.equal(brief(world, "Degraded"), "True DiskFull");
  world.store.lead(diskAt(1).nodeId);
  await stage.pass();
  assert.equal(brief(world, "Available"), "False WritesRejected");
  diskAt(1).alarm = null;
  await stage.pass();
  assert.equal(brief(world, "Ready"), "True AsSpecified");
  assert.equal(brief(world, "Degraded"), "False AsExpected");
});

const { storage, service } = makeSpec();

interface Case {
  readonly begin: (world: World) => void;
  readonly afterMs: number;
  /** The expected conditions Available, Degraded and Stalled. */
  readonly expected: readonly [string, string, string];
  readonly message: RegExp;
}

const cases: Readonly<Record<string, Case>> = {
  "a Service that can't be recreated": {
    begin: loseService,
    afterMs: 70_000,
    expected: ["False NoEndpoints", "True ObjectFailing", "True ObjectFailing"],
    message: /^Service demo is missing Could not apply Service demo \(forbidden\)/,
  },
  "a resize that the storage class rejects": {
    begin: (world) => {
      world.volumeGrowth = "rejected";
      world.editSpec({ storage: { ...storage, size: "2Gi" } });
    },
    afterMs: 70_000,
    expected: ["True QuorumHealthy", "True ActionFailed", "True ActionFailed"],
    message: /^Could not grow claim data-demo-0/,
  },
  "a selector that a webhook changes": {
    begin: (world) => mutateService(world, { selector: { app: "other" } }),
    afterMs: 135_000,
    expected: ["False NoEndpoints", "True ObjectFailing", "True ObjectFailing"],
    message: /the selector of Service demo doesn't match/,
  },
  "a load balancer without an address": {
    begin: (world) => world.editSpec({ service: { ...service, type: "LoadBalancer" } }),
    afterMs: 315_000,
    expected: ["True QuorumHealthy", "True ObjectFailing", "False AsExpected"],
    message: /Service demo has no load balancer address/,
  },
  "a resize that never finishes": {
    begin: (world) => {
      world.volumeGrowth = "pending";
      world.editSpec({ storage: { ...storage, size: "2Gi" } });
    },
    afterMs: 325_000,
    expected: ["True QuorumHealthy", "True VolumeFailing", "False AsExpected"],
    message: /data-demo-0 hasn't grown from 1Gi to 2Gi/,
  },
  "a claim whose volume was deleted under a running pod": {
    begin: ({ kubernetes }) => Object.assign(kubernetes.claimAt(1) ?? {}, { isLost: true }),
    afterMs: 5_000,
    expected: ["True QuorumHealthy", "True VolumeFailing", "False AsExpected"],
    message: /data-demo-1 has lost its PersistentVolume/,
  },
  "two lost volumes": {
    begin: (world) => {
      world.mayLoseData = true;
      for (const ordinal of [1, 2]) loseVolume(ordinal)(world);
    },
    afterMs: 30_000,
    expected: ["False RecoveryRequired", "True RecoveryRequired", "True RecoveryRequired"],
    message: /demo-1 is blank; demo-2 is blank\. .* kubectl kv recover demo -n test$/,
  },
};

for (const [name, { begin, afterMs, expected, message }] of Object.entries(cases)) {
  test(`the Available, Degraded and Stalled conditions describe this outage: ${name}`, async () => {
    const stage = await install({ replicas: 3, image: "kv:1" });
    const { world } = stage;
    begin(world);
    await watch(stage, afterMs);
    const types = ["Available", "Degraded", "Stalled"] as const;
    assert.deepEqual(
      types.map((type) => brief(world, type)),
      expected,
    );
    assert.match(get(world, "Degraded").message, message);
  });
}
