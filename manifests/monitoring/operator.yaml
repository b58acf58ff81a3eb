# Rendered from charts/kvcluster-operator by `make generate`. Do not edit.
# kubectl apply -f manifests/monitoring/operator.yaml
# chart 637b09327a233fb4d9945b8d11d3a08f
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: kvcluster-operator
  namespace: kvcluster-system
  labels:
    app.kubernetes.io/instance: kvcluster-operator
    app.kubernetes.io/name: kvcluster-operator
    app.kubernetes.io/part-of: kvcluster
    app.kubernetes.io/version: 0.1.0
spec:
  groups:
    - name: kvcluster-operator
      rules:
        - alert: KVClusterOperatorAbsent
          expr: absent(kvcluster_operator_leader == 1)
          for: 10m
          labels:
            severity: warning
          annotations:
            summary: No KVCluster operator is running.
            description: No process holds the Lease, or none is scraped. Stores keep serving, but nothing is repaired, scaled or updated.
            runbook: docs/operations/runbooks/KVClusterOperatorAbsent.md
        - alert: KVClusterOperatorNotReconciling
          expr: time() - max by (cluster_namespace, cluster) (kvcluster_operator_cluster_last_success_timestamp_seconds) > 1800
          for: 10m
          labels:
            severity: warning
          annotations:
            summary: The operator can't reconcile {{ $labels.cluster_namespace }}/{{ $labels.cluster }}.
            description: No reconciliation has succeeded for at least 30 minutes.
            runbook: docs/operations/runbooks/KVClusterOperatorNotReconciling.md
        - alert: KVClusterOperatorWatchStale
          expr: max by (pod, kind) (kvcluster_operator_watch_contact_age_seconds) > 300
          for: 5m
          labels:
            severity: warning
          annotations:
            summary: The operator receives no updates from the API server.
            description: The watch of {{ $labels.kind }} in {{ $labels.pod }} has been silent for {{ $value | humanizeDuration }}.
            runbook: docs/operations/runbooks/KVClusterOperatorWatchStale.md
        - alert: KVClusterUnavailable
          expr: (max by (cluster_namespace, cluster) (kvcluster_operator_cluster_condition{condition="Available"}) == 0) and (max by (cluster_namespace, cluster) (kvcluster_operator_cluster_condition{condition="Degraded"}) == 1)
          for: 2m
          labels:
            severity: critical
          annotations:
            summary: Clients can't use {{ $labels.cluster_namespace }}/{{ $labels.cluster }}.
            description: The condition Available of the KVCluster is False. Its message has the cause.
            runbook: docs/operations/runbooks/KVClusterUnavailable.md
        - alert: KVClusterStalled
          expr: max by (cluster_namespace, cluster) (kvcluster_operator_cluster_condition{condition="Stalled"}) == 1
          for: 5m
          labels:
            severity: warning
          annotations:
            summary: "{{ $labels.cluster_namespace }}/{{ $labels.cluster }} needs an intervention."
            description: The condition Stalled of the KVCluster is True. Its message has the cause.
            runbook: docs/operations/runbooks/KVClusterStalled.md
        - alert: KVClusterDegraded
          expr: max by (cluster_namespace, cluster) (kvcluster_operator_cluster_condition{condition="Degraded"}) == 1
          for: 15m
          labels:
            severity: warning
          annotations:
            summary: "{{ $labels.cluster_namespace }}/{{ $labels.cluster }} is degraded."
            description: The condition Degraded of the KVCluster is True. Its message has the cause.
            runbook: docs/operations/runbooks/KVClusterDegraded.md
---
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: kvcluster-operator
  namespace: kvcluster-system
  labels:
    app.kubernetes.io/instance: kvcluster-operator
    app.kubernetes.io/name: kvcluster-operator
    app.kubernetes.io/part-of: kvcluster
    app.kubernetes.io/version: 0.1.0
spec:
  selector:
    matchLabels:
      app.kubernetes.io/name: kvcluster-operator
      app.kubernetes.io/instance: kvcluster-operator
  endpoints:
    - port: http
      path: /metrics
      interval: 30s
