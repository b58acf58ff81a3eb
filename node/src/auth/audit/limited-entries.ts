/**
 * Limits audit entries that a client can cause for free, such as rejections. Within a budget of
 * bytes, each gets an abbreviated line. Beyond it, they are counted by client, action and outcome,
 * and the counts are written a moment later. No request is left out, however many there are.
 */
import { auditLine } from "@kvcluster/protocol";
import type { Actor, LazyAuditEntry } from "../../service/index.ts";
import { ANONYMOUS, abbreviate, type ClientName, clientNameOf, cut } from "./entry-lines.ts";

interface Rate {
  readonly burstBytes: number;
  readonly bytesPerSecond: number;
}

/** The byte rate of lines for each client, and for all clients without a valid token together. */
export const CLIENT_RATE: Rate = { burstBytes: 64 * 1024, bytesPerSecond: 512 };
export const TOTAL_RATE: Rate = { burstBytes: 128 * 1024, bytesPerSecond: 4096 };
/** Rate limit for audit lines that count requests. Above it, each line covers a longer time. */
const COUNTS_RATE: Rate = { burstBytes: 2 * 2 ** 20, bytesPerSecond: 16 * 1024 };
export const COUNT_TICK_MS = 1000;
export const COUNT_TICKS_MAX = 60;
/** Maximum number of per-client counters of requests. Clients without a token can use half. */
export const NAMED_COUNTS_MAX = 10_000;
/** Maximum number of request counters that are kept separately by action and outcome. */
const COUNTS_MAX = NAMED_COUNTS_MAX + 1000;
/** Number of tracked clients at which all per-client byte budgets are reset, to bound memory. */
const BUDGETS_MAX = 1000;

/** A token bucket that can be overdrawn, because a line's size is known only afterwards. */
class Budget {
  readonly #rate: Rate;
  #bytes: number;
  #atMs = 0;

  constructor(rate: Rate) {
    this.#rate = rate;
    this.#bytes = rate.burstBytes;
  }

  isAvailable(nowMs: number): boolean {
    const { burstBytes, bytesPerSecond } = this.#rate;
    const earned = (Math.max(0, nowMs - this.#atMs) * bytesPerSecond) / 1000;
    this.#bytes = Math.min(burstBytes, this.#bytes + earned);
    this.#atMs = nowMs;
    return this.#bytes > 0;
  }

  spend(bytes: number): void {
    this.#bytes -= bytes;
  }
}

interface Group {
  readonly client: ClientName;
  /** The client's address, or undefined if the requests came from several addresses. */
  address: string | undefined;
  readonly action: string;
  readonly outcome: string;
}

interface Count extends Group {
  readonly sinceMs: number;
  requests: number;
}

export interface LimitedEntriesOptions {
  /** Returns the current time in milliseconds since 1970. */
  nowMs(): number;
  /** Reports whether the log has room. It doesn't while many earlier lines are queued. */
  hasRoom(): boolean;
  write(line: string): void;
}

export class LimitedEntries {
  readonly #options: LimitedEntriesOptions;
  readonly #total = new Budget(TOTAL_RATE);
  readonly #budgets = new Map<ClientName, Budget>();
  readonly #countsBudget = new Budget(COUNTS_RATE);
  readonly #counts = new Map<string, Count>();
  #timer: NodeJS.Timeout | undefined;

  constructor(options: LimitedEntriesOptions) {
    this.#options = options;
  }

  add(actor: Actor, entry: LazyAuditEntry): void {
    const nowMs = this.#options.nowMs();
    const client = clientNameOf(actor);
    const { address } = actor;
    const [action, outcome] = [cut(entry.action), cut(entry.outcome)];
    const group = { client, address, action, outcome };
    const isAvailable = this.#total.isAvailable(nowMs) && this.#options.hasRoom();
    const budget = isAvailable ? this.#budgetOf(client) : null;
    if (budget === null || !budget.isAvailable(nowMs)) {
      this.#count(group, nowMs);
      return;
    }
    const about = typeof entry.about === "function" ? entry.about() : entry.about;
    const bytes = this.#write(group, abbreviate(about));
    budget.spend(bytes);
    this.#total.spend(bytes);
  }

  /** Writes the counts now. Each line stands for one request and `suppressed` more. */
  flush(): void {
    clearTimeout(this.#timer);
    for (const count of this.#counts.values()) {
      const since = new Date(count.sinceMs).toISOString();
      this.#countsBudget.spend(this.#write(count, { since, suppressed: count.requests - 1 }));
    }
    this.#counts.clear();
  }

  #budgetOf(client: ClientName): Budget {
    const known = this.#budgets.get(client);
    if (known !== undefined) return known;
    if (this.#budgets.size >= BUDGETS_MAX) this.#budgets.clear();
    const budget = new Budget(CLIENT_RATE);
    this.#budgets.set(client, budget);
    return budget;
  }

  #count(group: Group, nowMs: number): void {
    const { client, address, action, outcome } = group;
    const isAnonymous = client === ANONYMOUS;
    const key = `${isAnonymous ? (address ?? "*") : client}\n${action}\n${outcome}`;
    const count = this.#counts.get(key);
    if (count !== undefined) {
      count.requests += 1;
      if (count.address !== address) count.address = undefined;
      return;
    }
    const { size } = this.#counts;
    if (address !== undefined && size >= NAMED_COUNTS_MAX / (isAnonymous ? 2 : 1)) {
      this.#count({ client: ANONYMOUS, address: undefined, action, outcome }, nowMs);
    } else if (size >= COUNTS_MAX && action !== "*") {
      this.#count({ ...group, action: "*", outcome: "*" }, nowMs);
    } else {
      if (size === 0) this.#flushLater(1);
      this.#counts.set(key, { ...group, sinceMs: nowMs, requests: 1 });
    }
  }

  #flushLater(ticks: number): void {
    this.#timer = setTimeout(() => {
      const isDue =
        this.#countsBudget.isAvailable(this.#options.nowMs()) || ticks >= COUNT_TICKS_MAX;
      if (isDue && this.#options.hasRoom()) this.flush();
      else this.#flushLater(ticks + 1);
    }, COUNT_TICK_MS).unref();
  }

  /**
   * Writes one audit line.
   * @returns the size of the line
   */
  #write({ client, address, action, outcome }: Group, about: object): number {
    const time = new Date(this.#options.nowMs()).toISOString();
    const fields = { time, ...JSON.parse(client), address, action, ...about, outcome };
    const line = auditLine("request", fields);
    this.#options.write(line);
    return Buffer.byteLength(line);
  }
}
