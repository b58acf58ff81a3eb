/**
 * Encryption at rest. Loads the key ring, rejects one that lacks a key that the data may need,
 * records its keys before they encrypt anything, and reloads the file without a restart. If a
 * changed file is invalid, the error is logged and counted, and the previous ring stays in use.
 *
 * The ring only proposes its active key. The cluster switches to that key (replica/) once every
 * member has it: a value must never be encrypted with a key that another node lacks.
 */

import { isSameKey, type SealingKey } from "../kv/index.ts";
import type { Runtime, SealingKeys } from "../replica/index.ts";
import { CryptoError, type CryptoErrorCode } from "./crypto-error.ts";
import { fingerprint, type KeyRing, loadKeyRing } from "./key-ring.ts";
import { KeyUse } from "./key-use.ts";
import { type FileVersion, privateFileVersion } from "./private-file.ts";
import { RequestFingerprints } from "./request-fingerprint.ts";
import { type Allocate, type CipherStats, keyIdOf, ValueCipher } from "./value-cipher.ts";
import type { WrappedKeys } from "./wrapped-keys.ts";

/** Delay between two attempts to reach the key service. */
const RETRY_DELAY_MS = 1000;

export interface OpeningOptions extends EncryptionOptions {
  readonly runtime: Pick<Runtime, "every" | "after">;
  /** Called after each attempt that failed because of the key service. */
  readonly onWaiting: (reason: string) => Promise<void>;
}

/**
 * Opens the key ring of a starting node. Waits while the key service is unavailable: the node must
 * neither exit because of that, nor start without its keys.
 *
 * @throws CryptoError as Encryption's constructor, except for transient errors
 */
export async function openEncryption(options: OpeningOptions): Promise<Encryption> {
  const { runtime, wrappedKeys, onWaiting } = options;
  for (;;) {
    try {
      return await wrappedKeys.whenOpened(() => new Encryption(options));
    } catch (error) {
      const isPassing = error instanceof CryptoError && error.code === "KEY_SERVICE_UNAVAILABLE";
      if (!isPassing) throw error;
      await onWaiting(error.message);
      await new Promise<void>((resolve) => {
        runtime.after(RETRY_DELAY_MS, resolve);
      });
    }
  }
}

/** A structured logger, such as pino's. */
export interface EncryptionLog {
  info(fields: object, message: string): void;
  error(fields: object, message: string): void;
}

export interface EncryptionOptions {
  readonly keyRingPath: string;
  /** Decrypts the ring's keys that an external key service has encrypted. */
  readonly wrappedKeys: WrappedKeys;
  /** The path of the file in the data directory that records the keys in use. */
  readonly keyUsePath: string;
  /** How often the key ring file is checked for changes. */
  readonly pollMs: number;
  readonly runtime: Pick<Runtime, "every">;
  readonly log: EncryptionLog;
}

export interface EncryptionStats extends Omit<CipherStats, "sealingKey"> {
  /** The ID of the key that encrypts new values, or null while this node can't encrypt. */
  readonly sealingKey: string | null;
  readonly ringId: string;
  /** The ID of the encryption key that the key ring file marks as active. */
  readonly activeKey: string;
  /** The IDs of the other keys that this node's stored values may need. */
  readonly olderKeys: readonly string[];
  readonly reloads: number;
  readonly reloadFailures: number;
  /** Why the current key ring file isn't in use, or null if it is. */
  readonly reloadProblem: { readonly code: CryptoErrorCode; readonly message: string } | null;
}

export class Encryption implements SealingKeys {
  #cipher: ValueCipher;
  #fingerprints = new RequestFingerprints();
  readonly #options: EncryptionOptions;
  readonly #keyUse: KeyUse;
  #ring: KeyRing;
  #active: SealingKey;
  /** The key that the cluster has chosen to encrypt with, or null until this node knows it. */
  #sealingKey: SealingKey | null = null;
  #problem = "this node does not know yet which key the cluster encrypts with";
  readonly #cancel: () => void;
  /** The version of the key ring file that was read last, whether or not it was valid. */
  #version: FileVersion;
  #reloads = 0;
  #reloadFailures = 0;
  #reloadProblem: CryptoError | null = null;
  #olderKeys: readonly string[] = [];
  /** The last error from re-encrypting a value during a key rotation. */
  #stuck = "";

