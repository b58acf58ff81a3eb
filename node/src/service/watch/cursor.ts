/** One watch: a key range and a cursor in the history. The hub (hub.ts) supplies its changes. */
import type { Revision } from "../../kv/index.ts";
import type { KeyRange } from "../authorization.ts";
import type { Caller } from "../gate.ts";
import { type Change, toOrder } from "./changes.ts";

/** What a watch matches. */
export interface WatchRequest {
  readonly range: KeyRange;
  /** The revision at which the watch starts. null: after all acknowledged writes. */
  readonly from: number | null;
  /** null: puts and deletes. */
  readonly only: Change["type"] | null;
}

/** The matching changes since the previous page. */
export interface WatchPage {
  readonly changes: readonly Change[];
  /** With this page, the watch has seen everything up to this revision. */
  readonly revision: number;
}

interface WatchOwner {
  readonly next: (watch: Watch, caller: Caller) => Promise<WatchPage>;
  readonly waitsFrom: (watch: Watch) => number | null;
  readonly closed: (watch: Watch) => void;
}

/** An open watch. `Watches.open` creates it, and a `WatchStream` usually drives it. */
export class Watch {
  readonly request: WatchRequest;
  readonly matches: (change: Change) => boolean;
  /** The first revision that `next` hasn't returned yet. */
  from: Revision;
  readonly #owner: WatchOwner;
  #isClosed = false;

  constructor(request: WatchRequest, from: Revision, owner: WatchOwner) {
    this.request = request;
    this.from = from;
    this.#owner = owner;
    const { range, only } = request;
    const isWithin = within(range);
    this.matches = (change) => (only === null || change.type === only) && isWithin(change);
  }

  /**
   * The next changes in order, whole revisions; none when the caller's deadline passes first. To be
   * called again once they are sent. The caller must still have the right to read the range.
   * @throws ApiError REVISION_COMPACTED, FORBIDDEN, STALENESS_EXCEEDED, SHUTTING_DOWN
   */
  next(caller: Caller): Promise<WatchPage> {
    return this.#owner.next(this, caller);
  }

  /** The revision that it's waiting for. null while it's reading or sending earlier ones. */
  get waitsFrom(): number | null {
    return this.#owner.waitsFrom(this);
  }

  get isClosed(): boolean {
    return this.#isClosed;
  }

  /** Ends a `next` that waits, with no changes. */
  close(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#owner.closed(this);
  }
}

/** Whether a change's key is in the range. */
function within({ start, end }: KeyRange): (change: Change) => boolean {
  const first = toOrder(start);
  if (end === null) return ({ order }) => order === first;
  if (end.length === 0) return ({ order }) => order >= first;
  const limit = toOrder(end);
  return ({ order }) => order >= first && order < limit;
}
