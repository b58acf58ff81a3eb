/**
 * The connections between routers and shards, on the simulated network. Like TCP, they deliver a
 * prefix of what was sent: a partition delays frames, and each end notices a break on its own.
 */
import type {
  Channel,
  ChannelAcceptor,
  ChannelHandlers,
  ShardNetwork,
} from "../../../node/src/shards/index.ts";
import type { Network } from "../simulator/network.test-kit.ts";
import type { NodeProcess, ProcessWatch } from "../simulator/process.test-kit.ts";

const RETRANSMIT_US = 200_000;
/** The share of lost packets that break their connection. */
const BREAKS_PER_LOSS = 0.05;

class Socket implements Channel {
  peer: Socket | null = null;
  readonly #network: Network;
  readonly #process: NodeProcess<ProcessWatch>;
  /** The frames in flight. Null marks the end of the stream. */
  readonly #inFlight: (Uint8Array | null)[] = [];
  #handlers: ChannelHandlers | null = null;
  #isClosed = false;
  #isStalled = false;

  constructor(network: Network, nodeProcess: NodeProcess<ProcessWatch>) {
    this.#network = network;
    this.#process = nodeProcess;
  }

  open(accept: ChannelAcceptor): void {
    this.#process.onEnd(() => {
      // When the process dies, usually close the link. Otherwise go silent, as in a power cut.
      if (this.#network.random.chance(0.7)) this.close("the process has ended");
      this.#isClosed = true;
    });
    this.#process.run(() => {
      this.#handlers = accept(this);
    });
  }

  send(frame: Uint8Array): void {
    if (this.#isClosed) return;
    const { random, conditions, coverage } = this.#network;
    this.#transmit(new Uint8Array(frame));
    if (!random.chance(conditions.loss * BREAKS_PER_LOSS)) return;
    coverage.count("shard connections broken");
    this.#inFlight.length = random.integer(0, this.#inFlight.length);
    this.close("reset");
  }

  backlogBytes(): number {
    return this.#inFlight.reduce((sum, frame) => sum + (frame?.length ?? 0), 0);
  }

  close(reason: string): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#transmit(null);
    this.#process.later(0, () => this.#handlers?.onClosed(reason));
  }

  #transmit(frame: Uint8Array | null): void {
    this.#inFlight.push(frame);
    const delayUs = this.#network.delayBetweenUs(
      this.#process.host,
      (this.peer ?? this).#process.host,
    );
    this.#network.queue.schedule(delayUs, () => this.#deliver(1));
  }

  #deliver(count: number): void {
    const { peer } = this;
    if (peer === null || peer.#isClosed || this.#isStalled) return;
    this.#isStalled = this.#network.isBlocked(this.#process.host, peer.#process.host);
    if (this.#isStalled) {
      this.#network.queue.schedule(RETRANSMIT_US, () => {
        this.#isStalled = false;
        this.#deliver(this.#inFlight.length);
      });
      return;
    }
    for (const frame of this.#inFlight.splice(0, count)) {
      peer.#process.run(() => {
        if (frame === null) peer.close("closed by the peer");
        else if (!peer.#isClosed) peer.#handlers?.onFrame(frame);
      });
    }
  }
}

export class Links {
  readonly #network: Network;
  readonly #servers = new Map<
    string,
    { nodeProcess: NodeProcess<ProcessWatch>; accept: ChannelAcceptor }
  >();

  constructor(network: Network) {
    this.#network = network;
  }

  plugIn(nodeProcess: NodeProcess<ProcessWatch>): ShardNetwork {
    return {
      serve: (accept) => void this.#servers.set(nodeProcess.host, { nodeProcess, accept }),
      connect: ({ peerAddress }, accept) =>
        new Promise((resolve) => {
          const connect = (): void => resolve(this.#connect(nodeProcess, peerAddress, accept));
          nodeProcess.later(this.#network.delayUs(), connect);
        }),
    };
  }

  #connect(from: NodeProcess<ProcessWatch>, host: string, accept: ChannelAcceptor): string | null {
    const network = this.#network;
    const server = this.#servers.get(host);
    if (server?.nodeProcess.isServing !== true) return "refused";
    if (network.isBlocked(from.host, host) || network.isBlocked(host, from.host)) return "no route";
    const [near, far] = [new Socket(network, from), new Socket(network, server.nodeProcess)];
    near.peer = far;
    far.peer = near;
    near.open(accept);
    far.open(server.accept);
    return null;
  }
}
