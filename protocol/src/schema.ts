/**
 * Ties a JSON schema to a hand-written, documented type. The compiler checks that the schema
 * describes that type.
 */
import Type, { type Static, type TSchema, type TUnsafe } from "typebox";

/** A JSON schema whose valid documents are `T`. (An interface of its own keeps errors short.) */
export interface JsonSchema<T> extends TUnsafe<T> {}

/** Resolves to `unknown` if the documents of schema `S` have exactly the keys of `T`. */
type Describes<T, S extends TSchema> =
  Static<S> extends T
    ? T extends readonly unknown[]
      ? unknown
      : [keyof T] extends [keyof Static<S>]
        ? [keyof Static<S>] extends [keyof T]
          ? unknown
          : { readonly "schema has keys that the type lacks": Exclude<keyof Static<S>, keyof T> }
        : { readonly "schema lacks keys": Exclude<keyof T, keyof Static<S>> }
    : { readonly "a document of the schema is not of the type": Static<S> };

/** Types a schema: `schemaOf<T>()(schema)`. It doesn't compile unless the schema describes `T`. */
export function schemaOf<T>(): <S extends TSchema>(schema: S & Describes<T, S>) => JsonSchema<T> {
  return (schema) => Type.Unsafe(schema);
}

type Fixed<T> = T extends object ? { readonly [K in keyof T]: Fixed<T[K]> } : T;

/** The documents that a schema allows. Deeply read-only. */
export type DocumentOf<S extends TSchema> = Fixed<Static<S>>;
