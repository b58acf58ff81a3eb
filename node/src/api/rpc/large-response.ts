/**
 * Builds a response whose lists can have any length, within the memory budget.
 *
 * A gRPC message starts with its length, so all of it is encoded before the first byte is sent. A
 * list that doesn't fit in memory is only measured then, and encoded again while it's sent. This
 * relies on a property of protobuf: concatenated messages decode as one, with their lists joined.
 */
import { ApiError } from "../../service/index.ts";
import { type Call, type Messages, SMALL_RESPONSE_BYTES } from "./method.ts";
import { clientLeftError } from "./status.ts";

/** Encodes a list piece by piece. Every call must yield the same bytes. */
type Encode = () => AsyncIterable<Uint8Array>;

/** An encoded message, or some of its fields. */
export type Encoded = readonly (
  | Uint8Array
  | { readonly length: number; readonly encode: Encode }
)[];

/** One response may use at most an eighth of the memory budget. */
const BUDGET_DIVISOR = 8;
/** The maximum message size of protobuf and of etcd. */
const MESSAGE_BYTES_MAX = 2 ** 31 - 1;
const LENGTH_DELIMITED = 2;

function lengthOf(encoded: Encoded): number {
  return encoded.reduce((sum, { length }) => sum + length, 0);
}

/**
 * Encodes a message as a field of another message.
 * @param field the field's number, below 16
 */
export function embed<Part extends Encoded[number]>(
  field: number,
  message: readonly Part[],
): readonly (Part | Uint8Array)[] {
  const prefix = [field * 8 + LENGTH_DELIMITED];
  let rest = lengthOf(message);
  for (; rest >= 128; rest = Math.floor(rest / 128)) prefix.push(128 + (rest % 128));
  return [Uint8Array.of(...prefix, rest), ...message];
}

/** Builds a large gRPC response. Call `list` for each of its lists, then `finish`, then `send`. */
export class LargeResponse {
  readonly #call: Call;
  #message: Encoded = [];
  #keptBytes = 0;
  #heldBytes = 0;
  #listedBytes = 0;
  /** The size of the largest chunk that will be encoded on the fly while the response is sent. */
  #pieceBytesMax = 0;

  constructor(call: Call) {
    this.#call = call;
  }

  /**
   * Encodes a list, and buffers the bytes if memory allows.
   * @throws ApiError RANGE_TOO_LARGE
   */
  async list(encode: Encode): Promise<Encoded> {
    const earlierBytes = this.#keptBytes;
    let kept: Uint8Array[] | null = [];
    let [length, pieceBytesMax] = [0, 0];
    for await (const piece of encode()) {
      if (this.#call.client.destroyed) throw clientLeftError();
      if (piece.length === 0) continue;
      length += piece.length;
      if (this.#listedBytes + length > MESSAGE_BYTES_MAX) throw tooLarge();
      pieceBytesMax = Math.max(pieceBytesMax, piece.length);
      if (kept !== null && this.#tryKeep(earlierBytes + length)) kept.push(piece);
      else {
        kept = null;
        this.#keep(earlierBytes);
      }
    }
    this.#listedBytes += length;
    if (kept !== null) return kept;
    this.#pieceBytesMax = Math.max(this.#pieceBytesMax, pieceBytesMax);
    return [{ length, encode }];
  }

  /**
   * Reserves the memory for sending the message.
   * @throws ApiError OVERLOADED
   */
  finish(message: Encoded): this {
    this.#message = message;
    this.#keep(lengthOf(message.filter(isBytes)) + this.#pieceBytesMax);
    return this;
  }

  /** Frees the memory of a response that won't be sent. */
  discard(): void {
    this.#keep(0);
  }

  /** Sends the response, and resolves once it's nearly all read. A failure resets the stream. */
  async send(messages: Messages): Promise<void> {
    const message = this.#message;
    const length = lengthOf(message);
    if (length <= SMALL_RESPONSE_BYTES && message.every(isBytes)) {
      return await messages.send(Buffer.concat(message));
    }
    const { client } = this.#call;
    client.beginMessage(length);
    try {
      for (const part of message) await this.#write(part);
    } catch (error) {
      // Reset the stream, because a gRPC status can't follow a partial message.
      client.destroy();
      throw error;
    }
  }

  async #write(part: Encoded[number]): Promise<void> {
    const { client, admitted } = this.#call;
    let rest = part.length;
    for await (const piece of isBytes(part) ? [part] : part.encode()) {
      if (client.destroyed) throw clientLeftError();
      admitted.authorizeResponse();
      rest -= piece.length;
      if (rest < 0) break;
      if (piece.length > 0) await client.write(piece);
    }
    if (rest !== 0) throw new Error("a list changed its length between two encodings");
  }

  #tryKeep(bytes: number): boolean {
    if (bytes > this.#call.limits.memoryBudgetBytes / BUDGET_DIVISOR) return false;
    try {
      this.#keep(bytes);
      return true;
    } catch (error) {
      if (error instanceof ApiError && error.code === "OVERLOADED") return false;
      throw error;
    }
  }

  #keep(bytes: number): void {
    const heldBytes = bytes <= SMALL_RESPONSE_BYTES ? 0 : bytes;
    const { admitted } = this.#call;
    if (heldBytes > this.#heldBytes) admitted.holdResponse(heldBytes - this.#heldBytes);
    else if (heldBytes < this.#heldBytes) admitted.releaseResponse(this.#heldBytes - heldBytes);
    this.#heldBytes = heldBytes;
    this.#keptBytes = bytes;
  }
}

function isBytes(part: Encoded[number]): part is Uint8Array {
  return part instanceof Uint8Array;
}

function tooLarge(): ApiError {
  return new ApiError("RANGE_TOO_LARGE", "the response exceeds the 2 GiB of a gRPC message");
}
