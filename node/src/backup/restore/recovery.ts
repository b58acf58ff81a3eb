/**
 * Builds the newest state of a shard that lost its quorum: from a surviving member's data, from
 * that data plus later archived log entries, or from a full backup plus the archived log.
 */
import { rmSync } from "node:fs";
import {
  type Archive,
  ArchiveError,
  type Catalog,
  chainsOf,
  decide,
  type History,
} from "../../archive/index.ts";
import type { Engine } from "../../mvcc/index.ts";
import {
  recreateEngine,
  type Salvaged,
  type SalvagedState,
  type SalvageSource,
  type StoppedMember,
  StorageError,
} from "../../storage/index.ts";
import { ArchivedState } from "./archived-state.ts";
import { extendState, summaryOf } from "./salvaged-state.ts";

/** The backups for a quorum recovery, or "skipped", or "unknown" if the user specified neither. */
export type RecoveryArchive = (Archive & { readonly history: History }) | "skipped" | "unknown";

/** Errors that mean the backups are damaged. A quorum recovery continues despite these. */
const DAMAGE = ["ARCHIVE_DAMAGED", "ARCHIVE_GAP", "ARCHIVE_FORKED", "ARCHIVE_DIVERGED"];
const SKIP = "--skip-archive continues without it, and loses the writes that only it has";
const NOTHING = { appliedTerm: 0, appliedIndex: 0, revision: 0 } as const;
/** Maximum length of a damage description, to fit a pod's termination message (4 KB). */
const DAMAGE_CHARACTERS_MAX = 500;

type LogEnd = Readonly<Record<keyof typeof NOTHING, number>>;
type Use<T> = (engine: Engine, found: Salvaged) => Promise<T>;

function describeEnd({ appliedIndex, revision }: LogEnd): string {
  return `revision ${revision}, entry ${appliedIndex}`;
}

/** Adds advice for the user to an archive error. */
export function unreadable(error: unknown): unknown {
  if (!(error instanceof ArchiveError) || error.code === "ARCHIVE_REQUIRED") return error;
  const cause = `${error.code}: ${error.message}`;
  const message = `the archive may have newer writes, but can't be read (${cause})`;
  return new ArchiveError("ARCHIVE_REQUIRED", `${message}. ${SKIP}`, { cause: error });
}

/** Finds the newest data of one shard, or of an unsharded store. */
export class NewestData implements SalvageSource {
  readonly #clusterId: string;
  readonly #member: StoppedMember | null;
  readonly #archive: RecoveryArchive;
  /** The state of the member that survived a quorum loss, before archived entries are added. */
  #own: { readonly found: SalvagedState; readonly end: LogEnd } | null = null;
  #timeline: string | null = null;
  #damage = "";
  /** Whether to replay backed-up log entries onto the member's data. False once they diverge. */
  #mayExtend = true;

  /**
   * Prepares a shard's recovery.
   * @param survivor a stopped member, or else the cluster ID
   */
  constructor(survivor: StoppedMember | string, archive: RecoveryArchive) {
    this.#clusterId = typeof survivor === "string" ? survivor : survivor.identity.clusterId;
    this.#member = typeof survivor === "string" ? null : survivor;
    this.#archive = archive;
  }

