# Rendered from charts/kvcluster-operator by `make generate`. Do not edit.
# kubectl apply -f manifests/install.yaml
# chart 637b09327a233fb4d9945b8d11d3a08f
---
apiVersion: v1
kind: Namespace
metadata:
  name: kvcluster-system
  labels:
    app.kubernetes.io/part-of: kvcluster
    pod-security.kubernetes.io/enforce: restricted
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: kvcluster-operator
  namespace: kvcluster-system
  labels:
    app.kubernetes.io/name: kvcluster-operator
    app.kubernetes.io/instance: kvcluster-operator
    app.kubernetes.io/version: 0.1.0
    app.kubernetes.io/part-of: kvcluster
spec:
  maxUnavailable: 1
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels:
      app.kubernetes.io/name: kvcluster-operator
      app.kubernetes.io/instance: kvcluster-operator
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: kvcluster-operator
  namespace: kvcluster-system
  labels:
    app.kubernetes.io/name: kvcluster-operator
    app.kubernetes.io/instance: kvcluster-operator
    app.kubernetes.io/version: 0.1.0
    app.kubernetes.io/part-of: kvcluster
automountServiceAccountToken: false
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: kvrestores.kvcluster.io
  labels:
    app.kubernetes.io/name: kvcluster-operator
    app.kubernetes.io/instance: kvcluster-operator
    app.kubernetes.io/version: 0.1.0
    app.kubernetes.io/part-of: kvcluster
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
                      message: "must be the name of an object: lower-case letters, digits, '-' and '.', beginning and ending with a letter or digit"
                salvage:
                  type: object
                  description: Rebuilds the store from the most advanced member that still has its volume, or from the archive if that is ahead. A shard without such a member is rebuilt from the archive.
                  properties:
                    clusterId:
                      type: string
                      description: "`status.clusterId` of the KVCluster. A recovery changes the ID, so a KVRestore can't run twice or on another cluster."
                      minLength: 1
                      maxLength: 64
                    skipMembers:
                      type: array
                      description: Members whose volumes aren't read, such as a local volume of a machine that is gone. Writes that only they have are lost. Can be changed while the recovery runs.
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
                      description: Don't read the archive of `spec.backup`. Writes that only it has are lost. Can be changed while the recovery runs.
                      default: false
                    abandon:
                      type: boolean
                      description: If no member of a shard has data, and no archive is read, replace the shard with an empty one. **All its keys are lost.** Shard 0 can't be abandoned.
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
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: kvusers.kvcluster.io
  labels:
    app.kubernetes.io/name: kvcluster-operator
    app.kubernetes.io/instance: kvcluster-operator
    app.kubernetes.io/version: 0.1.0
    app.kubernetes.io/part-of: kvcluster
  annotations:
    kvcluster.io/crd-schema-version: "2"
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
    kustomize.toolkit.fluxcd.io/prune: disabled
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
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: kvclusters.kvcluster.io
  labels:
    app.kubernetes.io/name: kvcluster-operator
    app.kubernetes.io/instance: kvcluster-operator
    app.kubernetes.io/version: 0.1.0
    app.kubernetes.io/part-of: kvcluster
  annotations:
    kvcluster.io/crd-schema-version: "2"
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
    kustomize.toolkit.fluxcd.io/prune: disabled
