# Continuous backups to S3 (docs/operations/archive-kubernetes.md). If the namespace is lost, this
# manifest, the bucket's credentials and a recovery key in the Secret archived-recovery-key bring
# the data back.
apiVersion: kvcluster.io/v1alpha1
kind: KVCluster
metadata:
  name: archived
spec:
  replicas: 3
  storage:
    size: 1Gi
  backup:
    s3:
      url: s3://my-backups/archived
      region: eu-central-1
      # With AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY. Leave it out for IRSA or Pod Identity.
      credentialsSecret: bucket
    # Add the public key that `kv backup keygen FILE` prints, and keep FILE somewhere else.
    recoveryKeys: []
