/**
 * Reads the files for access control: secrets, public keys and policies. It rejects a file that
 * other users could change, or a secret that they could read. Errors never quote file contents.
 */
import { closeSync, constants, fstatSync, openSync, readFileSync, type Stats } from "node:fs";
import { POLICY_FILE_BYTES_MAX } from "@kvcluster/protocol";
import { AuthConfigurationError } from "./failures.ts";

/** Maximum size of a key file or a policies file, in bytes. */
export const AUTH_FILE_BYTES_MAX: number = POLICY_FILE_BYTES_MAX;

function octal(mode: number): string {
  return (mode & 0o777).toString(8).padStart(4, "0");
}

/**
 * Returns what is wrong with a secret's owner and mode, or null. It follows PostgreSQL's rule: at
 * most 0600 if this user owns the file, and at most 0640 if root does, because a Secret volume with
 * `fsGroup` gives 0440 root:fsGroup (kubernetes #57923), as do system-managed keys.
 */
export function findSecretProblem(
  file: { readonly uid: number; readonly mode: number },
  ownUid: number,
): string | null {
  if (file.uid !== ownUid && file.uid !== 0) {
    return `is owned by user ${file.uid}; a secret must be owned by this user (${ownUid}) or root`;
  }
  const [forbidden, allowed] = file.uid === ownUid ? [0o077, "0600"] : [0o037, "0640"];
  if ((file.mode & forbidden) === 0) return null;
  return (
    `has mode ${octal(file.mode)}: a secret must not be open to others, ` +
    `use chmod ${allowed} or less`
  );
}

function checkSecret(path: string, stats: Stats, ownUid: number): void {
  const problem = findSecretProblem(stats, ownUid);
  if (problem !== null) throw new AuthConfigurationError(`${path} ${problem}`);
}

/** Returns what is wrong with the owner and mode of a file that others may only read, or null. */
export function findWritableProblem(
  file: { readonly uid: number; readonly mode: number },
  ownUid: number,
): string | null {
  if (file.uid !== ownUid && file.uid !== 0) {
    return `is owned by user ${file.uid}, who could change it; use chown ${ownUid} or chown root`;
  }
  if ((file.mode & 0o022) === 0) return null;
  return `has mode ${octal(file.mode)}: other users could change it, use chmod go-w`;
}

function checkWritable(path: string, stats: Stats, ownUid: number): void {
  const problem = findWritableProblem(stats, ownUid);
  if (problem !== null) throw new AuthConfigurationError(`${path} ${problem}`);
}

function readChecked(file: number, path: string, secret: boolean): Buffer {
  const stats = fstatSync(file);
  if (!stats.isFile()) throw new AuthConfigurationError(`${path} is not a regular file`);
  // Check against the effective user, which opened the file. Windows has no users or modes.
  if (process.geteuid !== undefined) {
    if (secret) checkSecret(path, stats, process.geteuid());
    else checkWritable(path, stats, process.geteuid());
  }
  if (stats.size > AUTH_FILE_BYTES_MAX) {
    throw new AuthConfigurationError(
      `${path} has ${stats.size} bytes, more than the limit of ${AUTH_FILE_BYTES_MAX}`,
    );
  }
  return readFileSync(file);
}

/** Polling keeps the files cached, so the thread pool's wake-ups would cost far more than this. */
function openAndRead(path: string, secret: boolean): Buffer {
  let file: number;
  try {
    // Without O_NONBLOCK a named pipe instead of the file would hang the start.
    file = openSync(path, constants.O_RDONLY | constants.O_NONBLOCK);
  } catch (cause) {
    const why = cause instanceof Error ? cause.message : String(cause);
    throw new AuthConfigurationError(`cannot read ${path}: ${why}`, { cause });
  }
  try {
    // Check the mode of the open file, so that nothing can be swapped between check and read.
    return readChecked(file, path, secret);
  } finally {
    closeSync(file);
  }
}

/**
 * The bytes of a secret file without one final line break, so that `openssl rand -hex 32 > file`
 * and a Kubernetes Secret mean the same secret everywhere.
 * @throws AuthConfigurationError naming the file
 */
export async function readSecretFile(path: string): Promise<Buffer> {
  const bytes = openAndRead(path, true);
  if (bytes.at(-1) !== 0x0a) return bytes;
  return bytes.subarray(0, bytes.at(-2) === 0x0d ? -2 : -1);
}

/**
 * A public key or policies file as UTF-8 text.
 * @throws AuthConfigurationError naming the file
 */
export async function readTextFile(path: string): Promise<string> {
  const bytes = openAndRead(path, false);
  try {
    return new TextDecoder("utf-8", { fatal: true }).decode(bytes);
  } catch (cause) {
    throw new AuthConfigurationError(`${path} is not valid UTF-8`, { cause });
  }
}
