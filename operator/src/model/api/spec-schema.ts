/** Schema of `spec`: every field's type, bounds, default, meaning and rules. `{}` is legal. */

import Type from "typebox";
import { authSchema } from "./auth-schema.ts";
import { backupSchema } from "./backup-schema.ts";
import { bootstrapSchema } from "./bootstrap-schema.ts";
import { encryptionSchema } from "./encryption-schema.ts";
import {
  annotations,
  checked,
  flag,
  labels,
  list,
  oneOf,
  opaque,
  quantityMap,
  text,
  whole,
} from "./fields.ts";
import { podTemplateSchema } from "./pod-template-schema.ts";
import { serviceSchema } from "./service-schema.ts";
import { settingsSchema } from "./settings-schema.ts";
import { shardingSchema, shardOfSchema } from "./sharding-schema.ts";
import { tlsSchema } from "./tls-schema.ts";

const retention = ["Retain", "Delete"] as const;

const storage = Type.Object(
  {
    size: text("Size of each node's volume. It may grow when the class allows it.", {
      max: 32,
      default: "10Gi",
      rules: [
        {
          rule: "isQuantity(self)",
          message: "must be a quantity such as 10Gi",
        },
        {
          rule: "!isQuantity(self) || quantity(self).compareTo(quantity('256Mi')) >= 0",
          message: "must be at least 256Mi: log, state and a reserve do not fit into less",
        },
      ],
    }),
    storageClassName: Type.Optional(
      text(
        "Storage class of the volumes. A change moves the members to new volumes, one at a time. " +
          "Left out: existing volumes stay, and new ones get the default class.",
        {
          min: 0,
          max: 253,
        },
      ),
    ),
    retention: Type.Object(
      {
        whenDeleted: oneOf(
          "Volume claims, generated Secrets and the CA when the KVCluster is deleted. A " +
            "KVCluster of the same name adopts retained ones.",
          { values: retention, default: "Retain" },
        ),
        whenScaled: oneOf("The volume claims of members and shards that a scale-down removed.", {
          values: retention,
          default: "Delete",
        }),
      },
      { description: "Retention policy for volume claims." },
    ),
    labels: Type.Optional(
      labels("Labels of the volume claims. Removing one here doesn't remove it there."),
    ),
    annotations: Type.Optional(
      annotations("Annotations of the volume claims. Removing one here doesn't remove it there."),
    ),
  },
  { description: "The nodes' volumes." },
);

const resources = Type.Object(
  {
    requests: Type.Optional(quantityMap("Resources that the scheduler reserves.")),
    limits: Type.Optional(quantityMap("Maximum resources of the container.")),
  },
  {
    description: "Resources of the node's container, as in a pod. A change rolls the pods.",
    default: { requests: { cpu: "100m", memory: "256Mi" } },
    ...checked([
      {
        rule:
          "!has(self.requests) || !has(self.limits) || self.requests.all(k, " +
          "!(k in self.limits) || !isQuantity(string(self.requests[k])) || " +
          "!isQuantity(string(self.limits[k])) || quantity(string(self.requests[k]))" +
          ".compareTo(quantity(string(self.limits[k]))) <= 0)",
        message: "a request is above its limit: raise the limit or lower the request",
      },
      {
        rule:
          "!has(self.limits) || !('memory' in self.limits) || " +
          "!isQuantity(string(self.limits['memory'])) || " +
          "quantity(string(self.limits['memory'])).compareTo(quantity('256Mi')) >= 0",
        message: "limits.memory must be at least 256Mi: with less, nodes do not start",
      },
    ]),
  },
);

const tracing = Type.Object(
  {
    endpoint: text("Base URL of an OTLP receiver, such as `http://collector.monitoring:4318`.", {
      max: 512,
      rules: [
        {
          rule: "self.matches('^https?://[^/@]+(/.*)?$')",
          message: "must be an http:// or https:// URL without credentials",
        },
      ],
    }),
    protocol: oneOf("The receiver's protocol. `grpc` usually has the port 4317.", {
      values: ["http/protobuf", "grpc"],
      default: "http/protobuf",
    }),
    samplingRatePerMillion: whole(
      "How many requests without a `traceparent` start a trace. The others follow their caller.",
      { min: 0, max: 1_000_000, default: 0 },
    ),
  },
  {
    description:
      "OpenTelemetry traces of requests. Other `OTEL_*` variables go in `podTemplate.env`. " +
      "A change rolls the pods.",
  },
);

