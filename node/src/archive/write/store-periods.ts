/**
 * On the leader of shard 0, finds the periods that all shards have archived. It asks their leaders.
 * If one doesn't know its periods, it lists the archive instead, as a restore would.
 */
import type { RestorablePeriod } from "@kvcluster/protocol";
import { shardDirectoriesOf } from "../names.ts";
import { advertised } from "../periods.ts";
import { Timelines } from "../read/timelines.ts";
import { combineReports, confirmedIn, REPORTED_MAX } from "./reports.ts";
import type { EnabledOptions, ShardReport } from "./setup.ts";
import { Task } from "./task.ts";
import type { Tenure } from "./tenure.ts";

/** How often the other shards are asked while one of them is unverified. */
const VERIFY_MS = 500;

export class StorePeriods {
  /** Undefined until they are first found, and in an unsharded store. */
  periods: readonly RestorablePeriod[] | undefined;
  readonly #setup: EnabledOptions;
  readonly #tenure: Tenure;
  readonly #task: Task;
  /** The cached listings while a shard is silent, and when to repeat them. */
  #listing: { readonly timelines: Timelines; dueAtMs: number; delayMs: number } | null = null;

  constructor(setup: EnabledOptions, tenure: Tenure) {
    this.#setup = setup;
    this.#tenure = tenure;
    this.#task = new Task(setup, "checking the other shards' backups", setup.options.intervalMs);
  }

  /** @param report returns this leader's own report */
  tick(report: () => ShardReport | null): void {
    const { shard, askOthers, replica, options } = this.#setup;
    if (shard > 0 || askOthers === undefined || !this.#tenure.isVerified) return;
    const directories = shardDirectoriesOf(replica.status().state.settings);
    if (directories.length === 0) {
      this.periods = undefined;
      return;
    }
    const { unverified } = this.#tenure;
    const { limits } = unverified;
    const isWaiting = directories.some((one) => one in limits);
    this.#task.runAfter(isWaiting ? VERIFY_MS : options.intervalMs, async () => {
      const others = await askOthers("timeline");
      if (this.#tenure.isAcquired) await unverified.remove(confirmedIn(others));
      const home = report();
      if (home === null) return;
      const listed = [home, ...others].filter(({ status }) => status.isListed);
      if (listed.length <= directories.length) return await this.#list(home);
      this.#listing = null;
      this.periods = combineReports(home, others).periods;
    });
  }

  async #list({ home }: ShardReport): Promise<void> {
    const { destination, runtime, options } = this.#setup;
    this.#listing ??= { timelines: new Timelines(destination.store, true), dueAtMs: 0, delayMs: 0 };
    const listing = this.#listing;
    if (home === null || runtime.monotonicMs() < listing.dueAtMs) return;
    const store = await listing.timelines.read({ ...home.timeline, name: "", namespace: "" });
    this.periods = advertised(store.periods).slice(-REPORTED_MAX);
    // The periods soon stop growing, because the silent shard uploads nothing.
    listing.delayMs = Math.min(options.checkpointMs, 2 * listing.delayMs + VERIFY_MS);
    listing.dueAtMs = runtime.monotonicMs() + listing.delayMs;
  }
}