spec:
  group: kvcluster.io
  names:
    kind: KVCluster
    listKind: KVClusterList
    plural: kvclusters
    singular: kvcluster
    shortNames:
      - kvc
  scope: Namespaced
  versions:
    - name: v1alpha1
      served: true
      storage: true
      additionalPrinterColumns:
        - name: Ready
          type: string
          jsonPath: .status.ready
        - name: Members
          type: integer
          jsonPath: .status.memberCount
        - name: Leader
          type: string
          jsonPath: .status.leader
        - name: Version
          type: string
          jsonPath: .status.currentVersion
        - name: Shards
          type: string
          jsonPath: .status.sharding.ready
        - name: Move
          type: string
          jsonPath: .status.sharding.move.summary
        - name: Age
          type: date
          jsonPath: .metadata.creationTimestamp
      subresources:
        status: {}
        scale:
          specReplicasPath: .spec.replicas
          statusReplicasPath: .status.replicas
          labelSelectorPath: .status.selector
      schema:
        openAPIV3Schema:
          type: object
          description: A replicated, encrypted key-value store.
          x-kubernetes-validations:
            - rule: self.metadata.name.matches('^[a-z]([-a-z0-9]{0,50}[a-z0-9])?$')
              message: "metadata.name must be at most 52 lower-case letters, digits and '-', beginning with a letter and ending with a letter or digit: pods and Services are named after it"
            - rule: "!has(self.spec.sharding) || size(self.metadata.name) <= 48"
              message: "spec.sharding needs a name of at most 48 characters, because shards are named NAME-s15: restore a backup into a KVCluster with a shorter name"
            - rule: "!has(self.spec.shardOf) || (self.metadata.name.startsWith(self.spec.shardOf.name + '-s') && self.metadata.name.substring(size(self.spec.shardOf.name) + 2) == string(self.spec.shardOf.number))"
              message: "only the operator sets spec.shardOf: set spec.sharding on the parent instead"
            - rule: "!self.metadata.name.endsWith('-peers')"
              message: "metadata.name must not end in -peers: the Service NAME-peers of another KVCluster would have the same name"
            - rule: "!has(self.status) || !has(self.status.clusterId) || !has(self.status.sharding) || !has(self.status.sharding.unrestored) || self.spec.bootstrap == oldSelf.spec.bootstrap"
              message: "spec.bootstrap can't change between the restores of two shards: wait until the store is Ready, or delete the KVCluster and its volume claims to start over"
            - rule: has(self.spec.shardOf) || (has(self.status) && (has(self.status.clusterId) || (!has(self.status.restore) && has(self.status.blocked) && 'RestoreBlocked' in self.status.blocked))) || !(has(oldSelf.spec.bootstrap.restore) && has(oldSelf.spec.bootstrap.restore.archive) && oldSelf.spec.bootstrap.restore.archive.follow) || (has(self.spec.bootstrap.restore) && has(self.spec.bootstrap.restore.archive) && self.spec.bootstrap.restore.archive.follow)
              message: "this standby would become a second primary: keep follow, and set spec.bootstrap.restore.archive.promote"
          properties:
            apiVersion:
              type: string
              description: kvcluster.io/v1alpha1
            kind:
              type: string
              description: KVCluster
            metadata:
              type: object
            spec:
              type: object
              description: "The desired state. `spec: {}` is a cluster of three nodes."
              x-kubernetes-validations:
                - rule: self.service.type == 'ClusterIP' || self.service.allowPlainHttp || (has(self.tls.mode) && self.tls.mode != 'Disabled' && !self.tls.acceptPlainHttp)
                  message: "clients outside of Kubernetes would send their tokens over plain HTTP: set tls.mode to Operator or Secret, put an Ingress or Gateway with TLS in front of a ClusterIP Service, or set service.allowPlainHttp to true"
                - rule: "!has(self.etcd.clientCaCerts) || !has(self.tls.mode) || self.tls.mode != 'Disabled'"
                  message: "etcd.clientCaCerts needs TLS: set another tls.mode"
                - rule: "!has(self.shardOf) || !has(self.sharding)"
                  message: "a shard can't have shards: change spec.sharding of its parent instead"
                - rule: has(self.shardOf) == has(oldSelf.shardOf)
                  message: "shardOf can't be added or removed: change spec.sharding of the parent instead"
              properties:
                operatorClass:
                  type: string
                  description: "Class of the operator that manages this cluster. Left out: `status.operatorClass`, the first operator that saw it. Set it to hand the cluster over."
                  minLength: 1
                  maxLength: 253
                replicas:
                  type: integer
                  description: Nodes of each shard, preferably odd. 0 stops them and keeps their data.
                  minimum: 0
                  maximum: 9
                  default: 3
                  format: int32
                image:
                  type: string
                  description: "Image of the nodes. Left out: the current one. A change rolls the pods."
                  minLength: 1
                  maxLength: 512
                  x-kubernetes-validations:
                    - rule: self.matches('^[^\\s@]+(@sha256:[0-9a-f]{64})?$')
                      message: must be an image such as registry.example/kvcluster/node:1.2.3
                imagePullPolicy:
                  description: When the image is pulled.
                  default: IfNotPresent
                  type: string
                  enum:
                    - IfNotPresent
                    - Always
                    - Never
                sharding:
                  type: object
                  description: Spreads the keys over several Raft groups behind the same Service. Adding this field rolls the pods. Removing it moves all data to shard 0 first.
                  properties:
                    shards:
                      type: integer
                      description: Number of shards, each with `replicas` nodes. A change moves the data.
                      minimum: 1
                      maximum: 16
                      default: 1
                      format: int32
                    prefixes:
                      type: array
                      description: "Hints: the balancer keeps each directory directly below them on one shard if it can. If omitted, the store keeps its current hints, which `kv shards` can set."
                      maxItems: 32
                      x-kubernetes-list-type: set
                      items:
                        type: string
                        description: A prefix, such as `users/`.
                        minLength: 0
                        maxLength: 128
                        x-kubernetes-validations:
                          - rule: self == '' || self.endsWith('/')
                            message: must end with '/', such as users/, or be "" for all top-level directories
                    balance:
                      type: boolean
                      description: Whether ranges move by themselves to even out size and load.
                      default: true
                    retainSeconds:
                      type: integer
                      description: How long a drained shard serves its history before it is deleted. Seconds.
                      minimum: 10
                      maximum: 86400
                      default: 600
                      format: int32
                shardOf:
                  type: object
                  description: "Set by the operator on the KVCluster of each further shard. Edit the parent instead: changes to a shard have no effect, and are reverted."
                  x-kubernetes-validations:
                    - rule: self.name == oldSelf.name && self.number == oldSelf.number
                      message: "name and number are immutable: change spec.sharding of the parent instead"
                  properties:
                    name:
                      type: string
                      description: Name of the parent.
                      minLength: 1
                      maxLength: 253
                      x-kubernetes-validations:
                        - rule: "!format.dns1123Subdomain().validate(self).hasValue()"
                          message: "must be the name of an object: lower-case letters, digits, '-' and '.', beginning and ending with a letter or digit"
                    uid:
                      type: string
                      description: UID of the parent, which owns this shard's objects.
                      minLength: 1
                      maxLength: 64
                    number:
                      type: integer
                      description: Number of this shard.
                      minimum: 1
                      maximum: 15
                      format: int32
                    joined:
                      type: boolean
                      description: The store has this shard, so it must never start empty again.
                      default: false
                    leaving:
                      type: boolean
                      description: The store lacks this shard, and asks if it's empty.
                    restoreTime:
                      type: string
                      description: Identifies the restore of all shards.
                      minLength: 1
                      maxLength: 64
                    restartedAt:
                      type: string
                      description: The parent's last `kubectl rollout restart`.
                      minLength: 1
                      maxLength: 64
                  required:
                    - name
                    - uid
                    - number
                bootstrap:
                  type: object
                  description: Used only when the store is created. Afterwards it's ignored, and can be changed or removed.
                  properties:
                    restore:
                      type: object
                      description: A backup that the store begins with. A file needs the key ring of the cluster that it came from, and no volume claims of an earlier cluster.
                      x-kubernetes-validations:
                        - rule: "[has(self.persistentVolumeClaim), has(self.http), has(self.archive)].exists_one(isSet, isSet)"
                          message: give exactly one of persistentVolumeClaim, http and archive
                      properties:
                        persistentVolumeClaim:
                          type: object
                          description: A file on a PersistentVolumeClaim.
                          properties:
                            claimName:
                              type: string
                              description: Name of the claim, in the namespace of the KVCluster.
                              minLength: 1
                              maxLength: 253
                              x-kubernetes-validations:
                                - rule: "!format.dns1123Subdomain().validate(self).hasValue()"
                                  message: "must be the name of an object: lower-case letters, digits, '-' and '.', beginning and ending with a letter or digit"
                            path:
                              type: string
                              description: Path of the file within the volume.
                              minLength: 1
                              maxLength: 1024
                              x-kubernetes-validations:
                                - rule: "!self.startsWith('/') && !self.contains('..')"
                                  message: must be a path within the volume, such as backups/store.kvsnap
                          required:
                            - claimName
                            - path
                        http:
                          type: object
                          description: A file on a web server.
                          properties:
                            url:
                              type: string
                              description: Address of the file. Everyone who can read the KVCluster can read it.
                              minLength: 1
                              maxLength: 2048
                              x-kubernetes-validations:
                                - rule: self.matches('^https?://[^/?#@[:space:]]+/[^[:space:]]*$')
                                  message: "must be an http or https address without a user name: put credentials into the Secret that authorization names"
                            authorization:
                              type: object
                              description: Value of the `Authorization` header, such as `Bearer TOKEN`.
                              properties:
                                secretKeyRef:
                                  type: object
                                  description: Where the value is.
                                  properties:
                                    name:
                                      type: string
                                      description: Name of a Secret in the namespace of the KVCluster.
                                      minLength: 1
                                      maxLength: 253
                                      x-kubernetes-validations:
                                        - rule: "!format.dns1123Subdomain().validate(self).hasValue()"
                                          message: "must be the name of an object: lower-case letters, digits, '-' and '.', beginning and ending with a letter or digit"
                                    key:
                                      type: string
                                      description: Key in its data.
                                      minLength: 1
                                      maxLength: 253
                                  required:
                                    - name
                                    - key
                              required:
                                - secretKeyRef
                          required:
                            - url
                        archive:
                          type: object
                          description: A continuous backup. Without a location, it is that of `spec.backup`.
                          x-kubernetes-validations:
                            - rule: "!has(self.s3) || !has(self.persistentVolumeClaim)"
                              message: give at most one of s3 and persistentVolumeClaim
                            - rule: "[has(self.toTime), has(self.toRevision), self.follow, self.ifEmpty == 'StartBlank'].filter(isSet, isSet).size() <= 1"
                              message: "give at most one of toTime, toRevision, follow and ifEmpty: StartBlank"
                            - rule: "!has(self.asOf) || !(has(self.persistentVolumeClaim) || self.follow || self.ifEmpty == 'StartBlank')"
                              message: "asOf needs a bucket, and can't be combined with follow or ifEmpty: StartBlank"
                            - rule: "!has(self.promote) || self.follow"
                              message: "promote needs follow: true"
                          properties:
                            s3:
                              type: object
                              description: An archive in an S3 bucket.
                              x-kubernetes-validations:
                                - rule: "!has(self.kmsKeyId) || (has(self.serverSideEncryption) && self.serverSideEncryption != 'AES256')"
                                  message: "kmsKeyId needs serverSideEncryption: aws:kms"
                              properties:
                                url:
                                  type: string
                                  description: Bucket and prefix. Each store needs a prefix of its own.
                                  minLength: 1
                                  maxLength: 512
                                  x-kubernetes-validations:
                                    - rule: self.matches('^s3://[a-z0-9][-a-z0-9_.]*(/[A-Za-z0-9_][-A-Za-z0-9_.=]*)*/?$')
                                      message: must be a bucket and a prefix, such as s3://backups/shop
                                endpoint:
                                  type: string
                                  description: "Address of the server. Left out: AWS."
                                  minLength: 1
                                  maxLength: 512
                                  x-kubernetes-validations:
                                    - rule: isURL(self) && self.matches('^https?://[^/?#@]+(/[^?#]*)?$')
                                      message: must be an http or https address without a user name
                                region:
                                  type: string
                                  description: Region of the bucket.
                                  minLength: 1
                                  maxLength: 64
                                pathStyle:
                                  type: boolean
                                  description: "Put the bucket into the path. Default: true with an `endpoint`."
                                credentialsSecret:
                                  type: string
                                  description: "Secret with `AWS_ACCESS_KEY_ID`, `AWS_SECRET_ACCESS_KEY` and optionally `AWS_SESSION_TOKEN`. Left out: the pod's identity, such as IRSA."
                                  minLength: 1
                                  maxLength: 253
                                  x-kubernetes-validations:
                                    - rule: "!format.dns1123Subdomain().validate(self).hasValue()"
                                      message: "must be the name of an object: lower-case letters, digits, '-' and '.', beginning and ending with a letter or digit"
                                caConfigMap:
                                  type: string
                                  description: ConfigMap with the server's CA in its key `ca.crt`.
                                  minLength: 1
                                  maxLength: 253
                                  x-kubernetes-validations:
                                    - rule: "!format.dns1123Subdomain().validate(self).hasValue()"
                                      message: "must be the name of an object: lower-case letters, digits, '-' and '.', beginning and ending with a letter or digit"
                                serverSideEncryption:
                                  description: "Encryption that each upload asks the server for. Left out: the bucket's default."
                                  type: string
                                  enum:
                                    - AES256
                                    - aws:kms
                                    - aws:kms:dsse
                                kmsKeyId:
                                  type: string
                                  description: ID, ARN or alias of the key for `aws:kms`.
                                  minLength: 1
                                  maxLength: 2048
                              required:
                                - url
                            persistentVolumeClaim:
                              type: object
                              description: An archive on a PersistentVolumeClaim.
                              properties:
                                claimName:
                                  type: string
                                  description: Name of the claim. More than one node needs `ReadWriteMany`.
                                  minLength: 1
                                  maxLength: 253
                                  x-kubernetes-validations:
                                    - rule: "!format.dns1123Subdomain().validate(self).hasValue()"
                                      message: "must be the name of an object: lower-case letters, digits, '-' and '.', beginning and ending with a letter or digit"
                                path:
                                  type: string
                                  description: Directory within the volume. Each store needs its own.
                                  minLength: 1
                                  maxLength: 512
                                  x-kubernetes-validations:
                                    - rule: self.matches('^[A-Za-z0-9_][-A-Za-z0-9_.=]*(/[A-Za-z0-9_][-A-Za-z0-9_.=]*)*$')
                                      message: must be a directory within the volume, such as archives/shop
                              required:
                                - claimName
                                - path
                            timeline:
                              type: string
                              description: The timeline to restore or follow. Needed if several could be meant.
                              minLength: 1
                              maxLength: 64
                            toTime:
                              type: string
                              description: "Restore the state at this time, or at an age such as `15m`, which counts back from the creation of the KVCluster. Left out: the latest state."
                              minLength: 1
                              maxLength: 64
                              x-kubernetes-validations:
                                - rule: self.matches('^([0-9]{4}(-[0-9]{2}){2}T[0-9:]{8}([.][0-9]+)?(Z|[-+][0-9]{2}:[0-9]{2})|([0-9]+[smhd])+)$')
                                  message: must be a time with an offset, such as 2026-05-04T13:59:00Z, or an age such as 15m
                            toRevision:
                              type: integer
                              description: Restore the state after this revision.
                              minimum: 0
                              maximum: 9007199254740991
                              format: int64
                            asOf:
                              type: string
                              description: Read a versioned bucket as it was before this time, without later deletes and overwrites. `kv backup versions` shows when those began.
                              minLength: 1
                              maxLength: 64
                              x-kubernetes-validations:
                                - rule: self.matches('^[0-9]{4}(-[0-9]{2}){2}T[0-9:]{8}([.][0-9]+)?(Z|[-+][0-9]{2}:[0-9]{2})$')
                                  message: must be a time with an offset, such as 2026-05-04T13:59:00Z
                            ifEmpty:
                              description: "`StartBlank` has no effect if `spec.backup` names another archive."
                              default: Fail
                              type: string
                              enum:
                                - Fail
                                - StartBlank
                            recoveryKeySecret:
                              type: string
                              description: "Secret with a private recovery key in its key `recovery-key`. Left out: `NAME-recovery-key`, if it exists."
                              minLength: 1
                              maxLength: 253
                              x-kubernetes-validations:
                                - rule: "!format.dns1123Subdomain().validate(self).hasValue()"
                                  message: "must be the name of an object: lower-case letters, digits, '-' and '.', beginning and ending with a letter or digit"
                            follow:
                              type: boolean
                              description: "Be a standby: keep applying the archive, and start no nodes."
                              default: false
                            promote:
                              description: Starts a standby's nodes. `Planned` waits until the primary is demoted, and loses nothing. `Forced` loses the writes that aren't archived. The annotation `kvcluster.io/promote` does the same.
                              type: string
                              enum:
                                - Planned
                                - Forced
                        timeoutSeconds:
                          type: integer
                          description: Time limit for the restore, including the download. Seconds.
                          minimum: 60
                          maximum: 604800
                          default: 21600
                          format: int32
                  default: {}
                backup:
                  type: object
                  description: Continuous backups. A new KVCluster without volumes restores this archive unless it is empty. A change rolls the pods, except for `test`.
                  x-kubernetes-validations:
                    - rule: has(self.s3) != has(self.persistentVolumeClaim)
                      message: give exactly one of s3 and persistentVolumeClaim
                  properties:
                    s3:
                      type: object
                      description: An archive in an S3 bucket.
                      x-kubernetes-validations:
                        - rule: "!has(self.kmsKeyId) || (has(self.serverSideEncryption) && self.serverSideEncryption != 'AES256')"
                          message: "kmsKeyId needs serverSideEncryption: aws:kms"
                      properties:
                        url:
                          type: string
                          description: Bucket and prefix. Each store needs a prefix of its own.
                          minLength: 1
                          maxLength: 512
                          x-kubernetes-validations:
                            - rule: self.matches('^s3://[a-z0-9][-a-z0-9_.]*(/[A-Za-z0-9_][-A-Za-z0-9_.=]*)*/?$')
                              message: must be a bucket and a prefix, such as s3://backups/shop
                        endpoint:
                          type: string
                          description: "Address of the server. Left out: AWS."
                          minLength: 1
                          maxLength: 512
                          x-kubernetes-validations:
                            - rule: isURL(self) && self.matches('^https?://[^/?#@]+(/[^?#]*)?$')
                              message: must be an http or https address without a user name
                        region:
                          type: string
                          description: Region of the bucket.
                          minLength: 1
                          maxLength: 64
                        pathStyle:
                          type: boolean
                          description: "Put the bucket into the path. Default: true with an `endpoint`."
                        credentialsSecret:
                          type: string
                          description: "Secret with `AWS_ACCESS_KEY_ID`, `AWS_SECRET_ACCESS_KEY` and optionally `AWS_SESSION_TOKEN`. Left out: the pod's identity, such as IRSA."
                          minLength: 1
                          maxLength: 253
                          x-kubernetes-validations:
                            - rule: "!format.dns1123Subdomain().validate(self).hasValue()"
                              message: "must be the name of an object: lower-case letters, digits, '-' and '.', beginning and ending with a letter or digit"
                        caConfigMap:
                          type: string
                          description: ConfigMap with the server's CA in its key `ca.crt`.
                          minLength: 1
                          maxLength: 253
                          x-kubernetes-validations:
                            - rule: "!format.dns1123Subdomain().validate(self).hasValue()"
                              message: "must be the name of an object: lower-case letters, digits, '-' and '.', beginning and ending with a letter or digit"
                        serverSideEncryption:
                          description: "Encryption that each upload asks the server for. Left out: the bucket's default."
                          type: string
                          enum:
                            - AES256
                            - aws:kms
                            - aws:kms:dsse
                        kmsKeyId:
                          type: string
                          description: ID, ARN or alias of the key for `aws:kms`.
                          minLength: 1
                          maxLength: 2048
                      required:
                        - url
                    persistentVolumeClaim:
                      type: object
                      description: An archive on a PersistentVolumeClaim.
                      properties:
                        claimName:
                          type: string
                          description: Name of the claim. More than one node needs `ReadWriteMany`.
                          minLength: 1
                          maxLength: 253
                          x-kubernetes-validations:
                            - rule: "!format.dns1123Subdomain().validate(self).hasValue()"
                              message: "must be the name of an object: lower-case letters, digits, '-' and '.', beginning and ending with a letter or digit"
                        path:
                          type: string
                          description: Directory within the volume. Each store needs its own.
                          minLength: 1
                          maxLength: 512
                          x-kubernetes-validations:
                            - rule: self.matches('^[A-Za-z0-9_][-A-Za-z0-9_.=]*(/[A-Za-z0-9_][-A-Za-z0-9_.=]*)*$')
                              message: must be a directory within the volume, such as archives/shop
                      required:
                        - claimName
                        - path
                    interval:
                      type: string
                      description: How often new writes are uploaded. A disaster loses about that much.
                      minLength: 1
                      maxLength: 8
                      default: 5s
                      x-kubernetes-validations:
                        - rule: self.matches('^([1-9][0-9]?s|[12][0-9][0-9]s|300s|[1-5]m)$')
                          message: must be seconds or minutes from 1s to 5m
                    full:
                      type: object
                      description: Full backups.
                      properties:
                        schedule:
                          type: string
                          description: Cron expression with five fields.
                          minLength: 1
                          maxLength: 128
                          default: 0 3 * * *
                          x-kubernetes-validations:
                            - rule: self.matches('^[-0-9*,/]+( [-0-9*,/]+){2}( [-0-9A-Za-z*,/]+){2}$')
                              message: "must be five cron fields, without seconds: minute, hour, day, month and weekday"
                        timeZone:
                          type: string
                          description: Time zone of the schedule.
                          minLength: 1
                          maxLength: 64
                          default: Etc/UTC
                          x-kubernetes-validations:
                            - rule: self.matches('^[A-Z][-+A-Za-z0-9_/]*$')
                              message: must be the name of a time zone, such as Europe/Berlin
                      default:
                        schedule: 0 3 * * *
                        timeZone: Etc/UTC
                    retention:
                      type: object
                      description: What the archive keeps.
                      properties:
                        period:
                          type: string
                          description: How far back a restore can go.
                          minLength: 1
                          maxLength: 16
                          default: 336h
                          x-kubernetes-validations:
                            - rule: self.matches('^[1-9][0-9]{0,4}h$') && duration(self) >= duration('1h') && duration(self) <= duration('87600h')
                              message: must be a number of hours such as 2160h, from 1h to 87600h
                        fullBackupsMin:
                          type: integer
                          description: Full backups that are kept regardless of their age.
                          minimum: 1
                          maximum: 1000
                          default: 3
                          format: int32
                      default:
                        period: 336h
                        fullBackupsMin: 3
                    test:
                      type: object
                      description: A CronJob that restores the archive to a temporary volume and checks it.
                      properties:
                        enabled:
                          type: boolean
                          description: Whether the operator creates it.
                          default: true
                        schedule:
                          type: string
                          description: Cron expression with five fields.
                          minLength: 1
                          maxLength: 128
                          default: 0 5 * * 0
                          x-kubernetes-validations:
                            - rule: self.matches('^[-0-9*,/]+( [-0-9*,/]+){2}( [-0-9A-Za-z*,/]+){2}$')
                              message: "must be five cron fields, without seconds: minute, hour, day, month and weekday"
                        timeZone:
                          type: string
                          description: Time zone of the schedule.
                          minLength: 1
                          maxLength: 64
                          default: Etc/UTC
                          x-kubernetes-validations:
                            - rule: self.matches('^[A-Z][-+A-Za-z0-9_/]*$')
                              message: must be the name of a time zone, such as Europe/Berlin
                      default:
                        enabled: true
                        schedule: 0 5 * * 0
                        timeZone: Etc/UTC
                    recoveryKeys:
                      type: array
                      description: Public keys whose private keys can restore the archive without the key ring. Keep the private keys outside of this Kubernetes cluster.
                      maxItems: 8
                      default: []
                      x-kubernetes-list-type: set
                      items:
                        type: string
                        description: "An age recipient: X25519, or post-quantum."
                        minLength: 1
                        maxLength: 1959
                        x-kubernetes-validations:
                          - rule: self.matches('^age1([02-9ac-hj-np-z]{58}|pq1[02-9ac-hj-np-z]{976}[02-9ac-hj-np-z]{976})$')
                            message: must be a public key that begins with age1, as `kv backup keygen` prints it
                storage:
                  type: object
                  description: The nodes' volumes.
                  properties:
                    size:
                      type: string
                      description: Size of each node's volume. It may grow when the class allows it.
                      minLength: 1
                      maxLength: 32
                      default: 10Gi
                      x-kubernetes-validations:
                        - rule: isQuantity(self)
                          message: must be a quantity such as 10Gi
                        - rule: "!isQuantity(self) || quantity(self).compareTo(quantity('256Mi')) >= 0"
                          message: "must be at least 256Mi: log, state and a reserve do not fit into less"
                    storageClassName:
                      type: string
                      description: "Storage class of the volumes. A change moves the members to new volumes, one at a time. Left out: existing volumes stay, and new ones get the default class."
                      minLength: 0
                      maxLength: 253
                    retention:
                      type: object
                      description: Retention policy for volume claims.
                      properties:
                        whenDeleted:
                          description: Volume claims, generated Secrets and the CA when the KVCluster is deleted. A KVCluster of the same name adopts retained ones.
                          default: Retain
                          type: string
                          enum:
                            - Retain
                            - Delete
                        whenScaled:
                          description: The volume claims of members and shards that a scale-down removed.
                          default: Delete
                          type: string
                          enum:
                            - Retain
                            - Delete
                      default:
                        whenDeleted: Retain
                        whenScaled: Delete
                    labels:
                      type: object
                      description: Labels of the volume claims. Removing one here doesn't remove it there.
                      maxProperties: 32
                      default: {}
                      x-kubernetes-validations:
                        - rule: self.all(k, !format.qualifiedName().validate(k).hasValue() && !format.labelValue().validate(self[k]).hasValue())
                          message: keys must be label names such as team or example.com/team, values of at most 63 letters, digits, '-', '_' and '.'
                        - rule: self.all(k, !k.startsWith('kvcluster.io/') && !(k in ['app.kubernetes.io/name', 'app.kubernetes.io/instance', 'app.kubernetes.io/managed-by']))
                          message: "choose other keys: kvcluster.io/* and app.kubernetes.io/name, instance and managed-by are set by the operator"
                      additionalProperties:
                        type: string
                        maxLength: 63
                    annotations:
                      type: object
                      description: Annotations of the volume claims. Removing one here doesn't remove it there.
                      maxProperties: 32
                      default: {}
                      x-kubernetes-validations:
                        - rule: self.all(k, !format.qualifiedName().validate(k.lowerAscii()).hasValue())
                          message: keys must be annotation names such as example.com/owner
                        - rule: self.all(k, !k.startsWith('kvcluster.io/'))
                          message: "choose other keys: kvcluster.io/* are set by the operator"
                      additionalProperties:
                        type: string
                        maxLength: 16384
                  default:
                    size: 10Gi
                    retention:
                      whenDeleted: Retain
                      whenScaled: Delete
                    labels: {}
                    annotations: {}
                resources:
                  type: object
                  description: Resources of the node's container, as in a pod. A change rolls the pods.
                  default:
                    requests:
                      cpu: 100m
                      memory: 256Mi
                  x-kubernetes-validations:
                    - rule: "!has(self.requests) || !has(self.limits) || self.requests.all(k, !(k in self.limits) || !isQuantity(string(self.requests[k])) || !isQuantity(string(self.limits[k])) || quantity(string(self.requests[k])).compareTo(quantity(string(self.limits[k]))) <= 0)"
                      message: "a request is above its limit: raise the limit or lower the request"
                    - rule: "!has(self.limits) || !('memory' in self.limits) || !isQuantity(string(self.limits['memory'])) || quantity(string(self.limits['memory'])).compareTo(quantity('256Mi')) >= 0"
                      message: "limits.memory must be at least 256Mi: with less, nodes do not start"
                  properties:
                    requests:
                      type: object
                      description: Resources that the scheduler reserves.
                      maxProperties: 16
                      nullable: true
                      x-kubernetes-validations:
                        - rule: self.all(k, isQuantity(string(self[k])))
                          message: each value must be a quantity such as 500m, 2 or 1Gi
                      additionalProperties:
                        x-kubernetes-int-or-string: true
                        maxLength: 32
                        anyOf:
                          - type: integer
                          - type: string
                    limits:
                      type: object
                      description: Maximum resources of the container.
                      maxProperties: 16
                      nullable: true
                      x-kubernetes-validations:
                        - rule: self.all(k, isQuantity(string(self[k])))
                          message: each value must be a quantity such as 500m, 2 or 1Gi
                      additionalProperties:
                        x-kubernetes-int-or-string: true
                        maxLength: 32
                        anyOf:
                          - type: integer
                          - type: string
                auth:
                  type: object
                  description: Whose tokens are trusted and what they may do. Administrators' tokens (the generated Secret `NAME-auth`) always work. Changes of users and policies reach the nodes without a restart; any other change rolls the pods.
                  x-kubernetes-validations:
                    - rule: self.policies.all(p, !has(p.claims) || !has(p.claims.issuer) || p.claims.issuer == 'client-certificate' || self.issuers.exists(i, i.issuer == p.claims.issuer))
                      message: "claims.issuer must be the issuer of an entry of auth.issuers: add that issuer, or leave claims.issuer out for service-account tokens"
                    - rule: self.serviceAccountTokens || self.policies.all(p, !has(p.serviceAccounts) && !has(p.namespaces) && (!has(p.claims) || has(p.claims.issuer)))
                      message: "these policies need service-account tokens: set serviceAccountTokens to true or remove them"
                  properties:
                    serviceAccountTokens:
                      type: boolean
                      description: Trust projected service-account tokens of this Kubernetes cluster.
                      default: true
                    audiences:
                      type: array
                      description: "Accepted audiences of service-account tokens. Empty: `NAMESPACE/NAME` of the KVCluster."
                      maxItems: 16
                      default: []
                      x-kubernetes-list-type: set
                      items:
                        type: string
                        minLength: 1
                        maxLength: 512
                    issuers:
                      type: array
                      description: Other issuers of tokens.
                      maxItems: 16
                      default: []
                      x-kubernetes-list-type: map
                      x-kubernetes-list-map-keys:
                        - name
                      items:
                        type: object
                        description: An issuer whose tokens are trusted. Only policies grant them permissions.
                        x-kubernetes-validations:
                          - rule: "[has(self.publicKey), has(self.jwks), has(self.jwksUrl)].exists_one(one, one)"
                            message: give exactly one of publicKey, jwks and jwksUrl
                          - rule: "!has(self.consoleClientId) || self.consoleClientId in self.audiences && self.issuer.matches('^https://[A-Za-z0-9.-]+(:[0-9]{1,5})?(/[^ ]*)?$')"
                            message: consoleClientId must be one of audiences, and issuer an https:// URL
                        properties:
                          name:
                            type: string
                            description: Unique name of the issuer, used in logs and metrics.
                            minLength: 1
                            maxLength: 63
                            x-kubernetes-validations:
                              - rule: "!format.dns1123Label().validate(self).hasValue()"
                                message: must be lower-case letters, digits and '-', beginning and ending with a letter or digit
                              - rule: "!(self in ['admin', 'kubernetes', 'kvcluster'])"
                                message: "choose another name: admin, kubernetes, kvcluster are taken by the operator"
                          issuer:
                            type: string
                            description: The tokens' `iss`, exactly.
                            minLength: 1
                            maxLength: 512
                            x-kubernetes-validations:
                              - rule: "!(self in ['kvcluster', 'client-certificate', 'kvcluster-users'])"
                                message: "choose another issuer: kvcluster is that of administrators' tokens, client-certificate that of certificates, and kvcluster-users that of users"
                          audiences:
                            type: array
                            description: Accepted `aud`; a token needs one of them.
                            maxItems: 16
                            minItems: 1
                            x-kubernetes-list-type: set
                            items:
                              type: string
                              minLength: 1
                              maxLength: 512
                          consoleClientId:
                            type: string
                            description: Client ID of the web console at the issuer, so that people can sign in there.
                            minLength: 1
                            maxLength: 512
                          consoleScopes:
                            type: array
                            description: Scopes that the web console asks for, besides `openid`. By default, it asks for `profile`, `email` and `groups` if the issuer offers them.
                            maxItems: 16
                            x-kubernetes-list-type: set
                            items:
                              type: string
                              minLength: 1
                              maxLength: 512
                          publicKey:
                            type: object
                            description: One public key in PEM.
                            properties:
                              algorithm:
                                description: The one algorithm that this key verifies.
                                type: string
                                enum:
                                  - RS256
                                  - RS384
                                  - RS512
                                  - PS256
                                  - PS384
                                  - PS512
                                  - ES256
                                  - ES384
                                  - ES512
                                  - EdDSA
                              configMapKeyRef:
                                type: object
                                description: The ConfigMap key that holds the document.
                                properties:
                                  name:
                                    type: string
                                    description: Name of a ConfigMap in the namespace of the KVCluster.
                                    minLength: 1
                                    maxLength: 253
                                    x-kubernetes-validations:
                                      - rule: "!format.dns1123Subdomain().validate(self).hasValue()"
                                        message: "must be the name of an object: lower-case letters, digits, '-' and '.', beginning and ending with a letter or digit"
                                  key:
                                    type: string
                                    description: Key in its data.
                                    minLength: 1
                                    maxLength: 253
                                required:
                                  - name
                                  - key
                            required:
                              - algorithm
                              - configMapKeyRef
                          jwks:
                            type: object
                            description: A JSON Web Key Set.
                            properties:
                              configMapKeyRef:
                                type: object
                                description: The ConfigMap key that holds the document.
                                properties:
                                  name:
                                    type: string
                                    description: Name of a ConfigMap in the namespace of the KVCluster.
                                    minLength: 1
                                    maxLength: 253
                                    x-kubernetes-validations:
                                      - rule: "!format.dns1123Subdomain().validate(self).hasValue()"
                                        message: "must be the name of an object: lower-case letters, digits, '-' and '.', beginning and ending with a letter or digit"
                                  key:
                                    type: string
                                    description: Key in its data.
                                    minLength: 1
                                    maxLength: 253
                                required:
                                  - name
                                  - key
                            required:
                              - configMapKeyRef
                          jwksUrl:
                            type: string
                            description: The issuer's `jwks_uri`. Nodes download its keys, and follow when it changes them.
                            minLength: 1
                            maxLength: 512
                            x-kubernetes-validations:
                              - rule: self.matches('^https://[A-Za-z0-9.-]+(:[0-9]{1,5})?(/[^ ]*)?$')
                                message: must be a URL such as https://id.example/keys
                        required:
                          - name
                          - issuer
                          - audiences
                    users:
                      type: array
                      description: Users. The operator generates the Secret `NAME-user-USER` for each, with the keys `username` and `password`. It never changes users that others created.
                      maxItems: 64
                      default: []
                      x-kubernetes-list-type: map
                      x-kubernetes-list-map-keys:
                        - name
                      items:
                        type: object
                        description: A user who logs in with a password. Policies grant it permissions.
                        properties:
                          name:
                            type: string
                            description: Name of a user.
                            minLength: 1
                            maxLength: 63
                            x-kubernetes-validations:
                              - rule: "!format.dns1123Label().validate(self).hasValue()"
                                message: must be lower-case letters, digits and '-', beginning and ending with a letter or digit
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
                          namespace:
                            type: string
                            description: A key prefix that the user sees as the whole store, such as `/tenants/shop/`. Grants are relative to it. It isn't a Kubernetes namespace.
                            minLength: 1
                            maxLength: 128
                            x-kubernetes-validations:
                              - rule: self.matches('^[!-~]*/$')
                                message: must be ASCII without spaces, and end with a slash
                        required:
                          - name
                    userNamespaces:
                      type: array
                      description: The namespaces whose KVUsers get access. The store's own must be listed, too.
                      maxItems: 64
                      x-kubernetes-list-type: map
                      x-kubernetes-list-map-keys:
                        - name
                      x-kubernetes-validations:
                        - rule: self.all(a, self.exists_one(b, a.prefix.startsWith(b.prefix)))
                          message: no prefix may begin with another one
                        - rule: self.map(a, a.usersMax).sum() <= 200
                          message: "lower usersMax: its sum must be at most 200"
                      items:
                        type: object
                        properties:
                          name:
                            type: string
                            description: Name of a Kubernetes namespace.
                            minLength: 1
                            maxLength: 63
                            x-kubernetes-validations:
                              - rule: "!format.dns1123Label().validate(self).hasValue()"
                                message: must be lower-case letters, digits and '-', beginning and ending with a letter or digit
                          prefix:
                            type: string
                            description: The key prefix that confines its KVUsers.
                            minLength: 1
                            maxLength: 64
                            x-kubernetes-validations:
                              - rule: self.matches('^[!-~]*/$')
                                message: must be ASCII without spaces, and end with a slash
                          usersMax:
                            type: integer
                            description: Maximum number of its KVUsers.
                            minimum: 1
                            maximum: 200
                            default: 8
                            format: int32
                        required:
                          - name
                          - prefix
                    policies:
                      type: array
                      description: Who may do what. Without policies, only administrators' tokens work.
                      maxItems: 64
                      default: []
                      x-kubernetes-list-type: map
                      x-kubernetes-list-map-keys:
                        - name
                      items:
                        type: object
                        description: Grants permissions to service accounts, namespaces, users, or tokens by claims.
                        x-kubernetes-validations:
                          - rule: has(self.serviceAccounts) || has(self.namespaces) || has(self.users) || has(self.claims)
                            message: "say who is meant: give at least one of serviceAccounts, namespaces, users and claims"
                        properties:
                          name:
                            type: string
                            description: Unique name of the policy, used in logs.
                            minLength: 1
                            maxLength: 63
                            x-kubernetes-validations:
                              - rule: "!format.dns1123Label().validate(self).hasValue()"
                                message: must be lower-case letters, digits and '-', beginning and ending with a letter or digit
                          serviceAccounts:
                            type: array
                            description: These service accounts.
                            maxItems: 32
                            minItems: 1
                            x-kubernetes-list-type: atomic
                            items:
                              type: object
                              properties:
                                name:
                                  type: string
                                  description: Name of the service account.
                                  minLength: 1
                                  maxLength: 253
                                  x-kubernetes-validations:
                                    - rule: "!format.dns1123Subdomain().validate(self).hasValue()"
                                      message: "must be the name of an object: lower-case letters, digits, '-' and '.', beginning and ending with a letter or digit"
                                namespace:
                                  type: string
                                  description: "Its namespace. Left out: that of the KVCluster."
                                  minLength: 1
                                  maxLength: 63
                                  x-kubernetes-validations:
                                    - rule: "!format.dns1123Label().validate(self).hasValue()"
                                      message: must be lower-case letters, digits and '-', beginning and ending with a letter or digit
                              required:
                                - name
                          namespaces:
                            type: array
                            description: All service accounts of these namespaces.
                            maxItems: 32
                            minItems: 1
                            x-kubernetes-list-type: set
                            items:
                              type: string
                              description: Name of a namespace.
                              minLength: 1
                              maxLength: 63
                              x-kubernetes-validations:
                                - rule: "!format.dns1123Label().validate(self).hasValue()"
                                  message: must be lower-case letters, digits and '-', beginning and ending with a letter or digit
                          users:
                            type: array
                            description: These users of the store, such as those of `auth.users`.
                            maxItems: 64
                            minItems: 1
                            x-kubernetes-list-type: set
                            items:
                              type: string
                              description: Name of a user.
                              minLength: 1
                              maxLength: 63
                              x-kubernetes-validations:
                                - rule: "!format.dns1123Label().validate(self).hasValue()"
                                  message: must be lower-case letters, digits and '-', beginning and ending with a letter or digit
                          claims:
                            type: object
                            description: Tokens whose claims match.
                            properties:
                              issuer:
                                type: string
                                description: "Issuer of one of `auth.issuers`, or `client-certificate` (see `etcd.clientCaCerts`). Left out: the API server, for service accounts."
                                minLength: 1
                                maxLength: 512
                              match:
                                type: object
                                description: "Claim → accepted values. Each claim must have one of its values. A dot selects a nested claim: `kubernetes.io.namespace`."
                                minProperties: 1
                                maxProperties: 16
                                additionalProperties:
                                  type: array
                                  minItems: 1
                                  maxItems: 32
                                  items:
                                    type: string
                                    minLength: 1
                                    maxLength: 512
                            required:
                              - match
                          namespace:
                            type: string
                            description: A key prefix that they see as the whole store, such as `/tenants/shop/`. Grants are relative to it. It isn't a Kubernetes namespace.
                            minLength: 1
                            maxLength: 128
                            x-kubernetes-validations:
                              - rule: self.matches('^[!-~]*/$')
                                message: must be ASCII without spaces, and end with a slash
                          grants:
                            type: array
                            description: The permissions that they get. Empty for a policy that only sets limits.
                            maxItems: 64
                            x-kubernetes-list-type: atomic
                            items:
                              type: object
                              description: Verbs on a prefix.
                              properties:
                                prefix:
                                  type: string
                                  description: Key prefix. Empty matches every key.
                                  minLength: 0
                                  maxLength: 4096
                                verbs:
                                  type: array
                                  description: "`read`: get, list. `write`: put, delete, batch, range delete. `admin`: the cluster, only with the empty prefix; it includes neither of the others."
                                  maxItems: 3
                                  minItems: 1
                                  x-kubernetes-list-type: set
                                  items:
                                    description: An allowed operation.
                                    type: string
                                    enum:
                                      - read
                                      - write
                                      - admin
                              required:
                                - prefix
                                - verbs
                          limits:
                            type: object
                            description: "Limits for each client on each node. Beyond them, requests are rejected with status 429. Where several policies match, the highest limit counts. Left out: no limit."
                            properties:
                              requestsPerSecond:
                                type: integer
                                description: Requests per second. The burst size is the same.
                                minimum: 1
                                maximum: 1000000000
                                format: int32
                              bytesPerSecond:
                                type: integer
                                description: Bytes of requests, responses and watch events per second.
                                minimum: 1
                                maximum: 1000000000
                                format: int32
                              requestsInFlight:
                                type: integer
                                description: Concurrent requests.
                                minimum: 1
                                maximum: 1000000000
                                format: int32
                              watches:
                                type: integer
                                description: Open watches.
                                minimum: 1
                                maximum: 1000000000
                                format: int32
                              leases:
                                type: integer
                                description: Leases created through the node. Each write with a `ttl` creates one.
                                minimum: 1
                                maximum: 1000000000
                                format: int32
                        required:
                          - name
                          - grants
                    releasedNamespaces:
                      type: array
                      description: Clients that have lost their key namespace are denied until it's listed here. **Their remaining grants then apply to the whole store.** Remove each entry once it has worked.
                      maxItems: 64
                      x-kubernetes-list-type: atomic
                      items:
                        type: string
                        description: A former `namespace` of a user or a policy.
                        minLength: 1
                        maxLength: 128
                    quotas:
                      type: array
                      description: How much may be stored under some prefixes. Writes beyond it are rejected; deletes work.
                      maxItems: 64
                      default: []
                      x-kubernetes-list-type: map
                      x-kubernetes-list-map-keys:
                        - prefix
                      items:
                        type: object
                        description: Storage quota for a prefix, shared by all clients.
                        x-kubernetes-validations:
                          - rule: has(self.keys) || has(self.bytes)
                            message: give at least one of keys and bytes
                        properties:
                          prefix:
                            type: string
                            description: Key prefix. Empty matches every key.
                            minLength: 0
                            maxLength: 4096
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
                        required:
                          - prefix
                  default:
                    serviceAccountTokens: true
                    audiences: []
                    issuers: []
                    users: []
                    policies: []
                    quotas: []
                encryption:
                  type: object
                  description: Encryption of values at rest.
                  x-kubernetes-validations:
                    - rule: has(self.secretName) == has(oldSelf.secretName) && (!has(self.secretName) || self.secretName == oldSelf.secretName)
                      message: "secretName is immutable, for stored values need its keys: put the former value back and rotate keys inside that Secret"
                    - rule: "!has(self.rotateEvery) || !(has(self.secretName) || has(self.keyServiceSocket))"
                      message: "the operator rotates only keys that it has made: take rotateEvery out, and rotate the keys inside the Secret"
                    - rule: "!has(self.deleteOldKeysAfter) || has(self.rotateEvery)"
                      message: deleteOldKeysAfter needs rotateEvery
                  properties:
                    secretName:
                      type: string
                      description: "Your Secret with the key ring in its key `key-ring.json`. Left out: the operator generates `NAME-keyring`. Immutable; keys are rotated inside the Secret."
                      minLength: 1
                      maxLength: 253
                      x-kubernetes-validations:
                        - rule: "!format.dns1123Subdomain().validate(self).hasValue()"
                          message: "must be the name of an object: lower-case letters, digits, '-' and '.', beginning and ending with a letter or digit"
                    keyServiceSocket:
                      type: string
                      description: Unix socket of a Kubernetes KMS v2 plugin, which decrypts the keys of the key ring. `podTemplate` has to mount it in the pods. A change rolls the pods.
                      minLength: 1
                      maxLength: 100
                      x-kubernetes-validations:
                        - rule: self.startsWith('/')
                          message: must be a path such as /run/kms/socket
                    rotateEvery:
                      type: string
                      description: "How often the operator replaces the encryption key. Left out: never. Only for the key ring that it has generated."
                      minLength: 1
                      maxLength: 16
                      x-kubernetes-validations:
                        - rule: self.matches('^[1-9][0-9]{0,4}h$') && duration(self) >= duration('1h') && duration(self) <= duration('87600h')
                          message: must be a number of hours such as 2160h, from 1h to 87600h
                    deleteOldKeysAfter:
                      type: string
                      description: "How long the operator keeps a key that no node needs any more. Backups from before can't be read without it. Left out: forever."
                      minLength: 1
                      maxLength: 16
                      x-kubernetes-validations:
                        - rule: self.matches('^[1-9][0-9]{0,4}h$') && duration(self) >= duration('1h') && duration(self) <= duration('87600h')
                          message: must be a number of hours such as 2160h, from 1h to 87600h
                  default: {}
                tls:
                  type: object
                  description: Encryption between clients and nodes. Nodes always use mutual TLS among themselves, with certificates that the operator issues.
                  x-kubernetes-validations:
                    - rule: (has(self.mode) && self.mode == 'Secret') == has(self.secretName)
                      message: "secretName belongs to the mode Secret: give both or neither"
                    - rule: (has(self.mode) && self.mode == 'CertManager') == has(self.issuerRef)
                      message: "issuerRef belongs to the mode CertManager: give both or neither"
                    - rule: "!has(self.issuerRef) || duration(self.certificateLifetime) >= duration('1h')"
                      message: cert-manager needs a certificateLifetime of 1h or more
                  properties:
                    mode:
                      description: "`Operator`: the operator issues and renews certificates. `CertManager`: cert-manager does. `Secret`: you do. `Disabled`: plain HTTP. Left out: `Operator`. A change rolls the pods."
                      type: string
                      enum:
                        - Operator
                        - CertManager
                        - Secret
                        - Disabled
                    acceptPlainHttp:
                      type: boolean
                      description: Also accept plain HTTP on the same port, while clients migrate to TLS.
                      default: false
                    secretName:
                      type: string
                      description: "For the mode `Secret`: your Secret with `tls.crt`, `tls.key` and `ca.crt`, the CAs that clients should trust. Nodes load a new certificate within minutes."
                      minLength: 1
                      maxLength: 253
                      x-kubernetes-validations:
                        - rule: "!format.dns1123Subdomain().validate(self).hasValue()"
                          message: "must be the name of an object: lower-case letters, digits, '-' and '.', beginning and ending with a letter or digit"
                    issuerRef:
                      type: object
                      description: "For the mode `CertManager`: who signs the certificate."
                      properties:
                        name:
                          type: string
                          description: Name of the issuer.
                          minLength: 1
                          maxLength: 253
                          x-kubernetes-validations:
                            - rule: "!format.dns1123Subdomain().validate(self).hasValue()"
                              message: "must be the name of an object: lower-case letters, digits, '-' and '.', beginning and ending with a letter or digit"
                        kind:
                          type: string
                          description: "`Issuer`, `ClusterIssuer` or a kind of another group."
                          minLength: 1
                          maxLength: 63
                          default: Issuer
                        group:
                          type: string
                          description: Its API group.
                          minLength: 1
                          maxLength: 253
                          default: cert-manager.io
                      required:
                        - name
                    hosts:
                      type: array
                      description: "For the modes `Operator` and `CertManager`: names under which clients reach the store from outside of Kubernetes. Those of its Services are always in the certificate."
                      maxItems: 32
                      default: []
                      x-kubernetes-list-type: atomic
                      items:
                        type: string
                        description: A name such as store.example.com or *.example.com, or an address.
                        minLength: 1
                        maxLength: 253
                        x-kubernetes-validations:
                          - rule: isIP(self) || self.matches('^([*][.])?[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')
                            message: must be a host name in lower case, such as store.example.com, or an address
                    certificateLifetime:
                      type: string
                      description: "For the modes `Operator` and `CertManager`: certificates are renewed after two thirds of this time. The operator's CA is valid 40 times as long."
                      minLength: 1
                      maxLength: 16
                      default: 2160h
                      x-kubernetes-validations:
                        - rule: self.matches('^[1-9][0-9]{0,5}[mh]$') && duration(self) >= duration('5m') && duration(self) <= duration('8760h')
                          message: must be a number of minutes or hours such as 2160h, from 5m to 8760h
                  default:
                    acceptPlainHttp: false
                    hosts: []
                    certificateLifetime: 2160h
                service:
                  type: object
                  description: The Service for clients, `NAME` on port 5000.
                  x-kubernetes-validations:
                    - rule: self.type != 'ClusterIP' || (!has(self.nodePort) && !has(self.externalTrafficPolicy))
                      message: nodePort and externalTrafficPolicy need the type NodePort or LoadBalancer
                    - rule: self.type == 'LoadBalancer' || (!has(self.loadBalancerClass) && !has(self.loadBalancerSourceRanges))
                      message: loadBalancerClass and loadBalancerSourceRanges need the type LoadBalancer
                    - rule: "self.type != 'LoadBalancer' || oldSelf.type != 'LoadBalancer' || (has(self.loadBalancerClass) ? self.loadBalancerClass : '') == (has(oldSelf.loadBalancerClass) ? oldSelf.loadBalancerClass : '')"
                      message: "loadBalancerClass can't be changed while the type is LoadBalancer: put the former value back, or change the type to ClusterIP first"
                  properties:
                    type:
                      description: Type of the Service.
                      default: ClusterIP
                      type: string
                      enum:
                        - ClusterIP
                        - NodePort
                        - LoadBalancer
                    allowPlainHttp:
                      type: boolean
                      description: "Required for the types NodePort and LoadBalancer if nodes accept plain HTTP: tokens and data can be read in transit, unless the load balancer terminates TLS."
                      default: false
                    annotations:
                      type: object
                      description: Annotations of the Service, for example for a load balancer.
                      maxProperties: 32
                      default: {}
                      x-kubernetes-validations:
                        - rule: self.all(k, !format.qualifiedName().validate(k.lowerAscii()).hasValue())
                          message: keys must be annotation names such as example.com/owner
                        - rule: self.all(k, !k.startsWith('kvcluster.io/'))
                          message: "choose other keys: kvcluster.io/* are set by the operator"
                      additionalProperties:
                        type: string
                        maxLength: 16384
                    labels:
                      type: object
                      description: Labels of the Service.
                      maxProperties: 32
                      default: {}
                      x-kubernetes-validations:
                        - rule: self.all(k, !format.qualifiedName().validate(k).hasValue() && !format.labelValue().validate(self[k]).hasValue())
                          message: keys must be label names such as team or example.com/team, values of at most 63 letters, digits, '-', '_' and '.'
                        - rule: self.all(k, !k.startsWith('kvcluster.io/') && !(k in ['app.kubernetes.io/name', 'app.kubernetes.io/instance', 'app.kubernetes.io/managed-by']))
                          message: "choose other keys: kvcluster.io/* and app.kubernetes.io/name, instance and managed-by are set by the operator"
                      additionalProperties:
                        type: string
                        maxLength: 63
                    nodePort:
                      type: integer
                      description: "Port on every Kubernetes node. Left out: Kubernetes picks one."
                      minimum: 1
                      maximum: 65535
                      format: int32
                    externalTrafficPolicy:
                      description: "`Local` keeps the clients' addresses and sends traffic to local pods only."
                      type: string
                      enum:
                        - Cluster
                        - Local
                    loadBalancerClass:
                      type: string
                      description: "Implementation of the load balancer. Left out: the platform's default."
                      minLength: 1
                      maxLength: 253
                      x-kubernetes-validations:
                        - rule: "!format.qualifiedName().validate(self).hasValue()"
                          message: must be a name such as internal or example.com/internal
                    loadBalancerSourceRanges:
                      type: array
                      description: "Addresses that the load balancer accepts. Left out: all."
                      maxItems: 64
                      x-kubernetes-list-type: atomic
                      items:
                        type: string
                        description: A CIDR.
                        minLength: 1
                        maxLength: 64
                        x-kubernetes-validations:
                          - rule: isCIDR(self)
                            message: must be a CIDR such as 10.0.0.0/8
                    ipFamilyPolicy:
                      description: Whether the Service has addresses of both IP families.
                      type: string
                      enum:
                        - SingleStack
                        - PreferDualStack
                        - RequireDualStack
                    ipFamilies:
                      type: array
                      description: IP families of the Service, the preferred one first.
                      maxItems: 2
                      minItems: 1
                      x-kubernetes-list-type: atomic
                      items:
                        description: An IP family.
                        type: string
                        enum:
                          - IPv4
                          - IPv6
                  default:
                    type: ClusterIP
                    allowPlainHttp: false
                    annotations: {}
                    labels: {}
                etcd:
                  type: object
                  description: The etcd v3 API, for clients such as `etcdctl`.
                  properties:
                    enabled:
                      type: boolean
                      description: Serve the etcd API on port 2379 of the client Service.
                      default: false
                    clientCaCerts:
                      type: string
                      description: PEM CAs for client certificates, which can replace a token. In a policy's `claims`, the issuer is `client-certificate` and `sub` the common name.
                      minLength: 1
                      maxLength: 65536
                      x-kubernetes-validations:
                        - rule: self.matches('^([^-]*-----BEGIN CERTIFICATE-----[A-Za-z0-9+/=[:space:]]+-----END CERTIFICATE-----)+[^-]*$')
                          message: must be certificates in PEM
                  default:
                    enabled: false
                serviceAccount:
                  type: object
                  description: The ServiceAccount of the nodes' pods. It has no RBAC permissions.
                  properties:
                    annotations:
                      type: object
                      description: Annotations, for example for a cloud's identity service.
                      maxProperties: 32
                      default: {}
                      x-kubernetes-validations:
                        - rule: self.all(k, !format.qualifiedName().validate(k.lowerAscii()).hasValue())
                          message: keys must be annotation names such as example.com/owner
                        - rule: self.all(k, !k.startsWith('kvcluster.io/'))
                          message: "choose other keys: kvcluster.io/* are set by the operator"
                      additionalProperties:
                        type: string
                        maxLength: 16384
                  default:
                    annotations: {}
                monitoring:
                  type: object
                  description: Objects for Prometheus and Grafana, and traces.
                  properties:
                    serviceMonitor:
                      type: object
                      description: A ServiceMonitor, if its CRD is installed.
                      properties:
                        enabled:
                          type: boolean
                          description: Whether the operator creates it.
                          default: true
                        interval:
                          type: string
                          description: How often Prometheus scrapes.
                          minLength: 1
                          maxLength: 16
                          default: 30s
                          x-kubernetes-validations:
                            - rule: self.matches('^[1-9][0-9]?[0-9]?[sm]$') && duration(self) <= duration('2m')
                              message: "must be a number of seconds or minutes such as 30s, at most 2m: the alerts use windows of five minutes"
                        labels:
                          type: object
                          description: Labels that a Prometheus selects it by, such as `release`.
                          maxProperties: 32
                          default: {}
                          x-kubernetes-validations:
                            - rule: self.all(k, !format.qualifiedName().validate(k).hasValue() && !format.labelValue().validate(self[k]).hasValue())
                              message: keys must be label names such as team or example.com/team, values of at most 63 letters, digits, '-', '_' and '.'
                            - rule: self.all(k, !k.startsWith('kvcluster.io/') && !(k in ['app.kubernetes.io/name', 'app.kubernetes.io/instance', 'app.kubernetes.io/managed-by']))
                              message: "choose other keys: kvcluster.io/* and app.kubernetes.io/name, instance and managed-by are set by the operator"
                          additionalProperties:
                            type: string
                            maxLength: 63
                      default:
                        enabled: true
                        interval: 30s
                        labels: {}
                    prometheusRule:
                      type: object
                      description: A PrometheusRule with the alerts, if its CRD is installed.
                      properties:
                        enabled:
                          type: boolean
                          description: Whether the operator creates it.
                          default: true
                        labels:
                          type: object
                          description: Labels that a Prometheus selects it by, such as `release`.
                          maxProperties: 32
                          default: {}
                          x-kubernetes-validations:
                            - rule: self.all(k, !format.qualifiedName().validate(k).hasValue() && !format.labelValue().validate(self[k]).hasValue())
                              message: keys must be label names such as team or example.com/team, values of at most 63 letters, digits, '-', '_' and '.'
                            - rule: self.all(k, !k.startsWith('kvcluster.io/') && !(k in ['app.kubernetes.io/name', 'app.kubernetes.io/instance', 'app.kubernetes.io/managed-by']))
                              message: "choose other keys: kvcluster.io/* and app.kubernetes.io/name, instance and managed-by are set by the operator"
                          additionalProperties:
                            type: string
                            maxLength: 63
                      default:
                        enabled: true
                        labels: {}
                    dashboard:
                      type: object
                      description: A ConfigMap with a dashboard, for the sidecar of Grafana.
                      properties:
                        enabled:
                          type: boolean
                          description: Whether the operator creates it.
                          default: false
                        labels:
                          type: object
                          description: 'Labels of the ConfigMap, beside `grafana_dashboard: "1"`.'
                          maxProperties: 32
                          default: {}
                          x-kubernetes-validations:
                            - rule: self.all(k, !format.qualifiedName().validate(k).hasValue() && !format.labelValue().validate(self[k]).hasValue())
                              message: keys must be label names such as team or example.com/team, values of at most 63 letters, digits, '-', '_' and '.'
                            - rule: self.all(k, !k.startsWith('kvcluster.io/') && !(k in ['app.kubernetes.io/name', 'app.kubernetes.io/instance', 'app.kubernetes.io/managed-by']))
                              message: "choose other keys: kvcluster.io/* and app.kubernetes.io/name, instance and managed-by are set by the operator"
                          additionalProperties:
                            type: string
                            maxLength: 63
                      default:
                        enabled: false
                        labels: {}
                    tracing:
                      type: object
                      description: OpenTelemetry traces of requests. Other `OTEL_*` variables go in `podTemplate.env`. A change rolls the pods.
                      properties:
                        endpoint:
                          type: string
                          description: Base URL of an OTLP receiver, such as `http://collector.monitoring:4318`.
                          minLength: 1
                          maxLength: 512
                          x-kubernetes-validations:
                            - rule: self.matches('^https?://[^/@]+(/.*)?$')
                              message: must be an http:// or https:// URL without credentials
                        protocol:
                          description: The receiver's protocol. `grpc` usually has the port 4317.
                          default: http/protobuf
                          type: string
                          enum:
                            - http/protobuf
                            - grpc
                        samplingRatePerMillion:
                          type: integer
                          description: How many requests without a `traceparent` start a trace. The others follow their caller.
                          minimum: 0
                          maximum: 1000000
                          default: 0
                          format: int32
                      required:
                        - endpoint
                  default:
                    serviceMonitor:
                      enabled: true
                      interval: 30s
                      labels: {}
                    prometheusRule:
                      enabled: true
                      labels: {}
                    dashboard:
                      enabled: false
                      labels: {}
                networkPolicy:
                  type: object
                  description: The NetworkPolicy of the nodes.
                  properties:
                    enabled:
                      type: boolean
                      description: Whether the operator creates it.
                      default: true
                    clients:
                      type: array
                      description: "Who may reach the client port. Empty: every pod. The peer port is open to the cluster's own nodes only."
                      maxItems: 64
                      default: []
                      x-kubernetes-list-type: atomic
                      items:
                        type: object
                        description: A `NetworkPolicyPeer`.
                        x-kubernetes-preserve-unknown-fields: true
                        x-kubernetes-map-type: atomic
                    egress:
                      type: array
                      description: "Left out: the policy doesn't restrict what nodes connect to. A list, also an empty one: nodes reach each other, DNS, and what the list allows. Set it where another policy denies egress. It has to allow the bucket of `spec.backup`."
                      maxItems: 64
                      x-kubernetes-list-type: atomic
                      items:
                        type: object
                        description: A `NetworkPolicyEgressRule`.
                        x-kubernetes-preserve-unknown-fields: true
                        x-kubernetes-map-type: atomic
                  default:
                    enabled: true
                    clients: []
                raft:
                  type: object
                  description: Consensus. The defaults suit nodes within one region. A change rolls the pods.
                  x-kubernetes-validations:
                    - rule: self.electionTimeoutMs >= 5 * self.heartbeatIntervalMs
                      message: "electionTimeoutMs must be at least 5 times heartbeatIntervalMs: raise the former or lower the latter"
                  properties:
                    electionTimeoutMs:
                      type: integer
                      description: Minimum time without a leader before a follower starts an election. Milliseconds.
                      minimum: 250
                      maximum: 60000
                      default: 700
                      format: int32
                    heartbeatIntervalMs:
                      type: integer
                      description: How often the leader sends heartbeats. Milliseconds.
                      minimum: 50
                      maximum: 10000
                      default: 100
                      format: int32
                    snapshotCatchupEntries:
                      type: integer
                      description: Log entries kept for followers that lag, before a snapshot is sent. Fewer if they're large.
                      minimum: 100
                      maximum: 100000
                      default: 10000
                      format: int32
                  default:
                    electionTimeoutMs: 700
                    heartbeatIntervalMs: 100
                    snapshotCatchupEntries: 10000
                repair:
                  type: object
                  description: Replacement of lost members, one at a time and never below a quorum.
                  properties:
                    enabled:
                      type: boolean
                      description: Replace members whose volume or Kubernetes node is lost.
                      default: true
                    replaceAfterSeconds:
                      type: integer
                      description: How long a member is missing before it is replaced. Seconds.
                      minimum: 30
                      maximum: 604800
                      default: 600
                      format: int32
                    replacementsPerDayMax:
                      type: integer
                      description: Maximum number of replacements in 24 hours.
                      minimum: 1
                      maximum: 100
                      default: 3
                      format: int32
                  default:
                    enabled: true
                    replaceAfterSeconds: 600
                    replacementsPerDayMax: 3
                logLevel:
                  description: Minimum log level of the nodes. A change rolls the pods.
                  default: info
                  type: string
                  enum:
                    - trace
                    - debug
                    - info
                    - warn
                    - error
                settings:
                  type: object
                  description: "Settings of the nodes, by the names of their own configuration. Left out: the node's defaults. A change rolls the pods."
                  nullable: true
                  properties:
                    limits:
                      type: object
                      description: Limits of requests.
                      nullable: true
                      properties:
                        keyBytesMax:
                          type: integer
                          description: Maximum size of a key.
                          minimum: 16
                          maximum: 8192
                          format: int32
                        valueBytesMax:
                          type: integer
                          description: Maximum size of a value.
                          minimum: 1024
                          maximum: 8388608
                          format: int32
                        batchOperationsMax:
                          type: integer
                          description: Maximum number of operations in a batch.
                          minimum: 1
                          maximum: 10000
                          format: int32
                        pageItemsMax:
                          type: integer
                          description: Maximum number of items in a page.
                          minimum: 100
                          maximum: 100000
                          format: int32
                        rangeDeleteKeysMax:
                          type: integer
                          description: Maximum number of keys in a range delete.
                          minimum: 1
                          maximum: 1000000
                          format: int32
                        connectionsMax:
                          type: integer
                          description: Maximum number of HTTP connections of a node.
                          minimum: 64
                          maximum: 1000000
                          format: int32
                        requestsInFlightMax:
                          type: integer
                          description: Maximum number of requests in flight on a node.
                          minimum: 64
                          maximum: 1000000
                          format: int32
                        leasesMax:
                          type: integer
                          description: Maximum number of leases. Each write with a ttl has one.
                          minimum: 1
                          maximum: 1000000
                          format: int32
                    storage:
                      type: object
                      description: Caches of each node. Their defaults follow from the memory limit.
                      nullable: true
                      properties:
                        blockCacheBytes:
                          type: integer
                          description: Cache of data blocks.
                          minimum: 1048576
                          maximum: 4293918720
                          format: int64
                        writeBufferBytes:
                          type: integer
                          description: Memory for writes that are not yet in a table file.
                          minimum: 1048576
                          maximum: 1073741824
                          format: int32
                        recordCacheBytes:
                          type: integer
                          description: Cache of the records written last.
                          minimum: 65536
                          maximum: 1073741824
                          format: int32
                    compaction:
                      type: object
                      description: How much history the store keeps.
                      nullable: true
                      properties:
                        retentionRevisions:
                          type: integer
                          description: "Revisions of history that are kept. 0: all."
                          minimum: 0
                          maximum: 1000000000
                          format: int32
                        retentionMs:
                          type: integer
                          description: Minimum time for which history is kept. Milliseconds.
                          minimum: 0
                          maximum: 31536000000
                          format: int64
                        historyBytesMax:
                          type: integer
                          description: "Maximum size of the history. 0: a tenth of the volume."
                          minimum: 0
                          maximum: 70368744177664
                          format: int64
                        oldKeyRetentionMs:
                          type: integer
                          description: How long history that needs an older encryption key is kept after a rotation. Milliseconds.
                          minimum: 0
                          maximum: 31536000000
                          format: int64
                    replica:
                      type: object
                      description: Replication.
                      nullable: true
                      properties:
                        featureVersionMax:
                          type: integer
                          description: "Highest feature version that the store switches to. Set it to the current one during an upgrade, so that you can still go back. 0: no limit."
                          minimum: 0
                          maximum: 255
                          format: int32
                        preferredZones:
                          type: array
                          description: Zones for the leader, the most preferred first. Without any, each shard prefers the zone of shard 0's leader; `*` turns that off. Needs Kubernetes 1.35.
                          maxItems: 16
                          x-kubernetes-list-type: atomic
                          items:
                            type: string
                            description: Name of a zone.
                            minLength: 1
                            maxLength: 63
                    auth:
                      type: object
                      description: Tokens.
                      nullable: true
                      x-kubernetes-validations:
                        - rule: "!has(self.tokenLifetimeMaxMs) || self.tokenLifetimeMaxMs == 0 || self.tokenLifetimeMaxMs >= 600000"
                          message: "tokenLifetimeMaxMs must be 0 or at least 600000: the operator and service accounts have tokens that live for minutes"
                      properties:
                        loginLifetimeMs:
                          type: integer
                          description: How long the token of a user's login stays valid without use. Milliseconds.
                          minimum: 2000
                          maximum: 86400000
                          format: int32
                        tokenLifetimeMaxMs:
                          type: integer
                          description: "Longest lifetime of a token. Tokens that live longer are rejected, also those of service accounts. 0: no limit. Milliseconds."
                          minimum: 0
                          maximum: 31622400000
                          format: int64
                    cors:
                      type: object
                      description: Access from browsers (Cross-Origin Resource Sharing).
                      nullable: true
                      properties:
                        origins:
                          type: array
                          description: "Origins whose web pages may call the HTTP API: `https://shop.example`."
                          maxItems: 64
                          x-kubernetes-list-type: set
                          items:
                            type: string
                            description: An origin.
                            minLength: 1
                            maxLength: 300
                            x-kubernetes-validations:
                              - rule: self.matches(r'^https?:\/\/([a-z0-9._-]+|\[[0-9a-f:]+\])(:[0-9]{1,5})?$')
                                message: must be an origin without a path, such as https://shop.example
                    monitoring:
                      type: object
                      description: What logs, traces and metrics show.
                      nullable: true
                      properties:
                        slowRequestMs:
                          type: integer
                          description: Duration from which a request is logged as slow. Milliseconds.
                          minimum: 1
                          maximum: 3600000
                          format: int32
                        keysInLogs:
                          description: Whether the log names the first key of a slow request.
                          type: string
                          enum:
                            - hidden
                            - shown
                        keysInTraces:
                          description: Whether a trace names the first keys of a request.
                          type: string
                          enum:
                            - hidden
                            - shown
                        tenantsInMetrics:
                          description: Whether the metrics, which need no token, name tenants.
                          type: string
                          enum:
                            - hidden
                            - shown
                    audit:
                      type: object
                      description: The log of what clients did. Without `file`, there is none.
                      nullable: true
                      properties:
                        file:
                          description: "`-`: standard output. The other one is on the node's volume."
                          type: string
                          enum:
                            - "-"
                            - /var/lib/kvcluster/audit.log
                        whenFull:
                          description: "What happens when the log can't be written. `drop`: entries are left out and counted. `block`: writes are OVERLOADED."
                          type: string
                          enum:
                            - block
                            - drop
                        readPrefixes:
                          type: array
                          description: Prefixes whose reads are recorded, too.
                          maxItems: 64
                          x-kubernetes-list-type: set
                          items:
                            type: string
                            description: Prefix of keys.
                            minLength: 0
                            maxLength: 4096
                podTemplate:
                  type: object
                  description: Additions to the pods that the operator creates. A change rolls the pods.
                  properties:
                    labels:
                      type: object
                      description: Labels of the pods.
                      maxProperties: 32
                      default: {}
                      x-kubernetes-validations:
                        - rule: self.all(k, !format.qualifiedName().validate(k).hasValue() && !format.labelValue().validate(self[k]).hasValue())
                          message: keys must be label names such as team or example.com/team, values of at most 63 letters, digits, '-', '_' and '.'
                        - rule: self.all(k, !k.startsWith('kvcluster.io/') && !(k in ['app.kubernetes.io/name', 'app.kubernetes.io/instance', 'app.kubernetes.io/managed-by']))
                          message: "choose other keys: kvcluster.io/* and app.kubernetes.io/name, instance and managed-by are set by the operator"
                      additionalProperties:
                        type: string
                        maxLength: 63
                    annotations:
                      type: object
                      description: Annotations of the pods.
                      maxProperties: 32
                      default: {}
                      x-kubernetes-validations:
                        - rule: self.all(k, !format.qualifiedName().validate(k.lowerAscii()).hasValue())
                          message: keys must be annotation names such as example.com/owner
                        - rule: self.all(k, !k.startsWith('kvcluster.io/'))
                          message: "choose other keys: kvcluster.io/* are set by the operator"
                      additionalProperties:
                        type: string
                        maxLength: 16384
                    nodeSelector:
                      type: object
                      description: Labels that a Kubernetes node must have.
                      maxProperties: 32
                      nullable: true
                      additionalProperties:
                        type: string
                        maxLength: 63
                    affinity:
                      type: object
                      description: "`Affinity`. Left out: nodes are spread over hosts."
                      x-kubernetes-preserve-unknown-fields: true
                      x-kubernetes-map-type: atomic
                    tolerations:
                      type: array
                      description: Taints that are tolerated.
                      maxItems: 64
                      x-kubernetes-list-type: atomic
                      items:
                        type: object
                        description: A `Toleration`.
                        x-kubernetes-preserve-unknown-fields: true
                        x-kubernetes-map-type: atomic
                    topologySpreadConstraints:
                      type: array
                      description: "Instead of the operator's: spread over zones and hosts where possible."
                      maxItems: 16
                      x-kubernetes-list-type: atomic
                      items:
                        type: object
                        description: A `TopologySpreadConstraint`.
                        x-kubernetes-preserve-unknown-fields: true
                        x-kubernetes-map-type: atomic
                    priorityClassName:
                      type: string
                      description: Priority class of the pods.
                      minLength: 1
                      maxLength: 253
                      x-kubernetes-validations:
                        - rule: "!format.dns1123Subdomain().validate(self).hasValue()"
                          message: "must be the name of an object: lower-case letters, digits, '-' and '.', beginning and ending with a letter or digit"
                    imagePullSecrets:
                      type: array
                      description: Secrets to pull the image with.
                      maxItems: 16
                      x-kubernetes-list-type: map
                      x-kubernetes-list-map-keys:
                        - name
                      items:
                        type: object
                        properties:
                          name:
                            type: string
                            description: Name of a Secret.
                            minLength: 1
                            maxLength: 253
                            x-kubernetes-validations:
                              - rule: "!format.dns1123Subdomain().validate(self).hasValue()"
                                message: "must be the name of an object: lower-case letters, digits, '-' and '.', beginning and ending with a letter or digit"
                        required:
                          - name
                    securityContext:
                      type: object
                      description: "`PodSecurityContext`, instead of the operator's. `{}` sets nothing, so that the platform chooses user and group, as OpenShift does."
                      x-kubernetes-preserve-unknown-fields: true
                      x-kubernetes-map-type: atomic
                    containerSecurityContext:
                      type: object
                      description: "`SecurityContext` of the node's container, instead of the operator's."
                      x-kubernetes-preserve-unknown-fields: true
                      x-kubernetes-map-type: atomic
                    env:
                      type: array
                      description: Additional environment variables of the node's container.
                      maxItems: 64
                      x-kubernetes-list-type: map
                      x-kubernetes-list-map-keys:
                        - name
                      items:
                        type: object
                        description: An `EnvVar`.
                        x-kubernetes-preserve-unknown-fields: true
                        x-kubernetes-validations:
                          - rule: "!self.name.startsWith('KVCLUSTER_') && self.name != 'NODE_OPTIONS'"
                            message: "choose another name: KVCLUSTER_* and NODE_OPTIONS are set by the operator (spec.settings has settings of the nodes)"
                        properties:
                          name:
                            type: string
                            description: Its name.
                            minLength: 1
                            maxLength: 253
                        required:
                          - name
                    volumes:
                      type: array
                      description: Additional volumes, for the node and for your own containers.
                      maxItems: 32
                      x-kubernetes-list-type: map
                      x-kubernetes-list-map-keys:
                        - name
                      items:
                        type: object
                        description: A `Volume`.
                        x-kubernetes-preserve-unknown-fields: true
                        x-kubernetes-validations:
                          - rule: "!(self.name in ['data', 'config', 'access', 'auth', 'keyring', 'peer', 'issuers', 'backup', 'node-tls', 'peer-tls', 'peer-keys', 'archive', 'recovery-key', 'restore-plan']) && !self.name.matches('^data[0-9]+$')"
                            message: "choose another name: data, config, access, auth, keyring, peer, issuers, backup, node-tls, peer-tls, peer-keys, archive, recovery-key, restore-plan, and data with a number are volumes of the operator"
                        properties:
                          name:
                            type: string
                            description: Its name.
                            minLength: 1
                            maxLength: 253
                        required:
                          - name
                    volumeMounts:
                      type: array
                      description: Additional volume mounts of the node's container.
                      maxItems: 32
                      x-kubernetes-list-type: atomic
                      items:
                        type: object
                        description: A `VolumeMount`.
                        x-kubernetes-preserve-unknown-fields: true
                        properties:
                          name:
                            type: string
                            description: Its name.
                            minLength: 1
                            maxLength: 253
                        required:
                          - name
                    initContainers:
                      type: array
                      description: Containers that run before the node starts. The node waits for them.
                      maxItems: 16
                      x-kubernetes-list-type: map
                      x-kubernetes-list-map-keys:
                        - name
                      items:
                        type: object
                        description: A `Container`.
                        x-kubernetes-preserve-unknown-fields: true
                        x-kubernetes-validations:
                          - rule: self.name != 'node'
                            message: "choose another name: the container of the node is called node"
                        properties:
                          name:
                            type: string
                            description: Its name.
                            minLength: 1
                            maxLength: 253
                        required:
                          - name
                    containers:
                      type: array
                      description: Sidecar containers. The node serves only while all are ready.
                      maxItems: 16
                      x-kubernetes-list-type: map
                      x-kubernetes-list-map-keys:
                        - name
                      items:
                        type: object
                        description: A `Container`.
                        x-kubernetes-preserve-unknown-fields: true
                        x-kubernetes-validations:
                          - rule: self.name != 'node'
                            message: "choose another name: the container of the node is called node"
                        properties:
                          name:
                            type: string
                            description: Its name.
                            minLength: 1
                            maxLength: 253
                        required:
                          - name
                    patch:
                      type: object
                      description: Other fields of `PodSpec` for all of the store's pods, such as `hostUsers`. The operator rejects those that it relies on, and reports `Misconfigured`.
                      x-kubernetes-preserve-unknown-fields: true
                      x-kubernetes-map-type: atomic
                  default:
                    labels: {}
                    annotations: {}
                updatePolicy:
                  type: object
                  description: Rolling updates.
                  properties:
                    pause:
                      type: boolean
                      description: Pauses rolling updates. Changes that need a restart wait.
                      default: false
                  default:
                    pause: false
                paused:
                  type: boolean
                  description: The operator updates the status but changes nothing else.
                  default: false
              default:
                replicas: 3
                imagePullPolicy: IfNotPresent
                bootstrap: {}
                storage:
                  size: 10Gi
                  retention:
                    whenDeleted: Retain
                    whenScaled: Delete
                  labels: {}
                  annotations: {}
                resources:
                  requests:
                    cpu: 100m
                    memory: 256Mi
                auth:
                  serviceAccountTokens: true
                  audiences: []
                  issuers: []
                  users: []
                  policies: []
                  quotas: []
                encryption: {}
                tls:
                  acceptPlainHttp: false
                  hosts: []
                  certificateLifetime: 2160h
                service:
                  type: ClusterIP
                  allowPlainHttp: false
                  annotations: {}
                  labels: {}
                etcd:
                  enabled: false
                serviceAccount:
                  annotations: {}
                monitoring:
                  serviceMonitor:
                    enabled: true
                    interval: 30s
                    labels: {}
                  prometheusRule:
                    enabled: true
                    labels: {}
                  dashboard:
                    enabled: false
                    labels: {}
                networkPolicy:
                  enabled: true
                  clients: []
                raft:
                  electionTimeoutMs: 700
                  heartbeatIntervalMs: 100
                  snapshotCatchupEntries: 10000
                repair:
                  enabled: true
                  replaceAfterSeconds: 600
                  replacementsPerDayMax: 3
                logLevel: info
                podTemplate:
                  labels: {}
                  annotations: {}
                updatePolicy:
                  pause: false
                paused: false
            status:
              type: object
              description: The observed state, written by the operator.
              default:
                observedGeneration: -1
              properties:
                observedGeneration:
                  type: integer
                  description: "Generation of the spec that this status describes. -1: none yet."
                  minimum: -1
                  format: int64
                operatorClass:
                  type: string
                  description: Class of the operator that manages the cluster. Other operators leave it alone.
                  maxLength: 253
                conditions:
                  type: array
                  description: Available, Progressing, Degraded, Ready and Stalled. With `spec.backup`, also Archiving and Restorable.
                  maxItems: 16
                  x-kubernetes-list-type: map
                  x-kubernetes-list-map-keys:
                    - type
                  items:
                    type: object
                    properties:
                      type:
                        description: Available, Progressing, Degraded, Ready, Stalled, Archiving or Restorable.
                        type: string
                        enum:
                          - Available
                          - Progressing
                          - Degraded
                          - Ready
                          - Stalled
                          - Archiving
                          - Restorable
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
                clusterId:
                  type: string
                  description: Identity of the store. Only a recovery changes it. Do not remove it.
                  maxLength: 253
                recoveredFrom:
                  type: string
                  description: "`clusterId` before the last recovery."
                  maxLength: 253
                copyOf:
                  type: string
                  description: "Set if the volumes are a copy: the original's namespace."
                  maxLength: 253
                history:
                  type: object
                  description: The evidence on which the operator trusts a leader and deletes a claim.
                  properties:
                    index:
                      type: integer
                      description: Index of a committed log entry. A leader that lacks it was rolled back.
                      minimum: 0
                      format: int64
                    term:
                      type: integer
                      description: Term of the leader that reported it.
                      minimum: 0
                      format: int64
                    epoch:
                      type: integer
                      description: The random number that this leader drew.
                      minimum: 0
                      format: int64
                    volumes:
                      type: array
                      description: What the volumes hold.
                      maxItems: 64
                      x-kubernetes-list-type: atomic
                      items:
                        type: object
                        properties:
                          claimUid:
                            type: string
                            description: UID of the volume claim.
                            maxLength: 253
                          podUid:
                            type: string
                            description: UID of the pod that it had when it was last checked.
                            maxLength: 253
                          state:
                            description: "`Blank`, `Member` and `Removed` volumes have no write that the leader lacks."
                            type: string
                            enum:
                              - Blank
                              - Member
                              - Removed
                              - Unchecked
                              - InDoubt
                        required:
                          - claimUid
                          - state
                  required:
                    - index
                    - term
                    - volumes
                emptyClaims:
                  type: array
                  description: The claims of a leaving shard that it has confirmed to hold no keys.
                  maxItems: 64
                  x-kubernetes-list-type: atomic
                  items:
                    type: string
                    description: UID of a volume claim.
                    maxLength: 253
                volumeGeneration:
                  type: integer
                  description: Set after a recovery. With generation 2, the volume claims are `data2-NAME-N`.
                  minimum: 0
                  format: int64
                image:
                  type: string
                  description: Last image that ran. Without `spec.image`, nodes keep it.
                  maxLength: 512
                restartedAt:
                  type: string
                  description: Time of the last `kubectl rollout restart`. A recreated StatefulSet keeps it.
                  maxLength: 64
                sharding:
                  type: object
                  description: Set on the parent of a sharded store. Its other fields describe shard 0.
                  properties:
                    ready:
                      type: string
                      description: "`AVAILABLE/DESIRED` shards, for display."
                      maxLength: 253
                    mapVersion:
                      type: integer
                      description: Latest version of the store's shard map that the operator has seen.
                      minimum: 0
                      format: int64
                    mapClusterId:
                      type: string
                      description: Cluster ID of shard 0 in that map.
                      maxLength: 253
                    shards:
                      type: array
                      description: All shards.
                      maxItems: 16
                      x-kubernetes-list-type: atomic
                      items:
                        type: object
                        properties:
                          number:
                            type: integer
                            description: Number of the shard.
                            minimum: 0
                            format: int64
                          name:
                            type: string
                            description: Name of its KVCluster and StatefulSet.
                            maxLength: 253
                          state:
                            description: "`Starting` and `Removing` shards aren't part of the store."
                            type: string
                            enum:
                              - Starting
                              - Filling
                              - Active
                              - Draining
                              - Removing
                          available:
                            type: boolean
                            description: Whether it's up. To serve keys, it also needs shard 0.
                          rolledBackId:
                            type: string
                            description: Its cluster ID, if shard 0 reports it as rolled back.
                            maxLength: 253
                          ranges:
                            type: integer
                            description: Key ranges that it owns.
                            minimum: 0
                            format: int64
                          size:
                            type: string
                            description: Estimated size of its keys and values, such as `910Mi`.
                            maxLength: 253
                          leaderNode:
                            type: string
                            description: Kubernetes node of its leader.
                            maxLength: 253
                        required:
                          - number
                          - name
                          - state
                          - available
                    move:
                      type: object
                      description: The range that is moving.
                      properties:
                        from:
                          type: integer
                          description: Number of the source.
                          minimum: 0
                          format: int64
                        to:
                          type: integer
                          description: Number of the target.
                          minimum: 0
                          format: int64
                        phase:
                          type: string
                          description: "`copying`, `switching`, `purging` or `canceling`."
                          maxLength: 253
                        percent:
                          type: integer
                          description: Part of the range that is copied.
                          minimum: 0
                          format: int64
                        summary:
                          type: string
                          description: The same, for display.
                          maxLength: 253
                      required:
                        - from
                        - to
                        - phase
                        - percent
                        - summary
                    losses:
                      type: integer
                      description: Number of losses of the last recovery that `kv shards` lists, until they're cleared.
                      minimum: 0
                      format: int64
                    unrestored:
                      type: array
                      description: Shards that are still to be restored, if the backup has them.
                      maxItems: 16
                      x-kubernetes-list-type: atomic
                      items:
                        type: integer
                        description: Number of a shard.
                        minimum: 0
                        format: int64
                    restoreTime:
                      type: string
                      description: Identifies the unfinished restore of all shards.
                      maxLength: 253
                    restoreRequest:
                      type: string
                      description: Hash of the settings of that restore.
                      maxLength: 253
                    transient:
                      type: array
                      description: Shards that are starting or leaving. A recreated parent deletes their objects if the store doesn't have them.
                      maxItems: 16
                      x-kubernetes-list-type: atomic
                      items:
                        type: object
                        properties:
                          number:
                            type: integer
                            description: Number of the shard.
                            minimum: 0
                            format: int64
                          clusterId:
                            type: string
                            description: Its cluster ID, if it is leaving.
                            maxLength: 253
                          emptyClaims:
                            type: array
                            description: The claims of a leaving shard that it has confirmed to hold no keys.
                            maxItems: 64
                            x-kubernetes-list-type: atomic
                            items:
                              type: string
                              description: UID of a volume claim.
                              maxLength: 253
                        required:
                          - number
                  required:
                    - ready
                    - mapVersion
                    - shards
                backup:
                  type: object
                  description: The archive of `spec.backup`, as the store last reported it.
                  properties:
                    timeline:
                      type: string
                      description: Identifies this store's history in the archive.
                      minLength: 0
                      maxLength: 256
                    parent:
                      type: object
                      description: Unset if the store began blank.
                      properties:
                        timeline:
                          type: string
                          description: The timeline that its data came from.
                          minLength: 0
                          maxLength: 256
                        origin:
                          type: string
                          description: "How it began: restore, resume, promotion, snapshot, recovery or branch."
                          minLength: 0
                          maxLength: 256
                        revision:
                          type: integer
                          description: The last revision that the two have in common.
                          minimum: 0
                          maximum: 9007199254740991
                          format: int64
                        time:
                          type: string
                          description: When it began.
                          format: date-time
                          maxLength: 64
                      required:
                        - timeline
                        - origin
                        - revision
                        - time
                    periods:
                      type: array
                      description: The last periods that can be restored, oldest first. The end of the current one is updated every five minutes.
                      maxItems: 10
                      x-kubernetes-list-type: atomic
                      items:
                        type: object
                        properties:
                          from:
                            type: string
                            description: Earliest time.
                            format: date-time
                            maxLength: 64
                          to:
                            type: string
                            description: Latest time.
                            format: date-time
                            maxLength: 64
                          fromRevision:
                            type: integer
                            description: Earliest revision.
                            minimum: 0
                            maximum: 9007199254740991
                            format: int64
                          toRevision:
                            type: integer
                            description: Latest revision.
                            minimum: 0
                            maximum: 9007199254740991
                            format: int64
                        required:
                          - from
                          - to
                          - fromRevision
                          - toRevision
                    lastFullBackup:
                      type: string
                      description: Every shard has a full backup from this time or later.
                      format: date-time
                      maxLength: 64
                    lastTest:
                      type: object
                      description: The last restore test.
                      properties:
                        time:
                          type: string
                          description: When it ended.
                          format: date-time
                          maxLength: 64
                        durationSeconds:
                          type: integer
                          description: How long it took.
                          minimum: 0
                          maximum: 9007199254740991
                          format: int64
                        error:
                          type: string
                          description: "Code of its error. Unset: it passed."
                          minLength: 0
                          maxLength: 256
                      required:
                        - time
                        - durationSeconds
                    keysNeeded:
                      type: array
                      description: Encryption keys that the archive needs. The operator doesn't delete them.
                      maxItems: 256
                      x-kubernetes-list-type: atomic
                      items:
                        type: string
                        description: ID of the key.
                        minLength: 0
                        maxLength: 256
                  required:
                    - timeline
                    - periods
                    - keysNeeded
                restore:
                  type: object
                  description: What the operator found in the archive when it created the store.
                  properties:
                    mode:
                      description: "`Blank`: the archive was empty. `Follow`: this is a standby."
                      type: string
                      enum:
                        - Blank
                        - Follow
                        - Restore
                    request:
                      type: string
                      description: Hash of the fields of the spec that the plan was made for.
                      minLength: 0
                      maxLength: 256
                    plan:
                      type: string
                      description: The plan that all shards are restored with.
                      minLength: 1
                      maxLength: 4096
                    timeline:
                      type: string
                      description: The timeline that is restored.
                      minLength: 0
                      maxLength: 256
                    shards:
                      type: integer
                      description: Number of shards in the archive.
                      minimum: 0
                      maximum: 9007199254740991
                      format: int64
                    lostSecondsMax:
                      type: integer
                      description: "A promotion lost the writes of at most this period before it. 0: none."
                      minimum: 0
                      maximum: 9007199254740991
                      format: int64
                    readOnlyReason:
                      type: string
                      description: Why the restored store began read-only. Removed once it accepts writes.
                      minLength: 0
                      maxLength: 256
                    fenceError:
                      type: string
                      description: Why a promotion couldn't ask the old primary to stop.
                      minLength: 0
                      maxLength: 256
                  required:
                    - mode
                    - request
                tls:
                  type: object
                  description: Encryption between clients and nodes.
                  properties:
                    mode:
                      description: Who issues the certificate that nodes present to clients.
                      type: string
                      enum:
                        - Operator
                        - CertManager
                        - Secret
                        - Disabled
                    notAfter:
                      type: string
                      description: When the nodes' certificate expires.
                      format: date-time
                      maxLength: 64
                    caNotAfter:
                      type: string
                      description: When the CA that has signed it expires.
                      format: date-time
                      maxLength: 64
                  required:
                    - mode
                encryption:
                  type: object
                  description: Encryption keys, with `spec.encryption.rotateEvery`.
                  properties:
                    activeKey:
                      type: string
                      description: ID of the newest key. Nodes use it once all of them have it.
                      maxLength: 253
                    activeSince:
                      type: string
                      description: When that key became active. The next rotation is counted from here.
                      format: date-time
                      maxLength: 64
                    olderKeys:
                      type: array
                      description: The other keys of the key ring.
                      maxItems: 256
                      x-kubernetes-list-type: atomic
                      items:
                        type: object
                        properties:
                          id:
                            type: string
                            description: ID of the key.
                            maxLength: 253
                          unneededSince:
                            type: string
                            description: "When nodes stopped needing it. Backups may still need it. Unset: in use."
                            format: date-time
                            maxLength: 64
                        required:
                          - id
                  required:
                    - activeKey
                    - activeSince
                    - olderKeys
                currentVersion:
                  type: string
                  description: Version that every node runs.
                  maxLength: 253
                leader:
                  type: string
                  description: Name of the leader.
                  maxLength: 253
                members:
                  type: array
                  description: Members of the store.
                  maxItems: 64
                  x-kubernetes-list-type: map
                  x-kubernetes-list-map-keys:
                    - name
                  items:
                    type: object
                    properties:
                      name:
                        type: string
                        description: Name of the member and its pod.
                        maxLength: 253
                      nodeId:
                        type: integer
                        description: Raft node ID. IDs are never reused.
                        minimum: 0
                        format: int64
                      role:
                        description: Raft role of the member.
                        type: string
                        enum:
                          - leader
                          - voter
                          - learner
                      health:
                        description: Health of the member.
                        type: string
                        enum:
                          - healthy
                          - lagging
                          - unreachable
                          - corrupt
                          - incompatible
                          - unknown
                      version:
                        type: string
                        description: KVCluster version that it runs.
                        maxLength: 253
                      missing:
                        type: object
                        description: Set while the member needs a replacement. It is replaced when `seconds` reaches `spec.repair.replaceAfterSeconds`.
                        properties:
                          seconds:
                            type: integer
                            description: Seconds that the member has been missing while the store had a quorum.
                            minimum: 0
                            format: int64
                          seenAt:
                            type: string
                            description: When `seconds` was last updated.
                            format: date-time
                            maxLength: 64
                        required:
                          - seconds
                          - seenAt
                    required:
                      - name
                      - nodeId
                      - role
                      - health
                memberCount:
                  type: integer
                  description: Members of the store.
                  minimum: 0
                  format: int64
                replicas:
                  type: integer
                  description: Desired number of pods of the StatefulSet.
                  minimum: 0
                  format: int64
                readyReplicas:
                  type: integer
                  description: Pods that are ready.
                  minimum: 0
                  format: int64
                whenDeleted:
                  description: What happens to volume claims and generated Secrets if it is deleted now.
                  type: string
                  enum:
                    - Retain
                    - Delete
                ready:
                  type: string
                  description: "`READY/DESIRED` pods, for display."
                  maxLength: 253
                selector:
                  type: string
                  description: Label selector of the pods.
                  maxLength: 1024
                replacements:
                  type: array
                  description: When members were replaced within the last 24 hours.
                  maxItems: 100
                  x-kubernetes-list-type: atomic
                  items:
                    type: string
                    description: Time of a replacement.
                    format: date-time
                    maxLength: 64
                replacing:
                  type: array
                  description: Members that were replaced and aren't voters again yet.
                  maxItems: 64
                  x-kubernetes-list-type: atomic
                  items:
                    type: string
                    description: Name of the pod.
                    maxLength: 253
                storageMove:
                  type: object
                  description: Set while members move to `spec.storage.storageClassName`.
                  properties:
                    remaining:
                      type: array
                      description: Members whose volumes still have another storage class.
                      maxItems: 64
                      x-kubernetes-list-type: atomic
                      items:
                        type: string
                        description: Name of the pod.
                        maxLength: 253
                    extraMember:
                      type: string
                      description: The temporary member that runs in addition to `spec.replicas` during the move.
                      maxLength: 253
                  required:
                    - remaining
                demoted:
                  type: boolean
                  description: True while the store is read-only after a demotion.
                blocked:
                  type: array
                  description: Operations that are blocked and may need an intervention. A restore adds `NeedsForce` or `NeedsAcceptLoss` if that may let it continue.
                  maxItems: 16
                  x-kubernetes-list-type: atomic
                  items:
                    type: string
                    description: Reason, as in the Event.
                    maxLength: 253
                mutated:
                  type: array
                  description: Objects that a mutating webhook has changed.
                  maxItems: 32
                  x-kubernetes-list-type: atomic
                  items:
                    type: string
                    description: Object, and what was changed.
                    maxLength: 512
                symptoms:
                  type: array
                  description: States that the conditions report only if they outlast a grace period.
                  maxItems: 64
                  x-kubernetes-list-type: atomic
                  items:
                    type: object
                    properties:
                      name:
                        type: string
                        description: Identifies the symptom. Not a stable name.
                        maxLength: 512
                      since:
                        type: string
                        description: When the operator first saw it.
                        format: date-time
                        maxLength: 64
                    required:
                      - name
                      - since
                rejections:
                  type: array
                  description: Actions that Kubernetes or the store rejects for now. After five minutes, the cluster is Degraded.
                  maxItems: 16
                  x-kubernetes-list-type: atomic
                  items:
                    type: object
                    properties:
                      action:
                        type: string
                        description: The rejected action.
                        maxLength: 253
                      code:
                        type: string
                        description: Error code of the rejection.
                        maxLength: 253
                      since:
                        type: string
                        description: Time of the first rejection.
                        format: date-time
                        maxLength: 64
                    required:
                      - action
                      - code
                      - since
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: kvcluster-system-kvcluster-operator
  labels:
    app.kubernetes.io/name: kvcluster-operator
    app.kubernetes.io/instance: kvcluster-operator
    app.kubernetes.io/version: 0.1.0
    app.kubernetes.io/part-of: kvcluster
