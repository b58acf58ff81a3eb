/** Users for tests. */
import type { Directory, StoredUser } from "../../src/service/index.ts";

/**
 * Returns a directory with users that have no roles.
 * @param hashes by user name
 */
export function directoryOf(hashes: Readonly<Record<string, readonly string[]>>): Directory {
  const users = Object.entries(hashes).map(
    ([name, passwordHashes]): StoredUser => ({
      name,
      passwordHashes,
      ignoresPasswords: false,
      roles: [],
    }),
  );
  return { revision: 1, users, roles: [] };
}
