/**
 * Holds the writes of a prefix restore, which may not fit into memory. The file is unlinked at once
 * and encrypted with a key that only this process has, so no value is left on the disk.
 */
import { createCipheriv, createDecipheriv, randomBytes, randomUUID } from "node:crypto";
import { type FileHandle, open, unlink } from "node:fs/promises";
import { join } from "node:path";
import { deserialize, serialize } from "node:v8";
import { type Batch, isBatchFull, type PlannedWrite } from "@kvcluster/client/tasks";

const CIPHER = "aes-256-gcm";

export class PlanFile {
  readonly #file: FileHandle;
  readonly #key = randomBytes(32);
  readonly #frames: { bytes: number; nonce: Buffer; tag: Buffer }[] = [];
  #pending: PlannedWrite[] = [];

  private constructor(file: FileHandle) {
    this.#file = file;
  }

  static async create(directory: string): Promise<PlanFile> {
    const path = join(directory, `kv-plan-${randomUUID()}`);
    const file = await open(path, "ax+", 0o600);
    await unlink(path);
    return new PlanFile(file);
  }

  async add(write: PlannedWrite): Promise<void> {
    if (isBatchFull(this.#pending, write)) await this.#flush();
    this.#pending.push(write);
  }

  async *batches(): AsyncGenerator<Batch, void, void> {
    await this.#flush();
    let position = 0;
    for (const { bytes, nonce, tag } of this.#frames) {
      const { buffer } = await this.#file.read(Buffer.alloc(bytes), 0, bytes, position);
      position += bytes;
      const decipher = createDecipheriv(CIPHER, this.#key, nonce).setAuthTag(tag);
      yield deserialize(Buffer.concat([decipher.update(buffer), decipher.final()]));
    }
  }

  close(): Promise<void> {
    return this.#file.close();
  }

  async #flush(): Promise<void> {
    if (this.#pending.length === 0) return;
    const nonce = randomBytes(12);
    const cipher = createCipheriv(CIPHER, this.#key, nonce);
    const sealed = Buffer.concat([cipher.update(serialize(this.#pending)), cipher.final()]);
    await this.#file.appendFile(sealed);
    this.#frames.push({ bytes: sealed.byteLength, nonce, tag: cipher.getAuthTag() });
    this.#pending = [];
  }
}
