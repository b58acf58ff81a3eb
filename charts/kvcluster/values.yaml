# The KVCluster's name; empty: the release's. Pods and Services are named after it.
name: ""
labels: {}
annotations: {}
# As in the resource: `kubectl explain kvcluster.spec`. Empty: three nodes with 10 Gi each.
# To spread the keys over several shards: `sharding: { shards: 3 }`.
spec: {}
