import assert from "node:assert/strict";
import { test } from "node:test";
import {
  childOf,
  clusterWith,
  inputsWith,
  templateField,
} from "../../../../testing/model/desired.ts";
import { childNames } from "../../names.ts";
import { nodeConfig } from "../config/node-config.ts";
import { valueAt } from "../json.ts";
import { archiveRestoreOf } from "./location.ts";
import { buildArchiveRestorePod, buildFollowerPod, buildPlanPod, requestOf } from "./pods.ts";

const s3 = { url: "s3://b/p", endpoint: "https://s3:9000", credentialsSecret: "bucket" };
const status = { backup: { timeline: "abc", periods: [], keysNeeded: [] } };

test("nodes get the backup settings and optional credentials, but never the recovery key", () => {
  const inputs = inputsWith({ backup: { s3, interval: "2m" } });
  assert.partialDeepStrictEqual(nodeConfig(inputs.cluster, inputs.issuer)["backup"], {
    url:
      "s3://b/p?endpoint=https%3A%2F%2Fs3%3A9000&" +
      "credentialsDirectory=%2Fetc%2Fkvcluster%2Farchive",
    intervalMs: 120_000,
    retentionMs: 14 * 86_400_000,
  });
  const volumes = templateField(inputs, "spec", "volumes");
  const sources = [{ secret: { name: "bucket", optional: true } }];
  assert.partialDeepStrictEqual(volumes, [{ projected: { sources } }]);
  assert.doesNotMatch(JSON.stringify(volumes), /recovery/);
});

test("pods that restore or test backups get the KMS sidecar, the service account and the egress rules", () => {
  const volumeMounts = [{ name: "kms", mountPath: "/run/kms" }];
  const egress = [{ ports: [{ port: 9000 }] }];
  const spec = {
    backup: { s3 },
    networkPolicy: { egress },
    encryption: { secretName: "ring", keyServiceSocket: "/run/kms/socket" },
    podTemplate: { volumeMounts, containers: [{ name: "kms", volumeMounts }] },
  };
  const inputs = inputsWith(spec, { cluster: clusterWith(spec, status) });
  const restore = archiveRestoreOf(inputs.cluster);
  assert.ok(restore);
  const policy = childOf(inputs, "NetworkPolicy/store-archive-egress")["spec"];
  assert.partialDeepStrictEqual(policy, { egress });
  const job = valueAt(childOf(inputs, "CronJob/store-restore-test"), "spec", "jobTemplate");
  for (const pod of [
    buildPlanPod(inputs, restore),
    buildFollowerPod(inputs, restore),
    buildArchiveRestorePod(inputs, restore, "{}"),
    valueAt(job, "spec", "template"),
  ]) {
    assert.partialDeepStrictEqual(pod, {
      metadata: { labels: valueAt(policy, "podSelector", "matchLabels") },
      spec: {
        serviceAccountName: "store",
        initContainers: [{ name: "kms", restartPolicy: "Always" }],
        containers: [{ args: ["--wait-for-key-service"], volumeMounts }],
      },
    });
  }
});

test("a restore from another store's archive uses that archive's credentials, and never falls back to an empty store", () => {
  const archive = { s3: { url: "s3://c/d", credentialsSecret: "other" }, ifEmpty: "StartBlank" };
  const inputs = inputsWith({ backup: { s3 }, bootstrap: { restore: { archive } } });
  const restore = archiveRestoreOf(inputs.cluster);
  assert.ok(restore?.ifEmpty === "Fail");
  const pod = JSON.stringify(buildArchiveRestorePod(inputs, restore, "$(HOME)/"));
  assert.match(pod, /"--plan","\$\$\(HOME\)\/".*"other"/);
  assert.doesNotMatch(pod, /"bucket"/);
});

test("the restore test's CronJob has a valid name even for the longest cluster name", () => {
  assert.equal(childNames("a".repeat(52)).restoreTest.length, 52);
});

test("only restore pods get the archive's asOf option, but all pods get the bucket's encryption and proxy settings", () => {
  const env = [{ name: "HTTPS_PROXY", value: "http://proxy:3128" }];
  const backup = { s3: { ...s3, serverSideEncryption: "aws:kms", kmsKeyId: "alias/a" } };
  const podsFor = (asOf: string) => {
    const spec = { backup, podTemplate: { env }, bootstrap: { restore: { archive: { asOf } } } };
    const inputs = inputsWith(spec, { cluster: clusterWith(spec, status) });
    const restore = archiveRestoreOf(inputs.cluster) ?? assert.fail();
    const request = requestOf(inputs.cluster, restore);
    const readers = [buildPlanPod(inputs, restore), buildArchiveRestorePod(inputs, restore, "{}")];
    const nodes = [nodeConfig(inputs.cluster, inputs.issuer), templateField(inputs, "spec")];
    return { request, readers, others: [nodes, childOf(inputs, "CronJob/store-restore-test")] };
  };
  const { request, readers, others } = podsFor("2026-05-04T13:59:00+02:00");
  for (const text of [...readers, ...others].map((one) => JSON.stringify(one))) {
    assert.match(text, /serverSideEncryption=aws%3Akms&kmsKeyId=alias%2Fa/);
    assert.match(text, /HTTPS_PROXY/);
  }
  for (const pod of readers) assert.match(JSON.stringify(pod), /asOf=2026-05-04T13%3A59%3A00%2B02/);
  assert.doesNotMatch(JSON.stringify(others), /asOf/);
  assert.notEqual(podsFor("2026-05-04T13:58:00Z").request, request, "a new time needs a new plan");
});

test("backups are labeled with the KVCluster's name, and the pod that plans a restore is told whose restore it is", () => {
  const argsOf = (bootstrap: object): string => {
    const inputs = inputsWith({ backup: { s3 }, bootstrap });
    const restore = archiveRestoreOf(inputs.cluster) ?? assert.fail();
    return JSON.stringify(buildPlanPod(inputs, restore)["spec"]);
  };
  const { cluster, issuer } = inputsWith({ backup: { s3 } });
  const { name, namespace, uid } = cluster.metadata;
  assert.partialDeepStrictEqual(nodeConfig(cluster, issuer)["backup"], { name, namespace });
  assert.ok(argsOf({}).includes(`"--allow-empty","--owner=${namespace}/${name}"`));
  assert.doesNotMatch(argsOf({ restore: { archive: {} } }), /--owner|--standby/);
  const promoted = argsOf({ restore: { archive: { follow: true, promote: "Planned" } } });
  assert.ok(promoted.includes(`"--standby","${uid}"`));
});
