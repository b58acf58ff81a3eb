/**
 * Looks up Kubernetes' messages in the generated table. There, `@apps/v1` starts a package, and a
 * message is its name followed by its fields, each as `number:jsonName:type`. A type may start with
 * `*` (pointer), `[]` (list) or `{}` (map), and end with `?` (Go's omitempty) or `??` (omitzero).
 */
import { SCHEMA_TABLE } from "./schema-table.ts";

export interface Field {
  /** The name in JSON. It's empty if the field's own fields are inlined. */
  readonly name: string;
  readonly shape: "" | "*" | "[]" | "{}";
  /** A scalar, a type with its own JSON form, or a message such as `apps/v1.Deployment`. */
  readonly type: string;
  readonly omit: "" | "?" | "??";
}

/** A message's fields by number. */
export type Message = ReadonlyMap<number, Field>;

const rows = new Map<string, string>();
for (const section of SCHEMA_TABLE.split("\n@").slice(1)) {
  const [label, ...lines] = section.replaceAll("\n ", " ").trim().split("\n");
  for (const line of lines) rows.set(`${label}.${line.split(" ", 1)[0]}`, line);
}

const parsed = new Map<string, Message>();

function parseField(word: string, label: string): [number, Field] {
  const [, number, name = "", shape = "", type = "", omit = ""] =
    /^(\d+):(.*):(\*|\[\]|\{\})?([^?]+)(\?*)$/.exec(word) ?? [];
  const local = `${label}.${type}`;
  return [Number(number), { name, shape, type: rows.has(local) ? local : type, omit } as Field];
}

/** Returns the message with a name such as `apps/v1.Deployment`, or null if there is none. */
export function messageOf(name: string): Message | null {
  const row = rows.get(name);
  if (row === undefined) return null;
  const label = name.slice(0, name.lastIndexOf("."));
  const words = (): string[] => row.split(" ").slice(1);
  const message = parsed.get(name) ?? new Map(words().map((word) => parseField(word, label)));
  parsed.set(name, message);
  return message;
}
