/** A real API server and the store export to the OpenTelemetry Collector's receiver. */
import assert from "node:assert/strict";
import { execFile, spawn } from "node:child_process";
import { createInterface } from "node:readline";
import { test } from "node:test";
import { promisify } from "node:util";
import { ApiServer, apiServerPolicies } from "../../../bench/compare/api-server.ts";
import { TestCluster } from "../harness/cluster.test-kit.ts";
import { eventually } from "../harness/polling.test-kit.ts";
import { choosePort } from "../harness/ports.test-kit.ts";
import { childrenOf, parseSpans, type Span } from "../harness/spans.test-kit.ts";
import { CertificateDirectory } from "../security/certificates.test-kit.ts";
import { fromGo } from "./install.test-kit.ts";
import { DEADLINE } from "./site.test-kit.ts";

const RECEIVER = "go.opentelemetry.io/collector/receiver/otlpreceiver v1.73.0";
const files = await CertificateDirectory.make();
const caFile = files.add("ca.pem", files.ca.cert);
const settings = {
  tls: { ...files.settings["tls"], identityCaFile: caFile },
  auth: { policiesFile: files.add("policies.json", apiServerPolicies) },
  monitoring: { keysInTraces: "shown" },
};

for (const protocol of ["grpc", "http/protobuf"]) {
  test(
    `kubectl create gives one trace with the store's stages (${protocol})`,
    DEADLINE,
    async (t) => {
      const [grpc, http] = [`127.0.0.1:${await choosePort()}`, `127.0.0.1:${await choosePort()}`];
      const receiver = spawn(fromGo(RECEIVER, "otlp-receiver.go"), [grpc, http]);
      t.after(() => receiver.kill());
      const spans: Span[] = [];
      createInterface(receiver.stdout).on("line", (line) => spans.push(...parseSpans(line)));
      const environment = {
        OTEL_EXPORTER_OTLP_ENDPOINT: `http://${protocol === "grpc" ? grpc : http}`,
        OTEL_EXPORTER_OTLP_PROTOCOL: protocol,
      };
      const cluster = new TestCluster({
        servesEtcd: true,
        settings,
        environment,
        ca: files.ca.cert,
      });
      t.after(() => cluster.destroy());
      await cluster.form();
      const tracing = {
        apiVersion: "apiserver.config.k8s.io/v1",
        kind: "TracingConfiguration",
        endpoint: grpc,
        samplingRatePerMillion: 1_000_000,
      };
      const flags = { "tracing-config-file": files.add("tracing.json", JSON.stringify(tracing)) };
      const { certificateFile: certFile = "", keyFile = "" } = settings.tls as Record<
        string,
        string
      >;
      const endpoints = cluster.nodes.map(({ etcdAddress }) => etcdAddress);
      const options = { endpoints, storeCaFile: caFile, caFile, certFile, keyFile, flags };
      using server = await ApiServer.start(options, await choosePort());
      const access = [
        "--kubeconfig=/dev/null",
        `--server=${server.url}`,
        `--token=${server.token}`,
        `--certificate-authority=${caFile}`,
      ];
      await promisify(execFile)("kubectl", [...access, "create", "configmap", "traced"]);

      await eventually("the trace is complete", async () => {
        const isWrite = (span: Span) =>
          `${JSON.stringify(span.attributes["kvcluster.keys"])}`.includes(
            "configmaps/default/traced",
          );
        const write = spans.find(isWrite) ?? assert.fail("the store has sent no span");
        assert.match(childrenOf(write, spans).join(), /leader,log,apply/);
        let root = write;
        while (!/^POST .*configmaps/.test(root.name))
          root =
            spans.find(({ spanId }) => spanId === root.parentSpanId) ?? assert.fail("no parent");
        assert.equal(root.traceId, write.traceId);
        assert.equal(root.attributes["service.name"], "apiserver");
        return true;
      });
    },
  );
}
