/** Reads and changes the users and roles for a client. Every change is audited. */
import { randomBytes, scrypt } from "node:crypto";
import { passwordHashFormat } from "@kvcluster/protocol";
import { USERS_SEALING_NAME } from "../../kv/index.ts";
import type { ReplicaPort } from "../../replica/index.ts";
import { ApiError } from "../api-error.ts";
import { ADMIN_PERMISSIONS, type Caller, type Gate } from "../gate.ts";
import { rejectionOf } from "../kv/writes.ts";
import { Semaphore } from "../limits/semaphore.ts";
import type { Sealer } from "../sealer.ts";
import {
  type Directory,
  encodeDirectory,
  findUser,
  getRole,
  getUser,
  type StoredRole,
  type StoredUser,
} from "./directory.ts";
import type { UserSync } from "./user-sync.ts";

/** A change to the users and roles. */
export interface UsersChange {
  /** The action in the audit log. */
  readonly action: string;
  /** The details for the audit log. Never a password or its hash. */
  readonly about: object;
  /** Returns the changed directory. It runs again after a concurrent change. @throws ApiError */
  edit(directory: Directory): Directory;
}

function hashPassword(password: string): Promise<string> {
  const { prefix, cost, saltBytes, keyBytes } = passwordHashFormat;
  const salt = randomBytes(saltBytes);
  const toText = (part: Buffer): string => part.toString("base64").replaceAll("=", "");
  return new Promise((resolve, reject) => {
    scrypt(password, salt, keyBytes, cost, (error, key) => {
      if (error === null) resolve(`${prefix}${toText(salt)}$${toText(key)}`);
      else reject(error);
    });
  });
}

export class Users {
  readonly #gate: Gate;
  readonly #sync: UserSync;
  readonly #sealer: Sealer;
  /** Runs one change at a time, since concurrent ones would conflict. */
  readonly #changes = new Semaphore(1);
  readonly #hashes = new Semaphore(1);

  constructor(gate: Gate, sync: UserSync, sealer: Sealer) {
    this.#gate = gate;
    this.#sync = sync;
    this.#sealer = sealer;
  }

  /** Returns all users and roles, for an administrator. @throws ApiError, ReplicaError */
  async all(caller: Caller): Promise<Directory> {
    this.#gate.check(caller, ADMIN_PERMISSIONS);
    return await this.#current(caller);
  }

  /** Returns a user, for an administrator or that user. @throws ApiError, ReplicaError */
  async user(caller: Caller, name: string): Promise<StoredUser> {
    if (caller.identity?.user !== name) this.#gate.check(caller, ADMIN_PERMISSIONS);
    return getUser(await this.#current(caller), name);
  }

  /** Returns a role, for an administrator or a user who has it. @throws ApiError, ReplicaError */
  async role(caller: Caller, name: string): Promise<StoredRole> {
    const user = caller.identity?.user;
    if (user === undefined) return getRole(await this.all(caller), name);
    const directory = await this.#current(caller);
    const isOwn = findUser(directory, user)?.roles.includes(name) === true;
    if (!isOwn) this.#gate.check(caller, ADMIN_PERMISSIONS);
    return getRole(directory, name);
  }

  async #current({ confirmUser, deadlineMs }: Caller): Promise<Directory> {
    await confirmUser?.(deadlineMs);
    return (await this.#sync.current(deadlineMs)).directory;
  }

  /** Hashes a new password for an administrator. @throws ApiError */
  hash(caller: Caller, password: string): Promise<string> {
    this.#gate.check(caller, ADMIN_PERMISSIONS);
    return this.#hashes.run(caller.identity, caller.deadlineMs, () => hashPassword(password));
  }

  /**
   * Makes a change, and returns its result once all nodes enforce it.
   * @throws ApiError FORBIDDEN, TOO_MANY_USERS, what `edit` throws, or as a write
   */
  async change(caller: Caller, { edit, ...entry }: UsersChange): Promise<Directory> {
    const replica = this.#gate.authorizeUsers(caller);
    const endsAtMs = performance.now() + caller.deadlineMs;
    const leftMs = (): number => Math.max(1, Math.floor(endsAtMs - performance.now()));
    await caller.confirmUser?.(leftMs());
    const store = () => this.#store(replica, edit, leftMs);
    const act = () => this.#changes.run(caller.identity, leftMs(), store);
    const directory = await this.#gate.recordDelegated(caller, { entry, act });
    // Announce it even if nothing has changed, as an earlier attempt may have made the change.
    await this.#sync.announce(leftMs());
    return directory;
  }

  async #store(replica: ReplicaPort, edit: UsersChange["edit"], leftMs: () => number) {
    do {
      const { version, directory: before } = await this.#sync.current(leftMs());
      const edited = edit(before);
      if (Buffer.compare(encodeDirectory(edited), encodeDirectory(before)) === 0) return before;
      const directory = { ...edited, revision: before.revision + 1 };
      const sealed = this.#sealer.seal(USERS_SEALING_NAME, encodeDirectory(directory));
      const command = { type: "setUsers", version, sealed, isResealed: false } as const;
      const result = await replica.propose(command, leftMs());
      if (result.type !== "failed") return directory;
      if (result.code !== "CONFLICT") throw rejectionOf(result.code, result.revision);
    } while (leftMs() > 1);
    throw new ApiError("DEADLINE_EXCEEDED", "other clients kept changing the users and roles");
  }
}
