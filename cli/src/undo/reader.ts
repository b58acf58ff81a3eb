/**
 * Reads a Kubernetes cluster's objects: as they are, as the store's history has them, and from the
 * archive where that history is compacted. It never writes.
 */
import type { KVStoreClient } from "@kvcluster/client";
import { KVClientError } from "@kvcluster/client/internal";
import { type ArchivedChanges, formatTarget, type RestoreTarget } from "@kvcluster/protocol";
import { ownReaderFlags } from "../backup/own-timeline.ts";
import { readDump } from "../backup/prefix-plan.ts";
import { assertOwnArchive } from "../backup/restore-prefix.ts";
import { archiveUrl, hasArchive, parsePoint, type SourceFlags } from "../backup/source.ts";
import { runTool, toolOutput } from "../backup/tool.ts";
import { UsageError } from "../exit-codes.ts";
import type { Session } from "../session.ts";
import type { Change } from "./moment.ts";
import { type Location, locate, StoredItem } from "./stored-item.ts";
import { isNamedBy, pathOfTarget, type Target } from "./target.ts";

/** Maximum size of the objects that one read keeps in memory. */
const READ_BYTES_MAX = 512 * 1024 * 1024;
/** Number of the latest changes in which a deletion is searched. */
const CHANGES_MAX = 100_000;
/** How often a search starts again after a compaction has overtaken it. */
const SEARCHES_MAX = 5;

export interface ReaderFlags extends SourceFlags {
  readonly archive?: string;
  readonly from?: string;
}

interface ReaderParts {
  readonly session: Session;
  readonly client: KVStoreClient;
  /** The API server's `--etcd-prefix`, with a slash at the end. */
  readonly prefix: string;
  readonly flags: ReaderFlags;
  readonly signal: AbortSignal;
}

export interface Selection {
  /** The start of the keys to scan, after the API server's prefix. */
  readonly path: string;
  readonly has: (location: Location) => boolean;
}

export interface State {
  readonly revision: number;
  readonly source: "history" | "archive";
  readonly items: readonly StoredItem[];
}

export function selectionOf(target: Target): Selection {
  return { path: pathOfTarget(target), has: (location) => isNamedBy(target, location) };
}

function isCompacted(error: unknown): error is KVClientError {
  return error instanceof KVClientError && error.code === "REVISION_COMPACTED";
}

class Collected {
  readonly items: StoredItem[] = [];
  #bytes = 0;

  add(location: Location | null, entry: { value: Uint8Array; modRevision: number }): void {
    if (location === null) return;
    this.#bytes += entry.value.byteLength;
    if (this.#bytes > READ_BYTES_MAX) {
      throw new UsageError("the objects take more than 512 MiB. Use kv backup restore-prefix");
    }
    this.items.push(new StoredItem(location, entry.value, entry.modRevision));
  }
}

export class ObjectReader {
  readonly #parts: ReaderParts;
  readonly #words: readonly string[];

  constructor(parts: ReaderParts) {
    this.#parts = parts;
    this.#words = parts.flags.archive === undefined ? [] : [parts.flags.archive];
  }

  /** Reads the current objects. */
  live(selection: Selection): Promise<State> {
    return this.#fromStore(selection, {});
  }

  /** Reads earlier objects. The store's history has no times, so a time needs the archive. */
  async at(selection: Selection, point: RestoreTarget): Promise<State> {
    if (point.type !== "revision") {
      this.#requireArchive("only the archive records times, so pass a revision to --to");
      return await this.#fromArchive(selection, point);
    }
    try {
      return await this.#fromStore(selection, { revision: point.revision });
    } catch (error) {
      if (!isCompacted(error)) throw error;
      this.#requireArchive(`the store's history no longer has revision ${point.revision}`);
      return await this.#fromArchive(selection, point);
    }
  }

