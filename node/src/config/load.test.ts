import assert from "node:assert/strict";
import { test } from "node:test";
import { defaultLimits } from "@kvcluster/protocol";
import { type Config, ConfigError, effectiveConfig, effectiveTuning, loadConfig } from "./load.ts";
import { renderConfigReference } from "./reference.ts";
import { settingAt, settings, toVariable } from "./settings.ts";
import { TUNING_FLAG, tuningRules } from "./tuning.ts";

const key = {
  name: "local",
  algorithm: "HS256",
  file: "/secrets/hs256",
  issuer: "kvcluster",
  audiences: ["kvcluster"],
  grants: "trusted",
};

const required = {
  KVCLUSTER_NAME: "node-1",
  KVCLUSTER_DATA_DIR: "/data",
  KVCLUSTER_KEY_RING_FILE: "/secrets/ring",
  KVCLUSTER_PEERS_SECRET_FILE: "/secrets/peers",
  KVCLUSTER_AUTH_KEYS: JSON.stringify([key]),
};

interface Given {
  readonly argv?: readonly string[];
  readonly env?: Record<string, string>;
  readonly file?: string;
  readonly memoryBytes?: number;
}

function load({ argv = [], env = {}, file, ...found }: Given): Config {
  return loadConfig({
    ...found,
    argv: file === undefined ? argv : ["--config", "node.yaml", ...argv],
    env: { ...required, ...env },
    readFile: (path) => {
      if (file === undefined || path !== "node.yaml") throw new Error(`ENOENT: ${path}`);
      return file;
    },
  });
}

function rejection(given: Given): string {
  try {
    load(given);
  } catch (error) {
    assert.ok(error instanceof ConfigError, String(error));
    return error.message;
  }
  assert.fail("was not rejected");
}

test("settings that aren't given get their defaults", () => {
  const config = load({});
  assert.equal(config.limits.keyBytesMax, 4096);
  assert.equal(config.listen.http, "127.0.0.1:5000");
  assert.deepEqual(config.auth.keys, [key]);
});

test("flags win over the environment, which wins over the file", () => {
  const file = "limits: { keyBytesMax: 100, pageItemsMax: 500, leasesMax: 7 }";
  const env = { KVCLUSTER_LIMITS_KEY_BYTES_MAX: "200", KVCLUSTER_LIMITS_PAGE_ITEMS_MAX: "600" };
  const { limits } = load({ file, env, argv: ["--limits.keyBytesMax=300"] });
  assert.deepEqual([limits.keyBytesMax, limits.pageItemsMax, limits.leasesMax], [300, 600, 7]);
});

test("the configuration file may be JSON, and an environment variable may name it", () => {
  const config = loadConfig({
    argv: [],
    env: { ...required, KVCLUSTER_CONFIG: "a.json" },
    readFile: () => JSON.stringify({ raft: { heartbeatIntervalMs: 20 } }),
  });
  assert.equal(config.raft.heartbeatIntervalMs, 20);
});

test("every setting can be given as a flag and in the environment under its own name", () => {
  assert.equal(new Set(settings.map((row) => row.variable)).size, settings.length);
  for (const row of settings.filter(({ path }) => !path.startsWith("advertise."))) {
    const value = row.default ?? (row.format === "json" ? [key] : "a");
    const text = row.format === "json" ? JSON.stringify(value) : String(value);
    for (const given of [{ argv: [`--${row.path}=${text}`] }, { env: { [row.variable]: text } }]) {
      assert.deepEqual(effectiveConfig(load(given))[row.path], value, row.path);
    }
  }
});

