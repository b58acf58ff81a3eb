/** The kinds of fields that many documents have. Descriptions appear in the OpenAPI reference. */
import Type, { type TSchema } from "typebox";

/** Options of an object that rejects unknown fields. */
export const strict = { additionalProperties: false } as const;

export const text = (description: string) => Type.String({ description });
export const flag = (description: string) => Type.Boolean({ description });
export const integer = (description: string) => Type.Integer({ description });
/** An integer that isn't negative. */
export const count = (description: string) => Type.Integer({ minimum: 0, description });

export function nullable<S extends TSchema>(schema: S, description: string) {
  return Type.Union([schema, Type.Null()], { description });
}

export const silentMembers = Type.Array(Type.Object({ name: Type.String(), why: Type.String() }), {
  description: "Members that didn't respond, and why",
});