  /**
   * Salvages the shard.
   * @throws ArchiveError ARCHIVE_REQUIRED, and as `StoppedMember.salvage`
   */
  async salvage<T>(target: string, use: Use<T>): Promise<T> {
    const finish = async (engine: Engine) => ({
      result: await use(engine, this.#describe(summaryOf(engine))),
    });
    try {
      let reached: LogEnd = NOTHING;
      const outcome =
        (await this.#fromMember(target, (engine) => {
          reached = summaryOf(engine);
          return this.#decide(reached)?.type === "branch" ? null : finish(engine);
        })) ??
        (await this.#fromFullBackup(target, reached, finish)) ??
        (await this.#fromMember(target, finish));
      if (outcome !== null) return outcome.result;
    } catch (error) {
      throw unreadable(error);
    }
    const why = this.#damage || "it has no complete full backup of that cluster";
    const message = `cluster ${this.#clusterId} has no survivor, and the archive can't restore it`;
    throw new StorageError("NO_DATA", `${message}: ${why}`);
  }

  #decide({ appliedTerm: lastTerm, appliedIndex: lastIndex, revision }: LogEnd) {
    if (typeof this.#archive === "string") return null;
    const shard = { clusterId: this.#clusterId, timeline: this.#timeline };
    const position = { ...shard, lastTerm, lastIndex, revision, nowMs: Date.now() };
    return decide(this.#archive.history, { type: "recovery", ...position });
  }

  /** Compares two logs. A rolled-back member's log may have a later term, but an older revision. */
  #isAfter(one: LogEnd, other: LogEnd): boolean {
    if (one.revision > other.revision) return true;
    return (one.appliedTerm - other.appliedTerm || one.appliedIndex - other.appliedIndex) > 0;
  }

  /** The list of this shard's backup objects, or null if the archive has none for it. */
  get #catalog(): Catalog | null {
    const catalog = this.#decide(NOTHING)?.catalog;
    return catalog && catalog.logDirectories.length + catalog.manifests.length > 0 ? catalog : null;
  }

  /**
   * Builds the recovered state from a stopped member's disk.
   * @returns null without a member
   */
  async #fromMember<T>(
    target: string,
    use: (engine: Engine) => Promise<T> | null,
  ): Promise<T | null> {
    if (this.#member === null) return null;
    rmSync(target, { recursive: true, force: true });
    const mayExtend = this.#mayExtend;
    const result = await this.#member.salvage(target, async (engine, found) => {
      const end = summaryOf(engine);
      // Ignore the member's stored backup history ID if it was inherited from an earlier cluster.
      const { archive } = end.settings;
      this.#timeline = archive?.clusterId === this.#clusterId ? archive.timeline.id : null;
      this.#own = { found, end };
      this.#requireArchive(found.name);
      if (mayExtend) await this.#extend(engine);
      return mayExtend === this.#mayExtend ? await use(engine) : null;
    });
    return mayExtend === this.#mayExtend ? result : await this.#fromMember(target, use);
  }

  #requireArchive(name: string): void {
    if (this.#timeline === null || this.#archive === "skipped" || this.#catalog !== null) return;
    const problem =
      this.#archive === "unknown"
        ? "has an archive, which may have newer writes: name it with --archive URL"
        : "has an archive, but the given one has nothing of that cluster: check its URL";
    throw new ArchiveError("ARCHIVE_REQUIRED", `the cluster of ${name} ${problem}. ${SKIP}`);
  }

  async #extend(engine: Engine): Promise<void> {
    const [archive, catalog] = [this.#archive, this.#catalog];
    if (typeof archive === "string" || catalog === null) return;
    await extendState(engine, archive, catalog).catch((error: unknown) => {
      this.#noteDamage(error);
      this.#mayExtend = !this.#damage.startsWith("ARCHIVE_DIVERGED");
    });
  }

  /** Restores the newest full backup and its log. Null if that is no newer than `reached`. */
  async #fromFullBackup<T>(
    target: string,
    reached: LogEnd,
    use: (engine: Engine) => Promise<T>,
  ): Promise<T | null> {
    const [archive, catalog] = [this.#archive, this.#catalog];
    if (typeof archive === "string" || catalog === null) return null;
    for (const { fulls } of chainsOf(catalog).toReversed()) {
      const state = new ArchivedState({
        archive,
        createEngine: () => recreateEngine(target),
        onDamage: (error) => this.#noteDamage(error),
      });
      try {
        // Replay the archived log as far as possible, and stop at the first damaged file.
        await state
          .advance({ ...catalog, fulls }, { type: "latest" })
          .catch((error: unknown) => this.#noteDamage(error));
        if (!state.isBuilt) continue;
        const { engine, machine } = state.built;
        return this.#isAfter(machine.summary, reached) ? await use(engine) : null;
      } finally {
        await state.close();
      }
    }
    return null;
  }

  #noteDamage(error: unknown): void {
    if (!(error instanceof ArchiveError && DAMAGE.includes(error.code))) throw error;
    this.#damage = `${error.code}: ${error.message}`.slice(0, DAMAGE_CHARACTERS_MAX);
  }

  #describe(reached: LogEnd): Salvaged {
    const { found, end = NOTHING } = this.#own ?? {};
    const source = this.#isAfter(reached, end) ? "archive" : "member";
    const { catalog = null, firstRevision = 0 } = this.#decide(reached) ?? {};
    const tail = catalog?.ranges.at(-1);
    const last = tail && {
      appliedTerm: tail.term,
      appliedIndex: tail.last,
      revision: tail.revision,
    };
    const isCut = last !== undefined && this.#isAfter(last, reached);
    const cause = this.#damage || "objects are missing or damaged";
    const loss = isCut
      ? `. The archive goes on to ${describeEnd(last)}, but that can't be restored: ${cause}`
      : "";
    const reason = `${this.#explain(reached, isCut)}${loss}`;
    // Recover as read-only if the unrecoverable end of the log had made the store read-only.
    const isReadOnly = isCut && (tail?.demotedAt ?? 0) > 0;
    return { ...found, source, reason, firstRevision, isReadOnly };
  }

  #explain(reached: LogEnd, isCut: boolean): string {
    if (this.#own === null)
      return `no member has data, and the archive has ${describeEnd(reached)}`;
    const { found, end } = this.#own;
    const member = `${found.name} (${describeEnd(end)})`;
    if (this.#isAfter(reached, end))
      return `the archive (${describeEnd(reached)}) is ahead of ${member}`;
    if (this.#archive === "skipped") return `${member} wasn't compared with an archive`;
    if (this.#archive === "unknown") return `${member} knows of no archive`;
    if (this.#catalog === null) return `the archive has nothing of the cluster of ${member}`;
    if (this.#member?.isRolledBack === true) {
      const rest = "any that were archived stay in the former timeline";
      return `${member} isn't behind the archive, but has lost writes in a rollback: ${rest}`;
    }
    return isCut
      ? `${member} has the newest data that can be restored`
      : `${member} has every write that the archive has`;
  }
}
