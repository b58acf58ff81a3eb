/**
 * Reads the Certificate of a KVCluster that uses cert-manager. It isn't cached, so other
 * installations need neither the CRD nor the permission.
 */
import {
  CLUSTER_LABEL,
  certificateSecretName,
  isShard,
  type KVCluster,
  tlsModeOf,
} from "../../model/index.ts";
import type { KubeConnection } from "../client/connection.ts";
import type { LiveObject } from "../client/decode-json.ts";
import { isKubeError } from "../client/kube-error.ts";
import { listObjects } from "../client/page-list.ts";
import { resources } from "../client/resources.ts";

export interface CertManagerView {
  /** Whether the API server serves cert-manager's Certificate kind. */
  readonly certificate: boolean;
  /** The cluster's Certificate, as a list of at most one object. */
  readonly objects: readonly LiveObject[];
}

export async function readCertManager(
  connection: KubeConnection,
  cluster: KVCluster,
): Promise<CertManagerView> {
  if (tlsModeOf(cluster) !== "CertManager" || isShard(cluster))
    return { certificate: false, objects: [] };
  const { namespace, name } = cluster.metadata;
  const labelSelector = `${CLUSTER_LABEL}=${name}`;
  const fieldSelector = `metadata.name=${certificateSecretName(cluster)}`;
  const scope = { resource: resources.certificate, namespace, labelSelector, fieldSelector };
  try {
    const { objects } = await listObjects(connection, scope);
    return { certificate: true, objects };
  } catch (error) {
    if (isKubeError(error, "notFound")) return { certificate: false, objects: [] };
    // A missing permission must not block the repair of members. Creating the Certificate fails for
    // the same reason, and that failure is reported.
    if (isKubeError(error, "forbidden")) return { certificate: true, objects: [] };
    throw error;
  }
}
