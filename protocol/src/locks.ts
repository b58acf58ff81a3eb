/**
 * The keys of locks and elections, as etcd's `concurrency` package names them. Each contender has
 * one key under `NAME/`. Of all keys with that prefix, the oldest one holds the lock.
 */

/** What follows the lock's name in a contender's key: its lease, signed and in hexadecimal. */
export function lockKeySuffix(lease: bigint | string): string {
  return `/${BigInt.asIntN(64, BigInt(lease)).toString(16)}`;
}
