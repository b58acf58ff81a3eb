/** Reads one shard's part of a backup from a single member, even if the leader changes. */
import { Deadline, ReplicaError, type Runtime, sleep, tolerate } from "../../replica/index.ts";
import { type Method, RETRY, type RequestOf, type ResponseOf } from "../rpc/calls.ts";
import { CallError, type Link } from "../rpc/link.ts";
import type { ShardClient } from "../rpc/shard-client.ts";
import { BACKGROUND_MS, READ_MS, TICK_MS } from "../tasks.ts";

export class RemoteSnapshot {
  readonly #runtime: Runtime;
  readonly #shard: ShardClient;
  readonly #link: Link | undefined;
  readonly #pause: number;
  /** The log index that the member must have applied. It includes the backup's pause. */
  readonly #minIndex: number;
  #sequence = 0;

  /**
   * Picks a member of a shard to back up.
   * @param pause the revision at which writes paused
   */
  constructor(runtime: Runtime, shard: ShardClient, pause: number) {
    this.#runtime = runtime;
    this.#shard = shard;
    const connected = shard.links.filter(({ report }) => report !== null);
    this.#link = connected.find(({ address }) => address.name === shard.leader) ?? connected[0];
    this.#pause = pause;
    this.#minIndex = shard.position.index;
  }

  /** Opens the snapshot on the member. Call `close` even if this fails. */
  open(deadline: Deadline): Promise<ResponseOf<"openSnapshot">> {
    return this.#call("openSnapshot", this.#pause, deadline);
  }

  /**
   * The next chunk, or null after the last.
   * @throws ReplicaError SHARD_UNAVAILABLE, OVERLOADED
   */
  next(): Promise<Uint8Array | null> {
    const request = { pause: this.#pause, sequence: this.#sequence };
    this.#sequence += 1;
    return this.#call("readSnapshot", request, new Deadline(this.#runtime, READ_MS));
  }

  close(): void {
    const deadline = new Deadline(this.#runtime, BACKGROUND_MS);
    this.#call("closeSnapshot", this.#pause, deadline).catch(tolerate);
  }

  async #call<M extends Method>(
    method: M,
    request: RequestOf<M>,
    deadline: Deadline,
  ): Promise<ResponseOf<M>> {
    const shard = this.#shard;
    const link = this.#link;
    while (link?.problem === null && shard.links.includes(link) && !deadline.hasPassed) {
      try {
        const limits = { deadline, minIndex: this.#minIndex };
        if (link.report !== null) return await link.call(method, request, limits);
      } catch (error) {
        if (!(error instanceof CallError)) throw error;
        const why = `${link.address.name}: ${error.message}`;
        if (error.code === "OVERLOADED") throw new ReplicaError(error.code, why);
        if (error.code !== RETRY) throw shard.unavailable(why);
      }
      await sleep(this.#runtime, TICK_MS);
    }
    throw shard.unavailable("the member that sends its part of the backup doesn't respond");
  }
}
