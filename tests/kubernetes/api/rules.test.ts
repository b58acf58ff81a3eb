/**
 * Violates every CEL rule of the CRD on a real API server, and expects the rule's message at its
 * field. The last test fails if a rule isn't covered by any case.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  isJsonObject,
  type Json,
  type JsonObject,
  rootStructure,
} from "../../../operator/src/model/index.ts";
import { atApiServer, type Response } from "./api-server.test-kit.ts";
import {
  archiveSpecs,
  fullSpec,
  type Path,
  put,
  shardedSpec,
  shardSpec,
  shownPath,
} from "./specs.test-kit.ts";

const server = atApiServer("rules");

interface Reported {
  readonly path: string;
  readonly message: string;
}

/** Every rejection seen so far. The last test compares them with the schema's rules. */
const reported: Reported[] = [];

function withoutIndexes(path: string): string {
  return path.replaceAll(/\[\d+\]/g, "[]");
}

function assertRejected(response: Response, expected: { field: string; says: string }): void {
  const { field, says } = expected;
  assert.equal(response.type, "rejected", `${field} was accepted; expected: ${says}`);
  const causes = response.type === "rejected" ? response.causes : [];
  const hit = causes.find((cause) => cause.field === field && cause.message.includes(`: ${says}`));
  assert.ok(hit, `${field}: ${says}\nin ${JSON.stringify(causes, null, 1)}`);
  reported.push({ path: withoutIndexes(field), message: hit.message });
}

/** A test case: [path, invalid value, start of the message, path of the error if different]. */
type Case = readonly [Path, Json | undefined, string, Path?];

function labelCases(path: Path): Case[] {
  return [
    [path, { "not a key": "x" }, "keys must be label names such as team"],
    [path, { team: "-x-" }, "keys must be label names such as team"],
    [path, { "kvcluster.io/cluster": "x" }, "choose other keys"],
    [path, { "app.kubernetes.io/name": "x" }, "choose other keys"],
    [path, { "app.kubernetes.io/managed-by": "helm" }, "choose other keys"],
  ];
}

function annotationCases(path: Path): Case[] {
  return [
    [path, { "not a key": "x" }, "keys must be annotation names"],
    [path, { "kvcluster.io/intent": "x" }, "choose other keys"],
  ];
}

function nameCases(path: Path): Case[] {
  return [
    [path, "Upper", "must be the name of an object"],
    [path, "ends-", "must be the name of an object"],
  ];
}

function labelNameCases(path: Path): Case[] {
  return [
    [path, "dots.in", "must be lower-case letters, digits and '-'"],
    [path, "-a", "must be lower-case letters, digits and '-'"],
  ];
}

const issuer = ["auth", "issuers", 0] as const;
const policy = ["auth", "policies", 0] as const;
const onlyNamespaces = { name: "p", namespaces: ["a"], grants: [{ prefix: "", verbs: ["read"] }] };

const backup = ["bootstrap", "restore"] as const;
const restore = { persistentVolumeClaim: { claimName: "backups", path: "a" } };
const backupUrl = [...backup, "http", "url"] as const;

function fromWeb(url: string, name = "access"): JsonObject {
  return {
    http: { url, authorization: { secretKeyRef: { name, key: "a" } } },
  };
}

const encryption = ["encryption"] as const;
const rotateEvery = [...encryption, "rotateEvery"] as const;
const tokens = ["settings", "auth"] as const;
const variable = ["podTemplate", "env", 0] as const;
const volume = ["podTemplate", "volumes", 0] as const;

const prefixes = ["sharding", "prefixes"] as const;

const allowed = ["auth", "userNamespaces"] as const;
const red = { name: "red", prefix: "red/" };

