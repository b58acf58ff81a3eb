{{- /*
Claims are owned by a KVCluster with whenDeleted: Delete, and Kubernetes deletes them with it. Changed
to Retain right before, the operator may not have disowned them yet: the deletion has to wait for it.
*/ -}}
{{- if .Values.crds.create }}
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: {{ include "kvcluster-operator.globalName" . }}-retention
  labels:
    {{- include "kvcluster-operator.labels" . | nindent 4 }}
spec:
  failurePolicy: Ignore
  matchConstraints:
    resourceRules:
      - apiGroups: [kvcluster.io]
        apiVersions: ["*"]
        resources: [kvclusters]
        operations: [DELETE]
  matchConditions:
    # Deleting a namespace deletes its claims, regardless of their owner.
    - name: namespace-stays
      expression: request.userInfo.username != "system:serviceaccount:kube-system:namespace-controller"
    # The parent owns a shard's claims, so deleting the shard's KVCluster deletes no data.
    - name: not-a-shard
      expression: "!has(oldObject.spec.shardOf)"
  validations:
    - expression: >-
        oldObject.spec.storage.retention.whenDeleted != "Retain" ||
        !has(oldObject.status) || !has(oldObject.status.whenDeleted) ||
        oldObject.status.whenDeleted == "Retain"
      message: >-
        spec.storage.retention.whenDeleted is Retain, but the operator hasn't applied it yet, and the
        data would be deleted: try again in a few seconds
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: {{ include "kvcluster-operator.globalName" . }}-retention
  labels:
    {{- include "kvcluster-operator.labels" . | nindent 4 }}
spec:
  policyName: {{ include "kvcluster-operator.globalName" . }}-retention
  validationActions: [Deny]
{{- end }}
