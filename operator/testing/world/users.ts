/** The users of a simulated store, and the Secrets with their passwords. */
import { passwordId } from "@kvcluster/client/password";
import type { RoleInfo, UserInfo } from "@kvcluster/protocol";
import {
  type AcceptedIds,
  type KVCluster,
  type ObservedOwnership,
  type ObservedPassword,
  passwordChange,
  type UserChange,
  userSecretName,
} from "../../src/model/index.ts";
import { Violation } from "./rules.ts";

export class SimUsers {
  /** The Secrets, by user. In the simulation, a hash is its own ID. */
  readonly passwords: Map<string, ObservedPassword & ObservedOwnership> = new Map();
  /** The users in the store, by name. */
  stored: Map<string, UserInfo> = new Map();
  readonly roles: Map<string, RoleInfo> = new Map();
  #generated = 0;

  updatePassword({ metadata, spec }: KVCluster, name: string, accepted: AcceptedIds): void {
    const user = spec.auth.users.find((one) => one.name === name);
    const live = this.passwords.get(name);
    const change = passwordChange(user, live, accepted);
    if (change === null) return;
    const isOwned = spec.storage.retention.whenDeleted === "Delete";
    const secret = { name: userSecretName(metadata.name, name), isOwned, generation: 0, ...live };
    const current = (live?.isStaged ? live.hashes.slice(1) : live?.hashes.slice(0, 1)) ?? [];
    if (user === undefined) {
      this.passwords.set(name, { ...secret, generation: 0, hashes: [] });
    } else if (change === "publish") {
      this.passwords.set(name, { hashes: [], ...secret, isStaged: false });
    } else if (change === "dropPrevious") {
      this.passwords.set(name, { ...secret, hashes: current });
    } else {
      this.#generated += 1;
      const hash = `hash-${this.#generated}`;
      const isStaged = change === "stage";
      const hashes = [{ hash, id: hash }, ...(isStaged ? current : [])];
      this.passwords.set(name, {
        ...secret,
        generation: user.passwordGeneration,
        hashes,
        isStaged,
      });
    }
  }

  change(change: UserChange, managedBy: string): void {
    const { name, type } = change;
    const all = type.endsWith("Role") ? this.roles : this.stored;
    if (all.has(name) && all.get(name)?.managedBy !== managedBy) {
      throw new Violation(`${type} changes ${name}, although the operator didn't create it`);
    }
    if (type === "putRole") {
      this.roles.set(name, { name, permissions: change.permissions, managedBy });
    } else if (type === "create" || type === "update") {
      const { passwords = [], ...rest } = change.user;
      const passwordIds = passwords.map((one) => (one.startsWith("$") ? passwordId(one) : one));
      const roles = this.stored.get(name)?.roles ?? [];
      this.stored.set(name, { name, passwordIds, roles, managedBy, ...rest });
    } else all.delete(name);
  }
}
