{{/*
What a client needs to reach the store. A parent chart passes the dependency's scope, as in
`include "kvcluster.store.etcdUrl" .Subcharts.etcd`. All charts of a release share one set of
template names, so these avoid the ones that `helm create kvcluster` would define.
*/}}

{{/*
The KVCluster's name. A dependency adds its alias, because the parent's Service often has the name
of the release. An alias may have capitals and underscores, which a name can't.
*/}}
{{- define "kvcluster.store.name" -}}
{{- if .Values.name }}
{{- .Values.name }}
{{- else if .Chart.IsRoot }}
{{- .Release.Name }}
{{- else }}
{{- $alias := regexReplaceAll "([a-z0-9])([A-Z])" .Chart.Name "${1}-${2}" | lower | replace "_" "-" }}
{{- printf "%s-%s" .Release.Name $alias }}
{{- end }}
{{- end }}

{{- define "kvcluster.store.host" -}}
{{- printf "%s.%s.svc" (include "kvcluster.store.name" .) .Release.Namespace }}
{{- end }}

{{- define "kvcluster.store.scheme" -}}
{{- eq (dig "tls" "mode" "" .Values.spec) "Disabled" | ternary "http" "https" }}
{{- end }}

{{- define "kvcluster.store.url" -}}
{{- include "kvcluster.store.scheme" . }}://{{ include "kvcluster.store.host" . }}:5000
{{- end }}

{{- define "kvcluster.store.etcdUrl" -}}
{{- if not (dig "etcd" "enabled" false .Values.spec) }}
{{- fail (printf "The store doesn't serve etcd's API. Set %s.spec.etcd.enabled to true." .Chart.Name) }}
{{- end }}
{{- include "kvcluster.store.scheme" . }}://{{ include "kvcluster.store.host" . }}:2379
{{- end }}

{{/* The ConfigMap with the key ca.crt. Empty without TLS. */}}
{{- define "kvcluster.store.caConfigMap" -}}
{{- if eq (include "kvcluster.store.scheme" .) "https" }}
{{- include "kvcluster.store.name" . }}-ca
{{- end }}
{{- end }}

{{/* The audience of service-account tokens. */}}
{{- define "kvcluster.store.audience" -}}
{{- $own := printf "%s/%s" .Release.Namespace (include "kvcluster.store.name" .) }}
{{- dig "auth" "audiences" list .Values.spec | default (list $own) | first }}
{{- end }}

{{/* The Secret with the keys username and password. Arguments: the scope, the user's name. */}}
{{- define "kvcluster.store.userSecret" -}}
{{- $scope := index . 0 }}
{{- $user := index . 1 }}
{{- $names := list }}
{{- range dig "auth" "users" list $scope.Values.spec }}
{{- $names = append $names .name }}
{{- end }}
{{- if not (has $user $names) }}
{{- fail (printf "The store has no user %s. Add it to %s.spec.auth.users." $user $scope.Chart.Name) }}
{{- end }}
{{- include "kvcluster.store.name" $scope }}-user-{{ $user }}
{{- end }}