rules:
  - apiGroups:
      - apiextensions.k8s.io
    resources:
      - customresourcedefinitions
    resourceNames:
      - kvclusters.kvcluster.io
      - kvrestores.kvcluster.io
      - kvusers.kvcluster.io
    verbs:
      - get
  - apiGroups:
      - kvcluster.io
    resources:
      - kvclusters
    verbs:
      - get
      - list
      - watch
      - create
      - update
      - delete
  - apiGroups:
      - kvcluster.io
    resources:
      - kvclusters/status
    verbs:
      - patch
  - apiGroups:
      - kvcluster.io
    resources:
      - kvrestores
    verbs:
      - list
      - watch
  - apiGroups:
      - kvcluster.io
    resources:
      - kvrestores/status
    verbs:
      - patch
  - apiGroups:
      - kvcluster.io
    resources:
      - kvusers
    verbs:
      - list
      - watch
  - apiGroups:
      - kvcluster.io
    resources:
      - kvusers/status
    verbs:
      - patch
  - apiGroups:
      - kvcluster.io
    resources:
      - kvclusters/finalizers
    verbs:
      - update
  - apiGroups:
      - apps
    resources:
      - statefulsets
    verbs:
      - get
      - list
      - watch
      - create
      - patch
      - delete
  - apiGroups:
      - ""
    resources:
      - pods
    verbs:
      - list
      - watch
      - create
      - patch
      - delete
  - apiGroups:
      - ""
    resources:
      - pods/eviction
    verbs:
      - create
  - apiGroups:
      - ""
    resources:
      - resourcequotas
    verbs:
      - list
  - apiGroups:
      - ""
    resources:
      - persistentvolumeclaims
    verbs:
      - get
      - list
      - watch
      - create
      - patch
      - delete
  - apiGroups:
      - ""
    resources:
      - secrets
    verbs:
      - get
      - create
      - patch
      - delete
  - apiGroups:
      - ""
    resources:
      - services
    verbs:
      - list
      - watch
      - create
      - patch
      - delete
  - apiGroups:
      - ""
    resources:
      - configmaps
    verbs:
      - list
      - watch
      - create
      - patch
      - delete
  - apiGroups:
      - ""
    resources:
      - serviceaccounts
    verbs:
      - list
      - watch
      - create
      - patch
      - delete
  - apiGroups:
      - policy
    resources:
      - poddisruptionbudgets
    verbs:
      - list
      - watch
      - create
      - patch
      - delete
  - apiGroups:
      - networking.k8s.io
    resources:
      - networkpolicies
    verbs:
      - list
      - watch
      - create
      - patch
      - delete
  - apiGroups:
      - batch
    resources:
      - cronjobs
    verbs:
      - list
      - watch
      - create
      - patch
      - delete
  - apiGroups:
      - monitoring.coreos.com
    resources:
      - servicemonitors
    verbs:
      - list
      - watch
      - create
      - patch
      - delete
  - apiGroups:
      - monitoring.coreos.com
    resources:
      - prometheusrules
    verbs:
      - list
      - watch
      - create
      - patch
      - delete
  - apiGroups:
      - cert-manager.io
    resources:
      - certificates
    verbs:
      - list
      - create
      - patch
      - delete
  - apiGroups:
      - events.k8s.io
    resources:
      - events
    verbs:
      - list
      - create
      - patch
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: kvcluster-system-kvcluster-operator-view
  labels:
    app.kubernetes.io/name: kvcluster-operator
    app.kubernetes.io/instance: kvcluster-operator
    app.kubernetes.io/version: 0.1.0
    app.kubernetes.io/part-of: kvcluster
    rbac.authorization.k8s.io/aggregate-to-view: "true"