const cases: readonly Case[] = [
  ...labelNameCases([...allowed, 0, "name"]),
  [[...allowed, 0, "prefix"], "red", "must be ASCII without spaces"],
  [allowed, [red, { name: "blue", prefix: "red/" }], "no prefix may begin"],
  [allowed, [red, { name: "blue", prefix: "red/blue/" }], "no prefix may begin"],
  [allowed, [red, { name: "blue", prefix: "blue/", usersMax: 200 }], "lower usersMax"],
  [prefixes, ["users"], "must end with '/'", [...prefixes, 0]],
  ...nameCases([...backup, "persistentVolumeClaim", "claimName"]),
  [[...backup, "persistentVolumeClaim", "path"], "/a", "must be a path within the volume"],
  [[...backup, "persistentVolumeClaim", "path"], "../a", "must be a path within the volume"],
  [[...backup, "persistentVolumeClaim"], undefined, "give exactly one of persistent", backup],
  [[...backup, "http"], { url: "https://a/b" }, "give exactly one of persistent", backup],
  [backup, fromWeb("ftp://a/b"), "must be an http or https address", backupUrl],
  [backup, fromWeb("https://user:password@a/b"), "must be an http or https address", backupUrl],
  [backup, fromWeb("https://a"), "must be an http or https address", backupUrl],
  [
    backup,
    fromWeb("https://a/b", "Upper"),
    "must be the name of an object",
    [...backup, "http", "authorization", "secretKeyRef", "name"],
  ],
  [["image"], "two words", "must be an image such as"],
  [["image"], "name@sha256:12", "must be an image such as"],
  [["storage", "size"], "ten", "must be a quantity such as 10Gi"],
  [["storage", "size"], "10GB", "must be a quantity such as 10Gi"],
  [["storage", "size"], "255Mi", "must be at least 256Mi"],
  [["storage", "size"], "-1Gi", "must be at least 256Mi"],
  ...labelCases(["storage", "labels"]),
  ...annotationCases(["storage", "annotations"]),
  [["resources", "requests"], { cpu: "half" }, "each value must be a quantity"],
  [["resources", "limits"], { memory: "1GB" }, "each value must be a quantity"],
  [["resources", "limits", "cpu"], "499m", "a request is above its limit", ["resources"]],
  [["resources", "requests", "memory"], "3Gi", "a request is above its limit", ["resources"]],
  [["resources"], { limits: { memory: "255Mi" } }, "limits.memory must be at least 256Mi"],
  ...labelNameCases([...issuer, "name"]),
  [[...issuer, "name"], "kubernetes", "choose another name"],
  [[...issuer, "name"], "admin", "choose another name"],
  [[...issuer, "name"], "kvcluster", "choose another name"],
  [[...issuer, "issuer"], "kvcluster", "choose another issuer"],
  [[...issuer, "issuer"], "client-certificate", "choose another issuer"],
  [[...issuer, "issuer"], "kvcluster-users", "choose another issuer"],
  [[...issuer, "consoleClientId"], "stranger", "consoleClientId must be one of", issuer],
  [[...issuer, "jwks"], undefined, "give exactly one of publicKey, jwks and jwksUrl", issuer],
  [
    [...issuer, "publicKey"],
    { algorithm: "ES256", configMapKeyRef: { name: "a", key: "b" } },
    "give exactly one of publicKey, jwks and jwksUrl",
    issuer,
  ],
  [[...issuer, "jwksUrl"], "http://id.example", "must be a URL such as https://id.example/keys"],
  ...nameCases([...issuer, "jwks", "configMapKeyRef", "name"]),
  ...nameCases(["auth", "issuers", 1, "publicKey", "configMapKeyRef", "name"]),
  ...labelNameCases([...policy, "name"]),
  ...nameCases([...policy, "serviceAccounts", 0, "name"]),
  ...labelNameCases([...policy, "serviceAccounts", 1, "namespace"]),
  ...labelNameCases([...policy, "namespaces", 0]),
  ...labelNameCases([...policy, "users", 0]),
  ...labelNameCases(["auth", "users", 0, "name"]),
  [["auth", "users", 0, "namespace"], "/bücher/", "must be ASCII"],
  [[...policy, "namespace"], "/a b/", "must be ASCII"],
  [policy, { name: "p", grants: onlyNamespaces.grants }, "say who is meant: give at least one of"],
  [[...policy, "claims", "issuer"], "https://nobody.example", "claims.issuer must be", ["auth"]],
  [["auth", "serviceAccountTokens"], false, "these policies need service-account", ["auth"]],
  [
    ["auth"],
    { serviceAccountTokens: false, policies: [onlyNamespaces] },
    "these policies need service-account tokens",
  ],
  [["auth", "quotas", 0], { prefix: "a" }, "give at least one of keys and bytes"],
  ...nameCases(["encryption", "secretName"]),
  [["encryption", "keyServiceSocket"], "run/kms", "must be a path such as /run/kms/socket"],
  [encryption, { rotateEvery: "30d" }, "must be a number of hours", rotateEvery],
  [encryption, { rotateEvery: "87601h" }, "must be a number of hours", rotateEvery],
  [
    encryption,
    { rotateEvery: "24h", deleteOldKeysAfter: "0h" },
    "must be a number of hours",
    [...encryption, "deleteOldKeysAfter"],
  ],
  [encryption, { deleteOldKeysAfter: "24h" }, "deleteOldKeysAfter needs rotateEvery"],
  [rotateEvery, "24h", "the operator rotates only keys that it has made", encryption],
  ...nameCases(["tls", "secretName"]),
  [["tls", "secretName"], undefined, "secretName belongs to the mode Secret", ["tls"]],
  [["tls", "mode"], "Operator", "secretName belongs to the mode Secret", ["tls"]],
  [["tls"], { mode: "CertManager" }, "issuerRef belongs to the mode CertManager"],
  [["tls"], { issuerRef: { name: "company" } }, "issuerRef belongs to the mode CertManager"],
  [
    ["tls"],
    { mode: "CertManager", issuerRef: { name: "company" }, certificateLifetime: "59m" },
    "cert-manager needs a certificateLifetime of 1h or more",
  ],
  [
    ["tls"],
    { mode: "CertManager", issuerRef: { name: "not a name" } },
    "must be the name of an object",
    ["tls", "issuerRef", "name"],
  ],
  [["tls", "hosts", 0], "Store.example.com", "must be a host name in lower case"],
  [["tls", "hosts", 0], "https://store.example.com", "must be a host name in lower case"],
  [["tls", "certificateLifetime"], "4m", "must be a number of minutes or hours such as 2160h"],
  [["tls", "certificateLifetime"], "90d", "must be a number of minutes or hours such as 2160h"],
  [["tls", "certificateLifetime"], "8761h", "must be a number of minutes or hours such as 2160h"],
  [["tls"], { mode: "Disabled" }, "etcd.clientCaCerts needs TLS", []],
  [["etcd", "clientCaCerts"], "ca.crt", "must be certificates in PEM"],
  [
    ["etcd", "clientCaCerts"],
    "-----BEGIN CERTIFICATE-----\n…\n-----END CERTIFICATE-----\n",
    "must be certificates in PEM",
  ],
  ...labelCases(["service", "labels"]),
  ...annotationCases(["service", "annotations"]),
  [["service", "loadBalancerClass"], "not a name", "must be a name such as internal"],
  [["service", "loadBalancerSourceRanges", 0], "10.0.0.1", "must be a CIDR such as 10.0.0.0/8"],
  [[], { service: { type: "NodePort" } }, "clients outside of Kubernetes would send"],
  [
    [],
    { service: { type: "NodePort" }, tls: { mode: "Operator", acceptPlainHttp: true } },
    "clients outside of Kubernetes would send",
  ],
  [["service"], { nodePort: 30_000 }, "nodePort and externalTrafficPolicy need the type"],
  [["service"], { externalTrafficPolicy: "Local" }, "nodePort and externalTrafficPolicy need"],
  [["service"], { loadBalancerClass: "a" }, "loadBalancerClass and loadBalancerSourceRanges need"],
  ...annotationCases(["serviceAccount", "annotations"]),
  [["settings", "auth", "tokenLifetimeMaxMs"], 599_999, "tokenLifetimeMaxMs must be 0 or", tokens],
  [["monitoring", "serviceMonitor", "interval"], "0s", "must be a number of seconds or minutes"],
  [["monitoring", "serviceMonitor", "interval"], "1h", "must be a number of seconds or minutes"],
  [["monitoring", "serviceMonitor", "interval"], "3m", "must be a number of seconds or minutes"],
  [["monitoring", "serviceMonitor", "interval"], "121s", "must be a number of seconds or minutes"],
  ...labelCases(["monitoring", "serviceMonitor", "labels"]),
  ...labelCases(["monitoring", "prometheusRule", "labels"]),
  ...labelCases(["monitoring", "dashboard", "labels"]),
  [
    ["raft"],
    { electionTimeoutMs: 499, heartbeatIntervalMs: 100 },
    "electionTimeoutMs must be at least 5 times heartbeatIntervalMs",
  ],
  [["raft"], { heartbeatIntervalMs: 141 }, "electionTimeoutMs must be at least 5 times"],
  [["monitoring", "tracing", "endpoint"], "collector", "must be an http:// or https:// URL"],
  [["settings", "cors", "origins", 0], "https://shop.example/a", "must be an origin"],
  ...labelCases(["podTemplate", "labels"]),
  ...annotationCases(["podTemplate", "annotations"]),
  [["podTemplate", "env"], [{ name: "KVCLUSTER_NAME" }], "choose another name: KVCL", variable],
  [["podTemplate", "env"], [{ name: "NODE_OPTIONS" }], "choose another name: KVCL", variable],
  [["podTemplate", "volumes", 0, "name"], "keyring", "choose another name: data", volume],
  ...(["initContainers", "containers"] as const).map(
    (list): Case => [
      ["podTemplate", list, 0, "name"],
      "node",
      "choose another name: the container of the node",
      ["podTemplate", list, 0],
    ],
  ),
  ...nameCases(["podTemplate", "priorityClassName"]),
  ...nameCases(["podTemplate", "imagePullSecrets", 0, "name"]),
];

