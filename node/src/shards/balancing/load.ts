/** Counts the requests that a member serves, and samples their keys (Vitter's algorithm R). */
import { toBound } from "../../kv/index.ts";
import type { Runtime } from "../../replica/index.ts";
import type { Load } from "../rpc/calls.ts";
import { BOUND_LENGTH_MAX } from "./census.ts";

const WINDOW_MS = 10_000;
const SAMPLES = 256;

export class LoadMeter {
  readonly #runtime: Runtime;
  #startedMs: number;
  #count = 0;
  #keys: string[] = [];
  #last: Load = { perSecond: 0, keys: [] };

  constructor(runtime: Runtime) {
    this.#runtime = runtime;
    this.#startedMs = runtime.monotonicMs();
  }

  /** Counts a request, and calls `keyOf` for its key if the request is picked as a sample. */
  record(keyOf: () => Uint8Array | undefined): void {
    this.#count += 1;
    const at =
      this.#keys.length < SAMPLES
        ? this.#keys.length
        : Math.floor(this.#runtime.random() * this.#count);
    const key = at < SAMPLES ? keyOf() : undefined;
    if (key === undefined) return;
    this.#keys[at] = toBound(key.subarray(0, BOUND_LENGTH_MAX - 1));
    this.recent();
  }

  /** Returns the request load in the last complete measurement window. */
  recent(): Load {
    const elapsedMs = this.#runtime.monotonicMs() - this.#startedMs;
    if (elapsedMs < WINDOW_MS) return this.#last;
    this.#last = { perSecond: Math.round((1000 * this.#count) / elapsedMs), keys: this.#keys };
    this.#startedMs += elapsedMs;
    this.#count = 0;
    this.#keys = [];
    return this.#last;
  }
}
