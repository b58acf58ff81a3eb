/** Users: the format of their password hashes, and the login that returns a token. */
import Type from "typebox";
import { integer, strict, text } from "./fields.ts";
import { type DocumentOf, jsonObject } from "./schema.ts";

/** The `iss` that policies see for a user. `sub` is the user's name. */
export const USER_ISSUER = "kvcluster-users";

/** Valid user names. They have no `*`, and no colon, because etcdctl splits `NAME:PASSWORD`. */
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

/** A user in the policies file. Policies grant its permissions. */
export type User = DocumentOf<typeof userSchema>;
export const userSchema = jsonObject(
  {
    name: Type.String({ pattern: USER_NAME_PATTERN.source }),
    passwordHashes: Type.Array(Type.String({ pattern: PASSWORD_HASH_PATTERN.source }), {
      minItems: 1,
      maxItems: USER_PASSWORDS_MAX,
      description: "The user's password hash, or two hashes during a rotation, the newer one first",
    }),
  },
  strict,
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
