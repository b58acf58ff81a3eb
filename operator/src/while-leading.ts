/** Wraps the operator's clients so that writes fail once it has lost the leader election Lease. */
import type { KubePort, MembersPort, ReconcileOptions } from "./reconcile/index.ts";

class LeaseLostError extends Error {
  override readonly name = "LeaseLostError";
  readonly code = "aborted";
}

/**
 * Wraps the ports to reject writes without the Lease.
 * @param mayWrite called before each write
 */
export function whileLeading(
  { kube, members }: Pick<ReconcileOptions, "kube" | "members">,
  mayWrite: () => boolean,
): { readonly kube: KubePort; readonly members: MembersPort } {
  const guarded = async <T>(write: () => Promise<T>): Promise<T> => {
    if (mayWrite()) return await write();
    throw new LeaseLostError("the Lease was lost: write rejected");
  };
  return {
    kube: {
      cluster: (key, mode) => kube.cluster(key, mode),
      observe: (cluster, mode) => kube.observe(cluster, mode),
      adminSecret: (cluster) => kube.adminSecret(cluster),
      execute: (cluster, action) => guarded(() => kube.execute(cluster, action)),
      writeStatus: (cluster, status) => guarded(() => kube.writeStatus(cluster, status)),
      recordEvent: (cluster, event) => guarded(() => kube.recordEvent(cluster, event)),
      users: {
        list: (key, mode) => kube.users.list(key, mode),
        secret: (user) => kube.users.secret(user),
        execute: (action) => guarded(() => kube.users.execute(action)),
      },
    },
    members: {
      queryNodes: (cluster, access) => members.queryNodes(cluster, access),
      confirmMembers: (cluster, access) => members.confirmMembers(cluster, access),
      forget: (key) => members.forget(key),
      execute: (cluster, action, access) => guarded(() => members.execute(cluster, action, access)),
    },
  };
}
