{{- /* Cluster-wide rights: everything, or with watchNamespaces only what has no namespace. */ -}}
{{- if .Values.rbac.create }}
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ include "kvcluster-operator.globalName" . }}
  labels:
    {{- include "kvcluster-operator.labels" . | nindent 4 }}
rules:
  {{- include "kvcluster-operator.definitionRule" . | nindent 2 }}
  {{- if not (include "kvcluster-operator.watchNamespaces" .) }}
  {{- include "kvcluster-operator.rules" . | nindent 2 }}
  {{- end }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: {{ include "kvcluster-operator.globalName" . }}
  labels:
    {{- include "kvcluster-operator.labels" . | nindent 4 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: {{ include "kvcluster-operator.globalName" . }}
subjects:
  - kind: ServiceAccount
    name: {{ include "kvcluster-operator.serviceAccountName" . }}
    namespace: {{ .Release.Namespace }}
{{- end }}
