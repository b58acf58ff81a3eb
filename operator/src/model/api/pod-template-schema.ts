/** Schema of `spec.podTemplate`: pieces of Kubernetes' own `PodSpec` for the nodes' pods. */
import Type from "typebox";
import { CLAIM_TEMPLATE, NODE_CONTAINER, ownVolumes } from "../names.ts";
import {
  annotations,
  labels,
  list,
  namedPiece,
  objectName,
  opaque,
  type Rule,
  textMap,
} from "./fields.ts";

const reservedVariables: Rule = {
  rule: "!self.name.startsWith('KVCLUSTER_') && self.name != 'NODE_OPTIONS'",
  message:
    "choose another name: KVCLUSTER_* and NODE_OPTIONS are set by the operator " +
    "(spec.settings has settings of the nodes)",
};
const reservedVolumes: Rule = {
  rule:
    `!(self.name in [${ownVolumes.map((name) => `'${name}'`).join(", ")}]) && ` +
    `!self.name.matches('^${CLAIM_TEMPLATE}[0-9]+$')`,
  message:
    `choose another name: ${ownVolumes.join(", ")}, and ${CLAIM_TEMPLATE} with a number are ` +
    "volumes of the operator",
};
const reservedContainers: Rule = {
  rule: `self.name != '${NODE_CONTAINER}'`,
  message: `choose another name: the container of the node is called ${NODE_CONTAINER}`,
};

const nameOnly = Type.Object({ name: objectName("Name of a Secret.") });

/** Returns the schema of a list of pod additions, whose names must be unique and not reserved. */
function pieces(
  each: string,
  reserved: Rule,
  options: { readonly description: string; readonly max: number },
) {
  return Type.Optional(list(namedPiece(each, [reserved]), { ...options, unique: "name" }));
}

export const podTemplateSchema = Type.Object(
  {
    labels: labels("Labels of the pods."),
    annotations: annotations("Annotations of the pods."),
    nodeSelector: Type.Optional(
      textMap("Labels that a Kubernetes node must have.", { valueMax: 63, max: 32 }),
    ),
    affinity: Type.Optional(opaque("`Affinity`. Left out: nodes are spread over hosts.")),
    tolerations: Type.Optional(
      list(opaque("A `Toleration`."), { description: "Taints that are tolerated.", max: 64 }),
    ),
    topologySpreadConstraints: Type.Optional(
      list(opaque("A `TopologySpreadConstraint`."), {
        description: "Instead of the operator's: spread over zones and hosts where possible.",
        max: 16,
      }),
    ),
    priorityClassName: Type.Optional(objectName("Priority class of the pods.")),
    imagePullSecrets: Type.Optional(
      list(nameOnly, {
        description: "Secrets to pull the image with.",
        max: 16,
        unique: "name",
      }),
    ),
    securityContext: Type.Optional(
      opaque(
        "`PodSecurityContext`, instead of the operator's. `{}` sets nothing, so that the " +
          "platform chooses user and group, as OpenShift does.",
      ),
    ),
    containerSecurityContext: Type.Optional(
      opaque("`SecurityContext` of the node's container, instead of the operator's."),
    ),
    env: pieces("An `EnvVar`.", reservedVariables, {
      description: "Additional environment variables of the node's container.",
      max: 64,
    }),
    volumes: pieces("A `Volume`.", reservedVolumes, {
      description: "Additional volumes, for the node and for your own containers.",
      max: 32,
    }),
    volumeMounts: Type.Optional(
      list(namedPiece("A `VolumeMount`."), {
        description: "Additional volume mounts of the node's container.",
        max: 32,
      }),
    ),
    initContainers: pieces("A `Container`.", reservedContainers, {
      description: "Containers that run before the node starts. The node waits for them.",
      max: 16,
    }),
    containers: pieces("A `Container`.", reservedContainers, {
      description: "Sidecar containers. The node serves only while all are ready.",
      max: 16,
    }),
    patch: Type.Optional(
      opaque(
        "Other fields of `PodSpec` for all of the store's pods, such as `hostUsers`. The " +
          "operator rejects those that it relies on, and reports `Misconfigured`.",
      ),
    ),
  },
  { description: "Additions to the pods that the operator creates. A change rolls the pods." },
);
