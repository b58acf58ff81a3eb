/** The users of a simulated store, and the Secrets with their passwords. */
import type { UserInfo } from "@kvcluster/protocol";
import {
  type KVCluster,
  type ObservedPassword,
  OPERATOR_NAME,
  passwordChange,
  type UserChange,
  userSecretName,
} from "../../src/model/index.ts";
import { Violation } from "./rules.ts";

export class SimUsers {
  /** The Secrets, by user. In the simulation, a hash is its own ID. */
  readonly passwords: Map<string, ObservedPassword> = new Map();
  /** The users in the store, by name. */
  stored: Map<string, UserInfo> = new Map();
  #generated = 0;

  updatePassword({ metadata, spec }: KVCluster, name: string): void {
    const user = spec.auth.users.find((one) => one.name === name);
    const live = this.passwords.get(name);
    const change = passwordChange(user, live);
    if (change === null) return;
    const isOwned = spec.storage.retention.whenDeleted === "Delete";
    const secret = { name: userSecretName(metadata.name, name), isOwned, generation: 0, ...live };
    const current = live?.hashes.slice(0, 1) ?? [];
    if (user === undefined) {
      this.passwords.set(name, { ...secret, generation: 0, hashes: [] });
    } else if (change === "dropPrevious") {
      this.passwords.set(name, { ...secret, hashes: current });
    } else {
      this.#generated += 1;
      const hash = `hash-${this.#generated}`;
      const hashes = [{ hash, id: hash }, ...(user.keepPreviousPassword ? current : [])];
      this.passwords.set(name, { ...secret, generation: user.passwordGeneration, hashes });
    }
  }

  change(change: UserChange): void {
    const { name } = change;
    const live = this.stored.get(name);
    if (live !== undefined && live.managedBy !== OPERATOR_NAME) {
      throw new Violation(`user ${name} is changed, although the operator didn't create it`);
    }
    if (change.type === "delete") {
      this.stored.delete(name);
      return;
    }
    const { passwords: passwordIds = [], ...rest } = change.user;
    const roles = live?.roles ?? [];
    this.stored.set(name, { name, passwordIds, roles, managedBy: OPERATOR_NAME, ...rest });
  }
}
