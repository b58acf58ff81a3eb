/**
 * The steps that docs pages invoke with `<!-- test: step NAME ARGUMENTS -->`. A step sets up the
 * page's situation, or does what it describes only in prose. It never repeats a page's command.
 */
import assert from "node:assert/strict";
import { join } from "node:path";
import { buildSync } from "esbuild";
import { parse, stringify } from "yaml";
import { choosePort } from "../../integration/harness/ports.test-kit.ts";
import type { KubeItem } from "../harness/kube.test-kit.ts";
import type { Stage } from "../harness/stage.test-kit.ts";
import { API, describeStatus } from "../harness/store.test-kit.ts";
import { becomes, NotYet } from "../harness/waiting.test-kit.ts";
import { Application } from "./application.test-kit.ts";
import { archiveToVersionedBucket, deleteArchive } from "./bucket-steps.test-kit.ts";
import { restoreObjects, rollBackMajority } from "./snapshot-steps.test-kit.ts";
import type { Terminal } from "./terminal.test-kit.ts";
import type { Workspace } from "./workspace.test-kit.ts";

export interface StepContext {
  readonly stage: Stage;
  readonly workspace: Workspace;
  /** The terminal in which the docs page's commands run. */
  readonly terminal: Terminal;
  application: Application | null;
  /** Fails if a request of the application has failed, unless the page has declared an outage. */
  checkApplication(): Promise<void>;
}

type Step = (context: StepContext, args: readonly string[]) => Promise<void>;

const SETTLE_MS = 8 * 60_000;
const SAMPLES = "manifests/samples";

export async function createStore(context: StepContext): Promise<void> {
  await context.terminal.run(`kubectl apply -f ${SAMPLES}/kvcluster.yaml`);
  await context.stage.store("store").settles(SETTLE_MS);
  await context.terminal.run(`kubectl apply -f ${SAMPLES}/app-with-service-account-token.yaml`);
  await watchApplication(context);
}

async function watchApplication(context: StepContext): Promise<void> {
  context.application = await Application.find(context.stage.kube, context.stage.namespace);
}

async function stopWatchingApplication(context: StepContext): Promise<void> {
  await context.checkApplication();
  context.application = null;
}

/** Fails if other namespaces have KVClusters, which cluster-wide commands could affect. */
export async function requireNoOtherStores({ stage }: StepContext): Promise<void> {
  const { items = [] } = (await stage.kube.find<{ items: KubeItem[] }>(`${API}/kvclusters`)) ?? {};
  const others = items
    .filter(({ metadata }) => metadata.namespace !== stage.namespace)
    .map(({ metadata }) => `${metadata.namespace}/${metadata.name}`);
  assert.deepEqual(others, [], "this page would delete KVClusters that aren't the test's");
}

async function settle({ stage }: StepContext): Promise<void> {
  await stage.store("store").settles(SETTLE_MS);
}

async function changeSpec(context: StepContext, spec: Record<string, unknown>): Promise<void> {
  await context.stage.store("store").change(spec);
  await settle(context);
}

async function createEmptyClaims({ stage }: StepContext): Promise<void> {
  const claims = [0, 1, 2].map((ordinal) => ({
    apiVersion: "v1",
    kind: "PersistentVolumeClaim",
    metadata: { name: `data-store-${ordinal}`, namespace: stage.namespace },
    spec: { accessModes: ["ReadWriteOnce"], resources: { requests: { storage: "1Gi" } } },
  }));
  await stage.kube.apply(...claims);
}

/** Copies the default storage class, to use where the docs' commands name the class `fast`. */
async function createStorageClass({ stage, workspace }: StepContext): Promise<void> {
  const { kube, namespace } = stage;
  const isDefault = ({ metadata }: KubeItem): boolean =>
    metadata.annotations?.["storageclass.kubernetes.io/is-default-class"] === "true";
  const original = (await kube.list("/apis/storage.k8s.io/v1/storageclasses")).find(isDefault);
  // With this owner, Kubernetes deletes the storage class together with the namespace.
  const { uid } = (await kube.get(`/api/v1/namespaces/${namespace}`)).metadata;
  const ownerReferences = [{ apiVersion: "v1", kind: "Namespace", name: namespace, uid }];
  const name = `${namespace}-fast`;
  await kube.apply({
    ...original,
    apiVersion: "storage.k8s.io/v1",
    kind: "StorageClass",
    metadata: { name, ownerReferences },
  });
  workspace.placeholders.set('"fast"', `"${name}"`);
}

/** Destroys the volumes and pods with the given ordinals, which must be a majority. */
async function loseVolumes(context: StepContext, ordinals: readonly string[]): Promise<void> {
  const pods = ordinals.map((ordinal) => `store-${ordinal}`);
  const claims = pods.map((pod) => `data-${pod}`);
  await context.terminal.run(
    `kubectl delete pvc ${claims.join(" ")} --wait=false &&
    kubectl delete pod ${pods.join(" ")} --force --grace-period=0`,
  );
  await context.stage.store("store").becomesAvailable("False", SETTLE_MS);
}

