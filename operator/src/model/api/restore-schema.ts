/**
 * Schema of a KVRestore: a request to recover a KVCluster that has lost its quorum. Like a Job, it
 * runs once, and its status is final afterwards.
 */
import Type from "typebox";
import { checked, count, flag, list, objectName, oneOf, string, text } from "./fields.ts";
import type { JsonObject } from "./json.ts";
import { metadataSchema } from "./schema.ts";
import { conditionFields } from "./status-schema.ts";
import { structuralSchema } from "./structural.ts";

/** Maximum length of a message about a volume. Longer ones are truncated. */
export const VOLUME_MESSAGE_CHARACTERS_MAX = 1_000;

const salvage = Type.Object(
  {
    clusterId: text(
      "`status.clusterId` of the KVCluster. A recovery changes the ID, so a KVRestore can't run " +
        "twice or on another cluster.",
      { max: 64 },
    ),
    skipMembers: list(text("Name of a member.", { max: 63 }), {
      description:
        "Members whose volumes aren't read, such as a local volume of a machine that is gone. " +
        "Writes that only they have are lost. Can be changed while the recovery runs.",
      max: 64,
      default: [],
      unique: "value",
    }),
    skipArchive: flag(
      "Don't read the archive of `spec.backup`. Writes that only it has are lost. Can be changed " +
        "while the recovery runs.",
      false,
    ),
    abandon: flag(
      "If no member of a shard has data, and no archive is read, replace the shard with an empty " +
        "one. **All its keys are lost.** Shard 0 can't be abandoned.",
      false,
    ),
  },
  {
    description:
      "Rebuilds the store from the most advanced member that still has its volume, or from the " +
      "archive if that is ahead. A shard without such a member is rebuilt from the archive.",
  },
);

const spec = Type.Object(
  { cluster: objectName("Name of the KVCluster, in the same namespace."), salvage },
  {
    description: "What to recover.",
    ...checked([
      {
        rule:
          "self.cluster == oldSelf.cluster && " +
          "self.salvage.clusterId == oldSelf.salvage.clusterId",
        message: "cluster and salvage.clusterId are immutable: create another KVRestore",
      },
    ]),
  },
);

const volume = Type.Object({
  name: string("Name of the member."),
  claimUid: string("UID of its volume claim."),
  state: oneOf("What the volume holds. `Foreign` is the data of another cluster.", {
    values: ["Intact", "Blank", "Damaged", "Foreign"],
  }),
  lastTerm: Type.Optional(count("Raft term of its last log entry.")),
  lastIndex: Type.Optional(count("Index of its last log entry.")),
  message: Type.Optional(string("Why it can't be used.", VOLUME_MESSAGE_CHARACTERS_MAX)),
});

const condition = Type.Object({
  type: oneOf("Ready: the store serves again. Stalled: it failed or needs an intervention.", {
    values: ["Ready", "Stalled"],
  }),
  ...conditionFields,
});

const status = Type.Object(
  {
    observedGeneration: Type.Integer({
      description: "Generation of the spec that this status describes. -1: none yet.",
      minimum: -1,
    }),
    phase: oneOf("`Succeeded` and `Failed` are final.", {
      values: ["Pending", "Running", "Succeeded", "Failed"],
    }),
    conditions: Type.Optional(
      list(condition, {
        description: "Ready and Stalled. None: no operator manages a KVCluster of that name.",
        max: 16,
        unique: "type",
      }),
    ),
    volumes: Type.Optional(
      list(volume, { description: "The volumes that were read.", max: 64, unique: "name" }),
    ),
    histories: Type.Optional(
      string("Set if the members held two histories when they stopped.", 8192),
    ),
    source: Type.Optional(string("The most advanced member.")),
    newest: Type.Optional(
      Type.Object(
        {
          source: oneOf("`Member` is the one in `status.source`. `None`: the shard is abandoned.", {
            values: ["Member", "Archive", "None"],
          }),
          reason: string("How the two compare.", VOLUME_MESSAGE_CHARACTERS_MAX),
        },
        { description: "Where the new cluster's data came from." },
      ),
    ),
    clusterId: Type.Optional(string("ID of the new cluster.")),
    keys: Type.Optional(count("Keys that were recovered.")),
  },
  {
    description: "Progress and result, written by the operator.",
    default: { observedGeneration: -1, phase: "Pending" },
  },
);

export const kvRestoreSchema = Type.Object({
  metadata: metadataSchema,
  spec,
  status: Type.Optional(status),
});

/** The KVRestore CRD's OpenAPI schema, without `apiVersion`, `kind` and `metadata`. */
export const restoreStructure: JsonObject = structuralSchema(
  Type.Object(
    { spec, status: Type.Optional(status) },
    { description: "A request to recover a KVCluster that has lost its quorum." },
  ),
);
