/** The container of a node: environment, ports, probes and how it is stopped. */

import type { KVCluster } from "../../api/types.ts";
import {
  memberAddresses,
  NAME_VARIABLE,
  NODE_CONTAINER,
  paths,
  ports,
  ZONE_LABEL,
} from "../../names.ts";
import type { DesiredInputs } from "../inputs.ts";
import type { JsonObject } from "../json.ts";
import { schemeOf, tlsEnvironment } from "../tls.ts";
import { volumeMounts } from "./volumes.ts";

/** The preStop hook. It transfers leadership within a time limit, and always exits with 0. */
const preStopCommand = ["node", "/app/node/dist/pre-stop.js"];

/**
 * The main thread's share of the memory limit. The other thread has its own heap, of an eighth
 * (`storage.heapBytes`). The rest is for RocksDB's caches, sockets and Buffers.
 */
const HEAP_SHARE = 3 / 8;

/**
 * Returns the V8 heap options. Without a memory limit, V8's defaults apply. They have no absolute
 * size, because an in-place resize keeps the environment. V8 sizes the young generation by itself.
 */
function heapLimit(limit: string | undefined): readonly JsonObject[] {
  if (limit === undefined) return [];
  return [{ name: "NODE_OPTIONS", value: `--max-old-space-size-percentage=${100 * HEAP_SHARE}` }];
}

const ownName: JsonObject = {
  name: NAME_VARIABLE,
  valueFrom: { fieldRef: { apiVersion: "v1", fieldPath: "metadata.name" } },
};

/** A copy of a pod must advertise its own namespace, so that its node stays away from the original. */
const ownNamespace = {
  name: "KV_POD_NAMESPACE",
  valueFrom: { fieldRef: { apiVersion: "v1", fieldPath: "metadata.namespace" } },
};

/** From version 1.35 on, Kubernetes copies this label from the machine. Without it, this is empty. */
const ownZone = {
  name: "KV_POD_ZONE",
  valueFrom: { fieldRef: { apiVersion: "v1", fieldPath: `metadata.labels['${ZONE_LABEL}']` } },
};

function environment(cluster: KVCluster, own: readonly JsonObject[]): readonly JsonObject[] {
  const { metadata, spec } = cluster;
  const location = { name: metadata.name, namespace: `$(${ownNamespace.name})` };
  const addresses = memberAddresses(location, `$(${NAME_VARIABLE})`, schemeOf(cluster));
  return [
    ...own,
    ownNamespace,
    { name: "KVCLUSTER_CONFIG", value: paths.config },
    { name: "KVCLUSTER_ADVERTISE_PEER_ADDRESS", value: addresses.peerAddress },
    { name: "KVCLUSTER_ADVERTISE_CLIENT_ADDRESS", value: addresses.clientAddress },
    ...heapLimit(spec.resources.limits?.["memory"]),
    ...(spec.podTemplate.env ?? []),
  ];
}

/** Returns OpenTelemetry's variables, except those that `podTemplate.env` sets. */
function tracingEnvironment({ metadata, spec }: KVCluster): readonly JsonObject[] {
  const { tracing } = spec.monitoring;
  if (tracing === undefined) return [];
  const pod = `k8s.namespace.name=${metadata.namespace},k8s.pod.name=$(${NAME_VARIABLE})`;
  return [
    { name: "OTEL_EXPORTER_OTLP_ENDPOINT", value: tracing.endpoint },
    { name: "OTEL_EXPORTER_OTLP_PROTOCOL", value: tracing.protocol },
    { name: "OTEL_TRACES_SAMPLER", value: "parentbased_traceidratio" },
    { name: "OTEL_TRACES_SAMPLER_ARG", value: String(tracing.samplingRatePerMillion / 1_000_000) },
    { name: "OTEL_RESOURCE_ATTRIBUTES", value: pod },
  ].filter(({ name }) => !spec.podTemplate.env?.some((own) => own.name === name));
}

function get(path: string): JsonObject {
  return {
    httpGet: { path, port: "metrics", scheme: "HTTP" },
  };
}

/**
 * The probes use the metrics port, which responds even while the client port is full or draining.
 * Liveness never depends on other nodes. Readiness reacts in seconds, as the Service routes by it.
 */
const probes: JsonObject = {
  // Startup opens the log and the state. Ten minutes allow for a very slow volume.
  startupProbe: { ...get("/startupz"), periodSeconds: 2, timeoutSeconds: 2, failureThreshold: 300 },
  // Liveness fails only after a minute without a response, so that a busy node isn't killed.
  livenessProbe: { ...get("/livez"), periodSeconds: 10, timeoutSeconds: 5, failureThreshold: 6 },
  readinessProbe: { ...get("/readyz"), periodSeconds: 2, timeoutSeconds: 2, failureThreshold: 2 },
};

const defaultSecurityContext: JsonObject = {
  allowPrivilegeEscalation: false,
  readOnlyRootFilesystem: true,
  capabilities: { drop: ["ALL"] },
};

/**
 * Returns the fields that all containers with the node's image share.
 * @param variables the container's own environment variables, starting with the node's name
 */
export function baseContainer(
  { cluster, image }: DesiredInputs,
  variables: readonly JsonObject[],
): JsonObject {
  return {
    image,
    imagePullPolicy: cluster.spec.imagePullPolicy,
    env: environment(cluster, variables),
    resources: cluster.spec.resources,
    securityContext: cluster.spec.podTemplate.containerSecurityContext ?? defaultSecurityContext,
  };
}

export function buildNodeContainer(inputs: DesiredInputs): JsonObject {
  return {
    name: NODE_CONTAINER,
    ...baseContainer(inputs, [
      ownName,
      ownZone,
      ...tlsEnvironment(inputs.cluster),
      ...tracingEnvironment(inputs.cluster),
    ]),
    ports: [
      { name: "http", containerPort: ports.http, protocol: "TCP" },
      { name: "peer", containerPort: ports.peer, protocol: "TCP" },
      { name: "metrics", containerPort: ports.metrics, protocol: "TCP" },
      ...(inputs.cluster.spec.etcd.enabled
        ? [{ name: "etcd", containerPort: ports.etcd, protocol: "TCP" }]
        : []),
    ],
    ...probes,
    // A node sizes its heaps and caches when it starts. The kubelet stops it with the preStop hook
    // before the limit changes. The pod stays, so an autoscaler has no reason to resize it again.
    resizePolicy: [
      { resourceName: "cpu", restartPolicy: "NotRequired" },
      { resourceName: "memory", restartPolicy: "RestartContainer" },
    ],
    lifecycle: { preStop: { exec: { command: preStopCommand } } },
    volumeMounts: volumeMounts(inputs),
  };
}
