/**
 * The binary formats of an import. Numbers are u64, and a list starts with its length as u32.
 *
 *   command  run as text, sequence, type of the step u8, its fields
 *   change   key, modRevision, createRevision, version, lease, sealed value
 *   lease    ID, ttlMs, remainingMs
 *   state    source, run (texts), sequence, active u8, loading u8, revision, changes, base, floor
 */
import { type ByteReader, type ByteWriter, DecodeError, type Format } from "../../codec/index.ts";
import {
  type ImportCommand,
  type ImportedChange,
  type ImportedLease,
  type ImportState,
  type ImportStep,
  toRevision,
} from "../types.ts";
import { readFlag } from "./transaction.ts";

/** The import step types, each encoded as its index. Never reuse or change an index. */
const STEPS = ["begin", "rebase", "load", "replay", "leases", "finish"] as const;

/** Estimates an import command's encoded size, to size its buffer. */
export function importBytes({ step }: ImportCommand): number {
  const changes = "changes" in step ? step.changes : [];
  return changes.reduce((sum, { key, value }) => sum + 40 + key.length + value.length, 256);
}

export function writeImport(writer: ByteWriter, { run, sequence, step }: ImportCommand): void {
  writer.text(run).u64(sequence).u8(STEPS.indexOf(step.type));
  if ("source" in step) writer.text(step.source);
  if ("revision" in step) writer.u64(step.revision);
  if ("changes" in step) {
    writer.u32(step.changes.length);
    for (const change of step.changes) writeChange(writer, change);
  }
  if ("leases" in step) {
    writer.u32(step.leases.length);
    for (const { lease, ttlMs, remainingMs } of step.leases) {
      writer.big64(lease).u64(ttlMs).u64(remainingMs);
    }
  }
}

/** Decodes an import command. @throws DecodeError */
export function readImport(reader: ByteReader): ImportCommand {
  return { type: "import", run: reader.text(), sequence: reader.u64(), step: readStep(reader) };
}

function readStep(reader: ByteReader): ImportStep {
  const number = reader.u8();
  const type = STEPS[number];
  if (type === undefined) throw new DecodeError(`unknown import step ${number}`);
  switch (type) {
    case "begin":
      return { type, source: reader.text() };
    case "rebase":
      return { type, revision: toRevision(reader.u64()) };
    case "load":
      return { type, changes: readList(reader, readChange) };
    case "replay":
      return { type, revision: toRevision(reader.u64()), changes: readList(reader, readChange) };
    case "leases":
      return { type, leases: readList(reader, readLease) };
    case "finish":
      return { type };
  }
}

function readList<T>(reader: ByteReader, read: (reader: ByteReader) => T): readonly T[] {
  const items: T[] = [];
  for (let left = reader.u32(); left > 0; left -= 1) items.push(read(reader));
  return items;
}

export const changeFormat: Format<ImportedChange> = { write: writeChange, read: readChange };

function writeChange(writer: ByteWriter, change: ImportedChange): void {
  const { key, modRevision, createRevision, version, lease, value } = change;
  if (key.length === 0) throw new RangeError("a key must have at least one byte");
  writer.bytes(key).u64(modRevision).u64(createRevision).u64(version).big64(lease).bytes(value);
}

function readChange(reader: ByteReader): ImportedChange {
  const key = reader.bytes();
  if (key.length === 0) throw new DecodeError(`empty key before byte ${reader.offset}`);
  return {
    key,
    modRevision: toRevision(reader.u64()),
    createRevision: toRevision(reader.u64()),
    version: reader.u64(),
    lease: reader.big64(),
    value: reader.bytes(),
  };
}

function readLease(reader: ByteReader): ImportedLease {
  return { lease: reader.big64(), ttlMs: reader.u64(), remainingMs: reader.u64() };
}

export function writeImportState(writer: ByteWriter, state: ImportState): void {
  writer.text(state.source).text(state.run).u64(state.sequence);
  writer.u8(Number(state.isActive)).u8(Number(state.isLoading));
  writer.u64(state.revision).u64(state.changes).u64(state.base).u64(state.floor);
}

/** Decodes the stored progress of an import. @throws DecodeError */
export function readImportState(reader: ByteReader): ImportState {
  return {
    source: reader.text(),
    run: reader.text(),
    sequence: reader.u64(),
    isActive: readFlag(reader),
    isLoading: readFlag(reader),
    revision: toRevision(reader.u64()),
    changes: reader.u64(),
    base: toRevision(reader.u64()),
    floor: toRevision(reader.u64()),
  };
}
