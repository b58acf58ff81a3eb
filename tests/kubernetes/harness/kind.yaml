# The kind cluster of `make e2e`: one worker and one zone for each member of a store.
apiVersion: kind.x-k8s.io/v1alpha4
kind: Cluster
nodes:
  - role: control-plane
  - role: worker
    labels: { topology.kubernetes.io/zone: zone-0 }
  - role: worker
    labels: { topology.kubernetes.io/zone: zone-1 }
  - role: worker
    labels: { topology.kubernetes.io/zone: zone-2 }
kubeadmConfigPatches:
  # Pods see a changed ConfigMap or Secret after 10 seconds instead of a minute.
  - |
    kind: KubeletConfiguration
    syncFrequency: 10s
  # kind converts this map for the versions of kubeadm's configuration that expect a list.
  - |
    kind: ClusterConfiguration
    apiServer:
      extraArgs:
        enable-admission-plugins: NodeRestriction,OwnerReferencesPermissionEnforcement
