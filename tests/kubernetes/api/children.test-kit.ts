/**
 * Applies the child objects of KVClusters that no operator manages, so that tests can inspect them
 * with kubectl and repair them with the operator's own planner and executor.
 */
import assert from "node:assert/strict";
import { execute } from "../../../operator/src/kube/cluster-actions.ts";
import { KubeConnection, loadKubeConfig, systemClock } from "../../../operator/src/kube/index.ts";
import { decodeKVCluster } from "../../../operator/src/model/api/decode.ts";
import { valueAt } from "../../../operator/src/model/desired/json.ts";
import {
  childKey,
  type DesiredInputs,
  desiredChildren,
  FIELD_MANAGER,
  type JsonObject,
  type KubeAction,
  type KubeObject,
  type KVCluster,
  type Observed,
  planChildren,
} from "../../../operator/src/model/index.ts";
import { HttpStatusError } from "../harness/kube.test-kit.ts";
import { ApiServer } from "./api-server.test-kit.ts";

const plurals: Readonly<Record<string, string>> = {
  ConfigMap: "configmaps",
  CronJob: "cronjobs",
  NetworkPolicy: "networkpolicies",
  PodDisruptionBudget: "poddisruptionbudgets",
  Service: "services",
  ServiceAccount: "serviceaccounts",
  StatefulSet: "statefulsets",
  ServiceMonitor: "servicemonitors",
  PrometheusRule: "prometheusrules",
};

export function pathOf({ apiVersion, kind, metadata }: KubeObject): string {
  const group = apiVersion.includes("/") ? `/apis/${apiVersion}` : `/api/${apiVersion}`;
  return `${group}/namespaces/${metadata.namespace}/${plurals[kind]}/${metadata.name}`;
}

/** Returns the operator's managedFields entries, which change with every effective apply. */
export function managedByUs({ metadata }: KubeObject): unknown {
  const fields = valueAt(metadata, "managedFields");
  assert.ok(Array.isArray(fields));
  const ours = fields.filter((entry) => valueAt(entry, "manager") === FIELD_MANAGER);
  assert.equal(ours.length, 1);
  return ours[0];
}

export interface Family {
  readonly inputs: DesiredInputs;
  readonly children: readonly KubeObject[];
}

function familyOf(inputs: DesiredInputs): Family {
  return { inputs, children: desiredChildren(inputs) };
}

function inputsFor(cluster: KVCluster): DesiredInputs {
  const backup = { timeline: "5f0c", periods: [], keysNeeded: [] };
  return {
    cluster: { ...cluster, status: { ...cluster.status, backup } },
    image: "localhost/kvcluster/node:none",
    // Use zero replicas, because this test has no node image and no operator to run pods.
    replicas: 0,
    voters: 3,
    issuer: { type: "known", issuers: ["https://api.example"], jwks: '{"keys":[]}' },
    defaults: {
      image: "localhost/kvcluster/node:none",
      operatorNamespace: "kvcluster-system",
      operatorLabels: { "app.kubernetes.io/name": "kvcluster-operator" },
    },
    capabilities: { serviceMonitor: false, prometheusRule: false },
  };
}

/** Returns a test KVCluster and its child objects with the storage size changed to `size`. */
export function grown({ inputs }: Family, size: string): Family {
  const { cluster } = inputs;
  const storage = { ...cluster.spec.storage, size };
  return familyOf({ ...inputs, cluster: { ...cluster, spec: { ...cluster.spec, storage } } });
}

export function childIn({ children }: Family, key: string): KubeObject {
  const found = children.find((child) => childKey(child) === key);
  assert.ok(found !== undefined, key);
  return found;
}

export class ChildrenStage {
  readonly server: ApiServer;
  readonly #connection: KubeConnection;

  private constructor(server: ApiServer) {
    this.server = server;
    const config = loadKubeConfig(process.env);
    this.#connection = new KubeConnection({ config, clock: systemClock, random: Math.random });
  }

  static async arrive(): Promise<ChildrenStage> {
    return new ChildrenStage(await ApiServer.arrive("children"));
  }

  leave(): Promise<void> {
    return this.server.leave();
  }

  /** Creates a KVCluster that a running operator would ignore. */
  async family(name: string, spec: JsonObject): Promise<Family> {
    const response = await this.server.create({ ...spec, paused: true }, name);
    assert.equal(response.type, "accepted", JSON.stringify(response));
    const decoded = decodeKVCluster((response as { object: JsonObject }).object);
    assert.equal(decoded.type, "cluster", JSON.stringify(decoded));
    return familyOf(inputsFor((decoded as { cluster: KVCluster }).cluster));
  }

  read(object: KubeObject): Promise<KubeObject> {
    return this.server.kube.get<KubeObject & { metadata: never }>(pathOf(object));
  }

  async #find(object: KubeObject): Promise<KubeObject | null> {
    try {
      return await this.read(object);
    } catch (error) {
      if (error instanceof HttpStatusError && error.status === 404) return null;
      throw error;
    }
  }

  async apply(object: KubeObject): Promise<KubeObject> {
    const manager = `--field-manager=${FIELD_MANAGER}`;
    const args = ["apply", "--server-side", "--force-conflicts", manager, "-f", "-"];
    await this.server.kube.kubectl(args, { input: JSON.stringify(object) });
    return await this.read(object);
  }

  /** Returns the operator's plan for the current child objects, except for Secrets. */
  async plan({ inputs, children }: Family): Promise<readonly KubeAction[]> {
    const live = await Promise.all(children.map((child) => this.#find(child)));
    const found = live.flatMap((child) =>
      child === null ? [] : [[childKey(child), child] as const],
    );
    const observed: Observed = {
      ...{ cluster: inputs.cluster, now: 0, children: new Map(found), secrets: new Map() },
      mutations: new Map(),
      rejectedPods: [],
      unmanaged: new Set(),
      ...{ configMaps: new Map(), statefulSet: null, pods: [], claims: [], restorePod: null },
      ...{ restores: [], recoveryPods: [] },
      ...{ nodes: [], issuer: inputs.issuer, capabilities: inputs.capabilities },
    };
    return planChildren(observed, children).filter(
      ({ type }) => type !== "createSecret" && type !== "updatePassword",
    );
  }

  async execute({ inputs }: Family, actions: readonly KubeAction[]): Promise<void> {
    for (const action of actions) {
      assert.ok(action.type !== "renewCertificates" && action.type !== "updatePassword");
      assert.ok(action.type !== "rotateKey" && action.type !== "deleteKeys");
      await execute(this.#connection, inputs.cluster, action);
    }
  }
}
