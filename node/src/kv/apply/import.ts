/**
 * Applies the steps of an import, which gives a new store the records, history and leases of an
 * etcd under their own revisions (docs/adr/0011-import.md). Steps come from a client, so each is
 * checked against the invariants that readers rely on.
 */
import { isPossibleRecord } from "../codec/record.ts";
import { isSealedForNow } from "../reencryption.ts";
import {
  type Command,
  type CommandFailure,
  type CommandResult,
  type ImportCommand,
  type ImportedChange,
  type ImportedLease,
  type ImportState,
  type ImportStep,
  NO_LEASE,
  type RecordMetadata,
  toRevision,
} from "../types.ts";
import { leaseRejection } from "./lease.ts";
import { type EffectSink, failed, type StateView } from "./state.ts";

/** The longest TTL that etcd grants. */
const TTL_MS_MAX = 9e12;
/** Placeholder TTL for a lease that imported keys refer to, until its real TTL is imported. */
const UNKNOWN_TTL_MS = 3_600_000;
const NO_REVISION = toRevision(0);

type Replay = Extract<ImportStep, { readonly type: "replay" }>;

/** The commands allowed during an import from etcd, because they change no keys or leases. */
const RUN_DURING_IMPORT: ReadonlySet<Command["type"]> = new Set<Command["type"]>([
  "import",
  "archive",
  "compact",
  "verifyHash",
  "changeSettings",
  "beginReencryption",
  "reencrypt",
  "setUsers",
]);

/** Whether an active import rejects the command. */
export function isBlockedByImport({ settings }: StateView, { type }: Command): boolean {
  return settings.import?.isActive === true && !RUN_DURING_IMPORT.has(type);
}

/** Returns the records and deletions that an import step contains. */
export function changesIn(step: ImportStep): readonly ImportedChange[] {
  return "changes" in step ? step.changes : [];
}

/** Applies one step of an import from etcd. Retrying the latest step succeeds with no effect. */
export function applyImport(
  view: StateView,
  sink: EffectSink,
  { run, sequence, step }: ImportCommand,
): CommandResult {
  const state = view.settings.import ?? stateBefore(view);
  if (sequence !== state.sequence || run !== state.run) {
    if (sequence !== state.sequence + 1) return failed(view, "IMPORT_CONFLICT");
    if (!isAllowed(view, state, step)) return failed(view, "IMPORT_CONFLICT");
    if (!isConsistent(view, state, step)) return failed(view, "IMPORT_INVALID");
    const rejection = putRejection(view, changesIn(step));
    if (rejection !== null) return failed(view, rejection);
    const changed = applyStep(view, sink, { state, step });
    sink.changeSettings({ ...view.settings, import: { ...state, ...changed, run, sequence } });
  }
  return { type: "settings", revision: view.revision };
}

/** Returns why imported puts must be rejected, or null. A missing lease isn't an error. */
function putRejection(view: StateView, changes: readonly ImportedChange[]): CommandFailure | null {
  const puts = changes.filter(({ version }) => version > 0);
  if (!puts.every(({ value }) => isSealedForNow(view.settings, value)))
    return "SEALING_KEY_REPLACED";
  return leaseRejection(
    { get: (key) => view.get(key), lease: (id) => view.lease(id) ?? { keyBytes: 0 } },
    puts.filter(({ lease }) => lease !== NO_LEASE).map((put) => ({ type: "put", ...put })),
  );
}

function stateBefore({ revision }: StateView): ImportState {
  const position = { revision, changes: 0, base: revision, floor: NO_REVISION };
  return { source: "", run: "", sequence: 0, isActive: false, isLoading: false, ...position };
}

function isAllowed(view: StateView, state: ImportState, step: ImportStep): boolean {
  if (step.type === "finish") return state.isActive;
  // Reject the import step if anything other than the import has changed the store's revision.
  if (view.revision !== state.revision) return false;
  if (step.type !== "begin") return state.isActive;
  return view.revision <= 1 || step.source === view.settings.import?.source;
}

function isConsistent(view: StateView, state: ImportState, step: ImportStep): boolean {
  switch (step.type) {
    case "begin":
    case "finish":
      return true;
    case "rebase":
      return step.revision > view.revision;
    case "load":
      return state.isLoading && canLoad(view, state, step.changes);
    case "replay":
      return canReplay(view, state, step);
    case "leases":
      return step.leases.every(
        ({ lease, ttlMs, remainingMs }) =>
          lease !== NO_LEASE && remainingMs <= ttlMs && ttlMs <= TTL_MS_MAX,
      );
  }
}

// Converts binary keys to strings, one character per byte, so that a Set can find duplicates.
const singleByte = new TextDecoder("latin1");

function canLoad(view: StateView, state: ImportState, changes: readonly ImportedChange[]): boolean {
  if (new Set(changes.map(({ key }) => singleByte.decode(key))).size < changes.length) return false;
  return changes.every((change) => {
    const previous = view.get(change.key);
    if (change.version === 0) return previous !== undefined;
    const isNewer = change.modRevision > Math.max(state.floor, previous?.modRevision ?? 0);
    return isNewer && change.modRevision <= view.revision && isPossibleRecord(change);
  });
}

