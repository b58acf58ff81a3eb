/**
 * Sends a revision that doesn't fit in memory as one response. Split into several, a client that
 * reconnects between them would continue with the next revision and miss the rest.
 *
 * A message begins with its length, so every event is read twice: to measure it and to send it.
 * Encoded responses that follow each other are one response with the events of all.
 */
import { type Event, WatchResponse } from "@kvcluster/protocol/etcd";
import { ApiError, type Change } from "../../service/index.ts";
import type { Call } from "../rpc/index.ts";
import { hasLeft } from "../rpc/index.ts";
import { addEvent } from "./events.ts";

/** No client of gRPC reads longer messages. */
const MESSAGE_BYTES_MAX = 2 ** 31 - 1;
const noResponse = WatchResponse.decode(new Uint8Array(0));

export interface LongRevision {
  /** The response without its events. */
  readonly head: WatchResponse;
  readonly changes: readonly Change[];
  readonly prevKv: boolean;
}

/** Nothing else may be sent on the call until this ends. @throws ApiError, GrpcError */
export async function sendLongRevision(
  { head, changes, prevKv }: LongRevision,
  { client, owner, service }: Pick<Call, "client" | "owner" | "service">,
): Promise<void> {
  const encode = async (change: Change): Promise<Uint8Array> => {
    if (client.destroyed) throw hasLeft();
    const events: Event[] = [];
    await addEvent(events, change, prevKv);
    return await service.scheduler.sends.run(() => WatchResponse.encode({ ...noResponse, events }));
  };
  const first = WatchResponse.encode(head);
  const measured: { readonly change: Change; readonly bytes: number }[] = [];
  let total = first.length;
  for (const change of changes) {
    const bytes = (await encode(change)).length;
    measured.push({ change, bytes });
    total += bytes;
    if (total <= MESSAGE_BYTES_MAX) continue;
    const why = `revision ${change.revision} has over 2 GiB of events: watch it with fragments`;
    throw new ApiError("RANGE_TOO_LARGE", why);
  }
  client.beginMessage(total);
  try {
    await client.write(first);
    for (const { change, bytes } of measured) {
      await service.watchBuffers.reserve(client, owner, bytes);
      const part = await encode(change);
      if (part.length !== bytes) throw new Error("a compaction has removed a previous value");
      await client.write(part);
      service.watchBuffers.release(client);
    }
  } catch (error) {
    // The client discards half a message, and watches again from the same revision.
    client.destroy();
    throw error;
  } finally {
    service.watchBuffers.release(client);
  }
}
