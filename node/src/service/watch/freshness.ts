/**
 * Detects that this node has lost contact with its cluster. An open connection proves nothing:
 * the node may be cut off, or too slow to apply the log. The measure is the age of its data, which
 * the periodic read barriers of the health check keep low (`DataAge` in replica/).
 */
import type { Config } from "../../config/index.ts";
import type { Runtime } from "../../replica/index.ts";
import type { AdminPort } from "../admin/port.ts";
import { ApiError } from "../api-error.ts";

/**
 * A follower takes up to two election timeouts to notice that its leader is gone. etcd then waits
 * three more before it ends streams (v3rpc/interceptor.go), so an ordinary election ends none.
 */
const ELECTION_TIMEOUTS = 5;
/**
 * How stale a node's data may get before its streams end, while it has a leader and is applying
 * entries. A large range delete takes seconds on every node, so reconnecting wouldn't help.
 */
const APPLYING_AGE_MS_MAX = 30_000;

export class Freshness {
  readonly #runtime: Runtime;
  readonly #node: AdminPort;
  readonly #ageMsMax: number;
  readonly #checkMs: number;

  constructor(
    node: AdminPort,
    { raft, replica }: Pick<Config, "raft" | "replica">,
    runtime: Runtime,
  ) {
    this.#runtime = runtime;
    this.#node = node;
    this.#ageMsMax = replica.healthCheckMs + ELECTION_TIMEOUTS * raft.electionTimeoutMs;
    this.#checkMs = raft.electionTimeoutMs / 4;
  }

  /** Whether this node is a member that knows no leader. */
  get isLeaderless(): boolean {
    return this.#node.replica()?.status().raft.leader === null;
  }

  /** Whether the age of this node's data is known. False until it first catches up after start. */
  get isKnown(): boolean {
    return (this.#node.replica()?.stalenessMs() ?? null) !== null;
  }

  /** Returns STALENESS_EXCEEDED if this node is too stale to serve streams, or else null. */
  problem(): ApiError | null {
    const ageMs = this.#node.replica()?.stalenessMs() ?? 0;
    if (ageMs <= this.#ageMsMax) return null;
    if (ageMs <= APPLYING_AGE_MS_MAX && this.#isApplying) return null;
    const why = `this node hasn't caught up with its cluster for ${Math.round(ageMs)} ms`;
    return new ApiError("STALENESS_EXCEEDED", `${why}. Reconnect to another node`);
  }

  get #isApplying(): boolean {
    const status = this.#node.replica()?.status();
    if (status === undefined || status.raft.leader === null) return false;
    // A node whose log hangs isn't busy applying, and the other nodes are probably up to date.
    if (status.logStalledMs > this.#ageMsMax) return false;
    return status.state.appliedIndex < status.raft.commitIndex;
  }

  /** Calls `onStale` at each check that finds this node stale. Returns a function to stop. */
  monitor(onStale: (problem: ApiError) => void): () => void {
    return this.#runtime.every(this.#checkMs, () => {
      const problem = this.problem();
      if (problem !== null) onStale(problem);
    });
  }
}
