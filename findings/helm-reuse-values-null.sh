#!/usr/bin/env bash
# Helm 4.3 keeps a value after `helm upgrade --reuse-values --set KEY=null`, if the chart has no
# default for it.
#
# Seen: `helm get values` no longer has the key, but the object does. `--reset-then-reuse-values`
# removes it from both, so docs/operations/customize.md advises that. Needs helm, kubectl, etcd,
# kube-apiserver and openssl, and the ports 42379, 42380 and 42443.
set -euo pipefail
directory=$(mktemp -d)
trap 'kill -9 $(jobs -p); wait 2> /dev/null; rm -rf "$directory"' EXIT
cd "$directory"

openssl genrsa -out key 2048
echo 'token,admin,1,system:masters' > tokens
etcd=http://127.0.0.1:42379
etcd --listen-client-urls $etcd --advertise-client-urls $etcd \
  --listen-peer-urls http://127.0.0.1:42380 &> etcd.log &
kube-apiserver --etcd-servers $etcd --cert-dir . --bind-address 127.0.0.1 --secure-port 42443 \
  --advertise-address 192.0.2.1 --endpoint-reconciler-type none --token-auth-file tokens \
  --service-account-key-file key --service-account-signing-key-file key \
  --service-account-issuer https://issuer.example &> api-server.log &
export KUBECONFIG=$PWD/kubeconfig
unset "${!HELM_KUBE@}"
{
  kubectl config set-cluster own --server https://127.0.0.1:42443 --insecure-skip-tls-verify
  kubectl config set-credentials own --token token
  kubectl config set-context own --cluster own --user own
  kubectl config use-context own
} > /dev/null
for _ in {1..120}; do kubectl get namespace default &> /dev/null && break || sleep 1; done

mkdir -p chart/templates
echo '{ apiVersion: v2, name: chart, version: 1.0.0 }' > chart/Chart.yaml
echo 'data: {}' > chart/values.yaml
cat > chart/templates/map.yaml <<'YAML'
apiVersion: v1
kind: ConfigMap
metadata: { name: {{ .Release.Name }} }
data: {{ toJson .Values.data }}
YAML

# Prints the release's values and the object's data after an upgrade with the flag --$1.
remove() {
  helm install "$1" chart --set data.a=x,data.b=y > /dev/null
  helm upgrade "$1" chart "--$1" --set data.b=null > /dev/null
  echo "$(helm get values "$1" -o json) $(kubectl get configmap "$1" -o jsonpath='{.data}')"
}
test "$(remove reuse-values)" = '{"data":{"a":"x"}} {"a":"x","b":"y"}'
test "$(remove reset-then-reuse-values)" = '{"data":{"a":"x"}} {"a":"x"}'
echo "kept with --reuse-values; removed with --reset-then-reuse-values"