rules:
  - apiGroups:
      - kvcluster.io
    resources:
      - kvclusters
      - kvrestores
      - kvusers
    verbs:
      - get
      - list
      - watch
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: kvcluster-system-kvcluster-operator-edit
  labels:
    app.kubernetes.io/name: kvcluster-operator
    app.kubernetes.io/instance: kvcluster-operator
    app.kubernetes.io/version: 0.1.0
    app.kubernetes.io/part-of: kvcluster
    rbac.authorization.k8s.io/aggregate-to-edit: "true"
    rbac.authorization.k8s.io/aggregate-to-admin: "true"
rules:
  - apiGroups:
      - kvcluster.io
    resources:
      - kvclusters
      - kvrestores
      - kvusers
    verbs:
      - create
      - update
      - patch
      - delete
      - deletecollection
  - apiGroups:
      - kvcluster.io
    resources:
      - kvclusters/scale
    verbs:
      - get
      - update
      - patch
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: kvcluster-system-kvcluster-operator
  labels:
    app.kubernetes.io/name: kvcluster-operator
    app.kubernetes.io/instance: kvcluster-operator
    app.kubernetes.io/version: 0.1.0
    app.kubernetes.io/part-of: kvcluster
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: kvcluster-system-kvcluster-operator
subjects:
  - kind: ServiceAccount
    name: kvcluster-operator
    namespace: kvcluster-system
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: kvcluster-operator-leader-election
  namespace: kvcluster-system
  labels:
    app.kubernetes.io/name: kvcluster-operator
    app.kubernetes.io/instance: kvcluster-operator
    app.kubernetes.io/version: 0.1.0
    app.kubernetes.io/part-of: kvcluster
