/**
 * Decodes the values that Kubernetes' API server stores: `k8s\0` and a `runtime.Unknown` for its
 * own kinds, and JSON for custom resources. It never throws, and its notes never quote a field's
 * value, which may be secret.
 */
import { checkLimits, fieldsOf, isJsonObject, type Json, type KubernetesObject } from "./json.ts";
import { bytesOf, MessageDecoder, textOf } from "./message-decoder.ts";
import { messageOf } from "./schema-decoder.ts";
import { KUBERNETES_VERSION } from "./schema-table.ts";
import { storedFormatOf } from "./stored-format.ts";

export interface StoredObject {
  /** Null if the value is encrypted, damaged or beyond the limits. A note then says which. */
  readonly object: KubernetesObject | null;
  /** Sentences about everything that `object` doesn't show. */
  readonly notes: readonly string[];
}

/** Maximum size of a value to decode. By default, the API server stores at most 1.5 MiB. */
export const STORED_BYTES_MAX = 8 * 1024 * 1024;
const MAGIC_BYTES = 4;
const UNKNOWN_FIELDS_NAMED_MAX = 5;
const OBJECT_META = "meta.k8s.io/v1.ObjectMeta";
const SCHEMAS = `the schemas of Kubernetes ${KUBERNETES_VERSION}`;

function isKubernetesObject(value: Json): value is KubernetesObject {
  const { apiVersion, kind, metadata } = fieldsOf(value);
  return typeof apiVersion === "string" && typeof kind === "string" && isJsonObject(metadata);
}

function decodeProtobuf(value: Uint8Array, notes: string[]): Json {
  const decoder = new MessageDecoder();
  const envelope = decoder.split(value.subarray(MAGIC_BYTES));
  const typeMeta = decoder.split(bytesOf(envelope.get(1)?.at(-1)));
  const [apiVersion = "", kind = ""] = [1, 2].map((field) => textOf(typeMeta.get(field)?.at(-1)));
  if (apiVersion === "" || kind === "") throw new TypeError("it has no kind");
  const raw = bytesOf(envelope.get(2)?.at(-1));
  const type = `${apiVersion}.${kind}`;
  if (messageOf(type)?.get(1)?.type !== OBJECT_META) {
    // By convention, the first field of every kind is its metadata.
    const metadata = decoder.decode(OBJECT_META, decoder.split(raw).get(1)?.at(-1), 1);
    notes.push(`This kind isn't in ${SCHEMAS}, so only its metadata is shown.`);
    return { apiVersion, kind, metadata };
  }
  const fields = fieldsOf(decoder.decode(type, raw, 0));
  const unknown = [...decoder.unknownFields];
  if (unknown.length > 0) {
    const more = unknown.length > UNKNOWN_FIELDS_NAMED_MAX ? ", and more" : "";
    const names = unknown.slice(0, UNKNOWN_FIELDS_NAMED_MAX).join(", ");
    notes.push(`Fields that aren't in ${SCHEMAS} aren't shown: ${names}${more}.`);
  }
  return { ...fields, apiVersion, kind };
}

function encryptionNote(value: Uint8Array): string {
  const provider = /^k8s:enc:(\w+:v\d+:[\w.-]+):/.exec(textOf(value.subarray(0, 128)))?.[1];
  const using = provider === undefined ? "" : ` (${provider})`;
  return `The API server encrypted this value${using}. Only it has the key, so use kubectl.`;
}

/** Decodes a stored value. Returns null if it isn't one of Kubernetes' objects. */
export function decodeStoredObject(value: Uint8Array): StoredObject | null {
  const format = storedFormatOf(value);
  if (format === null) return null;
  if (format === "encrypted") return { object: null, notes: [encryptionNote(value)] };
  const notes: string[] = [];
  try {
    if (value.length > STORED_BYTES_MAX) throw new RangeError("it's too large");
    const object: Json =
      format === "json" ? JSON.parse(textOf(value)) : decodeProtobuf(value, notes);
    if (!isKubernetesObject(object)) return null;
    if (checkLimits(object).isRounded) notes.push("Integers above 2^53 are rounded.");
    return { object, notes };
  } catch (error) {
    if (format === "json" && error instanceof SyntaxError) return null;
    // JSON's errors quote their input.
    const isPlain = error instanceof Error && !(error instanceof SyntaxError);
    const reason = isPlain ? error.message : "a field has invalid JSON";
    return { object: null, notes: [`This Kubernetes object can't be decoded: ${reason}.`] };
  }
}
