/** Applies manifests again and again, as Argo CD and Flux do. A rejected apply fails the test. */
import assert from "node:assert/strict";
import type { Kube } from "./kube.test-kit.ts";

const INTERVAL_MS = 3_000;
const APPLY = ["apply", "--server-side", "--force-conflicts", "--field-manager=gitops", "-f", "-"];

export class SyncLoop implements AsyncDisposable {
  readonly #kube: Kube;
  readonly #rejections: string[] = [];
  #items: readonly object[] = [];
  /** The latest apply. They run one at a time, so an old manifest never follows a new one. */
  #latest: Promise<void> = Promise.resolve();
  #timer: NodeJS.Timeout | undefined;

  constructor(kube: Kube) {
    this.#kube = kube;
  }

  /** Replaces the manifests, and waits until they are applied. Nothing is pruned. */
  async commit(...items: readonly object[]): Promise<void> {
    this.#items = items;
    this.#sync();
    await this.#latest;
    // Report each rejection once, as a second error during the disposal would hide both.
    assert.deepEqual(this.#rejections.splice(0), []);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#latest;
    clearTimeout(this.#timer);
    assert.deepEqual(this.#rejections, []);
  }

  #sync(): void {
    this.#latest = this.#latest.then(async () => {
      clearTimeout(this.#timer);
      const input = JSON.stringify({ apiVersion: "v1", kind: "List", items: this.#items });
      await this.#kube
        .kubectl(APPLY, { input })
        .catch((error) => this.#rejections.push(`${error}`));
      this.#timer = setTimeout(() => this.#sync(), INTERVAL_MS);
    });
    clearTimeout(this.#timer);
  }
}
