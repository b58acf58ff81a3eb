# The kind cluster of `make e2e`: one worker for each member of a store.
apiVersion: kind.x-k8s.io/v1alpha4
kind: Cluster
nodes:
  - role: control-plane
  - role: worker
  - role: worker
  - role: worker
kubeadmConfigPatches:
  # Pods see a changed ConfigMap or Secret after 10 seconds instead of a minute.
  - |
    kind: KubeletConfiguration
    syncFrequency: 10s
