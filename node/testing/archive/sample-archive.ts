/** Hand-built backup archives for tests. Entry n has revision n and timestamp 10 × n. */
import { type Catalog, CatalogReader } from "../../src/archive/catalog.ts";
import type { Archive } from "../../src/archive/index.ts";
import {
  type FullBackup,
  fullPath,
  type Marker,
  markerPath,
  type NamedTimeline,
  partPath,
  type Segment,
  samplePath,
  segmentPath,
  timelineName,
} from "../../src/archive/names.ts";
import { finishSegment, NO_BYTES, writeEntry } from "../../src/archive/objects.ts";
import { ArchiveError } from "../../src/archive/ports.ts";
import { ByteWriter } from "../../src/codec/index.ts";
import { toLogIndex, toTerm } from "../../src/raft/index.ts";
import { MemoryStore } from "./memory-store.ts";

export function pointAt(index: number): { index: number; revision: number; timeMs: number } {
  return { index, revision: index, timeMs: 10 * index };
}

export function fullAt(index: number): FullBackup {
  return { ...pointAt(index), parts: 1, bytes: 1, id: `${10 * index}.f` };
}

export function segmentOf(first: number, last: number): Segment {
  return {
    first,
    last,
    revision: last,
    timeMs: 10 * last,
    term: 1,
    demotedAt: 0,
    writer: "1.w",
    id: `${first}.${last}`,
  };
}

export function timelineAt(
  id: string,
  index: number,
  change: Partial<NamedTimeline> = {},
): NamedTimeline {
  const origin = change.parent ? "restore" : "blank";
  const revisions = { parentRevision: index, firstRevision: index };
  return {
    id,
    beganAtMs: 10 * index,
    parent: "",
    origin,
    ...revisions,
    name: "",
    namespace: "",
    ...change,
  };
}

/** A hand-built archive directory of one shard. */
export class SampleArchive implements Archive {
  readonly store: MemoryStore;
  readonly directory: string;
  /** A fake cipher that treats an empty object as damaged. */
  readonly cipher: Archive["cipher"] = {
    seal: (_, plain) => plain,
    open: (path, sealed) =>
      sealed.length > 0
        ? Promise.resolve(sealed)
        : Promise.reject(new ArchiveError("ARCHIVE_DAMAGED", path)),
  };

  constructor(directory = "a", store: MemoryStore = new MemoryStore()) {
    this.directory = directory;
    this.store = store;
  }

  fulls(...indexes: readonly number[]): this {
    for (const full of indexes.map(fullAt))
      this.add(partPath(this.directory, full.id, 0)).add(fullPath(this.directory, full));
    return this;
  }

  /** Adds a log segment to the archive. Entries have term 1, or 2 from `change.forkAt` on. */
  log(
    first: number,
    last: number,
    change: Partial<Segment> & { forkAt?: number; isDamaged?: true } = {},
  ): this {
    const writer = new ByteWriter();
    for (let index = first; index <= last; index += 1) {
      const term = toTerm(index >= (change.forkAt ?? last + 1) ? 2 : 1);
      writeEntry(writer, { index: toLogIndex(index), term, type: "noop", data: NO_BYTES });
    }
    const path = segmentPath(this.directory, { ...segmentOf(first, last), ...change });
    return this.add(path, change.isDamaged ? NO_BYTES : finishSegment(writer, null));
  }

  sample(index: number, shards: readonly string[]): this {
    return this.add(
      samplePath(this.directory, { ...pointAt(index), since: pointAt(index - 1), shards }),
    );
  }

  mark(marker: Marker): this {
    return this.add(markerPath(this.directory, marker));
  }

  add(path: string, bytes: Uint8Array = NO_BYTES): this {
    this.store.objects.set(path, bytes);
    return this;
  }

  catalog(): Promise<Catalog> {
    return new CatalogReader(this.store, this.directory).read();
  }
}

/** A timeline with a full backup at `index`, and nine entries after it. */
export function begin(
  clusterId: string,
  index: number,
  { parent = "", store = new MemoryStore() }: { parent?: string; store?: MemoryStore } = {},
): SampleArchive {
  const name = timelineName.write(timelineAt(clusterId, index, { parent }));
  return new SampleArchive(clusterId, store)
    .add(`timelines/${name}`)
    .fulls(index)
    .log(index + 1, index + 9);
}