function canReplay(view: StateView, { base }: ImportState, step: Replay): boolean {
  const latest = new Map<string, RecordMetadata>();
  let { revision } = view;
  for (const change of step.changes) {
    if (change.modRevision < revision) return false;
    revision = change.modRevision;
    if (revision === base) continue;
    const name = singleByte.decode(change.key);
    if (!isSuccessor(change, latest.get(name) ?? view.get(change.key))) return false;
    latest.set(name, change);
  }
  return revision <= step.revision;
}

/** Whether `next` is a key's version directly after `previous`. If not, the import lost one. */
function isSuccessor(next: RecordMetadata, previous: RecordMetadata | undefined): boolean {
  if (previous !== undefined && previous.modRevision >= next.modRevision) return false;
  if (previous === undefined || previous.version === 0) {
    return next.version === 1 && next.createRevision === next.modRevision;
  }
  if (next.version === 0) return true;
  return next.version === previous.version + 1 && next.createRevision === previous.createRevision;
}

interface Next<Step> {
  readonly state: ImportState;
  readonly step: Step;
}

function applyStep(
  view: StateView,
  sink: EffectSink,
  { state, step }: Next<ImportStep>,
): Partial<ImportState> {
  switch (step.type) {
    case "begin":
      // Advance the lease clock, so that partly elapsed leases don't get a negative start time.
      sink.advanceLeaseClock(TTL_MS_MAX);
      return { source: step.source, isActive: true };
    case "rebase": {
      const { revision } = step;
      const floor = state.isLoading ? state.floor : toRevision(Math.max(0, view.revision - 1));
      sink.skipTo(revision, { keepsHistory: false });
      return { isLoading: true, revision, changes: 0, base: revision, floor };
    }
    case "load":
      sink.resumeRevision(0);
      for (const change of step.changes) store(view, sink, { change, hasEvent: false });
      return {};
    case "replay":
      return replay(view, sink, { state, step });
    case "leases":
      for (const lease of step.leases) setLease(view, sink, lease);
      return {};
    case "finish":
      return { isActive: false };
  }
}

function replay(
  view: StateView,
  sink: EffectSink,
  { state, step }: Next<Replay>,
): Partial<ImportState> {
  let { changes } = state;
  sink.resumeRevision(changes);
  for (const change of step.changes) {
    changes = change.modRevision === view.revision ? changes + 1 : 1;
    if (change.modRevision === state.base) addBaseEvent(view, sink, change);
    else store(view, sink, { change, hasEvent: true });
  }
  if (step.revision > view.revision) {
    sink.skipTo(step.revision, { keepsHistory: true });
    changes = 0;
  }
  return { isLoading: false, revision: step.revision, changes };
}

/** Adds the watch event of an imported change, since a watch may start at its revision. */
function addBaseEvent(view: StateView, sink: EffectSink, change: ImportedChange): void {
  const { key, version, modRevision } = change;
  // Skip the event if the key has changed since, or a watch would report the wrong value for it.
  if (version > 0 && view.get(key)?.modRevision !== modRevision) return;
  // The key's previous revision is unknown, so store 1 if the key existed before, and 0 if not.
  const previousRevision = toRevision(version === 1 ? 0 : 1);
  sink.addEvent({ type: version === 0 ? "delete" : "put", key, previousRevision });
}

/** Stores an imported change. Leases are inferred from keys, as etcd's history omits them. */
function store(
  view: StateView,
  sink: EffectSink,
  { change, hasEvent }: { readonly change: ImportedChange; readonly hasEvent: boolean },
): void {
  const { key, ...fields } = change;
  const record = fields.version === 0 ? undefined : fields;
  const previous = view.get(key);
  const lease = record?.lease ?? NO_LEASE;
  if (lease !== NO_LEASE && view.lease(lease) === undefined) {
    setLease(view, sink, { lease, ttlMs: UNKNOWN_TTL_MS, remainingMs: UNKNOWN_TTL_MS });
  }
  if (!hasEvent) sink.load(key, record, previous);
  else if (record !== undefined) sink.put(key, record, previous);
  else if (previous !== undefined) sink.delete(key, change.modRevision, previous);
  if (previous === undefined || previous.lease === NO_LEASE) return;
  if (view.lease(previous.lease)?.keyBytes === 0) sink.endLease(previous.lease, "revoked");
}

function setLease(
  view: StateView,
  sink: EffectSink,
  { lease, ttlMs, remainingMs }: ImportedLease,
): void {
  const stored = view.lease(lease);
  if (ttlMs > 0 || (stored?.keyBytes ?? 0) > 0) {
    const idleSinceMs = view.leaseClockMs - (ttlMs - remainingMs);
    sink.grantLease(lease, { ttlMs, owner: "", grantedAt: view.index, idleSinceMs });
  } else if (stored !== undefined) {
    sink.endLease(lease, "revoked");
  }
}
