/**
 * The operator's status writes that the watch hasn't delivered yet. Without them, the next pass
 * would start from the old status and fail with a conflict.
 */
import type { LiveObject } from "../client/decode-json.ts";
import type { ObjectKey } from "../client/objects.ts";

interface Written {
  readonly object: LiveObject;
  /** The resourceVersions that the operator's writes replaced. A cache that has one is stale. */
  readonly older: ReadonlySet<string>;
}

export class OwnWrites {
  /** The remembered writes, by namespace and name. */
  readonly #written = new Map<string, Written>();

  /** The number of remembered writes. */
  get size(): number {
    return this.#written.size;
  }

  /**
   * Remembers an object that the operator wrote.
   * @param from its previous resourceVersion
   */
  note(object: LiveObject, from: string): void {
    const { uid, resourceVersion } = object.metadata;
    if (resourceVersion === from) return;
    const key = keyOf(object.metadata);
    const known = this.#written.get(key);
    const older = known?.object.metadata.uid === uid ? known.older : [];
    this.#written.set(key, { object, older: new Set([...older, from]) });
  }

  /** Returns the cached object or the operator's own write of it, whichever is newer. */
  newest(cached: LiveObject): LiveObject {
    const { uid, resourceVersion } = cached.metadata;
    const written = this.#written.get(keyOf(cached.metadata));
    if (written === undefined) return cached;
    const isSame = written.object.metadata.uid === uid;
    if (isSame && written.older.has(resourceVersion)) return written.object;
    this.forget(cached.metadata);
    return cached;
  }

  /** Drops the remembered write of a deleted object. */
  forget(key: ObjectKey): void {
    this.#written.delete(keyOf(key));
  }
}

function keyOf({ namespace, name }: ObjectKey): string {
  return `${namespace}/${name}`;
}
