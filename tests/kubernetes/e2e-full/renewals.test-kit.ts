/** Waits for nodes to load new certificates. */
import type { Store } from "../harness/store.test-kit.ts";
import { becomes, NotYet } from "../harness/waiting.test-kit.ts";

/** Time limit for a 5-minute certificate to be renewed and for the kubelet to deliver it. */
const RENEWED_WITHIN_MS = 330_000;
const NOT_AFTER_METRIC = 'kvcluster_certificate_not_after_timestamp_seconds{port="client"}';

/** Returns the expiry of each node's current certificate, in seconds since the epoch. */
async function expiries(store: Store): Promise<readonly number[]> {
  const pods = await store.pods();
  return await Promise.all(
    pods.map(({ metadata }) => store.metric(metadata.name, NOT_AFTER_METRIC)),
  );
}

/** Waits until every node has loaded a newer certificate. */
export async function areRenewed(store: Store, cause?: () => Promise<void>): Promise<void> {
  const before = Math.max(...(await expiries(store)));
  await cause?.();
  await becomes(
    "every node has a new certificate",
    async () => {
      const now = await expiries(store);
      return now.every((expiry) => expiry > before) || new NotYet(`${now} after ${before}`);
    },
    { withinMs: RENEWED_WITHIN_MS, everyMs: 2_000 },
  );
}
