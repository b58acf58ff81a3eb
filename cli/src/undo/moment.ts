/** Finds the revision before a deletion began. It only reads. */
import { NotFoundError, UsageError } from "../exit-codes.ts";
import { NAMESPACES } from "./resources.ts";
import type { StoredItem } from "./stored-item.ts";
import { describeTarget, type Target } from "./target.ts";

/** A longer pause between two deletions separates them. Only the archive records times. */
const PAUSE_MS_MAX = 60_000;
/** Maximum number of versions to go back through while objects are terminating. */
const STEPS_MAX = 100;

/** A deletion of one of the target's objects, or a write that doesn't belong to a deletion. */
export interface Change {
  readonly type: "delete" | "write";
  readonly path: string;
  readonly revision: number;
  readonly timeMs: number | null;
}

/** The target's objects at different times. */
export interface TargetHistory {
  readonly live: readonly StoredItem[];
  /** Returns the recent changes, oldest first. */
  changes(): Promise<readonly Change[]>;
  at(revision: number): Promise<readonly StoredItem[]>;
}

/**
 * Returns the deletions that belong to the last one, newest first. They end where one revision
 * can't hold the last versions of all their objects.
 */
function lastDeletions(changes: readonly Change[]): readonly Change[] {
  const run = new Map<string, Change>();
  let laterMs: number | null = null;
  for (const change of changes.toReversed()) {
    if (run.has(change.path)) break;
    if (change.type === "write") continue;
    if (laterMs !== null && laterMs - (change.timeMs ?? laterMs) > PAUSE_MS_MAX) break;
    run.set(change.path, change);
    laterMs = change.timeMs;
  }
  return [...run.values()];
}

/**
 * Returns the revision before the target's last deletion began.
 * @throws NotFoundError
 */
export async function findMoment(target: Target, history: TargetHistory): Promise<number> {
  const terminating = history.live.filter(({ isTerminating }) => isTerminating);
  const isOne = target.name !== null;
  // Objects of a kind that exist again don't count, as controllers create some of them at once.
  const existing = new Set(isOne ? [] : history.live.map(({ path }) => path));
  const changes = isOne && terminating.length > 0 ? [] : await history.changes();
  const deletions = lastDeletions(changes.filter(({ path }) => !existing.has(path)));
  const ends = [
    ...deletions.map(({ revision }) => revision),
    ...terminating.map(({ modRevision }) => modRevision),
  ];
  if (ends.length === 0) {
    throw new NotFoundError(
      `found no recent deletion of ${describeTarget(target)}. Check --prefix, pass a point ` +
        "before the deletion with --to, or search more of the archive with --from",
    );
  }
  const paths = new Set([...deletions, ...terminating].map(({ path }) => path));
  const read = async (revision: number): Promise<readonly StoredItem[]> => {
    const items = (await history.at(revision)).filter(({ path }) => paths.has(path));
    if (target.directory !== NAMESPACES || items.every(({ object }) => object)) return items;
    throw new UsageError("the Namespace is encrypted: pass a point before its deletion with --to");
  };
  return await beforeTermination(ends.reduce((a, b) => Math.min(a, b)) - 1, read);
}

/** Goes back from a revision to the last one at which none of some objects was terminating. */
export async function beforeTermination(
  start: number,
  read: (revision: number) => Promise<readonly StoredItem[]>,
): Promise<number> {
  let revision = start;
  for (let step = 0; step < STEPS_MAX; step += 1) {
    const terminating = (await read(revision)).filter(({ isTerminating }) => isTerminating);
    if (terminating.length === 0) return revision;
    revision = terminating.reduce((min, one) => Math.min(min, one.modRevision), revision) - 1;
  }
  throw new UsageError(`the deletion began before revision ${revision}: pass a point with --to`);
}
