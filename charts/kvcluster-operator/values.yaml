# Every value is described, with its type, in docs/reference/chart-operator.md.
nameOverride: ""
fullnameOverride: ""

# One replica is the leader. Another takes over within 15 s if it fails.
replicas: 2

image:
  # Must be set: no images are published yet. `make images` builds localhost/kvcluster/operator.
  repository: ""
  # Empty: the chart's appVersion.
  tag: ""
  # sha256:…; wins over the tag.
  digest: ""
  pullPolicy: IfNotPresent
imagePullSecrets: []

# Default image of KVClusters without spec.image. A cluster keeps the image it was created with,
# also when the operator is upgraded.
nodeImage:
  # Must be set, too: `make images` builds localhost/kvcluster/node.
  repository: ""
  tag: ""
  digest: ""

# Empty: every namespace. Else only these, and the operator has no rights elsewhere.
watchNamespaces: []
# Adds the release's namespace to that list.
watchOwnNamespace: false

# Empty: NAMESPACE/NAME of the release. A KVCluster is managed by one class only.
operatorClass: ""

crds:
  # The definition stays when the release is uninstalled, and with it every KVCluster.
  create: true

rbac:
  create: true
  # Adds KVClusters to the built-in roles view, edit and admin.
  aggregateToUserRoles: true

serviceAccount:
  create: true
  name: ""
  annotations: {}

logLevel: info

resources:
  requests:
    cpu: 50m
    memory: 96Mi
  limits:
    memory: 256Mi

podLabels: {}
podAnnotations: {}
nodeSelector: {}
tolerations: []
affinity: {}
# Empty: replicas spread over Kubernetes nodes and zones where they can.
topologySpreadConstraints: []
priorityClassName: ""

podDisruptionBudget:
  enabled: true

# Both monitors need the CRDs of prometheus-operator.
monitoring:
  # Where you publish docs/operations/runbooks, for the links in alerts.
  runbookBaseUrl: ""
  serviceMonitor:
    enabled: false
    interval: 30s
    labels: {}
  prometheusRule:
    enabled: false
    labels: {}

networkPolicy:
  # Allows ingress only to the metrics and health port.
  enabled: false
