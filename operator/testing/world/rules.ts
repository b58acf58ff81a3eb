/**
 * Safety rules that the simulated operator must obey under any fault: never destroy the last
 * majority of the data, and never replace a member for a problem that a new volume can't fix.
 */
import type { KVClusterSpec } from "../../src/model/index.ts";
import type { SimKubernetes, SimPod } from "./kubernetes.ts";
import { type Disk, quorumOf, type SimMember, type SimStore } from "./store.ts";

/** Thrown when the planner breaks a safety rule. The simulated operator never catches it. */
export class Violation extends Error {}

export interface Scene {
  readonly store: SimStore;
  readonly kubernetes: SimKubernetes;
}

function diskOf({ kubernetes }: Scene, { id }: SimMember): Disk | null {
  return kubernetes.claims.find(({ disk }) => disk?.nodeId === id)?.disk ?? null;
}

/** Reports whether a member's data exists. A deleted claim keeps it while a pod uses it. */
function isIntact(scene: Scene, member: SimMember): boolean {
  return diskOf(scene, member)?.isCorrupt === false;
}

/** Checks that a majority of voters still has its data. If not, the operator destroyed it. */
export function checkData(scene: Scene): void {
  const voters = scene.store.voters();
  const intact = voters.filter((voter) => isIntact(scene, voter));
  if (voters.length === 0 || intact.length >= quorumOf(voters.length)) return;
  const names = voters.map(({ name }) => name).join(", ");
  throw new Violation(`${intact.length} of ${voters.length} voters (${names}) have their data`);
}

/** Whether a member's data is intact and on a volume claim that isn't being deleted. */
function isLasting({ kubernetes }: Scene, { id }: SimMember): boolean {
  return kubernetes.claims.some(
    ({ disk, isDeleting }) => !isDeleting && disk?.nodeId === id && !disk.isCorrupt,
  );
}

/** Whether a quorum would still have durable data if one more voter lost its data. */
export function canLoseData(scene: Scene): boolean {
  const voters = scene.store.voters();
  const lasting = voters.filter((voter) => isLasting(scene, voter));
  return lasting.length - 1 >= quorumOf(voters.length);
}

/**
 * Checks a scale-down.
 * @throws Violation if the store's data would then depend on its pods
 */
export function checkScaleDown(scene: Scene, member: SimMember): void {
  if (member.role === "learner" || !isLasting(scene, member)) return;
  const rest = scene.store.voters().filter(({ id }) => id !== member.id);
  const lasting = rest.filter((voter) => isLasting(scene, voter));
  if (lasting.length >= quorumOf(rest.length)) return;
  throw new Violation(`${member.name} has data, and ${lasting.length} others would keep theirs`);
}

/**
 * Checks a replacement.
 * @throws Violation unless the member is lost, corrupt or unreachable
 */
export function checkReplacement(scene: Scene, member: SimMember, replicas: number): void {
  const { kubernetes, store } = scene;
  if (!isIntact(scene, member)) return;
  const claim = kubernetes.claims.find(({ disk }) => disk?.nodeId === member.id);
  const pod = kubernetes.pods.find(({ name }) => name === member.name);
  if (claim?.isDeleting !== true && !isOnLostMachine(kubernetes, pod)) {
    throw new Violation(`${member.name} is replaced, and its volume and machine are fine`);
  }
  if (member.role === "learner") return;
  const rest = store.voters().filter((one) => one.id !== member.id && isIntact(scene, one));
  if (rest.length >= store.othersNeeded(replicas)) return;
  throw new Violation(`${member.name} has data, and only ${rest.length} others would have it`);
}

/** Whether the member must move to a new volume because the spec names another storage class. */
export function isToMove({ kubernetes }: Scene, member: SimMember, spec: KVClusterSpec): boolean {
  const wanted = spec.storage.storageClassName;
  const claim = kubernetes.claims.find(
    ({ ordinal }) => member.name === `${kubernetes.name}-${ordinal}`,
  );
  if (wanted === undefined || claim === undefined) return false;
  return !Object.values(claim.storageClass ?? {}).includes(wanted);
}

/**
 * Checks that a voter may be removed to move it to a new storage class.
 * @throws Violation if fewer than `spec.replicas` copies remain, or no member has tried the class
 */
export function checkMove(scene: Scene, member: SimMember, spec: KVClusterSpec): void {
  const rest = scene.store.voters().filter((one) => one.id !== member.id && isLasting(scene, one));
  if (rest.length < spec.replicas) {
    throw new Violation(`${member.name} moves, and only ${rest.length} others have the data`);
  }
  const isExtra = member.name === `${scene.kubernetes.name}-${spec.replicas}`;
  if (isExtra || rest.some((one) => !isToMove(scene, one, spec))) return;
  throw new Violation(`${member.name} moves to a storage class that no voter has`);
}

function isOnLostMachine(kubernetes: SimKubernetes, pod: SimPod | undefined): boolean {
  if (pod === undefined || pod.isUp) return false;
  // Count a machine that just came back as lost until its kubelet reports or removes the pod.
  const isHanging = pod.deletingUntil !== null && kubernetes.now > pod.deletingUntil;
  const isSilent = pod.wasReady && !pod.isReady;
  return isHanging || isSilent || !kubernetes.isNodeUp(pod.nodeName);
}
