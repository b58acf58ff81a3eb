# The KVCluster's name. Pods and Services are named after it.
# Empty: the release's name, or RELEASE-ALIAS in a dependency of another chart.
name: ""
labels: {}
annotations: {}
# As in the resource: `kubectl explain kvcluster.spec`. Empty: three nodes with 10 Gi each.
# To spread the keys over several shards: `sharding: { shards: 3 }`.
spec: {}
