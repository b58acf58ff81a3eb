/** Scripted fake ports, and a helper that runs a reconcile pass over them. */
import assert from "node:assert/strict";
import type {
  Action,
  EventIntent,
  KubeAction,
  KubeObject,
  KVCluster,
  KVClusterStatus,
  NodeView,
  Observed,
  ObservedPod,
  ObservedStatefulSet,
  Plan,
} from "../../src/model/index.ts";
import type {
  KubePort,
  KubeView,
  MembersPort,
  ReconcileOptions,
  StoreResult,
} from "../../src/reconcile/ports.ts";
import { type ReconcileResult, reconcile } from "../../src/reconcile/reconcile.ts";
import { makeCluster } from "../model/plan.ts";

export type Reconciled = Extract<ReconcileResult, { readonly type: "reconciled" }>;

export const key = { namespace: "test", name: "demo" };
export const OPERATOR_CLASS = "system/operator";

/** Builds a KVCluster that the operator already manages. */
export function clusterWith(status: KVClusterStatus = {}): KVCluster {
  return makeCluster({}, { operatorClass: OPERATOR_CLASS, ...status });
}

export function object(kind: string, apiVersion = "v1", spec: object = {}): KubeObject {
  return {
    apiVersion,
    kind,
    metadata: { name: "demo", namespace: "test" },
    spec,
  };
}

export function apply(kind: string, apiVersion = "v1", spec: object = {}): KubeAction {
  return {
    type: "apply",
    object: object(kind, apiVersion, spec),
    why: "test",
  };
}

export const deletePod: KubeAction = {
  type: "deletePod",
  pod: "demo-1",
  uid: "p1",
  force: false,
  why: "",
};
export const evictPod: KubeAction = { type: "evictPod", pod: "demo-1", uid: "p1", why: "" };
export const deleteClaim: KubeAction = {
  type: "deleteClaim",
  claim: "data-demo-2",
  uid: "c2",
  member: "demo-2",
  why: "",
};
export const addMember: Action = { type: "addMember", pod: "demo-1", why: "" };

export function podAt(ip: string): ObservedPod {
  return {
    name: "demo-0",
    ordinal: 0,
    uid: "p0",
    revision: "r",
    ip,
    nodeName: "n",
    phase: "Running",
    isReady: true,
    readySince: 0,
    deletingUntil: null,
    isStarted: true,
    isKubeletSilent: false,
    problem: null,
    image: "kv:1",
  };
}

export const responded: NodeView = {
  pod: "demo-0",
  type: "responded",
  phase: "serving",
  isReady: true,
  reasons: [],
  status: null,
  version: null,
};

export function codeError(code: string, message = "no"): Error {
  return Object.assign(new Error(message), { code });
}

/** Fake ports that record their calls, and fail where a test configures it. */
export class Ports implements KubePort, MembersPort {
  readonly calls: string[] = [];
  readonly statuses: KVClusterStatus[] = [];
  readonly events: EventIntent[] = [];
  cached: KVCluster | null = clusterWith();
  fresh: KVCluster | null = this.cached;
  cachedPods: readonly ObservedPod[] = [podAt("1.1.1.1")];
  freshPods: readonly ObservedPod[] = this.cachedPods;
  statefulSet: ObservedStatefulSet | null = null;
  failing: Map<string, Error> = new Map();
  members: ReadonlySet<string> = new Set(["demo-0"]);
  result: StoreResult = { type: "done" };
  queried: readonly NodeView[] = [responded];
  readonly users: KubePort["users"] = {
    list: async () => ({ valid: [], unreadable: [], watched: [] }),
    secret: async () => undefined,
    execute: () => this.#call("update a KVUser"),
  };

  async #call(name: string): Promise<void> {
    this.calls.push(name);
    const error = this.failing.get(name);
    if (error !== undefined) throw error;
  }

  async cluster(_key: unknown, mode = "cached"): Promise<KVCluster | null> {
    if (mode === "fresh") await this.#call("read cluster");
    return mode === "fresh" ? this.fresh : this.cached;
  }
  async observe(cluster: KVCluster, mode = "cached"): Promise<KubeView> {
    await this.#call(`observe ${mode}`);
    return {
      cluster,
      children: new Map(),
      mutations: new Map(),
      rejectedPods: [],
      secrets: new Map(),
      unmanaged: new Set(),
      configMaps: new Map(),
      statefulSet: this.statefulSet,
      pods: mode === "fresh" ? this.freshPods : this.cachedPods,
      claims: [],
      restorePod: null,
      restores: [],
      recoveryPods: [],
      issuer: { type: "unknown", why: "" },
      capabilities: { serviceMonitor: false, prometheusRule: false },
    };
  }
  async adminSecret(): Promise<Uint8Array | null> {
    await this.#call("secret");
    return new Uint8Array(32);
  }
  async queryNodes(): Promise<readonly NodeView[]> {
    await this.#call("query nodes");
    return this.queried;
  }
  async confirmMembers(): Promise<ReadonlySet<string>> {
    await this.#call("confirm");
    return this.members;
  }
  async execute(_cluster: KVCluster, action: Action, access?: unknown): Promise<never> {
    const what = "object" in action ? `${action.type} ${action.object.kind}` : action.type;
    await this.#call(access === undefined ? what : `store ${what}`);
    return this.result as never;
  }
  async writeStatus(cluster: KVCluster, status: KVClusterStatus): Promise<void> {
    await this.#call("status");
    if (cluster !== this.fresh) throw codeError("conflict");
    this.statuses.push(status);
  }
  async recordEvent(_cluster: KVCluster, event: EventIntent): Promise<void> {
    await this.#call(`event ${event.reason}`);
    this.events.push(event);
  }
  forget(): void {
    this.calls.push("forget");
  }
}

export type Planned = Partial<Plan> & { readonly actions: readonly Action[] };

export function partsOf(ports: Ports, plan: (observed: Observed) => Planned): ReconcileOptions {
  return {
    kube: ports,
    members: ports,
    clock: { now: () => 0 },
    operatorClass: OPERATOR_CLASS,
    defaults: { image: "kv:1", operatorNamespace: "system", operatorLabels: {} },
    plan: (observed) => ({
      events: [],
      statusEvents: [],
      status: observed.cluster.status ?? {},
      requeueAfterMs: 30_000,
      ...plan(observed),
    }),
  };
}

export async function run(
  ports: Ports,
  plan: (observed: Observed) => Planned,
): Promise<Reconciled> {
  const result = await reconcile(partsOf(ports, plan), key);
  assert.ok(result.type === "reconciled", result.type);
  return result;
}

export function always(...actions: readonly Action[]) {
  return (): Planned => ({ actions });
}
