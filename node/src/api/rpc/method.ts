/** An RPC method, which reads messages, calls the service and sends messages, and its call. */
import type { Message } from "@kvcluster/protocol/etcd";
import type { Signature } from "@kvcluster/protocol/etcd-reflection";
import type { LimitsConfig } from "../../config/index.ts";
import {
  type Access,
  type AdmittedCall,
  ApiError,
  type Context,
  type MethodRules,
  type Service,
} from "../../service/index.ts";
import { clientLeftError, GrpcError, statusCodes } from "./status.ts";

/** The etcd version that a node reports, which clients use to decide which features exist. */
export const ETCD_VERSION = "3.7.0";

/** Computes a response's size in the format that its client receives: protobuf or JSON. */
export interface Meter {
  /** Measures one part of the response, as it would be passed to `Client.write`. */
  add(part: Uint8Array): Promise<void>;
  /** Returns the measured size in bytes. */
  total(): number;
}

/** The client's side of an RPC call, to which the method sends its responses. */
export interface Client extends Pick<Messages, "send"> {
  /** Whether the client has disconnected, or was disconnected by this node. */
  readonly destroyed: boolean;
  destroy(): unknown;
  /** Resolves when the client has left, or when this node has ended the call. */
  whenClosed(): Promise<void>;
  createMeter(): Meter;
  /**
   * Begins a response whose bytes follow in any number of writes. Each field must come once, and
   * the items of a repeated field must be adjacent.
   * @param wireBytes its size in the client's format, which is needed to send it as one HTTP chunk
   */
  beginMessage(bytes: number, wireBytes?: number): void;
  /** Sends a response for each of the suffixes, which are encoded fields that follow `message`. */
  sendEach(message: Uint8Array, suffixes: readonly ArrayLike<number>[]): Promise<void> | undefined;
  /**
   * Writes a part of a response. If that is from `borrowBuffer`, the caller must not use it again.
   * @returns a promise to await if the client doesn't keep up
   */
  write(part: Uint8Array): Promise<void> | undefined;
}

/** One call of a client. */
export interface Call {
  readonly service: Service;
  readonly limits: LimitsConfig;
  /** The call's admission record: its caller's identity, reserved memory and rate limits. */
  readonly admitted: AdmittedCall;
  readonly peer: Context["peer"];
  /** Whether the client wants its call to fail without a leader (etcd's `WithRequireLeader`). */
  readonly needsLeader: boolean;
  /** The timeout of each request of the call. */
  readonly timeoutMs: number;
  /**
   * When that timeout starts: with the call if the client has set it, and otherwise when the request
   * has arrived in full. A call that has no time limit gets it again for each step.
   */
  readonly timeoutStart: "call" | "request" | "step";
  /** The timeout for slow operations: the client's deadline if set, or else the node's maximum. */
  readonly longTimeoutMs: number;
  readonly client: Client;
}

/** The requests and responses of a call. It's all that a method sees of the transport. */
export interface Messages {
  /** Reads the next request, or null after the last one. Only one read may be pending. */
  read(): Promise<Uint8Array | null>;
  /** Sends a response. Returns a promise to await if the client doesn't keep up. */
  send(message: Uint8Array): Promise<void> | undefined;
}

/** A method with its codecs, and what a transport must know to serve it. */
export interface Method extends Signature, MethodRules {
  /** Whether the call changes something, so an unexpected failure leaves its outcome unknown. */
  readonly mutates: boolean;
  readonly serve: (messages: Messages, call: Call) => Promise<void>;
}

/** Bytes that a request may have in addition to the longest value, for keys and other fields. */
const MESSAGE_OVERHEAD_BYTES = 256 * 1024;
/** The size limit of a request that has no values is two maximum-size keys plus this overhead. */
const KEYS_OVERHEAD_BYTES = 8 * 1024;

/** The maximum size of a request, by whether it holds values, keys or credentials. */
const requestSizes: Readonly<Record<Declaration["holds"], MethodRules["requestBytesMax"]>> = {
  values: ({ bodyBytesMax, valueBytesMax }) =>
    Math.max(bodyBytesMax, valueBytesMax) + MESSAGE_OVERHEAD_BYTES,
  keys: ({ keyBytesMax }) => 2 * keyBytesMax + KEYS_OVERHEAD_BYTES,
  credentials: ({ headerBytesMax }) => headerBytesMax,
};

/** An RPC method's properties: who may call it, its request size limit, and whether it writes. */
export interface Declaration
  extends Partial<Pick<Method, "mutates" | "isOpenEnded" | "isLogin" | "inNamespace">> {
  readonly kind: MethodRules["kind"];
  readonly access: Access;
  /** Whether requests carry values, only keys, or credentials. This selects their size limit. */
  readonly holds: "values" | "keys" | "credentials";
}

function toRules({ holds, ...declared }: Declaration) {
  return { mutates: false, isOpenEnded: false, requestBytesMax: requestSizes[holds], ...declared };
}

/** Methods by their gRPC path, `/package.Service/Method`. */
export type Methods = Readonly<Record<string, Method>>;

