/**
 * Defaults of the settings that limit memory use. Each is a share of the node's memory limit,
 * capped at the schema's default, so that together they fit. A node with 512 MiB gets smaller
 * queues and caches than one with 4 GiB, and rejects requests earlier. Explicitly set values are
 * never changed. Pure.
 */
import { mebibyte } from "./fields.ts";

interface MemoryPart {
  /** The setting's default is the memory limit divided by this number. */
  readonly divisor: number;
  /** If set and clients use TLS, the setting defaults to the memory limit divided by this. */
  readonly divisorWithTls?: number;
  /** The lowest value that the setting defaults to, however little memory there is. */
  readonly min: number;
}

const parts: Readonly<Record<string, MemoryPart>> = {
  "limits.memoryBudgetBytes": { divisor: 4, min: 64 * mebibyte },
  // Allow fewer connections with TLS: a handshake can take 250 KB, and a plain connection 20 KB.
  "limits.connectionsMax": { divisor: mebibyte / 4, divisorWithTls: mebibyte, min: 256 },
  "storage.blockCacheBytes": { divisor: 32, min: 4 * mebibyte },
  "storage.writeBufferBytes": { divisor: 16, min: 8 * mebibyte },
  "storage.recordCacheBytes": { divisor: 32, min: mebibyte },
};

/** The minimum memory limit. Below it, the code and the smallest queues and caches don't fit. */
export const memoryBytesMin: number = 256 * mebibyte;

/** Settings whose defaults depend on the memory. */
export const memorySettings: readonly string[] = Object.keys(parts);

export interface MemoryUse {
  /** The node's memory limit. */
  readonly memoryBytes: number;
  /** Whether the node serves clients over TLS, which affects its memory defaults. */
  readonly isSecure: boolean;
}

/**
 * Returns a setting's default for the given memory limit.
 * @param most the schema's default, which a node with enough memory gets
 */
export function defaultWithin(
  path: string,
  most: unknown,
  { memoryBytes, isSecure }: MemoryUse,
): unknown {
  const part = parts[path];
  if (part === undefined || typeof most !== "number") return most;
  const divisor = isSecure ? (part.divisorWithTls ?? part.divisor) : part.divisor;
  return Math.min(most, Math.max(part.min, Math.floor(memoryBytes / divisor)));
}

/** Returns the lowest memory limit at which a setting gets the schema's default. */
export function memoryForDefault(path: string, most: number): number {
  return most * (parts[path]?.divisor ?? 0);
}
