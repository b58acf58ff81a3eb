/** Plans a prefix restore with a merge join of the past and the live keys. It never writes. */
import { compareBytes } from "./compare-bytes.ts";

export type Mode = "add" | "overwrite" | "mirror";
export type Action =
  | "add"
  | "overwrite"
  | "delete"
  | "unchanged"
  | "keepChanged"
  | "keepNewer"
  | "skipLeased"
  | "skipKubernetes";

const EXAMPLES_MAX = 10;

/** Counts keys, and keeps the first few as examples. */
export class Tally {
  count = 0;
  readonly examples: string[] = [];
  readonly #show: RestoreParts["show"];

  constructor(show: RestoreParts["show"]) {
    this.#show = show;
  }

  add(key: Uint8Array): void {
    this.count += 1;
    if (this.examples.length < EXAMPLES_MAX) this.examples.push(this.#show(key));
  }
}

export interface PrefixPlan {
  /** The revision of the past state. */
  readonly revision: number;
  readonly keys: Readonly<Record<Action, Tally>>;
}

export interface PlannedKey {
  readonly key: Uint8Array;
  readonly value: Uint8Array;
  readonly modRevision: number;
}
type PastKey = PlannedKey & { readonly hasLease: boolean };
type LiveKey = PlannedKey & { readonly lease: string | null };

export interface PlannedWrite {
  readonly key: Uint8Array;
  /** The value to write, or null to delete the key. */
  readonly value: Uint8Array | null;
  /** The live key's `modRevision` when the plan was made, or 0 if it didn't exist. */
  readonly modRevision: number;
}

export interface RestoreParts {
  readonly mode: Mode;
  /** Visits the past keys in order, and returns their revision. */
  readonly readPast: (visit: (key: PastKey) => Promise<void>) => Promise<number>;
  /** The live keys under the destination prefix, in order. */
  readonly live: AsyncIterator<LiveKey, void>;
  /** Whether a key is an object of Kubernetes that must be left alone. */
  readonly isKubernetes: (key: PlannedKey) => boolean;
  readonly show: (key: Uint8Array) => string;
  readonly onWrite: (write: PlannedWrite) => Promise<void>;
}

function chooseAction(
  { mode, isKubernetes }: RestoreParts,
  past: PastKey | null,
  live: LiveKey | null,
): Action {
  if (past?.hasLease || live?.lease) return "skipLeased";
  if ([past, live].some((one) => one !== null && isKubernetes(one))) return "skipKubernetes";
  if (live === null) return "add";
  if (past === null) return mode === "mirror" ? "delete" : "keepNewer";
  if (compareBytes(past.value, live.value) === 0) return "unchanged";
  return mode === "add" ? "keepChanged" : "overwrite";
}

/** Plans the writes that restore a prefix. If it throws, the caller must discard those writes. */
export async function planRestore(parts: RestoreParts): Promise<PrefixPlan> {
  const keys = {
    add: new Tally(parts.show),
    overwrite: new Tally(parts.show),
    delete: new Tally(parts.show),
    unchanged: new Tally(parts.show),
    keepChanged: new Tally(parts.show),
    keepNewer: new Tally(parts.show),
    skipLeased: new Tally(parts.show),
    skipKubernetes: new Tally(parts.show),
  };
  const record = async (key: Uint8Array, past: PastKey | null, live: LiveKey | null) => {
    const action = chooseAction(parts, past, live);
    keys[action].add(key);
    if (action !== "add" && action !== "overwrite" && action !== "delete") return;
    await parts.onWrite({
      key,
      value: past?.value ?? null,
      modRevision: live?.modRevision ?? 0,
    });
  };
  // Read the live keys only once the past ones arrive, which may take minutes from a backup.
  let next: IteratorResult<LiveKey, void> | undefined;
  /** Adds live keys before `key` (all if null) to the plan, and returns `key`'s live entry. */
  const advanceTo = async (key: Uint8Array | null): Promise<LiveKey | null> => {
    next ??= await parts.live.next();
    while (!next.done && (key === null || compareBytes(key, next.value.key) >= 0)) {
      const entry = next.value;
      next = await parts.live.next();
      if (key !== null && compareBytes(key, entry.key) === 0) return entry;
      await record(entry.key, null, entry);
    }
    return null;
  };
  const revision = await parts.readPast(async (one) =>
    record(one.key, one, await advanceTo(one.key)),
  );
  await advanceTo(null);
  return { revision, keys };
}