/** Waits until the store's condition Degraded has the given reason. */
async function awaitDegraded({ stage }: StepContext, [reason]: readonly string[]): Promise<void> {
  const store = stage.store("store");
  await becomes(
    `Degraded has the reason ${reason}`,
    async () =>
      (await store.condition("Degraded"))?.reason === reason ||
      new NotYet(describeStatus(await store.status())),
    { withinMs: SETTLE_MS },
  );
}

/** Runs the sample backup CronJob once, and points the sample restore to its file. */
async function runBackupJob({ stage, terminal, workspace }: StepContext): Promise<void> {
  const { restore } = parse(workspace.read(`${SAMPLES}/restored.yaml`)).spec.bootstrap;
  const rename = `mv /backups/store-*.kvsnap /backups/${restore.persistentVolumeClaim.path}`;
  const sample = workspace.read(`${SAMPLES}/backup.yaml`).replace("10Gi", "512Mi");
  const input = sample.replace(/^( *)kv snapshot save .*$/m, `$&\n$1${rename}`);
  await stage.kube.kubectl(["apply", "-n", stage.namespace, "-f", "-"], { input });
  // Give the claim the labels that Helm or Argo CD would set for a release named "store".
  await terminal.run(
    `kubectl label pvc backups app.kubernetes.io/name=kvcluster app.kubernetes.io/instance=store &&
    kubectl create job --from=cronjob/store-backup now &&
    kubectl wait job/now --for=condition=Complete --timeout=5m &&
    kubectl delete job now --cascade=foreground`,
  );
}

/** Makes the running store a Helm release whose values set the fields that kubectl changes. */
async function adoptWithHelm({ terminal, workspace }: StepContext): Promise<void> {
  const { spec } = parse(workspace.read(`${SAMPLES}/kvcluster.yaml`));
  workspace.write("values.yaml", stringify({ spec: { ...spec, updatePolicy: { pause: false } } }));
  await terminal.run(
    "helm install store charts/kvcluster -f values.yaml --take-ownership --force-conflicts",
  );
}

/** Applies the page's `kms.yaml`, with the test plugin in place of the example image. */
async function addKeyService(context: StepContext): Promise<void> {
  const { stage, terminal, workspace } = context;
  buildSync({
    entryPoints: [join(import.meta.dirname, "kms-sidecar.ts")],
    outfile: workspace.path("plugin.mjs"),
    bundle: true,
    platform: "node",
    format: "esm",
  });
  await terminal.run("kubectl create configmap kms-plugin --from-file=plugin.mjs");
  const { spec } = parse(workspace.read("kms.yaml"));
  const [sidecar] = spec.podTemplate.containers;
  spec.podTemplate.volumes.push({ name: "plugin", configMap: { name: "kms-plugin" } });
  sidecar.volumeMounts.push({ name: "plugin", mountPath: "/plugin" });
  Object.assign(sidecar, {
    image: stage.images.node,
    command: ["node", "/plugin/plugin.mjs"],
    args: [spec.encryption.keyServiceSocket],
    securityContext: { allowPrivilegeEscalation: false, capabilities: { drop: ["ALL"] } },
  });
  await changeSpec(context, spec);
}

async function awaitMonitoring(context: StepContext): Promise<void> {
  const { kube, namespace } = context.stage;
  const api = "/apis/monitoring.coreos.com/v1";
  await becomes(
    "the operator has created the ServiceMonitor",
    () => kube.get(`${api}/namespaces/${namespace}/servicemonitors/store`),
    { withinMs: SETTLE_MS },
  );
}

/** Runs `make run` and points `kv` at it. Returns the port of its etcd API. */
async function startLocalCluster(
  { terminal, workspace }: StepContext,
  env: Readonly<Record<string, string>> = {},
): Promise<number> {
  const { ports } = workspace;
  await workspace.serve("make run", /Ctrl-C stops everything/, { NODES: "1", ...env });
  const scheme = env["TLS"] === "1" ? "https" : "http";
  await terminal.run(`export KV_ENDPOINTS=${scheme}://127.0.0.1:${ports["BALANCER_PORT"]}`);
  return Number(ports["ETCD_PORT_BASE"]);
}

async function stopLocalCluster({ workspace }: StepContext): Promise<void> {
  await workspace.stopServers();
  workspace.placeholders.set("DATA_DIR", ".data/node-1/data");
}

async function loseLocalQuorum(context: StepContext): Promise<void> {
  await startLocalCluster(context, { NODES: "3" });
  await context.workspace.stopServers();
  await context.terminal.run("rm -r .data/node-[12]/data");
}

