/** A call through etcd's JSON gateway. Its method reads and sends the same bytes as with gRPC. */
import { WatchResponse } from "@kvcluster/protocol/etcd";
import type { TaskQueue } from "../../../service/index.ts";
import {
  describeStatus,
  etcdError,
  etcdErrors,
  type Meter,
  type Method,
  statusCodes,
} from "../../rpc/index.ts";
import { CallStream, type Intake } from "../call-stream.ts";
import type { Exchange } from "./exchange.ts";
import { invalidJson, JsonReader, toProtobuf } from "./json-reader.ts";
import { JsonWriter } from "./json-writer.ts";
import { callError, JSON_TYPE, type Reply, streamError } from "./routes.ts";

/** Response bytes converted to JSON at a time, which bounds the memory held for a slow client. */
const STEP_BYTES = 8 * 1024;
/** JSON size per protobuf byte. Base64 adds a third, and the rest is for field names. */
const JSON_BYTES_PER_BYTE = 1.5;

export interface JsonCallOptions extends Intake {
  /** The method to call, or undefined if the request is rejected or is a health probe. */
  readonly method: Method | undefined;
  /** Maximum number of objects, arrays, fields and items in a request. */
  readonly partsMax: number;
  /** The queue on which conversions between JSON and protobuf run. */
  readonly queue: TaskQueue;
}

/** A response whose bytes arrive in parts. */
interface Outgoing {
  readonly writer: JsonWriter;
  readonly bytes: number;
  /** Length of the response's JSON, if it was measured. */
  wireBytes: number | undefined;
  convertedBytes: number;
}

export class JsonCall extends CallStream {
  readonly #exchange: Exchange;
  readonly #options: JsonCallOptions;
  readonly #reader: JsonReader;
  readonly #isStream: boolean;
  #hasRead = false;
  #hasResponded = false;
  /** True while a JSON message is partly written. Other output would corrupt that message. */
  #isInMessage = false;
  #outgoing: Outgoing | null = null;
  /** The last conversion that is queued or running. It never rejects. */
  #converting: Promise<void> = Promise.resolve();

  constructor(exchange: Exchange, options: JsonCallOptions) {
    const { messageBytesMax, partsMax, method } = options;
    const reader = new JsonReader(Math.ceil(messageBytesMax * JSON_BYTES_PER_BYTE), partsMax);
    super(exchange, reader, options);
    this.#exchange = exchange;
    this.#options = options;
    this.#reader = reader;
    this.#isStream = method !== undefined && method.streams !== "nothing";
  }

  override async read(): Promise<Uint8Array | null> {
    const { queue, messageBytesMax } = this.#options;
    const { codecs, streams } = this.#method;
    const json = await super.read();
    const isRequired = !this.#hasRead && streams !== "both";
    this.#hasRead = true;
    if (json === null) {
      if (this.#reader.isInMessage) throw invalidJson("the request ends inside an object");
      return isRequired ? new Uint8Array(0) : null;
    }
    const message = await queue.run(() => toProtobuf(json, codecs[0]));
    if (message.length > messageBytesMax) throw etcdError(etcdErrors.tooLarge);
    return message;
  }

  createMeter(): Meter {
    const writer = new JsonWriter(this.#method.codecs[1]);
    let bytes = this.#envelope.join("").length;
    return {
      add: (part) =>
        this.#inSteps(part, (step) => {
          bytes += Buffer.byteLength(writer.push(step));
          return undefined;
        }),
      total: () => bytes + writer.closing.length,
    };
  }

  sendEach(message: Uint8Array, suffixes: readonly ArrayLike<number>[]): Promise<void> | undefined {
    const sent = suffixes.map((one) => this.send(Buffer.concat([message, Uint8Array.from(one)])));
    return Promise.all(sent).then(() => undefined);
  }

