/** Uploads a snapshot without history as parts. Each is one request, which can be retried. */
import { ByteWriter, encode } from "../../codec/index.ts";
import { nextChunk, type SnapshotSource, sleep } from "../../replica/index.ts";
import { type FullBackup, partPath } from "../names.ts";
import { partFormat } from "../objects.ts";
import { ArchiveError, isFull } from "../ports.ts";
import type { EnabledOptions } from "./setup.ts";
import type { Uploader } from "./uploader.ts";

/** Upload attempts per backup part. They're few, as the open snapshot keeps old data on disk. */
const PART_ATTEMPTS_MAX = 4;
const RETRY_MS = 1000;

type Setup = EnabledOptions & { readonly uploader: Uploader };

/**
 * Uploads a snapshot in parts, and returns a description of the resulting full backup.
 * @param onPart called with the number of bytes uploaded so far; throwing aborts the backup
 */
export async function uploadParts(
  setup: Setup,
  id: string,
  onPart: (bytes: number) => void,
): Promise<FullBackup> {
  const { storage, runtime, options, uploader } = setup;
  const source = await new Promise<SnapshotSource>((resolve) =>
    storage.openSnapshot(resolve, "backup"),
  );
  try {
    const timeMs = Math.floor(runtime.wallMs());
    for (let parts = 0, bytes = 0; ; parts += 1) {
      const part = await readPart(source, options.objectBytes);
      if (part === null)
        return {
          index: source.metadata.index,
          revision: source.revision,
          timeMs,
          parts,
          bytes,
          id,
        };
      await putPart(setup, partPath(uploader.directory, id, parts), part);
      bytes += part.length;
      onPart(bytes);
    }
  } finally {
    source.close();
  }
}

async function readPart(source: SnapshotSource, bytesMin: number): Promise<Uint8Array | null> {
  const chunks: Uint8Array[] = [];
  let bytes = 0;
  while (bytes < bytesMin) {
    const chunk = await nextChunk(source);
    if (chunk === null) break;
    chunks.push(chunk);
    bytes += 4 + chunk.length;
  }
  return chunks.length === 0 ? null : encode(partFormat, chunks, new ByteWriter(4 + bytes));
}

async function putPart(
  { uploader, runtime }: Setup,
  path: string,
  part: Uint8Array,
): Promise<void> {
  for (let attempt = 1; ; attempt += 1) {
    try {
      return await uploader.put(path, part);
    } catch (error) {
      if (!(error instanceof ArchiveError) || attempt === PART_ATTEMPTS_MAX) throw error;
      await sleep(runtime, attempt * RETRY_MS);
    }
  }
}

/** If a backup failed because the bucket is full, deletes the parts that it has uploaded. */
export async function discardParts(setup: Setup, id: string, error: unknown): Promise<void> {
  if (!(error instanceof ArchiveError && isFull(error))) return;
  const { store } = setup.destination;
  const directory = `${setup.uploader.directory}/parts/${id}`;
  for (const { name } of (await store.list(directory)).objects)
    await store.delete(`${directory}/${name}`);
}
