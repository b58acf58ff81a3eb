/**
 * The Certificate of cert-manager, from which it issues what nodes show to clients. When a cluster
 * no longer uses it, it stays: nodes that haven't restarted yet need its renewals.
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

/** As Go writes it, and so cert-manager. */
function goDuration(text: string): string {
  const minutes = durationMs(text) / 60_000;
  return `${Math.floor(minutes / 60)}h${minutes % 60}m0s`;
}

/** None without cert-manager. */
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
    // It renews it when a third of this is left.
    duration: goDuration(cluster.spec.tls.certificateLifetime),
    privateKey: { algorithm: "ECDSA", rotationPolicy: "Always" },
    usages: ["digital signature", "server auth"],
  };
}
