/** ServiceAccount of the nodes. It may do nothing, and its token is in no pod. */
import { childNames } from "../names.ts";
import type { KubeObject } from "../observed.ts";
import { childMetadata } from "./child-metadata.ts";
import type { DesiredInputs } from "./inputs.ts";

export function buildServiceAccount({ cluster }: DesiredInputs): KubeObject {
  return {
    apiVersion: "v1",
    kind: "ServiceAccount",
    metadata: childMetadata(cluster, childNames(cluster.metadata.name).serviceAccount, {
      annotations: cluster.spec.serviceAccount.annotations,
    }),
    automountServiceAccountToken: false,
  };
}
