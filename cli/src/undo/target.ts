/** What an undo is asked to bring back: a namespace, the objects of a kind, or one object. */
import { fieldsOf } from "@kvcluster/protocol/kubernetes";
import { UsageError } from "../exit-codes.ts";
import { builtInResources, NAMESPACES, type Resource, resourcesNamed } from "./resources.ts";
import { itemsOf, type Location, pathOf, type StoredItem, stringOf } from "./stored-item.ts";

export interface Target {
  readonly kind: string;
  readonly directory: string;
  /** Null for a cluster-scoped kind, and so for a Namespace. */
  readonly namespace: string | null;
  /** Null for all objects of the kind. */
  readonly name: string | null;
}

export interface TargetWords {
  readonly resource: string;
  readonly name: string | null;
  readonly namespace: string | undefined;
}

/**
 * Parses `KIND`, `KIND/NAME` or `KIND NAME`.
 * @throws UsageError
 */
export function parseWords(words: readonly string[], namespace: string | undefined): TargetWords {
  const parts = words.join("/").split("/");
  const [resource = "", name = null] = parts;
  if (parts.length > 2 || parts.includes("")) {
    throw new UsageError("name a kind or one object, such as configmaps or namespace/shop");
  }
  if (namespace !== undefined && !/^[a-z0-9-]+$/.test(namespace)) {
    throw new UsageError(
      `--namespace must be a namespace's name, got ${JSON.stringify(namespace)}`,
    );
  }
  return { resource, name, namespace };
}

function resourceOf({ spec }: StoredItem): Resource {
  const { kind, plural, singular, shortNames } = fieldsOf(spec["names"]);
  const group = stringOf(spec["group"]);
  return {
    kind: stringOf(kind),
    directory: `${group}/${stringOf(plural)}`,
    isNamespaced: spec["scope"] === "Namespaced",
    group,
    names: [plural, singular, kind, ...itemsOf(shortNames)].map((one) =>
      stringOf(one).toLowerCase(),
    ),
  };
}

/**
 * Finds the kind among Kubernetes' own, and then among the custom ones.
 * @throws UsageError
 */
export async function resolveTarget(
  { resource: text, name, namespace = "default" }: TargetWords,
  readDefinitions: () => Promise<readonly StoredItem[]>,
): Promise<Target> {
  const own = resourcesNamed(text, builtInResources);
  const found =
    own.length > 0 ? own : resourcesNamed(text, (await readDefinitions()).map(resourceOf));
  const [resource] = found;
  if (resource === undefined) {
    throw new UsageError(
      `unknown kind ${JSON.stringify(text)}. If its CustomResourceDefinition was deleted, ` +
        "undo that first: kv undo crd/NAME",
    );
  }
  if (found.length > 1) {
    const choices = found.map(({ names, group }) => `${names[0]}.${group}`).join(", ");
    throw new UsageError(`${text} is ambiguous. Use one of ${choices}`);
  }
  const { kind, directory, isNamespaced } = resource;
  if (directory === NAMESPACES && name === null) {
    throw new UsageError("name one namespace, such as namespace/shop");
  }
  if (isLeftAlone(directory)) throw new UsageError("Leases and Events are never restored");
  return { kind, directory, namespace: isNamespaced ? namespace : null, name };
}

/** Whether a directory holds heartbeats, leader elections or Events, which describe the present. */
export function isLeftAlone(directory: string): boolean {
  return ["leases", "leasecandidates", "events"].includes(directory);
}

/** Returns the only namespace that the undo may change, or null if it may change none. */
export function namespaceOf({ directory, namespace, name }: Target): string | null {
  return directory === NAMESPACES ? name : namespace;
}

/** Returns the key of the named object, or the prefix of the kind's keys. */
export function pathOfTarget(target: Target): string {
  return pathOf({ ...target, name: target.name ?? "" });
}

/** Whether the target names an object. A Namespace doesn't name its contents. */
export function isNamedBy(target: Target, { directory, namespace, name }: Location): boolean {
  const isOfKind = directory === target.directory && namespace === target.namespace;
  return isOfKind && name === (target.name ?? name);
}

export function describeTarget({ kind, namespace, name }: Target): string {
  const what = name === null ? `any ${kind}` : `${kind} ${name}`;
  return namespace === null ? what : `${what} in namespace ${namespace}`;
}
