/**
 * A gRPC call whose only message arrived with its headers. It sends a short, successful response
 * itself, in one piece. For anything else it creates a `GrpcCall`, and delegates to that.
 */
import type { AdmittedCall, TaskQueue } from "../../service/index.ts";
import {
  allocateMessage,
  clientLeftError,
  type Meter,
  SMALL_RESPONSE_BYTES,
  statusCodes,
} from "../rpc/index.ts";
import {
  GrpcCall,
  type Intake,
  okTrailers,
  responseHeaders,
  type ServedCall,
} from "./call-stream.ts";
import { prefixOf } from "./framing.ts";
import type { ServerStream, UnaryListener, UnaryRequest } from "./http2/index.ts";

export class UnaryCall implements ServedCall, UnaryListener {
  readonly admitted: AdmittedCall;
  readonly #request: UnaryRequest;
  readonly #intake: Intake;
  readonly #tasks: TaskQueue;
  #message: Uint8Array | null = null;
  /** Why the message couldn't be kept, or null. */
  #failure: unknown = null;
  /** A short response, which is sent together with the call's status. */
  #response: Uint8Array | null = null;
  #general: GrpcCall | null = null;
  #isEnded = false;

  constructor(request: UnaryRequest, intake: Intake, tasks: TaskQueue) {
    this.admitted = intake.admitted;
    this.#request = request;
    this.#intake = intake;
    this.#tasks = tasks;
    request.listener = this;
  }

  get destroyed(): boolean {
    return this.#general?.destroyed ?? this.#isEnded;
  }

  /** Keeps a copy of the request's message, unless the call is rejected. */
  receive(message: Uint8Array): void {
    const { admitted } = this;
    if (admitted.rejection !== null && admitted.verifying === undefined) return;
    try {
      admitted.holdRequest(message.length);
      this.#message = allocateMessage(message.length);
      this.#message.set(message);
    } catch (error) {
      this.#failure = error;
    }
  }

  read(): Promise<Uint8Array | null> {
    if (this.destroyed) return Promise.reject(clientLeftError());
    if (this.#failure !== null) return Promise.reject(this.#failure);
    const message = this.#message;
    this.#message = null;
    const turn = message === null ? undefined : this.admitted.nextRequest(message.length);
    if (turn === undefined) return Promise.resolve(message);
    return turn.then(() => {
      if (this.destroyed || this.#isEnded) throw clientLeftError();
      return message;
    });
  }

  send(message: Uint8Array): Promise<void> | undefined {
    const isFirst = this.#general === null && this.#response === null;
    if (!isFirst || message.length > SMALL_RESPONSE_BYTES) return this.#toGeneral().send(message);
    this.#response = message;
    return undefined;
  }

  end(status: number, text: string): void {
    if (this.#isEnded) return;
    const message = this.#response;
    if (status === statusCodes.ok && message !== null && this.#respond(message)) {
      this.admitted.count(message.length);
      this.admitted.close();
    } else this.#toGeneral().end(status, text);
    this.#isEnded = true;
  }

  #respond(message: Uint8Array): boolean {
    return this.#request.respond({
      streamId: this.#request.id,
      headers: responseHeaders,
      prefix: prefixOf(message.length),
      body: message,
      trailers: okTrailers,
    });
  }

  release(): void {
    this.#message = null;
  }

  destroy(): void {
    this.#request.abort();
  }

  whenClosed(): Promise<void> {
    return this.#isEnded ? Promise.resolve() : this.#toGeneral().whenClosed();
  }

  createMeter(): Meter {
    return this.#toGeneral().createMeter();
  }

  sendEach(message: Uint8Array, suffixes: readonly ArrayLike<number>[]): Promise<void> | undefined {
    return this.#toGeneral().sendEach(message, suffixes);
  }

  beginMessage(bytes: number): void {
    this.#toGeneral().beginMessage(bytes);
  }

  write(part: Uint8Array): Promise<void> | undefined {
    return this.#toGeneral().write(part);
  }

  attach(stream: ServerStream): GrpcCall {
    const general = new GrpcCall(stream, this.#intake, this.#tasks);
    this.#general = general;
    if (this.#response !== null) void general.send(this.#response);
    this.#response = null;
    return general;
  }

  #toGeneral(): GrpcCall {
    this.#request.toStream();
    if (this.#general === null) throw new Error("a request's stream wasn't attached to its call");
    return this.#general;
  }
}
