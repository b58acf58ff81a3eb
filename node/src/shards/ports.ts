/** What the sharding layer needs from its node. The simulation provides the same. */
import type { ShardMember } from "../kv/index.ts";
import type {
  ClientIdentity,
  PrefixUsage,
  ReplicaPort,
  ReplicaService,
  Runtime,
  SealingKeys,
  SnapshotSource,
} from "../replica/index.ts";

/** One end of an ordered, authenticated connection. */
export interface Channel {
  /** Never blocks. After the close, it does nothing. */
  send(frame: Uint8Array): void;
  /** Bytes that were sent, and are still in this process. */
  backlogBytes(): number;
  /** `onClosed` follows later. */
  close(reason: string): void;
}

export interface ChannelHandlers {
  /** @throws DecodeError, which closes the channel */
  onFrame(frame: Uint8Array): void;
  onClosed(reason: string): void;
}

export type ChannelAcceptor = (channel: Channel) => ChannelHandlers;

export interface ShardAddress extends ShardMember {
  readonly clusterId: string;
}

export interface ShardNetwork {
  /** Calls `accept` for each connection that another node opens. */
  serve(accept: ChannelAcceptor): void;
  /** Resolves with null after calling `accept`, or with the reason why it couldn't connect. */
  connect(target: ShardAddress, accept: ChannelAcceptor): Promise<string | null>;
}

/** The usage of a prefix that has a quota. */
export interface QuotaUsage extends PrefixUsage {
  readonly prefix: string;
}

/** Executes an administrator's request that a node of any shard has authorized and forwarded. */
export type AdminHandler = (request: Uint8Array, deadlineMs: number) => Promise<Uint8Array>;

/** A login token that has been used, and is therefore valid for longer than it says. */
export interface Renewal {
  /** The token's `jti`. */
  readonly id: string;
  /** Identifies the password of its login. */
  readonly credentialId: string;
  /** Milliseconds since 1970. */
  readonly untilMs: number;
}

/** The renewals that a node has learned of since a cursor. */
export interface RenewalPage {
  readonly renewals: readonly Renewal[];
  /** For the next request to the same node. */
  readonly cursor: string;
  readonly hasMore: boolean;
}

export interface ShardsSetup {
  /** The number of this node's shard. */
  readonly shard: number;
  readonly clusterId: string;
  /** All timeouts derive from it. */
  readonly electionTimeoutMs: number;
  /** How long a shard must stay above the mean before the balancer acts. */
  readonly imbalanceMs: number;
  readonly runtime: Runtime;
  readonly network: ShardNetwork;
  readonly keys: SealingKeys;
  readonly log: Record<"info" | "warn", (fields: object, message: string) => void>;
  driver(): ReplicaService;
  /**
   * The local replica.
   * @param writer the client whose disk allowance its proposals count against
   * @throws an error with a code if this node doesn't serve
   */
  port(writer: ClientIdentity | null): ReplicaPort;
  /** Left out: such requests are rejected. */
  readonly admin?: AdminHandler | undefined;
  /** Serves the call `backup`. */
  readonly backup?: (action: string, deadlineMs: number) => Promise<string>;
  /** Serves the call `logins`. */
  readonly logins?: ((cursor: string) => RenewalPage) | undefined;
  /** Of all records on this node, also those that its shard doesn't own. */
  usage(): readonly QuotaUsage[];
  /** Opens a backup of the local replica. */
  openSnapshot(): Promise<SnapshotSource>;
  /** Disk space that a move may fill. */
  freeBytes(): number;
}
