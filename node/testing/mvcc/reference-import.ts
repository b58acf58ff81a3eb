/** How the reference model of the state machine applies imports. */
import {
  type Command,
  type CommandFailure,
  type EventPosition,
  type ImportCommand,
  type ImportedChange,
  type ImportStep,
  isRetryableCommand,
  type KvRecord,
  type Revision,
  type StoredEvent,
  toRevision,
} from "../../src/kv/index.ts";

/** The part of `ReferenceState` that an import changes. */
interface Store {
  revision: Revision;
  compactRevision: Revision;
  readonly keys: Map<string, KvRecord>;
  readonly leases: Map<bigint, number>;
  readonly events: (EventPosition & StoredEvent)[];
  readonly versions: Map<string, { revision: Revision; record: KvRecord | undefined }[]>;
  keysOf(lease: bigint): readonly string[];
}

function nameOf({ key }: ImportedChange): string {
  return Buffer.from(key).toString("latin1");
}

export class ReferenceImport {
  isActive = false;
  isLoading = false;
  sequence = 0;
  floor = 0;
  base = 0;
  /** The revision of the latest import, or null before the first one. */
  revision: number | null = null;
  #run = "";
  #source = "";
  #index = 0;
  readonly #store: Store;

  constructor(store: Store) {
    this.#store = store;
  }

  blocks(command: Command): boolean {
    return this.isActive && (isRetryableCommand(command) || /Lease|idempotent/.test(command.type));
  }

  apply(
    { run, sequence, step }: ImportCommand,
    index: number,
    areSealed: (puts: readonly ImportedChange[]) => boolean,
  ): CommandFailure | null {
    if (run === this.#run && sequence === this.sequence) return null;
    const { revision } = this.#store;
    const isOpen =
      step.type === "begin" ? revision <= 1 || step.source === this.#source : this.isActive;
    const isNext = sequence === this.sequence + 1 && (this.revision ?? revision) === revision;
    if (!isOpen || !isNext) return "IMPORT_CONFLICT";
    if (!this.#isValid(step)) return "IMPORT_INVALID";
    const puts = "changes" in step ? step.changes.filter(({ version }) => version > 0) : [];
    if (!areSealed(puts)) return "SEALING_KEY_REPLACED";
    if (this.revision === null) this.base = revision;
    [this.#run, this.sequence, this.#index] = [run, sequence, index];
    this.#step(step);
    this.revision = this.#store.revision;
    return null;
  }

  #isValid(step: ImportStep): boolean {
    const { keys, revision } = this.#store;
    if (step.type === "rebase") return step.revision > revision;
    if (step.type === "load") {
      const isDistinct = new Set(step.changes.map(nameOf)).size === step.changes.length;
      return this.isLoading && isDistinct && step.changes.every((one) => this.#canLoad(one));
    }
    if (step.type !== "replay") return true;
    const revisions = [revision, ...step.changes.map((one) => one.modRevision), step.revision];
    if (revisions.some((one, at) => one < (revisions[at - 1] ?? 0))) return false;
    const seen = new Map(keys);
    return step.changes
      .filter((one) => one.modRevision !== this.base)
      .every((one) => {
        const { version = 0, modRevision = 0, createRevision } = seen.get(nameOf(one)) ?? {};
        seen.set(nameOf(one), one);
        const created = version > 0 ? createRevision : one.modRevision;
        const isPut = one.version === version + 1 && one.createRevision === created;
        return modRevision < one.modRevision && (isPut || (one.version === 0 && version > 0));
      });
  }

  #canLoad(change: ImportedChange): boolean {
    const { createRevision, modRevision, version } = change;
    const previous = this.#store.keys.get(nameOf(change))?.modRevision ?? 0;
    if (version === 0) return previous > 0;
    const before = Math.max(previous, this.floor, createRevision + version - 2);
    return createRevision > 0 && before < modRevision && modRevision <= this.base;
  }

  #step(step: ImportStep): void {
    const store = this.#store;
    this.isActive = step.type !== "finish";
    if (step.type === "begin") this.#source = step.source;
    if (step.type === "rebase") {
      if (!this.isLoading) this.floor = Math.max(0, store.revision - 1);
      [this.base, store.compactRevision] = [step.revision, step.revision];
    }
    for (const change of step.type === "load" ? step.changes : [])
      this.#set(change, store.revision);
    for (const change of step.type === "replay" ? step.changes : []) this.#replay(change);
    for (const { lease, ttlMs } of step.type === "leases" ? step.leases : []) {
      store.leases.set(lease, this.#index);
      if (ttlMs === 0) this.#dropUnused(lease);
    }
    if ("revision" in step)
      [store.revision, this.isLoading] = [step.revision, step.type === "rebase"];
  }

  #replay(change: ImportedChange): void {
    const { events, keys } = this.#store;
    const { key, version, modRevision: revision } = change;
    const previous =
      revision === this.base ? Number(version !== 1) : keys.get(nameOf(change))?.modRevision;
    const sub = events.filter((event) => event.revision === revision).length;
    const type = version === 0 ? "delete" : "put";
    events.push({ revision, sub, type, key, previousRevision: toRevision(previous ?? 0) });
    if (revision !== this.base) this.#set(change, revision);
  }

  #set(change: ImportedChange, revision: Revision): void {
    const { keys, leases, versions } = this.#store;
    const { key: _, ...fields } = change;
    const [name, record] = [nameOf(change), change.version === 0 ? undefined : fields];
    const previous = keys.get(name);
    if (record === undefined) keys.delete(name);
    else keys.set(name, record);
    versions.set(name, [...(versions.get(name) ?? []), { revision, record }]);
    if (record?.lease && !leases.has(record.lease)) leases.set(record.lease, this.#index);
    if (previous !== undefined) this.#dropUnused(previous.lease);
  }

  #dropUnused(lease: bigint): void {
    if (this.#store.keysOf(lease).length === 0) this.#store.leases.delete(lease);
  }
}
