/**
 * The reference model of the state machine, which keeps all versions of each key in an array. The
 * real one must give the same responses at any revision. Nothing is deleted, so that a read that
 * raced with a compaction can be checked too.
 */
import type {
  Command,
  CommandFailure,
  CommandResult,
  Condition,
  EventPosition,
  KvRecord,
  Revision,
  StoredEvent,
} from "../../src/kv/index.ts";
import { isRetriedByProposer, toRevision } from "../../src/kv/index.ts";
import {
  EXPIRED_PER_WRITE_MAX,
  IDEMPOTENCY_LIMITS,
  type IdempotencyLimits,
} from "../../src/mvcc/write/pending-idempotency.ts";
import type { Entry } from "../../src/raft/index.ts";
import type {
  GetResult,
  KeyValue,
  ReadFailure,
  ScanRequest,
  ScanResult,
} from "../../src/replica/index.ts";
import { ReferenceImport } from "./reference-import.ts";
import { decideTransaction, reencrypted } from "./reference-transaction.ts";

/** One version of a key: its record, or its absence, starting at a revision. */
export interface Version {
  readonly revision: Revision;
  readonly record: KvRecord | undefined;
}

interface ModelReencryption {
  readonly startedAt: number;
  /** The key at which re-encryption continues, or null once it has finished. */
  readonly next: string | null;
  /** The revision at which re-encryption finished. */
  readonly revision: Revision;
  /**
   * The number of keys that the model wrote at revision 1. Key rotation skips them, because it
   * assumes that revision 1 is empty, as it is in a real cluster.
   */
  readonly skipped?: number;
}

interface Change {
  readonly type: "put" | "delete";
  readonly key: Uint8Array;
  readonly value?: Uint8Array;
  readonly lease?: bigint | "kept";
}

/** Converts a key to a string with one code unit per byte, which preserves the sort order. */
export function keyText(key: Uint8Array): string {
  return Buffer.from(key.buffer, key.byteOffset, key.length).toString("latin1");
}

function bytes(key: string): Uint8Array {
  return Uint8Array.from(Buffer.from(key, "latin1"));
}

const EMPTY = new Uint8Array(0);
const RUN_WHILE_DEMOTED: readonly Command["type"][] = [
  "archive",
  "compact",
  "verifyHash",
  "changeSettings",
  "beginReencryption",
  "reencrypt",
  "checkpointLeases",
  "readOnlyTransaction",
];

function groupIn(key: string, { grouping }: ScanRequest): string | null {
  if (grouping === undefined) return null;
  const delimiter = keyText(grouping.delimiter);
  const at = key.indexOf(delimiter, grouping.prefixBytes);
  return at === -1 ? null : key.slice(0, at + delimiter.length);
}

export class ReferenceState {
  revision: Revision = toRevision(0);
  compactRevision: Revision = toRevision(0);
  /** The current record of each key. */
  readonly keys: Map<string, KvRecord> = new Map();
  /** The live leases, each with the index of the log entry that granted it. */
  readonly leases: Map<bigint, number> = new Map();
  /** All changes to keys, oldest first. */
  readonly events: (EventPosition & StoredEvent)[] = [];
  /** The log index of the latest Raft configuration. */
  configurationIndex = 0;
  /** The ID of the key that encrypts new values. */
  sealingKey: string | null = null;
  reencryption: ModelReencryption | null = null;
  demotedAt: number | null = null;
  #cancellation = "";
  readonly import: ReferenceImport = new ReferenceImport(this);
  #featureVersion = 1;
  /** The versions of each key, oldest first. */
  readonly versions: Map<string, Version[]> = new Map();
  readonly #limits: IdempotencyLimits;
  #clockMs = 0;
  /** The number of idempotency records created so far. */
  #recordCount = 0;
  /** The idempotency records that haven't been evicted, oldest first. */
  #records: readonly { readonly id: string; readonly atMs: number }[] = [];

  constructor(limits: IdempotencyLimits = IDEMPOTENCY_LIMITS) {
    this.#limits = limits;
  }

  /** The IDs of the commands that still have an idempotency record. */
  get remembered(): readonly string[] {
    return this.#records.map(({ id }) => id);
  }

  /**
   * Applies a command to the model.
   * @param timestampMs the leader's clock
   */
  apply(
    command: Command,
    entry: Pick<Entry, "index" | "term">,
    timestampMs: number = 0,
  ): CommandResult {
    if (this.import.blocks(command)) return this.#failed("IMPORT_IN_PROGRESS");
    if (this.demotedAt !== null && this.#isNewWrite(command)) return this.#failed("DEMOTED");
    return this.#execute(command, entry, timestampMs);
  }

  #isNewWrite(command: Command): boolean {
    if (command.type !== "idempotent") return !RUN_WHILE_DEMOTED.includes(command.type);
    return !this.remembered.includes(keyText(command.mark.id)) && this.#isNewWrite(command.command);
  }

