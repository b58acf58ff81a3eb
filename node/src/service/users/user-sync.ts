/**
 * Keeps this node's copy of the users and roles current, so that authentication needs no leader.
 * Shard 0 stores them, and its nodes follow their replica. Nodes of other shards poll shard 0.
 * A node that has made a change also makes all others load it, before it responds.
 *
 * A copy is valid for `COPY_VALID_MS` from when shard 0 confirmed it, like a lease. A change that
 * can't reach a node waits for that long. So a valid copy has every acknowledged change.
 */
import { USERS_SEALING_NAME } from "../../kv/index.ts";
import type { Runtime } from "../../replica/index.ts";
import { Deadline, type NodeService, ReplicaError, tolerate } from "../../replica/index.ts";
import { usersTag } from "../../shards/index.ts";
import { type MemberQueries, noParameters, type Query } from "../admin/member-queries.ts";
import { requireServing } from "../admin/port.ts";
import type { ClientsOptions } from "../admission/clients.ts";
import { ApiError } from "../api-error.ts";
import type { Authorizer } from "../authorization.ts";
import type { ShardAccess } from "../gate.ts";
import { lazyValue, type Sealer } from "../sealer.ts";
import { type Directory, decodeDirectory, EMPTY_DIRECTORY } from "./directory.ts";

/** How often a node checks for changes that it has missed, and how often while it has no copy. */
const POLL_MS = { loaded: 1000, unloaded: 100 } as const;
/** How long a node waits for another one to load or send the users. */
const TIMEOUT_MS = 2000;
/** How long a copy stays valid. Polls and health checks confirm it at least twice as often. */
export const COPY_VALID_MS = 2000;
/** A change waits longer than a copy is valid, because the nodes' clocks run at different rates. */
const EXPIRY_MS = 1.1 * COPY_VALID_MS;

const NOTHING = new Uint8Array(0);

/** The users and roles at one version of the replicated state. */
export interface UsersCopy {
  readonly version: number;
  readonly tag: Uint8Array;
  readonly directory: Directory;
}

interface UserSyncOptions {
  readonly runtime: Runtime;
  readonly node: NodeService;
  readonly authorizer: Pick<Authorizer, "setUsers">;
  readonly sealer: Sealer;
  readonly log: ClientsOptions["log"];
  readonly shards?: ShardAccess | undefined;
}

export class UserSync {
  readonly #options: UserSyncOptions;
  readonly #reload: Query<null, null>;
  #copy: UsersCopy | null = null;
  /** When this node sent the last request that shard 0 has responded to. Unused on shard 0. */
  #confirmedAtMs = Number.NEGATIVE_INFINITY;
  #hasBeenValid = false;
  #isUnreadable = false;
  /** The time until the next poll. It's infinite during one. */
  #pollInMs = 0;
  #stopTimer: (() => void) | undefined;

