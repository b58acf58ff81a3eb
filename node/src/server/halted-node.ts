/**
 * Stands in for a node whose data directory is damaged, or was written by a newer version, or whose
 * encryption keys aren't available yet. It opens no data and rejects all requests, but it reports
 * why. Without that report, the operator couldn't know whether the data must be replaced or kept.
 */
import { randomBytes } from "node:crypto";
import { type Incarnation, toIncarnation } from "../raft/index.ts";
import {
  type AppliedListeners,
  type Identity,
  type NodePhase,
  type NodeService,
  ReplicaError,
  type SnapshotSource,
} from "../replica/index.ts";
import type { Sealer } from "../service/index.ts";
import { StorageError } from "../storage/index.ts";

/** Phases in which a node rejects all requests because of its data. */
export type HaltedPhase = Extract<NodePhase, "corrupt" | "incompatible">;

/** Maps a storage error to the node phase "corrupt" or "incompatible", or else to null. */
export function haltedPhaseOf(error: unknown): HaltedPhase | null {
  if (!(error instanceof StorageError)) return null;
  if (error.code === "NEWER_VERSION") return "incompatible";
  return error.code === "CORRUPT" ? "corrupt" : null;
}

/** The error code for requests in each phase. */
const codes = { corrupt: "CORRUPT", incompatible: "NEWER_VERSION", starting: "STARTING" } as const;

export class HaltedNode implements NodeService, Sealer {
  readonly name: string;
  readonly applied: AppliedListeners = new Set();
  readonly #phase: keyof typeof codes;
  readonly #reason: () => string;
  readonly #incarnation = toIncarnation(randomBytes(16).toString("hex"));

  /**
   * Creates a node that rejects all requests.
   * @param reason describes why it can't start
   */
  constructor(name: string, phase: keyof typeof codes, reason: () => string) {
    this.name = name;
    this.#phase = phase;
    this.#reason = reason;
  }

  phase(): NodePhase {
    return this.#phase;
  }

  /** Returns null: a halted node reports no identity, even if its data directory has one. */
  identity(): null {
    return null;
  }

  incarnation(): Incarnation {
    return this.#incarnation;
  }

  replica(): null {
    return null;
  }

  dataError(): string {
    return this.#reason();
  }

  alarms(): readonly never[] {
    return [];
  }

  async bootstrap(): Promise<Identity> {
    throw this.#rejection();
  }

  async join(): Promise<Identity> {
    throw this.#rejection();
  }

  async drain(): Promise<void> {
    // A halted node is never the leader, so there's no leadership to transfer.
  }

  async openSnapshot(): Promise<SnapshotSource> {
    throw this.#rejection();
  }

  seal(): Uint8Array {
    throw this.#rejection();
  }

  open(): Uint8Array {
    throw this.#rejection();
  }

  fingerprint(): Uint8Array {
    throw this.#rejection();
  }

  isFingerprintOf(): boolean {
    throw this.#rejection();
  }

  #rejection(): ReplicaError {
    return new ReplicaError(codes[this.#phase], this.#reason());
  }
}
