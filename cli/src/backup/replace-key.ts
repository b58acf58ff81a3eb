/**
 * Replaces a leaked recovery key, and also the encryption key, because the leaked key decrypts the
 * archived encryption keys. One edit of the key ring does both, so a node that has the new
 * encryption key never archives it for the leaked key, whatever its settings say.
 */
import { randomBytes } from "node:crypto";
import { existsSync, readFileSync, realpathSync, renameSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { Encrypter } from "age-encryption";
import { parseDocument } from "yaml";
import { UsageError } from "../exit-codes.ts";
import type { Session } from "../session.ts";
import { assertNamed, dataDir } from "../settings.ts";
import { awaitKey, takeFullBackup } from "./cluster.ts";
import { localRecord } from "./source.ts";
import { runTool } from "./tool.ts";

const PUBLIC_KEY = /^age1[0-9a-z]{50,}$/;
/** Maximum number of keys in a key ring. Nodes reject a larger ring. */
const KEYS_MAX = 256;

export interface KeyRingDocument {
  readonly active: string;
  readonly keys: Readonly<Record<string, string>>;
  readonly replacedRecoveryKeys?: Readonly<Record<string, string>>;
}

export interface Replacement {
  /** The public keys for backup recovery in the nodes' settings, or null if they are unknown. */
  readonly configured: readonly string[] | null;
  /** The public half of the leaked recovery key. If null, the only one in use is replaced. */
  readonly leaked: string | null;
  readonly recipient: string;
}

/** Parses the file of encryption keys (the key ring). Errors never quote its contents. */
export function readRing(text: string): KeyRingDocument {
  const document = parseDocument(text, { schema: "failsafe", prettyErrors: false });
  const ring = Object(document.errors.length === 0 ? document.toJS() : null);
  if (ring.version !== "1" || typeof Object(ring.keys)[ring.active] !== "string")
    throw new Error("the key ring is invalid, so nothing was changed");
  return { ...ring, version: 1 };
}

/** Maps the configured recovery public keys to their replacements in the key ring, if any. */
export function keysInEffect(ring: KeyRingDocument, configured: readonly string[]): string[] {
  return [...new Set(configured.map((key) => ring.replacedRecoveryKeys?.[key] ?? key))];
}

/**
 * Replaces a recovery key in a key ring.
 * @returns the same ring if it's already replaced
 */
export function replaceInRing(ring: KeyRingDocument, change: Replacement): KeyRingDocument {
  const { configured, recipient } = change;
  const replaced = ring.replacedRecoveryKeys ?? {};
  const isDone = ([from, to]: readonly [string, string]): boolean =>
    to === recipient && (change.leaked ?? from) === from;
  if (Object.entries(replaced).some(isDone)) return ring;
  const inUse = configured && keysInEffect(ring, configured);
  const leaked = change.leaked ?? (inUse?.length === 1 ? inUse[0] : undefined);
  if (inUse?.length === 0) throw new UsageError("the store has no recovery key to replace");
  if (leaked === undefined) throw new UsageError("name the key to replace with --leaked");
  if (inUse?.includes(leaked) === false || Object.hasOwn(replaced, leaked))
    throw new UsageError("the store doesn't use the key that --leaked names");
  if (recipient === leaked || Object.hasOwn(replaced, recipient))
    throw new UsageError("the new key is a leaked one: name a file that doesn't exist yet");
  if (Object.keys(ring.keys).length >= KEYS_MAX)
    throw new Error(`the key ring has ${KEYS_MAX} keys: first delete those that nothing needs`);
  if (Object.values(ring.keys).some((key) => key.startsWith("kms-v2:"))) {
    const why = "a key service has wrapped the key ring, and this would add a plain key";
    throw new Error(`${why}: edit it by hand, as docs/operations/archive.md describes`);
  }
  const active = `key-${randomBytes(6).toString("hex")}`;
  const earlier = Object.entries(replaced).map(([from, to]) => [
    from,
    to === leaked ? recipient : to,
  ]);
  return {
    ...ring,
    active,
    keys: { [active]: randomBytes(32).toString("base64"), ...ring.keys },
    replacedRecoveryKeys: { ...Object.fromEntries(earlier), [leaked]: recipient },
  };
}

/**
 * Returns a public key.
 * @param key the public key itself, or a file with the private key
 */
async function publicKeyOf(session: Session, key: string, command: "keygen" | "recipient") {
  if (key.startsWith("AGE-SECRET-KEY"))
    throw new UsageError("pass a private key's file, or its public key");
  if (!PUBLIC_KEY.test(key))
    return (await runTool<{ recipient: string }>(session, [command, resolve(key)])).recipient;
  try {
    new Encrypter().addRecipient(key);
    return key;
  } catch (cause) {
    throw new UsageError("the public key is invalid: check that it was copied in full", { cause });
  }
}

/** Reads the public halves of the leaked and new recovery keys. Creates the new one if missing. */
export async function readKeys(
  session: Session,
  key: string,
  leaked: string | undefined,
): Promise<Pick<Replacement, "leaked" | "recipient">> {
  assertNamed("the new key", key);
  assertNamed("--leaked", leaked);
  return {
    leaked: leaked === undefined ? null : await publicKeyOf(session, leaked, "recipient"),
    recipient: await publicKeyOf(session, key, existsSync(key) ? "recipient" : "keygen"),
  };
}

/** Waits until backups use the new encryption key, takes a full backup, and returns a report. */
export async function finishReplacement(
  session: Session,
  ring: KeyRingDocument,
): Promise<{ readonly document: object; readonly text: string }> {
  try {
    await awaitKey(session, ring.active);
    const { shards } = await takeFullBackup(session);
    const revision = Math.max(
      ...shards.map(({ fullBackups }) => fullBackups.at(-1)?.revision ?? 0),
    );
    const text =
      `the leaked key can't read what is archived after the full backup of revision ${revision}\n` +
      "It still reads all older objects, until retention deletes them. Keep the new key on " +
      "another machine, and check it with kv backup test --recovery-key FILE.";
    return { document: { encryptionKey: ring.active, revision }, text };
  } catch (error) {
    await session.note(
      "The key ring has changed, but the leaked key may still read new backups. " +
        "Repeat this command when all nodes run.",
    );
    throw error;
  }
}

/** Replaces a key file atomically, so that a crash can't destroy the only copy of the keys. */
function replacePrivateFile(path: string, text: string): void {
  const target = realpathSync(path);
  writeFileSync(`${target}.partial`, text, { mode: 0o600, flush: true });
  renameSync(`${target}.partial`, target);
}

/** Runs `kv backup replace-key`. */
export async function replaceKey(
  session: Session,
  [key = ""]: readonly string[],
  flags: { readonly leaked?: string; readonly keyRing?: string },
): Promise<void> {
  const { archive, recoveryKeyFile, standby } = flags.keyRing ? {} : localRecord(session);
  if (standby) throw new UsageError("this is a standby: replace the key of its primary");
  if (!flags.keyRing && !archive)
    throw new UsageError("no local cluster archives: set KV_DATA, or pass the nodes' --key-ring");
  const secrets = join(dataDir(session.streams.env), "secrets");
  const file = flags.keyRing || join(secrets, "key-ring.json");
  const keys = await readKeys(session, key, flags.leaked);
  const before = readRing(readFileSync(file, "utf8"));
  const ring = replaceInRing(before, { ...keys, configured: archive ? [archive.recipient] : null });
  if (ring !== before) replacePrivateFile(file, `${JSON.stringify(ring, null, 2)}\n`);
  if (flags.keyRing) await session.note(`Copy ${file} to every node that doesn't read this file.`);
  const generated = join(secrets, "recovery-key.txt");
  // Adds the new recovery key to the file that users back up. The old key stays, for old backups.
  if (archive && !recoveryKeyFile && existsSync(key) && existsSync(generated)) {
    const [added, old] = [readFileSync(key, "utf8"), readFileSync(generated, "utf8")];
    if (!old.includes(added)) replacePrivateFile(generated, `${added}\n${old}`);
  }
  const { document, text } = await finishReplacement(session, ring);
  await session.print({ ...document, recipient: keys.recipient }, text);
}
