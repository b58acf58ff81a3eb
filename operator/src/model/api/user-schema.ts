/** Schema of a KVUser: an application's request for access to a store. */
import Type from "typebox";
import { nameRule, namespaceHalf, passwordFields, quotaFields, quotaRule } from "./auth-schema.ts";
import { checked, list, oneOf, string, text } from "./fields.ts";
import type { JsonObject } from "./json.ts";
import { metadataSchema } from "./schema.ts";
import { conditionFields } from "./status-schema.ts";
import { structuralSchema } from "./structural.ts";

const cluster = Type.Object(
  {
    name: text("Its name.", { max: 63, rules: [nameRule] }),
    namespace: Type.Optional(text("Left out: that of the KVUser.", { max: 63, rules: [nameRule] })),
  },
  {
    description: "The KVCluster. Its `spec.auth.userNamespaces` must list the KVUser's namespace.",
    ...checked([{ rule: "self == oldSelf", message: "is immutable: create another KVUser" }]),
  },
);

const grant = Type.Object({
  prefix: text("Key prefix, as the user sees it.", {
    min: 0,
    max: 64,
    rules: [{ rule: "self.matches('^[ -~]*$')", message: "must be ASCII" }],
  }),
  verbs: list(oneOf("An allowed operation.", { values: ["read", "write"] }), {
    description: "Neither includes the other.",
    min: 1,
    max: 2,
    unique: "value",
  }),
});

const spec = Type.Object(
  {
    cluster,
    keyNamespace: Type.Optional(
      namespaceHalf("Follows the prefix that the store gives. The user sees only the keys there."),
    ),
    grants: Type.Optional(
      list(grant, {
        description: "Left out: the user reads and writes all keys that it sees.",
        min: 1,
        max: 8,
        unique: "prefix",
      }),
    ),
    quota: Type.Optional(
      Type.Object(quotaFields, {
        description: "Quota of the keys that the user sees. Of several, the lowest counts.",
        ...checked([quotaRule]),
      }),
    ),
    ...passwordFields,
  },
  { description: "The store, and what the user may do there." },
);

const condition = Type.Object({
  type: oneOf("Ready: the store and the Secret match the spec. Stalled: see the message.", {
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
    conditions: Type.Optional(
      list(condition, {
        description: "None: no operator watches both this namespace and the store's.",
        max: 16,
        unique: "type",
      }),
    ),
    secretName: Type.Optional(string("The Secret with the address and the credentials.")),
    prefix: Type.Optional(string("The key prefix that the user sees as the whole store.")),
  },
  { description: "Written by the operator.", default: { observedGeneration: -1 } },
);

export const kvUserSchema = Type.Object({
  metadata: metadataSchema,
  spec,
  status: Type.Optional(status),
});

/** The KVUser CRD's OpenAPI schema, without `apiVersion`, `kind` and `metadata`. */
export const userStructure: JsonObject = structuralSchema(
  Type.Object(
    { spec, status: Type.Optional(status) },
    {
      description: "An application's access to a KVCluster.",
      ...checked([
        {
          rule: "size(self.metadata.name) <= 63",
          message: "metadata.name must be at most 63 characters",
        },
      ]),
    },
  ),
);
