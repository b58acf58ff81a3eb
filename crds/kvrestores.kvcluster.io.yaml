# Made by scripts/generators/crd.ts from operator/src/model/api. Do not edit.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: kvrestores.kvcluster.io
  annotations:
    kvcluster.io/crd-schema-version: "2"
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
    kustomize.toolkit.fluxcd.io/prune: disabled
spec:
  group: kvcluster.io
  names:
    kind: KVRestore
    listKind: KVRestoreList
    plural: kvrestores
    singular: kvrestore
  scope: Namespaced
  versions:
    - name: v1alpha1
      served: true
      storage: true
      additionalPrinterColumns:
        - name: Cluster
          type: string
          jsonPath: .spec.cluster
        - name: Phase
          type: string
          jsonPath: .status.phase
        - name: Reason
          type: string
          jsonPath: .status.conditions[?(@.type=="Ready")].reason
        - name: Source
          type: string
          jsonPath: .status.source
        - name: Age
          type: date
          jsonPath: .metadata.creationTimestamp
      subresources:
        status: {}
      schema:
        openAPIV3Schema:
          type: object
          description: A request to recover a KVCluster that has lost its quorum.
          properties:
            apiVersion:
              type: string
              description: kvcluster.io/v1alpha1
            kind:
              type: string
              description: KVRestore
            metadata:
              type: object
            spec:
              type: object
              description: What to recover.
              x-kubernetes-validations:
                - rule: self.cluster == oldSelf.cluster && self.salvage.clusterId == oldSelf.salvage.clusterId
                  message: "cluster and salvage.clusterId are immutable: create another KVRestore"
              properties:
                cluster:
                  type: string
                  description: Name of the KVCluster, in the same namespace.
                  minLength: 1
                  maxLength: 253
                  x-kubernetes-validations:
                    - rule: "!format.dns1123Subdomain().validate(self).hasValue()"
                      message: "must be the name of an object: lower-case letters, digits, '-' and '.', beginning and
                        ending with a letter or digit"
                salvage:
                  type: object
                  description: Rebuilds the store from the most advanced member that still has its volume, or from the
                    archive if that is ahead. A shard without such a member is rebuilt from the
                    archive.
                  properties:
                    clusterId:
                      type: string
                      description: "`status.clusterId` of the KVCluster. A recovery changes the ID, so a KVRestore can't
                        run twice or on another cluster."
                      minLength: 1
                      maxLength: 64
                    skipMembers:
                      type: array
                      description: Members whose volumes aren't read, such as a local volume of a machine that is gone.
                        Writes that only they have are lost. Can be changed while the recovery runs.
                      maxItems: 64
                      default: []
                      x-kubernetes-list-type: set
                      items:
                        type: string
                        description: Name of a member.
                        minLength: 1
                        maxLength: 63
                    skipArchive:
                      type: boolean
                      description: Don't read the archive of `spec.backup`. Writes that only it has are lost. Can be
                        changed while the recovery runs.
                      default: false
                    abandon:
                      type: boolean
                      description: If no member of a shard has data, and no archive is read, replace the shard with an
                        empty one. **All its keys are lost.** Shard 0 can't be abandoned.
                      default: false
                  required:
                    - clusterId
              required:
                - cluster
                - salvage
            status:
              type: object
              description: Progress and result, written by the operator.
              default:
                observedGeneration: -1
                phase: Pending
              properties:
                observedGeneration:
                  type: integer
                  description: "Generation of the spec that this status describes. -1: none yet."
                  minimum: -1
                  format: int64
                phase:
                  description: "`Succeeded` and `Failed` are final."
                  type: string
                  enum:
                    - Pending
                    - Running
                    - Succeeded
                    - Failed
                conditions:
                  type: array
                  description: "Ready and Stalled. None: no operator manages a KVCluster of that name."
                  maxItems: 16
                  x-kubernetes-list-type: map
                  x-kubernetes-list-map-keys:
                    - type
                  items:
                    type: object
                    properties:
                      type:
                        description: "Ready: the store serves again. Stalled: it failed or needs an intervention."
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
                volumes:
                  type: array
                  description: The volumes that were read.
                  maxItems: 64
                  x-kubernetes-list-type: map
                  x-kubernetes-list-map-keys:
                    - name
                  items:
                    type: object
                    properties:
                      name:
                        type: string
                        description: Name of the member.
                        maxLength: 253
                      claimUid:
                        type: string
                        description: UID of its volume claim.
                        maxLength: 253
                      state:
                        description: What the volume holds. `Foreign` is the data of another cluster.
                        type: string
                        enum:
                          - Intact
                          - Blank
                          - Damaged
                          - Foreign
                      lastTerm:
                        type: integer
                        description: Raft term of its last log entry.
                        minimum: 0
                        format: int64
                      lastIndex:
                        type: integer
                        description: Index of its last log entry.
                        minimum: 0
                        format: int64
                      message:
                        type: string
                        description: Why it can't be used.
                        maxLength: 1000
                    required:
                      - name
                      - claimUid
                      - state
                histories:
                  type: string
                  description: Set if the members held two histories when they stopped.
                  maxLength: 8192
                source:
                  type: string
                  description: The most advanced member.
                  maxLength: 253
                newest:
                  type: object
                  description: Where the new cluster's data came from.
                  properties:
                    source:
                      description: "`Member` is the one in `status.source`. `None`: the shard is abandoned."
                      type: string
                      enum:
                        - Member
                        - Archive
                        - None
                    reason:
                      type: string
                      description: How the two compare.
                      maxLength: 1000
                  required:
                    - source
                    - reason
                clusterId:
                  type: string
                  description: ID of the new cluster.
                  maxLength: 253
                keys:
                  type: integer
                  description: Keys that were recovered.
                  minimum: 0
                  format: int64
              required:
                - observedGeneration
                - phase
          required:
            - spec