test("a spec that violates a rule is rejected at its field, with advice on how to fix it", async () => {
  for (const [path, value, says, where = path] of cases) {
    const response = await server().tryCreate(put(fullSpec, path, value));
    assertRejected(response, { field: shownPath(where), says });
  }
});

test("the CRD accepts unusual but valid spec values, such as a size of 0.25Gi or an image digest", async () => {
  const legal: readonly (readonly [Path, Json | undefined])[] = [
    [["storage", "size"], "0.25Gi"],
    [["storage", "size"], "268435456"],
    [["storage", "storageClassName"], ""],
    [["image"], `node@sha256:${"0".repeat(64)}`],
    [["image"], `registry.example/node:1@sha256:${"a".repeat(64)}`],
    [["resources"], {}],
    [["resources"], { requests: { cpu: "2000m" }, limits: { cpu: 2 } }],
    [["resources", "limits"], undefined],
    [["resources"], { limits: { memory: "268435456" } }],
    [["service", "labels"], { "example.com/team": "", tier: "a.b_c-D" }],
    [["auth", "serviceAccountTokens"], true],
    [policy, { ...onlyNamespaces, name: "a".repeat(63) }],
    [["raft"], { electionTimeoutMs: 500, heartbeatIntervalMs: 100 }],
    [["auth", "policies"], []],
    [[...policy, "claims", "issuer"], "client-certificate"],
    [["replicas"], 4],
    [prefixes, ["", "/", "/registry/", "ü/", "ü/ö/"]],
    [["sharding"], { shards: 3 }],
    [prefixes, []],
    [prefixes, ["a/", "a/b/c/"]],
    // The most and longest prefixes allowed, which is the costliest input for the CEL rules.
    [prefixes, Array.from({ length: 32 }, (_, i) => `${i}/`.padStart(128, "a"))],
    [["tls"], { mode: "CertManager", issuerRef: { name: "company" } }],
    [["monitoring", "serviceMonitor", "interval"], "2m"],
    [["monitoring", "serviceMonitor", "interval"], "120s"],
  ];
  for (const [path, value] of legal) {
    const response = await server().tryCreate(put(fullSpec, path, value));
    assert.equal(response.type, "accepted", `${shownPath(path)} ${JSON.stringify(response)}`);
  }
  const withTokens = put(fullSpec, ["etcd", "clientCaCerts"], undefined);
  const plainHttp = put(withTokens, ["tls"], { mode: "Disabled" });
  const response = await server().tryCreate(plainHttp);
  assert.equal(response.type, "accepted", JSON.stringify(response));
});

