/** Encrypts and stores a shard's objects, but none before its timeline and its keys are stored. */
import type { Timeline } from "../../kv/index.ts";
import { directoryOf, TIMELINES, timelineName } from "../names.ts";
import { NO_BYTES } from "../objects.ts";
import { listTimelines } from "../read/timelines.ts";
import type { EnabledOptions } from "./setup.ts";

export class Uploader {
  readonly directory: string;
  readonly #setup: EnabledOptions;
  readonly #timeline: Timeline;
  /** The encryption keys last checked for being stored in the archive, and that check's promise. */
  #prepared: { readonly names: string; readonly done: Promise<void> } | null = null;

  constructor(setup: EnabledOptions, timeline: Timeline) {
    this.#setup = setup;
    this.#timeline = timeline;
    this.directory = directoryOf(timeline.id);
  }

  /** Makes the next upload check that the encryption keys saved in the archive still exist. */
  recheck(): void {
    this.#prepared = null;
  }

  /**
   * Encrypts and uploads an object.
   * @throws ArchiveError
   */
  async put(path: string, plain: Uint8Array): Promise<void> {
    const { destination } = this.#setup;
    // Encrypt first, so that the next step backs up the encryption key that was actually used.
    const sealed = destination.cipher.seal(path, plain);
    await this.prepare();
    await destination.store.put(path, sealed);
  }

  /**
   * Uploads the timeline's record and the encryption keys if needed.
   * @throws ArchiveError
   */
  async prepare(): Promise<void> {
    const names = this.#setup.destination
      .recoverableKeys()
      .map(({ name }) => name)
      .join();
    if (this.#prepared?.names !== names) this.#prepared = { names, done: this.#prepare() };
    await this.#prepared.done.catch((error: unknown) => {
      this.recheck();
      throw error;
    });
  }

  /** Re-uploads the encryption keys, as archived copies may be damaged or use an old KMS key. */
  async renewKeys(): Promise<void> {
    const { destination } = this.#setup;
    for (const key of destination.recoverableKeys())
      await destination.store.put(`${this.directory}/keys/${key.name}`, await key.encrypt());
  }

  async #prepare(): Promise<void> {
    const { destination, shard, options, replica } = this.#setup;
    const { store } = destination;
    const keys = destination.recoverableKeys();
    const { id } = this.#timeline;
    if (shard === 0 && !(await listTimelines(store)).some((one) => one.id === id)) {
      // Upload the backup history's latest description, since its first revision may have changed.
      const latest = replica.status().state.settings.archive?.timeline;
      const { name, namespace } = options;
      const timeline = { ...(latest?.id === id ? latest : this.#timeline), name, namespace };
      await store.put(`${TIMELINES}/${timelineName.write(timeline)}`, NO_BYTES);
    }
    const { objects } = await store.list(`${this.directory}/keys`);
    for (const key of keys.filter(({ name }) => !objects.some((one) => one.name === name)))
      await store.put(`${this.directory}/keys/${key.name}`, await key.encrypt());
  }
}
