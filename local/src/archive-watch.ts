/**
 * Monitors a running cluster's backups. It reports when they start to work or to fail, saves the ID
 * of their history (timeline) for offline commands, and archives the last writes at shutdown.
 */
import { type BackupStatus, KVClientError, type KVStoreClient } from "@kvcluster/client";
import { archivingProblemOf, isArchiving, isFlushed, revisionOf } from "@kvcluster/client/health";
import { messageOf } from "./launch-error.ts";
import type { RecoveryParts } from "./recovery.ts";
import { poll } from "./waiting.ts";

/** Time limit for the final flush: two default upload intervals, plus time for idle shards. */
const FLUSH_MS_MAX = 12_000;
/** Grace period after the start, while shard 0 still reports the other shards as missing. */
const STARTING_MS = 15_000;
const STATUS = { timeoutMs: 3_000 } as const;
const POLL_MS = { running: 2_000, stopping: 100 } as const;

interface WatchOptions extends Pick<RecoveryParts, "directory" | "print" | "signal"> {
  /** The client that polls the backup status. It's closed when the monitoring ends. */
  readonly client: Pick<KVStoreClient, "close"> & {
    readonly admin: Pick<KVStoreClient["admin"], "backupStatus" | "flushBackup">;
  };
}

export class ArchiveWatch {
  readonly #options: WatchOptions;
  #watching: Promise<unknown> = Promise.resolve();
  /** The last backup status that was printed, without the server's varying error message. */
  #shown = "";
  #startedAtMs = 0;

  constructor(options: WatchOptions) {
    this.#options = options;
  }

  /** Starts monitoring until the signal fires. Resolves after the first report. */
  async start(): Promise<void> {
    const { signal } = this.#options;
    this.#startedAtMs = performance.now();
    await this.#report();
    const forever = { everyMs: POLL_MS.running, withinMs: Number.POSITIVE_INFINITY, signal };
    this.#watching = poll(() => this.#report(), forever);
  }

  /** Backs up the last writes. Call it after monitoring is aborted and before the nodes stop. */
  async finish(): Promise<void> {
    const { client, print } = this.#options;
    const flushed = this.#watching.then(() => this.#flush());
    print(await flushed.catch((error: unknown) => incomplete(messageOf(error))));
    await client.close();
  }

  #record(status: BackupStatus): BackupStatus {
    const { directory } = this.#options;
    const { timeline } = status;
    if (timeline !== directory.record.timeline) directory.update({ timeline });
    return status;
  }

  async #report(): Promise<null> {
    const { client, directory, print } = this.#options;
    const status = await client.admin.backupStatus(STATUS).catch((error: unknown) => {
      // Ignore a failed backup status request. The live display already shows a missing leader.
      if (error instanceof KVClientError) return null;
      throw error;
    });
    const found = status && archivingProblemOf(this.#record(status));
    const isStarting = performance.now() - this.#startedAtMs < STARTING_MS;
    const problem = isStarting && found?.code === "SHARD_UNAVAILABLE" ? null : found;
    const works = status?.shards.every(isArchiving) === true;
    const isListed = status?.shards.every((shard) => shard.isListed) === true;
    const unproved = isListed ? "waits for a full backup" : this.#shown || "is starting";
    const state = problem ? `fails with ${problem.code}` : works ? "works" : unproved;
    const detail = problem ? `: ${problem.message}` : "";
    if (state !== this.#shown)
      print(`Archiving to ${directory.record.archive?.url} ${state}${detail}`);
    this.#shown = state;
    return null;
  }

  /**
   * Flushes the backups and waits until the archive has every write. A node's own flush at shutdown
   * doesn't finish a first full backup, advance idle shards, or check for lost objects.
   */
  async #flush(): Promise<string> {
    const { admin } = this.#options.client;
    const revision = revisionOf(await admin.flushBackup(STATUS));
    const check = async (): Promise<string | null> => {
      const status = this.#record(await admin.backupStatus(STATUS));
      if (isFlushed(status, revision))
        return `The archive has all writes, up to revision ${revision}`;
      const problem = archivingProblemOf(status);
      return problem && incomplete(`${problem.code}: ${problem.message}`);
    };
    const { signal } = new AbortController();
    const outcome = await poll(check, {
      everyMs: POLL_MS.stopping,
      withinMs: FLUSH_MS_MAX,
      signal,
    });
    return outcome.type === "found"
      ? outcome.value
      : incomplete("the upload or its check hasn't finished");
  }
}

function incomplete(why: string): string {
  return `The archive may lack the last writes until the next start: ${why}`;
}
