/**
 * The binary formats of Raft's types. A configuration has the same bytes in log entries, in the
 * state, in snapshots, in messages and in a joining member's files.
 */
import {
  convert,
  decode,
  encode,
  type Format,
  list,
  oneOf,
  refined,
  struct,
  text,
  u64,
  versioned,
} from "../../codec/index.ts";
import {
  type Configuration,
  type EntryType,
  type Incarnation,
  type LogIndex,
  type Member,
  type NodeId,
  type SnapshotMetadata,
  type Term,
  toIncarnation,
  toLogIndex,
  toNodeId,
  toTerm,
} from "../types.ts";

export const termFormat: Format<Term> = refined(u64, toTerm);
export const indexFormat: Format<LogIndex> = refined(u64, toLogIndex);
export const nodeIdFormat: Format<NodeId> = refined(u64, toNodeId);
export const incarnationFormat: Format<Incarnation> = refined(text, toIncarnation);
export const entryTypeFormat: Format<EntryType> = oneOf(["noop", "command", "configuration"]);

/** A member as it's stored. "demoted" is a role here, so that a voter can't have that flag. */
type StoredMember = Omit<Member, "role" | "demoted"> & {
  readonly role: Member["role"] | "demoted";
};

const member = convert<Member, StoredMember>(
  struct<StoredMember>({
    id: nodeIdFormat,
    role: oneOf(["voter", "learner", "demoted"]),
    incarnation: incarnationFormat,
    name: text,
    peerAddress: text,
    clientAddress: text,
  }),
  (one) => (one.role === "learner" && one.demoted ? { ...one, role: "demoted" } : one),
  ({ role, ...one }) =>
    role === "demoted" ? { ...one, role: "learner", demoted: true } : { ...one, role },
);
const members = refined(list(member), (all) => {
  if (all.every(({ id }, at) => id > (all[at - 1]?.id ?? 0))) return all;
  throw new RangeError("the members of a configuration are out of order");
});

export const configurationFormat: Format<Configuration> = versioned(
  1,
  struct<Configuration>({ members }),
);

export const snapshotMetadataFormat: Format<SnapshotMetadata> = struct({
  index: indexFormat,
  term: termFormat,
  configurationIndex: indexFormat,
  configuration: configurationFormat,
});

/** Encodes a configuration. Equal configurations produce equal bytes. */
export function encodeConfiguration(configuration: Configuration): Uint8Array {
  return encode(configurationFormat, configuration);
}

/**
 * Decodes a membership.
 * @throws DecodeError on a bad version, role or order, or extra bytes
 */
export function decodeConfiguration(bytes: Uint8Array): Configuration {
  return decode(configurationFormat, bytes);
}
