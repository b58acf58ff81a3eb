/** Checks the log of the sample application, which writes and reads a key without retries. */
import assert from "node:assert/strict";
import { isReady, type Kube, type Pod } from "../harness/kube.test-kit.ts";
import { becomes, NotYet } from "../harness/waiting.test-kit.ts";

const PATIENCE = { withinMs: 180_000, everyMs: 1_000 };
const SUCCESS = /^(put 20[01]|get 200) /;

export class Application {
  readonly #kube: Kube;
  /** The API path of the application's pod, which must never need a restart. */
  readonly #pod: string;
  #checkedLines = 0;

  private constructor(kube: Kube, pod: string) {
    this.#kube = kube;
    this.#pod = pod;
  }

  /** Finds the application's pod, and waits for its first successful requests. */
  static async find(kube: Kube, namespace: string): Promise<Application> {
    const pod = await becomes(
      "the sample application runs",
      async () => (await kube.pods(namespace, "app=app")).find(isReady) ?? new NotYet("no pod"),
      PATIENCE,
    );
    const path = `/api/v1/namespaces/${namespace}/pods/${pod.metadata.name}`;
    const application = new Application(kube, path);
    await application.takeFailures();
    return application;
  }

  /** Waits for a new successful write and read. Returns the failures since the last call. */
  async takeFailures(): Promise<readonly string[]> {
    const before = (await this.#readLog()).length;
    const lines = await becomes(
      "the sample application writes and reads",
      async () => {
        const all = await this.#readLog();
        const recent = all.slice(before).slice(-20).join("\n");
        return /^put 20[01] .*\nget 200 /m.test(recent) ? all : new NotYet(recent);
      },
      PATIENCE,
    );
    const { status } = await this.#kube.get<Pod>(this.#pod);
    assert.equal(status.containerStatuses?.[0]?.restartCount, 0, "the application has restarted");
    const unchecked = lines.slice(this.#checkedLines);
    this.#checkedLines = lines.length;
    return unchecked.filter((line) => !SUCCESS.test(line));
  }

  async #readLog(): Promise<readonly string[]> {
    const log = await this.#kube.text(`${this.#pod}/log`);
    return log.split("\n").filter((line) => line !== "");
  }
}
