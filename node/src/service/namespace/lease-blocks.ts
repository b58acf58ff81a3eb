/**
 * Gives each block of lease IDs to at most one namespace. There are only 2^30 blocks, so the names
 * of two namespaces can hash to the same one, and each could then take the other's IDs.
 *
 * A block belongs to the first namespace that a user, or else a policy, names. A namespace that
 * only tokens name has none, because no node knows all of those.
 */
import type { Authorizer } from "../authorization.ts";
import { leaseBlockOf } from "./namespace.ts";

export class LeaseBlocks {
  readonly #authorizer: Pick<Authorizer, "version" | "namespaces">;
  #owners = new Map<bigint, string>();
  /** The version of the users and policies from which `#owners` was computed. */
  #version: unknown;

  constructor(authorizer: Pick<Authorizer, "version" | "namespaces">) {
    this.#authorizer = authorizer;
  }

  /** Returns the namespace that owns the block of this one, or null if none does. */
  ownerFor(namespace: string): string | null {
    const version = this.#authorizer.version();
    if (version !== this.#version) {
      const names = this.#authorizer.namespaces().toReversed();
      this.#owners = new Map(names.map((name) => [leaseBlockOf(name), name]));
      this.#version = version;
    }
    return this.#owners.get(leaseBlockOf(namespace)) ?? null;
  }
}