const monitoring = Type.Object(
  {
    serviceMonitor: Type.Object(
      {
        enabled: flag("Whether the operator creates it.", true),
        interval: text("How often Prometheus scrapes.", {
          max: 16,
          default: "30s",
          rules: [
            {
              rule: "self.matches('^[1-9][0-9]?[0-9]?[sm]$') && duration(self) <= duration('2m')",
              message:
                "must be a number of seconds or minutes such as 30s, at most 2m: the alerts " +
                "use windows of five minutes",
            },
          ],
        }),
        labels: labels("Labels that a Prometheus selects it by, such as `release`."),
      },
      { description: "A ServiceMonitor, if its CRD is installed." },
    ),
    prometheusRule: Type.Object(
      {
        enabled: flag("Whether the operator creates it.", true),
        labels: labels("Labels that a Prometheus selects it by, such as `release`."),
      },
      { description: "A PrometheusRule with the alerts, if its CRD is installed." },
    ),
    dashboard: Type.Object(
      {
        enabled: flag("Whether the operator creates it.", false),
        labels: labels('Labels of the ConfigMap, beside `grafana_dashboard: "1"`.'),
      },
      { description: "A ConfigMap with a dashboard, for the sidecar of Grafana." },
    ),
    tracing: Type.Optional(tracing),
  },
  { description: "Objects for Prometheus and Grafana, and traces." },
);

const networkPolicy = Type.Object(
  {
    enabled: flag("Whether the operator creates it.", true),
    clients: list(opaque("A `NetworkPolicyPeer`."), {
      description:
        "Who may reach the client port. Empty: every pod. The peer port is open to the " +
        "cluster's own nodes only.",
      max: 64,
      default: [],
    }),
    egress: Type.Optional(
      list(opaque("A `NetworkPolicyEgressRule`."), {
        description:
          "Left out: the policy doesn't restrict what nodes connect to. A list, also an " +
          "empty one: nodes reach each other, DNS, and what the list allows. Set it where " +
          "another policy denies egress. It has to allow the bucket of `spec.backup`.",
        max: 64,
      }),
    ),
  },
  { description: "The NetworkPolicy of the nodes." },
);

const raft = Type.Object(
  {
    electionTimeoutMs: whole(
      "Minimum time without a leader before a follower starts an election. Milliseconds.",
      { min: 250, max: 60_000, default: 700 },
    ),
    heartbeatIntervalMs: whole("How often the leader sends heartbeats. Milliseconds.", {
      min: 50,
      max: 10_000,
      default: 100,
    }),
    snapshotCatchupEntries: whole(
      "Log entries kept for followers that lag, before a snapshot is sent. Fewer if they're large.",
      {
        min: 100,
        max: 100_000,
        default: 10_000,
      },
    ),
  },
  {
    description: "Consensus. The defaults suit nodes within one region. A change rolls the pods.",
    ...checked([
      {
        rule: "self.electionTimeoutMs >= 5 * self.heartbeatIntervalMs",
        message:
          "electionTimeoutMs must be at least 5 times heartbeatIntervalMs: raise the former or " +
          "lower the latter",
      },
    ]),
  },
);

const repair = Type.Object(
  {
    enabled: flag("Replace members whose volume or Kubernetes node is lost.", true),
    replaceAfterSeconds: whole("How long a member is missing before it is replaced. Seconds.", {
      min: 30,
      max: 604_800,
      default: 600,
    }),
    replacementsPerDayMax: whole("Maximum number of replacements in 24 hours.", {
      min: 1,
      max: 100,
      default: 3,
    }),
  },
  { description: "Replacement of lost members, one at a time and never below a quorum." },
);

