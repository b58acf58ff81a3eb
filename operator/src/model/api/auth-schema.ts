/** Schema of `spec.auth`: trusted token issuers, users, policies and quotas. */
import { NAMESPACE_BYTES_MAX, USER_ISSUER } from "@kvcluster/protocol";
import Type from "typebox";
import { ADMIN_ISSUER, CERTIFICATE_ISSUER } from "../names.ts";
import { checked, flag, list, objectName, oneOf, text, whole } from "./fields.ts";

/** Issuer names that are reserved for the token keys that the operator configures itself. */
const reservedNames = ["admin", "kubernetes", ADMIN_ISSUER];

export const nameRule = {
  rule: "!format.dns1123Label().validate(self).hasValue()",
  message:
    "must be lower-case letters, digits and '-', beginning and ending with a letter or digit",
};

const audience = Type.String({ minLength: 1, maxLength: 512 });

const keyReference = Type.Object(
  {
    name: objectName("Name of a ConfigMap in the namespace of the KVCluster."),
    key: text("Key in its data.", { max: 253 }),
  },
  { description: "The ConfigMap key that holds the document." },
);

const publicKey = Type.Object(
  {
    algorithm: oneOf("The one algorithm that this key verifies.", {
      values: [
        ...["RS256", "RS384", "RS512", "PS256", "PS384", "PS512"],
        ...["ES256", "ES384", "ES512", "EdDSA"],
      ],
    }),
    configMapKeyRef: keyReference,
  },
  { description: "One public key in PEM." },
);

const issuer = Type.Object(
  {
    name: text("Unique name of the issuer, used in logs and metrics.", {
      max: 63,
      rules: [
        nameRule,
        {
          rule: `!(self in [${reservedNames.map((name) => `'${name}'`).join(", ")}])`,
          message: `choose another name: ${reservedNames.join(", ")} are taken by the operator`,
        },
      ],
    }),
    issuer: text("The tokens' `iss`, exactly.", {
      max: 512,
      rules: [
        {
          rule: `!(self in ['${ADMIN_ISSUER}', '${CERTIFICATE_ISSUER}', '${USER_ISSUER}'])`,
          message:
            `choose another issuer: ${ADMIN_ISSUER} is that of administrators' tokens, ` +
            `${CERTIFICATE_ISSUER} that of certificates, and ${USER_ISSUER} that of users`,
        },
      ],
    }),
    audiences: list(audience, {
      description: "Accepted `aud`; a token needs one of them.",
      min: 1,
      max: 16,
      unique: "value",
    }),
    consoleClientId: Type.Optional(
      text("Client ID of the web console at the issuer, so that people can sign in there.", {
        max: 512,
      }),
    ),
    consoleScopes: Type.Optional(
      list(Type.String({ minLength: 1, maxLength: 512 }), {
        description:
          "Scopes that the web console asks for, besides `openid`. By default, it asks for " +
          "`profile`, `email` and `groups` if the issuer offers them.",
        max: 16,
        unique: "value",
      }),
    ),
    publicKey: Type.Optional(publicKey),
    jwks: Type.Optional(
      Type.Object({ configMapKeyRef: keyReference }, { description: "A JSON Web Key Set." }),
    ),
    jwksUrl: Type.Optional(
      text("The issuer's `jwks_uri`. Nodes download its keys, and follow when it changes them.", {
        max: 512,
        rules: [
          {
            rule: "self.matches('^https://[A-Za-z0-9.-]+(:[0-9]{1,5})?(/[^ ]*)?$')",
            message: "must be a URL such as https://id.example/keys",
          },
        ],
      }),
    ),
  },
  {
    description: "An issuer whose tokens are trusted. Only policies grant them permissions.",
    ...checked([
      {
        rule: "[has(self.publicKey), has(self.jwks), has(self.jwksUrl)].exists_one(one, one)",
        message: "give exactly one of publicKey, jwks and jwksUrl",
      },
      {
        // Reject a `consoleClientId` configuration that would keep the nodes from starting.
        rule:
          "!has(self.consoleClientId) || self.consoleClientId in self.audiences && " +
          "self.issuer.matches('^https://[A-Za-z0-9.-]+(:[0-9]{1,5})?(/[^ ]*)?$')",
        message: "consoleClientId must be one of audiences, and issuer an https:// URL",
      },
    ]),
  },
);

