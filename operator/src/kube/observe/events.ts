/** Reads the Events about an object, for failures that Kubernetes reports nowhere else. */
import type { KubeConnection } from "../client/connection.ts";
import { at, type LiveObject, timeOf } from "../client/decode-json.ts";
import { isKubeError } from "../client/kube-error.ts";
import { listObjects } from "../client/page-list.ts";
import { resources } from "../client/resources.ts";

/** How much of a message from Kubernetes is copied to the status. */
export const MESSAGE_CHARACTERS_MAX = 300;

export async function readEvents(
  connection: KubeConnection,
  { metadata: { namespace, uid } }: LiveObject,
): Promise<readonly LiveObject[]> {
  const scope = { resource: resources.event, namespace, fieldSelector: `regarding.uid=${uid}` };
  try {
    return (await listObjects(connection, scope)).objects;
  } catch (error) {
    // A failed read of the Events is harmless: only the explanation is missing.
    if (!isKubeError(error)) throw error;
    return [];
  }
}

/** Returns when a Kubernetes Event first and last occurred, in ms. Reads deprecated fields too. */
export function timesOf(event: LiveObject): { readonly first: number; readonly last: number } {
  const created = timeOf(event.metadata.creationTimestamp) ?? 0;
  const first = timeOf(event["deprecatedFirstTimestamp"]) ?? timeOf(event["eventTime"]) ?? created;
  const last = timeOf(event["deprecatedLastTimestamp"]) ?? 0;
  const observed = timeOf(at(event, "series", "lastObservedTime")) ?? 0;
  return { first, last: Math.max(first, last, observed) };
}
