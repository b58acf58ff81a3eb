/**
 * The version of the schema that this operator was made with, and whether the CRD that the API
 * server has is good enough for it. Raised with each release that changes it; a newer CRD is fine,
 * for within one API version fields are only added.
 */

/**
 * Annotation of the CRD. Development builds had `kvcluster.io/schema-version`, whose higher numbers
 * must not pass for later releases.
 */
export const SCHEMA_VERSION_ANNOTATION = "kvcluster.io/crd-schema-version";

export const SCHEMA_VERSION = 1;

/** `code` is stable; `message` says what to do. */
export interface SchemaFault {
  readonly code: "CRD_OLD" | "CRD_UNVERSIONED";
  readonly message: string;
}

const REMEDY =
  "apply the CRDs that belong to this operator (crds/, or the " +
  "chart with crds.create=true), then the operator starts; clusters keep serving meanwhile";

/** Judges the annotations of the live CRD; null when this operator may work with it. */
export function judgeSchemaVersion(
  name: string,
  annotations: Readonly<Record<string, string>> | undefined,
  needed: number = SCHEMA_VERSION,
): SchemaFault | null {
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