const grant = Type.Object(
  {
    prefix: text("Key prefix. Empty matches every key.", { min: 0, max: 4096 }),
    verbs: list(oneOf("An allowed operation.", { values: ["read", "write", "admin"] }), {
      description:
        "`read`: get, list. `write`: put, delete, batch, range delete. `admin`: the cluster, " +
        "only with the empty prefix; it includes neither of the others.",
      min: 1,
      max: 3,
      unique: "value",
    }),
  },
  { description: "Verbs on a prefix." },
);

const serviceAccount = Type.Object({
  name: objectName("Name of the service account."),
  namespace: Type.Optional(
    text("Its namespace. Left out: that of the KVCluster.", { max: 63, rules: [nameRule] }),
  ),
});

const claims = Type.Object(
  {
    issuer: Type.Optional(
      text(
        "Issuer of one of `auth.issuers`, or `client-certificate` (see " +
          "`etcd.clientCaCerts`). Left out: the API server, for service accounts.",
        { max: 512 },
      ),
    ),
    match: Type.Unsafe<Readonly<Record<string, readonly string[]>>>(
      Type.Record(Type.String(), Type.Array(audience, { minItems: 1, maxItems: 32 }), {
        description:
          "Claim → accepted values. Each claim must have one of its values. A dot selects a " +
          "nested claim: `kubernetes.io.namespace`.",
        minProperties: 1,
        maxProperties: 16,
      }),
    ),
  },
  { description: "Tokens whose claims match." },
);

function limit(description: string) {
  return Type.Optional(Type.Integer({ description, minimum: 1, maximum: 1_000_000_000 }));
}

function amount(description: string) {
  return Type.Integer({ description, minimum: 0, maximum: Number.MAX_SAFE_INTEGER });
}

export const quotaFields = {
  keys: Type.Optional(amount("Maximum number of keys.")),
  bytes: Type.Optional(
    amount("Bytes of keys and their encrypted values, which are about 60 bytes longer."),
  ),
};

export const quotaRule = {
  rule: "has(self.keys) || has(self.bytes)",
  message: "give at least one of keys and bytes",
};

/** Maximum number of quotas in a node's policies file. */
export const QUOTAS_MAX = 64;

const quota = Type.Object(
  { prefix: text("Key prefix. Empty matches every key.", { min: 0, max: 4096 }), ...quotaFields },
  { description: "Storage quota for a prefix, shared by all clients.", ...checked([quotaRule]) },
);

const clientLimits = Type.Object(
  {
    requestsPerSecond: limit("Requests per second. The burst size is the same."),
    bytesPerSecond: limit("Bytes of requests, responses and watch events per second."),
    requestsInFlight: limit("Concurrent requests."),
    watches: limit("Open watches."),
    leases: limit("Leases created through the node. Each write with a `ttl` creates one."),
  },
  {
    description:
      "Limits for each client on each node. Beyond them, requests are rejected with status " +
      "429. Where several policies match, the highest limit counts. Left out: no limit.",
  },
);

const userName = text("Name of a user.", { max: 63, rules: [nameRule] });

/** With only ASCII, the limit in characters is also the nodes' limit in bytes. */
const namespaceRule = {
  rule: "self.matches('^[!-~]*/$')",
  message: "must be ASCII without spaces, and end with a slash",
};

/** Returns the schema of the store's or the KVUser's half of a KVUser's key namespace. */
export function namespaceHalf(description: string) {
  return text(description, { max: NAMESPACE_BYTES_MAX / 2, rules: [namespaceRule] });
}

function keyNamespace(who: string) {
  const description =
    `A key prefix that ${who} as the whole store, such as \`/tenants/shop/\`. ` +
    "Grants are relative to it. It isn't a Kubernetes namespace.";
  return Type.Optional(text(description, { max: NAMESPACE_BYTES_MAX, rules: [namespaceRule] }));
}

export const passwordFields = {
  passwordGeneration: whole("Raise it to generate a new password. Lowering it has no effect.", {
    min: 1,
    max: 1_000_000_000,
    default: 1,
  }),
  keepPreviousPassword: flag(
    "Also accept the password before the current one. Set it to false to end a rotation.",
    true,
  ),
};

const user = Type.Object(
  { name: userName, ...passwordFields, namespace: keyNamespace("the user sees") },
  { description: "A user who logs in with a password. Policies grant it permissions." },
);

/** So many of the largest KVUsers take three quarters of a store's 512 KiB for users and roles. */
const KV_USERS_MAX = 200;