export const specSchema = Type.Object(
  {
    operatorClass: Type.Optional(
      text(
        "Class of the operator that manages this cluster. Left out: `status.operatorClass`, " +
          "the first operator that saw it. Set it to hand the cluster over.",
        { max: 253 },
      ),
    ),
    replicas: whole("Nodes of each shard, preferably odd. 0 stops them and keeps their data.", {
      min: 0,
      max: 9,
      default: 3,
    }),
    image: Type.Optional(
      text("Image of the nodes. Left out: the current one. A change rolls the pods.", {
        max: 512,
        rules: [
          {
            rule: "self.matches('^[^\\\\s@]+(@sha256:[0-9a-f]{64})?$')",
            message: "must be an image such as registry.example/kvcluster/node:1.2.3",
          },
        ],
      }),
    ),
    imagePullPolicy: oneOf("When the image is pulled.", {
      values: ["IfNotPresent", "Always", "Never"],
      default: "IfNotPresent",
    }),
    sharding: Type.Optional(shardingSchema),
    shardOf: Type.Optional(shardOfSchema),
    bootstrap: bootstrapSchema,
    backup: Type.Optional(backupSchema),
    storage,
    resources,
    auth: authSchema,
    encryption: encryptionSchema,
    tls: tlsSchema,
    service: serviceSchema,
    etcd: Type.Object(
      {
        enabled: flag("Serve the etcd API on port 2379 of the client Service.", false),
        clientCaCerts: Type.Optional(
          text(
            "PEM CAs for client certificates, which can replace a token. In a " +
              "policy's `claims`, the issuer is `client-certificate` and `sub` the common name.",
            {
              max: 65_536,
              rules: [
                {
                  // Require valid PEM, because no node would start with anything else.
                  rule:
                    "self.matches('^([^-]*-----BEGIN CERTIFICATE-----[A-Za-z0-9+/=[:space:]]+" +
                    "-----END CERTIFICATE-----)+[^-]*$')",
                  message: "must be certificates in PEM",
                },
              ],
            },
          ),
        ),
      },
      { description: "The etcd v3 API, for clients such as `etcdctl`." },
    ),
    serviceAccount: Type.Object(
      { annotations: annotations("Annotations, for example for a cloud's identity service.") },
      { description: "The ServiceAccount of the nodes' pods. It has no RBAC permissions." },
    ),
    monitoring,
    networkPolicy,
    raft,
    repair,
    logLevel: oneOf("Minimum log level of the nodes. A change rolls the pods.", {
      values: ["trace", "debug", "info", "warn", "error"],
      default: "info",
    }),
    settings: Type.Optional(settingsSchema),
    podTemplate: podTemplateSchema,
    updatePolicy: Type.Object(
      { pause: flag("Pauses rolling updates. Changes that need a restart wait.", false) },
      { description: "Rolling updates." },
    ),
    paused: flag("The operator updates the status but changes nothing else.", false),
  },
  {
    description: "The desired state. `spec: {}` is a cluster of three nodes.",
    ...checked([
      {
        rule:
          "self.service.type == 'ClusterIP' || self.service.allowPlainHttp || " +
          "(has(self.tls.mode) && self.tls.mode != 'Disabled' && !self.tls.acceptPlainHttp)",
        message:
          "clients outside of Kubernetes would send their tokens over plain HTTP: set " +
          "tls.mode to Operator or Secret, put an Ingress or Gateway with TLS in front of a " +
          "ClusterIP Service, or set service.allowPlainHttp to true",
      },
      {
        rule:
          "!has(self.etcd.clientCaCerts) || !has(self.tls.mode) || " +
          "self.tls.mode != 'Disabled'",
        message: "etcd.clientCaCerts needs TLS: set another tls.mode",
      },
      {
        rule: "!has(self.shardOf) || !has(self.sharding)",
        message: "a shard can't have shards: change spec.sharding of its parent instead",
      },
      {
        rule: "has(self.shardOf) == has(oldSelf.shardOf)",
        message: "shardOf can't be added or removed: change spec.sharding of the parent instead",
      },
    ]),
  },
);
