/**
 * Ensures that only one standby takes over a backup history. The standby writes a takeover marker
 * and then lists the archive. Rival standbys, and a primary that becomes writable again, do
 * likewise. So one of any two sees the other, without a conditional write (Dekker's algorithm).
 */
import type { Catalog } from "../catalog.ts";
import { type Branch, decide, type History, type PromotionPosition } from "../history.ts";
import { fencesOf } from "../markers.ts";
import { markerPath, type Subject, segmentPath } from "../names.ts";
import { NO_BYTES, readObject } from "../objects.ts";
import { type Archive, ArchiveError } from "../ports.ts";
import { pinTarget, type StoreCatalog } from "../store-catalog.ts";
import { listSegments } from "./downloads.ts";
import { Timelines } from "./timelines.ts";

/** The index in the marker of a forced promotion. */
const FORCED = 1;

export interface PromotionRequest extends Omit<PromotionPosition, "type" | "nowMs"> {
  readonly archive: Archive;
  /** Whether the promotion may drop archived writes that can't be restored. */
  readonly acceptsLoss: boolean;
  nowMs(): number;
  /** Reads the end of a store's logs (store-end.ts). */
  readEnd(store: StoreCatalog): Promise<StoreCatalog>;
  /** Waits between two listings of the archive. `awaited` describes what is still missing. */
  wait(awaited: string): Promise<void>;
  /** Throws if the standby couldn't restore this point. Called before stopping the primary. */
  check(branch: Branch): Promise<unknown>;
}

export interface Promotion extends Branch {
  /** Whether the archive has every acknowledged write, and the primary accepts no more. */
  readonly isLossless: boolean;
  /** Why a forced promotion couldn't lock the old primary out of the archive. Empty if it could. */
  readonly fenceError: string;
}

/**
 * Promotes a standby. A planned promotion waits until the primary's demotion is archived, however
 * long that takes. A standby can repeat its promotion with the same ID.
 *
 * @throws ArchiveError TIMELINE_REPLACED if another standby has taken over, or is doing so;
 *   and as `pinTarget`
 */
export async function promote(request: PromotionRequest): Promise<Promotion> {
  const { archive, standby, isForced, nowMs } = request;
  const timelines = new Timelines(archive.store);
  const fenced = new Set<string>();
  let fenceError = "";
  for (;;) {
    const history = await timelines.readAll();
    const decision = decide(history, { ...request, type: "promotion", nowMs: nowMs() });
    if (decision.type === "reject") {
      // The promotion failed, so withdraw the takeover records that this attempt has uploaded.
      await withdraw(request, history, fenced);
      throw decision.error;
    }
    if (decision.type === "continue") {
      await request.wait(decision.awaited);
      continue;
    }
    const { firstRevision, unfenced, isLossless } = decision;
    const store = await request.readEnd(decision.store);
    const target = pinTarget(store, { type: "latest" }, request.acceptsLoss);
    if (unfenced.some(({ directory }) => fenced.has(directory)))
      fenceError ||= "ARCHIVE_DAMAGED: the marker is missing from the bucket's listing";
    if (fenceError !== "" && !isForced) throw cannotFence(fenceError);
    if (unfenced.length === 0 || fenceError !== "") {
      const isFenced = unfenced.length === 0;
      const outcome = {
        isLossless: isLossless && isFenced,
        fenceError: isFenced ? "" : fenceError,
      };
      return { store, target, firstRevision, ...outcome };
    }
    await request.check({ store, target, firstRevision });
    for (const catalog of unfenced) {
      fenced.add(catalog.directory);
      const by = { id: standby, index: isForced ? FORCED : 0, timeMs: Math.floor(nowMs()) };
      await fence(archive, catalog, by).catch((error) => {
        if (!(error instanceof ArchiveError)) throw error;
        fenceError = `${error.code}: ${error.message}`.slice(0, 500);
      });
    }
  }
}

/** Returns the promotion for which a standby has fenced its primary, or null if it hasn't. */
export function begunPromotion(
  history: History,
  standby: string,
): Pick<PromotionRequest, "standby" | "isForced"> | null {
  const fences = history.flatMap(({ shards }) => shards.flatMap((one) => fencesOf(one.markers)));
  const own = fences.filter(({ id }) => id === standby);
  return own.length === 0 ? null : { standby, isForced: own.some((one) => one.index === FORCED) };
}

function cannotFence(why: string): ArchiveError {
  const advice = "try again with credentials that can write, or stop the primary and force it";
  const message = `the primary could still cancel its demotion, because ${why}: ${advice}`;
  return new ArchiveError("FENCE_FAILED", message);
}

/**
 * Decrypts a shard's last log segment, to prove that its key is known.
 * @throws ArchiveError
 */
export async function openLastSegment(archive: Archive, catalog: Catalog): Promise<void> {
  const { directory, ranges } = catalog;
  const last = ranges.at(-1)?.last ?? 0;
  for await (const segment of listSegments(archive, catalog, { after: last - 1, last })) {
    await readObject(archive, segmentPath(directory, segment), { id: segment.id, index: last });
    return;
  }
  throw new ArchiveError("ARCHIVE_DAMAGED", `${directory} has no segment`);
}

/** Writes the encrypted takeover marker that makes the old primary's shard read-only. */
async function fence(
  archive: Archive,
  catalog: Catalog,
  by: Subject & { readonly timeMs: number },
): Promise<void> {
  await openLastSegment(archive, catalog);
  const path = markerPath(catalog.directory, { type: "promoted", ...by });
  await archive.store.put(path, archive.cipher.seal(path, NO_BYTES));
}

/** Withdraws this standby's takeover markers. Rival standbys all do so, and any can then retry. */
async function withdraw(
  { archive, standby }: PromotionRequest,
  history: History,
  directories: ReadonlySet<string>,
): Promise<void> {
  for (const { directory, markers } of history.flatMap(({ shards }) => shards)) {
    const own = fencesOf(markers).filter(({ id }) => id === standby && directories.has(directory));
    for (const marker of own)
      await archive.store.put(markerPath(directory, { ...marker, type: "withdrawn" }), NO_BYTES);
  }
}
