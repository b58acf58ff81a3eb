# The store of kvcluster.yaml with three shards of three nodes, behind the same Service. Each
# directory below app/users/ is a partition, and a transaction must stay within one. On a store that
# is in use, start with `shards: 1`, which is a dry run (docs/operations/sharding.md).
apiVersion: kvcluster.io/v1alpha1
kind: KVCluster
metadata:
  name: store
spec:
  replicas: 3
  sharding:
    shards: 3
    prefixes: [app/users/]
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
