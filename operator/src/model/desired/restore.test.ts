import assert from "node:assert/strict";
import { test } from "node:test";
import {
  CLUSTER_UID,
  childOf,
  container,
  type Fields,
  inputsWith,
} from "../../../testing/model/desired.ts";
import type { RestoreSpec } from "../api/types.ts";
import { selectorLabels } from "../names.ts";
import { valueAt } from "./json.ts";
import {
  buildInspectionPod,
  buildRestoreClaim,
  buildRestorePod,
  buildSalvagePod,
} from "./restore.ts";

const fromVolume: RestoreSpec = {
  persistentVolumeClaim: { claimName: "backups", path: "daily/monday.kvsnap" },
  timeoutSeconds: 600,
};
const inputs = inputsWith({ storage: { size: "5Gi", storageClassName: "fast" } });

function podOf(restore: RestoreSpec): { readonly spec: Fields; readonly container: Fields } {
  const spec = buildRestorePod(inputs, restore)["spec"] as Fields;
  const [only] = spec["containers"] as Fields[];
  return { spec, container: only ?? {} };
}

function named(list: unknown, name: string): Fields {
  return (list as Fields[]).find((one) => one["name"] === name) ?? {};
}

test("the restore's claim is identical to the one that the StatefulSet would create", () => {
  const template = valueAt(childOf(inputs, "StatefulSet/store"), "spec", "volumeClaimTemplates");
  const { metadata, spec } = buildRestoreClaim(inputs, "hash");
  const [expected] = template as Fields[];
  assert.deepEqual(spec, valueAt(expected, "spec"));
  assert.deepEqual(metadata.labels, valueAt(expected, "metadata", "labels"));
  assert.equal(metadata.name, "data-store-0");
  const kept = valueAt(expected, "metadata", "annotations") as Fields;
  assert.deepEqual(metadata.annotations, {
    ...kept,
    "kvcluster.io/restore-for": CLUSTER_UID,
    "kvcluster.io/restore-request": "hash",
  });
});

test("the restore pod uses the name of the node with ordinal 0, and has only the permissions and files that it needs", () => {
  const { spec, container: tool } = podOf(fromVolume);
  const node = container(inputs);
  for (const field of ["image", "imagePullPolicy", "resources", "securityContext"]) {
    assert.deepEqual(tool[field], node[field], field);
  }
  assert.deepEqual((tool["env"] as Fields[])[0], { name: "KVCLUSTER_NAME", value: "store-0" });
  assert.equal(valueAt(spec, "securityContext", "runAsNonRoot"), true);
  assert.equal(spec["automountServiceAccountToken"], false);
  assert.equal(spec["activeDeadlineSeconds"], 600);
  const mounts = (tool["volumeMounts"] as Fields[]).map(({ name, readOnly }) => [name, readOnly]);
  assert.deepEqual(mounts, [
    ["data", undefined],
    ["config", true],
    ["keyring", true],
    ["backup", true],
  ]);
  assert.deepEqual(
    (spec["volumes"] as Fields[]).map(({ name }) => name),
    mounts.map(([name]) => name),
  );
});

test("no Service or StatefulSet selects the restore pod", () => {
  const { labels = {} } = buildRestorePod(inputs, fromVolume).metadata;
  const selector = Object.entries(selectorLabels("store"));
  assert.equal(
    selector.every(([name, value]) => labels[name] === value),
    false,
  );
});

test("a backup is restored from a file on a volume, or from a URL whose Secret is only mounted", () => {
  const file = podOf(fromVolume);
  assert.equal((file.container["args"] as string[])[0], "/backup/daily/monday.kvsnap");
  const url = "https://backups.example/monday.kvsnap";
  const plain = podOf({ http: { url }, timeoutSeconds: 600 });
  assert.equal((plain.container["args"] as string[])[0], url);
  assert.deepEqual(named(plain.spec["volumes"], "backup"), {});
  const authorization = { secretKeyRef: { name: "access", key: "token" } };
  const secured = podOf({ http: { url, authorization }, timeoutSeconds: 600 });
  assert.deepEqual(named(secured.spec["volumes"], "backup")["secret"], {
    secretName: "access",
    defaultMode: 0o400,
    items: [{ key: "token", path: "authorization" }],
  });
  assert.deepEqual((secured.container["args"] as string[]).slice(0, 3), [
    url,
    "--authorization-file",
    "/backup/authorization",
  ]);
});

const job = {
  pod: "store-2-job",
  claim: { name: "data-store-2" },
  subject: "s",
  generation: 2,
  skipArchive: false,
};

test("recovery pods mount a member's old volume read-only, and the pod that inspects it mounts no Secret", () => {
  const source = { name: "backup", persistentVolumeClaim: { claimName: "data-store-2" } };
  assert.deepEqual(valueAt(buildInspectionPod(inputs, job), "spec", "volumes"), [source]);
  const spec = buildSalvagePod(inputs, job)["spec"];
  const claim = named(valueAt(spec, "volumes"), "data")["persistentVolumeClaim"];
  assert.deepEqual(claim, { claimName: "data2-store-0" });
  for (const pod of [buildInspectionPod(inputs, job), buildSalvagePod(inputs, job)]) {
    const tool = named(valueAt(pod, "spec", "containers"), "restore");
    assert.equal(named(tool["volumeMounts"], "backup")["readOnly"], true);
  }
});

test("the pod that recovers a surviving member's data mounts the backup archive, unless skipArchive is set", () => {
  const archived = inputsWith({ backup: { persistentVolumeClaim: { claimName: "a", path: "p" } } });
  const reading = JSON.stringify(buildSalvagePod(archived, job));
  assert.match(reading, /archive-of.*"--archive","file:.*"claimName":"a"/);
  const skipping = JSON.stringify(buildSalvagePod(archived, { ...job, skipArchive: true }));
  assert.match(skipping, /"--skip-archive"/);
  assert.doesNotMatch(skipping, /"claimName":"a"/);
});

test("restore and recovery pods get the KMS plugin sidecar from the pod template, but no other sidecars", () => {
  const socket = { name: "kms", mountPath: "/run/kms/" };
  const plugin = { name: "plugin", volumeMounts: [socket] };
  const withKeyService = inputsWith({
    encryption: { keyServiceSocket: "/run/kms/socket" },
    podTemplate: {
      volumeMounts: [socket, { name: "logs", mountPath: "/run/k" }],
      containers: [
        { ...plugin, volumeMounts: [socket, { name: "node-tls", mountPath: "/tls" }] },
        { name: "shipper", volumeMounts: [{ name: "logs", mountPath: "/logs" }] },
      ],
    },
  });
  const pods = [buildSalvagePod(withKeyService, job), buildRestorePod(withKeyService, fromVolume)];
  for (const { spec } of pods) {
    assert.deepEqual(valueAt(spec, "initContainers"), [{ ...plugin, restartPolicy: "Always" }]);
    const { args } = named(valueAt(spec, "containers"), "restore");
    assert.ok((args as string[]).includes("--wait-for-key-service"));
  }
  assert.equal(
    valueAt(buildInspectionPod(withKeyService, job), "spec", "initContainers"),
    undefined,
  );
});
