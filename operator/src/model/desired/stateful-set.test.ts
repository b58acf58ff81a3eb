import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { test } from "node:test";
import { fullSpec } from "../../../../tests/kubernetes/api/specs.test-kit.ts";
import {
  childOf,
  clusterWith,
  container,
  inputsWith,
  templateField,
} from "../../../testing/model/desired.ts";
import { CONFIG_ANNOTATION, ownVolumes } from "../names.ts";
import { SHUTDOWN_GRACE_MS } from "./config/node-config.ts";
import { valueAt } from "./json.ts";

function names(list: unknown): unknown[] {
  return (list as { name: string }[]).map(({ name }) => name);
}

function env(spec: object): Record<string, unknown> {
  return Object.fromEntries(
    (container(inputsWith(spec))["env"] as { name: string; value?: string }[]).map(
      ({ name, value }) => [name, value],
    ),
  );
}

test("an operator upgrade restarts no pods of unchanged clusters", () => {
  const digest = (tls: object): string => {
    const inputs = inputsWith({ tls });
    const settings = childOf(inputs, "ConfigMap/store-config")["data"];
    const text = JSON.stringify([templateField(inputs), settings]);
    return createHash("sha256").update(text).digest("hex").slice(0, 16);
  };
  const reported =
    "The pods' template or settings changed, so a new operator restarts all pods of existing " +
    "clusters. If it has to, put the new digests here.";
  const now = { operator: digest({ mode: "Operator" }), disabled: digest({ mode: "Disabled" }) };
  assert.deepEqual(now, { operator: "0fa24e849bc86e2d", disabled: "a42613eda6eb0f6c" }, reported);
});

test("the StatefulSet starts pods in parallel, leaves restarts to the planner and retains claims", () => {
  const set = childOf(inputsWith({}, { replicas: 4 }), "StatefulSet/store");
  assert.equal(valueAt(set, "spec", "replicas"), 4);
  assert.equal(valueAt(set, "spec", "serviceName"), "store-peers");
  assert.equal(valueAt(set, "spec", "podManagementPolicy"), "Parallel");
  assert.deepEqual(valueAt(set, "spec", "updateStrategy"), { type: "OnDelete" });
  assert.deepEqual(valueAt(set, "spec", "persistentVolumeClaimRetentionPolicy"), {
    whenDeleted: "Retain",
    whenScaled: "Retain",
  });
});

test("claims have the size and class of the spec, and no class when it names none", () => {
  const claim = (storage: object): unknown => {
    const list = valueAt(
      childOf(inputsWith({ storage }), "StatefulSet/store"),
      "spec",
      "volumeClaimTemplates",
    );
    return (list as unknown[])[0];
  };
  assert.deepEqual(valueAt(claim({ size: "5Gi" }), "spec"), {
    accessModes: ["ReadWriteOnce"],
    volumeMode: "Filesystem",
    resources: { requests: { storage: "5Gi" } },
  });
  assert.equal(valueAt(claim({ storageClassName: "fast" }), "spec", "storageClassName"), "fast");
});

test("a node learns its name and addresses from its pod", () => {
  assert.deepEqual(env({ tls: { mode: "Disabled" } }), {
    KVCLUSTER_NAME: undefined,
    KV_POD_NAMESPACE: undefined,
    KV_POD_ZONE: undefined,
    KVCLUSTER_CONFIG: "/etc/kvcluster/config/node.yaml",
    KVCLUSTER_ADVERTISE_PEER_ADDRESS: "$(KVCLUSTER_NAME).store-peers.$(KV_POD_NAMESPACE).svc:5100",
    KVCLUSTER_ADVERTISE_CLIENT_ADDRESS:
      "http://$(KVCLUSTER_NAME).store-peers.$(KV_POD_NAMESPACE).svc:5000",
    KVCLUSTER_PEERS_TLS_CERTIFICATE_FILE: "/etc/kvcluster/peer-tls/$(KVCLUSTER_NAME).crt",
    KVCLUSTER_PEERS_TLS_KEY_FILE: "/etc/kvcluster/peer-key/tls.key",
    KVCLUSTER_PEERS_TLS_CA_FILE: "/etc/kvcluster/peer-tls/ca.crt",
  });
  const [first] = container(inputsWith())["env"] as unknown[];
  assert.equal(valueAt(first, "valueFrom", "fieldRef", "fieldPath"), "metadata.name");
});

test("an in-place resize restarts the node for memory, but not for CPU", () => {
  assert.deepEqual(container(inputsWith())["resizePolicy"], [
    { resourceName: "cpu", restartPolicy: "NotRequired" },
    { resourceName: "memory", restartPolicy: "RestartContainer" },
  ]);
});

test("V8's heap size is derived from the memory limit, and left to V8 without one", () => {
  const heap = (memory: string): unknown =>
    env({ resources: { limits: { memory } } })["NODE_OPTIONS"];
  assert.equal(heap("4Gi"), "--max-old-space-size-percentage=37.5");
  assert.equal(heap("256Mi"), heap("4Gi"));
  assert.equal("NODE_OPTIONS" in env({ resources: { limits: { cpu: "1" } } }), false);
});

