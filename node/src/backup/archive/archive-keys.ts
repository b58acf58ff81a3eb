/** The keys of a reader: those of a key ring, and those that it can recover from the archive. */
import { existsSync, readFileSync } from "node:fs";
import { Decrypter } from "age-encryption";
import { ArchiveError, type ObjectCipher, type ObjectStore } from "../../archive/index.ts";
import {
  CryptoError,
  type KeyRing,
  parseKeyRing,
  ValueCipher,
  type WrappedKeys,
} from "../../crypto/index.ts";
import { type KeyName, keyMissing, openObject, sealObject } from "./object-cipher.ts";

export interface KeySources {
  /** Called again when a key is missing: a standby's files may have changed. */
  loadRing(): Promise<KeyRing | null>;
  /** An age identity file, which needn't exist. */
  readonly recoveryKeyFile: string | undefined;
  readonly keyService: WrappedKeys | null;
}

export class ArchiveKeys implements ObjectCipher {
  readonly #store: ObjectStore;
  readonly #sources: KeySources;
  readonly #rings = new Map<string, KeyRing>();
  readonly #recovered = new Set<string>();
  /** The key of the last object that was opened in each shard's directory. */
  readonly #lastUsed = new Map<string, { readonly ring: KeyRing; readonly keyId: string }>();
  #loading: Promise<unknown> = Promise.resolve();

  constructor(store: ObjectStore, sources: KeySources) {
    this.#store = store;
    this.#sources = sources;
  }

  open(path: string, sealed: Uint8Array): Promise<Uint8Array> {
    const [directory = ""] = path.split("/");
    return openObject((key) => this.#find(directory, key), path, sealed);
  }

  /** Uses the key of the shard's object that was opened last. */
  seal(path: string, plain: Uint8Array): Uint8Array {
    return sealObject(this.#usedIn(path), path, plain);
  }

  /** For the values of a shard, one of whose objects has been opened. */
  async valueCipher(directory: string): Promise<ValueCipher> {
    const { ring } = this.#usedIn(directory);
    await this.#load(directory);
    return new ValueCipher(this.#rings.get(ring.id) ?? ring);
  }

  #usedIn(path: string) {
    const used = this.#lastUsed.get(path.split("/")[0] ?? "");
    if (used === undefined) throw new Error(`no object beside ${path} has been opened`);
    return used;
  }

  async #find(directory: string, { ringId, keyId }: KeyName): Promise<KeyRing> {
    const hasKey = (): boolean => this.#rings.get(ringId)?.keys.has(keyId) === true;
    // Downloads run side by side, and one of them loads for all.
    const load = async (): Promise<string> => (hasKey() ? "" : await this.#load(directory));
    const loading = this.#loading.then(load, load);
    this.#loading = loading;
    const problem = await loading;
    const ring = this.#rings.get(ringId);
    if (ring === undefined || !hasKey()) throw keyMissing({ ringId, keyId }, problem);
    this.#lastUsed.set(directory, { ring, keyId });
    return ring;
  }

  /** A key from the bucket never replaces one from the key ring. */
  #add(ring: KeyRing | null): void {
    if (ring !== null)
      this.#rings.set(ring.id, {
        ...ring,
        keys: new Map([...ring.keys, ...(this.#rings.get(ring.id)?.keys ?? [])]),
      });
  }

  /** @returns what to do if a key is still missing */
  async #load(directory: string): Promise<string> {
    this.#add(await this.#sources.loadRing());
    const decrypter = readIdentities(this.#sources.recoveryKeyFile);
    const { keyService } = this.#sources;
    if (decrypter === null && keyService === null)
      return "provide a recovery key, or a key ring that has it";
    let advice = "the archive has no copy that can be recovered, so provide a key ring that has it";
    for (const { name } of (await this.#store.list(`${directory}/keys`)).objects) {
      const path = `${directory}/keys/${name}`;
      const isUsable = name.endsWith(".age") ? decrypter !== null : keyService !== null;
      const bytes = isUsable && !this.#recovered.has(path) ? await this.#store.get(path) : null;
      if (bytes === null) continue;
      try {
        this.#add(await this.#recover(path, bytes, decrypter));
        this.#recovered.add(path);
      } catch (error) {
        if (!(error instanceof CryptoError)) throw error;
        advice = error.message;
      }
    }
    return advice;
  }

  async #recover(path: string, bytes: Uint8Array, decrypter: Decrypter | null): Promise<KeyRing> {
    const { keyService } = this.#sources;
    if (keyService !== null && !path.endsWith(".age"))
      return await keyService.whenOpened(() =>
        parseKeyRing(Buffer.from(bytes).toString(), path, keyService),
      );
    const text = await decrypter?.decrypt(bytes, "text").catch(() => undefined);
    if (text !== undefined) return parseKeyRing(text, path);
    throw new CryptoError("KEY_RING_INVALID", `the recovery key doesn't open ${path}`);
  }
}

/** Errors never quote the file. */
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
