/** A `PeerQueries` port that a test scripts, with text instead of bytes. */
import type { PeerQueries, QuerySender } from "../../src/service/admin/member-queries.ts";

export class ScriptedPeers implements PeerQueries {
  /** The test's handler for the queries that this node sends. */
  onSend: (query: string) => Promise<string> = () => Promise.reject(new Error("unreachable"));
  #handler: Parameters<PeerQueries["serve"]>[0] = () => Promise.reject(new Error("no service"));

  async send(_to: number, query: Uint8Array): Promise<Uint8Array> {
    return Buffer.from(await this.onSend(Buffer.from(query).toString()));
  }

  serve(handler: Parameters<PeerQueries["serve"]>[0]): void {
    this.#handler = handler;
  }

  /** Delivers another member's query to this node. */
  async receive(from: QuerySender, query: string): Promise<string> {
    return Buffer.from(await this.#handler(from, Buffer.from(query))).toString();
  }
}
