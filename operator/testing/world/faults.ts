/** The faults that users, machines and disks inject into a simulated world. */

import { conditionOf } from "../../src/model/index.ts";
import type { BadImage, SimPod } from "./kubernetes.ts";
import { canLoseData } from "./rules.ts";
import type { World } from "./world.ts";

type Fault = (world: World) => void;

type Chances = readonly (readonly [weight: number, name: string, fault: Fault])[];

const faults: Chances = [
  [
    4,
    "scale",
    (world) => world.editSpec({ replicas: world.random.pick([0, 1, 1, 2, 3, 3, 4, 5, 5]) }),
  ],
  [4, "image", (world) => world.editSpec({ image: world.random.pick(["kv:1", "kv:2", "kv:3"]) })],
  [2, "bad edit", badEdit],
  [2, "delete claims", deleteClaims],
  [1, "wrong clock", setClock],
  [1, "no operator", leaveAlone],
  [1, "pause", (world) => world.editSpec({ paused: world.random.chance(0.5) })],
  [
    1,
    "pause roll",
    (world) => world.editSpec({ updatePolicy: { pause: world.random.chance(0.4) } }),
  ],
  [4, "delete pod", onPod(deletePod)],
  [2, "force delete pod", onPod(forceDeletePod)],
  [3, "kill node", killNode],
  [4, "start node", startNode],
  [3, "lose volume", onPod(loseVolume)],
  [2, "corrupt disk", onPod(corruptDisk)],
  [2, "scale the StatefulSet", scaleStatefulSet],
  [1, "delete the StatefulSet, orphaned", orphan],
  [2, "depose the leader", deposeLeader],
  [2, "change the writes", changeWrites],
  [1, "quota", limitPods],
];

const changesOfUsers: ReadonlySet<string> = new Set([
  ...["scale", "image", "bad edit", "pause", "pause roll"],
  ...["scale the StatefulSet", "delete the StatefulSet, orphaned"],
]);

/** The faults that don't involve a user changing the KVCluster or its StatefulSet. */
export const accidents: Chances = faults.filter(([, name]) => !changesOfUsers.has(name));

/** All faults, plus frequent changes of the storage class, at times to one that doesn't exist. */
export const faultsWithMoves: Chances = [
  ...faults,
  [
    12,
    "storage class",
    (world) => setStorageClass(world, world.random.pick(["standard", "fast", "fast", "missing"])),
  ],
];

export function setStorageClass(world: World, name: string | undefined): void {
  const { storageClassName: _, ...storage } = world.cluster.spec.storage;
  world.editSpec({
    storage: name === undefined ? storage : { ...storage, storageClassName: name },
  });
}

export function strike(world: World, chances: Chances = faults): void {
  let at = world.random.below(chances.reduce((sum, [weight]) => sum + weight, 0));
  for (const [weight, name, fault] of chances) {
    at -= weight;
    if (at >= 0) continue;
    world.log.push(`fault: ${name}`);
    fault(world);
    world.remember();
    return;
  }
}

function onPod(fault: (world: World, pod: SimPod) => void): Fault {
  return (world) => {
    const { pods } = world.kubernetes;
    if (pods.length === 0) return;
    const pod = world.random.pick(pods);
    world.log.push(`  ${pod.name} ${pod.uid}`);
    fault(world, pod);
  };
}

/** Edits the spec so that new pods don't start or can't be scheduled, until the next edit. */
function badEdit(world: World): void {
  const { random } = world;
  const what = random.pick<BadImage>(["broken", "huge", "mute"]);
  world.editSpec({ image: `${what}:${random.below(3)}` });
}

/** Simulates `kubectl delete pvc` for one or all claims. A claim remains while a pod uses it. */
export function deleteClaims(world: World): void {
  const { kubernetes, random } = world;
  // Inject no volume claim deletion until the store exists and has a cluster ID.
  if (world.cluster.status?.clusterId === undefined) return;
  const isOfAll = random.chance(0.3);
  for (const claim of isOfAll ? kubernetes.claims : [random.pick(kubernetes.claims)]) {
    const pod = kubernetes.podAt(claim?.ordinal ?? -1);
    // A claim's deletion waits for its pod, unless a scale-down is about to delete that pod.
    const isSurplus = (claim?.ordinal ?? 0) >= (kubernetes.statefulSet?.replicas ?? Infinity);
    const isProtected =
      !isSurplus && pod?.deletingUntil === null && kubernetes.isNodeUp(pod.nodeName);
    if (claim !== undefined && (isProtected || canLoseData(world))) claim.isDeleting = true;
  }
}

function setClock(world: World): void {
  const errorMs = world.random.pick([0, 3_600_000, -3_600_000]);
  for (const shard of world.shards) shard.clockErrorMs = errorMs;
}

/** Advances the simulation without reconciles, as if the operator were slow to restart. */
function leaveAlone(world: World): void {
  for (let ticks = world.random.below(60); ticks > 0; ticks--) world.tick();
}

