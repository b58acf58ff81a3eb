{{/* In a dependency, .Chart.Name is the alias, which may have capitals and underscores. */}}
{{- define "kvcluster-operator.name" -}}
{{- $alias := regexReplaceAll "([a-z0-9])([A-Z])" .Chart.Name "${1}-${2}" | lower | replace "_" "-" }}
{{- default $alias .Values.nameOverride | trunc 63 | trimSuffix "-" }}
{{- end }}

{{- define "kvcluster-operator.fullname" -}}
{{- $name := include "kvcluster-operator.name" . }}
{{- if .Values.fullnameOverride }}
{{- .Values.fullnameOverride | trunc 52 | trimSuffix "-" }}
{{- else if contains $name .Release.Name }}
{{- .Release.Name | trunc 52 | trimSuffix "-" }}
{{- else }}
{{- printf "%s-%s" .Release.Name $name | trunc 52 | trimSuffix "-" }}
{{- end }}
{{- end }}

{{/* Objects outside the release's namespace: two releases of one name must not meet there. */}}
{{- define "kvcluster-operator.globalName" -}}
{{- printf "%s-%s" .Release.Namespace (include "kvcluster-operator.fullname" .) }}
{{- end }}

{{- define "kvcluster-operator.serviceAccountName" -}}
{{- if .Values.serviceAccount.create }}
{{- default (include "kvcluster-operator.fullname" .) .Values.serviceAccount.name }}
{{- else }}
{{- required "serviceAccount.name is needed with serviceAccount.create=false: name the account the operator is to run as" .Values.serviceAccount.name }}
{{- end }}
{{- end }}

{{- define "kvcluster-operator.selectorLabels" -}}
app.kubernetes.io/name: {{ include "kvcluster-operator.name" . }}
app.kubernetes.io/instance: {{ .Release.Name }}
{{- end }}

{{- define "kvcluster-operator.labels" -}}
{{ include "kvcluster-operator.selectorLabels" . }}
app.kubernetes.io/version: {{ .Chart.AppVersion | quote }}
app.kubernetes.io/part-of: kvcluster
app.kubernetes.io/managed-by: {{ .Release.Service }}
helm.sh/chart: {{ printf "%s-%s" .Chart.Name .Chart.Version | replace "+" "_" }}
{{- end }}

{{/* The watched namespaces, separated by commas. Empty: all of them. */}}
{{- define "kvcluster-operator.watchNamespaces" -}}
{{- $own := .Values.watchOwnNamespace | default false | ternary (list .Release.Namespace) list }}
{{- concat (default list .Values.watchNamespaces) $own | uniq | join "," }}
{{- end }}

{{/* An image reference. Arguments: the values, the name of an image there, the default tag. */}}
{{- define "kvcluster-operator.image" -}}
{{- $name := index . 1 }}
{{- $image := get (index . 0) $name }}
{{- $missing := printf "%s.repository is needed: no images are published yet. Build them with `make images REGISTRY=host/project`, push them, and name the repository" $name }}
{{- $repository := include "kvcluster-operator.inGlobalRegistry" (list (index . 0) (required $missing $image.repository)) }}
{{- if $image.digest }}
{{- printf "%s@%s" $repository $image.digest }}
{{- else }}
{{- printf "%s:%s" $repository (default (index . 2) $image.tag) }}
{{- end }}
{{- end }}