  /**
   * Loads the key ring.
   * @throws CryptoError KEY_RING_UNREADABLE, KEY_RING_PERMISSIONS, KEY_RING_INVALID,
   * KEY_RING_CHANGED, KEY_MISSING, KEY_USE_DAMAGED: the node must not start. KEY_WRAPPED,
   * KEY_SERVICE_UNAVAILABLE: it can't start yet.
   */
  constructor(options: EncryptionOptions) {
    this.#options = options;
    const { ring, version } = loadKeyRing(options.keyRingPath, options.wrappedKeys);
    this.#version = version;
    this.#ring = ring;
    this.#active = keyOf(ring, ring.active);
    this.#keyUse = new KeyUse(options.keyUsePath);
    this.#keyUse.note(ring);
    this.#noteOlderKeys();
    this.#cipher = new ValueCipher(ring);
    this.#cancel = options.runtime.every(options.pollMs, () => this.poll());
  }

  /** Returns the ring's active key, which the cluster will encrypt with next. */
  active(): SealingKey {
    return this.#active;
  }

  /** Switches to `key`, which the cluster has chosen to encrypt with. */
  use(key: SealingKey): void {
    this.#sealingKey = key;
    this.#follow(key);
    this.#noteOlderKeys();
  }

  /** Returns why this node can't encrypt, or "" if it can. */
  problem(): string {
    return this.#problem;
  }

