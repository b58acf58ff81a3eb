{{/*
What the operator may do where KVClusters live: one rule for each kind, with the verbs that it uses
and no other (operator/src/kube makes these calls; tests/kubernetes/api/rights.test.ts compares). A
server-side apply needs patch, and create when there is nothing yet. Changing an object's
owners needs delete where the admission plugin OwnerReferencesPermissionEnforcement is on.
*/}}
{{- define "kvcluster-operator.rules" -}}
# The desired state. Written: only those that it creates for the shards of another one.
- apiGroups: [kvcluster.io]
  resources: [kvclusters]
  verbs: [get, list, watch, create, update, delete]
- apiGroups: [kvcluster.io]
  resources: [kvclusters/status]
  verbs: [patch]
- apiGroups: [kvcluster.io]
  resources: [kvrestores]
  verbs: [list, watch]
- apiGroups: [kvcluster.io]
  resources: [kvrestores/status]
  verbs: [patch]
- apiGroups: [kvcluster.io]
  resources: [kvusers]
  verbs: [list, watch]
- apiGroups: [kvcluster.io]
  resources: [kvusers/status]
  verbs: [patch]
# Children are owned with blockOwnerDeletion, which OwnerReferencesPermissionEnforcement checks.
- apiGroups: [kvcluster.io]
  resources: [kvclusters/finalizers]
  verbs: [update]
# Deleted, and its pods left alone, when a field has to change that cannot be changed.
- apiGroups: [apps]
  resources: [statefulsets]
  verbs: [get, list, watch, create, patch, delete]
# Created: those of a restore or a recovery. Deleted: these, those that do not run, and to free one
# from a node that is gone. Annotated, so that the kubelet refreshes the users in their policies file.
- apiGroups: [""]
  resources: [pods]
  verbs: [list, watch, create, patch, delete]
# One at a time, to roll them: counted against their budget, as drains are.
- apiGroups: [""]
  resources: [pods/eviction]
  verbs: [create]
# Read before a pod is restarted while a quota is full, to check that its replacement fits.
- apiGroups: [""]
  resources: [resourcequotas]
  verbs: [list]
# Grown, owned, and deleted when their node is no member any more. Created: the first one of a
# restore or a recovery.
- apiGroups: [""]
  resources: [persistentvolumeclaims]
  verbs: [get, list, watch, create, patch, delete]
# By name only: no list and no watch, so that no secret of others is ever seen in passing.
# Never deleted. OwnerReferencesPermissionEnforcement requires delete to change their owner, as
# storage.retention.whenDeleted does. Without that plugin, patch alone can have a Secret deleted.
- apiGroups: [""]
  resources: [secrets]
  verbs: [get, create, patch, delete]
# Deleted only when the headless one was made with an address, which cannot be taken from it.
- apiGroups: [""]
  resources: [services]
  verbs: [list, watch, create, patch, delete]
# Deleted: the dashboard, when it is switched off.
- apiGroups: [""]
  resources: [configmaps]
  verbs: [list, watch, create, patch, delete]
# Never deleted. Adopting one that an earlier KVCluster left changes its owner.
- apiGroups: [""]
  resources: [serviceaccounts]
  verbs: [list, watch, create, patch, delete]
# Deleted with a shard, like its StatefulSet, headless Service and ConfigMap.
- apiGroups: [policy]
  resources: [poddisruptionbudgets]
  verbs: [list, watch, create, patch, delete]
- apiGroups: [networking.k8s.io]
  resources: [networkpolicies]
  verbs: [list, watch, create, patch, delete]
# The restore tests of spec.backup.
- apiGroups: [batch]
  resources: [cronjobs]
  verbs: [list, watch, create, patch, delete]
- apiGroups: [monitoring.coreos.com]
  resources: [servicemonitors]
  verbs: [list, watch, create, patch, delete]
- apiGroups: [monitoring.coreos.com]
  resources: [prometheusrules]
  verbs: [list, watch, create, patch, delete]
# Only if a KVCluster has the TLS mode CertManager. Never deleted, but adopted like ServiceAccounts.
- apiGroups: [cert-manager.io]
  resources: [certificates]
  verbs: [list, create, patch, delete]
# Patched: the count of a repeated Event. Listed: only they explain why a pod was rejected.
- apiGroups: [events.k8s.io]
  resources: [events]
  verbs: [list, create, patch]
{{- end }}

{{/* Nothing narrower than cluster-wide works: the definition itself is asked for its version. */}}
{{- define "kvcluster-operator.definitionRule" -}}
- apiGroups: [apiextensions.k8s.io]
  resources: [customresourcedefinitions]
  resourceNames: [kvclusters.kvcluster.io, kvrestores.kvcluster.io, kvusers.kvcluster.io]
  verbs: [get]
{{- end }}
