/** An HTTP/2 test client that sends arbitrary bytes to a server connection, without a socket. */

import { setImmediate as turn } from "node:timers/promises";
import { Connection, type ConnectionOptions } from "../../../../src/api/grpc/http2/connection.ts";
import { FrameQueue } from "../../../../src/api/grpc/http2/frame-queue.ts";
import {
  encodeFrame,
  encodeWords,
  type Frame,
  FrameReader,
  frameFlags,
  frameTypes,
  preface,
} from "../../../../src/api/grpc/http2/frames.ts";
import { encodeHeaders } from "../../../../src/api/grpc/http2/hpack.ts";
import { encodeSettings } from "../../../../src/api/grpc/http2/settings.ts";
import type { ServerStream } from "../../../../src/api/grpc/http2/stream.ts";
import { UnfinishedHeaders } from "../../../../src/api/http1/index.ts";
import { realRuntime } from "../../../../src/runtime/index.ts";
import { Scheduler } from "../../../../src/service/index.ts";

export const requestBlock: Buffer = encodeHeaders({
  ":method": "POST",
  ":scheme": "http",
  ":path": "/",
});

/** Returns a function that encodes frames of one type. */
export function framesOf(type: number, flags = 0) {
  return (streamId: number, payload: Buffer = Buffer.alloc(0)): Buffer =>
    encodeFrame({ type, flags, streamId, payload });
}

export const frames = {
  request: (streamId: number, block: Buffer = requestBlock): Buffer =>
    framesOf(frameTypes.headers, frameFlags.endHeaders)(streamId, block),
  data: (streamId: number, bytes?: Buffer): Buffer => framesOf(frameTypes.data)(streamId, bytes),
  end: (streamId: number, bytes?: Buffer): Buffer =>
    framesOf(frameTypes.data, frameFlags.endStream)(streamId, bytes),
  reset: (streamId: number): Buffer => framesOf(frameTypes.reset)(streamId, encodeWords(8)),
  ping: (): Buffer => framesOf(frameTypes.ping)(0, Buffer.alloc(8)),
  window: (streamId: number, bytes: number): Buffer =>
    framesOf(frameTypes.windowUpdate)(streamId, encodeWords(bytes)),
  setting: (id: number, value: number): Buffer =>
    framesOf(frameTypes.settings)(0, encodeSettings([[id, value]])),
} as const;

export class RawClient {
  readonly connection: Connection;
  /** The frames that the server has sent. */
  readonly received: Frame[] = [];
  /** The HTTP/2 streams that the server has passed to the test's handler, which does nothing. */
  readonly streams: ServerStream[] = [];
  closedStreams = 0;
  isReading = true;
  isPaused = false;
  state: "open" | "ended" | "destroyed" = "open";
  readonly #reader = new FrameReader();

  constructor(setup: Partial<ConnectionOptions> = {}) {
    const wire = {
      write: (bytes: Buffer) => this.#take(bytes, "open"),
      end: (bytes: Buffer) => this.#take(bytes, "ended"),
      destroy: () => Object.assign(this, { state: "destroyed" }),
      pause: () => Object.assign(this, { isPaused: true }),
      resume: () => Object.assign(this, { isPaused: false }),
    };
    const ignore = (): void => undefined;
    const closed = (): void => {
      this.closedStreams += 1;
    };
    this.connection = new Connection(wire, {
      ...{ headerBytesMax: 16_384, prefaceMs: 10_000, keepAliveMs: 72_000, stalledMs: 30_000 },
      onRejected: () => undefined,
      holdTooLarge: () => ({ received() {}, ended() {}, drained() {}, closed() {} }),
      unfinished: new UnfinishedHeaders(),
      headerNames: new Set(),
      frameQueue: new FrameQueue(new Scheduler(realRuntime).frames),
      handle: (stream) => {
        this.streams.push(stream);
        return { received: ignore, ended: ignore, drained: ignore, closed };
      },
      ...setup,
    });
  }

  static async connect(setup: Partial<ConnectionOptions> = {}): Promise<RawClient> {
    const client = new RawClient(setup);
    await client.send(preface, framesOf(frameTypes.settings)(0));
    client.received.length = 0;
    return client;
  }

  /** Resolves when the server has read everything and written what it could. */
  async send(...pieces: readonly Buffer[]): Promise<void> {
    this.connection.receive(Buffer.concat(pieces));
    do await turn();
    while (this.isPaused);
  }

  wait(seconds: number): Promise<void> {
    for (let i = 0; i < seconds; i += 1) this.connection.tick(1000);
    return turn();
  }

  ofType(type: number): readonly Frame[] {
    return this.received.filter((frame) => frame.type === type);
  }

  /** The error code and the text of the server's GOAWAY. */
  get goAway(): string | null {
    const payload = this.ofType(frameTypes.goAway).at(-1)?.payload;
    return payload === undefined ? null : `${payload.readUInt32BE(4)} ${payload.subarray(8)}`;
  }

  get resetCodes(): readonly number[] {
    return this.ofType(frameTypes.reset).map(({ payload }) => payload.readUInt32BE(0));
  }

  #take(bytes: Buffer, state: "open" | "ended"): boolean {
    if (this.state !== "open") throw new Error("the server wrote after its end");
    this.state = state;
    this.#reader.push(bytes);
    for (let one = this.#reader.next(); one !== null; one = this.#reader.next()) {
      this.received.push(one);
    }
    return this.isReading;
  }
}
