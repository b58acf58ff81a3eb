{{- if .Values.etcd.enabled }}
# Logs in through etcd's JSON gateway, writes /gateway/a, reads it back, and then becomes ready.
apiVersion: v1
kind: Pod
metadata:
  name: {{ .Release.Name }}
spec:
  terminationGracePeriodSeconds: 1
  securityContext:
    runAsNonRoot: true
    seccompProfile: { type: RuntimeDefault }
  containers:
    - name: client
      image: {{ .Values.image }}
      imagePullPolicy: IfNotPresent
      command: [sh, -c]
      args:
        - |
          call() { curl --silent --show-error --fail --max-time 5 -w '\n' -H "Authorization: $token" "$ETCD_URL/v3/$1" -d "$2"; }
          until
            token=$(call auth/authenticate "{\"name\":\"$username\",\"password\":\"$password\"}" | sed 's/.*"token":"\([^"]*\)".*/\1/') &&
            call kv/put '{"key":"L2dhdGV3YXkvYQ==","value":"Ymx1ZQ=="}' &&
            call kv/range '{"key":"L2dhdGV3YXkvYQ=="}'
          do sleep 1; done
          touch /tmp/ready
          exec sleep infinity
      env:
        - name: ETCD_URL
          value: {{ include "kvcluster.store.etcdUrl" .Subcharts.etcd }}
        - name: CURL_CA_BUNDLE
          value: /etc/etcd/ca.crt
      envFrom:
        - secretRef:
            name: {{ include "kvcluster.store.userSecret" (list .Subcharts.etcd "gateway") }}
      readinessProbe:
        exec: { command: [test, -e, /tmp/ready] }
        periodSeconds: 1
      volumeMounts:
        - { name: etcd-ca, mountPath: /etc/etcd }
      securityContext:
        allowPrivilegeEscalation: false
        capabilities: { drop: [ALL] }
  volumes:
    - name: etcd-ca
      configMap:
        name: {{ include "kvcluster.store.caConfigMap" .Subcharts.etcd }}
{{- end }}