rules:
  - apiGroups:
      - coordination.k8s.io
    resources:
      - leases
    verbs:
      - create
  - apiGroups:
      - coordination.k8s.io
    resources:
      - leases
    resourceNames:
      - kvcluster-operator
    verbs:
      - get
      - update
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: kvcluster-operator-leader-election
  namespace: kvcluster-system
  labels:
    app.kubernetes.io/name: kvcluster-operator
    app.kubernetes.io/instance: kvcluster-operator
    app.kubernetes.io/version: 0.1.0
    app.kubernetes.io/part-of: kvcluster
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: kvcluster-operator-leader-election
subjects:
  - kind: ServiceAccount
    name: kvcluster-operator
    namespace: kvcluster-system
---
apiVersion: v1
kind: Service
metadata:
  name: kvcluster-operator
  namespace: kvcluster-system
  labels:
    app.kubernetes.io/name: kvcluster-operator
    app.kubernetes.io/instance: kvcluster-operator
    app.kubernetes.io/version: 0.1.0
    app.kubernetes.io/part-of: kvcluster
spec:
  selector:
    app.kubernetes.io/name: kvcluster-operator
    app.kubernetes.io/instance: kvcluster-operator
  ports:
    - name: http
      port: 8080
      targetPort: http
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: kvcluster-operator
  namespace: kvcluster-system
  labels:
    app.kubernetes.io/name: kvcluster-operator
    app.kubernetes.io/instance: kvcluster-operator
    app.kubernetes.io/version: 0.1.0
    app.kubernetes.io/part-of: kvcluster
