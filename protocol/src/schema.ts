/** Derives the type of a JSON document from its schema, so that each is declared only once. */
import Type, {
  type Static,
  type TObject,
  type TObjectOptions,
  type TProperties,
  type TSchema,
  type TUnsafe,
} from "typebox";

/** A JSON schema whose valid documents are `T`. (An interface of its own keeps errors short.) */
export interface JsonSchema<T> extends TUnsafe<T> {}

type Fixed<T> = T extends object ? { readonly [K in keyof T]: Fixed<T[K]> } : T;

/** The documents that a schema allows. Deeply read-only. */
export type DocumentOf<S extends TSchema> = Fixed<Static<S>>;

/**
 * Defines a JSON object schema whose fields appear as plain types in declaration files, so that
 * users of the client can read and compile them without typebox.
 */
export function jsonObject<Fields extends TProperties>(
  fields: Fields,
  options?: TObjectOptions,
): JsonSchema<DocumentOf<TObject<Fields>>> {
  return Type.Unsafe(Type.Object(fields, options));
}

export const keyFields = {
  key: Type.Optional(Type.String({ description: "The key, when it is UTF-8" })),
  keyBase64: Type.Optional(Type.String({ description: "The key in base64, when it is not UTF-8" })),
};

/** A key in JSON: `key` if its bytes are UTF-8, or else `keyBase64` (RFC 4648 §4, padded). */
export type JsonKey = DocumentOf<typeof jsonKey>;
export const jsonKey = jsonObject(keyFields);