test("a duplicate of a name or a value that must be unique is rejected", async () => {
  const grants = onlyNamespaces.grants;
  const verbs = ["read", "read"];
  const issuers = Array.isArray(at(["auth", "issuers"])) ? at(["auth", "issuers"]) : [];
  const twice: readonly (readonly [Path, Json, string])[] = [
    [["auth", "policies"], [onlyNamespaces, onlyNamespaces], "spec.auth.policies[1]"],
    [["auth", "issuers"], [...issuers, ...issuers], "spec.auth.issuers[3]"],
    [["auth", "audiences"], ["a", "a"], "spec.auth.audiences[1]"],
    [[...issuer, "audiences"], ["a", "a"], "spec.auth.issuers[0].audiences[1]"],
    [[...policy, "namespaces"], ["a", "a"], "spec.auth.policies[0].namespaces[1]"],
    [[...policy, "grants"], [{ ...grants[0], prefix: "", verbs }], "grants[0].verbs[1]"],
    [
      ["podTemplate", "imagePullSecrets"],
      [{ name: "a" }, { name: "a" }],
      "spec.podTemplate.imagePullSecrets[1]",
    ],
  ];
  for (const [path, value, where] of twice) {
    const response = await server().tryCreate(put(fullSpec, path, value));
    const causes = response.type === "rejected" ? response.causes : [];
    const isReported = causes.some(
      (cause) => cause.field.endsWith(where) && cause.message.startsWith("Duplicate value"),
    );
    assert.ok(isReported, `${where}: ${JSON.stringify(response)}`);
  }
});

