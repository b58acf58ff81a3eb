/** Checks that need the cluster's admission plugin, placement rules or monitoring CRDs. */
import assert from "node:assert/strict";
import type { KubeItem } from "../../harness/kube.test-kit.ts";
import { describeStatus, type Store } from "../../harness/store.test-kit.ts";
import { becomes, NotYet } from "../../harness/waiting.test-kit.ts";

const ZONE = "topology.kubernetes.io/zone";
/** The pod's security context as OpenShift would fill it in: a user that the image doesn't know. */
const ASSIGNED_IDS = {
  runAsNonRoot: true,
  runAsUser: 1_000_680_000,
  fsGroup: 1_000_680_000,
  seccompProfile: { type: "RuntimeDefault" },
};
const patience = { withinMs: 90_000 };

/** Creates a store of one member that may use only one zone, so that no zone is left over. */
export async function createInOneZone(store: Store): Promise<void> {
  const [node] = await store.kube.list(`/api/v1/nodes?labelSelector=${ZONE}`);
  const zone = node?.metadata.labels?.[ZONE] ?? assert.fail(`no node has the label ${ZONE}`);
  const podTemplate = { nodeSelector: { [ZONE]: zone }, securityContext: ASSIGNED_IDS };
  await store.create({ replicas: 1, podTemplate });
  await store.settles();
}

async function checkOwners(store: Store): Promise<void> {
  const keyRing = `/api/v1/namespaces/${store.namespace}/secrets/${store.name}-keyring`;
  for (const whenDeleted of ["Delete", "Retain", "Delete"]) {
    await store.change({ storage: { retention: { whenDeleted } } });
    const probe = async (): Promise<true | NotYet> => {
      const status = await store.status();
      const objects = [await store.kube.get(keyRing), ...(await store.claims())];
      const owned = objects.filter(({ metadata }) => (metadata.ownerReferences ?? []).length > 0);
      const expected = whenDeleted === "Delete" ? objects.length : 0;
      const isApplied = status.whenDeleted === whenDeleted && owned.length === expected;
      return isApplied || new NotYet(`${owned.length} have an owner\n${describeStatus(status)}`);
    };
    await becomes(`whenDeleted: ${whenDeleted} is applied`, probe, patience);
  }
}

async function checkRestoreTest(store: Store): Promise<void> {
  const { kube, namespace, name } = store;
  const at = ["-n", namespace];
  const stringData = { AWS_ACCESS_KEY_ID: "a", AWS_SECRET_ACCESS_KEY: "b" };
  const metadata = { name: "bucket", namespace };
  await kube.apply({ apiVersion: "v1", kind: "Secret", metadata, stringData });
  const bucket = { url: "s3://backups/store", endpoint: "http://127.0.0.1:9", region: "us-east-1" };
  // The pause keeps the member running, so that its zone stays occupied.
  const backup = { s3: { ...bucket, credentialsSecret: metadata.name } };
  await store.change({ backup, updatePolicy: { pause: true } });
  const cronJob = `cronjob/${name}-restore-test`;
  await kube.kubectl([...at, "wait", "--for=create", cronJob, "--timeout=90s"]);
  await kube.kubectl([...at, "create", "job", "restore-test", `--from=${cronJob}`]);
  const probe = async (): Promise<true | NotYet> => {
    const [pod] = await kube.pods(namespace, "job-name=restore-test");
    return pod?.spec.nodeName !== undefined || new NotYet(JSON.stringify(pod?.status ?? "no pod"));
  };
  await becomes("the restore test is scheduled", probe, patience);
  await kube.kubectl([...at, "delete", "job", "restore-test"]);
  await store.change({ backup: null, updatePolicy: null });
}

async function checkHibernation(store: Store): Promise<void> {
  const { kube, namespace, name } = store;
  const path = `/apis/monitoring.coreos.com/v1/namespaces/${namespace}/prometheusrules/${name}`;
  const hasAlerts = async (): Promise<boolean> =>
    JSON.stringify(await kube.find<KubeItem>(path)).includes('"KVClusterAbsent"');
  assert.equal(await hasAlerts(), true);
  await store.scale(0);
  await store.settles();
  const probe = async (): Promise<true | NotYet> => {
    const isQuiet = !(await hasAlerts()) && (await store.condition("Degraded"))?.status === "False";
    return isQuiet || new NotYet(describeStatus(await store.status()));
  };
  await becomes("the store has no alerts and isn't Degraded", probe, patience);
}

/** The checks of a store from `createInOneZone`, in order. They leave it hibernated. */
export const PLATFORM_CHECKS: Readonly<Record<string, (store: Store) => Promise<void>>> = {
  "the retention policy changes who owns the key ring and the volume": checkOwners,
  "the restore test is scheduled although every zone has a member": checkRestoreTest,
  "a hibernated store has no alerts and isn't Degraded": checkHibernation,
};
