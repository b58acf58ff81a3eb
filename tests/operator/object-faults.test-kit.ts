/** What people, quotas and policy engines do to the Kubernetes objects of a cluster. */
import type { KubeObject } from "../../operator/src/model/index.ts";
import type { Random } from "../../operator/testing/model/plan/world-random.ts";
import type { ApiServer } from "./api-server.test-kit.ts";
import { mutate } from "./scenarios.test-kit.ts";

type Fault = (server: ApiServer, random: Random) => void;

const generated = [
  { name: "demo-auth", key: "jwt-secret" },
  { name: "demo-keyring", key: "key-ring.json" },
  { name: "demo-peer", key: "peer-secret" },
];

/** `kubectl delete`: of a StatefulSet with its pods left alone. */
const deleteChild: Fault = ({ children, world }, random) => {
  const keys = [...children.keys()];
  if (keys.length === 0) return;
  const key = random.pick(keys);
  children.delete(key);
  if (key.startsWith("StatefulSet/")) world.kubernetes.statefulSet = null;
};

const deleteSecret: Fault = ({ secrets }, random) =>
  void secrets.delete(random.pick(generated).name);

const forbidden = ["Service", "NetworkPolicy", "PodDisruptionBudget", "ConfigMap", "StatefulSet"];

const forbid: Fault = (server, random) => {
  const kind = random.pick(forbidden);
  server.forbid = (object: KubeObject) => (object.kind === kind ? "exceeded quota" : null);
};

const allow: Fault = (server) => {
  server.forbid = () => null;
  server.replacementFault = null;
};

const forbidReplacement: Fault = (server) => {
  server.replacementFault = "exceeded quota: count/statefulsets.apps=1";
};

const installWebhook: Fault = (server) => mutate(server);

const removeWebhook: Fault = (server) => {
  server.webhook = (object) => object;
};

const faults: readonly Fault[] = [
  ...[deleteChild, deleteChild, deleteSecret, forbid, allow, forbidReplacement],
  ...[installWebhook, removeWebhook],
];

export const disturb = (server: ApiServer, random: Random): void =>
  random.pick(faults)(server, random);

/** Quotas are raised, webhooks are gone, and lost Secrets are put back as the messages advise. */
export function repairObjects(server: ApiServer, random: Random): void {
  allow(server, random);
  removeWebhook(server, random);
  // Without a volume, the operator makes them anew.
  if (server.world.kubernetes.claims.length === 0) return;
  for (const { name, key } of generated) {
    if (server.secrets.has(name)) continue;
    server.secrets.set(name, {
      name,
      uid: `${name}-back`,
      keys: [key],
      isOwned: false,
      fault: null,
    });
  }
}
