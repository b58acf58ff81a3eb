{{- /* Made by scripts/generators/charts.ts from the schema. Do not edit. */ -}}
{{- if .Values.crds.create }}
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: kvusers.kvcluster.io
  annotations:
    kvcluster.io/crd-schema-version: "2"
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
    kustomize.toolkit.fluxcd.io/prune: disabled
    helm.sh/resource-policy: keep
  labels:
    {{- include "kvcluster-operator.labels" . | nindent 4 }}
spec:
  group: kvcluster.io
  names:
    kind: KVUser
    listKind: KVUserList
    plural: kvusers
    singular: kvuser
  scope: Namespaced
  versions:
    - name: v1alpha1
      served: true
      storage: true
      additionalPrinterColumns:
        - name: Cluster
          type: string
          jsonPath: .spec.cluster.name
        - name: Ready
          type: string
          jsonPath: .status.conditions[?(@.type=="Ready")].status
        - name: Reason
          type: string
          jsonPath: .status.conditions[?(@.type=="Ready")].reason
        - name: Prefix
          type: string
          jsonPath: .status.prefix
        - name: Secret
          type: string
          jsonPath: .status.secretName
        - name: Age
          type: date
          jsonPath: .metadata.creationTimestamp
      subresources:
        status: {}
      schema:
        openAPIV3Schema:
          type: object
          description: An application's access to a KVCluster.
          x-kubernetes-validations:
            - rule: size(self.metadata.name) <= 63
              message: metadata.name must be at most 63 characters
          properties:
            apiVersion:
              type: string
              description: kvcluster.io/v1alpha1
            kind:
              type: string
              description: KVUser
            metadata:
              type: object
            spec:
              type: object
              description: The store, and what the user may do there.
              properties:
                cluster:
                  type: object
                  description: The KVCluster. Its `spec.auth.userNamespaces` must list the KVUser's namespace.
                  x-kubernetes-validations:
                    - rule: self == oldSelf
                      message: "is immutable: create another KVUser"
                  properties:
                    name:
                      type: string
                      description: Its name.
                      minLength: 1
                      maxLength: 63
                      x-kubernetes-validations:
                        - rule: "!format.dns1123Label().validate(self).hasValue()"
                          message: must be lower-case letters, digits and '-', beginning and ending with a letter or digit
                    namespace:
                      type: string
                      description: "Left out: that of the KVUser."
                      minLength: 1
                      maxLength: 63
                      x-kubernetes-validations:
                        - rule: "!format.dns1123Label().validate(self).hasValue()"
                          message: must be lower-case letters, digits and '-', beginning and ending with a letter or digit
                  required:
                    - name
                keyNamespace:
                  type: string
                  description: Follows the prefix that the store gives. The user sees only the keys there.
                  minLength: 1
                  maxLength: 64
                  x-kubernetes-validations:
                    - rule: self.matches('^[!-~]*/$')
                      message: must be ASCII without spaces, and end with a slash
                grants:
                  type: array
                  description: "Left out: the user reads and writes all keys that it sees."
                  maxItems: 8
                  minItems: 1
                  x-kubernetes-list-type: map
                  x-kubernetes-list-map-keys:
                    - prefix
                  items:
                    type: object
                    properties:
                      prefix:
                        type: string
                        description: Key prefix, as the user sees it.
                        minLength: 0
                        maxLength: 64
                        x-kubernetes-validations:
                          - rule: self.matches('^[ -~]*$')
                            message: must be ASCII
                      verbs:
                        type: array
                        description: Neither includes the other.
                        maxItems: 2
                        minItems: 1
                        x-kubernetes-list-type: set
                        items:
                          description: An allowed operation.
                          type: string
                          enum:
                            - read
                            - write
                    required:
                      - prefix
                      - verbs
                quota:
                  type: object
                  description: Quota of the keys that the user sees. Of several, the lowest counts.
                  x-kubernetes-validations:
                    - rule: has(self.keys) || has(self.bytes)
                      message: give at least one of keys and bytes
                  properties:
                    keys:
                      type: integer
                      description: Maximum number of keys.
                      minimum: 0
                      maximum: 9007199254740991
                      format: int64
                    bytes:
                      type: integer
                      description: Bytes of keys and their encrypted values, which are about 60 bytes longer.
                      minimum: 0
                      maximum: 9007199254740991
                      format: int64
                passwordGeneration:
                  type: integer
                  description: Raise it to generate a new password. Lowering it has no effect.
                  minimum: 1
                  maximum: 1000000000
                  default: 1
                  format: int32
                keepPreviousPassword:
                  type: boolean
                  description: Also accept the password before the current one. Set it to false to end a rotation.
                  default: true
              required:
                - cluster
            status:
              type: object
              description: Written by the operator.
              default:
                observedGeneration: -1
              properties:
                observedGeneration:
                  type: integer
                  description: "Generation of the spec that this status describes. -1: none yet."
                  minimum: -1
                  format: int64
                conditions:
                  type: array
                  description: "None: no operator watches both this namespace and the store's."
                  maxItems: 16
                  x-kubernetes-list-type: map
                  x-kubernetes-list-map-keys:
                    - type
                  items:
                    type: object
                    properties:
                      type:
                        description: "Ready: the store and the Secret match the spec. Stalled: see the message."
                        type: string
                        enum:
                          - Ready
                          - Stalled
                      status:
                        description: Status of the condition.
                        type: string
                        enum:
                          - "True"
                          - "False"
                          - Unknown
                      reason:
                        type: string
                        description: Machine-readable reason. See the list of conditions.
                        maxLength: 1024
                      message:
                        type: string
                        description: Human-readable details.
                        maxLength: 32768
                      observedGeneration:
                        type: integer
                        description: Generation of the spec that it describes.
                        minimum: 0
                        format: int64
                      lastTransitionTime:
                        type: string
                        description: When `status` changed.
                        format: date-time
                        maxLength: 64
                    required:
                      - type
                      - status
                      - reason
                      - message
                      - observedGeneration
                      - lastTransitionTime
                secretName:
                  type: string
                  description: The Secret with the address and the credentials.
                  maxLength: 253
                prefix:
                  type: string
                  description: The key prefix that the user sees as the whole store.
                  maxLength: 253
              required:
                - observedGeneration
          required:
            - spec
{{- end }}
