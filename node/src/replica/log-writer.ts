/**
 * Passes the Raft core's writes to storage, in order and without waiting. It holds back each
 * acknowledgement and vote until the write that it depends on is durable (Figure 2; thesis
 * §10.2.1).
 */
import type { LogWrite, Message } from "../raft/index.ts";
import type { Storage } from "./ports.ts";

interface WriteInFlight {
  readonly write: LogWrite;
  readonly startedAtMs: number;
  messages: readonly Message[];
}

export interface LogWriterHandlers {
  send(message: Message): void;
  /** Called when a log write has become durable. */
  persisted(write: LogWrite): void;
  monotonicMs(): number;
}

export class LogWriter {
  readonly #storage: Storage;
  readonly #handlers: LogWriterHandlers;
  /** The log writes in flight, oldest first. Storage completes them in this order. */
  readonly #inFlight: WriteInFlight[] = [];

  constructor(storage: Storage, handlers: LogWriterHandlers) {
    this.#storage = storage;
    this.#handlers = handlers;
  }

  /** Whether a log write is in flight. */
  get isBusy(): boolean {
    return this.#inFlight.length > 0;
  }

  /** Returns how long the oldest log write has been in flight, in ms, or 0 if there's none. */
  oldestAgeMs(): number {
    const oldest = this.#inFlight[0];
    return oldest === undefined ? 0 : this.#handlers.monotonicMs() - oldest.startedAtMs;
  }

  /** Starts a log write, and sends `messages` once that and every earlier write are durable. */
  submit(write: LogWrite | null, messages: readonly Message[]): void {
    if (write !== null) this.#begin(write, messages);
    else if (messages.length > 0) this.#afterEarlierWrites(messages);
  }

  #begin(write: LogWrite, messages: readonly Message[]): void {
    const startedAtMs = this.#handlers.monotonicMs();
    this.#inFlight.push({ write, startedAtMs, messages });
    this.#storage.append(write, () => this.#completed());
  }

  #afterEarlierWrites(messages: readonly Message[]): void {
    const last = this.#inFlight.at(-1);
    if (last === undefined) this.#sendAll(messages);
    else last.messages = [...last.messages, ...messages];
  }

  #completed(): void {
    const done = this.#inFlight.shift();
    if (done === undefined) throw new Error("the storage completed a write that was not under way");
    this.#sendAll(done.messages);
    this.#handlers.persisted(done.write);
  }

  #sendAll(messages: readonly Message[]): void {
    for (const message of messages) this.#handlers.send(message);
  }
}
