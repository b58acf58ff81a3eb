/** The scripted scenarios of the operator simulation. */
import type { KubeObject } from "../../../operator/src/model/index.ts";
import { setStorageClass } from "../../../operator/testing/world/faults.ts";
import type { Step } from "./scenario.test-kit.ts";

const retainAll = { whenDeleted: "Retain", whenScaled: "Retain" } as const;
const deleteAll = { whenDeleted: "Delete", whenScaled: "Delete" } as const;

const install: Step = (world) => world.create();

function scaleTo(replicas: number): Step {
  return (world) => world.editSpec({ replicas });
}

export function loseVolume(ordinal: number): Step {
  return ({ kubernetes }) => {
    const pod = kubernetes.podAt(ordinal);
    kubernetes.claims = kubernetes.claims.filter((claim) => claim.ordinal !== ordinal);
    if (pod !== undefined) kubernetes.removePod(pod);
  };
}

/** Creates a cluster from a backup, with the key ring of the cluster that was backed up. */
const restoreBackup: Step = (world) => {
  const ring = { name: "demo-keyring", keys: ["key-ring.json"], isOwned: false, error: null };
  world.secrets.set(ring.name, { ...ring, uid: "uid-ring" });
  const persistentVolumeClaim = { claimName: "backups", path: "a" };
  world.create({ bootstrap: { restore: { persistentVolumeClaim, timeoutSeconds: 600 } } });
};
/** Adds a webhook that redirects images to a registry mirror and sets imagePullPolicy: Always. */
export const mutate: Step = (world) => {
  world.webhook = (object) => {
    if (object.kind !== "StatefulSet") return object;
    const mutated = structuredClone(object) as MutableStatefulSet;
    for (const container of mutated.spec.template.spec.containers) {
      container.image = `mirror.corp/${container.image}`;
      container.imagePullPolicy = "Always";
    }
    return mutated;
  };
};
type MutableStatefulSet = KubeObject & {
  spec: { template: { spec: { containers: { image: string; imagePullPolicy: string }[] } } };
};
const PEER_SECRET = "demo-peer";

function loseSecret(name: string): Step {
  return ({ secrets }) => void secrets.delete(name);
}

const putBackPeerSecret: Step = ({ secrets }) => {
  const secret = { name: PEER_SECRET, keys: ["peer-secret"], isOwned: false, error: null };
  secrets.set(PEER_SECRET, { ...secret, uid: "uid-peer" });
};
/** Gives the StatefulSet the claim templates of an older operator, which are immutable. */
export const makeOlder: Step = ({ children }) => {
  const set = structuredClone(children.get("StatefulSet/demo")) as OlderStatefulSet;
  for (const { metadata } of set.spec.volumeClaimTemplates) {
    delete metadata.annotations["argocd.argoproj.io/sync-options"];
  }
  children.set("StatefulSet/demo", set);
};
type OlderStatefulSet = KubeObject & {
  spec: { volumeClaimTemplates: { metadata: { annotations: Record<string, string> } }[] };
};
const loseStatefulSet: Step = (world) => world.deleteChild("StatefulSet/demo");

/** All scenarios by name. Each starts with an empty simulation. */
export const scenarios: Readonly<Record<string, readonly Step[]>> = {
  install: [install],
  "scale 3→5→3→1→3": [install, scaleTo(5), scaleTo(3), scaleTo(1), scaleTo(3)],
  roll: [install, (world) => world.editSpec({ image: "kv:2" })],
  "roll under a mutating webhook": [mutate, install, (world) => world.editSpec({ image: "kv:2" })],
  "lost volume": [install, loseVolume(1)],
  retention: [
    (world) => world.create({ storage: { size: "1Gi", retention: retainAll } }),
    scaleTo(1),
    scaleTo(3),
  ],
  "deletion that retains, and re-creation": [
    (world) => world.create({ storage: { size: "1Gi", retention: retainAll } }),
    (world) => world.delete(),
    (world) => world.create({ storage: { size: "1Gi", retention: retainAll } }),
  ],
  "deletion that deletes": [
    (world) => world.create({ storage: { size: "1Gi", retention: deleteAll } }),
    (world) => world.delete(),
  ],
  "a restored backup, and lost objects": [restoreBackup, loseVolume(0), loseStatefulSet],
  "a lost peer Secret stops a roll until it is put back": [
    install,
    loseSecret(PEER_SECRET),
    (world) => world.editSpec({ image: "kv:2" }),
    putBackPeerSecret,
  ],
  "an upgrade of the operator, larger volumes and a roll": [
    install,
    (world) => {
      makeOlder(world);
      world.editSpec({ image: "kv:2", storage: { size: "2Gi", retention: retainAll } });
    },
  ],
  "another storage class": [
    (world) => world.create({ replicas: 1 }),
    (world) => setStorageClass(world, "fast"),
  ],
  "to zero and back": [install, scaleTo(0), scaleTo(3)],
};
