/** The binary formats of an import's steps and of its progress. */
import {
  big64,
  bytes,
  type Format,
  flag,
  list,
  struct,
  text,
  u64,
  union,
} from "../../codec/index.ts";
import type { ImportedChange, ImportedLease, ImportState, ImportStep } from "../types.ts";
import { key, revision } from "./fields.ts";

export const changeFormat: Format<ImportedChange> = struct({
  key,
  modRevision: revision,
  createRevision: revision,
  version: u64,
  lease: big64,
  value: bytes,
});

export const importStepFormat: Format<ImportStep> = union({
  begin: { source: text },
  rebase: { revision },
  load: { changes: list(changeFormat) },
  replay: { revision, changes: list(changeFormat) },
  leases: { leases: list(struct<ImportedLease>({ lease: big64, ttlMs: u64, remainingMs: u64 })) },
  finish: {},
});

export const importStateFormat: Format<ImportState> = struct({
  source: text,
  run: text,
  sequence: u64,
  isActive: flag,
  isLoading: flag,
  revision,
  changes: u64,
  base: revision,
  floor: revision,
});
