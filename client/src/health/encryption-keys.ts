/** Describes what a cluster's encryption keys are used for, and a rotation's progress. Pure. */
import type { ValueEncryption } from "@kvcluster/protocol";

export interface KeyUse {
  readonly id: string;
  /** The key's role. "next" becomes active once all members have it. "unused" is deletable. */
  readonly use: "active" | "next" | "needed" | "unused";
  /** The members that need this encryption key or, if it's the upcoming key, still lack it. */
  readonly members: readonly string[];
}

/** Returns whether each encryption key is active, next, needed or unused, per the leader. */
export function keyUses(status: ValueEncryption): readonly KeyUse[] {
  const { encryption, pendingChanges, sealingKey } = status;
  const awaited = pendingChanges.filter(({ change }) => change === "sealingKey");
  // If the status lists no encryption keys, report only the active one.
  const only = sealingKey === null ? [] : [{ id: sealingKey, neededBy: [] }];
  return (encryption?.keys ?? only).map(({ id, neededBy }) => {
    if (id === sealingKey) return { id, use: "active", members: neededBy };
    const pending = awaited.find(({ to }) => to === id);
    if (pending !== undefined) return { id, use: "next", members: pending.awaited };
    return { id, use: neededBy.length === 0 ? "unused" : "needed", members: neededBy };
  });
}

export function describeUse({ use, members }: KeyUse): string {
  switch (use) {
    case "active":
      return "encrypts new values";
    case "next":
      return `used once ${members.join(", ")} can follow`;
    case "needed":
      return `needed by ${members.join(", ")}`;
    case "unused":
      return "can be deleted";
  }
}

/** Describes an encryption key rotation's progress. Null if no older key is still needed. */
export function describeRotation(status: ValueEncryption): string | null {
  const { encryption, keys, sealingKey } = status;
  const isNeeded = keyUses(status).some(({ use }) => use === "needed");
  if (encryption === undefined || !isNeeded) return null;
  const { reencryptedKeys, historyRevision, unreadable } = encryption;
  if (unreadable !== undefined) {
    const { key, keyBase64, reason } = unreadable;
    return (
      `The rotation waits: the value of ${key ?? `base64:${keyBase64}`} can't be decrypted ` +
      `(${reason}). Write or delete that key, or put the missing encryption key back.`
    );
  }
  if (reencryptedKeys === null) return `Values will be encrypted again with ${sealingKey} soon.`;
  if (historyRevision === null) {
    const done = Math.min(reencryptedKeys, keys);
    const [part, whole] = [done, keys].map((count) => count.toLocaleString("en-US"));
    return `${part} of ${whole} values are encrypted with ${sealingKey}.`;
  }
  const done = `All values are encrypted with ${sealingKey}.`;
  const first = historyRevision.toLocaleString("en-US");
  return `${done} The history before revision ${first} still needs older keys.`;
}
