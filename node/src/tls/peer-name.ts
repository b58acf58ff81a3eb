/** The identity in a peer certificate: the URI SAN kvcluster://CLUSTER/MEMBER. */

export interface PeerName {
  readonly cluster: string;
  readonly member: string;
}

/** Matches a peer's URI SAN. Node quotes unusual names, so one name can't pose as several. */
const FORM = /^URI:kvcluster:\/\/([\w.~/-]+)\/([\w.-]+)$/;

/**
 * Finds the peer's URI in a certificate's SANs, as Node lists them.
 * @returns null if absent
 */
export function readPeerName(names: string | undefined): PeerName | null {
  const found = (names ?? "").split(", ").filter((name) => name.startsWith("URI:kvcluster:"));
  const [, cluster, member] = (found.length === 1 && FORM.exec(found[0] ?? "")) || [];
  return cluster === undefined || member === undefined ? null : { cluster, member };
}

export function showPeerName({ cluster, member }: PeerName): string {
  return `kvcluster://${cluster}/${member}`;
}
