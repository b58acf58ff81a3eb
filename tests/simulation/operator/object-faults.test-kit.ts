/** Simulated faults in which users, quotas and webhooks change or block Kubernetes objects. */
import type { KubeObject } from "../../../operator/src/model/index.ts";
import type { Random } from "../../../operator/testing/world/random.ts";
import type { World } from "../../../operator/testing/world/world.ts";
import { mutate } from "./scenarios.test-kit.ts";

type Fault = (world: World, random: Random) => void;

const generated = [
  { name: "demo-auth", key: "jwt-secret" },
  { name: "demo-keyring", key: "key-ring.json" },
  { name: "demo-peer", key: "peer-secret" },
];

/** Deletes a random child object with kubectl. A StatefulSet's pods are orphaned, not deleted. */
const deleteChild: Fault = (world, random) => {
  const keys = [...world.children.keys()];
  if (keys.length > 0) world.deleteChild(random.pick(keys));
};

const deleteSecret: Fault = ({ secrets }, random) =>
  void secrets.delete(random.pick(generated).name);

const forbidden = ["Service", "NetworkPolicy", "PodDisruptionBudget", "ConfigMap", "StatefulSet"];

const forbid: Fault = (world, random) => {
  const kind = random.pick(forbidden);
  world.forbid = (object: KubeObject) => (object.kind === kind ? "exceeded quota" : null);
};

const allow: Fault = (world) => {
  world.forbid = () => null;
  world.replacementError = null;
};

const forbidReplacement: Fault = (world) => {
  world.replacementError = "exceeded quota: count/statefulsets.apps=1";
};

const installWebhook: Fault = (world) => mutate(world);

const removeWebhook: Fault = (world) => {
  world.webhook = (object) => object;
};

const faults: readonly Fault[] = [
  ...[deleteChild, deleteChild, deleteSecret, forbid, allow, forbidReplacement],
  ...[installWebhook, removeWebhook],
];

export function disturb(world: World, random: Random): void {
  random.pick(faults)(world, random);
}

/** Ends the faults: raises quotas, removes webhooks and restores lost Secrets as advised. */
export function repairObjects(world: World, random: Random): void {
  allow(world, random);
  removeWebhook(world, random);
  // Restore deleted Secrets only if volumes exist. Without any, the operator recreates them.
  if (world.kubernetes.claims.length === 0) return;
  for (const { name, key } of generated) {
    if (world.secrets.has(name)) continue;
    world.secrets.set(name, {
      name,
      uid: `${name}-back`,
      keys: [key],
      isOwned: false,
      error: null,
    });
  }
}
