/**
 * ConfigMap NAME-access: policies, the API server's signing keys and the clients' CAs. Nodes reload
 * it without a restart. It also stores the API server's issuer, as a fallback for when discovery
 * fails.
 */

import type { KubeObject } from "../../kube-object.ts";
import { ISSUER_ANNOTATION, USERS_ANNOTATION } from "../../names.ts";
import type { IssuerView, Observed } from "../../observed.ts";
import { namesOf } from "../../store.ts";
import type { DesiredInputs } from "../inputs.ts";
import { isJsonObject } from "../json.ts";
import { childMetadata } from "../metadata.ts";
import { policyFile } from "./policies.ts";

export function buildAccessConfigMap(inputs: DesiredInputs): KubeObject {
  const { cluster, issuer } = inputs;
  const { clientCaCerts } = cluster.spec.etcd;
  const isShared = cluster.spec.auth.serviceAccountTokens && issuer.type === "known";
  const users = cluster.spec.auth.users.map(({ name }) => name).join(" ");
  return {
    apiVersion: "v1",
    kind: "ConfigMap",
    metadata: childMetadata(cluster, namesOf(cluster).accessConfigMap, {
      annotations: {
        ...(isShared ? { [ISSUER_ANNOTATION]: issuer.issuers.join(" ") } : {}),
        ...(users === "" ? {} : { [USERS_ANNOTATION]: users }),
      },
    }),
    data: {
      "policies.yaml": `${JSON.stringify(policyFile(inputs), null, 2)}\n`,
      ...(isShared ? { "jwks.json": issuer.jwks } : {}),
      ...(clientCaCerts === undefined ? {} : { "client-ca-certs.crt": clientCaCerts }),
    },
  };
}

/**
 * The issuers that were just discovered, plus those that the nodes already have. Removing one
 * because its API server didn't respond would restart every node and lock applications out.
 */
export function knownIssuer({ cluster, issuer, children }: Observed): IssuerView {
  if (issuer.type === "known" && issuer.isPartial !== true) return issuer;
  const live = children.get(`ConfigMap/${namesOf(cluster).accessConfigMap}`);
  const remembered = live?.metadata.annotations?.[ISSUER_ANNOTATION];
  const issuers = remembered?.split(" ") ?? [];
  const data = live?.["data"];
  const jwks = isJsonObject(data) ? data["jwks.json"] : undefined;
  if (issuer.type === "known") {
    const unseen = issuers.filter((one) => !issuer.issuers.includes(one));
    if (unseen.length === 0) return issuer;
    // Discovery missed a trusted token issuer. Keep all old signing keys, as any may be its own.
    const keys = new Set([...keysIn(issuer.jwks), ...keysIn(jwks)]);
    return {
      ...issuer,
      issuers: [...issuer.issuers, ...unseen].sort(),
      jwks: `{"keys":[${[...keys].sort().join(",")}]}`,
    };
  }
  if (remembered === undefined || typeof jwks !== "string") return issuer;
  return { type: "known", issuers, jwks };
}

/** Returns each key of a JWKS as JSON, or no keys if the text is invalid, as after a bad edit. */
function keysIn(jwks: unknown): readonly string[] {
  try {
    const parsed: unknown = JSON.parse(String(jwks));
    const keys = isJsonObject(parsed) ? parsed["keys"] : undefined;
    return Array.isArray(keys) ? keys.map((key) => JSON.stringify(key)) : [];
  } catch {
    return [];
  }
}

/** Returns an error if service account tokens are enabled but the signing keys are unknown. */
export function issuerErrors(observed: Observed): readonly string[] {
  const issuer = knownIssuer(observed);
  if (!observed.cluster.spec.auth.serviceAccountTokens || issuer.type === "known") return [];
  return [
    `service-account tokens are rejected because the API server's keys are unknown: ${issuer.why}`,
  ];
}
