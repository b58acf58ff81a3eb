/** The types of decoded Kubernetes objects, and the limits that every decoded object meets. */

export type Json = null | boolean | number | string | readonly Json[] | JsonObject;

export interface JsonObject {
  readonly [name: string]: Json;
}

/** An object as `kubectl get -o json` shows it. The API server doesn't store `resourceVersion`. */
export interface KubernetesObject extends JsonObject {
  readonly apiVersion: string;
  readonly kind: string;
  readonly metadata: JsonObject;
}

/** Maximum nesting depth. A custom resource definition needs two levels for each of its own. */
export const DEPTH_MAX = 128;
/** Maximum number of fields and list items in an object. */
export const VALUES_MAX = 200_000;
/** Maximum size of an object as text, with its indentation. */
export const CHARACTERS_MAX = 16_000_000;

export function isJsonObject(value: Json | undefined): value is JsonObject {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}

/** Returns the value if it's an object, and otherwise an empty object. */
export function fieldsOf(value: Json | undefined): JsonObject {
  return isJsonObject(value) ? value : {};
}

/**
 * Checks the limits, and reports whether an integer was rounded.
 * @throws RangeError
 */
export function checkLimits(object: Json): { readonly isRounded: boolean } {
  let [values, characters, isRounded] = [0, 0, false];
  const visit = (value: Json, depth: number): void => {
    const text = typeof value === "string" ? value : "";
    values += 1;
    characters += text.length + 2 * depth * text.split("\n").length;
    if (depth > DEPTH_MAX) throw new RangeError(`it has more than ${DEPTH_MAX} levels`);
    if (values > VALUES_MAX) throw new RangeError(`it has more than ${VALUES_MAX} fields`);
    if (characters > CHARACTERS_MAX) throw new RangeError("it's too large to show");
    if (typeof value === "number") isRounded ||= Math.abs(value) > Number.MAX_SAFE_INTEGER;
    if (typeof value !== "object" || value === null) return;
    for (const [name, inner] of Object.entries(value)) {
      characters += name.length;
      visit(inner, depth + 1);
    }
  };
  visit(object, 0);
  return { isRounded };
}
