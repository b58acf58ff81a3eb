{{/* The values under `global` that a parent chart sets for all its dependencies. */}}

{{/* An image with global.imageRegistry in place of its own registry. Arguments: the values, the image. */}}
{{- define "kvcluster.store.inGlobalRegistry" -}}
{{- $image := index . 1 }}
{{- with get (default dict (index . 0).global) "imageRegistry" }}
{{- /* As in Docker, the first part is a registry if it has a dot or a port, or is localhost. */}}
{{- trimSuffix "/" . }}/{{ regexReplaceAll "^([^/]*[.:][^/]*|localhost)/" $image "" }}
{{- else }}
{{- $image }}
{{- end }}
{{- end }}

{{/*
Pull secrets with those of global.imagePullSecrets, which may be plain names, as YAML. Empty if
there are none. Arguments: the values, the chart's own list.
*/}}
{{- define "kvcluster.store.withGlobalPullSecrets" -}}
{{- $secrets := default list (index . 1) }}
{{- range get (default dict (index . 0).global) "imagePullSecrets" | default list }}
{{- $secrets = append $secrets (kindIs "string" . | ternary (dict "name" .) .) }}
{{- end }}
{{- with $secrets }}
{{- uniq . | toYaml }}
{{- end }}
{{- end }}
