/**
 * Reads the objects that Kubernetes' API server stores. It includes Kubernetes' schemas, so import
 * it on demand, after `storedFormatOf` has recognized a value.
 */
export { fieldsOf, type Json, type JsonObject, type KubernetesObject } from "./json.ts";
export {
  changeOf,
  describeObjectChange,
  isSecret,
  kubectlLayout,
  type ObjectChange,
  type ViewOptions,
  viewOf,
} from "./object-view.ts";
export { decodeStoredObject, type StoredObject } from "./stored-object.ts";
