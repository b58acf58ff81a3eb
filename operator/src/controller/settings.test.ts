import assert from "node:assert/strict";
import { test } from "node:test";
import { readSettings, SettingsError } from "./settings.ts";

const env = { NODE_IMAGE: "kvcluster/node:1", POD_NAME: "operator-0", POD_NAMESPACE: "system" };

test("only three settings are required, and the others have defaults", () => {
  assert.deepEqual(readSettings({ argv: [], env }), {
    watchNamespaces: [],
    operatorClass: "",
    nodeImage: "kvcluster/node:1",
    podName: "operator-0",
    podNamespace: "system",
    operatorLabels: { "app.kubernetes.io/name": "kvcluster-operator" },
    runbookBaseUrl: "",
    leaderElection: true,
    leaseName: "kvcluster-operator",
    httpPort: 8080,
    workers: 4,
    resyncSeconds: 10,
    stopSeconds: 8,
    logLevel: "info",
  });
});

test("flags override environment variables", () => {
  const settings = readSettings({
    argv: ["--watch-namespaces", "a, b,a", "--log-level=debug", "--leader-election=false"],
    env: { ...env, WATCH_NAMESPACES: "c", LOG_LEVEL: "error" },
  });
  assert.deepEqual(settings.watchNamespaces, ["a", "b"]);
  assert.equal(settings.logLevel, "debug");
  assert.equal(settings.leaderElection, false);
});

test("the error names every invalid setting, and what was expected", () => {
  const wrong = {
    ...env,
    HTTP_PORT: "80800",
    WORKERS: "0",
    OPERATOR_LABELS: "a",
    LOG_LEVEL: "loud",
  };
  const rejected = (error: unknown): boolean => {
    assert.ok(error instanceof SettingsError);
    for (const name of ["HTTP_PORT", "WORKERS", "OPERATOR_LABELS", "LOG_LEVEL"]) {
      assert.match(error.message, new RegExp(`${name} .*, expected `));
    }
    return true;
  };
  assert.throws(() => readSettings({ argv: [], env: wrong }), rejected);
});

test("missing required settings and unknown flags are rejected", () => {
  assert.throws(
    () => readSettings({ argv: [], env: {} }),
    /NODE_IMAGE \(--node-image\) is not set/,
  );
  assert.throws(() => readSettings({ argv: ["--replicas=3"], env }), /--replicas/);
  assert.throws(() => readSettings({ argv: ["serve"], env }), SettingsError);
});

test("a setting's value is never rounded or converted to another type", () => {
  const invalid = [
    ...["", "1.5", "0x10", "1e1", " 4", "true"].map((value) => `--http-port=${value}`),
    ...["1", "TRUE", ""].map((value) => `--leader-election=${value}`),
    ...["a b", "a,B", "a-"].map((value) => `--watch-namespaces=${value}`),
    ...["a=b=c", "=b", "a=b,c"].map((value) => `--operator-labels=${value}`),
  ];
  for (const flag of invalid) {
    assert.throws(() => readSettings({ argv: [flag], env }), SettingsError, flag);
  }
  const argv = ["--watch-namespaces=1", "--operator-class=true"];
  const { watchNamespaces, operatorClass } = readSettings({ argv, env });
  assert.deepEqual([watchNamespaces, operatorClass], [["1"], "true"]);
});

test("a label setting is parsed into key-value pairs", () => {
  const labels = "app.kubernetes.io/name=op,app.kubernetes.io/instance=main";
  const { operatorLabels } = readSettings({ argv: [`--operator-labels=${labels}`], env });
  assert.deepEqual(operatorLabels, {
    "app.kubernetes.io/name": "op",
    "app.kubernetes.io/instance": "main",
  });
});
