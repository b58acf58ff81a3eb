/**
 * Reads the objects that Kubernetes' API server stores. It includes Kubernetes' schemas, so import
 * it on demand, after `storedFormatOf` has recognized a value.
 */
export { fieldsOf, type Json, type JsonObject, type KubernetesObject } from "./json.ts";
export { decodeStoredObject, type StoredObject } from "./stored-object.ts";
