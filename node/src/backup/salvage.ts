/**
 * Writes the data of a stopped member to a backup file. All work happens in a temporary directory
 * beside the file, and the file gets its name only after it was synced and read back.
 */
import { createWriteStream, mkdtempSync, rmSync } from "node:fs";
import { rename } from "node:fs/promises";
import { dirname } from "node:path";
import { pipeline } from "node:stream/promises";
import { syncDirectory } from "../crypto/index.ts";
import { encodeBackup } from "../service/index.ts";
import type { SalvagedState, StoppedMember } from "../storage/index.ts";

const STOP_SIGNALS = ["SIGINT", "SIGTERM", "SIGHUP"] as const;

/**
 * Needs disk space for a copy of the member's state and for the file.
 * @param check reads the finished file before it is renamed; its result is part of the result
 * @throws StorageError as `StoppedMember.salvage`; an existing `file` is then unchanged
 */
export async function salvageToFile<T extends object>(
  member: StoppedMember,
  file: string,
  check: (path: string) => Promise<T>,
): Promise<SalvagedState & T> {
  const scratch = mkdtempSync(`${file}.partial-`);
  const removeScratch = (): void => rmSync(scratch, { recursive: true, force: true });
  const stop = (signal: NodeJS.Signals): void => {
    removeScratch();
    process.kill(process.pid, signal);
  };
  for (const signal of STOP_SIGNALS) process.once(signal, stop);
  try {
    const partial = `${scratch}/backup`;
    const found = await member.exportBackup(`${scratch}/state`, async (source, salvaged) => {
      const output = createWriteStream(partial, { mode: 0o600, flush: true });
      await pipeline(encodeBackup(member.identity, source), output);
      return salvaged;
    });
    const checked = await check(partial);
    await rename(partial, file);
    syncDirectory(dirname(file));
    return { ...found, ...checked };
  } finally {
    for (const signal of STOP_SIGNALS) process.off(signal, stop);
    removeScratch();
  }
}
