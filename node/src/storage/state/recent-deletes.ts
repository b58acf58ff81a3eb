/**
 * The keys of a range that were deleted since a recent revision, found through the events.
 *
 * A scan of the history costs as much as the range has ever had keys, and a busy lock leaves
 * thousands. This costs as much as has changed since the revision. A transaction reads just before
 * its own commit, so that is usually next to nothing.
 */
import type { StoredEvent } from "../../kv/index.ts";
import type { ScanRequest } from "../../replica/index.ts";
import type { PastVersions } from "./past-versions.ts";
import type { RowSource, Step } from "./visible-rows.ts";

export class RecentDeletes implements RowSource {
  readonly #past: PastVersions;
  /** In descending order: the next one is the last. */
  readonly #keys: Uint8Array[];

  /** @param events all events after the revision of `past`, in order */
  constructor(
    past: PastVersions,
    events: readonly StoredEvent[],
    { start, end }: Pick<ScanRequest, "start" | "end">,
  ) {
    const deleted = new Map<string, Uint8Array>();
    for (const { type, key } of events) {
      if (type !== "delete" || Buffer.compare(key, start) < 0) continue;
      if (end.length > 0 && Buffer.compare(key, end) >= 0) continue;
      deleted.set(Buffer.from(key).toString("latin1"), key);
    }
    this.#past = past;
    this.#keys = [...deleted.values()].sort((one, other) => Buffer.compare(other, one));
  }

  next(): Step {
    const key = this.#keys.pop();
    if (key === undefined) return null;
    const record = this.#past.find(key, undefined);
    return record === null ? undefined : { key, record };
  }

  skipTo(key: Uint8Array): boolean {
    this.#keys.length = this.#keys.findLastIndex((one) => Buffer.compare(one, key) >= 0) + 1;
    return false;
  }
}
