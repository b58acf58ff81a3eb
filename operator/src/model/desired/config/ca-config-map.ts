/**
 * ConfigMap NAME-ca: the CAs that applications trust, so that they need no Secret. It stays
 * when TLS is switched off, because applications that mount it couldn't start without it. For the
 * same reason it is retained with the data when the KVCluster is deleted.
 */

import type { KubeObject } from "../../kube-object.ts";
import type { Observed } from "../../observed.ts";
import { namesOf } from "../../store.ts";
import type { DesiredInputs } from "../inputs.ts";
import { valueAt } from "../json.ts";
import { retainedMetadata } from "../metadata.ts";
import { certificateSecretName, hasTls, podsOfStore } from "../tls.ts";

const KEY = "ca.crt";

/** Returns the ConfigMap with the CAs, or an empty list until the first CA is known. */
export function caConfigMaps({ cluster, caCerts = "" }: DesiredInputs): readonly KubeObject[] {
  if (caCerts === "") return [];
  return [
    {
      apiVersion: "v1",
      kind: "ConfigMap",
      metadata: retainedMetadata(cluster, namesOf(cluster).caConfigMap),
      data: { [KEY]: caCerts },
    },
  ];
}

type Present = Pick<Observed, "cluster" | "children" | "certificates">;

/** Returns the CAs in the live ConfigMap as PEM, or "" if none are published yet. */
function publishedCaCerts({ cluster, children }: Present): string {
  const { caConfigMap } = namesOf(cluster);
  const text = valueAt(children.get(`ConfigMap/${caConfigMap}`), "data", KEY);
  return typeof text === "string" ? text : "";
}

function certificatesIn(pem: string): readonly string[] {
  return pem.match(/-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----\n?/g) ?? [];
}

/**
 * Returns the CAs to publish, as PEM. During a switch between the operator's certificates and the
 * user's, the former CAs stay until all nodes have restarted with the new certificate. With nothing
 * new to publish, the ConfigMap keeps its contents, and only its metadata is updated.
 */
export function caCertsToPublish(observed: Observed): string {
  const { cluster, certificates } = observed;
  const pods = podsOfStore(observed);
  const next = hasTls(cluster) ? (certificates?.caCertsText ?? "") : "";
  if (next === "") return publishedCaCerts(observed);
  const name = certificateSecretName(cluster);
  const isSwitching = pods.some(({ certificateSecret = name }) => certificateSecret !== name);
  if (!isSwitching) return next;
  const former = certificatesIn(publishedCaCerts(observed));
  return [next, ...former.filter((one) => !next.includes(one))].join("");
}

/**
 * Returns the CAs that the operator trusts when it connects to nodes, as PEM. This works even if
 * someone has edited or deleted the ConfigMap.
 */
export function trustedCaCerts(present: Present): string {
  const issued = present.certificates?.caCertsText ?? "";
  const published = publishedCaCerts(present);
  return issued === published ? issued : `${issued}${published}`;
}
