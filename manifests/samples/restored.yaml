# A new KVCluster with the data of a backup that backup.yaml has made, and with the key ring of the
# cluster that the backup came from. A cluster can be restored beside the old one, as here.
apiVersion: kvcluster.io/v1alpha1
kind: KVCluster
metadata:
  name: restored
spec:
  replicas: 3
  storage:
    size: 1Gi
  encryption:
    secretName: store-keyring
  # The backup of a sharded store also needs this field.
  # sharding: { shards: 3 }
  bootstrap:
    restore:
      persistentVolumeClaim:
        claimName: backups
        path: store-20261218T030000Z.kvsnap
      # Or from a web server. The Secret's value is the whole header, such as `Bearer TOKEN`.
      # http:
      #   url: https://backups.example.com/store.kvsnap
      #   authorization:
      #     secretKeyRef:
      #       name: backup-access
      #       key: authorization
