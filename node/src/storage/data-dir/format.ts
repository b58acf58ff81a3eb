/** Recognizes a data directory by its file names and its FORMAT file. */
import { readdirSync } from "node:fs";
import { dirname } from "node:path";
import { corrupt, StorageError, unknownFormat } from "../../mvcc/index.ts";
import { readOnlyFiles, readWhole, realFiles, writeAtomically } from "../files.ts";
import { LOCK_FILE, LOCK_OWNER_FILE } from "./lock.ts";
import { MEMBER_DIRECTORY, UNFINISHED_MEMBER_DIRECTORY } from "./member-files.ts";

/** The file that lists the encryption keys that the data may need. Written by crypto/. */
export const KEY_USE_FILE = "keys-in-use";

/** The file that lists the login tokens that are in use. Written by auth/. */
export const LOGINS_FILE = "logins";

/** The namespaces' bindings. Written by auth/. Release 0.1.0 rejects new names at the top level. */
export const BINDINGS_FILE: string = `${MEMBER_DIRECTORY}/bindings`;

/** The directory where a standby rebuilds the state from backups. It doesn't count as a member. */
export const STANDBY_DIRECTORY = "standby";

export const FORMAT_FILE = "FORMAT";

const FORMAT = 1;

const FORMAT_TEXT = `KVCluster data directory, format ${FORMAT}\n`;

const FORMAT_PATTERN = /^KVCluster data directory, format ([1-9]\d{0,8})\n$/;

export const OUR_NAMES: readonly string[] = [
  FORMAT_FILE,
  `${FORMAT_FILE}.tmp`,
  LOCK_FILE,
  LOCK_OWNER_FILE,
  MEMBER_DIRECTORY,
  UNFINISHED_MEMBER_DIRECTORY,
  STANDBY_DIRECTORY,
  KEY_USE_FILE,
  `${KEY_USE_FILE}.new`,
  LOGINS_FILE,
  `${LOGINS_FILE}.new`,
];

/** Names to ignore, because file systems create them at the root of a volume. */
export const IGNORED_NAMES: readonly string[] = ["lost+found"];

const NAMES_SHOWN_MAX = 5;

/**
 * Reports whether a data directory has a member, without changing it. A directory that no node has
 * created yet is blank.
 * @throws StorageError FOREIGN_DIRECTORY, UNSUPPORTED_FORMAT, NEWER_VERSION, CORRUPT, IO
 */
export function hasMember(path: string): boolean {
  if (!readOnlyFiles.exists(path) && readOnlyFiles.exists(dirname(path))) return false;
  const names = readOnlyFiles.list(path);
  if (!names.includes(MEMBER_DIRECTORY)) {
    if (readOnlyFiles.exists(`${path}/data/${MEMBER_DIRECTORY}`)) {
      throw new StorageError(
        "FOREIGN_DIRECTORY",
        `${path} isn't a data directory: use ${path}/data`,
      );
    }
    assertOurs(path);
    return false;
  }
  // The directory has a member's data, so check only its format and ignore unrelated files.
  if (names.includes(FORMAT_FILE)) assertSupported(path);
  checkFormat(path, names.includes(FORMAT_FILE), true);
  return true;
}

/** Rejects a foreign or newer directory. Runs before locking, which would write into it. */
export function assertOurs(path: string): void {
  const ours = [...OUR_NAMES, ...IGNORED_NAMES];
  const names = readdirSync(path);
  // Check the format first, because a newer version may keep files that this one doesn't know.
  if (names.includes(FORMAT_FILE)) assertSupported(path);
  const foreign = names.filter((name) => !ours.includes(name));
  if (foreign.length > 0) throw foreignError(path, foreign);
}

export function foreignError(path: string, names: readonly string[]): StorageError {
  const shown = names.slice(0, NAMES_SHOWN_MAX).join(", ");
  const rest = names.length > NAMES_SHOWN_MAX ? ` and ${names.length - NAMES_SHOWN_MAX} more` : "";
  return new StorageError(
    "FOREIGN_DIRECTORY",
    `${path} is not a KVCluster data directory: it contains ${shown}${rest}; ` +
      "choose an empty directory",
  );
}

export function checkFormat(path: string, hasFormat: boolean, isMember: boolean): void {
  const file = `${path}/${FORMAT_FILE}`;
  if (!hasFormat && isMember)
    throw corrupt(file, "the file is missing, but the directory has a member's data");
  if (!hasFormat) {
    writeAtomically(realFiles, file, new TextEncoder().encode(FORMAT_TEXT));
    return;
  }
  const text = readFormat(path);
  if (text !== FORMAT_TEXT)
    throw corrupt(file, `unexpected content ${JSON.stringify(text.slice(0, 80))}`);
}

/** Rejects other releases' formats. Unrecognized text is left to `checkFormat` to report. */
function assertSupported(path: string): void {
  const text = readFormat(path);
  const found = Number(FORMAT_PATTERN.exec(text)?.[1] ?? FORMAT);
  if (found === FORMAT) return;
  const file = `${path}/${FORMAT_FILE}`;
  throw unknownFormat({ path: file, what: "data directory format", found, known: FORMAT });
}

function readFormat(path: string): string {
  return new TextDecoder().decode(readWhole(readOnlyFiles, `${path}/${FORMAT_FILE}`));
}
