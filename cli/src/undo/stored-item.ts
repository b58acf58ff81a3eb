/** A key of Kubernetes' API server: where the object is stored, and what its metadata says. */
import {
  decodeStoredObject,
  fieldsOf,
  type Json,
  type JsonObject,
  type KubernetesObject,
} from "@kvcluster/protocol/kubernetes";
import { kindOfDirectory } from "./resources.ts";

export interface Location {
  /** The keys of a resource, such as `pods`, `services/specs` or `example.com/widgets`. */
  readonly directory: string;
  /** Null for a cluster-scoped object. */
  readonly namespace: string | null;
  readonly name: string;
}

/** Directories in which the API server keeps its own state instead of objects. */
const INTERNAL = new Set(["ranges", "masterleases", "peerserverleases"]);

/** Parses a key without the API server's prefix. Returns null if it isn't an object's key. */
export function locate(path: string): Location | null {
  const parts = path.split("/");
  const [first = ""] = parts;
  if (INTERNAL.has(first) || parts.includes("")) return null;
  // Only an API group has a dot, and every group of custom resources has one.
  const directory = parts.splice(0, first === "services" || first.includes(".") ? 2 : 1).join("/");
  const name = parts.pop();
  if (name === undefined || parts.length > 1) return null;
  return { directory, namespace: parts[0] ?? null, name };
}

/** The inverse of `locate`. */
export function pathOf({ directory, namespace, name }: Location): string {
  return namespace === null ? `${directory}/${name}` : `${directory}/${namespace}/${name}`;
}

export interface OwnerReference {
  readonly kind: string;
  readonly name: string;
  readonly uid: string;
  readonly isController: boolean;
}

/** Returns the value if it's a string, and otherwise an empty string. */
export function stringOf(value: Json | undefined): string {
  return typeof value === "string" ? value : "";
}

/** Returns the value if it's a list, and otherwise an empty list. */
export function itemsOf(value: Json | undefined): readonly Json[] {
  return Array.isArray(value) ? value : [];
}

/** One version of an object. Its value is decoded on first use. */
export class StoredItem implements Location {
  readonly directory: string;
  readonly namespace: string | null;
  readonly name: string;
  readonly value: Uint8Array;
  readonly modRevision: number;
  #object: KubernetesObject | null | undefined;

  constructor(location: Location, value: Uint8Array, modRevision: number) {
    this.directory = location.directory;
    this.namespace = location.namespace;
    this.name = location.name;
    this.value = value;
    this.modRevision = modRevision;
  }

  get path(): string {
    return pathOf(this);
  }

  /** Null if the value can't be decoded, usually because the API server has encrypted it. */
  get object(): KubernetesObject | null {
    if (this.#object === undefined) this.#object = decodeStoredObject(this.value)?.object ?? null;
    return this.#object;
  }

  get kind(): string {
    return kindOfDirectory(this.directory) ?? this.object?.kind ?? this.directory;
  }

  get metadata(): JsonObject {
    return this.object?.metadata ?? {};
  }

  get spec(): JsonObject {
    return fieldsOf(this.object?.["spec"]);
  }

  /** Empty if the value can't be decoded. */
  get uid(): string {
    return stringOf(this.metadata["uid"]);
  }

  /** Whether a deletion has begun, and waits for finalizers or a grace period. */
  get isTerminating(): boolean {
    return stringOf(this.metadata["deletionTimestamp"]) !== "";
  }

  get owners(): readonly OwnerReference[] {
    return itemsOf(this.metadata["ownerReferences"])
      .map(fieldsOf)
      .map((owner) => ({
        kind: stringOf(owner["kind"]),
        name: stringOf(owner["name"]),
        uid: stringOf(owner["uid"]),
        isController: owner["controller"] === true,
      }));
  }
}