  beginMessage(bytes: number, wireBytes?: number): void {
    const writer = new JsonWriter(this.#method.codecs[1]);
    this.#outgoing = { writer, bytes, wireBytes, convertedBytes: 0 };
  }

  /** Writes a part of a response. Resolves once it's converted; the caller holds it until then. */
  write(part: Uint8Array): Promise<void> | undefined {
    const message = this.#outgoing;
    if (message === null) throw new Error("no message has begun");
    if (part.length === 0 && message.bytes > 0) return undefined;
    this.admitted.count(part.length);
    const converted = this.#converting.then(async () => {
      // etcd3gw parses each chunk of a stream as one message, and a chunk begins with its length.
      if (this.#isStream && part.length === message.bytes && part.length > STEP_BYTES) {
        const meter = this.createMeter();
        await meter.add(part);
        message.wireBytes = meter.total();
      }
      await this.#inSteps(part, (step) => this.#writeStep(message, step));
    });
    this.#converting = converted.catch(() => this.destroy());
    return converted;
  }

  /** Sends a whole response and ends the exchange. */
  reply({ status, type, body }: Reply): void {
    const bytes = Buffer.from(body);
    this.#respond(status, type, bytes.length);
    if (this.#exchange.headers.get(":method") !== "HEAD") this.#exchange.write(bytes);
    this.#exchange.end();
  }

  protected finish(status: number, text: string): void {
    if (this.#isInMessage) this.destroy();
    else if (status === statusCodes.ok) this.#respond(200, JSON_TYPE, 0);
    else if (this.#isStream) this.reply(this.#streamFailure(status, text));
    else if (!this.#hasResponded) this.reply(callError(status, text));
    this.#exchange.end();
  }

  get #method(): Method {
    if (this.#options.method === undefined) throw new Error("this request has no messages");
    return this.#options.method;
  }

  get #envelope(): readonly [before: string, after: string] {
    return this.#isStream ? ['{"result":', "}\n"] : ["", ""];
  }

  /** Builds a failed stream's response. As in etcd, a watch without a valid token is canceled. */
  #streamFailure(status: number, text: string): Reply {
    const lacksToken = status === statusCodes.unauthenticated || text === etcdErrors.noUser[1];
    if (!lacksToken || this.#hasResponded || this.#method.codecs[1] !== WatchResponse) {
      return streamError(status, text);
    }
    const watch = { header: {}, watch_id: "-1", created: true, canceled: true };
    const result = { ...watch, cancel_reason: describeStatus({ status, message: text }) };
    return { status: 200, type: JSON_TYPE, body: `${JSON.stringify({ result })}\n` };
  }

  /**
   * Sends the response headers, only once.
   * @param bytes the body's length, if known
   */
  #respond(status: number, type: string, bytes: number | null): void {
    if (this.#hasResponded) return;
    this.#hasResponded = true;
    const length = bytes === null || this.#isStream ? {} : { "content-length": String(bytes) };
    this.#exchange.respond(status, { "content-type": type, ...length });
  }

  async #inSteps(
    part: Uint8Array,
    convert: (step: Uint8Array) => Promise<void> | undefined,
  ): Promise<void> {
    for (let at = 0; (at === 0 || at < part.length) && !this.destroyed; at += STEP_BYTES) {
      await this.#options.queue.run(() => convert(part.subarray(at, at + STEP_BYTES)));
    }
  }

  #writeStep(message: Outgoing, step: Uint8Array): Promise<void> | undefined {
    const { writer, wireBytes } = message;
    const [before, after] = this.#envelope;
    const isFirst = message.convertedBytes === 0;
    message.convertedBytes += step.length;
    const isLast = message.convertedBytes === message.bytes;
    const json = Buffer.from(
      `${isFirst ? before : ""}${writer.push(step)}${isLast ? writer.closing + after : ""}`,
    );
    this.#respond(200, JSON_TYPE, isLast ? json.length : null);
    if (isFirst && wireBytes !== undefined) this.#exchange.beginChunk(wireBytes);
    this.#exchange.write(json);
    this.#isInMessage = !isLast;
    return this.whenDrained();
  }
}
