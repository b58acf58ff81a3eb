/**
 * Caches the objects of one kind by namespace and name, and decides what counts as a change.
 * Objects are frozen, so they never change under a reader.
 */
import type { LiveObject } from "../client/decode-json.ts";
import type { ObjectKey } from "../client/objects.ts";

/**
 * Called after a change, with the new and the previous object, whose labels may name another owner.
 * It runs inside the reflector, so it must only enqueue the key.
 */
export type OnChange = (object: LiveObject) => void;

/** Whether a new version of an object counts as a change. */
export type IsChange = (object: LiveObject, before: LiveObject) => boolean;

const isNewVersion: IsChange = ({ metadata }, before) =>
  metadata.uid !== before.metadata.uid ||
  metadata.resourceVersion !== before.metadata.resourceVersion;

/** Ignores status changes, for resources whose status only the operator writes. */
export const isMoreThanStatus: IsChange = (object, before) => {
  const reported = ({ metadata }: LiveObject): string => {
    const { uid, generation, deletionTimestamp, labels = {}, annotations = {} } = metadata;
    const texts = [labels, annotations].map((map) => Object.entries(map).sort());
    return JSON.stringify([uid, generation, deletionTimestamp, texts]);
  };
  return reported(object) !== reported(before);
};

export class ObjectStore {
  readonly #namespaces = new Map<string, Map<string, LiveObject>>();
  readonly #onChange: OnChange;
  readonly #isChange: IsChange;

  constructor(onChange: OnChange, isChange: IsChange = isNewVersion) {
    this.#onChange = onChange;
    this.#isChange = isChange;
  }

  get size(): number {
    return [...this.#namespaces.values()].reduce((sum, names) => sum + names.size, 0);
  }

  get(key: ObjectKey): LiveObject | null {
    return this.#namespaces.get(key.namespace)?.get(key.name) ?? null;
  }

  all(): readonly LiveObject[] {
    return [...this.#namespaces.values()].flatMap((names) => [...names.values()]);
  }

  inNamespace(namespace: string): readonly LiveObject[] {
    return [...(this.#namespaces.get(namespace)?.values() ?? [])];
  }

  put(object: LiveObject): void {
    const { namespace, name } = object.metadata;
    const names = this.#namespaces.get(namespace) ?? new Map<string, LiveObject>();
    this.#namespaces.set(namespace, names);
    const before = names.get(name);
    names.set(name, object);
    if (before !== undefined && !this.#isChange(object, before)) return;
    if (before !== undefined) this.#onChange(before);
    this.#onChange(object);
  }

  remove(object: LiveObject): void {
    const { namespace, name } = object.metadata;
    const names = this.#namespaces.get(namespace);
    const before = names?.get(name);
    if (names === undefined || before === undefined) return;
    names.delete(name);
    if (names.size === 0) this.#namespaces.delete(namespace);
    this.#onChange(before);
  }

  /** Replaces the store's contents with these objects. Any other object counts as deleted. */
  replace(objects: readonly LiveObject[]): void {
    const keyOf = ({ metadata }: LiveObject): string => `${metadata.namespace}/${metadata.name}`;
    const present = new Set(objects.map(keyOf));
    for (const object of this.all()) if (!present.has(keyOf(object))) this.remove(object);
    for (const object of objects) this.put(object);
  }
}
