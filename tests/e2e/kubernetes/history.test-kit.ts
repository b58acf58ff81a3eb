/** `Load` with contending clients at each pod, under a prefix of its own. */
import { Load, type LoadPlace, type LoadReport } from "./load.test-kit.ts";
import type { Store } from "./store.test-kit.ts";

export type Checked = Omit<LoadReport, "ordinary">;

/** The rights that the load needs: it writes and reads `r/`. */
export const historyAuth = {
  policies: [
    {
      name: "history",
      serviceAccounts: [{ name: "load" }],
      grants: [{ prefix: "r/", verbs: ["read", "write"] }],
    },
  ],
} as const;

export class HistoryLoad {
  readonly #load: Load;

  private constructor(load: Load) {
    this.#load = load;
  }

  static async start(
    store: Store,
    place: LoadPlace & { readonly pods: readonly string[]; readonly seed?: number },
  ): Promise<HistoryLoad> {
    return new HistoryLoad(await Load.start(store, { ...place, prefix: "r/" }));
  }

  async progresses(writes = 100): Promise<void> {
    await this.#load.progresses(writes);
  }

  async verify(): Promise<Checked> {
    const { ordinary: _, ...checked } = await this.#load.verify();
    return checked;
  }
}
