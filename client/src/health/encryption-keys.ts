/** What the encryption keys of a cluster are used for, and how far a rotation is. Pure. */
import type { ValueEncryption } from "@kvcluster/protocol";

export interface KeyUse {
  readonly id: string;
  /** `next`: it will encrypt new values once all members have it. `unused`: it can be deleted. */
  readonly use: "active" | "next" | "needed" | "unused";
  /** Who needs it, or, for the next one, who doesn't have it yet. */
  readonly members: readonly string[];
}

/** @param status of the leader: only it knows who needs which key */
export function keyUses(status: ValueEncryption): readonly KeyUse[] {
  const { encryption, pendingChanges, sealingKey } = status;
  const awaited = pendingChanges.filter(({ change }) => change === "sealingKey");
  // With a single key, no node needs another one.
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

/** How far the rotation is; null when no older key is needed. */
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
