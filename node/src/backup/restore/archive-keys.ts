/** The keys for reading an archive: those of a key ring, and those recovered from the archive. */
import { existsSync, readFileSync } from "node:fs";
import { Decrypter } from "age-encryption";
import { ArchiveError, type ObjectCipher, type ObjectStore } from "../../archive/index.ts";
import { CryptoError, type KeyRing, parseKeyRing, ValueCipher } from "../../crypto/index.ts";
import {
  fingerprintOf,
  hasKey,
  type KeyName,
  keyMissing,
  openObject,
  sealObject,
} from "./object-cipher.ts";

export interface KeySources {
  /** Loads the key ring. Called again when a key is missing, since the files may have changed. */
  loadRing(): Promise<KeyRing | null>;
  /** The path of the recovery key, an `age` identity file. The file needn't exist. */
  readonly recoveryKeyFile: string | undefined;
  /** Parses a key ring whose keys are encrypted by a KMS plugin. Null if none is configured. */
  readonly unwrapRing: ((text: string, path: string) => Promise<KeyRing>) | null;
}

/** The keys that decrypt one shard's backups. Other shards may use the same IDs for other keys. */
interface ShardKeys {
  /** The recovered keys, each as a one-key ring, by the name of their archive object. */
  readonly recovered: Map<string, KeyRing>;
  /** For each encryption key ID, the key ring that has successfully decrypted backups with it. */
  readonly used: Map<string, KeyRing>;
  last?: { readonly ring: KeyRing; readonly keyId: string };
}

export class ArchiveKeys implements ObjectCipher {
  readonly #store: ObjectStore;
  readonly #sources: KeySources;
  readonly #shards = new Map<string, ShardKeys>();
  #ring: KeyRing | null = null;
  /** The running key loads by shard. Concurrent downloads share one load. */
  readonly #loading = new Map<string, Promise<string>>();

  constructor(store: ObjectStore, sources: KeySources) {
    this.#store = store;
    this.#sources = sources;
  }

  open(path: string, sealed: Uint8Array): Promise<Uint8Array> {
    const [directory = ""] = path.split("/");
    return openObject((key) => this.#find(directory, key), path, sealed);
  }

  /** Encrypts a backup file with the key that most recently decrypted one of the same shard. */
  seal(path: string, plain: Uint8Array): Uint8Array {
    return sealObject(this.#lastUsed(path), path, plain);
  }

  /** Whether the key ring `other` has the key that decrypted the shard's latest archive object. */
  isLastKeyIn(directory: string, other: KeyRing): boolean {
    const { ring, keyId } = this.#lastUsed(directory);
    return hasKey(other, { ringId: ring.id, keyId, fingerprint: fingerprintOf(ring, keyId) });
  }

  /** Returns a cipher for a shard's values. It encrypts with the key of the last object read. */
  async valueCipher(directory: string): Promise<ValueCipher> {
    const { ring } = this.#lastUsed(directory);
    await this.#load(directory);
    const rings = this.#ringsOf(directory).filter(({ id }) => id === ring.id);
    return new ValueCipher({ ...ring, keys: new Map(rings.flatMap(({ keys }) => [...keys])) });
  }

  #keysOf(directory: string): ShardKeys {
    const keys = this.#shards.get(directory) ?? { recovered: new Map(), used: new Map() };
    this.#shards.set(directory, keys);
    return keys;
  }

  /** Returns the key rings that may decrypt a shard's backups, the most likely one last. */
  #ringsOf(directory: string): readonly KeyRing[] {
    const { recovered, used } = this.#keysOf(directory);
    return [this.#ring, ...recovered.values(), ...used.values()].filter((one) => one !== null);
  }

  #lastUsed(path: string) {
    const { last } = this.#keysOf(path.split("/")[0] ?? "");
    if (last === undefined) throw new Error(`no object beside ${path} has been opened`);
    return last;
  }

  async #find(directory: string, name: KeyName): Promise<KeyRing> {
    const find = () => this.#ringsOf(directory).findLast((one) => hasKey(one, name));
    const advice = find() === undefined ? await this.#load(directory) : "";
    const found = find();
    if (found === undefined) throw keyMissing(name, advice);
    const { keyId } = name;
    const keys = new Map([...found.keys].filter(([id]) => id === keyId));
    const ring = found.keys.size === 1 ? found : { ...found, active: keyId, keys };
    const shard = this.#keysOf(directory);
    shard.used.set(keyId, ring);
    shard.last = { ring, keyId };
    return ring;
  }

  /**
   * Loads the encryption keys of a shard's backups.
   * @returns advice in case one is missing
   */
  #load(directory: string): Promise<string> {
    const loading =
      this.#loading.get(directory) ??
      this.#readKeys(directory).finally(() => this.#loading.delete(directory));
    this.#loading.set(directory, loading);
    return loading;
  }

  async #readKeys(directory: string): Promise<string> {
    const { loadRing, unwrapRing, recoveryKeyFile } = this.#sources;
    this.#ring = await loadRing();
    const decrypter = readIdentities(recoveryKeyFile);
    if (decrypter === null && unwrapRing === null)
      return "provide a recovery key, or a key ring that has it";
    const { recovered } = this.#keysOf(directory);
    let advice = "the archive has no copy that can be recovered, so provide a key ring that has it";
    for (const { name } of (await this.#store.list(`${directory}/keys`)).objects) {
      const path = `${directory}/keys/${name}`;
      const isUsable = name.endsWith(".age") ? decrypter !== null : unwrapRing !== null;
      const bytes = isUsable && !recovered.has(name) ? await this.#store.get(path) : null;
      if (bytes === null) continue;
      try {
        recovered.set(name, await this.#recover(path, bytes, decrypter));
      } catch (error) {
        if (!(error instanceof CryptoError)) throw error;
        advice = error.message;
      }
    }
    return advice;
  }

  async #recover(path: string, bytes: Uint8Array, decrypter: Decrypter | null): Promise<KeyRing> {
    const { unwrapRing } = this.#sources;
    if (unwrapRing !== null && !path.endsWith(".age"))
      return await unwrapRing(Buffer.from(bytes).toString(), path);
    const text = await decrypter?.decrypt(bytes, "text").catch(() => undefined);
    if (text !== undefined) return parseKeyRing(text, path);
    throw new CryptoError("KEY_RING_INVALID", `the recovery key doesn't open ${path}`);
  }
}

/** Reads the recovery keys in an `age` identity file. Errors never quote the file. */
function readIdentities(file: string | undefined): Decrypter | null {
  if (file === undefined || !existsSync(file)) return null;
  const lines = readFileSync(file, "utf8")
    .split("\n")
    .map((line) => line.trim());
  const decrypter = new Decrypter();
  try {
    for (const line of lines) if (line !== "" && !line.startsWith("#")) decrypter.addIdentity(line);
    return decrypter;
  } catch {
    throw new ArchiveError(
      "RECOVERY_KEY_INVALID",
      `${file} must hold a private key from \`kv backup keygen\` or age-keygen`,
    );
  }
}