  /**
   * Encrypts the value of the data key `keyName`.
   * @throws CryptoError SEALING_KEY_MISSING
   */
  seal(keyName: Uint8Array, value: Uint8Array): Uint8Array {
    if (this.#problem !== "") throw new CryptoError("SEALING_KEY_MISSING", this.#problem);
    return this.#cipher.seal(keyName, value);
  }

  /** Decrypts the stored value of the data key `keyName`. */
  open(keyName: Uint8Array, sealed: Uint8Array, allocate?: Allocate): Uint8Array {
    return this.#cipher.open(keyName, sealed, allocate);
  }

  /**
   * Returns a keyed hash of a request.
   * @throws CryptoError SEALING_KEY_MISSING
   */
  fingerprint(parameters: string, body: Uint8Array): Uint8Array {
    if (this.#problem !== "") throw new CryptoError("SEALING_KEY_MISSING", this.#problem);
    const keyId = this.#sealingKey?.id ?? this.#active.id;
    return this.#fingerprints.make(this.#ring, keyId, { parameters, body });
  }

  /** Whether a request matches a stored keyed hash. Null if the hash's secret key was deleted. */
  isFingerprintOf(fingerprint: Uint8Array, parameters: string, body: Uint8Array): boolean | null {
    return this.#fingerprints.matches(this.#ring, fingerprint, { parameters, body });
  }

  /** Checks the key ring file now, and reloads it if it has changed and is valid. */
  poll(): void {
    try {
      if (privateFileVersion(this.#options.keyRingPath) !== this.#version) this.#reload();
    } catch (error) {
      if (!(error instanceof CryptoError)) throw error;
      // A key that the KMS hasn't decrypted yet isn't an error: the next poll tries again.
      if (error.code !== "KEY_WRAPPED") this.#reject(error);
    }
  }

  /** The key ring, which the archive uses to encrypt its objects and to store keys for recovery. */
  get ring(): KeyRing {
    return this.#ring;
  }

  get sealingKeyId(): string {
    return (this.#sealingKey ?? this.#active).id;
  }

  /** Ids of all keys in the ring. */
  get ids(): readonly string[] {
    return [...this.#ring.keys.keys()].sort();
  }

  get olderKeys(): readonly string[] {
    return this.#olderKeys;
  }

  /**
   * Re-encrypts a value with the current key.
   * @throws CryptoError as `open` and `seal`
   */
  reseal(keyName: Uint8Array, sealed: Uint8Array): Uint8Array | null {
    try {
      if (keyIdOf(sealed) === this.#sealingKey?.id) return null;
      return this.seal(keyName, this.#cipher.open(keyName, sealed));
    } catch (error) {
      if (error instanceof CryptoError) this.#reportStuck(error);
      throw error;
    }
  }

  /** Records that no value needs the older keys, so that they may be removed from the ring. */
  retireOlderKeys(): void {
    const keys = this.#olderKeys;
    for (const id of keys) this.#keyUse.retire(id);
    this.#noteOlderKeys();
    const { log } = this.#options;
    log.info({ ringId: this.#ring.id, keys }, "no data on this node needs these keys any more");
  }

  stats(): EncryptionStats {
    const problem = this.#reloadProblem;
    return {
      ...this.#cipher.stats(),
      ringId: this.#ring.id,
      activeKey: this.#active.id,
      olderKeys: this.#olderKeys,
      sealingKey: this.#problem === "" ? (this.#sealingKey?.id ?? null) : null,
      reloads: this.#reloads,
      reloadFailures: this.#reloadFailures,
      reloadProblem: problem === null ? null : { code: problem.code, message: problem.message },
    };
  }

  close(): void {
    this.#cancel();
  }

  #reload(): void {
    const { keyRingPath, wrappedKeys, log } = this.#options;
    const { ring, version } = loadKeyRing(keyRingPath, wrappedKeys);
    this.#keyUse.note(ring);
    if (this.#keyUse.isConfirmed) this.#cipher.replaceRing(ring);
    else {
      // The old key ring was never confirmed to be the cluster's, so drop its cached keys.
      this.#cipher = new ValueCipher(ring);
      this.#fingerprints = new RequestFingerprints();
    }
    this.#ring = ring;
    this.#active = keyOf(ring, ring.active);
    if (this.#sealingKey !== null) this.#follow(this.#sealingKey);
    this.#noteOlderKeys();
    this.#version = version;
    this.#reloads += 1;
    this.#reloadProblem = null;
    log.info(
      { ringId: ring.id, activeKey: ring.active, keys: ring.keys.size },
      "key ring reloaded",
    );
  }

  /** Switches to the encryption key that the cluster chose, if this node's key ring has it. */
  #follow(key: SealingKey): void {
    const isKnown = this.#ring.keys.has(key.id) && isSameKey(keyOf(this.#ring, key.id), key);
    if (isKnown) {
      // Record on disk that this encryption key is in use, so that startup requires it.
      this.#keyUse.note(this.#ring, key.id);
      this.#keyUse.confirm();
      this.#cipher.sealWith(key.id);
    }
    this.#problem = isKnown
      ? ""
      : `key ring ${this.#ring.id} lacks key ${key.id}, which the cluster encrypts with`;
  }

  #noteOlderKeys(): void {
    const present = [this.#active.id, this.#sealingKey?.id];
    this.#olderKeys = [...this.#keyUse.ids].filter((id) => !present.includes(id)).sort();
  }

  /** Logs each re-encryption problem only once, because the leader keeps retrying. */
  #reportStuck({ code, message }: CryptoError): void {
    if (this.#stuck === message) return;
    this.#stuck = message;
    const what = "a value can't be encrypted with the new key, so older keys stay in use";
    this.#options.log.error({ code, reason: message }, what);
  }

  /** Logs each reload problem once. Every poll retries, since a chmod can fix the same file. */
  #reject(error: CryptoError): void {
    this.#reloadFailures += 1;
    const isNews = this.#reloadProblem?.message !== error.message;
    this.#reloadProblem = error;
    if (!isNews) return;
    const { log } = this.#options;
    log.error({ code: error.code, reason: error.message }, "couldn't reload the key ring");
  }
}

/** Identifies a key of the ring. */
export function keyOf(ring: KeyRing, id: string): SealingKey {
  return {
    id,
    fingerprint: fingerprint(ring, id),
  };
}
