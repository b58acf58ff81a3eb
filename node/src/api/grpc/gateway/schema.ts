/** The fields of etcd's messages by name and by number, as the JSON mapping needs them. */
import { type FieldSchema, fieldsOf } from "@kvcluster/protocol/etcd-reflection";

export interface JsonField extends FieldSchema {
  /** The field's name in etcd's .proto files. `name` is the same in lowerCamelCase. */
  readonly protoName: string;
}

export interface JsonSchema {
  /** The fields by name, under both the .proto name and the lowerCamelCase name. */
  readonly byName: ReadonlyMap<string, JsonField>;
  readonly byNumber: ReadonlyMap<number, JsonField>;
}

const schemas = new Map<object, JsonSchema>();

/**
 * Returns the JSON schema of a message.
 * @param codec a message of etcd's API
 */
export function schemaOf(codec: object): JsonSchema {
  const known = schemas.get(codec);
  if (known !== undefined) return known;
  const schema = { byName: new Map<string, JsonField>(), byNumber: new Map<number, JsonField>() };
  for (const field of fieldsOf(codec)) {
    schema.byName.set(field.name, field).set(field.protoName, field);
    schema.byNumber.set(field.number, field);
  }
  schemas.set(codec, schema);
  return schema;
}

/** The codec of a message field, or the numbers of an enum field by name. */
export function definitionOf({ definition, name }: JsonField): object {
  if (definition === undefined) throw new Error(`${name} is a scalar`);
  return definition();
}
