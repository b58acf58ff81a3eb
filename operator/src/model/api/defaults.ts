/**
 * Fills in defaults as the API server does (KEP 1027, "Defaulting"): from the same schema, top
 * down. A `null` counts as absent if the field has a default or is nullable.
 */
import { isJsonObject, type Json, type JsonObject, objectIn } from "./json.ts";

/** Returns `value` with the structural schema's defaults filled in, without modifying it. */
export function fillDefaults(schema: JsonObject, value: Json): Json {
  if (Array.isArray(value)) {
    const items = objectIn(schema, "items");
    return value.map((item) => fillDefaults(items, item));
  }
  return isJsonObject(value) ? fillObject(schema, value) : value;
}

function fillObject(schema: JsonObject, value: JsonObject): JsonObject {
  const properties = objectIn(schema, "properties");
  const schemaOfField = (name: string): JsonObject =>
    isJsonObject(properties[name]) ? properties[name] : objectIn(schema, "additionalProperties");
  const isGiven = (name: string, field: Json): boolean =>
    field !== null || !("default" in schemaOfField(name) || "nullable" in schemaOfField(name));
  const given = Object.entries(value)
    .filter(([name, field]) => isGiven(name, field))
    .map(([name, field]) => [name, fillDefaults(schemaOfField(name), field)]);
  const absent = Object.entries(properties).flatMap(([name, property]) => {
    const isAbsent = (value[name] ?? null) === null;
    if (!isAbsent || !isJsonObject(property) || property["default"] === undefined) return [];
    return [[name, fillDefaults(property, property["default"])]];
  });
  return Object.fromEntries([...given, ...absent]);
}
