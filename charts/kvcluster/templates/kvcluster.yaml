{{- $name := include "kvcluster.store.name" . }}
{{- /* The API server checks the name, too, but it doesn't know which value to change. */}}
{{- $lengthMax := kindIs "map" .Values.spec.sharding | ternary 48 52 }}
{{- if or (gt (len $name) $lengthMax) (not (regexMatch "^[a-z]([-a-z0-9]*[a-z0-9])?$" $name)) }}
{{- $value := .Chart.IsRoot | ternary "name" (printf "%s.name" .Chart.Name) }}
{{- fail (printf "A KVCluster can't be named %s. Set the value %s to at most %d lower-case letters, digits and '-', beginning with a letter and ending with a letter or digit." $name $value $lengthMax) }}
{{- end }}
{{- $annotations := deepCopy (default (dict) .Values.annotations) }}
{{- if hasKey .Values.spec "shardOf" }}
{{- fail "Only the operator sets spec.shardOf. Set spec.sharding on the parent instead." }}
{{- end }}
{{- /*
A scale to 0 leaves spec.replicas without a field manager, so Helm would start the pods again without
a conflict. The annotation distinguishes that from a store that Helm itself has stopped.
*/}}
{{- if hasKey .Values.spec "replicas" }}
{{- $key := "kvcluster.io/helm-replicas" }}
{{- $replicas := int .Values.spec.replicas }}
{{- $_ := set $annotations $key (toString $replicas) }}
{{- if and .Release.IsUpgrade (gt $replicas 0) }}
{{- $live := lookup "kvcluster.io/v1alpha1" "KVCluster" .Release.Namespace $name }}
{{- if and (eq (int (dig "spec" "replicas" 1 $live)) 0) (ne (dig "metadata" "annotations" $key "" $live) "0") }}
{{- fail (printf "KVCluster %s was scaled to 0 outside of Helm, and this upgrade could start it. To keep it stopped, add --set spec.replicas=0. To start it, first run: kubectl -n %s scale kvc/%s --replicas=%d" $name .Release.Namespace $name $replicas) }}
{{- end }}
{{- end }}
{{- end }}
{{- $spec := deepCopy .Values.spec }}
{{- with $spec.image }}
{{- $_ := set $spec "image" (include "kvcluster.store.inGlobalRegistry" (list $.Values .)) }}
{{- end }}
{{- $pod := default dict $spec.podTemplate }}
{{- with include "kvcluster.store.withGlobalPullSecrets" (list .Values $pod.imagePullSecrets) }}
{{- $_ := set $spec "podTemplate" (set $pod "imagePullSecrets" (fromYamlArray .)) }}
{{- end }}
apiVersion: kvcluster.io/v1alpha1
kind: KVCluster
metadata:
  name: {{ $name | quote }}
  namespace: {{ .Release.Namespace }}
  labels:
    {{- $labels := dict
      "app.kubernetes.io/name" "kvcluster"
      "app.kubernetes.io/instance" .Release.Name
      "app.kubernetes.io/managed-by" .Release.Service
      "helm.sh/chart" (printf "%s-%s" .Chart.Name .Chart.Version | replace "+" "_") }}
    {{- merge $labels .Values.labels | toYaml | nindent 4 }}
  {{- with $annotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  {{- toYaml $spec | nindent 2 }}
