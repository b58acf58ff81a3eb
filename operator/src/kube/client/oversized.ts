/**
 * Bounds what one Kubernetes object can cost. The API server limits only its bytes, which may hold
 * enough values to exhaust the heap, the stack or the event loop. A list of several stores' objects
 * gets a placeholder for such an object. Its own store then fails, and never takes it for missing.
 */
import { CLUSTER_LABEL, INSTANCE_LABEL } from "../../model/index.ts";
import { at, type JsonRecord, type LiveObject, recordOf } from "./decode-json.ts";
import { KubeError } from "./kube-error.ts";

const VALUES_MAX = 50_000;
/** Maximum size of one list or map. The planner compares lists item by item. */
const ITEMS_MAX = 2048;
const DEPTH_MAX = 64;

/** Reports whether an object exceeds a limit. Its `managedFields` are dropped, and don't count. */
export function isOversized(object: unknown): boolean {
  const dropped = at(object, "metadata", "managedFields");
  let values = 0;
  const exceeds = (value: unknown, depth: number): boolean => {
    if (typeof value !== "object" || value === null || value === dropped) return false;
    const items = Object.values(value);
    values += items.length;
    if (values > VALUES_MAX || items.length > ITEMS_MAX || depth > DEPTH_MAX) return true;
    return items.some((item) => exceeds(item, depth + 1));
  };
  return exceeds(object, 1);
}

/** Keeps only the fields that identify an object and its KVCluster. */
export function placeholderOf(object: unknown): JsonRecord {
  const {
    namespace,
    name,
    uid,
    resourceVersion,
    labels: all,
  } = recordOf(at(object, "metadata")) ?? {};
  const labels = {
    [CLUSTER_LABEL]: at(all, CLUSTER_LABEL),
    [INSTANCE_LABEL]: at(all, INSTANCE_LABEL),
  };
  const metadata = { namespace, name, uid, resourceVersion, labels };
  return { metadata, spec: { cluster: at(object, "spec", "cluster") }, isPlaceholder: true };
}

/**
 * Returns an object unless it's a placeholder.
 * @throws KubeError malformed
 */
export function requireWhole(object: LiveObject): LiveObject {
  if (object["isPlaceholder"] !== true) return object;
  const { namespace, name } = object.metadata;
  const limits = `${VALUES_MAX} values, ${ITEMS_MAX} items in a list or map, or ${DEPTH_MAX} levels`;
  const what = `${object.kind} ${namespace}/${name}`;
  throw new KubeError("malformed", `${what} has more than ${limits}: make it smaller`);
}
