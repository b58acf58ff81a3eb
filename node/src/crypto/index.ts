// Exports of the crypto layer: everything other layers may use of it is exported here by name.

export { CryptoError } from "./crypto-error.ts";
export { Encryption, type EncryptionStats } from "./encryption.ts";
export { generateKeyRing, type KeyRing, loadKeyRing } from "./key-ring.ts";
export { KeyUse } from "./key-use.ts";
export { KmsPlugin } from "./kms-plugin.ts";
export { openEncryption } from "./open-encryption.ts";
export { syncDirectory } from "./private-file.ts";
export { loadSavedKeyRing } from "./saved-key-ring.ts";
export { keyIdOf, ValueCipher } from "./value-cipher.ts";
export { wrapKeyRing } from "./wrap-key-ring.ts";
export { WrappedKeys } from "./wrapped-keys.ts";