test("unknown settings are rejected with their name, source and the nearest known name", () => {
  assert.match(
    rejection({ file: "limits: { keyByteMax: 1 }" }),
    /limits\.keyByteMax: unknown setting \(did you mean limits\.keyBytesMax\?\) \(file node\./,
  );
  assert.match(
    rejection({ env: { KVCLUSTER_LOGLEVEL: "info" } }),
    /KVCLUSTER_LOGLEVEL: unknown setting \(did you mean KVCLUSTER_LOG_LEVEL\?\) \(environment\)/,
  );
  assert.match(
    rejection({ argv: ["--log-level", "info"] }),
    /--log-level: unknown setting \(did you mean --logLevel\?\) \(command line\)/,
  );
  assert.match(rejection({ argv: ["serve"] }), /serve: not a flag/);
  assert.match(rejection({ file: "limits: 5" }), /limits: is a section/);
});

test("an etcd flag or a misspelled section gets the nearest setting as a suggestion", () => {
  const nearest: readonly (readonly [string, string])[] = [
    ["limit: { valueBytesMax: 1 }", "limits.valueBytesMax"],
    ["limits: { maxValueBytes: 1 }", "limits.valueBytesMax"],
    ["log: { level: info }", "logLevel"],
    ["election-timeout: 1000", "raft.electionTimeoutMs"],
    ["auto-compaction-retention: 1", "compaction.retentionMs"],
    ["storage: { compaction: level }", "storage.compactionStyle"],
    ["secret: a", "peers.secretFile"],
  ];
  for (const [file, path] of nearest) {
    assert.match(rejection({ file }), new RegExp(`unknown setting \\(.* ${path}\\??\\)`), file);
  }
  assert.match(rejection({ file: "typo: {}" }), /typo: unknown setting/);
  assert.doesNotMatch(rejection({ argv: ["--log-level", "info"] }), /not a flag/);
});

test("internal tuning values can't be set by file, flag or variable, and the error suggests a public setting", () => {
  for (const [path, { nearest }] of tuningRules) {
    assert.ok(settingAt(nearest) !== undefined && settingAt(path) === undefined, path);
    const attempts: readonly (readonly [Given, string])[] = [
      [{ file: `${path.replace(".", ": { ")}: 1 }` }, nearest],
      [{ argv: [`--${path}=1`] }, `--${nearest}`],
      [{ env: { [toVariable(path)]: "1" } }, toVariable(nearest)],
    ];
    for (const [given, name] of attempts) {
      assert.ok(rejection(given).includes(`this value (the nearest setting is ${name})`), path);
    }
  }
});

test("internal tuning values can be overridden only by a test-only flag, not by the config file or the environment", () => {
  const flag = (text: string): Given => ({ argv: [`--${TUNING_FLAG}`, text] });
  const json = '{"log.trimEntries":0}';
  const tuned = effectiveTuning(load(flag(json)));
  assert.deepEqual(tuned, { ...effectiveTuning(load({})), "log.trimEntries": 0 });
  for (const bad of ["1", "{", '{"log.trimEntries":-1}', '{"log.bytesMax":1}']) {
    assert.match(rejection(flag(bad)), /must map tuning values to whole numbers/, bad);
  }
  assert.match(rejection({ file: `${TUNING_FLAG}: '${json}'` }), /unknown setting/);
  assert.match(rejection({ env: { KVCLUSTER_UNSAFE_TEST_TUNING: json } }), /unknown setting/);
  assert.ok(!renderConfigReference().includes(TUNING_FLAG));
});

test("internal limits and timeouts are derived from the user's settings, such as the maximum key size", () => {
  const file = `
    limits: { keyBytesMax: 65535, pageItemsMax: 7, bodyBytesMax: 100000000 }
    timeouts: { bodyMs: 500 }
    raft: { heartbeatIntervalMs: 20, electionTimeoutMs: 30000 }
    log: { snapshotCatchupEntries: 500000 }`;
  const { limits, timeouts, raft, replica, log, peers } = load({ file });
  assert.ok(limits.headerBytesMax > 3 * 65_535 + 2048);
  assert.deepEqual([limits.pageItemsDefault, timeouts.headersMs, raft.tickMs], [7, 500, 20]);
  assert.equal(log.snapshotCatchupEntriesMax, 500_000);
  assert.deepEqual([peers.connectTimeoutMs, peers.idleTimeoutMs], [10_000, 30_000]);
  for (const queue of [raft.uncommittedBytesMax, replica.proposalBytesMax, peers.queueBytesMax]) {
    assert.equal(queue, limits.bodyBytesMax);
  }
});

test("the default limits are those that the protocol documents", () => {
  const shared = Object.entries(load({}).limits).filter(([name]) => name in defaultLimits);
  for (const [name, value] of shared) assert.equal(value, Reflect.get(defaultLimits, name), name);
});

test("values of the wrong type or out of bounds are rejected with bounds and source", () => {
  assert.match(
    rejection({ env: { KVCLUSTER_LIMITS_KEY_BYTES_MAX: "1e3" } }),
    /limits\.keyBytesMax: must be a whole number from 1 to 65535 bytes, not "1e3" \(environment /,
  );
  assert.match(
    rejection({ argv: ["--raft.heartbeatIntervalMs", "0"] }),
    /raft\.heartbeatIntervalMs: .*not 0 \(flag --raft\.h/,
  );
  assert.match(
    rejection({ argv: ["--name", "Node_1"] }),
    /name: .*pattern.*"Node_1" \(flag --name\)/,
  );
  assert.match(rejection({ argv: ["--logLevel", "loud"] }), /logLevel: .*"loud"/);
  assert.match(
    rejection({ file: "raft: { heartbeatIntervalMs: '10' }" }),
    /raft\.heartbeatIntervalMs: .*not "10"/,
  );
  assert.match(
    rejection({ env: { KVCLUSTER_AUTH_KEYS: "not json" } }),
    /auth\.keys: must be array, not "not json"/,
  );
  const weak = JSON.stringify([{ ...key, algorithm: "none" }]);
  assert.match(rejection({ argv: ["--auth.keys", weak] }), /auth\.keys\.0\.algorithm/);
});

test("an auth key needs a file and an algorithm, or else only a key set's file", () => {
  const { algorithm, file, ...whose } = key;
  const given = (...keys: object[]): Given => ({ argv: ["--auth.keys", JSON.stringify(keys)] });
  const set = { ...whose, name: "kubernetes", jwksFile: "/jwks.json" };
  assert.deepEqual(load(given(key, set)).auth.keys, [key, set]);
  const neither = /auth\.keys: key "local": needs algorithm and file, or jwksFile alone/;
  assert.match(rejection(given(whose)), neither);
  assert.match(rejection(given({ ...whose, algorithm })), neither);
  assert.match(rejection(given({ ...whose, file })), neither);
  assert.match(
    rejection(given({ ...set, file, algorithm }, { ...set, name: "b", keyId: "k" })),
    /"kubernetes": algorithm and file can't be combined with jwksFile.*\n.*"b": keyId can't/,
  );
});

test("console sign-in needs an HTTPS issuer, and a client ID among its audiences", () => {
  const given = (changes: object): Given => ({
    argv: ["--auth.keys", JSON.stringify([{ ...key, ...changes }])],
  });
  const issuer = "https://id.example/realms/shop";
  const consoleClientId = key.audiences[0];
  for (const good of [issuer, "http://127.0.0.1:8080", "http://localhost/id"]) {
    const [loaded] = load(given({ issuer: good, consoleClientId })).auth.keys;
    assert.equal(loaded?.consoleClientId, consoleClientId);
  }
  const plain = ["http://id.example", "http://localhost.example/", "https://", "kvcluster"];
  for (const bad of [...plain, "https://*.example", "https://%2a", "https://id.example;a"]) {
    const error = /"local": consoleClientId needs an issuer such as https:/;
    assert.match(rejection(given({ issuer: bad, consoleClientId })), error, bad);
  }
  const stranger = given({ issuer, consoleClientId: "stranger" });
  assert.match(rejection(stranger), /consoleClientId must be one of its audiences/);
});

test("the error for a missing setting says how to set it, and lists all problems", () => {
  assert.throws(
    () => loadConfig({ argv: ["--x"], env: {}, readFile: () => "" }),
    (error: ConfigError) => {
      assert.match(error.message, /dataDir: must be set, by --dataDir or KVCLUSTER_DATA_DIR/);
      assert.match(error.message, /--x: unknown setting/);
      return error.problems.length === Object.keys(required).length + 1;
    },
  );
});

test("contradictory settings are rejected, and the error names the source of each", () => {
  const message = rejection({ argv: ["--timeouts.requestMaxMs", "10"] });
  assert.match(message, /timeouts\.requestDefaultMs: 5000 must not exceed timeouts\.requestMaxMs/);
  assert.match(
    message,
    /requestDefaultMs from default, timeouts\.requestMaxMs from flag --timeouts/,
  );
  assert.match(
    rejection({ argv: ["--limits.bodyBytesMax", "5000"] }),
    /bodyBytesMax: must be at least/,
  );
  assert.match(
    rejection({ argv: ["--raft.electionTimeoutMs", "200"] }),
    /electionTimeoutMs: must be at least three heartbeat intervals/,
  );
  assert.match(
    rejection({ argv: ["--listen.http", "127.0.0.1:5100"] }),
    /listen\.peer: \S+ is already used by listen\.http/,
  );
  assert.match(rejection({ argv: ["--listen.http", "a:70000"] }), /port 70000 is out of range/);
  assert.match(
    rejection({ argv: ["--listen.http", "0.0.0.0:1"] }),
    /advertise\.clientAddress: must/,
  );
  for (const port of ["--listen.http", "--listen.etcd"]) {
    assert.match(rejection({ argv: [port, "10.0.0.1:1"] }), /so set tls\.certificateFile/);
  }
  assert.match(rejection({ argv: ["--listen.peer", "[::]:1"] }), /advertise\.peerAddress: must/);
  const foreign = JSON.stringify([{ ...key, grants: "policies" }]);
  assert.match(rejection({ argv: ["--auth.keys", foreign] }), /auth\.policiesFile: must be set/);
  const twice = JSON.stringify([key, key]);
  assert.match(rejection({ argv: ["--auth.keys", twice] }), /two keys are named "local"/);
});

test("flags given twice or without a value are rejected", () => {
  assert.match(rejection({ argv: ["--name=a", "--name=b"] }), /name: given twice/);
  assert.match(rejection({ argv: ["--name"] }), /name: needs a value/);
});

test("a damaged or huge configuration file, or one with aliases, is rejected by name", () => {
  assert.match(rejection({ file: "a: [" }), /file node\.yaml: /);
  assert.match(rejection({ file: "name: a\nname: b" }), /file node\.yaml: .*unique/);
  assert.match(rejection({ file: "- a" }), /must be a mapping of settings/);
  assert.match(rejection({ file: "a: &x {}\nb: *x" }), /file node\.yaml: .*alias/i);
  assert.match(rejection({ file: `name: ${"a".repeat(2_000_000)}` }), /longer than/);
  assert.match(
    rejection({ argv: ["--config", "absent.yaml"] }),
    /absent\.yaml: cannot be read: ENOENT/,
  );
});

test("variables that Kubernetes makes for a service named kvcluster are ignored", () => {
  load({
    env: {
      KVCLUSTER_PORT: "tcp://10.0.0.1:5000",
      KVCLUSTER_PORT_5000_TCP: "tcp://10.0.0.1:5000",
      KVCLUSTER_PORT_5000_TCP_ADDR: "10.0.0.1",
      KVCLUSTER_SERVICE_HOST: "10.0.0.1",
      KVCLUSTER_SERVICE_PORT: "5000",
      KVCLUSTER_SERVICE_PORT_HTTP: "5000",
      KVCLUSTER_CLIENT_SERVICE_HOST: "10.0.0.1",
      KVCLUSTER_CLIENT_PORT_5000_TCP_PROTO: "tcp",
    },
  });
});

test("advertised addresses default to the listeners, and stay empty for port 0", () => {
  assert.deepEqual(load({}).advertise, {
    peerAddress: "127.0.0.1:5100",
    clientAddress: "http://127.0.0.1:5000",
    etcdAddress: "",
  });
  assert.equal(load({ argv: ["--listen.http=127.0.0.1:0"] }).advertise.clientAddress, "");
});

test("an address with credentials is rejected", () => {
  const argv = ["--advertise.clientAddress", "http://user:secret@host:1"];
  assert.match(rejection({ argv }), /advertise\.clientAddress/);
});

test("the configuration reference lists every setting with its environment variable and a description", () => {
  const page = renderConfigReference();
  for (const row of settings) {
    assert.ok(page.includes(`| \`${row.path}\` |`), row.path);
    assert.ok(page.includes(`\`${row.variable}\``), row.variable);
    assert.ok(row.description.endsWith("."), `${row.path} is described in sentences`);
  }
});

test("with little memory, the default queues and caches shrink to fit", () => {
  const mebibyte = 1_048_576;
  const budgetOf = ({ limits, raft, replica, peers, storage }: Config): number =>
    limits.memoryBudgetBytes +
    raft.uncommittedBytesMax +
    raft.cacheBytesMax +
    replica.inboxBytesMax +
    replica.proposalBytesMax +
    2 * peers.queueBytesMax +
    storage.blockCacheBytes +
    storage.writeBufferBytes +
    storage.recordCacheBytes;
  const small = load({ memoryBytes: 512 * mebibyte });
  assert.ok(budgetOf(small) < 0.65 * 512 * mebibyte, `${budgetOf(small) / mebibyte} MiB`);
  for (const memoryBytes of [256, 1024, 4096].map((count) => count * mebibyte)) {
    load({ memoryBytes });
  }
  assert.deepEqual(load({ memoryBytes: 8192 * mebibyte }), load({}));
  const env = { KVCLUSTER_MEMORY_BYTES: `${512 * mebibyte}` };
  assert.deepEqual({ ...load({ env }), memoryBytes: 0 }, small);
  const set = { KVCLUSTER_LIMITS_MEMORY_BUDGET_BYTES: `${200 * mebibyte}` };
  const chosen = load({ memoryBytes: 512 * mebibyte, env: set });
  assert.equal(chosen.limits.memoryBudgetBytes, 200 * mebibyte, "what was set is taken");
});

test("the default connection limit is lower with TLS than without it", () => {
  const memoryBytes = 512 * 1_048_576;
  const env = { KVCLUSTER_TLS_CERTIFICATE_FILE: "cert.pem", KVCLUSTER_TLS_KEY_FILE: "key.pem" };
  const secure = load({ memoryBytes, env });
  const { limits } = load({ memoryBytes });
  assert.equal(limits.connectionsMax, 2048);
  assert.deepEqual(secure.limits, { ...limits, connectionsMax: 512 });
});

test('a node with TLS may advertise an http:// address only if tls.mode is set to "accepted"', () => {
  const files = { KVCLUSTER_TLS_CERTIFICATE_FILE: "cert.pem", KVCLUSTER_TLS_KEY_FILE: "key.pem" };
  const plain = { KVCLUSTER_ADVERTISE_CLIENT_ADDRESS: "http://node-1:5000" };
  assert.throws(() => load({ env: { ...files, ...plain } }), /must begin with https:/);
  const accepted = { KVCLUSTER_TLS_MODE: "accepted" };
  const { advertise } = load({ env: { ...files, ...plain, ...accepted } });
  assert.equal(advertise.clientAddress, "http://node-1:5000");
  assert.throws(() => load({ env: accepted }), /tls\.mode: accepted needs tls\.certificateFile/);
});

test("a node doesn't start with less memory than it needs", () => {
  const little = 200 * 1_048_576;
  const rejection = /needs at least 268435456 bytes of memory, and this one may use 209715200/;
  assert.throws(() => load({ memoryBytes: little }), rejection);
  assert.throws(() => load({ env: { KVCLUSTER_MEMORY_BYTES: `${little}` } }), rejection);
});
