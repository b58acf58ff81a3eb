/**
 * A client of a Kubernetes KMS v2 plugin: a process beside the node that encrypts and decrypts a
 * few bytes with a key that never leaves its key management service. It serves gRPC on a Unix
 * socket, with three calls (`k8s.io/kms/apis/v2/api.proto`). There are plugins for AWS, Azure,
 * Google Cloud, Vault, OpenBao and PKCS #11.
 *
 *   DecryptRequest   ciphertext 1, uid 2, key_id 3, annotations 4
 *   DecryptResponse  plaintext 1
 *   EncryptRequest   plaintext 1, uid 2
 *   EncryptResponse  ciphertext 1, key_id 2, annotations 3
 */
import { randomUUID } from "node:crypto";
import { once } from "node:events";
import { type ClientHttp2Stream, connect, type IncomingHttpHeaders } from "node:http2";
import { createConnection } from "node:net";
import { BinaryReader, BinaryWriter, WireType } from "@bufbuild/protobuf/wire";
import { CryptoError } from "./crypto-error.ts";

/** An external key management service (KMS) that encrypts and decrypts the ring's keys. */
export interface KeyService {
  /**
   * Encrypts a key for a later `unwrap`.
   * @throws CryptoError KEY_SERVICE_UNAVAILABLE
   */
  wrap(plain: Uint8Array): Promise<Uint8Array>;
  /**
   * Decrypts a key.
   * @throws CryptoError KEY_SERVICE_UNAVAILABLE, also for a rejected request
   */
  unwrap(wrapped: Uint8Array): Promise<Uint8Array>;
}

export const CALL_MS_MAX = 10_000;
/** Maximum size of a KMS plugin's response. Kubernetes allows 32 KiB for its parts. */
export const RESPONSE_BYTES_MAX: number = 64 * 1024;
const PREFIX_BYTES = 5;

/** Maps the field numbers of an EncryptResponse to those of a DecryptRequest. */
const passedOn: ReadonlyMap<number, number> = new Map([
  [1, 1],
  [2, 3],
  [3, 4],
]);
const UID = 2;

export class KmsPlugin implements KeyService {
  readonly #socket: string;

  /** Creates a client of the KMS plugin that listens on the Unix socket at this path. */
  constructor(socket: string) {
    this.#socket = socket;
  }

  async wrap(plain: Uint8Array): Promise<Uint8Array> {
    return await this.#call("Encrypt", withUid(new BinaryWriter().tag(1, BYTES).bytes(plain)));
  }

  async unwrap(wrapped: Uint8Array): Promise<Uint8Array> {
    const response = new BinaryReader(await this.#call("Decrypt", decryptRequest(wrapped)));
    while (response.pos < response.len) {
      const [field, type] = response.tag();
      if (field === 1 && type === BYTES) return response.bytes();
      response.skip(type, field);
    }
    throw this.#failure("the response has no plaintext");
  }

  async #call(method: "Encrypt" | "Decrypt", message: Uint8Array): Promise<Uint8Array> {
    const signal = AbortSignal.timeout(CALL_MS_MAX);
    const socket = createConnection(this.#socket);
    try {
      await once(socket, "connect", { signal });
      const session = connect("http://localhost", { createConnection: () => socket });
      const stream = session.request(headersOf(method), { signal });
      // If the connection fails, fail the stream with the same error.
      session.on("error", (error) => stream.destroy(error));
      stream.end(Buffer.concat([prefixOf(message), message]));
      return await readResponse(stream);
    } catch (cause) {
      const late = `no response to ${method} within ${CALL_MS_MAX} ms`;
      const why = cause instanceof Error ? cause.message : String(cause);
      throw this.#failure(signal.aborted ? late : why, cause);
    } finally {
      socket.destroy();
    }
  }

  #failure(why: string, cause?: unknown): CryptoError {
    const message = `key service ${this.#socket}: ${why}`;
    return new CryptoError("KEY_SERVICE_UNAVAILABLE", message, { cause });
  }
}

const BYTES = WireType.LengthDelimited;

function withUid(message: BinaryWriter): Uint8Array {
  return message.tag(UID, BYTES).string(randomUUID()).finish();
}

/**
 * Builds a DecryptRequest.
 * @throws Error if `wrapped` isn't a protobuf message
 */
function decryptRequest(wrapped: Uint8Array): Uint8Array {
  const [reader, request] = [new BinaryReader(wrapped), new BinaryWriter()];
  while (reader.pos < reader.len) {
    const [field, type] = reader.tag();
    const number = passedOn.get(field);
    if (number === undefined || type !== BYTES) reader.skip(type, field);
    else request.tag(number, BYTES).bytes(reader.bytes());
  }
  return withUid(request);
}

function headersOf(method: string): Readonly<Record<string, string>> {
  return {
    ":method": "POST",
    ":path": `/v2.KeyManagementService/${method}`,
    "content-type": "application/grpc",
    te: "trailers",
  };
}

/** Returns gRPC's message prefix: the flag for no compression, and the length. */
function prefixOf({ length }: Uint8Array): Buffer {
  const prefix = Buffer.alloc(PREFIX_BYTES);
  prefix.writeUInt32BE(length, 1);
  return prefix;
}

/**
 * Reads a gRPC response.
 * @throws Error with the service's message if the call failed
 */
async function readResponse(stream: ClientHttp2Stream): Promise<Uint8Array> {
  let status: IncomingHttpHeaders = {};
  // The gRPC status is in the headers for a rejected call, and otherwise in the trailers.
  stream.on("response", (headers) => {
    status = headers;
  });
  stream.on("trailers", (trailers) => {
    status = trailers;
  });
  const pieces: Buffer[] = [];
  let bytes = 0;
  for await (const piece of stream) {
    bytes += piece.length;
    if (bytes > RESPONSE_BYTES_MAX)
      throw new Error(`its response has over ${RESPONSE_BYTES_MAX} bytes`);
    pieces.push(piece);
  }
  const code = status["grpc-status"];
  if (code !== "0") {
    const reason = decodeURIComponent(String(status["grpc-message"] ?? "no reason given"));
    throw new Error(`request failed with gRPC status ${code}: ${reason}`);
  }
  const body = Buffer.concat(pieces);
  const isWhole = body.length >= PREFIX_BYTES && body[0] === 0;
  if (isWhole && body.readUInt32BE(1) === body.length - PREFIX_BYTES) {
    return body.subarray(PREFIX_BYTES);
  }
  throw new Error("the response is not a gRPC message");
}
