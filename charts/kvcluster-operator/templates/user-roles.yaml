{{- /* For people, not for the operator: who may view or edit a namespace may do so to KVClusters. */ -}}
{{- if and .Values.rbac.create .Values.rbac.aggregateToUserRoles }}
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ include "kvcluster-operator.globalName" . }}-view
  labels:
    {{- include "kvcluster-operator.labels" . | nindent 4 }}
    rbac.authorization.k8s.io/aggregate-to-view: "true"
rules:
  - apiGroups: [kvcluster.io]
    resources: [kvclusters, kvrestores, kvusers]
    verbs: [get, list, watch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ include "kvcluster-operator.globalName" . }}-edit
  labels:
    {{- include "kvcluster-operator.labels" . | nindent 4 }}
    rbac.authorization.k8s.io/aggregate-to-edit: "true"
    rbac.authorization.k8s.io/aggregate-to-admin: "true"
rules:
  - apiGroups: [kvcluster.io]
    resources: [kvclusters, kvrestores, kvusers]
    verbs: [create, update, patch, delete, deletecollection]
  - apiGroups: [kvcluster.io]
    resources: [kvclusters/scale]
    verbs: [get, update, patch]
{{- end }}