function at(path: readonly string[]): readonly Json[] {
  const value = path.reduce<unknown>((inner, step) => Reflect.get(Object(inner), step), fullSpec);
  return Array.isArray(value) ? value : [];
}

test("a KVCluster name that would be invalid for its pods and Services is rejected", async () => {
  const says = "metadata.name must be at most 52 lower-case letters";
  for (const name of ["a".repeat(53), "a.b", "1st"]) {
    assertRejected(await server().tryCreate({}, name), { field: "<nil>", says });
  }
  assertRejected(await server().tryCreate({}, "store-peers"), {
    field: "<nil>",
    says: "metadata.name must not end in -peers",
  });
  for (const name of ["a".repeat(52), "a", "peers", "store-1"]) {
    assert.equal((await server().tryCreate({}, name)).type, "accepted", name);
  }
});

test("a sharded store's name leaves room for the names of its shards", async () => {
  const name = "a".repeat(48);
  const says = "spec.sharding needs a name of at most 48";
  assertRejected(await server().tryCreate(shardedSpec, `${name}a`), { field: "<nil>", says });
  assert.equal((await server().tryCreate(shardedSpec, name)).type, "accepted");
  const shardOf = { name, uid: "5f0c", number: 15 };
  assert.equal((await server().tryCreate({ shardOf }, `${name}-s15`)).type, "accepted");
});

test("a shard's KVCluster must be named <parent>-s<number>, and its parent and number can't be changed", async () => {
  for (const name of ["s", "other-s1", "store-s", "store-s11", "store-s1-s1"]) {
    const says = "only the operator sets spec.shardOf";
    assertRejected(await server().tryCreate(shardSpec, name), { field: "<nil>", says });
  }
  assert.equal((await server().create(shardSpec, "store-s1")).type, "accepted");
  const edits: readonly (readonly [JsonObject, string, string])[] = [
    [{ shardOf: null }, "spec", "shardOf can't be added or removed"],
    [{ sharding: { shards: 3 } }, "spec", "a shard can't have shards"],
    [{ shardOf: { number: 2 } }, "spec.shardOf", "name and number are immutable"],
    [{ shardOf: { name: "Upper" } }, "spec.shardOf.name", "must be the name of an object"],
  ];
  for (const [spec, field, says] of edits) {
    assertRejected(await server().tryPatch("store-s1", { spec }), { field, says });
  }
  const adopted = await server().tryPatch("store-s1", { spec: { shardOf: { uid: "new" } } });
  assert.equal(adopted.type, "accepted");
});

