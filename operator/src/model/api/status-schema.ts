/** Schema of `status`, which the operator alone writes. */

import Type from "typebox";
import { backupStatusSchema, restoreStatusSchema } from "./backup-schema.ts";
import { count, list, oneOf, string, time } from "./fields.ts";
import { emptyClaims, shardingStatusSchema } from "./sharding-schema.ts";
import { tlsModes } from "./tls-schema.ts";

export const conditionTypes = [
  "Available",
  "Progressing",
  "Degraded",
  "Ready",
  "Stalled",
  "Archiving",
  "Restorable",
] as const;
export const memberRoles = ["leader", "voter", "learner"] as const;
export const memberHealths = [
  "healthy",
  "lagging",
  "unreachable",
  "corrupt",
  "incompatible",
  "unknown",
] as const;

/** The fields of a condition besides its type. */
export const conditionFields = {
  status: oneOf("Status of the condition.", { values: ["True", "False", "Unknown"] }),
  reason: string("Machine-readable reason. See the list of conditions.", 1024),
  message: string("Human-readable details.", 32_768),
  observedGeneration: count("Generation of the spec that it describes."),
  lastTransitionTime: time("When `status` changed."),
};

const condition = Type.Object({
  type: oneOf("Available, Progressing, Degraded, Ready, Stalled, Archiving or Restorable.", {
    values: conditionTypes,
  }),
  ...conditionFields,
});

const missing = Type.Object(
  {
    seconds: count("Seconds that the member has been missing while the store had a quorum."),
    seenAt: time("When `seconds` was last updated."),
  },
  {
    description:
      "Set while the member needs a replacement. It is replaced when `seconds` reaches " +
      "`spec.repair.replaceAfterSeconds`.",
  },
);

const member = Type.Object({
  name: string("Name of the member and its pod."),
  nodeId: count("Raft node ID. IDs are never reused."),
  role: oneOf("Raft role of the member.", { values: memberRoles }),
  health: oneOf("Health of the member.", {
    values: memberHealths,
  }),
  version: Type.Optional(string("KVCluster version that it runs.")),
  missing: Type.Optional(missing),
});

const rejection = Type.Object({
  action: string("The rejected action."),
  code: string("Error code of the rejection."),
  since: time("Time of the first rejection."),
});

const symptom = Type.Object({
  name: string("Identifies the symptom. Not a stable name.", 512),
  since: time("When the operator first saw it."),
});

const tls = Type.Object(
  {
    mode: oneOf("Who issues the certificate that nodes present to clients.", { values: tlsModes }),
    notAfter: Type.Optional(time("When the nodes' certificate expires.")),
    caNotAfter: Type.Optional(time("When the CA that has signed it expires.")),
  },
  { description: "Encryption between clients and nodes." },
);

const encryption = Type.Object(
  {
    activeKey: string("ID of the newest key. Nodes use it once all of them have it."),
    activeSince: time("When that key became active. The next rotation is counted from here."),
    olderKeys: list(
      Type.Object({
        id: string("ID of the key."),
        unneededSince: Type.Optional(
          time("When nodes stopped needing it. Backups may still need it. Unset: in use."),
        ),
      }),
      { description: "The other keys of the key ring.", max: 256 },
    ),
  },
  { description: "Encryption keys, with `spec.encryption.rotateEvery`." },
);

const storageMove = Type.Object(
  {
    remaining: list(string("Name of the pod."), {
      description: "Members whose volumes still have another storage class.",
      max: 64,
    }),
    extraMember: Type.Optional(
      string("The temporary member that runs in addition to `spec.replicas` during the move."),
    ),
  },
  { description: "Set while members move to `spec.storage.storageClassName`." },
);

const volume = Type.Object({
  claimUid: string("UID of the volume claim."),
  podUid: Type.Optional(string("UID of the pod that it had when it was last checked.")),
  state: oneOf("`Blank`, `Member` and `Removed` volumes have no write that the leader lacks.", {
    values: ["Blank", "Member", "Removed", "Unchecked", "InDoubt"],
  }),
});

const history = Type.Object(
  {
    index: count("Index of a committed log entry. A leader that lacks it was rolled back."),
    term: count("Term of the leader that reported it."),
    epoch: Type.Optional(count("The random number that this leader drew.")),
    volumes: list(volume, { description: "What the volumes hold.", max: 64 }),
  },
  { description: "The evidence on which the operator trusts a leader and deletes a claim." },
);