test("the probes use the node's actual health routes on the metrics port", () => {
  const node = container(inputsWith());
  const routes = ["startupProbe", "livenessProbe", "readinessProbe"].map((probe) => [
    valueAt(node, probe, "httpGet", "path"),
    valueAt(node, probe, "httpGet", "port"),
  ]);
  assert.deepEqual(routes, [
    ["/startupz", "metrics"],
    ["/livez", "metrics"],
    ["/readyz", "metrics"],
  ]);
});

test("the termination grace period covers the preStop hook, the drain and running requests", () => {
  const graceMs =
    Number(templateField(inputsWith(), "spec", "terminationGracePeriodSeconds")) * 1000;
  const hookMsMax = 8000;
  assert.ok(graceMs >= 2 * (hookMsMax + SHUTDOWN_GRACE_MS));
  assert.deepEqual(valueAt(container(inputsWith()), "lifecycle", "preStop", "exec", "command"), [
    "node",
    "/app/node/dist/pre-stop.js",
  ]);
});

test("a pod runs unprivileged, can write only to its volume, and has no service account token", () => {
  const spec = templateField(inputsWith(), "spec");
  assert.equal(valueAt(spec, "automountServiceAccountToken"), false);
  assert.equal(valueAt(spec, "enableServiceLinks"), false);
  assert.deepEqual(valueAt(spec, "securityContext"), {
    runAsNonRoot: true,
    runAsUser: 10_001,
    runAsGroup: 10_001,
    fsGroup: 10_001,
    fsGroupChangePolicy: "OnRootMismatch",
    seccompProfile: { type: "RuntimeDefault" },
  });
  assert.deepEqual(container(inputsWith())["securityContext"], {
    allowPrivilegeEscalation: false,
    readOnlyRootFilesystem: true,
    capabilities: { drop: ["ALL"] },
  });
  const mounts = container(inputsWith())["volumeMounts"] as { name: string; readOnly?: true }[];
  const writable = mounts.filter(({ readOnly }) => readOnly !== true);
  assert.deepEqual(names(writable), ["data"]);
});

test("the spec's security contexts replace the defaults, for platforms that assign user IDs", () => {
  const contexts = (podTemplate: object): unknown[] => [
    templateField(inputsWith({ podTemplate }), "spec", "securityContext"),
    container(inputsWith({ podTemplate }))["securityContext"],
  ];
  assert.deepEqual(contexts({ securityContext: {}, containerSecurityContext: {} }), [{}, {}]);
  const own = { runAsUser: 1_000_650_000 };
  assert.deepEqual(contexts({ securityContext: own, containerSecurityContext: own }), [own, own]);
});

test("the environment variables, volumes and containers in spec.podTemplate are added to the generated pod template", () => {
  const sidecar = { name: "proxy", image: "example/proxy:1" };
  const podTemplate = {
    env: [{ name: "TZ", value: "UTC" }],
    volumes: [{ name: "scratch", emptyDir: {} }],
    volumeMounts: [{ name: "scratch", mountPath: "/scratch" }],
    initContainers: [{ name: "prepare", image: "example/prepare:1" }],
    containers: [sidecar],
  };
  const field = (name: string, spec = {}): unknown[] =>
    (templateField(inputsWith(spec), "spec", name) ?? []) as unknown[];
  for (const name of ["volumes", "initContainers", "containers"] as const) {
    const expected = [...field(name), ...podTemplate[name]];
    assert.equal(field(name, { podTemplate }).length, expected.length, name);
    assert.deepEqual(field(name, { podTemplate }).at(-1), podTemplate[name].at(-1));
  }
  const [node] = field("containers", { podTemplate }) as { [field: string]: unknown[] }[];
  assert.deepEqual(node?.["env"]?.at(-1), podTemplate.env[0]);
  assert.deepEqual(node?.["volumeMounts"]?.at(-1), podTemplate.volumeMounts[0]);
});

test("after a recovery renames the data volume claim template, all containers mount the volume by its new name", () => {
  const volumeMounts = [{ name: "data", mountPath: "/peek" }];
  const sidecar = { name: "sidecar", image: "example/sidecar:1", volumeMounts };
  const podTemplate = { volumeMounts, containers: [sidecar], initContainers: [sidecar] };
  const cluster = clusterWith({ podTemplate }, { volumeGeneration: 2 });
  const set = JSON.stringify(childOf(inputsWith({}, { cluster }), "StatefulSet/store"));
  assert.deepEqual(set.match(/"name":"data\d*"/g), Array(5).fill('"name":"data2"'));
});

test("the names of the operator's volumes are all reserved by the schema", () => {
  const issuers = fullSpec["auth"];
  const volumes = templateField(inputsWith({ auth: issuers }), "spec", "volumes");
  for (const name of names(volumes)) assert.ok(ownVolumes.includes(String(name)), String(name));
});