test("the API server lets a storage size be lowered, since the operator checks the volumes", async () => {
  const created = await server().create({ paused: true, storage: { size: "1Gi" } }, "grown");
  assert.equal(created.type, "accepted", JSON.stringify(created));
  const resize = (size: string): JsonObject => ({ spec: { storage: { size } } });
  for (const size of ["1024Mi", "1Gi", "1.5Gi"]) {
    assert.equal((await server().tryPatch("grown", resize(size))).type, "accepted", size);
  }
  assert.equal((await server().patch("grown", resize("2Gi"))).type, "accepted");
  assert.equal((await server().tryPatch("grown", resize("1Gi"))).type, "accepted");
});

test("a load balancer's class can only change together with the Service type", async () => {
  const balancer = { type: "LoadBalancer", allowPlainHttp: true };
  await server().create({ paused: true, service: balancer }, "balanced");
  const change = (service: JsonObject): Promise<Response> =>
    server().tryPatch("balanced", { spec: { service } });
  assertRejected(await change({ loadBalancerClass: "internal" }), {
    field: "spec.service",
    says: "loadBalancerClass can't be changed while",
  });
  assert.equal((await change({ type: "ClusterIP" })).type, "accepted");
});

test("the key ring's Secret is immutable, and the storage class isn't", async () => {
  const given = { storage: { storageClassName: "fast" }, encryption: { secretName: "ring" } };
  await server().create({ paused: true, ...given }, "with");
  await server().create({ paused: true }, "without");
  const changes: readonly (readonly [string, string, string | null])[] = [
    ["with", "slow", "other"],
    ["with", "", null],
    ["without", "fast", "ring"],
  ];
  for (const [name, storageClassName, secretName] of changes) {
    const moved = { spec: { storage: { storageClassName: storageClassName || null } } };
    assert.equal((await server().tryPatch(name, moved)).type, "accepted");
    assertRejected(await server().tryPatch(name, { spec: { encryption: { secretName } } }), {
      field: "spec.encryption",
      says: "secretName is immutable",
    });
  }
  const unchanged = await server().tryPatch("with", { spec: { ...given, replicas: 5 } });
  assert.equal(unchanged.type, "accepted", JSON.stringify(unchanged));
});

test("the backup to restore can be changed or removed at any time, so a manifest stays applicable", async () => {
  const created = await server().create({ paused: true, bootstrap: { restore } }, "restored");
  assert.equal(created.type, "accepted", JSON.stringify(created));
  const corrected = { spec: { bootstrap: { restore: { persistentVolumeClaim: { path: "b" } } } } };
  assert.equal((await server().patch("restored", corrected)).type, "accepted");
  const status = { clusterId: "5f0c" };
  await server().kube.patch(`${server().pathOf("restored")}/status`, { status });
  for (const bootstrap of [{ restore }, null]) {
    const changed = await server().tryPatch("restored", { spec: { bootstrap } });
    assert.equal(changed.type, "accepted", JSON.stringify(changed));
  }
  const scaled = await server().tryPatch("restored", { spec: { replicas: 5 } });
  assert.equal(scaled.type, "accepted", JSON.stringify(scaled));
});

