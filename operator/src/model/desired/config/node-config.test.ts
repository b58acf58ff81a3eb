import assert from "node:assert/strict";
import { test } from "node:test";
import { type Config, loadConfig } from "../../../../../node/src/config/index.ts";
import { fullSpec } from "../../../../../tests/kubernetes/api/specs.test-kit.ts";
import { childOf, container, inputsWith } from "../../../../testing/model/desired.ts";
import type { IssuerView } from "../../observed.ts";
import { valueAt } from "../json.ts";

interface Others {
  readonly issuer?: IssuerView;
  readonly memoryBytes?: number;
}

/** Loads the configuration as the node `store-0` would, from its ConfigMap and environment. */
function load(spec: object, others: Others = {}): Config {
  const { memoryBytes, ...given } = others;
  const inputs = inputsWith(spec, given);
  const env = container(inputs)["env"] as { name: string; value?: string }[];
  const name = "store-0";
  const expanded = env.map((variable) => [
    variable.name,
    variable.value
      ?.replaceAll("$(KVCLUSTER_NAME)", name)
      .replaceAll("$(KV_POD_NAMESPACE)", "shop") ?? name,
  ]);
  const map = childOf(inputs, "ConfigMap/store-config");
  return loadConfig({
    argv: [],
    env: Object.fromEntries(expanded),
    ...(memoryBytes === undefined ? {} : { memoryBytes }),
    readFile: (path) => {
      assert.equal(path, "/etc/kvcluster/config/node.yaml");
      return String(valueAt(map, "data", "node.yaml"));
    },
  });
}

test("the node accepts the configuration that the operator generates", () => {
  const config = load({});
  assert.equal(config.name, "store-0");
  assert.equal(config.dataDir, "/var/lib/kvcluster/data");
  assert.deepEqual(config.listen, {
    http: "[::]:5000",
    peer: "[::]:5100",
    metrics: "[::]:8000",
    etcd: "",
  });
  assert.deepEqual(config.advertise, {
    peerAddress: "store-0.store-peers.shop.svc:5100",
    etcdAddress: "",
    clientAddress: "https://store-0.store-peers.shop.svc:5000",
  });
  assert.equal(config.keyRingFile, "/etc/kvcluster/secrets/keyring/key-ring.json");
  assert.equal(config.peers.secretFile, "/etc/kvcluster/secrets/peer/peer-secret");
  assert.equal(config.auth.policiesFile, "/etc/kvcluster/access/policies.yaml");
});

test("admin tokens may carry grants, but service account tokens get them only from policies", () => {
  assert.deepEqual(load({}).auth.keys, [
    {
      name: "admin",
      algorithm: "HS256",
      file: "/etc/kvcluster/secrets/auth/jwt-secret",
      issuer: "kvcluster",
      audiences: ["kvcluster"],
      grants: "trusted",
    },
    {
      name: "kubernetes",
      jwksFile: "/etc/kvcluster/access/jwks.json",
      issuer: "https://kubernetes.default.svc.cluster.local",
      audiences: ["shop/store"],
      grants: "policies",
      optional: true,
    },
  ]);
});

test("the token audience comes from the spec if it names one", () => {
  const { keys } = load({ auth: { audiences: ["a", "b"] } }).auth;
  assert.deepEqual(keys[1]?.audiences, ["a", "b"]);
});

test("only the admin key is configured if service account tokens are off or their issuer is unknown", () => {
  const off = load({ auth: { serviceAccountTokens: false } });
  const unknown = load({}, { issuer: { type: "unknown", why: "no response" } });
  for (const { auth } of [off, unknown])
    assert.deepEqual(
      auth.keys.map(({ name }) => name),
      ["admin"],
    );
});

test("external issuers are configured by a public key or a key set, and their tokens carry no grants", () => {
  const [, , jwks, pem] = load(fullSpec).auth.keys;
  assert.deepEqual(jwks, {
    name: "corporate",
    jwksFile: "/etc/kvcluster/issuers/corporate.json",
    issuer: "https://login.example",
    audiences: ["kv"],
    consoleClientId: "kv",
    consoleScopes: ["email", "roles"],
    grants: "policies",
    optional: true,
  });
  assert.deepEqual(pem, {
    name: "partner",
    algorithm: "ES256",
    file: "/etc/kvcluster/issuers/partner.pem",
    issuer: "https://partner.example",
    audiences: ["kv"],
    grants: "policies",
    optional: true,
  });
});

test("the spec's settings reach the node, which accepts even their extreme values", () => {
  const mebibyte = 1024 * 1024;
  const config = load(fullSpec);
  const { limits, storage, compaction, auth, audit } = config;
  assert.deepEqual(fullSpec["settings"], {
    cors: config.cors,
    monitoring: config.monitoring,
    limits: {
      ...{ keyBytesMax: limits.keyBytesMax, valueBytesMax: limits.valueBytesMax },
      ...{ batchOperationsMax: limits.batchOperationsMax, pageItemsMax: limits.pageItemsMax },
      ...{ rangeDeleteKeysMax: limits.rangeDeleteKeysMax, connectionsMax: limits.connectionsMax },
      ...{ requestsInFlightMax: limits.requestsInFlightMax, leasesMax: limits.leasesMax },
    },
    storage: {
      ...{ blockCacheBytes: storage.blockCacheBytes, writeBufferBytes: storage.writeBufferBytes },
      recordCacheBytes: storage.recordCacheBytes,
    },
    compaction: {
      retentionRevisions: compaction.retentionRevisions,
      retentionMs: compaction.retentionMs,
      historyBytesMax: compaction.historyBytesMax,
      oldKeyRetentionMs: compaction.oldKeyRetentionMs,
    },
    replica: {
      featureVersionMax: config.replica.featureVersionMax,
      preferredZones: config.replica.preferredZones,
    },
    auth: { loginLifetimeMs: auth.loginLifetimeMs, tokenLifetimeMaxMs: auth.tokenLifetimeMaxMs },
    audit: { file: audit.file, whenFull: audit.whenFull, readPrefixes: audit.readPrefixes },
  });
  for (const keyBytesMax of [16, 8192]) {
    for (const valueBytesMax of [1024, 8 * mebibyte]) {
      for (const memoryBytes of [256 * mebibyte, 4096 * mebibyte]) {
        const limits = { keyBytesMax, valueBytesMax, pageItemsMax: 100 };
        assert.equal(
          load({ settings: { limits } }, { memoryBytes }).limits.keyBytesMax,
          keyBytesMax,
        );
      }
    }
  }
});

test("every spec that the schema allows makes a configuration that the node accepts", () => {
  for (const electionTimeoutMs of [250, 700, 60_000]) {
    for (const heartbeatIntervalMs of [50, 100, 10_000]) {
      if (electionTimeoutMs < 5 * heartbeatIntervalMs) continue;
      for (const snapshotCatchupEntries of [100, 10_000, 100_000]) {
        const raft = { electionTimeoutMs, heartbeatIntervalMs, snapshotCatchupEntries };
        const config = load({ raft, logLevel: "trace" });
        assert.equal(config.raft.electionTimeoutMs, electionTimeoutMs);
        assert.equal(config.raft.heartbeatIntervalMs, heartbeatIntervalMs);
        assert.equal(config.log.snapshotCatchupEntries, snapshotCatchupEntries);
        assert.equal(config.logLevel, "trace");
      }
    }
  }
});