  /** Lists the target's changes in the history, or else in the archive, oldest first. */
  async changes(target: Target, live: State): Promise<readonly Change[]> {
    const { session, flags } = this.#parts;
    const recent = flags.from === undefined ? await this.#recentChanges(target, live.revision) : [];
    const existing = new Set(target.name === null ? live.items.map(({ path }) => path) : []);
    if (recent.some(({ type, path }) => type === "delete" && !existing.has(path))) return recent;
    if (flags.from !== undefined) this.#requireArchive("--from searches the archive");
    return hasArchive(session, this.#words) ? await this.#archivedDeletions(target) : [];
  }

  #requireArchive(why: string): void {
    if (hasArchive(this.#parts.session, this.#words)) return;
    throw new UsageError(`${why}. To read the archive, pass --archive or set KV_ARCHIVE`);
  }

  #locate(key: Uint8Array, selection: Selection): Location | null {
    const location = locate(Buffer.from(key).toString().slice(this.#parts.prefix.length));
    return location !== null && selection.has(location) ? location : null;
  }

  /** Scans the keys first, so that only the selected values are transferred. */
  async #fromStore(selection: Selection, at: { readonly revision?: number }): Promise<State> {
    const { client, prefix, signal } = this.#parts;
    const ranges: { start: Uint8Array; end: Uint8Array }[] = [];
    let { revision } = at;
    let isInRange = false;
    const scan = { prefix: prefix + selection.path, keysOnly: true, signal, ...at };
    for await (const page of client.pages(scan)) {
      revision ??= page.revision;
      for (const { key } of page.entries) {
        const open = isInRange ? ranges.at(-1) : undefined;
        isInRange = this.#locate(key, selection) !== null;
        if (!isInRange) continue;
        const end = Buffer.concat([key, Buffer.of(0)]);
        if (open === undefined) ranges.push({ start: key, end });
        else open.end = end;
      }
    }
    if (revision === undefined) throw new Error("a list has at least one page");
    const collected = new Collected();
    for (const range of ranges) {
      for await (const entry of client.list({ ...range, revision, signal })) {
        collected.add(this.#locate(entry.key, selection), entry);
      }
    }
    return { revision, source: "history", items: collected.items };
  }

  async #fromArchive(selection: Selection, point: RestoreTarget): Promise<State> {
    const { session, signal } = this.#parts;
    const prefix = this.#parts.prefix + selection.path;
    const words = ["dump", archiveUrl(session, this.#words)];
    const flags = { ...(await this.#toolFlags(point)), prefix };
    const dump = toolOutput(session, { words, flags }, signal);
    const collected = new Collected();
    const revision = await readDump({ prefix, into: prefix, dump }, (row) =>
      Promise.resolve(collected.add(this.#locate(row.key, selection), row)),
    );
    return { revision, source: "archive", items: collected.items };
  }

  async #toolFlags(point: RestoreTarget): ReturnType<typeof ownReaderFlags> {
    const { session, client, prefix, flags, signal } = this.#parts;
    await assertOwnArchive(session, this.#words, client.pages({ prefix, limit: 1, signal }));
    return await ownReaderFlags(session, this.#words, { ...flags, to: formatTarget(point) });
  }

  async #archivedDeletions(target: Target): Promise<readonly Change[]> {
    const { session, prefix, flags } = this.#parts;
    const words = ["changes", archiveUrl(session, this.#words)];
    const { changes } = await runTool<ArchivedChanges>(session, words, {
      ...(await this.#toolFlags({ type: "latest" })),
      from: parsePoint(flags.from, "--from"),
      prefix: prefix + pathOfTarget(target),
      deletes: true,
      limit: String(CHANGES_MAX),
    });
    const selection = selectionOf(target);
    return changes.flatMap(({ revision, timeMs, keys }) =>
      keys
        .filter(({ key = "" }) => this.#locate(Buffer.from(key), selection) !== null)
        .map(({ key = "" }) => ({
          type: "delete",
          path: key.slice(prefix.length),
          revision,
          timeMs,
        })),
    );
  }

  /** Replays the store's history of the target, from the oldest revision that it still has. */
  async #recentChanges(target: Target, untilRevision: number): Promise<readonly Change[]> {
    let revision = 1;
    for (let search = 1; ; search += 1) {
      try {
        return await this.#replay(target, { revision, untilRevision });
      } catch (error) {
        if (!isCompacted(error) || search === SEARCHES_MAX) throw error;
        revision = Math.max(revision + 1, error.problem?.revision ?? 0);
      }
    }
  }

  async #replay(
    target: Target,
    span: { readonly revision: number; readonly untilRevision: number },
  ): Promise<readonly Change[]> {
    const { client, prefix, signal } = this.#parts;
    const [selection, keys] = [selectionOf(target), prefix + pathOfTarget(target)];
    const range =
      target.name === null ? { prefix: keys } : ({ key: keys, only: "delete" } as const);
    const found: Change[] = [];
    for await (const { revision, changes } of client.watch({ ...range, ...span, signal })) {
      for (const { key, entry } of changes) {
        const location = this.#locate(key, selection);
        if (location === null) continue;
        const item = new StoredItem(location, entry?.value ?? new Uint8Array(), revision);
        if (item.isTerminating) continue;
        found.push({ type: entry ? "write" : "delete", path: item.path, revision, timeMs: null });
      }
      if (found.length >= 2 * CHANGES_MAX) found.splice(0, found.length - CHANGES_MAX);
    }
    signal.throwIfAborted();
    return found;
  }
}
