/** Watches Kubernetes objects, and checks that each is reported once and in version order. */
import assert from "node:assert/strict";
import { createInterface } from "node:readline";
import { Readable } from "node:stream";
import type { ReadableStream } from "node:stream/web";

interface WatchEvent {
  readonly type: string;
  readonly object: {
    readonly metadata?: { readonly name: string; readonly resourceVersion: string };
  };
}

export class Watched {
  readonly #stop = new AbortController();
  readonly #names: string[] = [];
  readonly #versions: string[] = [];
  readonly #ended: Promise<void>;
  #last = 0n;
  /** The error that ended the watch, unless `close` ended it. */
  #error: unknown = null;

  /**
   * Starts a Kubernetes watch.
   * @param url includes the resourceVersion at which it starts
   */
  constructor(url: string, headers: Record<string, string> = {}) {
    this.#ended = this.#follow(url, headers).catch((error: unknown) => {
      if (!this.#stop.signal.aborted) this.#error = error;
    });
  }

  /** The names of all created objects, in the order of their events. */
  get names(): readonly string[] {
    if (this.#error !== null) throw this.#error;
    return this.#names;
  }

  /** The resource versions of all events. */
  get versions(): readonly string[] {
    if (this.#error !== null) throw this.#error;
    return this.#versions;
  }

  async close(): Promise<void> {
    this.#stop.abort();
    await this.#ended;
  }

  async #follow(url: string, headers: Record<string, string>): Promise<void> {
    const { body, status } = await fetch(url, { headers, signal: this.#stop.signal });
    assert.ok(status === 200 && body !== null, `${url}: ${status}`);
    const lines = createInterface({ input: Readable.fromWeb(body as ReadableStream) });
    for await (const line of lines) this.#take(JSON.parse(line));
    assert.fail("the API server ended the watch");
  }

  #take({ type, object }: WatchEvent): void {
    const { metadata } = object;
    assert.ok(metadata !== undefined && type !== "ERROR", JSON.stringify(object));
    const version = BigInt(metadata.resourceVersion);
    assert.ok(version > this.#last, `${version} came after ${this.#last}`);
    this.#last = version;
    this.#versions.push(metadata.resourceVersion);
    if (type === "ADDED") this.#names.push(metadata.name);
  }
}
