# Backs up the KVCluster `store` (kvcluster.yaml) every night to the volume claim `backups` and keeps
# the backups of two weeks. `restored.yaml` begins a new cluster with one of them. To run it now:
# kubectl create job --from=cronjob/store-backup store-backup-now
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: backups
spec:
  accessModes: [ReadWriteOnce]
  resources:
    requests:
      storage: 10Gi
---
apiVersion: batch/v1
kind: CronJob
metadata:
  name: store-backup
spec:
  schedule: "0 3 * * *"
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      backoffLimit: 3
      activeDeadlineSeconds: 21600
      template:
        spec:
          restartPolicy: Never
          automountServiceAccountToken: false
          securityContext:
            runAsNonRoot: true
            runAsUser: 10001
            runAsGroup: 10001
            fsGroup: 10001
            seccompProfile:
              type: RuntimeDefault
          containers:
            - name: backup
              image: localhost/kvcluster/node:0.1.0
              command: [sh, -ec]
              args:
                - |
                  # A save that was killed leaves a partial file.
                  find /backups -name 'store-*.partial-*' -mmin +360 -delete
                  kv snapshot save "/backups/store-$(date -u +%Y%m%dT%H%M%SZ).kvsnap"
                  find /backups -name 'store-*.kvsnap' -mtime +14 -delete
              env:
                - name: KV_ENDPOINTS
                  value: https://store:5000
                - name: KV_CA_FILE
                  value: /var/run/secrets/kvcluster/ca.crt
                - name: KV_SECRET_FILE
                  value: /var/run/secrets/kvcluster/jwt-secret
              volumeMounts:
                - name: backups
                  mountPath: /backups
                - name: auth
                  mountPath: /var/run/secrets/kvcluster
                  readOnly: true
              securityContext:
                allowPrivilegeEscalation: false
                readOnlyRootFilesystem: true
                capabilities:
                  drop: [ALL]
          volumes:
            - name: backups
              persistentVolumeClaim:
                claimName: backups
            - name: auth
              projected:
                defaultMode: 0400
                sources:
                  - secret:
                      name: store-auth
                  - configMap:
                      name: store-ca
