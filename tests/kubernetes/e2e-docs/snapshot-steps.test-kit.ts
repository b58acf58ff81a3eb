/** The steps of volume-snapshots.md. A snapshot is a copy of the data directory on its own volume. */
import type { Stage } from "../harness/stage.test-kit.ts";
import type { Terminal } from "./terminal.test-kit.ts";

interface Context {
  readonly stage: Stage;
  readonly terminal: Terminal;
}

const SETTLE_MS = 8 * 60_000;
const SAVED_STATUS = "kvcluster.io/saved-status";
const STOPPED = "kubectl wait pod/store-0 pod/store-1 pod/store-2 --for=delete --timeout=3m";

/** Stops the nodes, and runs a script on the first two volumes, in a pod like the node's own. */
async function editVolumes({ stage, terminal }: Context, script: string): Promise<void> {
  const { kube, namespace } = stage;
  await terminal.run(`kubectl annotate kvc store kvcluster.io/hibernate=true && ${STOPPED}`);
  const set = await kube.get(`/apis/apps/v1/namespaces/${namespace}/statefulsets/store`);
  const {
    securityContext,
    containers: [node],
  } = Object(set).spec.template.spec;
  for (const claimName of ["data-store-0", "data-store-1"]) {
    const container = {
      name: "edit",
      image: node.image,
      securityContext: node.securityContext,
      command: ["node", "--eval", script],
      workingDir: "/volume",
      volumeMounts: [{ name: "data", mountPath: "/volume" }],
    };
    const volumes = [{ name: "data", persistentVolumeClaim: { claimName } }];
    const spec = { restartPolicy: "Never", securityContext, containers: [container], volumes };
    await kube.apply({
      apiVersion: "v1",
      kind: "Pod",
      metadata: { name: "edit", namespace },
      spec,
    });
    await terminal.run(`kubectl wait pod/edit --for=jsonpath={.status.phase}=Succeeded --timeout=3m &&
      kubectl delete pod edit`);
  }
}

/** Reverts two of three volumes, and lets their members elect a leader before the third starts. */
export async function rollBackMajority(context: Context): Promise<void> {
  const { stage, terminal } = context;
  const store = stage.store("store");
  const wake = "kubectl annotate kvc store kvcluster.io/hibernate-";
  await editVolumes(context, 'fs.cpSync("data", "snapshot", { recursive: true })');
  await terminal.run(wake);
  await store.becomesAvailable("True", SETTLE_MS);
  await store.settles(SETTLE_MS);
  await editVolumes(
    context,
    'fs.rmSync("data", { recursive: true }); fs.renameSync("snapshot", "data")',
  );
  await terminal.run(`kubectl patch kvc store --type=merge -p '{"spec":{"paused":true}}' && ${wake} &&
    kubectl scale statefulset store --replicas=2 &&
    kubectl wait statefulset/store --for=jsonpath={.status.readyReplicas}=2 --timeout=3m &&
    kubectl patch kvc store --type=merge -p '{"spec":{"paused":false}}' &&
    kubectl wait pod/store-2 --for=create --timeout=3m &&
    kubectl wait pod/store-2 --for='jsonpath={.status.containerStatuses[0].started}=true' --timeout=3m &&
    kubectl wait pod/store-0 pod/store-1 --for=condition=Ready=false --timeout=3m`);
}

/** Recreates the KVCluster without its status. The claims may be marked as from another namespace. */
export async function restoreObjects(
  { stage, terminal }: Context,
  [origin]: readonly string[],
): Promise<void> {
  const { kube, namespace } = stage;
  const resource = await stage.store("store").resource();
  await terminal.run(`kubectl delete kvc store && ${STOPPED}`);
  for (const { metadata } of await kube.list(
    `/api/v1/namespaces/${namespace}/persistentvolumeclaims`,
  )) {
    const saved = metadata.annotations?.[SAVED_STATUS];
    if (saved === undefined || origin === undefined) continue;
    const annotation = `${SAVED_STATUS}=${JSON.stringify({ ...JSON.parse(saved), namespace: origin })}`;
    await kube.kubectl([
      "-n",
      namespace,
      "annotate",
      "--overwrite",
      "pvc",
      metadata.name,
      annotation,
    ]);
  }
  const metadata = { name: "store", namespace, labels: { "velero.io/restore-name": "monday" } };
  await kube.apply({
    apiVersion: "kvcluster.io/v1alpha1",
    kind: "KVCluster",
    metadata,
    spec: resource.spec,
  });
}
