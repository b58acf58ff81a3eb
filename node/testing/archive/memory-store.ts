/** An object store in memory. It lists the newest object first, so that nothing relies on order. */
import type { Listing, ObjectStore } from "../../src/archive/index.ts";

export class MemoryStore implements ObjectStore {
  /** The stored objects by path. Tests may remove or damage them. */
  readonly objects: Map<string, Uint8Array> = new Map();

  put(path: string, bytes: Uint8Array): Promise<void> {
    this.objects.set(path, new Uint8Array(bytes));
    return Promise.resolve();
  }

  get(path: string): Promise<Uint8Array | null> {
    const bytes = this.objects.get(path);
    return Promise.resolve(bytes === undefined ? null : new Uint8Array(bytes));
  }

  list(directory: string): Promise<Listing> {
    const prefix = directory === "" ? "" : `${directory}/`;
    const objects: { name: string; bytes: number }[] = [];
    const directories = new Set<string>();
    for (const [path, { length }] of this.objects) {
      if (!path.startsWith(prefix)) continue;
      const slash = path.indexOf("/", prefix.length);
      if (slash < 0) objects.push({ name: path.slice(prefix.length), bytes: length });
      else directories.add(path.slice(prefix.length, slash));
    }
    return Promise.resolve({ objects: objects.reverse(), directories: [...directories].reverse() });
  }

  delete(path: string): Promise<void> {
    this.objects.delete(path);
    return Promise.resolve();
  }
}
