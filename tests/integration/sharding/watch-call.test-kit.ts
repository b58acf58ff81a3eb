/** One stream of etcd's Watch service, with several watches. */
import assert from "node:assert/strict";
import {
  WatchCreateRequest,
  type WatchRequest,
  type WatchResponse,
} from "@kvcluster/protocol/etcd";
import type { TestCall } from "../../../node/testing/api/grpc/etcd.ts";
import type { GrpcClient } from "../etcd/grpc-client.test-kit.ts";

const EMPTY = WatchCreateRequest.decode(new Uint8Array(0));

export class WatchCall {
  readonly #call: TestCall<WatchRequest, WatchResponse>;

  constructor(client: GrpcClient) {
    this.#call = client.open("Watch");
  }

  async next(): Promise<WatchResponse> {
    return (await this.#call.next()) ?? assert.fail((await this.#call.ended).text);
  }

  /** Creates a watch, and returns its ID. */
  async create(key: string, fields: Partial<WatchCreateRequest> = {}): Promise<bigint> {
    const value = { ...EMPTY, key: Buffer.from(key), ...fields };
    this.#call.send({ requestUnion: { $case: "createRequest", value } });
    const { created, canceled, watchId } = await this.next();
    assert.deepEqual([created, canceled], [true, false]);
    return watchId;
  }

  /** Checks that the next response has one event, of this revision. */
  async receives(revision: number): Promise<void> {
    const { events } = await this.next();
    assert.deepEqual(
      events.map(({ kv }) => Number(kv?.modRevision)),
      [revision],
    );
  }

  /** Requests progress, and returns the revisions of so many notifications by their watch IDs. */
  async progress(count: number): Promise<ReadonlyMap<bigint, number>> {
    this.#call.send({ requestUnion: { $case: "progressRequest", value: {} } });
    const revisions = new Map<bigint, number>();
    while (revisions.size < count) {
      const { watchId, header, events } = await this.next();
      assert.deepEqual(events, []);
      revisions.set(watchId, Number(header?.revision));
    }
    return revisions;
  }
}
