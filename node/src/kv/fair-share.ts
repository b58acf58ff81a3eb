/** The one rule by which clients share a limited resource, such as leases, watches or memory. */

/**
 * Returns how much of a resource one client may hold: a multiple of what is still free. So some
 * is always left for a new client. With the default factor, one client alone gets 4/5, and two get
 * 4/9 each (Choudhury and Hahne, "Dynamic queue length thresholds for shared-memory packet
 * switches", 1998). The state machine uses it too, so a change needs a feature version.
 *
 * @param free what no client holds, in any unit
 */
export function fairShare(free: number, factor = 4): number {
  return factor * free;
}
