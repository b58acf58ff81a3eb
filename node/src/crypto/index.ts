/** Encryption at rest: the key ring, the value cipher and the KMS plugin client. */

export { CryptoError } from "./crypto-error.ts";
export { Encryption, type EncryptionStats, keyOf, openEncryption } from "./encryption.ts";
export {
  generateKeyRing,
  type KeyRing,
  loadKeyRing,
  loadSavedKeyRing,
  parseKeyRing,
} from "./key-ring.ts";
export { KeyUse } from "./key-use.ts";
export { KmsPlugin } from "./kms-plugin.ts";
export { createPrivateFile, syncDirectory } from "./private-file.ts";
export { keyIdOf, reusing, ValueCipher } from "./value-cipher.ts";
export { wrapKeyRing } from "./wrap-key-ring.ts";
export { WrappedKeys, wrapKey } from "./wrapped-keys.ts";
