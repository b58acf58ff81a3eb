/**
 * gRPC reflection: its messages, and descriptors of etcd's API (descriptor.proto). The descriptors
 * are derived from the codecs, so the two can't differ.
 */
import { groupBy } from "../group-by.ts";
import * as auth from "./auth-messages.ts";
import * as etcd from "./etcd-messages.ts";
import * as locks from "./lock-messages.ts";
import {
  bool,
  type FieldSchema,
  type MessageOf,
  message,
  nested,
  oneof,
  repeated,
  text,
  uint32,
} from "./message-codec.ts";

const name = text(1);
/** A numeric field that is encoded even if it's 0. */
function explicit(number: number) {
  return oneof({ set: uint32(number) });
}

function set(value: number) {
  return { $case: "set", value } as const;
}

const Named = message({ name });
const EnumValue = message({ name, number: explicit(2) });
const Enum = message({ name, values: repeated(nested(2, () => EnumValue)) });
const Field = message({
  name,
  number: uint32(3),
  label: uint32(4),
  type: uint32(5),
  typeName: text(6),
  oneofIndex: explicit(9),
  jsonName: text(10),
});
const Type = message({
  name,
  fields: repeated(nested(2, () => Field)),
  enums: repeated(nested(4, () => Enum)),
  oneofs: repeated(nested(8, () => Named)),
});
const Method = message({
  name,
  input: text(2),
  output: text(3),
  clientStreams: bool(5),
  serverStreams: bool(6),
});
const Service = message({ name, methods: repeated(nested(2, () => Method)) });
/** The subset of `google.protobuf.FileDescriptorProto` that reflection needs. */
export const FileDescriptor = message({
  name,
  package: text(2),
  imports: repeated(text(3)),
  types: repeated(nested(4, () => Type)),
  enums: repeated(nested(5, () => Enum)),
  services: repeated(nested(6, () => Service)),
  syntax: text(12),
});
export type FileDescriptor = MessageOf<typeof FileDescriptor>;

/** Request of `ServerReflection/ServerReflectionInfo`. */
export const ReflectionRequest = message({
  request: oneof({ file: text(3), symbol: text(4), services: text(7) }),
});
export type ReflectionRequest = MessageOf<typeof ReflectionRequest>;

const Files = message({ files: repeated(nested(1, () => FileDescriptor)) });
const Services = message({ services: repeated(nested(1, () => Named)) });
const Failure = message({ code: uint32(1), text: text(2) });
/** Response of `ServerReflection/ServerReflectionInfo`. */
export const ReflectionResponse = message({
  request: nested(2, () => ReflectionRequest),
  response: oneof({
    files: nested(4, () => Files),
    services: nested(6, () => Services),
    failure: nested(7, () => Failure),
  }),
});
export type ReflectionResponse = MessageOf<typeof ReflectionResponse>;

/** The request and response types of a gRPC method. */
export interface Signature {
  readonly codecs: readonly [request: object, response: object];
  readonly streams: "nothing" | "responses" | "both";
}

const importsByPackage = {
  mvccpb: [],
  authpb: [],
  etcdserverpb: ["mvccpb.proto", "authpb.proto"],
  v3lockpb: ["etcdserverpb.proto"],
  v3electionpb: ["etcdserverpb.proto", "mvccpb.proto"],
  "grpc.health.v1": [],
};

function packageOf(exported: string): keyof typeof importsByPackage {
  if (exported in locks) return /^(Lock|Unlock)/.test(exported) ? "v3lockpb" : "v3electionpb";
  if (/^(Permission|UserAddOptions)/.test(exported)) return "authpb";
  if (exported.startsWith("Health")) return "grpc.health.v1";
  return /^(KeyValue|Event)/.test(exported) ? "mvccpb" : "etcdserverpb";
}

/** Messages and enumerations. The export `A_B` is the enumeration B in the message A. */
const definitions = Object.entries({ ...etcd, ...auth, ...locks })
  .filter(([exported]) => /^[A-Z]/.test(exported))
  .map(([exported, definition]) => {
    const parts = [packageOf(exported), ...exported.split("_")];
    return { scope: parts.slice(0, -1).join("."), name: parts.at(-1) ?? "", definition };
  });

