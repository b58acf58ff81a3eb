/**
 * Snapshot metadata on the wire. Shared by InstallSnapshot and by the first frame of a snapshot
 * stream. The configuration in it has the same bytes as in the log and in the snapshot itself,
 * because a receiver compares them.
 */
import { type ByteReader, type ByteWriter, DecodeError } from "../../codec/index.ts";
import {
  decodeConfiguration,
  encodeConfiguration,
  type NodeId,
  type SnapshotMetadata,
  toLogIndex,
  toNodeId,
  toTerm,
} from "../../raft/index.ts";

/** Reads a node ID. @throws DecodeError for 0, which isn't a valid ID */
export function readNodeId(reader: ByteReader): NodeId {
  const id = reader.u64();
  if (id === 0) throw new DecodeError("node id 0");
  return toNodeId(id);
}

export function writeSnapshotMetadata(writer: ByteWriter, metadata: SnapshotMetadata): void {
  writer.u64(metadata.index).u64(metadata.term).u64(metadata.configurationIndex);
  writer.bytes(encodeConfiguration(metadata.configuration));
}

/** @throws DecodeError */
export function readSnapshotMetadata(reader: ByteReader): SnapshotMetadata {
  return {
    index: toLogIndex(reader.u64()),
    term: toTerm(reader.u64()),
    configurationIndex: toLogIndex(reader.u64()),
    configuration: decodeConfiguration(reader.bytes()),
  };
}
