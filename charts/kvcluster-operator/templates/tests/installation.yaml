# helm test: the operator is ready, and the API server serves KVClusters to it. No other image.
apiVersion: v1
kind: Pod
metadata:
  name: {{ include "kvcluster-operator.fullname" . }}-test
  namespace: {{ .Release.Namespace }}
  labels:
    {{- /* Not those that select the operator's pods. */}}
    {{- omit (include "kvcluster-operator.labels" . | fromYaml) "app.kubernetes.io/name" "app.kubernetes.io/instance" | toYaml | nindent 4 }}
    app.kubernetes.io/name: {{ include "kvcluster-operator.name" . }}-test
  annotations:
    helm.sh/hook: test
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  restartPolicy: Never
  activeDeadlineSeconds: 120
  # The operator's own account, so that its rights are tried, too.
  serviceAccountName: {{ include "kvcluster-operator.serviceAccountName" . }}
  automountServiceAccountToken: true
  enableServiceLinks: false
  {{- with include "kvcluster-operator.withGlobalPullSecrets" (list .Values .Values.imagePullSecrets) }}
  imagePullSecrets:
    {{- . | nindent 4 }}
  {{- end }}
  {{- with .Values.nodeSelector }}
  nodeSelector:
    {{- toYaml . | nindent 4 }}
  {{- end }}
  {{- with .Values.tolerations }}
  tolerations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
  securityContext:
    runAsNonRoot: true
    seccompProfile:
      type: RuntimeDefault
  containers:
    - name: test
      image: {{ include "kvcluster-operator.image" (list .Values "image" .Chart.AppVersion) | quote }}
      imagePullPolicy: {{ .Values.image.pullPolicy }}
      command: [node, --input-type=module-typescript, --eval]
      args:
        - |
          {{- .Files.Get "files/check-installation.ts" | nindent 10 }}
      env:
        - name: NODE_EXTRA_CA_CERTS
          value: /var/run/secrets/kubernetes.io/serviceaccount/ca.crt
        - name: OPERATOR_URL
          value: http://{{ include "kvcluster-operator.fullname" . }}.{{ .Release.Namespace }}.svc:8080
        - name: WATCH_NAMESPACES
          value: {{ include "kvcluster-operator.watchNamespaces" . | quote }}
      securityContext:
        allowPrivilegeEscalation: false
        readOnlyRootFilesystem: true
        capabilities:
          drop: [ALL]
      {{- with .Values.resources }}
      resources:
        {{- toYaml . | nindent 8 }}
      {{- end }}
