/** `Load` with the clients that never retry. */
import { Load, type LoadPlace } from "./load.test-kit.ts";
import type { Store } from "./store.test-kit.ts";

export class PlainLoad {
  readonly #load: Load;

  private constructor(load: Load) {
    this.#load = load;
  }

  static async start(store: Store, place: LoadPlace): Promise<PlainLoad> {
    return new PlainLoad(await Load.start(store, { ...place, isPlanned: true }));
  }

  /** Stops it. @returns the number of requests @throws AssertionError when one has failed */
  async verify(): Promise<number> {
    return (await this.#load.verify()).ordinary.requests;
  }
}