/** Reports whether deleting a pod is safe. A pending deletion of its claim would then finish. */
function isFree(world: World, pod: SimPod): boolean {
  return world.kubernetes.claimAt(pod.ordinal)?.isDeleting !== true || isExpendable(world, pod);
}

function deletePod(world: World, pod: SimPod): void {
  if (isFree(world, pod)) world.kubernetes.deletePod(pod);
}

function forceDeletePod(world: World, pod: SimPod): void {
  if (isFree(world, pod)) world.kubernetes.removePod(pod);
}

function killNode(world: World): void {
  const { kubernetes, random, log } = world;
  const name = random.pick([...kubernetes.nodes.keys()]);
  log.push(`  ${name}`);
  const isNeeded = (shard: World): boolean =>
    shard.kubernetes.pods.some((pod) => pod.nodeName === name && !isFree(shard, pod));
  if (world.shards.some(isNeeded)) return;
  if (kubernetes.nodes.get(name) === null) kubernetes.nodes.set(name, kubernetes.now);
}

function startNode({ kubernetes, random }: World): void {
  kubernetes.nodes.set(random.pick([...kubernetes.nodes.keys()]), null);
}

/** Reports whether a pod's data may be lost. Faults must never destroy a majority's data. */
function isExpendable(world: World, pod: SimPod): boolean {
  const id = world.nodes.diskOf(pod)?.nodeId;
  const isVoter = world.store.voters().some((voter) => voter.id === id);
  return !isVoter || canLoseData(world);
}

function loseVolume(world: World, pod: SimPod): void {
  if (!isExpendable(world, pod)) return;
  const { kubernetes } = world;
  kubernetes.claims = kubernetes.claims.filter(({ ordinal }) => ordinal !== pod.ordinal);
  kubernetes.removePod(pod);
}

function corruptDisk(world: World, pod: SimPod): void {
  const disk = world.nodes.diskOf(pod);
  if (disk !== null && isExpendable(world, pod)) disk.isCorrupt = true;
}

function scaleStatefulSet(world: World): void {
  const { statefulSet, claims } = world.kubernetes;
  if (statefulSet === null || claims.some(({ isDeleting }) => isDeleting)) return;
  world.scaleStatefulSet(world.random.below(7));
}

function orphan(world: World): void {
  world.deleteChild(world.statefulSetKey);
}

function changeWrites(world: World): void {
  world.writes = world.random.pick([0, 5, 50, 300]);
}

function limitPods({ kubernetes, random }: World): void {
  kubernetes.podsMax = random.pick([2, 3, Number.POSITIVE_INFINITY]);
}

function deposeLeader({ store, kubernetes, random }: World): void {
  const live = kubernetes.live();
  const able = store.voters().filter(({ id }) => store.isUp(id, live));
  if (store.leader !== null && able.length > 0) store.lead(random.pick(able).id);
}

/**
 * Fixes the image of pods that can't start, as `kubectl set image pod/NAME` would. It's for pods
 * whose volume claim is being deleted, since deleting such a pod would lose its data.
 */
export function correctKeptPods({ kubernetes }: World): void {
  for (const { ordinal, isDeleting } of kubernetes.claims) {
    const pod = kubernetes.podAt(ordinal);
    if (isDeleting && pod !== undefined && !pod.isStarted) pod.image = "kv:9";
  }
}

/** Stops injecting failures, and brings all machines back up. */
export function repairMachines(world: World): void {
  const { kubernetes } = world;
  correctKeptPods(world);
  for (const name of kubernetes.nodes.keys()) kubernetes.nodes.set(name, null);
  kubernetes.podsMax = Number.POSITIVE_INFINITY;
  world.writes = 5;
  world.clockErrorMs = 0;
}

/** Ends all faults, sets a working image, and unpauses the cluster. */
export function heal(world: World, replicas: number): void {
  const { kubernetes } = world;
  repairMachines(world);
  const [only, ...others] = world.store.voters();
  const isLastCopy =
    others.length === 0 &&
    kubernetes.claims.some(({ disk, isDeleting }) => isDeleting && disk?.nodeId === only?.id);
  world.editSpec({
    // If the only voter's claim is being deleted, scale to 3 so that its data gets copied.
    replicas: isLastCopy ? 3 : replicas,
    image: "kv:9",
    paused: false,
    updatePolicy: { pause: false },
  });
}

/** Runs the `kubectl delete pvc` commands in the condition Degraded, as a person would. */
export function deleteKeptClaims(world: World): void {
  const { message = "" } = conditionOf(world.findCluster()?.status, "Degraded") ?? {};
  const names = [...message.matchAll(/delete pvc (.*?) --wait/g)].flatMap(([, list]) =>
    list?.split(" "),
  );
  for (const claim of world.shards.flatMap(({ kubernetes }) => kubernetes.claims))
    claim.isDeleting ||= names.includes(claim.name);
}
