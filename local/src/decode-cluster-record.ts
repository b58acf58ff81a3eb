/** Reads `cluster.json`, the record of a local cluster. */

export const RECORD_FORMAT = "kvcluster.io/local-cluster";

/** What is known of a local cluster between two runs. */
export interface ClusterRecord {
  readonly format: typeof RECORD_FORMAT;
  readonly version: 1;
  readonly createdAt: string;
  /** null until node 1 was bootstrapped. */
  readonly clusterId: string | null;
  /** Nodes of the last run. */
  readonly nodes: number;
  /** The members know each other by these ports: they cannot change once there are several. */
  readonly peerPortBase: number;
}

function isCount(value: unknown): boolean {
  return Number.isSafeInteger(value) && Number(value) >= 1;
}

/** Development builds wrote version 1, too. Only the name of the format distinguishes them. */
export function isDevelopmentRecord(text: string): boolean {
  return /"format":\s*"kvcluster local cluster"/.test(text);
}

/** The record, or what is wrong with it. */
export function decodeClusterRecord(text: string): ClusterRecord | { readonly fault: string } {
  let document: Partial<Record<keyof ClusterRecord, unknown>>;
  try {
    document = Object(JSON.parse(text));
  } catch {
    // Not JSON: an interrupted or foreign write, told by the response.
    return { fault: "it is not JSON" };
  }
  const { format, version, createdAt, clusterId, nodes, peerPortBase } = document;
  if (format !== RECORD_FORMAT) return { fault: 'its "format" is not ours' };
  if (version !== 1) return { fault: `its version is ${String(version)}, this program reads 1` };
  const isWhole =
    typeof createdAt === "string" &&
    (clusterId === null || typeof clusterId === "string") &&
    isCount(nodes) &&
    isCount(peerPortBase);
  return isWhole ? (document as ClusterRecord) : { fault: "a field is missing or damaged" };
}
