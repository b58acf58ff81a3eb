/**
 * The schema of a KVCluster. It's the single source of the TypeScript types, the CRD's structural
 * schema, the defaults and the decoder.
 */
import Type, { type TUnsafe } from "typebox";
import { checked } from "./fields.ts";
import type { JsonObject } from "./json.ts";
import { specSchema } from "./spec-schema.ts";
import { statusSchema } from "./status-schema.ts";
import { structuralSchema } from "./structural.ts";

function textRecord(): TUnsafe<Readonly<Record<string, string>>> {
  return Type.Unsafe<Readonly<Record<string, string>>>(Type.Record(Type.String(), Type.String()));
}

export const metadataSchema = Type.Object({
  name: Type.String(),
  namespace: Type.String(),
  uid: Type.String(),
  generation: Type.Integer(),
  resourceVersion: Type.String(),
  creationTimestamp: Type.String(),
  deletionTimestamp: Type.Optional(Type.String()),
  labels: Type.Optional(textRecord()),
  annotations: Type.Optional(textRecord()),
});

/** A KVCluster with its defaults filled in. */
export const kvClusterSchema = Type.Object({
  metadata: metadataSchema,
  spec: specSchema,
  status: Type.Optional(statusSchema),
});

/**
 * Longest name of a KVCluster. Pods carry the label `NAME-HASH` (`controller-revision-hash`) of at
 * most 63 characters, and the hash has up to ten.
 */
export const NAME_LENGTH_MAX = 52;

const root = Type.Object(
  { spec: specSchema, status: Type.Optional(statusSchema) },
  {
    description: "A replicated, encrypted key-value store.",
    ...checked([
      {
        rule: `self.metadata.name.matches('^[a-z]([-a-z0-9]{0,${NAME_LENGTH_MAX - 2}}[a-z0-9])?$')`,
        message:
          `metadata.name must be at most ${NAME_LENGTH_MAX} lower-case letters, digits and '-', ` +
          "beginning with a letter and ending with a letter or digit: pods and Services are " +
          "named after it",
      },
      {
        rule: `!has(self.spec.sharding) || size(self.metadata.name) <= ${NAME_LENGTH_MAX - 4}`,
        message:
          `spec.sharding needs a name of at most ${NAME_LENGTH_MAX - 4} characters, because ` +
          "shards are named NAME-s15: restore a backup into a KVCluster with a shorter name",
      },
      {
        // Compare the name in parts, because concatenating it would exceed the CEL cost budget.
        rule:
          "!has(self.spec.shardOf) || (self.metadata.name.startsWith(self.spec.shardOf.name + " +
          "'-s') && self.metadata.name.substring(size(self.spec.shardOf.name) + 2) == " +
          "string(self.spec.shardOf.number))",
        message: "only the operator sets spec.shardOf: set spec.sharding on the parent instead",
      },
      {
        rule: "!self.metadata.name.endsWith('-peers')",
        message:
          "metadata.name must not end in -peers: the Service NAME-peers of another KVCluster " +
          "would have the same name",
      },
      {
        rule:
          "!has(self.status) || !has(self.status.clusterId) || " +
          "!has(self.status.sharding) || !has(self.status.sharding.unrestored) || " +
          "self.spec.bootstrap == oldSelf.spec.bootstrap",
        message:
          "spec.bootstrap can't change between the restores of two shards: wait until the store " +
          "is Ready, or delete the KVCluster and its volume claims to start over",
      },
      {
        // A standby that is blocked before its first plan, as by old volumes, has never followed.
        rule:
          "has(self.spec.shardOf) || (has(self.status) && (has(self.status.clusterId) || " +
          "(!has(self.status.restore) && has(self.status.blocked) && " +
          "'RestoreBlocked' in self.status.blocked))) || " +
          `!(${follows("oldSelf")}) || (${follows("self")})`,
        message:
          "this standby would become a second primary: keep follow, and set " +
          "spec.bootstrap.restore.archive.promote",
      },
    ]),
  },
);

/** Structural schema of the whole object except `apiVersion`, `kind` and `metadata`. */
export const rootStructure: JsonObject = structuralSchema(root);

function follows(object: "self" | "oldSelf"): string {
  const restore = `${object}.spec.bootstrap.restore`;
  return `has(${restore}) && has(${restore}.archive) && ${restore}.archive.follow`;
}