/** Size limits of the status. Longer lists and strings are truncated. */
export const statusLimits = {
  rejections: 16,
  symptoms: 64,
  mutated: 32,
  mutatedCharacters: 512,
  restartedAtCharacters: 64,
} as const;

export const statusSchema = Type.Object(
  {
    observedGeneration: Type.Optional(
      Type.Integer({
        description: "Generation of the spec that this status describes. -1: none yet.",
        minimum: -1,
      }),
    ),
    operatorClass: Type.Optional(
      string("Class of the operator that manages the cluster. Other operators leave it alone."),
    ),
    conditions: Type.Optional(
      list(condition, {
        description:
          "Available, Progressing, Degraded, Ready and Stalled. With `spec.backup`, also " +
          "Archiving and Restorable.",
        max: 16,
        unique: "type",
      }),
    ),
    clusterId: Type.Optional(
      string("Identity of the store. Only a recovery changes it. Do not remove it."),
    ),
    recoveredFrom: Type.Optional(string("`clusterId` before the last recovery.")),
    copyOf: Type.Optional(string("Set if the volumes are a copy: the original's namespace.")),
    history: Type.Optional(history),
    emptyClaims: Type.Optional(emptyClaims),
    volumeGeneration: Type.Optional(
      count("Set after a recovery. With generation 2, the volume claims are `data2-NAME-N`."),
    ),
    image: Type.Optional(string("Last image that ran. Without `spec.image`, nodes keep it.", 512)),
    restartedAt: Type.Optional(
      string(
        "Time of the last `kubectl rollout restart`. A recreated StatefulSet keeps it.",
        statusLimits.restartedAtCharacters,
      ),
    ),
    sharding: Type.Optional(shardingStatusSchema),
    backup: Type.Optional(backupStatusSchema),
    restore: Type.Optional(restoreStatusSchema),
    tls: Type.Optional(tls),
    encryption: Type.Optional(encryption),
    currentVersion: Type.Optional(string("Version that every node runs.")),
    leader: Type.Optional(string("Name of the leader.")),
    members: Type.Optional(
      list(member, { description: "Members of the store.", max: 64, unique: "name" }),
    ),
    memberCount: Type.Optional(count("Members of the store.")),
    replicas: Type.Optional(count("Desired number of pods of the StatefulSet.")),
    readyReplicas: Type.Optional(count("Pods that are ready.")),
    whenDeleted: Type.Optional(
      oneOf("What happens to volume claims and generated Secrets if it is deleted now.", {
        values: ["Retain", "Delete"],
      }),
    ),
    ready: Type.Optional(string("`READY/DESIRED` pods, for display.")),
    selector: Type.Optional(string("Label selector of the pods.", 1024)),
    replacements: Type.Optional(
      list(time("Time of a replacement."), {
        description: "When members were replaced within the last 24 hours.",
        max: 100,
      }),
    ),
    replacing: Type.Optional(
      list(string("Name of the pod."), {
        description: "Members that were replaced and aren't voters again yet.",
        max: 64,
      }),
    ),
    storageMove: Type.Optional(storageMove),
    demoted: Type.Optional(
      Type.Boolean({ description: "True while the store is read-only after a demotion." }),
    ),
    blocked: Type.Optional(
      list(string("Reason, as in the Event."), {
        description:
          "Operations that are blocked and may need an intervention. A restore adds " +
          "`NeedsForce` or `NeedsAcceptLoss` if that may let it continue.",
        max: 16,
      }),
    ),
    mutated: Type.Optional(
      list(string("Object, and what was changed.", statusLimits.mutatedCharacters), {
        description: "Objects that a mutating webhook has changed.",
        max: statusLimits.mutated,
      }),
    ),
    symptoms: Type.Optional(
      list(symptom, {
        description: "States that the conditions report only if they outlast a grace period.",
        max: statusLimits.symptoms,
      }),
    ),
    rejections: Type.Optional(
      list(rejection, {
        description:
          "Actions that Kubernetes or the store rejects for now. After five minutes, the " +
          "cluster is Degraded.",
        max: statusLimits.rejections,
      }),
    ),
  },
  {
    description: "The observed state, written by the operator.",
    // Without this default, GitOps tools consider a KVCluster ready before the operator sees it.
    default: { observedGeneration: -1 },
  },
);
