/** Runs the actions of one page, and checks the stores and the sample application afterwards. */
import assert from "node:assert/strict";
import { parse } from "yaml";
import { chooseClusterPorts } from "../../integration/local/launched.test-kit.ts";
import type { KubeItem } from "../harness/kube.test-kit.ts";
import type { Stage } from "../harness/stage.test-kit.ts";
import { API, describeStatus } from "../harness/store.test-kit.ts";
import { becomes, NotYet } from "../harness/waiting.test-kit.ts";
import type { Application } from "./application.test-kit.ts";
import { type Action, metricsSearchedBy, type ShellBlock } from "./page.test-kit.ts";
import { type StepContext, steps } from "./steps.test-kit.ts";
import type { Terminal } from "./terminal.test-kit.ts";
import { Workspace } from "./workspace.test-kit.ts";

const SETTLE_MS = 8 * 60_000;

export class PageRun implements StepContext {
  readonly stage: Stage;
  readonly workspace: Workspace;
  readonly terminal: Terminal;
  application: Application | null = null;
  #isOutage = false;

  private constructor(stage: Stage, workspace: Workspace, terminal: Terminal) {
    this.stage = stage;
    this.workspace = workspace;
    this.terminal = terminal;
  }

  static async open(stage: Stage): Promise<PageRun> {
    const kubeconfig = await stage.kube.kubectl(["config", "view", "--minify", "--flatten"]);
    const workspace = new Workspace(stage, kubeconfig, await chooseClusterPorts());
    return new PageRun(stage, workspace, workspace.openTerminal());
  }

  async perform(action: Action): Promise<void> {
    switch (action.type) {
      case "shell":
        return await this.#runBlock(action);
      case "yaml":
        return await this.#validate(action.text);
      case "save":
        return this.workspace.write(action.file, action.text);
      case "step":
        return await (steps[action.name] ?? assert.fail("unknown step"))(this, action.args);
      case "outage":
        await this.checkApplication();
        this.#isOutage = true;
        return;
      case "skip":
        return;
    }
  }

  async checkApplication(): Promise<void> {
    const failures = (await this.application?.takeFailures()) ?? [];
    if (!this.#isOutage) assert.deepEqual(failures, [], "requests of the application failed");
  }

  /** Checks that the stores and the sample application work after a docs page's commands. */
  async checkOutcome(): Promise<void> {
    const { kube, namespace } = this.stage;
    const path = `${API}/namespaces/${namespace}/kvclusters`;
    const { items = [] } = (await kube.find<{ items: KubeItem[] }>(path)) ?? {};
    for (const { metadata } of items) {
      const store = this.stage.store(metadata.name);
      await store.settles(SETTLE_MS);
      await becomes(
        `${store.name} is not degraded`,
        async () =>
          (await store.condition("Degraded"))?.status === "False" ||
          new NotYet(describeStatus(await store.status())),
        { withinMs: SETTLE_MS },
      );
    }
    await this.checkApplication();
  }

  async #runBlock({ commands, expect, interrupt, input }: ShellBlock): Promise<void> {
    let output = "";
    for (const [i, command] of commands.entries()) {
      const text = this.workspace.fillIn(command);
      const options = { input, interrupt: i === commands.length - 1 ? interrupt : null };
      const printed = await this.terminal.run(text, options);
      if (/port-forward .*&$/.test(text)) await this.terminal.waitFor(/Forwarding from/);
      // Checks the output, because kubectl succeeds even if a selector matches nothing.
      assert.doesNotMatch(printed, /^No resources found/m, `$ ${text}\n${printed}`);
      for (const metric of metricsSearchedBy(text)) assert.match(printed, new RegExp(metric));
      output += printed;
    }
    if (expect !== null) assert.match(output, expect);
  }

  /** Has the API server validate a manifest or a KVCluster's `spec`. Ignores other YAML. */
  async #validate(text: string): Promise<void> {
    // An ellipsis on a line of its own stands for the contents of a PEM file.
    const object = parse(text.replaceAll(/^( *)….*$/gm, "$1AAAA"));
    if (object.kind === undefined && object.spec === undefined) return;
    const manifest = {
      apiVersion: "kvcluster.io/v1alpha1",
      kind: "KVCluster",
      ...object,
      metadata: { name: "documented", namespace: this.stage.namespace },
    };
    const create = ["create", "--dry-run=server", "--validate=strict", "-f", "-"];
    await this.stage.kube.kubectl(create, { input: JSON.stringify(manifest) });
  }
}
