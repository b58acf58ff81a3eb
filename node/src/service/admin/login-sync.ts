/**
 * Copies the renewals of login tokens between nodes, so that a token in use at one node stays valid
 * at every node. Each node regularly polls the other members, and one member of every other shard,
 * for changes, and passes them on. No request waits for this, and it needs no leader.
 */
import type { JsonSchema } from "@kvcluster/protocol";
import Type from "typebox";
import { Deadline, type NodeService, type Runtime } from "../../replica/index.ts";
import type { Renewal, RenewalPage } from "../../shards/index.ts";
import type { ShardAccess } from "../gate.ts";
import type { MemberQueries, Query } from "./member-queries.ts";

/** The port to this node's login token renewals. auth/ implements it. */
export interface LoginRenewals {
  /** How often this node must poll other nodes for their token renewals. */
  readonly intervalMs: number;
  /** Whether there are users, or this node doesn't know yet. */
  hasUsers(): boolean;
  /**
   * Returns a page of renewals.
   * @param cursor from the previous page; empty for the first
   */
  since(cursor: string): RenewalPage;
  merge(renewals: readonly Renewal[]): void;
}

const shortText = Type.String({ maxLength: 64 });

/** JSON schema of {@link RenewalPage}. */
export const renewalPageSchema: JsonSchema<RenewalPage> = Type.Unsafe(
  Type.Object({
    renewals: Type.Array(
      Type.Object({ id: shortText, credentialId: shortText, untilMs: Type.Integer() }),
    ),
    cursor: shortText,
    hasMore: Type.Boolean(),
  }),
);

const TIMEOUT_MS = 2000;
/** The interval at which a node that has just started polls for token renewals. */
const CATCH_UP_INTERVAL_MS = 100;
/** How long a starting node delays readiness to get login token renewals from its peers. */
const CATCH_UP_MS_MAX = 2000;
/** Maximum pages read from one node per round. Even a full table of renewals has fewer. */
const PAGES_MAX = 32;

type Ask = (cursor: string) => Promise<RenewalPage>;

interface Source {
  cursor: string;
  isBusy: boolean;
}

interface LoginSyncOptions {
  readonly runtime: Runtime;
  readonly node: NodeService;
  readonly shards?: ShardAccess | undefined;
  /** This node's login token renewals. If omitted, no renewals are copied. */
  readonly logins?: LoginRenewals | undefined;
}

const noLogins: LoginRenewals = {
  intervalMs: 60_000,
  hasUsers: () => false,
  since: () => ({ renewals: [], cursor: "", hasMore: false }),
  merge: () => undefined,
};

export class LoginSync {
  readonly #options: LoginSyncOptions;
  readonly #logins: LoginRenewals;
  readonly #query: Query<string, RenewalPage>;
  readonly #sources = new Map<string, Source>();
  #stopTimer: (() => void) | undefined;
  #isCatchingUp = false;
  #askedAtMs = Number.NEGATIVE_INFINITY;
  /** When the replica became ready, in monotonic ms. Null until then. */
  #readySinceMs: number | null = null;

  constructor(queries: MemberQueries, options: LoginSyncOptions) {
    this.#options = options;
    this.#logins = options.logins ?? noLogins;
    this.#query = queries.define<string, RenewalPage>({
      name: "logins",
      request: Type.Unsafe(shortText),
      response: renewalPageSchema,
      respond: (_node, cursor) => this.#logins.since(cursor),
    });
    options.shards?.serveLogins?.((cursor) => this.#logins.since(cursor));
  }

  /** Whether this restarted node is still fetching login token renewals from its peers. */
  get isCatchingUp(): boolean {
    return this.#isCatchingUp && this.#logins.hasUsers() && !this.#hasWaitedEnough();
  }

  start(): void {
    this.#isCatchingUp = this.#logins.hasUsers();
    this.#round();
  }

  stop(): void {
    this.#stopTimer?.();
  }

  #round(): void {
    const { intervalMs } = this.#logins;
    this.#isCatchingUp = this.isCatchingUp;
    // Until this node is ready, poll for login token renewals only at the normal, slow rate.
    const isWaiting = this.#isCatchingUp && !this.#isReady();
    if (!isWaiting || this.#options.runtime.monotonicMs() - this.#askedAtMs >= intervalMs)
      this.#askAll();
    const waitMs = this.#isCatchingUp ? CATCH_UP_INTERVAL_MS : intervalMs;
    this.#stopTimer = this.#options.runtime.after(waitMs, () => this.#round(), "background");
  }

  #askAll(): void {
    const others = this.#logins.hasUsers() ? this.#others() : new Map<string, Ask>();
    for (const name of this.#sources.keys()) if (!others.has(name)) this.#sources.delete(name);
    for (const [name, ask] of others) {
      const source = this.#sources.get(name) ?? { cursor: "", isBusy: false };
      this.#sources.set(name, source);
      this.#askedAtMs = this.#options.runtime.monotonicMs();
      if (!source.isBusy) void this.#copy(source, ask);
    }
  }

  #isReady(): boolean {
    return this.#options.node.replica()?.status().ready === true;
  }

  #hasWaitedEnough(): boolean {
    if (!this.#isReady()) return false;
    this.#readySinceMs ??= this.#options.runtime.monotonicMs();
    return (
      this.#others().size === 0 ||
      this.#options.runtime.monotonicMs() - this.#readySinceMs >= CATCH_UP_MS_MAX
    );
  }

  #others(): ReadonlyMap<string, Ask> {
    const others = new Map<string, Ask>();
    const { node, shards, runtime } = this.#options;
    const deadline = () => new Deadline(runtime, TIMEOUT_MS);
    for (const { id, name } of node.replica()?.status().raft.configuration.members ?? []) {
      if (name === node.name) continue;
      others.set(`member ${id}`, (cursor) => this.#query(id, cursor, deadline()));
    }
    const topology = shards?.current()?.topology;
    if (topology === undefined) return others;
    for (const shard of topology.shards) {
      if (shard === topology.own) continue;
      others.set(`shard ${shard.number}`, (cursor) => shard.call("logins", cursor, deadline()));
    }
    return others;
  }

  async #copy(source: Source, ask: Ask): Promise<void> {
    source.isBusy = true;
    for (let pages = 0; pages < PAGES_MAX; pages += 1) {
      // Ignore a failed poll for login token renewals, because the next poll retries it.
      const page = await ask(source.cursor).catch(() => null);
      if (page === null) break;
      this.#logins.merge(page.renewals);
      source.cursor = page.cursor;
      if (page.hasMore) continue;
      this.#isCatchingUp = false;
      break;
    }
    source.isBusy = false;
  }
}
