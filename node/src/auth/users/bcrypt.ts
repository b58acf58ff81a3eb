/**
 * Computes bcrypt, to check the passwords that etcd has hashed. Each hash gets a new thread: the
 * library would block the event loop for 100 ms at a time, and an idle thread would hold memory.
 */
import { once } from "node:events";
import { Worker } from "node:worker_threads";

export interface BcryptTask {
  readonly password: string;
  /** The 22 characters that follow the cost in a hash. */
  readonly salt: string;
  readonly cost: number;
  /** The task takes at least as long as a hash of this cost. */
  readonly paddedCost: number;
}

/** bcrypt ignores the rest of a longer password. */
const PASSWORD_BYTES_MAX = 72;

/** The thread's entry file: TypeScript when run from source, compiled when from dist. */
const THREAD_URL = new URL(
  import.meta.url.endsWith(".ts") ? "./bcrypt-thread.ts" : "./bcrypt-thread.js",
  import.meta.url,
);

/**
 * Whether a password may match a bcrypt hash. Not if it's empty, although etcd hashes that too. Nor
 * if it's one of many spellings with the same hash: bcrypt repeats a password after a NUL.
 */
export function isBcryptPassword(password: string): boolean {
  const bytes = Buffer.byteLength(password);
  return bytes > 0 && bytes <= PASSWORD_BYTES_MAX && !password.includes("\0");
}

/** Returns the 31 characters that follow the salt in a password's hash. */
export async function deriveBcryptKey(task: BcryptTask): Promise<Buffer> {
  const workerData = { ...task, password: task.password.slice(0, PASSWORD_BYTES_MAX) };
  const thread = new Worker(THREAD_URL, { workerData, name: "kv-bcrypt" });
  // Wait for the thread to end, so that no two of them hold memory.
  const [[key]] = await Promise.all([once(thread, "message"), once(thread, "exit")]);
  return Buffer.from(key);
}
