/**
 * Translates between etcd's revisions and those of a sharded store, which has gaps. The nth write
 * of one corresponds to the nth write of the other, so revisions are compared by their order.
 */
import assert from "node:assert/strict";
import type { WatchRequest, WatchResponse } from "@kvcluster/protocol/etcd";
import type { TestCall } from "../../../../node/testing/api/grpc/etcd.ts";
import { watchOf } from "../../../../node/testing/api/grpc/requests.ts";
import { WAIT_MS } from "../../harness/polling.test-kit.ts";
import type { GrpcClient } from "../grpc-client.test-kit.ts";

export interface Revisions {
  /** Waits until the store has made the write that has this revision in etcd. */
  reach(revision: bigint): Promise<void>;
  /** Replaces etcd's revisions in a request with the store's. */
  fromEtcd<T>(request: T): T;
  /**
   * Replaces the store's revisions in a response with etcd's.
   * @param isWrite whether the header must have exactly the revision of a write
   */
  toEtcd(response: unknown, isWrite?: boolean): unknown;
}

export const sameRevisions: Revisions = {
  reach: () => Promise.resolve(),
  fromEtcd: (request) => request,
  toEtcd: (response) => response,
};

/** A revision that stays in the future, whatever gaps a test leaves. */
const FUTURE = 2n ** 40n;
const LOWER_BOUNDS = new Set(["startRevision", "minModRevision", "minCreateRevision"]);

/** Copies a message, and replaces the value of each field that holds a revision. */
function mapRevisions(message: unknown, map: (revision: bigint, path: string[]) => unknown) {
  const visit = (value: unknown, path: string[]): unknown => {
    if (typeof value === "bigint")
      return /rev(ision)?$/i.test(path[0] ?? "") ? map(value, path) : value;
    if (typeof value !== "object" || value === null || value instanceof Uint8Array) return value;
    if (Array.isArray(value)) return value.map((one) => visit(one, path));
    const nameOf = (name: string) =>
      name === "value" && "$case" in value ? `${value.$case}` : name;
    return Object.fromEntries(
      Object.entries(value).map(([name, one]) => [name, visit(one, [nameOf(name), ...path])]),
    );
  };
  return visit(message, []);
}

/** Learns the revisions of the store's writes from a watch on all keys. */
export class RankedRevisions implements Revisions {
  /** The store's revisions, indexed by etcd's. Both start at revision 1. */
  readonly #writes: bigint[] = [0n, 1n];
  readonly #watch: TestCall<WatchRequest, WatchResponse>;
  /** The highest revision in a header. It may be in the gap after the last write. */
  #latest = 1n;

  constructor(node: GrpcClient) {
    this.#watch = node.open("Watch").send(watchOf("\0", "\0", { startRevision: 1n }));
  }

  async reach(revision: bigint): Promise<void> {
    const timer = setTimeout(() => this.#watch.cancel(), WAIT_MS);
    try {
      while (this.#writes.length <= revision) {
        const response = await this.#watch.next();
        assert.ok(response?.canceled === false, `no event for etcd's revision ${revision}`);
        for (const { kv } of response.events) {
          const written = kv?.modRevision ?? assert.fail("an event has no key");
          assert.ok(written >= this.#last, `revision ${written} follows ${this.#last}`);
          if (written > this.#last) this.#writes.push(written);
        }
      }
    } finally {
      clearTimeout(timer);
    }
  }

  fromEtcd<T>(request: T): T {
    return mapRevisions(request, (revision, [name = "", ...parents]) => {
      const next = BigInt(this.#writes.length);
      if (revision < 0n || revision > FUTURE) return revision;
      if (revision >= next) return LOWER_BOUNDS.has(name) ? this.#last + 1n : FUTURE;
      // Read the present at the revision of the latest header, as clients do.
      const isRead = name === "revision" && (parents.length > 0 || "key" in Object(request));
      const isPresent = isRead && revision === next - 1n && this.#latest > this.#last;
      return isPresent ? this.#latest : this.#writes[Number(revision)];
    }) as T;
  }

  toEtcd(response: unknown, isWrite = false): unknown {
    return mapRevisions(response, (revision, path) => {
      const isHeader = path[1] === "header";
      if (isHeader && revision > this.#latest) this.#latest = revision;
      const rank = this.#writes.findLastIndex((one) => one <= revision);
      const mayBeInGap = isHeader && !(isWrite && path.length === 2);
      if (mayBeInGap || this.#writes[rank] === revision) return BigInt(rank);
      return rank < 0 ? revision : `${revision}, in the gap after ${rank}`;
    });
  }

  get #last(): bigint {
    return this.#writes.at(-1) ?? 0n;
  }
}