  #archive({ step }: Extract<Command, { type: "archive" }>): CommandResult {
    if (step.type === "demote") this.demotedAt ??= this.revision;
    if (step.type === "demote") this.#cancellation = "";
    if (step.type === "cancel" && this.demotedAt !== null) this.#cancellation ||= step.cancellation;
    const isResumed = step.type === "resume" && step.cancellation === this.#cancellation;
    if (step.type === "promote" || isResumed) [this.demotedAt, this.#cancellation] = [null, ""];
    return { type: "settings", revision: this.revision };
  }

  #execute(
    command: Command,
    entry: Pick<Entry, "index" | "term">,
    timestampMs: number,
  ): CommandResult {
    switch (command.type) {
      case "shard":
      case "stamped":
        throw new Error("this model has one shard");
      case "setUsers":
        throw new Error("this model has no users");
      case "archive":
        return this.#archive(command);
      case "import": {
        const code = this.import.apply(command, entry.index, (puts) => this.#areSealed(puts));
        return code === null ? { type: "settings", revision: this.revision } : this.#failed(code);
      }
      case "idempotent":
        return this.#once(command, entry, timestampMs);
      case "reject":
        return this.#failed(command.code);
      case "put":
      case "delete": {
        const current = this.keys.get(keyText(command.key));
        if (!this.#isMet(command.condition, current)) {
          return this.#failed("CONDITION_FAILED", current?.modRevision);
        }
        if (!this.#areSealed([command])) return this.#failed("SEALING_KEY_REPLACED");
        if (!this.#hasLeases([command])) return this.#failed("LEASE_NOT_FOUND");
        const { deletes, created } = this.#change([command]);
        return command.type === "put"
          ? {
              type: "put",
              revision: this.revision,
              created: created > 0,
              ...(typeof command.lease === "bigint" ? { lease: command.lease } : {}),
            }
          : { type: "deleted", revision: this.revision, count: deletes };
      }
      case "deleteRange":
        return this.#deleteRange(command);
      case "batch":
        return this.#batch(command.operations);
      case "transaction": {
        const decided = decideTransaction(this, command, (changes) => this.#checkPuts(changes));
        if (typeof decided === "string") return this.#failed(decided);
        this.#change(decided.changes);
        const { succeeded, changes } = decided;
        return { type: "transaction", revision: this.revision, succeeded, changes: changes.length };
      }
      case "readOnlyTransaction":
        return { ...command, type: "transaction", changes: 0 };
      case "checkpointLeases":
        return { type: "checkpointed", revision: this.revision };
      case "grantLease":
        return this.#grant(command, entry.index);
      case "revokeLease":
      case "expireLease":
        return this.#endLease(command, entry);
      case "compact": {
        if (command.revision <= this.compactRevision) return this.#failed("REVISION_COMPACTED");
        if (command.revision > this.revision) return this.#failed("REVISION_IN_FUTURE");
        this.compactRevision = command.revision;
        const { compactRevision, revision } = this;
        return { type: "compacted", revision, compactRevision };
      }
      case "verifyHash":
        return { type: "verified", revision: this.revision };
      case "changeSettings":
      case "beginReencryption":
      case "reencrypt":
        this.#changeKeys(command, entry.index);
        return { type: "settings", revision: this.revision };
    }
  }

  #deleteRange(command: Extract<Command, { type: "deleteRange" }>): CommandResult {
    const success = [{ type: "delete", range: command, returnsPrevious: false }] as const;
    const decided = decideTransaction(this, { ...command, comparisons: [], success, failure: [] });
    if (typeof decided === "string") return this.#failed(decided);
    this.#change(decided.changes);
    return { type: "deleted", revision: this.revision, count: decided.changes.length };
  }

  #endLease(
    command: Extract<Command, { readonly type: "revokeLease" | "expireLease" }>,
    entry: Pick<Entry, "term">,
  ): CommandResult {
    const { lease } = command;
    if (!this.leases.has(lease)) return this.#failed("LEASE_NOT_FOUND");
    const isVoid =
      command.type === "expireLease" &&
      (command.term !== entry.term || command.grantedAt !== this.leases.get(lease));
    const keys = isVoid ? [] : this.keysOf(lease);
    if (command.type === "revokeLease" && !areWithin(keys, command.intervals)) {
      return this.#failed("CONDITION_FAILED");
    }
    if (!isVoid) this.leases.delete(lease);
    this.#change(keys.map((key) => ({ type: "delete", key: bytes(key) })));
    return { type: "deleted", revision: this.revision, count: keys.length };
  }

  #once(
    command: Extract<Command, { readonly type: "idempotent" }>,
    entry: Pick<Entry, "index" | "term">,
    timestampMs: number,
  ): CommandResult {
    const id = keyText(command.mark.id);
    const found = this.remembered.indexOf(id);
    if (found >= 0) {
      const record = this.#recordCount - this.#records.length + found;
      return { type: "repeated", revision: this.revision, record };
    }
    const result = this.apply(command.command, entry, timestampMs);
    if (result.type === "failed" && isRetriedByProposer(result.code)) return result;
    this.#clockMs = Math.max(this.#clockMs, timestampMs);
    const { recordsMax, recordMsMax } = this.#limits;
    const old = this.#records.filter(({ atMs }) => this.#clockMs - atMs > recordMsMax).length;
    const kept = this.#records.slice(Math.min(old, EXPIRED_PER_WRITE_MAX));
    this.#records = [...kept, { id, atMs: this.#clockMs }].slice(-recordsMax);
    this.#recordCount += 1;
    return result;
  }

  #changeKeys(
    command: Extract<Command, { type: "changeSettings" | "beginReencryption" | "reencrypt" }>,
    index: number,
  ): void {
    const state = this.reencryption;
    if (command.type === "changeSettings") {
      const { featureVersion, sealingKey } = command.settings;
      const isStale = command.configurationIndex !== this.configurationIndex;
      if (isStale || featureVersion < this.#featureVersion) return;
      this.#featureVersion = featureVersion;
      const id = sealingKey?.id ?? null;
      const isFirstKey = this.sealingKey === null && id !== null;
      if (id !== this.sealingKey) this.reencryption = null;
      if (isFirstKey && this.revision <= 1) {
        const revision = toRevision(0);
        this.reencryption = { startedAt: index, next: null, revision, skipped: this.keys.size };
      }
      this.sealingKey = id;
    } else if (command.type === "beginReencryption") {
      if (state !== null || this.sealingKey === null) return;
      this.reencryption = { startedAt: index, next: "", revision: toRevision(0) };
    } else if (state?.startedAt === command.startedAt && state.next === keyText(command.from)) {
      for (const { key, modRevision, value } of command.values) {
        const versions = this.versions.get(keyText(key));
        const last = versions?.pop();
        if (versions === undefined || last === undefined) continue;
        const isSame = last.record?.modRevision === modRevision;
        const record = last.record && isSame ? reencrypted(last.record, value) : last.record;
        versions.push({ ...last, record });
        if (record !== undefined) this.keys.set(keyText(key), record);
      }
      const next = command.next === null ? null : keyText(command.next);
      this.reencryption = {
        ...state,
        next,
        revision: toRevision(next === null ? this.revision : 0),
      };
    }
  }

  #areSealed(changes: readonly Pick<Change, "key" | "value">[]): boolean {
    const id = this.sealingKey;
    if (this.reencryption === null || id === null) return true;
    const header = `${String.fromCharCode(id.length)}${id}`;
    return changes.every(
      ({ value }) => value === undefined || keyText(value).startsWith(header, 1),
    );
  }

  #grant(
    { lease, leasesMax }: Extract<Command, { readonly type: "grantLease" }>,
    index: number,
  ): CommandResult {
    if (this.leases.has(lease)) return this.#failed("LEASE_EXISTS");
    if (this.leases.size >= leasesMax) return this.#failed("TOO_MANY_LEASES");
    this.leases.set(lease, index);
    return { type: "granted", revision: this.revision, lease };
  }

  /** Returns the keys that are attached to a lease, sorted. */
  keysOf(lease: bigint): readonly string[] {
    return [...this.keys.keys()].filter((key) => this.keys.get(key)?.lease === lease).toSorted();
  }

  getAt(key: Uint8Array, revision: Revision): GetResult {
    const code = this.#windowFailure(revision);
    if (code !== null) return { type: "failed", code, revision: this.revision };
    const record = this.recordAt(keyText(key), revision);
    if (record === undefined) return { type: "absent", revision: this.revision };
    return { type: "found", record, revision: this.revision };
  }

  scan(request: ScanRequest): ScanResult {
    const revision = request.revision ?? this.revision;
    const code = this.#windowFailure(revision);
    if (code !== null) return { type: "failed", code, revision: this.revision };
    return this.page(request, revision);
  }

  /** Returns the expected page for a scan at a revision, even if that revision was compacted. */
  page(request: ScanRequest, revision: Revision): Extract<ScanResult, { readonly type: "page" }> {
    const rows: KeyValue[] = [];
    let count = 0;
    let size = 0;
    let isFull = false;
    const groups = new Set<string>();
    for (const key of inRange(this.versions.keys(), request)) {
      const record = this.recordAt(key, revision);
      if (record === undefined) continue;
      const group = groupIn(key, request);
      if (group !== null && groups.has(group)) continue;
      count += 1;
      const value = request.keysOnly ? EMPTY : record.value;
      const items = rows.length + groups.size;
      size += group === null ? key.length + value.length : group.length;
      isFull ||= items === request.limit || (items > 0 && size > request.bytesMax);
      if (isFull) continue;
      if (group !== null) groups.add(group);
      else rows.push({ key: bytes(key), record: { ...record, value } });
    }
    const page = { rows, groups: [...groups].map(bytes), more: rows.length + groups.size < count };
    return { type: "page", ...page, revision, count: Math.min(count, request.countMax) };
  }

  recordAt(key: string, revision: Revision): KvRecord | undefined {
    const versions = this.versions.get(key) ?? [];
    return versions.findLast((version) => version.revision <= revision)?.record;
  }

  #windowFailure(revision: Revision): ReadFailure | null {
    if (revision > this.revision) return "REVISION_IN_FUTURE";
    return revision < this.compactRevision ? "REVISION_COMPACTED" : null;
  }

  #isMet(condition: Condition, current: KvRecord | undefined): boolean {
    if (condition.type === "absent") return current === undefined;
    if (condition.type === "exists") return current !== undefined;
    return condition.type === "none" || current?.modRevision === condition.revision;
  }

  #hasLeases(changes: readonly Change[]): boolean {
    return changes.every(
      ({ lease }) => lease === undefined || lease === "kept" || this.leases.has(lease),
    );
  }

  #batch(operations: readonly Change[]): CommandResult {
    const distinct = new Set(operations.map(({ key }) => keyText(key)));
    if (distinct.size < operations.length) return this.#failed("DUPLICATE_KEY");
    const failure = this.#checkPuts(operations);
    if (failure !== null) return this.#failed(failure);
    const { puts, deletes } = this.#change(operations);
    return { type: "batch", revision: this.revision, puts, deletes };
  }

  #checkPuts(operations: readonly Change[]): CommandFailure | null {
    if (!this.#areSealed(operations)) return "SEALING_KEY_REPLACED";
    return this.#hasLeases(operations) ? null : "LEASE_NOT_FOUND";
  }

  #failed(code: CommandFailure, current: Revision = toRevision(0)): CommandResult {
    return { type: "failed", code, revision: this.revision, current };
  }

  #change(changes: readonly Change[]): { puts: number; deletes: number; created: number } {
    const revision = toRevision(this.revision + 1);
    let [puts, deletes, created] = [0, 0, 0];
    for (const { type, key, value, lease } of changes) {
      const previous = this.keys.get(keyText(key));
      if (value === undefined && previous === undefined) continue;
      const previousRevision = previous?.modRevision ?? toRevision(0);
      this.events.push({ revision, sub: puts + deletes, type, key, previousRevision });
      const after = lease === "kept" ? previous?.lease : lease;
      this.#set(keyText(key), revision, value === undefined ? null : { value, lease: after ?? 0n });
      if (value === undefined) deletes += 1;
      else puts += 1;
      if (previous === undefined) created += 1;
    }
    if (puts + deletes > 0) this.revision = revision;
    return { puts, deletes, created };
  }

  #set(key: string, revision: Revision, content: Pick<KvRecord, "value" | "lease"> | null): void {
    const { createRevision = revision, version = 0 } = this.keys.get(key) ?? {};
    const record =
      content === null
        ? undefined
        : { modRevision: revision, createRevision, version: version + 1, ...content };
    if (record === undefined) this.keys.delete(key);
    else this.keys.set(key, record);
    const versions = this.versions.get(key);
    if (versions === undefined) this.versions.set(key, [{ revision, record }]);
    else versions.push({ revision, record });
  }
}

/** Returns the keys in [start, end), sorted. An empty `end` means no upper bound. */
export function inRange(
  keys: Iterable<string>,
  range: { readonly start: Uint8Array; readonly end: Uint8Array },
): readonly string[] {
  const [start, end] = [keyText(range.start), keyText(range.end)];
  return [...keys].filter((key) => key >= start && (end === "" || key < end)).toSorted();
}

function areWithin(
  keys: readonly string[],
  intervals?: readonly { start: string; end: string }[],
): boolean {
  return keys.every(
    (key) => intervals?.some(({ start, end }) => start <= key && key < end) ?? true,
  );
}