function fullNameOf(wanted: object): string {
  const found = definitions.find(({ definition }) => definition === wanted);
  if (found === undefined) throw new Error("etcd's API uses a message that isn't exported");
  return `.${found.scope}.${found.name}`;
}

function enumsIn(wanted: string): FileDescriptor["enums"] {
  return definitions.flatMap(({ scope, name, definition }) => {
    if (scope !== wanted || "describe" in definition) return [];
    const values = Object.entries(definition).map(([name, value]) => ({
      name,
      number: set(value),
    }));
    return { name, values };
  });
}

const typeNumbers = {
  int64: 3,
  uint64: 4,
  bool: 8,
  string: 9,
  message: 11,
  bytes: 12,
  uint32: 13,
  enum: 14,
};
const labels = { optional: 1, repeated: 3 };

/** Returns a field's name in etcd's .proto files: snake case, except for names like `memberID`. */
function spell(type: string, field: string): string {
  return /^(Member|(Auth)?StatusResponse)$/.test(type) ||
    /[A-Z]{2}|^(permType|hashedPassword)$/.test(field)
    ? field
    : field.replace(/[A-Z]/g, "_$&").toLowerCase();
}

export type { FieldSchema };

/** Returns the fields of one of etcd's messages, each with its name in etcd's .proto files. */
export function fieldsOf(codec: object): readonly (FieldSchema & { readonly protoName: string })[] {
  const found = definitions.find(({ definition }) => definition === codec);
  if (found === undefined || !("decode" in found.definition)) throw new Error("not a message");
  return found.definition
    .describe()
    .map((field) => ({ ...field, protoName: spell(found.name, field.name) }));
}

function describeType(scope: string, name: string, all: readonly FieldSchema[]) {
  const oneofs = [...new Set(all.flatMap((field) => field.oneof ?? []))];
  const fields = all.map((field) => ({
    name: spell(name, field.name),
    jsonName: field.name,
    number: field.number,
    label: field.isRepeated ? labels.repeated : labels.optional,
    type: typeNumbers[field.type],
    typeName: field.definition === undefined ? "" : fullNameOf(field.definition()),
    oneofIndex: field.oneof === undefined ? undefined : set(oneofs.indexOf(field.oneof)),
  }));
  const enums = enumsIn(`${scope}.${name}`);
  return { name, fields, enums, oneofs: oneofs.map((one) => ({ name: spell(name, one) })) };
}

/** The signatures of gRPC methods, by path (`/package.Service/Method`). */
type Signatures = Readonly<Record<string, Signature>>;

function servicesIn(scope: string, signatures: Signatures): FileDescriptor["services"] {
  const methods = Object.entries(signatures).flatMap(([path, { codecs, streams }]) => {
    if (!path.startsWith(`/${scope}.`)) return [];
    const [service = "", name = ""] = path.split(/[./]/).slice(-2);
    const types = { input: fullNameOf(codecs[0]), output: fullNameOf(codecs[1]) };
    const [clientStreams, serverStreams] = [streams === "both", streams !== "nothing"];
    return { service, name, ...types, clientStreams, serverStreams };
  });
  const services = groupBy(methods, ({ service }) => service);
  return [...services].map(([name, methods]) => ({ name, methods }));
}

/** Returns one Protocol Buffers file descriptor for each package of the API. */
export function describeApi(signatures: Signatures): readonly FileDescriptor[] {
  return Object.entries(importsByPackage).map(([wanted, imports]) => ({
    name: `${wanted}.proto`,
    package: wanted,
    imports,
    types: definitions.flatMap(({ scope, name, definition }) =>
      scope === wanted && "decode" in definition
        ? describeType(scope, name, definition.describe())
        : [],
    ),
    enums: enumsIn(wanted),
    services: servicesIn(wanted, signatures),
    syntax: "proto3",
  }));
}
