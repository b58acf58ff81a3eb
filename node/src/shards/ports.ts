/** The interfaces that the sharding layer needs from its node, or from the simulation. */
import type { ShardMember } from "../kv/index.ts";
import type {
  ClientIdentity,
  Deadline,
  ExpiredLease,
  PrefixUsage,
  ReplicaPort,
  ReplicaService,
  ReplicaStatus,
  Runtime,
  SealingKeys,
  SnapshotSource,
} from "../replica/index.ts";

/** One end of an ordered, authenticated connection. */
export interface Channel {
  /** Sends a frame without blocking. Does nothing after the channel is closed. */
  send(frame: Uint8Array): void;
  /** Returns the number of bytes passed to `send` that are still buffered in this process. */
  backlogBytes(): number;
  /** Closes the channel. `onClosed` is called later. */
  close(reason: string): void;
}

export interface ChannelHandlers {
  /**
   * Handles a received frame.
   * @throws DecodeError, which closes the channel
   */
  onFrame(frame: Uint8Array): void;
  /** Called when bytes arrive, which may be only a part of a frame. */
  onBytes?(): void;
  onClosed(reason: string): void;
}

export type ChannelAcceptor = (channel: Channel) => ChannelHandlers;

export interface ShardAddress extends ShardMember {
  readonly clusterId: string;
}

export interface ShardNetwork {
  /** Calls `accept` for each connection that another node opens. */
  serve(accept: ChannelAcceptor): void;
  /** Connects to a shard's member and calls `accept`. Resolves with null, or why it failed. */
  connect(target: ShardAddress, accept: ChannelAcceptor): Promise<string | null>;
}

/** The usage of a prefix that has a quota. */
export interface QuotaUsage extends PrefixUsage {
  readonly prefix: string;
}

/** Executes an administrator's request that a node of any shard has authorized and forwarded. */
export type AdminHandler = (request: Uint8Array, deadline: Deadline) => Promise<Uint8Array>;

/** The renewal of a login token that was used, which extends it beyond its stated expiry. */
export interface Renewal {
  /** The token's `jti`. */
  readonly id: string;
  /** Identifies the password with which the user logged in. */
  readonly credentialId: string;
  /** The expiry time of the renewed login token, in milliseconds since 1970. */
  readonly untilMs: number;
}

/** The login token renewals that a node has learned of since a cursor. */
export interface RenewalPage {
  readonly renewals: readonly Renewal[];
  /** The position from which the next request to this node continues listing token renewals. */
  readonly cursor: string;
  readonly hasMore: boolean;
}

/** What ordering a shard's writes needs from its node. */
export interface ReplicaOptions
  extends Pick<ShardsOptions, "shard" | "clusterId" | "runtime" | "log" | "onLeaseExpired"> {
  driver(): Pick<ReplicaService, "reader" | "propose" | "readBarrier" | "stopRolledBack"> & {
    position(): {
      readonly raft: Pick<ReplicaStatus["raft"], "role" | "term">;
      readonly state: ReplicaStatus["state"];
    };
  };
  port(writer: ClientIdentity | null): Pick<ReplicaPort, "propose" | "readBarrier">;
}

export interface ShardsOptions {
  /** The number of this node's shard. */
  readonly shard: number;
  readonly clusterId: string;
  /** The Raft election timeout. All sharding timeouts derive from it. */
  readonly electionTimeoutMs: number;
  /** How long a shard's load must stay above the mean before the balancer acts. */
  readonly imbalanceMs: number;
  /** Highest feature version that this node lets the store switch to. 0 means no limit. */
  readonly featureVersionMax?: number;
  /** This node's zone. */
  readonly zone?: string;
  readonly runtime: Runtime;
  readonly network: ShardNetwork;
  readonly keys: SealingKeys;
  readonly log: Record<"info" | "warn", (fields: object, message: string) => void>;
  driver(): ReplicaService;
  /**
   * Returns the port of the local replica.
   * @param writer the client whose disk allowance the proposals count against
   * @throws an error with a code if this node isn't serving requests
   */
  port(writer: ClientIdentity | null): ReplicaPort;
  /** Handles forwarded administrator requests. If omitted, they're rejected. */
  readonly admin?: AdminHandler | undefined;
  /** Runs a continuous backup action, such as a flush, that another node has requested. */
  readonly backup?: (action: string, deadline: Deadline) => Promise<string>;
  /** Returns a page of this node's login token renewals, for a node of another shard. */
  readonly logins?: ((cursor: string) => RenewalPage) | undefined;
  /** Makes the members of this shard load the users and roles, which have changed. */
  readonly reloadUsers?: ((deadline: Deadline) => Promise<null>) | undefined;
  /** Called on the leader when this shard has deleted its keys of an expired lease. */
  readonly onLeaseExpired?: (expired: ExpiredLease) => void;
  /** Returns each quota's usage on this node, including keys that its shard doesn't own. */
  usage(): readonly QuotaUsage[];
  /** Opens a backup of the local replica. */
  openSnapshot(): Promise<SnapshotSource>;
  /** Returns the free disk space that a move may fill. */
  freeBytes(): number;
}

/** The first time limit for blocking writes in a range move, at least half an election timeout. */
const FREEZE_MS_MAX = 500;

/** Returns how long a move of keys between shards, or a backup, may block writes, in ms. */
export function freezeMsOf({ electionTimeoutMs }: ShardsOptions): number {
  return Math.max(FREEZE_MS_MAX, electionTimeoutMs / 2);
}
