/**
 * Lets a leader upload while another shard hasn't claimed its directory. A copy of the store may
 * write there, and a restore must not mix the two. So the leader first marks the revision up to
 * which both directories agree, and cancels that marker once the other shard is confirmed.
 */
import { type Command, changesData, decodeCommand } from "../../kv/index.ts";
import { type Entry, toLogIndex } from "../../raft/index.ts";
import type { StateSummary } from "../../replica/index.ts";
import { CatalogReader } from "../catalog.ts";
import { type Limits, limitsOf } from "../markers.ts";
import { type Marker, markerPath } from "../names.ts";
import { NO_BYTES } from "../objects.ts";
import type { EnabledOptions } from "./setup.ts";
import type { Uploader } from "./uploader.ts";

type Setup = EnabledOptions & { readonly uploader: Uploader };

function mayTakeRevision(command: Command): boolean {
  if (command.type !== "shard") return command.type === "stamped" || changesData(command);
  const { step } = command;
  return step.type === "reserve" ? step.count > 0 : !["absent", "confirm"].includes(step.type);
}

export class UnverifiedShards {
  readonly #setup: Setup;
  readonly #term: number;
  /** The state when this leader began to archive, which is shortly after its term began. */
  readonly #start: StateSummary;
  readonly #listed: () => readonly Marker[];
  /** This leader's latest marker for each directory, which the last listing may lack. */
  readonly #written = new Map<string, Marker>();

  /** @param listed returns the markers in the leader's own directory */
  constructor(setup: Setup, listed: () => readonly Marker[]) {
    this.#setup = setup;
    const { raft, state } = setup.replica.status();
    this.#term = raft.term;
    this.#start = state;
    this.#listed = listed;
  }

  get limits(): Limits {
    return limitsOf([...this.#listed(), ...this.#written.values()]);
  }

  /**
   * Limits directories to the last revision that no copy can have given out.
   * @throws ArchiveError
   */
  async add(directories: readonly string[]): Promise<void> {
    const { destination, uploader } = this.#setup;
    const added = directories.filter((one) => !(one in limitsOf(this.#listed())));
    if (added.length === 0) return;
    const { ranges, fulls } = await new CatalogReader(destination.store, uploader.directory).read();
    // A copy starts a new term, so a term that has begun in the archive is of one history.
    const own = ranges.at(-1)?.term === this.#term - 1 ? await this.#revisionBeforeTerm() : 0;
    const revision = [...ranges, ...fulls].reduce((most, one) => Math.max(most, one.revision), own);
    for (const directory of added) await this.#mark("unverified", directory, revision);
  }

  /**
   * Lifts the limits of directories, if they have any.
   * @throws ArchiveError
   */
  async remove(directories: readonly string[]): Promise<void> {
    for (const directory of directories)
      if (directory in this.limits) await this.#mark("verified", directory, 0);
  }

  /** Returns the revision at which this term began, or 0 if the log doesn't prove which it was. */
  async #revisionBeforeTerm(): Promise<number> {
    for (let index = this.#start.appliedIndex; ; index = toLogIndex(index - 1)) {
      const [entry] = await new Promise<readonly Entry[]>((resolve) => {
        this.#setup.storage.readEntries(index, index, this.#setup.options.objectBytes, resolve);
      });
      if (entry === undefined) return 0;
      if (entry.type === "noop" || entry.term < this.#term) return this.#start.revision;
      if (entry.type === "command" && mayTakeRevision(decodeCommand(entry.data).command)) return 0;
    }
  }

  async #mark(type: "unverified" | "verified", directory: string, index: number): Promise<void> {
    const { destination, uploader, runtime } = this.#setup;
    const id = `${this.#term}.${directory}`;
    const marker = { type, id, index, timeMs: Math.floor(runtime.wallMs()) };
    // A put that fails may still take effect.
    if (type === "unverified") this.#written.set(directory, marker);
    await destination.store.put(markerPath(uploader.directory, marker), NO_BYTES);
    this.#written.set(directory, marker);
  }
}
