/** The cache of one kind: a reflector and a store for each watched namespace. */
import type { LiveObject } from "../client/decode-json.ts";
import type { ObjectKey } from "../client/objects.ts";
import type { Resource } from "../client/resources.ts";
import { type IsChange, ObjectStore, type OnChange } from "./object-store.ts";
import { Reflector, type ReflectorOptions } from "./reflector.ts";

export interface ResourceCacheOptions
  extends Pick<ReflectorOptions, "connection" | "clock" | "random" | "hooks"> {
  readonly resource: Resource;
  readonly labelSelector?: string;
  /** The namespaces to watch. Empty means all. */
  readonly namespaces: readonly string[];
  readonly onChange: OnChange;
  /** Decides which updates count as changes. By default, every new version does. */
  readonly isChange?: IsChange;
}

/** A cache's state, for readiness and metrics. Ages are in ms, and null means never. */
export interface CacheReport {
  readonly kind: string;
  readonly objects: number;
  readonly hasSynced: boolean;
  /** The longest time that any of the reflectors has gone without hearing from the API server. */
  readonly contactAgeMs: number | null;
}

interface Part {
  readonly reflector: Reflector;
  readonly store: ObjectStore;
}

export class ResourceCache {
  readonly #kind: string;
  readonly #monotonic: () => number;
  readonly #parts: readonly Part[];

  constructor(options: ResourceCacheOptions) {
    const { resource, labelSelector, namespaces, onChange, isChange, ...rest } = options;
    this.#kind = resource.kind;
    this.#monotonic = options.clock.monotonic;
    const selector = labelSelector === undefined ? {} : { labelSelector };
    this.#parts = (namespaces.length === 0 ? [null] : namespaces).map((namespace) => {
      const store = new ObjectStore(onChange, isChange);
      const scope = { resource, namespace, isShared: true, ...selector };
      return { store, reflector: new Reflector({ ...rest, scope, store }) };
    });
  }

  get hasSynced(): boolean {
    return this.#parts.every(({ reflector }) => reflector.hasSynced);
  }

  /** Runs the reflectors until `signal` aborts. See `Reflector.run`. */
  async run(signal: AbortSignal): Promise<void> {
    await Promise.all(this.#parts.map(({ reflector }) => reflector.run(signal)));
  }

  get(key: ObjectKey): LiveObject | null {
    return this.#parts.map(({ store }) => store.get(key)).find((found) => found !== null) ?? null;
  }

  all(): readonly LiveObject[] {
    return this.#parts.flatMap(({ store }) => store.all());
  }

  inNamespace(namespace: string): readonly LiveObject[] {
    return this.#parts.flatMap(({ store }) => store.inNamespace(namespace));
  }

  report(): CacheReport {
    const contacts = this.#parts.map(({ reflector }) => reflector.lastContact ?? -Infinity);
    const contactAgeMs = this.#monotonic() - Math.min(...contacts);
    return {
      kind: this.#kind,
      objects: this.#parts.reduce((sum, { store }) => sum + store.size, 0),
      hasSynced: this.hasSynced,
      contactAgeMs: Number.isFinite(contactAgeMs) ? contactAgeMs : null,
    };
  }
}
