/**
 * Keeps this node's copy of the users and roles current, so that authentication needs no leader.
 * Shard 0 stores them, and its nodes follow their replica. Nodes of other shards poll shard 0.
 * A node that has made a change also makes all others load it, before it responds.
 */
import { USERS_SEALING_NAME } from "../../kv/index.ts";
import { type NodeService, tolerate } from "../../replica/index.ts";
import { usersTag } from "../../shards/index.ts";
import { type MemberQueries, noParameters, type Query } from "../admin/member-queries.ts";
import { requireServing } from "../admin/port.ts";
import type { Authorizer } from "../authorization.ts";
import type { ShardAccess } from "../gate.ts";
import type { ClientsOptions } from "../limits/clients.ts";
import { lazyValue, type Sealer } from "../sealer.ts";
import { type Directory, decodeDirectory, EMPTY_DIRECTORY } from "./directory.ts";

/** How often a node checks for changes that it has missed, and how often while it has no copy. */
const POLL_MS = { loaded: 1000, unloaded: 100 } as const;
/** How long a node waits for another one to load or send the users. */
const TIMEOUT_MS = 2000;

const NOTHING = new Uint8Array(0);

/** The users and roles at one version of the replicated state. */
export interface UsersCopy {
  readonly version: number;
  readonly tag: Uint8Array;
  readonly directory: Directory;
}

interface UserSyncOptions {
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
  #isUnreadable = false;
  #isStopped = false;
  #timer: NodeJS.Timeout | undefined;

  /** Create it before the watches, so that a revocation takes effect before later events. */
  constructor(queries: MemberQueries, options: UserSyncOptions) {
    this.#options = options;
    this.#reload = queries.define<null, null>({
      name: "reloadUsers",
      request: noParameters,
      response: noParameters,
      respond: () => this.current(TIMEOUT_MS).then(() => null),
    });
    options.shards?.serveUsers?.((deadlineMs) => this.#reloadShard(deadlineMs));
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

  start(): void {
    void this.#poll();
  }

  stop(): void {
    this.#isStopped = true;
    clearTimeout(this.#timer);
  }

  /** Returns the users and roles after all acknowledged changes. @throws ApiError, ReplicaError */
  async current(deadlineMs: number): Promise<UsersCopy> {
    const { node } = this.#options;
    const replica = requireServing(node, node.replica());
    const remote = this.#remote();
    if (remote === null) {
      await replica.readBarrier(deadlineMs);
      return this.#readLocal(replica);
    }
    const known = this.#copy;
    const deadline = remote.deadline(deadlineMs);
    const { version, sealed } = await remote.home.call("users", known?.tag ?? NOTHING, deadline);
    const copy = this.#open(version, sealed, known);
    // A response can be older than a concurrent one. Otherwise, a lower version is from a recovery.
    if (this.#copy === known || version > (this.#copy?.version ?? 0)) this.#adopt(copy);
    return copy;
  }

  /** Makes all nodes load a change. It gives up on those that don't respond in time. */
  async announce(deadlineMs: number): Promise<void> {
    const timeoutMs = Math.min(deadlineMs, TIMEOUT_MS);
    const topology = this.#options.shards?.current()?.topology;
    const others = topology?.shards
      .filter((shard) => shard !== topology.own)
      .map((shard) => shard.call("reloadUsers", null, topology.deadline(timeoutMs)));
    await Promise.allSettled([this.#reloadShard(timeoutMs), ...(others ?? [])]);
  }

  async #reloadShard(timeoutMs: number): Promise<null> {
    const { node } = this.#options;
    const members = node.replica()?.status().raft.configuration.members ?? [];
    const others = members.filter(({ name }) => name !== node.name);
    // Ignore a member that fails: it gets the change from its log or its next poll.
    await Promise.allSettled([
      this.current(timeoutMs),
      ...others.map(({ id }) => this.#reload(id, null, timeoutMs)),
    ]);
    return null;
  }

  async #poll(): Promise<void> {
    if (this.#remote() === null) this.#follow();
    else await this.current(TIMEOUT_MS).catch(tolerate);
    if (this.#isStopped) return;
    const waitMs = this.#copy === null ? POLL_MS.unloaded : POLL_MS.loaded;
    this.#timer = setTimeout(() => void this.#poll(), waitMs).unref();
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

  /** Decrypts the users. @param sealed null if they're `known` @throws ApiError VALUE_UNREADABLE */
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
    this.#options.authorizer.setUsers(copy?.directory ?? null);
  }
}
