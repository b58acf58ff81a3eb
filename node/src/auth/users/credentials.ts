/** The users, in the form in which logins, tokens and certificates are checked. */
import { hash } from "node:crypto";
import { BCRYPT_HASH_PATTERN, ROOT_ROLE, verbs } from "@kvcluster/protocol";
import type { Directory, StoredPermission, StoredUser } from "../../service/index.ts";
import { compileGrant, joinGrants, type KeyGrant, roleVerbs } from "../policies/grants.ts";

/** One password of one user. */
export interface Credential {
  /** The `kid` of this password's tokens. Equal on all nodes, and reveals neither salt nor key. */
  readonly id: string;
  readonly user: string;
  readonly salt: Buffer;
  /** The password's hash. */
  readonly key: Buffer;
  /** Set if the hash is from bcrypt instead of scrypt. Salt and key are then in bcrypt's base64. */
  readonly bcryptCost?: number;
}

export interface CompiledUser {
  readonly credentials: readonly Credential[];
  /** What the user's roles allow, relative to its namespace. */
  readonly grants: readonly KeyGrant[];
  readonly namespace: string | undefined;
}

const ID_CHARS = 22;
const NO_KEY = new Uint8Array(0);

/** The users by name. Each is compiled at its first use, so a change costs little. */
export class Users {
  readonly #stored: ReadonlyMap<string, StoredUser>;
  readonly #roles: ReadonlyMap<string, readonly StoredPermission[]>;
  readonly #compiled = new Map<string, CompiledUser>();
  /** The highest cost of any user's bcrypt hash, or 0 if there's none. */
  readonly bcryptCost: number;
  readonly records: Directory["records"];

  constructor({ users, roles, records }: Directory) {
    this.records = records;
    this.#stored = new Map(users.map((user) => [user.name, user]));
    this.#roles = new Map(roles.map(({ name, permissions }) => [name, permissions]));
    const hashes = users.flatMap(({ passwordHashes }) => passwordHashes);
    const costs = hashes.map((one) => Number(BCRYPT_HASH_PATTERN.exec(one)?.[1] ?? 0));
    this.bcryptCost = Math.max(0, ...costs);
  }

  get names(): readonly string[] {
    return [...this.#stored.keys()];
  }

  get(name: string): CompiledUser | undefined {
    const stored = this.#stored.get(name);
    if (stored === undefined) return undefined;
    const user = this.#compiled.get(name) ?? this.#compile(stored);
    this.#compiled.set(name, user);
    return user;
  }

  #compile({ name, passwordHashes, roles, namespace }: StoredUser): CompiledUser {
    const permissions = roles.flatMap((role) => this.#roles.get(role) ?? []);
    const grants = roles.includes(ROOT_ROLE)
      ? [compileGrant({ prefix: "", verbs })]
      : joinGrants(permissions.filter(({ reads, writes }) => reads || writes).map(toKeyGrant));
    return { credentials: passwordHashes.map((one) => toCredential(name, one)), grants, namespace };
  }
}

function toKeyGrant({ start, end, reads, writes }: StoredPermission): KeyGrant {
  const allowed = reads && writes ? roleVerbs.both : roleVerbs[reads ? "read" : "write"];
  if (end === null) return { start, end: Buffer.concat([start, Uint8Array.of(0)]), verbs: allowed };
  // etcd's clients write the lowest key as a zero byte, as no key is empty.
  const isLowest = start.length === 1 && start[0] === 0;
  return { start: isLowest ? NO_KEY : start, end, verbs: allowed };
}

function toCredential(user: string, passwordHash: string): Credential {
  const id = hash("sha256", `${user}:${passwordHash}`, "base64url").slice(0, ID_CHARS);
  const bcrypt = BCRYPT_HASH_PATTERN.exec(passwordHash);
  if (bcrypt !== null) {
    const [, cost, salt = "", key = ""] = bcrypt;
    return { id, user, salt: Buffer.from(salt), key: Buffer.from(key), bcryptCost: Number(cost) };
  }
  const [salt = "", key = ""] = passwordHash.split("$").slice(-2);
  return { id, user, salt: Buffer.from(salt, "base64"), key: Buffer.from(key, "base64") };
}

/** Finds a user's credential. Returns undefined if the user or that password was removed. */
export function findCredential(
  users: Users | undefined,
  user: unknown,
  id: unknown,
): Credential | undefined {
  return typeof user === "string"
    ? users?.get(user)?.credentials.find((one) => one.id === id)
    : undefined;
}