/**
 * The maximum number of messages and list items in a request. A transaction may have two for
 * each of 40,000 operations, which is more than any settings allow.
 */
const PARTS_MAX = { values: 80_001, keys: 64, credentials: 64 } as const;

/**
 * Decodes a request message.
 * @throws GrpcError if the bytes are invalid
 */
function decode<T>(codec: Message<T>, bytes: Uint8Array, { holds }: Declaration): T {
  try {
    return codec.decode(bytes, PARTS_MAX[holds]);
  } catch {
    const detail = "kvcluster: the request is too long, or isn't a message of this method";
    throw new GrpcError(statusCodes.invalidArgument, detail);
  }
}

/**
 * Rechecks a call's credentials, and returns its context for one request.
 * @throws ApiError
 */
export function contextOf(call: Call, timeoutMs: number = call.timeoutMs): Context {
  const { admitted, timeoutStart } = call;
  if (timeoutStart === "step") return admitted.context(timeoutMs);
  return admitted.context(
    timeoutMs,
    timeoutStart === "call" ? admitted.openedAtMs : admitted.receivedAtMs,
  );
}

/** Size up to which a response reserves no memory. The limit on calls bounds such responses. */
export const SMALL_RESPONSE_BYTES = 8_192;

/**
 * Reserves a response's memory until it's read.
 * @throws ApiError if the budget is exhausted
 */
function holdResponse({ length }: Uint8Array, call: Call, mutates: boolean): void {
  if (length <= SMALL_RESPONSE_BYTES) return;
  try {
    call.admitted.holdResponse(length);
  } catch (error) {
    if (!mutates) throw error;
    const why = "the response doesn't fit in the memory for responses";
    throw new ApiError("OUTCOME_UNKNOWN", why, { cause: error, outcome: "unknown" });
  }
}

/** A response that sends itself, such as a `LargeResponse`. */
interface Sendable {
  send(messages: Messages): Promise<void>;
}

function isSendable(response: object): response is Sendable {
  return "send" in response;
}

/** Defines a method with one request and one response, which `respond` may encode itself. */
export function unary<Request, Response extends object>(
  codecs: readonly [Message<Request>, Message<Response>],
  respond: (request: Request, call: Call) => Promise<Response | Uint8Array | Sendable> | Response,
  declaration: Declaration,
): Method {
  return {
    ...toRules(declaration),
    codecs,
    streams: "nothing",
    serve: async (messages, call) => {
      const bytes = await messages.read();
      if (bytes === null) {
        throw new GrpcError(statusCodes.invalidArgument, "kvcluster: the call has no message");
      }
      const request = decode(codecs[0], bytes, declaration);
      const message = await respond(request, call);
      call.admitted.authorizeResult(declaration.mutates === true);
      const isEncoded = message instanceof Uint8Array;
      if (!isEncoded && isSendable(message)) return await message.send(messages);
      const encoded = isEncoded ? message : codecs[1].encode(message);
      holdResponse(encoded, call, declaration.mutates === true);
      const drained = messages.send(encoded);
      if (drained !== undefined) await drained;
    },
  };
}

/**
 * Defines a method with any number of responses. `send` resolves when the client is ready for the
 * next one. It encodes a response at once, unless it gets bytes, so its caller needn't keep that.
 */
export function streaming<Request, Response>(
  codecs: readonly [Message<Request>, Message<Response>],
  serve: (
    requests: AsyncIterable<Request>,
    send: (response: Response | Uint8Array) => Promise<void>,
    call: Call,
  ) => Promise<void>,
  { streams, ...declaration }: Declaration & { readonly streams: "responses" | "both" },
): Method {
  return {
    ...toRules(declaration),
    codecs,
    streams,
    serve: (messages, call) =>
      serve(
        decodeAll((bytes) => decode(codecs[0], bytes, declaration), messages, call),
        (response) =>
          sendNext(response instanceof Uint8Array ? response : codecs[1].encode(response), call),
        call,
      ),
  };
}

/**
 * Sends a stream's next response.
 * @throws ApiError if memory or permission is lacking
 */
async function sendNext(message: Uint8Array, { admitted, client }: Call): Promise<void> {
  const heldBytes = message.length > SMALL_RESPONSE_BYTES ? message.length : 0;
  if (heldBytes > 0) admitted.holdResponse(heldBytes);
  const turn = admitted.nextResponse(message.length);
  if (turn !== undefined) await turn;
  if (client.destroyed) throw clientLeftError();
  admitted.authorizeResponse();
  await client.send(message);
  if (heldBytes > 0) admitted.releaseResponse(heldBytes);
}

async function* decodeAll<T>(
  decodeOne: (bytes: Uint8Array) => T,
  messages: Messages,
  call: Call,
): AsyncGenerator<T> {
  for (;;) {
    const bytes = await messages.read();
    if (bytes === null) return;
    // Copy the bytes, since a watch keeps its key and thus the buffer that the key is a view of.
    // Decode through the scheduler, because one read from a socket can hold thousands of messages.
    yield await call.service.scheduler.streamRequests.run(() => decodeOne(new Uint8Array(bytes)));
  }
}
