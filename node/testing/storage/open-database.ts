/** Reads the files of an open RocksDB, which deletes obsolete ones in the background. */
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";

/** Reads a file. Returns null if it was deleted after it was listed. */
export function readUnlessDeleted(path: string): Buffer | null {
  try {
    return readFileSync(path);
  } catch (error) {
    if (error instanceof Error && "code" in error && error.code === "ENOENT") return null;
    throw error;
  }
}

/** Copies a database as kill -9 would leave it. No flush or compaction may be running. */
export function copyOpenDatabase(directory: string, copy: string): void {
  mkdirSync(copy, { recursive: true });
  for (const name of readdirSync(directory)) {
    const bytes = readUnlessDeleted(join(directory, name));
    if (bytes !== null) writeFileSync(join(copy, name), bytes);
  }
}
