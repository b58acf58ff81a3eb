# The store of kvcluster.yaml with three shards of three nodes, behind the same Service. Clients
# don't change (docs/operations/sharding.md).
apiVersion: kvcluster.io/v1alpha1
kind: KVCluster
metadata:
  name: store
spec:
  replicas: 3
  sharding:
    shards: 3
  storage:
    size: 1Gi
  auth:
    policies:
      - name: app
        serviceAccounts:
          - name: app
        grants:
          - prefix: app/
            verbs: [read, write]