test("the CRD validates an archive's location, schedules and restore target", async () => {
  const archive = ["bootstrap", "restore", "archive"];
  const claim = { claimName: "a", path: "b" };
  const inBucket = (at: Path): Case[] => [
    [[...at, "s3", "url"], "s3://a/../b?c", "must be a bucket and a prefix"],
    [[...at, "s3", "endpoint"], "https://user@a", "must be an http or https address"],
    [[...at, "s3", "serverSideEncryption"], "AES256", "kmsKeyId needs", [...at, "s3"]],
    ...nameCases([...at, "s3", "credentialsSecret"]),
    ...nameCases([...at, "s3", "caConfigMap"]),
    [[...at, "persistentVolumeClaim"], claim, "give ", at],
  ];
  const onClaim = (at: Path): Case[] => [
    ...nameCases([...at, "persistentVolumeClaim", "claimName"]),
    [[...at, "persistentVolumeClaim", "path"], "a/../..", "must be a directory"],
  ];
  const others: Case[] = [
    ...["full", "test"].flatMap((task): Case[] => [
      [["backup", task, "schedule"], "0 0 3 * * *", "must be five cron fields"],
      [["backup", task, "timeZone"], "+02:00", "must be the name of a time zone"],
    ]),
    [["backup", "interval"], "0s", "must be seconds or minutes"],
    [["backup", "retention", "period"], "14d", "must be a number of hours"],
    [["backup", "recoveryKeys", 0], "AGE-SECRET-KEY-1", "must be a public key"],
    [[...archive, "toTime"], "2026-05-04T13:59:00", "must be a time with an offset"],
    [[...archive, "asOf"], "yesterday", "must be a time with an offset"],
    [[...archive, "follow"], true, "give at most one of toTime", archive],
    [[...archive, "promote"], "Forced", "promote needs follow", archive],
    ...nameCases([...archive, "recoveryKeySecret"]),
  ];
  for (const [base, broken] of [
    [archiveSpecs.bucket, [...inBucket(["backup"]), ...inBucket(archive), ...others]],
    [archiveSpecs.claim, [...onClaim(["backup"]), ...onClaim(archive)]],
    [archiveSpecs.standby, [[[...archive, "asOf"], "2026-05-04T13:59:00Z", "asOf needs", archive]]],
  ] as const) {
    for (const [path, value, says, where = path] of broken) {
      const response = await server().tryCreate(put(base, path, value));
      assertRejected(response, { field: shownPath(where), says });
    }
  }
});

test("a standby KVCluster's spec.bootstrap can be removed only after all of its shards are restored", async () => {
  await server().create({ paused: true, ...archiveSpecs.standby }, "standby");
  const removeWith = async (status: object): Promise<Response> => {
    await server().kube.patch(`${server().pathOf("standby")}/status`, { status });
    return await server().tryPatch("standby", { spec: { bootstrap: null } });
  };
  const following = await removeWith({});
  assertRejected(following, { field: "<nil>", says: "this standby would become a second" });
  const sharding = { ready: "1/2", mapVersion: 1, shards: [], unrestored: [1] };
  const halfway = await removeWith({ clusterId: "5f0c", sharding });
  assertRejected(halfway, { field: "<nil>", says: "spec.bootstrap can't change" });
  assert.equal((await removeWith({ sharding: { unrestored: null } })).type, "accepted");
});

test("a standby that is blocked before it has ever followed can stop being a standby", async () => {
  await server().create({ paused: true, ...archiveSpecs.standby }, "blocked");
  const removeWith = async (restore: object | null): Promise<Response> => {
    const status = { blocked: ["RestoreBlocked"], restore };
    await server().kube.patch(`${server().pathOf("blocked")}/status`, { status });
    return await server().tryPatch("blocked", { spec: { bootstrap: null } });
  };
  const following = await removeWith({ mode: "Follow", request: "a" });
  assertRejected(following, { field: "<nil>", says: "this standby would become a second" });
  assert.equal((await removeWith(null)).type, "accepted");
});

/** Yields every CEL rule of a schema, with the path at which the API server reports it. */
function* rulesIn(schema: Json | undefined, path: string): Iterable<Reported> {
  if (!isJsonObject(schema)) return;
  const rules = schema["x-kubernetes-validations"];
  for (const rule of Array.isArray(rules) ? rules : []) {
    yield {
      path: path === "" ? "<nil>" : path,
      message: isJsonObject(rule) ? `${rule["message"]}` : "",
    };
  }
  const properties = schema["properties"];
  for (const [name, inner] of Object.entries(isJsonObject(properties) ? properties : {})) {
    yield* rulesIn(inner, path === "" ? name : `${path}.${name}`);
  }
  yield* rulesIn(schema["items"], `${path}[]`);
  yield* rulesIn(schema["additionalProperties"], `${path}.*`);
}

test("each CEL rule of the CRD is covered by a test case", () => {
  const rules = [...rulesIn(rootStructure, "")];
  assert.ok(rules.length >= 40, `${rules.length} rules`);
  const isReported = ({ path, message }: Reported): boolean =>
    reported.some(
      (rejection) => rejection.path === path && rejection.message.endsWith(`: ${message}`),
    );
  assert.deepEqual(
    rules.filter((rule) => !isReported(rule)),
    [],
  );
});
