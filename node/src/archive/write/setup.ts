/** The dependencies and settings of the archiver. */
import type { ReplicaService, Runtime, SealingKeys, Storage } from "../../replica/index.ts";
import type { Archive, RecoverableKey } from "../ports.ts";
import type { RetentionPolicy } from "../retention.ts";

export interface ArchiverOptions extends RetentionPolicy {
  /** Time between two segments. */
  readonly intervalMs: number;
  /** A segment or a part ends once it has this size. */
  readonly objectBytes: number;
  /** Time between two checkpoints, and between two checks for new markers. */
  readonly checkpointMs: number;
  /** Time between two complete listings, each followed by a retention pass. */
  readonly scanMs: number;
  /** A full backup is due after this many entries, which bounds the time of a restore. */
  readonly fullEntriesMax: number;
}

export interface Destination extends Archive {
  /** Empty if neither recovery keys nor a key service are configured. */
  recoverableKeys(): readonly RecoverableKey[];
  /** The first scheduled time of a full backup after `timeMs`, or null if there is none. */
  nextFullMs(timeMs: number): number | null;
  /** Set if `nextFullMs` doesn't follow the configured schedule. */
  readonly scheduleProblem?: { readonly code: string; readonly message: string };
}

export interface ArchiverSetup {
  readonly clusterId: string;
  /** 0 in an unsharded store. */
  readonly shard: number;
  readonly options: ArchiverOptions;
  /** null: backups are off. */
  readonly destination: Destination | null;
  readonly replica: Pick<ReplicaService, "status" | "propose" | "readBarrier">;
  readonly storage: Pick<Storage, "readEntries" | "openSnapshot" | "stats">;
  readonly keys: Pick<SealingKeys, "ids" | "olderKeys" | "problem">;
  readonly runtime: Runtime;
  readonly log: Record<"info" | "warn", (fields: object, message: string) => void>;
}

export type EnabledSetup = ArchiverSetup & { readonly destination: Destination };

/** The deadline of the archiver's proposals and read barriers. */
export const PROPOSAL_MS = 5000;
