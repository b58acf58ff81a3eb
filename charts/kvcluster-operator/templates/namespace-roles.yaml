{{- /* With watchNamespaces: the same rules, in each of these namespaces and nowhere else. */ -}}
{{- if .Values.rbac.create }}
{{- range $namespace := include "kvcluster-operator.watchNamespaces" . | splitList "," | compact }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ include "kvcluster-operator.globalName" $ }}
  namespace: {{ $namespace }}
  labels:
    {{- include "kvcluster-operator.labels" $ | nindent 4 }}
rules:
  {{- include "kvcluster-operator.rules" $ | nindent 2 }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ include "kvcluster-operator.globalName" $ }}
  namespace: {{ $namespace }}
  labels:
    {{- include "kvcluster-operator.labels" $ | nindent 4 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: {{ include "kvcluster-operator.globalName" $ }}
subjects:
  - kind: ServiceAccount
    name: {{ include "kvcluster-operator.serviceAccountName" $ }}
    namespace: {{ $.Release.Namespace }}
{{- end }}
{{- end }}
