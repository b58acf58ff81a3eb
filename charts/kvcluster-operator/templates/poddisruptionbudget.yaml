{{- if .Values.podDisruptionBudget.enabled }}
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ include "kvcluster-operator.fullname" . }}
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "kvcluster-operator.labels" . | nindent 4 }}
spec:
  # Not minAvailable: a single replica must not hold up the drain of its node.
  maxUnavailable: 1
  # Neither must replicas that crash. They have no state.
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels:
      {{- include "kvcluster-operator.selectorLabels" . | nindent 6 }}
{{- end }}
