/**
 * The dry run of sharding. While a store has prefixes and one shard, each node notes the clients
 * whose requests a second shard would reject with CROSS_PARTITION. It rejects nothing.
 */
import type { ShardsOptions } from "../ports.ts";

/** Maximum clients tracked. A further client replaces the least recently seen one. */
export const DRY_RUN_CLIENTS_MAX = 32;
const NAME_CHARACTERS_MAX = 253;

export interface DryRunClient {
  readonly subject: string;
  readonly issuer: string;
  readonly requests: number;
  /** A description of two partitions that the client's latest request spanned. */
  readonly partitions: string;
  readonly lastSeenMs: number;
}

export class DryRun {
  readonly #setup: Pick<ShardsOptions, "runtime" | "log">;
  readonly #clients = new Map<string, DryRunClient>();
  #prefixes = "";

  constructor(setup: Pick<ShardsOptions, "runtime" | "log">) {
    this.#setup = setup;
  }

  /** Returns the clients with cross-partition requests since startup or the last prefix change. */
  clients(prefixes: readonly string[]): readonly DryRunClient[] {
    this.#follow(prefixes);
    return [...this.#clients.values()];
  }

  note(
    prefixes: readonly string[],
    client: Pick<DryRunClient, "subject" | "issuer">,
    partitions: string,
  ): void {
    this.#follow(prefixes);
    const subject = client.subject.slice(0, NAME_CHARACTERS_MAX);
    const issuer = client.issuer.slice(0, NAME_CHARACTERS_MAX);
    const id = JSON.stringify([issuer, subject]);
    const requests = (this.#clients.get(id)?.requests ?? 0) + 1;
    const [oldest = id] = this.#clients.keys();
    const isFull = this.#clients.size === DRY_RUN_CLIENTS_MAX;
    if (requests === 1 && !isFull) {
      this.#setup.log.warn({ subject, issuer }, "sharding would reject a request of this client");
    }
    this.#clients.delete(requests === 1 && isFull ? oldest : id);
    const lastSeenMs = this.#setup.runtime.wallMs();
    this.#clients.set(id, { subject, issuer, requests, partitions, lastSeenMs });
  }

  #follow(prefixes: readonly string[]): void {
    const text = JSON.stringify(prefixes);
    if (text !== this.#prefixes) this.#clients.clear();
    this.#prefixes = text;
  }
}
