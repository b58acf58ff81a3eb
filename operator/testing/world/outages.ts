/** Simulates outages that Raft doesn't notice, and clients whose writes to the Service fail. */
import { at, listOf, recordOf } from "../../src/kube/client/decode-json.ts";
import { childLabels, type KubeObject } from "../../src/model/index.ts";
import { STORE_LABEL } from "../../src/model/names.ts";
import { type BadImage, isBad, type SimPod } from "./kubernetes.ts";
import type { World } from "./world.ts";

export const SERVICE = "Service/demo";

/** Every way in which an edit of the pod template can go wrong. */
export const badImages: readonly BadImage[] = [
  ...(["broken", "huge", "mute"] as const),
  ...(["sidecar", "gated", "keyless", "isolated", "hidden"] as const),
];

/** The image failures that can also affect pods that are already running. */
export const defects: readonly BadImage[] = ["sidecar", "gated", "keyless", "isolated", "hidden"];

/**
 * Tries a write through every endpoint of the Service.
 * @returns for each kind of failure, a pattern that a message about its cause has to match
 */
export function failedWrites(world: World): readonly RegExp[] {
  const service = (world.parent ?? world).children.get(SERVICE);
  if (service === undefined || !routesToPods(service)) return [/Service demo\b/];
  const endpoints = world.kubernetes.pods.filter(({ isInService }) => isInService);
  if (endpoints.length === 0) return [new RegExp(`${world.name}-\\d|every node is blank`)];
  return endpoints.flatMap((pod) => failedWriteThrough(world, pod) ?? []);
}

function routesToPods(service: KubeObject): boolean {
  const labels: Record<string, string> = { ...childLabels("demo"), [STORE_LABEL]: "demo" };
  const selector = Object.entries(recordOf(at(service, "spec", "selector")) ?? {});
  const hasPort = listOf(at(service, "spec", "ports")).some(
    (port) => at(port, "port") === 5000 && at(port, "targetPort") === "http",
  );
  return hasPort && selector.length > 0 && selector.every(([key, value]) => labels[key] === value);
}

function failedWriteThrough(world: World, pod: SimPod): RegExp | null {
  const { nodes, store, kubernetes } = world;
  if (!pod.isUp || isBad(pod, "hidden") || !nodes.isServing(pod)) return new RegExp(pod.name);
  const own = nodes.diskOf(pod)?.alarm;
  if (own != null) return new RegExp(`${pod.name}: ${own}`);
  const leader = kubernetes.live().find(({ disk }) => disk?.nodeId === store.leader);
  return leader?.disk?.alarm === "DISK_FULL" ? new RegExp(leader.pod) : null;
}

function somePods({ kubernetes, random }: World): readonly SimPod[] {
  return random.chance(0.5) ? kubernetes.pods : kubernetes.pods.filter(() => random.chance(0.4));
}

/** Injects a failure into running pods. It lasts until they are replaced. */
export function breakPods(world: World, pods: readonly SimPod[], defect: BadImage): void {
  world.log.push(`  ${defect}: ${pods.map(({ name }) => name).join(", ")}`);
  for (const pod of pods) pod.defect = defect;
}

function raiseAlarms(world: World): void {
  const codes = ["DISK_FULL", "DISK_LOW", "AUDIT_LOG_BLOCKED", "WRITES_FAILING"] as const;
  const code = world.random.pick(codes);
  for (const pod of somePods(world)) {
    const disk = world.nodes.diskOf(pod);
    if (disk !== null) disk.alarm = code;
  }
}

/** Simulates an outage: deletes the Service, and makes a quota block its recreation. */
export function loseService(world: World): void {
  world.deleteChild(SERVICE);
  world.forbid = ({ kind, metadata }) =>
    `${kind}/${metadata.name}` === SERVICE ? "exceeded quota" : null;
}

/** Simulates a mutating webhook that sets the Service's fields now and at every apply. */
export function mutateService(world: World, fields: object): void {
  const mutate = (object: KubeObject): KubeObject =>
    `${object.kind}/${object.metadata.name}` === SERVICE
      ? { ...object, spec: { ...recordOf(object["spec"]), ...fields } }
      : object;
  world.webhook = mutate;
  const live = world.children.get(SERVICE);
  if (live !== undefined) world.children.set(SERVICE, mutate(live));
}

function failResize(world: World): void {
  world.volumeGrowth = world.random.pick(["pending", "rejected"] as const);
  world.editSpec({ storage: { ...world.cluster.spec.storage, size: "2Gi" } });
}

/** The simulated outages, by name. None of them ends without an intervention. */
export const outages: Readonly<Record<string, (world: World) => void>> = {
  "pods break": (world) => breakPods(world, somePods(world), world.random.pick(defects)),
  "a bad edit": (world) => world.editSpec({ image: `${world.random.pick(badImages)}:1` }),
  "nodes reject writes": raiseAlarms,
  "the Service is lost": loseService,
  "the selector is changed": (world) => mutateService(world, { selector: { app: "other" } }),
  "the port is changed": (world) => mutateService(world, { ports: [{ port: 80, name: "http" }] }),
  "a resize fails": failResize,
  "pods restart, and some find no room": (world) => {
    world.kubernetes.unschedulableFrom = world.random.below(3);
    for (const pod of somePods(world)) world.kubernetes.deletePod(pod);
  },
  "volumes are lost, and no new ones are provisioned": (world) => {
    const { kubernetes } = world;
    world.mayLoseData = true;
    kubernetes.isProvisioning = world.random.chance(0.5);
    for (const pod of somePods(world)) {
      kubernetes.claims = kubernetes.claims.filter(({ ordinal }) => ordinal !== pod.ordinal);
      kubernetes.removePod(pod);
    }
  },
};
