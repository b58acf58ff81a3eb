/** Users and roles, the format of password hashes, and the login that returns a token. */

import Type from "typebox";
import { namespaceSchema } from "./access.ts";
import { integer, strict, text } from "./fields.ts";
import { type DocumentOf, jsonObject } from "./schema.ts";
import { rangeFields } from "./transaction.ts";

/** The `iss` that policies see for a user. `sub` is the user's name. */
export const USER_ISSUER = "kvcluster-users";

/** The role that allows everything, including `admin`. It can be granted without being created. */
export const ROOT_ROLE = "root";

/** The names of users and roles that a node accepts. */
export const AUTH_NAME_PATTERN: RegExp = /^[^\p{Cc}\p{Cs}]{1,256}$/u;

/** User names that work everywhere: no `*`, and no colon, as etcdctl splits `NAME:PASSWORD`. */
export const USER_NAME_PATTERN: RegExp = /^[A-Za-z0-9][A-Za-z0-9._@-]{0,63}$/;

/** Maximum number of passwords per user. The second one is for a rotation. */
export const USER_PASSWORDS_MAX = 2;

/**
 * How passwords are hashed: scrypt (RFC 7914) with 16 MiB, written as a PHC string. The cost is
 * fixed, so the duration of a failed login is the same for every name.
 */
export const passwordHashFormat = {
  /** The start of a hash. `SALT$KEY` follows, both in base64 without padding. */
  prefix: "$scrypt$ln=14,r=8,p=1$",
  cost: { N: 2 ** 14, r: 8, p: 1 },
  saltBytes: 16,
  keyBytes: 32,
  /** A generated password starts with its tag: this many bytes of its salt, in hexadecimal. */
  tagBytes: 8,
} as const;

/** Matches a hash in {@link passwordHashFormat}. */
export const PASSWORD_HASH_PATTERN: RegExp =
  /^\$scrypt\$ln=14,r=8,p=1\$[A-Za-z0-9+/]{22}\$[A-Za-z0-9+/]{43}$/;

/** Matches the bcrypt hashes that a node accepts from etcd: those with a cost of 4 to 12. */
export const BCRYPT_HASH_PATTERN: RegExp =
  /^\$2[aby]\$(0[4-9]|1[0-2])\$([./A-Za-z0-9]{22})([./A-Za-z0-9]{31})$/;

/** The length of a password's ID: the start of the SHA-256 of its hash, in hexadecimal. */
export const PASSWORD_ID_CHARS = 32;

const managedBy = Type.Optional(
  Type.String({ maxLength: 256, description: "The tool that manages it. For information only" }),
);
const userFields = {
  roles: Type.Array(Type.String(), { description: "The names of the user's roles" }),
  namespace: Type.Optional(namespaceSchema),
  managedBy,
};

/** A user. Its password hashes can't be read. */
export type UserInfo = DocumentOf<typeof userInfoSchema>;
export const userInfoSchema = jsonObject(
  {
    name: Type.String(),
    passwordIds: Type.Array(Type.String(), {
      description: "The first 32 hexadecimal digits of each hash's SHA-256, the newer one first",
    }),
    ...userFields,
  },
  { title: "UserInfo" },
);

/**
 * Body of `PUT /v1/users/{name}`. It replaces the user. With `ifUnchanged`, the user as it was last
 * read, it fails if that has been changed or deleted since.
 */
export type UserRequest = DocumentOf<typeof userRequestSchema>;
export const userRequestSchema = jsonObject(
  {
    passwords: Type.Optional(
      Type.Array(
        Type.String({
          pattern: `${PASSWORD_HASH_PATTERN.source}|^[0-9a-f]{${PASSWORD_ID_CHARS}}$`,
        }),
        {
          maxItems: USER_PASSWORDS_MAX,
          description:
            "The newer one first. Each is a hash, or the ID of a password that the user keeps. " +
            "If omitted, the user keeps all. Without any, it needs a client certificate",
        },
      ),
    ),
    ...userFields,
    ifUnchanged: Type.Optional(userInfoSchema),
  },
  { title: "UserRequest", ...strict },
);

/** Response to `GET /v1/users`, sorted by name. */
export type UserList = DocumentOf<typeof userListSchema>;
export const userListSchema = jsonObject(
  { users: Type.Array(userInfoSchema) },
  { title: "UserList" },
);

/** Verbs on one key, or with `end` or `prefix` on a range. Responses use `prefix` if they can. */
export type Permission = DocumentOf<typeof permission>;
const permission = jsonObject(
  {
    ...rangeFields,
    verbs: Type.Array(Type.Union([Type.Literal("read"), Type.Literal("write")]), {
      minItems: 1,
      maxItems: 2,
    }),
  },
  strict,
);

const roleFields = { permissions: Type.Array(permission), managedBy };

/** A role. Its permissions are sorted by key. */
export type RoleInfo = DocumentOf<typeof roleInfoSchema>;
export const roleInfoSchema = jsonObject(
  { name: Type.String(), ...roleFields },
  { title: "RoleInfo" },
);

/** Body of `PUT /v1/roles/{name}`. It replaces the role. `ifUnchanged` works as for a user. */
export type RoleRequest = DocumentOf<typeof roleRequestSchema>;
export const roleRequestSchema = jsonObject(
  { ...roleFields, ifUnchanged: Type.Optional(roleInfoSchema) },
  { title: "RoleRequest", ...strict },
);

/** Response to `GET /v1/roles`, sorted by name. */
export type RoleList = DocumentOf<typeof roleListSchema>;
export const roleListSchema = jsonObject(
  { roles: Type.Array(roleInfoSchema) },
  { title: "RoleList" },
);

/** Body of `POST /v1/login`. */
export type LoginRequest = DocumentOf<typeof loginRequestSchema>;
export const loginRequestSchema = jsonObject(
  { name: Type.String(), password: Type.String() },
  { title: "LoginRequest", ...strict },
);

/** Response to `POST /v1/login`. */
export type LoginResponse = DocumentOf<typeof loginResponseSchema>;
export const loginResponseSchema = jsonObject(
  {
    token: text("A JWT that every node accepts"),
    ttlMs: integer("Time until the token expires, unless it's used"),
  },
  { title: "LoginResponse" },
);
