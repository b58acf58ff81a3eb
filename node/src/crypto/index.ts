/** Encryption at rest: the key ring, the value cipher and the KMS plugin client. */

export { CryptoError } from "./crypto-error.ts";
export { Encryption, type EncryptionStats, openEncryption } from "./encryption.ts";
export { generateKeyRing, type KeyRing, loadKeyRing, loadSavedKeyRing } from "./key-ring.ts";
export { KeyUse } from "./key-use.ts";
export { KmsPlugin } from "./kms-plugin.ts";
export { syncDirectory } from "./private-file.ts";
export { keyIdOf, ValueCipher } from "./value-cipher.ts";
export { wrapKeyRing } from "./wrap-key-ring.ts";
export { WrappedKeys } from "./wrapped-keys.ts";
