/**
 * Defaults of the settings that bound memory. Each is a part of the memory that the node may use,
 * up to the default in the schema, so that all of them together fit: a node with 512 MiB gets
 * smaller queues and caches than one with 4 GiB, and rejects requests earlier. A value that was set
 * is taken as it is. Pure.
 */
import { mebibyte } from "./fields.ts";

interface MemoryPart {
  /** The default is the memory divided by this. */
  readonly divisor: number;
  /** Left out: the same. */
  readonly divisorWithTls?: number;
  /** No less, however little memory there is: other settings need it. */
  readonly min: number;
}

const parts: Readonly<Record<string, MemoryPart>> = {
  "limits.memoryBudgetBytes": { divisor: 4, min: 64 * mebibyte },
  // A stranger's TLS handshake can take 250 KB, and a plain connection takes 20.
  "limits.connectionsMax": { divisor: mebibyte / 4, divisorWithTls: mebibyte, min: 256 },
  "storage.blockCacheBytes": { divisor: 32, min: 4 * mebibyte },
  "storage.writeBufferBytes": { divisor: 16, min: 8 * mebibyte },
  "storage.recordCacheBytes": { divisor: 32, min: mebibyte },
};

/** With less memory, not even the smallest queues and caches fit beside the code. */
export const memoryBytesMin: number = 256 * mebibyte;

/** Settings whose defaults depend on the memory. */
export const memorySettings: readonly string[] = Object.keys(parts);

export interface MemoryUse {
  /** What the node may use. */
  readonly memoryBytes: number;
  /** Whether clients use TLS. */
  readonly isSecure: boolean;
}

/**
 * The default of a setting.
 * @param most as in the schema; also what a node with enough memory gets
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

/** Memory from which on a setting has the default of the schema. */
export function memoryForDefault(path: string, most: number): number {
  return most * (parts[path]?.divisor ?? 0);
}
