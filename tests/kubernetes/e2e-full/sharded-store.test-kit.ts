/** A sharded KVCluster and its load (sharded-load.ts), operated through the parent alone. */
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import type { ShardsResponse } from "@kvcluster/protocol";
import type { Pod } from "../harness/kube.test-kit.ts";
import { sourcesOf } from "../harness/load.test-kit.ts";
import { tokenPath } from "../harness/pods.test-kit.ts";
import { ProgramPod } from "../harness/program-pod.test-kit.ts";
import type { Stage } from "../harness/stage.test-kit.ts";
import { describeStatus, METRICS_PORT, type Store, TEST_SPEC } from "../harness/store.test-kit.ts";
import { becomes, NotYet } from "../harness/waiting.test-kit.ts";
import type { ShardedLoadReport } from "./sharded-load.ts";

const PROGRAM = "tests/kubernetes/e2e-full/sharded-load.ts";
/** Time limit for a change, enough for nine pods to restart one after the other. */
const CHANGE_MS = 600_000;
const [policy] = TEST_SPEC.auth.policies;

/** The Kubernetes node that tests may fail. The load's pod is never scheduled on it. */
export const EXPENDABLE_NODE = "node-2";

export const SHARDED_SPEC: Readonly<Record<string, unknown>> = {
  auth: { policies: [{ ...policy, grants: [...policy.grants, { prefix: "", verbs: ["admin"] }] }] },
  resources: { requests: { cpu: "50m", memory: "128Mi" } },
};

/** The hint that spreads the load's keys over the shards of a store that starts empty. */
export const LOAD_HINT: object = { prefixes: ["load/"] };

export function sharding(shards: number, more: object = {}): { readonly sharding: object } {
  return { sharding: { shards, retainSeconds: 10, ...more } };
}

/** Waits until a KVCluster's Ready condition is true for its current generation. */
async function becomesReady(store: Store): Promise<void> {
  const probe = async (): Promise<true | NotYet> => {
    const { metadata, status } = await store.resource();
    const ready = status?.conditions?.find(({ type }) => type === "Ready");
    const isReady = ready?.status === "True" && ready.observedGeneration === metadata.generation;
    return isReady || new NotYet(describeStatus(status));
  };
  await becomes("the store is Ready", probe, { withinMs: CHANGE_MS, everyMs: 1_000 });
}

export class ShardedStore {
  readonly parent: Store;
  readonly #load: ProgramPod;

  private constructor(parent: Store, load: ProgramPod) {
    this.parent = parent;
    this.#load = load;
  }

  static async create(
    stage: Stage,
    spec: object,
    parent: Store = stage.store("store"),
  ): Promise<ShardedStore> {
    await parent.create({ ...SHARDED_SPEC, ...spec });
    return await ShardedStore.attach(stage, parent);
  }

  /** Waits until a KVCluster that something else has created is Ready, and starts its load. */
  static async attach(stage: Stage, parent: Store): Promise<ShardedStore> {
    await parent.createAccount("load");
    // Node reads the CA only when it starts, so the operator must have published it by then.
    await becomesReady(parent);
    const load = await ProgramPod.start(parent, {
      name: "load",
      image: stage.images.node,
      program: PROGRAM,
      files: [...sourcesOf(PROGRAM)],
      env: { LOAD_ENDPOINT: parent.url, LOAD_TOKEN_FILE: tokenPath },
      awayFrom: [EXPENDABLE_NODE],
    });
    const store = new ShardedStore(parent, load);
    await store.serves();
    return store;
  }

  /** Waits until the store is Ready, and the load reaches it through the Service. */
  async serves(): Promise<void> {
    await this.isReady();
    await becomes("the load reaches the store", () => this.map(), { withinMs: 60_000 });
  }

  kubectl(...args: readonly string[]): Promise<string> {
    const { kube, namespace } = this.parent;
    return kube.kubectl(["-n", namespace, ...args], { timeoutMs: CHANGE_MS });
  }

  pods(): Promise<readonly Pod[]> {
    return this.parent.kube.pods(this.parent.namespace, "kvcluster.io/store=store");
  }

  async ask<T = ShardedLoadReport>(path: string): Promise<T> {
    return JSON.parse(await this.#load.ask(path, AbortSignal.timeout(CHANGE_MS)));
  }

  map(): Promise<ShardsResponse> {
    return this.ask("/shards");
  }

  isReady(): Promise<void> {
    return becomesReady(this.parent);
  }

  async change(spec: Readonly<Record<string, unknown>>): Promise<void> {
    await this.parent.change(spec);
    await this.isReady();
  }

  /** Changes the shard count. Then each shard must have keys, and removed ones must be gone. */
  async reshard(count: number): Promise<void> {
    await this.change(sharding(count));
    const { shards, ranges } = await this.map();
    assert.equal(shards.length, count);
    assert.equal(new Set(ranges.map(({ shard }) => shard)).size, count);
    const objects = await this.kubectl("get", "kvc,sts,pvc,svc,cm,pdb", "-o", "name");
    assert.doesNotMatch(objects, new RegExp(`store-s[${count}-9]`));
  }

  /** Changes the pod template, and checks that the shards have restarted one after the other. */
  async roll(mark: string): Promise<void> {
    await this.change({ podTemplate: { annotations: { "e2e/rolled": mark } } });
    const pods = (await this.pods())
      .map(({ metadata }) => metadata)
      .sort((a, b) => a.creationTimestamp.localeCompare(b.creationTimestamp));
    assert.ok(pods.every(({ annotations }) => annotations?.["e2e/rolled"] === mark));
    const order = pods.map(({ labels }) => labels?.["kvcluster.io/shard"]);
    assert.deepEqual(order, order.toSorted());
  }

  /** Adds a key to the key ring, and waits until every node encrypts with it. */
  async rotateKey(id: string): Promise<void> {
    const { kube, namespace } = this.parent;
    const path = `/api/v1/namespaces/${namespace}/secrets/store-keyring`;
    const { data } = await kube.get<{ data: Record<string, string> }>(path);
    const ring = JSON.parse(atob(data["key-ring.json"] ?? ""));
    const keys = { ...ring.keys, [id]: randomBytes(32).toString("base64") };
    const stringData = { "key-ring.json": JSON.stringify({ ...ring, active: id, keys }) };
    await kube.patch(path, { stringData });
    // Annotate the pods, which makes the kubelet refresh their mounted Secrets at once.
    await this.kubectl("annotate", "pods", "-l", "kvcluster.io/store=store", `e2e/${id}=added`);
    const isUsed = new RegExp(`^kvcluster_encryption_key_info\\{.*"${id}".* 1$`, "m");
    for (const { name } of (await this.pods()).map(({ metadata }) => metadata)) {
      const probe = async (): Promise<true | NotYet> =>
        isUsed.test(await kube.fromPod({ namespace, name, port: METRICS_PORT }, "/metrics")) ||
        new NotYet("another key");
      await becomes(`${name} uses ${id}`, probe, { withinMs: CHANGE_MS, everyMs: 2_000 });
    }
  }

  async assertNothingLost(): Promise<void> {
    assert.deepEqual(await this.ask("/lost"), []);
  }

  /** Runs the clients during `act`. No write may be lost, and no response may be wrong. */
  async underLoad(act: () => Promise<void>): Promise<ShardedLoadReport> {
    await this.ask("/start");
    try {
      await act();
    } finally {
      await this.ask("/stop");
    }
    const report = await this.ask("/");
    assert.deepEqual(report.violations, []);
    assert.ok(report.writes > 0 && report.locks > 0);
    await this.assertNothingLost();
    return report;
  }
}