const userNamespaces = list(
  Type.Object({
    name: text("Name of a Kubernetes namespace.", { max: 63, rules: [nameRule] }),
    prefix: namespaceHalf("The key prefix that confines its KVUsers."),
    usersMax: whole("Maximum number of its KVUsers.", { min: 1, max: KV_USERS_MAX, default: 8 }),
  }),
  {
    description: "The namespaces whose KVUsers get access. The store's own must be listed, too.",
    max: 64,
    unique: "name",
    rules: [
      {
        rule: "self.all(a, self.exists_one(b, a.prefix.startsWith(b.prefix)))",
        message: "no prefix may begin with another one",
      },
      {
        rule: `self.map(a, a.usersMax).sum() <= ${KV_USERS_MAX}`,
        message: `lower usersMax: its sum must be at most ${KV_USERS_MAX}`,
      },
    ],
  },
);

const policy = Type.Object(
  {
    name: text("Unique name of the policy, used in logs.", { max: 63, rules: [nameRule] }),
    serviceAccounts: Type.Optional(
      list(serviceAccount, { description: "These service accounts.", min: 1, max: 32 }),
    ),
    namespaces: Type.Optional(
      list(text("Name of a namespace.", { max: 63, rules: [nameRule] }), {
        description: "All service accounts of these namespaces.",
        min: 1,
        max: 32,
        unique: "value",
      }),
    ),
    users: Type.Optional(
      list(userName, {
        description: "These users of the store, such as those of `auth.users`.",
        min: 1,
        max: 64,
        unique: "value",
      }),
    ),
    claims: Type.Optional(claims),
    namespace: keyNamespace("they see"),
    grants: list(grant, {
      description: "The permissions that they get. Empty for a policy that only sets limits.",
      max: 64,
    }),
    limits: Type.Optional(clientLimits),
  },
  {
    description: "Grants permissions to service accounts, namespaces, users, or tokens by claims.",
    ...checked([
      {
        rule:
          "has(self.serviceAccounts) || has(self.namespaces) || has(self.users) || " +
          "has(self.claims)",
        message:
          "say who is meant: give at least one of serviceAccounts, namespaces, users and claims",
      },
    ]),
  },
);

/** Authentication and authorization of clients. */
export const authSchema = Type.Object(
  {
    serviceAccountTokens: flag(
      "Trust projected service-account tokens of this Kubernetes cluster.",
      true,
    ),
    audiences: list(audience, {
      description:
        "Accepted audiences of service-account tokens. Empty: `NAMESPACE/NAME` of the KVCluster.",
      max: 16,
      default: [],
      unique: "value",
    }),
    issuers: list(issuer, {
      description: "Other issuers of tokens.",
      max: 16,
      default: [],
      unique: "name",
    }),
    users: list(user, {
      description:
        "Users. The operator generates the Secret `NAME-user-USER` for each, with the keys " +
        "`username` and `password`. It never changes users that others created.",
      max: 64,
      default: [],
      unique: "name",
    }),
    userNamespaces: Type.Optional(userNamespaces),
    policies: list(policy, {
      description: "Who may do what. Without policies, only administrators' tokens work.",
      max: 64,
      default: [],
      unique: "name",
    }),
    releasedNamespaces: Type.Optional(
      list(text("A former `namespace` of a user or a policy.", { max: NAMESPACE_BYTES_MAX }), {
        description:
          "Clients that have lost their key namespace are denied until it's listed here. **Their " +
          "remaining grants then apply to the whole store.** Remove each entry once it has worked.",
        max: 64,
      }),
    ),
    quotas: list(quota, {
      description:
        "How much may be stored under some prefixes. Writes beyond it are rejected; deletes work.",
      max: QUOTAS_MAX,
      default: [],
      unique: "prefix",
    }),
  },
  {
    description:
      "Whose tokens are trusted and what they may do. Administrators' tokens (the generated " +
      "Secret `NAME-auth`) always work. Changes of users and policies reach the nodes " +
      "without a restart; any other change rolls the pods.",
    ...checked([
      {
        rule:
          "self.policies.all(p, !has(p.claims) || !has(p.claims.issuer) || " +
          `p.claims.issuer == '${CERTIFICATE_ISSUER}' || ` +
          "self.issuers.exists(i, i.issuer == p.claims.issuer))",
        message:
          "claims.issuer must be the issuer of an entry of auth.issuers: add that issuer, or " +
          "leave claims.issuer out for service-account tokens",
      },
      {
        rule:
          "self.serviceAccountTokens || self.policies.all(p, !has(p.serviceAccounts) && " +
          "!has(p.namespaces) && (!has(p.claims) || has(p.claims.issuer)))",
        message:
          "these policies need service-account tokens: set serviceAccountTokens to true or " +
          "remove them",
      },
    ]),
  },
);
