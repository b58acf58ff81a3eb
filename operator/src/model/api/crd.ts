/**
 * The CRDs of KVCluster, KVRestore and KVUser, and the check that the installed ones
 * are recent enough. Each release that changes a schema raises SCHEMA_VERSION. A newer CRD is fine,
 * because fields are only added within an API version.
 */

import { API_GROUP, API_VERSION } from "../names.ts";
import { type JsonObject, objectIn } from "./json.ts";
import { restoreStructure } from "./restore-schema.ts";
import { rootStructure } from "./schema.ts";
import { userStructure } from "./user-schema.ts";

/** The CRD's annotation with its schema version. */
export const SCHEMA_VERSION_ANNOTATION = "kvcluster.io/crd-schema-version";

/** The CRD schema version that this operator needs at least. */
export const SCHEMA_VERSION = 2;

/** Why a CRD's schema version is unusable. `code` is stable, and `message` describes the fix. */
export interface SchemaError {
  readonly code: "CRD_OLD" | "CRD_UNVERSIONED";
  readonly message: string;
}

const REMEDY =
  "apply the CRDs that belong to this operator (crds/, or the " +
  "chart with crds.create=true), and the operator will start; clusters keep serving meanwhile";

/** Checks the schema version in a live CRD's annotations. Returns null if it's supported. */
export function checkSchemaVersion(
  name: string,
  annotations: Readonly<Record<string, string>> | undefined,
  needed: number = SCHEMA_VERSION,
): SchemaError | null {
  const live = annotations?.[SCHEMA_VERSION_ANNOTATION];
  if (live === undefined || !/^[1-9]\d{0,8}$/.test(live)) {
    const what = live === undefined ? "no annotation" : `"${live}" in the annotation`;
    return {
      code: "CRD_UNVERSIONED",
      message:
        `The CRD ${name} has ${what} ${SCHEMA_VERSION_ANNOTATION}, and this ` +
        `operator needs ${needed} or more: ${REMEDY}.`,
    };
  }
  if (Number(live) >= needed) return null;
  return {
    code: "CRD_OLD",
    message:
      `The CRD ${name} has schema version ${live}, and this operator needs ` +
      `${needed} or more: ${REMEDY}.`,
  };
}

/** The API names of the KVCluster kind. */
export const resourceNames = {
  kind: "KVCluster",
  listKind: "KVClusterList",
  plural: "kvclusters",
  singular: "kvcluster",
  shortNames: ["kvc"],
} as const;

interface Definition {
  readonly names: JsonObject & { readonly kind: string; readonly plural: string };
  readonly structure: JsonObject;
  readonly columns: readonly JsonObject[];
  /** The CRD's subresources other than `status`. */
  readonly subresources: JsonObject;
}

const age: JsonObject = { name: "Age", type: "date", jsonPath: ".metadata.creationTimestamp" };

/** Builds an `apiextensions.k8s.io/v1` CustomResourceDefinition as plain JSON. */
function buildCrd({ names, structure, columns, subresources }: Definition): JsonObject {
  const properties = {
    apiVersion: { type: "string", description: `${API_GROUP}/${API_VERSION}` },
    kind: { type: "string", description: names.kind },
    metadata: { type: "object" },
    ...objectIn(structure, "properties"),
  };
  const version = {
    name: API_VERSION,
    served: true,
    storage: true,
    additionalPrinterColumns: [...columns, age],
    subresources: { status: {}, ...subresources },
    schema: { openAPIV3Schema: { ...structure, properties } },
  };
  return {
    apiVersion: "apiextensions.k8s.io/v1",
    kind: "CustomResourceDefinition",
    metadata: {
      name: `${names.plural}.${API_GROUP}`,
      annotations: {
        [SCHEMA_VERSION_ANNOTATION]: String(SCHEMA_VERSION),
        // Deleting a CRD deletes all objects of its kind, so Argo CD and Flux must never do that.
        "argocd.argoproj.io/sync-options": "Prune=false,Delete=false",
        "kustomize.toolkit.fluxcd.io/prune": "disabled",
      },
    },
    spec: { group: API_GROUP, names, scope: "Namespaced", versions: [version] },
  };
}

/** The CustomResourceDefinition of KVCluster, as JSON. */
export const kvClusterCrd: JsonObject = buildCrd({
  names: resourceNames,
  structure: rootStructure,
  columns: [
    { name: "Ready", type: "string", jsonPath: ".status.ready" },
    { name: "Members", type: "integer", jsonPath: ".status.memberCount" },
    { name: "Leader", type: "string", jsonPath: ".status.leader" },
    { name: "Version", type: "string", jsonPath: ".status.currentVersion" },
    { name: "Shards", type: "string", jsonPath: ".status.sharding.ready" },
    { name: "Move", type: "string", jsonPath: ".status.sharding.move.summary" },
  ],
  subresources: {
    scale: {
      specReplicasPath: ".spec.replicas",
      statusReplicasPath: ".status.replicas",
      labelSelectorPath: ".status.selector",
    },
  },
});

/** The CustomResourceDefinition of KVRestore, as JSON. */
export const kvRestoreCrd: JsonObject = buildCrd({
  names: {
    kind: "KVRestore",
    listKind: "KVRestoreList",
    plural: "kvrestores",
    singular: "kvrestore",
  },
  structure: restoreStructure,
  columns: [
    { name: "Cluster", type: "string", jsonPath: ".spec.cluster" },
    { name: "Phase", type: "string", jsonPath: ".status.phase" },
    { name: "Reason", type: "string", jsonPath: '.status.conditions[?(@.type=="Ready")].reason' },
    { name: "Source", type: "string", jsonPath: ".status.source" },
  ],
  subresources: {},
});

/** The CustomResourceDefinition of KVUser, as JSON. */
export const kvUserCrd: JsonObject = buildCrd({
  names: { kind: "KVUser", listKind: "KVUserList", plural: "kvusers", singular: "kvuser" },
  structure: userStructure,
  columns: [
    { name: "Cluster", type: "string", jsonPath: ".spec.cluster.name" },
    { name: "Ready", type: "string", jsonPath: '.status.conditions[?(@.type=="Ready")].status' },
    { name: "Reason", type: "string", jsonPath: '.status.conditions[?(@.type=="Ready")].reason' },
    { name: "Prefix", type: "string", jsonPath: ".status.prefix" },
    { name: "Secret", type: "string", jsonPath: ".status.secretName" },
  ],
  subresources: {},
});
