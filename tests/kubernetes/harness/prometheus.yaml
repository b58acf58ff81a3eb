# prometheus-operator and a Prometheus that selects every ServiceMonitor and PrometheusRule.
# The version of the CRDs is in provider.test-kit.ts.
apiVersion: v1
kind: Namespace
metadata: { name: e2e-prometheus }
---
apiVersion: v1
kind: ServiceAccount
metadata: { name: prometheus, namespace: e2e-prometheus }
---
# The cluster is disposable, so both programs share one account that may do anything.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: { name: e2e-prometheus }
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: cluster-admin }
subjects: [{ kind: ServiceAccount, name: prometheus, namespace: e2e-prometheus }]
---
apiVersion: apps/v1
kind: Deployment
metadata: { name: prometheus-operator, namespace: e2e-prometheus }
spec:
  selector: { matchLabels: { app: prometheus-operator } }
  template:
    metadata: { labels: { app: prometheus-operator } }
    spec:
      serviceAccountName: prometheus
      containers:
        - name: operator
          image: quay.io/prometheus-operator/prometheus-operator:v0.85.0
          args:
            - --prometheus-config-reloader=quay.io/prometheus-operator/prometheus-config-reloader:v0.85.0
            - --prometheus-instance-namespaces=e2e-prometheus
---
apiVersion: monitoring.coreos.com/v1
kind: Prometheus
metadata: { name: e2e, namespace: e2e-prometheus }
spec:
  version: v3.5.0
  image: quay.io/prometheus/prometheus:v3.5.0
  serviceAccountName: prometheus
  scrapeInterval: 5s
  evaluationInterval: 5s
  serviceMonitorSelector: {}
  serviceMonitorNamespaceSelector: {}
  ruleSelector: {}
  ruleNamespaceSelector: {}
