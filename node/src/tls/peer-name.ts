/** The identity in a peer certificate: the URI SAN kvcluster://CLUSTER/MEMBER. */

export interface PeerName {
  readonly cluster: string;
  readonly member: string;
}

/** Node puts names with other characters in quotes, so that none can pretend to be several. */
const FORM = /^URI:kvcluster:\/\/([\w.~/-]+)\/([\w.-]+)$/;

/** @param names all of the certificate, as Node lists them. @returns null if none is such a URI */
export function readPeerName(names: string | undefined): PeerName | null {
  const found = (names ?? "").split(", ").filter((name) => name.startsWith("URI:kvcluster:"));
  const [, cluster, member] = (found.length === 1 && FORM.exec(found[0] ?? "")) || [];
  return cluster === undefined || member === undefined ? null : { cluster, member };
}

export function showPeerName({ cluster, member }: PeerName): string {
  return `kvcluster://${cluster}/${member}`;
}
