/**
 * The cert-manager Certificate for the nodes' client port. It's kept when a cluster stops using it,
 * because nodes that haven't restarted yet still need its renewals.
 */
import type { KVCluster } from "../api/types.ts";
import type { KubeObject } from "../kube-object.ts";
import { durationMs } from "../time.ts";
import type { DesiredInputs } from "./inputs.ts";
import { childMetadata } from "./metadata.ts";
import { certificateHosts, certificateSecretName } from "./tls.ts";

function isAddress(host: string): boolean {
  return /^[\d.]+$|:/.test(host);
}

/** Formats a duration in Go's canonical form, which cert-manager uses. */
function goDuration(text: string): string {
  const minutes = durationMs(text) / 60_000;
  return `${Math.floor(minutes / 60)}h${minutes % 60}m0s`;
}

/** Returns the cluster's Certificate, or an empty list without cert-manager. */
export function certificates({ cluster, capabilities }: DesiredInputs): readonly KubeObject[] {
  const { issuerRef } = cluster.spec.tls;
  if (issuerRef === undefined || capabilities.certificate !== true) return [];
  return [
    {
      apiVersion: "cert-manager.io/v1",
      kind: "Certificate",
      metadata: childMetadata(cluster, certificateSecretName(cluster)),
      spec: { ...subjectsOf(cluster), ...rules(cluster), issuerRef },
    },
  ];
}

function subjectsOf(cluster: KVCluster): object {
  const hosts = certificateHosts(cluster);
  return {
    dnsNames: hosts.filter((host) => !isAddress(host)),
    ipAddresses: hosts.filter(isAddress),
  };
}

function rules(cluster: KVCluster): object {
  return {
    secretName: certificateSecretName(cluster),
    // cert-manager renews the certificate when a third of this duration is left.
    duration: goDuration(cluster.spec.tls.certificateLifetime),
    privateKey: { algorithm: "ECDSA", rotationPolicy: "Always" },
    usages: ["digital signature", "server auth"],
  };
}