test("Secrets are mounted key by key, and only the node can read them", () => {
  const inputs = inputsWith({ tls: { mode: "Disabled" } });
  const volumes = templateField(inputs, "spec", "volumes") as unknown[];
  const secrets = volumes.flatMap((volume) => valueAt(volume, "secret") ?? []);
  const ofMembers = (end: string): string[] =>
    Array.from({ length: 9 }, (_, n) => `store-${n}${end}`);
  assert.deepEqual(secrets, [
    {
      secretName: "store-auth",
      defaultMode: 0o400,
      items: [{ key: "jwt-secret", path: "jwt-secret" }],
    },
    {
      secretName: "store-keyring",
      defaultMode: 0o400,
      items: [{ key: "key-ring.json", path: "key-ring.json" }],
    },
    {
      secretName: "store-peer",
      defaultMode: 0o400,
      items: [{ key: "peer-secret", path: "peer-secret" }],
    },
    ...[["ca.crt", ...ofMembers(".crt")], ofMembers(".key")].map((keys) => ({
      secretName: "store-peer-certificates",
      defaultMode: 0o400,
      items: keys.map((key) => ({ key, path: key })),
    })),
  ]);
  const own = inputsWith({ encryption: { secretName: "mine" } });
  const ring = (templateField(own, "spec", "volumes") as { name: string }[]).find(
    ({ name }) => name === "keyring",
  );
  assert.equal(valueAt(ring, "secret", "secretName"), "mine");
});

test("an issuer whose keys are downloaded needs no volume", () => {
  const issuer = { name: "a", issuer: "https://a", audiences: ["kv"], jwksUrl: "https://a/keys" };
  const mounted = names(container(inputsWith({ auth: { issuers: [issuer] } }))["volumeMounts"]);
  assert.ok(!mounted.includes("issuers"));
});

test("every mount refers to a volume of the pod or to its claim", () => {
  const issuers = [
    {
      name: "login",
      issuer: "https://login.example",
      audiences: ["kv"],
      jwks: { configMapKeyRef: { name: "keys", key: "set" } },
    },
  ];
  const inputs = inputsWith({ auth: { issuers } });
  const mounted = names(container(inputs)["volumeMounts"]);
  const volumes = names(templateField(inputs, "spec", "volumes"));
  assert.deepEqual(mounted.toSorted(), [...volumes, "data"].toSorted());
  const projected = (templateField(inputs, "spec", "volumes") as { name: string }[]).find(
    ({ name }) => name === "issuers",
  );
  assert.deepEqual(valueAt(projected, "projected", "sources"), [
    { configMap: { name: "keys", items: [{ key: "set", path: "login.json" }], optional: true } },
  ]);
});

test("changing a node.yaml setting restarts the pods, but changing a policy or a signing key doesn't", () => {
  const template = (spec: object, jwks = "{}"): unknown =>
    templateField(inputsWith(spec, { issuer: { type: "known", issuers: ["https://api"], jwks } }));
  const annotation = (spec: object): unknown =>
    valueAt(template(spec), "metadata", "annotations", CONFIG_ANNOTATION);
  assert.notEqual(annotation({ logLevel: "debug" }), annotation({}));
  const grants = [{ prefix: "a/", verbs: ["read"] }];
  const policies = [{ name: "a", namespaces: ["shop"], grants }];
  assert.deepEqual(template({ auth: { policies } }), template({}));
  assert.deepEqual(template({}, '{"keys":[1]}'), template({}));
});

test("pods prefer different machines and zones, but can all run on one machine", () => {
  const spec = templateField(inputsWith(), "spec");
  const constraints = valueAt(spec, "topologySpreadConstraints") as Record<string, unknown>[];
  assert.deepEqual(
    constraints.map(({ topologyKey, whenUnsatisfiable }) => [topologyKey, whenUnsatisfiable]),
    [
      ["kubernetes.io/hostname", "ScheduleAnyway"],
      ["topology.kubernetes.io/zone", "ScheduleAnyway"],
    ],
  );
  const antiAffinity = valueAt(spec, "affinity", "podAntiAffinity") as object;
  assert.deepEqual(Object.keys(antiAffinity), ["preferredDuringSchedulingIgnoredDuringExecution"]);
});

test("spec.podTemplate is merged into the pod template, but can't override the selector's labels", () => {
  const podTemplate = {
    labels: { team: "a", "app.kubernetes.io/instance": "stolen" },
    annotations: { note: "x" },
    nodeSelector: { disk: "ssd" },
    affinity: { nodeAffinity: {} },
    tolerations: [{ operator: "Exists" }],
    topologySpreadConstraints: [],
    priorityClassName: "high",
    imagePullSecrets: [{ name: "registry" }],
  };
  const inputs = inputsWith({ podTemplate });
  const { labels, annotations, ...fields } = podTemplate;
  const spec = templateField(inputs, "spec") as Record<string, unknown>;
  for (const [field, value] of Object.entries(fields)) assert.deepEqual(spec[field], value, field);
  assert.equal(templateField(inputs, "metadata", "labels", "team"), labels.team);
  assert.equal(templateField(inputs, "metadata", "labels", "app.kubernetes.io/instance"), "store");
  assert.equal(templateField(inputs, "metadata", "annotations", "note"), annotations.note);
});
