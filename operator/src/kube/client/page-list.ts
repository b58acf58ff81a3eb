/** Lists objects in pages, so that neither client nor server holds one huge response. */
import type { KubeConnection } from "./connection.ts";
import { at, decodeObject, type LiveObject, listOf, textOf } from "./decode-json.ts";
import { KubeError } from "./kube-error.ts";
import { isOversized, placeholderOf, requireWhole } from "./oversized.ts";
import { pathOf, type Resource } from "./resources.ts";

export interface ListScope {
  readonly resource: Resource;
  /** The namespace to list, or null for all namespaces. */
  readonly namespace: string | null;
  readonly labelSelector?: string;
  /** A selector such as `metadata.name=NAME`, which reads one object with only list permission. */
  readonly fieldSelector?: string;
  /** Whether an oversized object becomes a placeholder, instead of failing the whole list. */
  readonly isShared?: boolean;
}

export interface ListOptions {
  readonly signal?: AbortSignal;
  /** Maximum retries, by default as in `KubeRequest`. The reflector does its own retries. */
  readonly retriesMax?: number;
  readonly onPage?: () => void;
}

export interface ObjectList {
  /** The list's resourceVersion, from which a watch can start. */
  readonly resourceVersion: string;
  readonly objects: readonly LiveObject[];
}

const PAGE_SIZE = 500;

/**
 * Returns a consistent, current list of objects.
 * @throws KubeError gone if paging is too slow
 */
export async function listObjects(
  connection: KubeConnection,
  scope: ListScope,
  options: ListOptions = {},
): Promise<ObjectList> {
  const objects: LiveObject[] = [];
  let next = "";
  for (;;) {
    const path = pathOf(scope.resource, scope);
    const page = await connection.request({
      method: "GET",
      path,
      query: { ...selectorOf(scope), limit: `${PAGE_SIZE}`, ...(next && { continue: next }) },
      signal: options.signal,
      ...(options.retriesMax === undefined ? {} : { retriesMax: options.retriesMax }),
    });
    options.onPage?.();
    for (const item of listOf(at(page, "items"))) objects.push(decodeItem(scope, item));
    next = textOf(at(page, "metadata", "continue")) ?? "";
    if (next !== "") continue;
    const resourceVersion = textOf(at(page, "metadata", "resourceVersion"));
    if (resourceVersion === null) {
      throw new KubeError("malformed", `the list of ${path} has no metadata.resourceVersion`);
    }
    return { resourceVersion, objects };
  }
}

export function selectorOf(scope: ListScope): Readonly<Record<string, string>> {
  const { labelSelector, fieldSelector } = scope;
  return {
    ...(labelSelector === undefined ? {} : { labelSelector }),
    ...(fieldSelector === undefined ? {} : { fieldSelector }),
  };
}

/**
 * Decodes one object of a response, a list or a watch.
 * @throws KubeError malformed
 */
export function decodeItem(
  scope: Pick<ListScope, "resource" | "isShared">,
  item: unknown,
): LiveObject {
  let object: LiveObject;
  try {
    object = decodeObject(isOversized(item) ? placeholderOf(item) : item, scope.resource);
  } catch (cause) {
    const what = `malformed ${scope.resource.kind} in a response`;
    throw new KubeError("malformed", what, { cause });
  }
  return scope.isShared === true ? object : requireWhole(object);
}
