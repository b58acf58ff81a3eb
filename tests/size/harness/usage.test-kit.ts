/** Measures the memory, CPU time and disk space that a process uses. */
import { readdir, stat } from "node:fs/promises";
import { join } from "node:path";
import { anonymousBytes, cpuSeconds } from "../../../bench/compare/running-system.ts";

export interface ProcessUsage {
  /** Memory that the kernel can't reclaim. */
  readonly anonymousBytes: number;
  /** The CPU time that the process has used since it started. */
  readonly cpuSeconds: number;
  readonly descriptors: number;
}

function nullIfGone(error: NodeJS.ErrnoException): null {
  if (error.code === "ENOENT" || error.code === "ESRCH") return null;
  throw error;
}

/** Returns a process's resource usage, or null if it has exited. */
export function processUsage(pid: number): Promise<ProcessUsage | null> {
  return readdir(`/proc/${pid}/fd`)
    .then((open) => ({
      anonymousBytes: anonymousBytes([pid])[0] ?? 0,
      cpuSeconds: cpuSeconds([pid]),
      descriptors: open.length,
    }))
    .catch(nullIfGone);
}

/** Allocated disk space, like `du`. Files may be deleted meanwhile. */
export async function diskBytes(path: string): Promise<number> {
  const stats = await stat(path).catch(nullIfGone);
  if (!stats?.isDirectory()) return (stats?.blocks ?? 0) * 512;
  const names = (await readdir(path).catch(nullIfGone)) ?? [];
  const sizes = await Promise.all(names.map((name) => diskBytes(join(path, name))));
  return sizes.reduce((sum, bytes) => sum + bytes, 0);
}
