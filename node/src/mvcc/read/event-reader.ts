/** Reads events in order, and never a part of a revision: a watch must not split one. */
import {
  decodeEventBlock,
  type EventPlace,
  type Revision,
  type StoredEvent,
} from "../../kv/index.ts";
import type { EventsResult } from "../../replica/index.ts";
import { decodeRow } from "../decoding.ts";
import type { EngineIterator } from "../engine.ts";

interface EventRows {
  /** Of the engine, for errors. */
  readonly path: string;
  /** At the first block that can have the events. */
  readonly rows: EngineIterator;
  /** The state's revision in the same view. */
  readonly latest: Revision;
}

/** Events from `from` on, until their blocks take `bytesMax` or more. */
export function readEvents(
  { path, rows, latest }: EventRows,
  from: Revision,
  bytesMax: number,
): EventsResult {
  const events: (EventPlace & StoredEvent)[] = [];
  let bytes = 0;
  /** The revision to end with, once there are enough bytes. */
  let last: Revision | null = null;
  for (;;) {
    const [row] = rows.next(1);
    if (row === undefined) return { type: "events", events, upTo: latest };
    for (const event of decodeRow({ path, key: row.key }, row.value, decodeEventBlock)) {
      if (event.revision < from) continue;
      if (last !== null && event.revision > last) return { type: "events", events, upTo: last };
      events.push(event);
    }
    bytes += row.value.length;
    if (bytes >= bytesMax) last ??= events.at(-1)?.revision ?? null;
  }
}