spec:
  replicas: 2
  selector:
    matchLabels:
      app.kubernetes.io/name: kvcluster-operator
      app.kubernetes.io/instance: kvcluster-operator
  template:
    metadata:
      labels:
        app.kubernetes.io/instance: kvcluster-operator
        app.kubernetes.io/name: kvcluster-operator
        app.kubernetes.io/part-of: kvcluster
        app.kubernetes.io/version: 0.1.0
    spec:
      serviceAccountName: kvcluster-operator
      automountServiceAccountToken: true
      enableServiceLinks: false
      terminationGracePeriodSeconds: 30
      securityContext:
        runAsNonRoot: true
        seccompProfile:
          type: RuntimeDefault
      containers:
        - name: operator
          image: localhost/kvcluster/operator:0.1.0
          imagePullPolicy: IfNotPresent
          env:
            - name: POD_NAME
              valueFrom:
                fieldRef:
                  fieldPath: metadata.name
            - name: POD_NAMESPACE
              valueFrom:
                fieldRef:
                  fieldPath: metadata.namespace
            - name: LEASE_NAME
              value: kvcluster-operator
            - name: OPERATOR_LABELS
              value: app.kubernetes.io/name=kvcluster-operator,app.kubernetes.io/instance=kvcluster-operator
            - name: NODE_IMAGE
              value: localhost/kvcluster/node:0.1.0
            - name: OPERATOR_CLASS
              value: ""
            - name: WATCH_NAMESPACES
              value: ""
            - name: RUNBOOK_BASE_URL
              value: ""
            - name: LOG_LEVEL
              value: info
            - name: HTTP_PORT
              value: "8080"
          ports:
            - name: http
              containerPort: 8080
          startupProbe:
            httpGet:
              path: /livez
              port: http
            periodSeconds: 2
            timeoutSeconds: 5
            failureThreshold: 30
          livenessProbe:
            httpGet:
              path: /livez
              port: http
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet:
              path: /readyz
              port: http
            periodSeconds: 5
            timeoutSeconds: 5
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop:
                - ALL
          resources:
            limits:
              memory: 256Mi
            requests:
              cpu: 50m
              memory: 96Mi
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: kvcluster-operator
              app.kubernetes.io/instance: kvcluster-operator
        - maxSkew: 1
          topologyKey: topology.kubernetes.io/zone
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: kvcluster-operator
              app.kubernetes.io/instance: kvcluster-operator
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: kvcluster-system-kvcluster-operator-retention
  labels:
    app.kubernetes.io/name: kvcluster-operator
    app.kubernetes.io/instance: kvcluster-operator
    app.kubernetes.io/version: 0.1.0
    app.kubernetes.io/part-of: kvcluster
spec:
  failurePolicy: Ignore
  matchConstraints:
    resourceRules:
      - apiGroups:
          - kvcluster.io
        apiVersions:
          - "*"
        resources:
          - kvclusters
        operations:
          - DELETE
  matchConditions:
    - name: namespace-stays
      expression: request.userInfo.username != "system:serviceaccount:kube-system:namespace-controller"
    - name: not-a-shard
      expression: "!has(oldObject.spec.shardOf)"
  validations:
    - expression: oldObject.spec.storage.retention.whenDeleted != "Retain" || !has(oldObject.status) || !has(oldObject.status.whenDeleted) || oldObject.status.whenDeleted == "Retain"
      message: "spec.storage.retention.whenDeleted is Retain, but the operator hasn't applied it yet, and the data would be deleted: try again in a few seconds"
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: kvcluster-system-kvcluster-operator-retention
  labels:
    app.kubernetes.io/name: kvcluster-operator
    app.kubernetes.io/instance: kvcluster-operator
    app.kubernetes.io/version: 0.1.0
    app.kubernetes.io/part-of: kvcluster
spec:
  policyName: kvcluster-system-kvcluster-operator-retention
  validationActions:
    - Deny