/** Writes `node-1.yaml`: the local cluster's configuration, with a blank data directory. */
function configureBlankNode({ workspace }: StepContext): Promise<void> {
  const config = parse(workspace.read(".data/node-1/config.yaml"));
  workspace.write("node-1.yaml", stringify({ ...config, dataDir: workspace.path("blank") }));
  return Promise.resolve();
}

/** Starts two nodes from the page's `node-1.yaml`. The second has the next ports. */
async function startNodes({ workspace }: StepContext): Promise<void> {
  const config = workspace.read("node-1.yaml");
  const listen = { http: "127.0.0.1:5001", peer: "127.0.0.1:5101", metrics: "127.0.0.1:8001" };
  workspace.write(
    "node-2.yaml",
    config.replaceAll(/(node|data)-1/g, "$1-2") + stringify({ listen }),
  );
  for (const name of ["node-1", "node-2"]) {
    const command = `node node/src/bin/main.ts --config ${name}.yaml`;
    await workspace.serve(command, /"serving"/);
  }
}

/** Starts an etcd that requires client certificates, and a local cluster to copy it to. */
async function startEtcdAndTarget(context: StepContext): Promise<void> {
  const { terminal, workspace } = context;
  // One self-signed certificate serves as the CA, the server's and the client's.
  await terminal.run(
    `openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=etcd \\
      -addext subjectAltName=IP:127.0.0.1 -keyout client-key.pem -out client.pem &&
    cp client.pem etcd-ca.pem`,
  );
  const url = `https://127.0.0.1:${await choosePort()}`;
  await workspace.serve(
    `etcd --listen-client-urls ${url} --advertise-client-urls ${url} \\
      --listen-peer-urls http://127.0.0.1:${await choosePort()} --client-cert-auth \\
      --cert-file client.pem --key-file client-key.pem --trusted-ca-file etcd-ca.pem`,
    /serving client traffic/,
  );
  await terminal.run(
    `etcdctl --endpoints ${url} --cacert etcd-ca.pem --cert client.pem --key client-key.pem \\
      put a 1`,
  );
  const port = await startLocalCluster(context, { TLS: "1", KV_DATA: "target", SAMPLES: "0" });
  await terminal.run("unset KV_ENDPOINTS; cp target/token token; cp target/ca.pem store-ca.pem");
  workspace.placeholders.set(/https:\/\/etcd-\d:2379/g, url);
  workspace.placeholders.set("https://store:2379", `https://127.0.0.1:${port}`);
}

/** Builds a docs test step that runs one shell command in the terminal of the page's test. */
function shellStep(command: (args: string) => string): Step {
  return async ({ terminal }, args) => {
    assert.ok(args.every((arg) => /^[\w.-]+$/.test(arg)));
    await terminal.run(command(args.join(" ")));
  };
}

export const steps: Readonly<Record<string, Step>> = {
  "create-store": createStore,
  "watch-application": watchApplication,
  "stop-watching-application": stopWatchingApplication,
  "require-no-other-stores": requireNoOtherStores,
  settle,
  "await-degraded": awaitDegraded,
  "lose-volumes": loseVolumes,
  "roll-back-majority": rollBackMajority,
  "restore-objects": restoreObjects,
  "create-empty-claims": createEmptyClaims,
  "create-storage-class": createStorageClass,
  "run-backup-job": runBackupJob,
  "adopt-with-helm": adoptWithHelm,
  "add-key-service": addKeyService,
  "create-argo-cd-config": async ({ stage, terminal, workspace }) => {
    workspace.placeholders.set("-n argocd", `-n ${stage.namespace}`);
    await terminal.run("kubectl create configmap argocd-cm");
  },
  "await-monitoring": awaitMonitoring,
  "allow-shared-zones": async (context) => {
    await context.stage.store("store").allowSharedZones();
    await settle(context);
  },
  "audit-to-stdout": (context) => changeSpec(context, { settings: { audit: { file: "-" } } }),
  "delete-secret": shellStep((name) => `kubectl delete secret ${name}`),
  "delete-store": shellStep(
    (name) =>
      `kubectl delete kvc ${name} && kubectl delete pvc,secret,cm -l kvcluster.io/cluster=${name}`,
  ),
  "start-local-cluster": async (context) => {
    const log = context.workspace.path("node-1-audit.log");
    context.workspace.placeholders.set("/var/log/kvcluster/node-1-audit.log", log);
    await startLocalCluster(context, { KVCLUSTER_AUDIT_FILE: log });
  },
  "stop-local-cluster": stopLocalCluster,
  "lose-local-quorum": loseLocalQuorum,
  "configure-blank-node": configureBlankNode,
  "archive-to-versioned-bucket": archiveToVersionedBucket,
  "delete-archive": deleteArchive,
  "start-nodes": startNodes,
  "start-etcd-and-target": startEtcdAndTarget,
};