  /** Create it before the watches, so that a revocation takes effect before later events. */
  constructor(queries: MemberQueries, options: UserSyncOptions) {
    this.#options = options;
    this.#reload = queries.define<null, null>({
      name: "reloadUsers",
      request: noParameters,
      response: noParameters,
      respond: () => this.current(new Deadline(options.runtime, TIMEOUT_MS)).then(() => null),
    });
    options.shards?.serveUsers?.((deadline) => this.#reloadShard(deadline));
    options.node.applied.add(() => this.#follow());
    this.#follow();
  }

  /** The revision of the users and roles that this node knows. */
  get revision(): number {
    return (this.#copy?.directory ?? EMPTY_DIRECTORY).revision;
  }

  /** Whether this node has yet to get the users from a shard 0 that is up. */
  get isLoading(): boolean {
    return this.#copy === null && this.#remote()?.shards[0]?.isDown === false;
  }

  /** Whether this node's copy is known to have every acknowledged change. */
  get isValid(): boolean {
    if (this.#remote() !== null)
      return this.#options.runtime.monotonicMs() - this.#confirmedAtMs < COPY_VALID_MS;
    const replica = this.#options.node.replica();
    if (replica === null || (replica.stalenessMs() ?? COPY_VALID_MS) >= COPY_VALID_MS) return false;
    return (replica.position().state.settings.usersVersion ?? 0) === this.#copy?.version;
  }

  /** Whether this node's copy has every change that was acknowledged before the node started. */
  get hasBeenValid(): boolean {
    this.#hasBeenValid ||= this.isValid;
    return this.#hasBeenValid;
  }

  /** Whether the stored users can't be decrypted or decoded. */
  get isUnreadable(): boolean {
    return this.#isUnreadable;
  }

  /** Whether other nodes reach shard 0 and this one doesn't, so that it may miss changes. */
  get isCutOff(): boolean {
    const topology = this.#options.shards?.current()?.topology;
    return topology?.isCutOff === true;
  }

  start(): void {
    void this.#poll();
    this.#stopTimer = this.#options.runtime.every(POLL_MS.unloaded, () => {
      this.#pollInMs -= POLL_MS.unloaded;
      if (this.#pollInMs <= 0) void this.#poll();
    });
  }

  stop(): void {
    this.#stopTimer?.();
  }

  /**
   * Returns the users and roles after all acknowledged changes.
   * @throws ApiError, ReplicaError
   */
  async current(deadline: Deadline): Promise<UsersCopy> {
    const { node } = this.#options;
    const replica = requireServing(node, node.replica());
    const remote = this.#remote();
    if (remote === null) {
      await replica.readBarrier(deadline);
      return this.#readLocal(replica);
    }
    const [known, askedAtMs] = [this.#copy, this.#options.runtime.monotonicMs()];
    const { version, sealed } = await remote.home.call("users", known?.tag ?? NOTHING, deadline);
    const copy = this.#open(version, sealed, known);
    // A response can be older than a concurrent one. Otherwise, a lower version is from a recovery.
    if (this.#copy === known || version > (this.#copy?.version ?? 0)) this.#adopt(copy);
    this.#confirmedAtMs = Math.max(this.#confirmedAtMs, askedAtMs);
    return copy;
  }

  /** Like `current`, but without a leader it throws NO_LEADER, as the write itself would. */
  beforeWrite(deadline: Deadline): Promise<UsersCopy> {
    return this.current(deadline).catch((error: unknown) => {
      const isLate = error instanceof ReplicaError && error.code === "DEADLINE_EXCEEDED";
      if (!isLate || this.#options.node.replica()?.status().raft.leader !== null) throw error;
      throw new ReplicaError("NO_LEADER", "no leader was known before the deadline");
    });
  }

  /**
   * Waits until each node has loaded a committed change, or its copy has expired.
   * @throws ApiError OUTCOME_UNKNOWN if that takes longer than the deadline
   */
  async announce(deadline: Deadline): Promise<void> {
    const expiry = deadline.detached(EXPIRY_MS);
    const patience = deadline.within(Math.min(deadline.leftMs / 2, TIMEOUT_MS));
    const topology = this.#options.shards?.current()?.topology;
    const others = topology?.shards
      .filter((shard) => shard !== topology.own)
      .map((shard) => shard.call("reloadUsers", null, patience));
    if (await allSucceed([this.#reloadShard(patience), ...(others ?? [])])) return;
    if (deadline.endsAtMs >= expiry.endsAtMs) await deadline.sleep(expiry.leftMs);
    if (deadline.endsAtMs < expiry.endsAtMs || deadline.isCanceled) {
      const why = "the change is stored, but a node that doesn't respond may not enforce it yet";
      const remedy = `repeat it with a timeout of more than ${Math.ceil(EXPIRY_MS / 1000)} s`;
      throw new ApiError("OUTCOME_UNKNOWN", `${why}: ${remedy}`, { outcome: "unknown" });
    }
  }

  /**
   * Makes all members of this node's shard load the users.
   * @throws if one of them doesn't
   */
  async #reloadShard(deadline: Deadline): Promise<null> {
    const { node } = this.#options;
    const replica = requireServing(node, node.replica());
    // Pass a read barrier first, or the list may lack a new member.
    await replica.readBarrier(deadline);
    const { members } = replica.status().raft.configuration;
    const reloads = members
      .filter(({ name }) => name !== node.name)
      .map(({ id }) => this.#reload(id, null, deadline));
    if (await allSucceed([this.current(deadline), ...reloads])) return null;
    throw new ReplicaError("DEADLINE_EXCEEDED", "a member hasn't loaded the users");
  }

  async #poll(): Promise<void> {
    const { runtime } = this.#options;
    this.#pollInMs = Number.POSITIVE_INFINITY;
    if (this.#remote() === null) this.#follow();
    else await this.current(new Deadline(runtime, TIMEOUT_MS)).catch(tolerate);
    this.#hasBeenValid ||= this.isValid;
    this.#pollInMs = this.#copy === null ? POLL_MS.unloaded : POLL_MS.loaded;
  }

  /** Returns the store's topology if this node belongs to a shard other than shard 0. */
  #remote() {
    const topology = this.#options.shards?.current()?.topology;
    return topology !== undefined && topology.own.number > 0 ? topology : null;
  }

  #follow(): void {
    const replica = this.#options.node.replica();
    if (replica === null || this.#remote() !== null) return;
    try {
      this.#readLocal(replica);
    } catch (error) {
      // Storage has reported the damage, or `#open` has. The next poll tries again.
      tolerate(error);
    }
  }

  #readLocal(replica: NonNullable<ReturnType<NodeService["replica"]>>): UsersCopy {
    // Read the version first. If the row is newer, a change that is based on it gets a conflict.
    const { usersVersion: version = 0 } = replica.position().state.settings;
    if (version === this.#copy?.version) return this.#copy;
    const sealed = version === 0 ? undefined : replica.reader.users();
    const copy = this.#open(version, sealed ?? NOTHING, null);
    this.#adopt(copy);
    return copy;
  }

  /**
   * Decrypts the users.
   * @param sealed null if they're `known`
   * @throws ApiError VALUE_UNREADABLE
   */
  #open(version: number, sealed: Uint8Array | null, known: UsersCopy | null): UsersCopy {
    if (sealed === null && known !== null) return { ...known, version };
    if (!sealed?.length) return { version, tag: NOTHING, directory: EMPTY_DIRECTORY };
    try {
      const plain = lazyValue(this.#options.sealer, USERS_SEALING_NAME, sealed)();
      return { version, tag: usersTag(sealed), directory: decodeDirectory(plain) };
    } catch (error) {
      if (!this.#isUnreadable) this.#options.log.info({ err: error }, "can't read the users");
      this.#isUnreadable = true;
      // Don't keep the old users, as the change may have removed one.
      this.#adopt(null);
      throw error;
    }
  }

  #adopt(copy: UsersCopy | null): void {
    const before = this.#copy;
    this.#copy = copy;
    if (copy !== null) this.#isUnreadable = false;
    if (copy?.directory === before?.directory) return;
    const { authorizer, node } = this.#options;
    const isRecovering = () => this.#remote() === null && !!node.replica()?.status().isRecovering;
    authorizer.setUsers(copy?.directory ?? null, isRecovering);
  }
}

async function allSucceed(calls: readonly Promise<unknown>[]): Promise<boolean> {
  return (await Promise.allSettled(calls)).every(({ status }) => status === "fulfilled");
}
