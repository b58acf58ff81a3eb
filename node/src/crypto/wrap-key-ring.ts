/** Encrypts the keys of a key ring's file with a key service, for administrators. */
import { parse } from "yaml";
import { parseKeyRing } from "./key-ring.ts";
import type { KeyService } from "./kms-plugin.ts";
import { readPrivateFile } from "./private-file.ts";
import { WRAPPED, WrappedKeys, wrapKey } from "./wrapped-keys.ts";

/** A key ring in the form in which its file stores it. */
export interface KeyRingDocument {
  readonly version: 1;
  readonly id: string;
  readonly active: string;
  readonly keys: Readonly<Record<string, string>>;
  readonly replacedRecoveryKeys?: Readonly<Record<string, string>>;
}

/**
 * Returns the key ring with its keys encrypted by the service. Encrypted keys stay unchanged.
 * @throws CryptoError also if the service can't decrypt what it has encrypted
 */
export async function wrapKeyRing(path: string, service: KeyService): Promise<KeyRingDocument> {
  const { text } = readPrivateFile(path);
  const wrapped = new WrappedKeys(service);
  const { id, active } = await wrapped.whenOpened(() => parseKeyRing(text, path, wrapped));
  const given: Omit<KeyRingDocument, "version"> = parse(text, { schema: "failsafe" });
  const keys: Record<string, string> = {};
  for (const [keyId, key] of Object.entries(given.keys)) {
    keys[keyId] = key.startsWith(WRAPPED)
      ? key
      : await wrapKey(service, { ringId: id, keyId }, Buffer.from(key, "base64"));
  }
  const { replacedRecoveryKeys } = given;
  const ring = {
    version: 1,
    id,
    active,
    keys,
    ...(replacedRecoveryKeys && { replacedRecoveryKeys }),
  } as const;
  // Check the encrypted key ring by parsing it as the nodes will.
  await wrapped.whenOpened(() => parseKeyRing(JSON.stringify(ring), path, wrapped));
  return ring;
}
