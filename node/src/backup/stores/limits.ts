/** The limits that all object stores share. */
import { ArchiveError } from "../../archive/index.ts";

export interface StoreLimits {
  /** How long a call to the object store may go without progress. */
  readonly idleMsMax: number;
  /** Time limit for one S3 request, with its retries, however steady its progress. */
  readonly requestMsMax: number;
  readonly objectBytesMax: number;
  /** Maximum number of names in one listing. */
  readonly namesMax: number;
  /** Space that a directory store leaves free, but at most a tenth of the file system. */
  readonly reservedBytes: number;
}

export const STORE_LIMITS: StoreLimits = {
  idleMsMax: 10_000,
  requestMsMax: 300_000,
  // An archive object must fit the largest log entry, which can be configured up to 256 MiB.
  objectBytesMax: 320 * 2 ** 20,
  namesMax: 2_000_000,
  reservedBytes: 2 ** 30,
};

export function checkObjectBytes(bytes: number, { objectBytesMax }: StoreLimits): void {
  if (bytes <= objectBytesMax) return;
  throw new ArchiveError("ARCHIVE_TOO_LARGE", `an object has more than ${objectBytesMax} bytes`);
}

export function checkNameCount(count: number, { namesMax }: StoreLimits): void {
  if (count <= namesMax) return;
  throw new ArchiveError("ARCHIVE_TOO_LARGE", `a directory has more than ${namesMax} names`);
}

/** Whether a string can be one part of a path. */
export function isName(name: string): boolean {
  return !/^\.{0,2}$|[/\p{Cc}]/u.test(name);
}

/** Validates a path. Its names may come from the archive, and must not lead out of it. */
export function checkPath(path: string): string {
  if (path.split("/").every(isName)) return path;
  throw new ArchiveError("ARCHIVE_DAMAGED", `${JSON.stringify(path)} isn't a valid path`);
}
