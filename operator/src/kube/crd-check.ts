/** Checks that the operator's CRDs are installed in versions that it supports. */
import { API_GROUP, checkSchemaVersion, type SchemaError } from "../model/index.ts";
import type { KubeConnection } from "./client/connection.ts";
import { at, isRecord } from "./client/decode-json.ts";
import { isKubeError } from "./client/kube-error.ts";
import { resources } from "./client/resources.ts";

/** A problem with a CRD: it's missing or has an unusable schema. `message` describes the fix. */
export interface CrdError {
  readonly code: SchemaError["code"] | "CRD_ABSENT";
  readonly message: string;
}

const PATH = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions";

/**
 * Returns the problem with the CRDs, or null.
 * @throws KubeError if a CRD can't be read
 */
export async function checkCrd(connection: KubeConnection): Promise<CrdError | null> {
  for (const { plural } of [resources.kvCluster, resources.kvRestore, resources.kvUser]) {
    const problem = await checkOne(connection, `${plural}.${API_GROUP}`);
    if (problem !== null) return problem;
  }
  return null;
}

async function checkOne(connection: KubeConnection, name: string): Promise<CrdError | null> {
  try {
    const crd = await connection.request({ method: "GET", path: `${PATH}/${name}` });
    const annotations = at(crd, "metadata", "annotations");
    return checkSchemaVersion(name, isRecord(annotations) ? texts(annotations) : undefined);
  } catch (error) {
    if (!isKubeError(error, "notFound")) throw error;
    const message =
      `The CRD ${name} does not exist: apply crds/${name}.yaml, or install the chart with ` +
      "crds.create=true, then the operator starts.";
    return { code: "CRD_ABSENT", message };
  }
}

function texts(annotations: Readonly<Record<string, unknown>>): Readonly<Record<string, string>> {
  return Object.fromEntries(
    Object.entries(annotations).flatMap(([name, value]) =>
      typeof value === "string" ? [[name, value]] : [],
    ),
  );
}
