# Made by scripts/generators/openapi.ts from node/src/api/http. Do not edit.
openapi: 3.1.0
info:
  title: KVCluster
  version: 0.1.0
  description: A strongly consistent, encrypted, Raft-replicated key-value store.
  license:
    name: Apache-2.0
    identifier: Apache-2.0
components:
  securitySchemes:
    token:
      type: http
      scheme: bearer
      bearerFormat: JWT
  schemas:
    Problem:
      type: object
      required:
        - type
        - title
        - status
        - detail
        - code
        - retryable
        - requestId
      properties:
        type:
          type: string
          description: URI of the code's documentation
        title:
          type: string
          description: Summary of the code
        status:
          type: integer
          description: HTTP status
        detail:
          type: string
          description: What was attempted, with its values
        code:
          type: string
          description: Stable code of the error table
        retryable:
          type: boolean
          description: The identical request had no effect and may be sent again
        outcome:
          type: string
          const: unknown
          description: The write may or may not have taken effect
        reason:
          type: string
          description: "CHANGE_REJECTED: the leader's reason"
        revision:
          type: integer
          description: "CONDITION_FAILED: modRevision of the key, 0 when absent"
        requestId:
          type: string
          description: As in X-Request-Id and the node's log
      title: Problem
      description: "Codes: `BAD_REQUEST` 400, `INVALID_KEY` 400, `INVALID_PARAMETER` 400, `INVALID_HEADER`
        400, `UNSUPPORTED_HEADER` 400, `INVALID_JSON` 400, `INVALID_BODY` 400, `INVALID_CONTINUE`
        400, `NOT_FOUND` 404, `METHOD_NOT_ALLOWED` 405, `REQUEST_TIMEOUT` 408, `BODY_TOO_LARGE` 413,
        `KEY_TOO_LARGE` 413, `VALUE_TOO_LARGE` 413, `BATCH_TOO_LARGE` 413, `UNSUPPORTED_MEDIA_TYPE`
        415, `UNSUPPORTED_ENCODING` 415, `EXPECTATION_FAILED` 417, `HEADERS_TOO_LARGE` 431,
        `UNAUTHENTICATED` 401, `TOKEN_INVALID` 401, `TOKEN_EXPIRED` 401, `TOKEN_NOT_YET_VALID` 401,
        `LOGIN_FAILED` 401, `FORBIDDEN` 403, `LIMIT_REACHED` 429, `KEY_NOT_FOUND` 404,
        `CONDITION_FAILED` 412, `CROSS_PARTITION` 400, `DUPLICATE_KEY` 422, `IDEMPOTENCY_KEY_REUSED`
        422, `RANGE_TOO_LARGE` 422, `LEASE_EXISTS` 409, `LEASE_NOT_FOUND` 404, `LEASE_FULL` 422,
        `TOO_MANY_LEASES` 409, `QUOTA_EXCEEDED` 409, `REVISION_IN_FUTURE` 400, `REVISION_COMPACTED`
        410, `MEMBER_NOT_FOUND` 404, `ALREADY_BOOTSTRAPPED` 409, `STALE_ADMISSION` 409,
        `CHANGE_REJECTED` 409, `INTERNAL` 500, `VALUE_UNREADABLE` 500, `NO_LEADER` 503,
        `SHARD_UNAVAILABLE` 503, `OVERLOADED` 503, `SHUTTING_DOWN` 503, `NOT_BOOTSTRAPPED` 503,
        `STARTING` 503, `REMOVED` 503, `CORRUPT` 503, `NEWER_VERSION` 503, `IMPORT_IN_PROGRESS` 503,
        `DEMOTED` 409, `BACKUP_DISABLED` 409, `SHARDING_INVALID` 400, `SHARDING_CONFLICT` 409,
        `IMPORT_CONFLICT` 409, `IMPORT_INVALID` 422, `UPGRADE_PENDING` 503, `SEALING_KEY_MISSING`
        503, `STALENESS_EXCEEDED` 503, `DEADLINE_EXCEEDED` 504, `OUTCOME_UNKNOWN` 504, `NO_NODE`
        503, `NODE_LOST` 502"
    PutResponse:
      type: object
      required:
        - revision
        - created
      properties:
        revision:
          type: integer
          minimum: 0
          description: The store's revision
        created:
          type: boolean
          description: The key did not exist before
      title: PutResponse
    DeleteResponse:
      type: object
      required:
        - revision
        - deleted
      properties:
        revision:
          type: integer
          minimum: 0
          description: The store's revision
        deleted:
          type: integer
          minimum: 0
          description: Keys deleted
      title: DeleteResponse
    ListPage:
      type: object
      required:
        - revision
        - items
      properties:
        revision:
          type: integer
          minimum: 0
          description: The store's revision
        items:
          type: array
          items:
            type: object
            required:
              - modRevision
              - createRevision
              - version
            properties:
              key:
                type: string
                description: The key, when it is UTF-8
              keyBase64:
                type: string
                description: The key in base64, when it is not UTF-8
              value:
                type: string
                description: The value in base64
              modRevision:
                type: integer
                description: Revision of the last change
              createRevision:
                type: integer
                description: Revision at which it was created
              version:
                type: integer
                description: Number of writes since it was created, from 1
              lease:
                type: string
                description: ID of its lease, if it has one
            title: ListItem
        prefixes:
          type: array
          items:
            type: object
            properties:
              key:
                type: string
                description: The key, when it is UTF-8
              keyBase64:
                type: string
                description: The key in base64, when it is not UTF-8
          description: "With delimiter: what other keys begin with, up to the next delimiter"
        continue:
          type: string
          description: Opaque; send it back for the next page. Absent on the last
        count:
          type: integer
          description: "With count=true: keys from the start of this page on"
        countTruncated:
          type: boolean
          description: There are more keys than were counted
      title: ListPage
    BatchResponse:
      type: object
      required:
        - revision
        - puts
        - deletes
      properties:
        revision:
          type: integer
          minimum: 0
          description: The store's revision
        puts:
          type: integer
          minimum: 0
        deletes:
          type: integer
          minimum: 0
          description: Deletes that found their key
      title: BatchResponse
    BatchRequest:
      type: object
      required:
        - operations
      properties:
        operations:
          type: array
          items:
            anyOf:
              - type: object
                required:
                  - type
                  - value
                properties:
                  type:
                    type: string
                    const: put
                  key:
                    type: string
                    description: The key, when it is UTF-8
                  keyBase64:
                    type: string
                    description: The key in base64, when it is not UTF-8
                  value:
                    type: string
                    description: The value in base64
                  lease:
                    type: string
                    pattern: ^([0-9]{1,20}|kept)$
                    description: ID of the lease to attach the key to, or `kept` to keep its current lease
                additionalProperties: false
              - type: object
                required:
                  - type
                properties:
                  type:
                    type: string
                    const: delete
                  key:
                    type: string
                    description: The key, when it is UTF-8
                  keyBase64:
                    type: string
                    description: The key in base64, when it is not UTF-8
                additionalProperties: false
          minItems: 1
          description: Each key at most once
      title: BatchRequest
      additionalProperties: false
    TransactionStepResult:
      anyOf:
        - type: object
          required:
            - type
          properties:
            type:
              type: string
              const: put
            previous:
              type: object
              required:
                - modRevision
                - createRevision
                - version
              properties:
                key:
                  type: string
                  description: The key, when it is UTF-8
                keyBase64:
                  type: string
                  description: The key in base64, when it is not UTF-8
                value:
                  type: string
                  description: The value in base64
                modRevision:
                  type: integer
                  description: Revision of the last change
                createRevision:
                  type: integer
                  description: Revision at which it was created
                version:
                  type: integer
                  description: Number of writes since it was created, from 1
                lease:
                  type: string
                  description: ID of its lease, if it has one
              title: ListItem
        - type: object
          required:
            - type
            - deleted
          properties:
            type:
              type: string
              const: delete
            deleted:
              type: integer
              minimum: 0
            previous:
              type: array
              items:
                type: object
                required:
                  - modRevision
                  - createRevision
                  - version
                properties:
                  key:
                    type: string
                    description: The key, when it is UTF-8
                  keyBase64:
                    type: string
                    description: The key in base64, when it is not UTF-8
                  value:
                    type: string
                    description: The value in base64
                  modRevision:
                    type: integer
                    description: Revision of the last change
                  createRevision:
                    type: integer
                    description: Revision at which it was created
                  version:
                    type: integer
                    description: Number of writes since it was created, from 1
                  lease:
                    type: string
                    description: ID of its lease, if it has one
                title: ListItem
        - type: object
          required:
            - type
            - items
          properties:
            type:
              type: string
              const: get
            items:
              type: array
              items:
                type: object
                required:
                  - modRevision
                  - createRevision
                  - version
                properties:
                  key:
                    type: string
                    description: The key, when it is UTF-8
                  keyBase64:
                    type: string
                    description: The key in base64, when it is not UTF-8
                  value:
                    type: string
                    description: The value in base64
                  modRevision:
                    type: integer
                    description: Revision of the last change
                  createRevision:
                    type: integer
                    description: Revision at which it was created
                  version:
                    type: integer
                    description: Number of writes since it was created, from 1
                  lease:
                    type: string
                    description: ID of its lease, if it has one
                title: ListItem
            more:
              type: boolean
              const: true
              description: The limit cut the result short
        - type: object
          required:
            - type
            - succeeded
            - results
          properties:
            type:
              type: string
              const: txn
            succeeded:
              type: boolean
              description: All comparisons held
            results:
              type: array
              items:
                $ref: "#/components/schemas/TransactionStepResult"
              description: One for each operation of the branch that was executed
    TransactionResponse:
      type: object
      required:
        - revision
        - succeeded
        - results
      properties:
        revision:
          type: integer
          description: The revision of all changes and all results
        succeeded:
          type: boolean
          description: All comparisons held
        results:
          type: array
          items:
            $ref: "#/components/schemas/TransactionStepResult"
          description: One for each operation of the branch that was executed
    TransactionStep:
      anyOf:
        - type: object
          required:
            - type
            - value
          properties:
            type:
              type: string
              const: put
            key:
              type: string
              description: The key, when it is UTF-8
            keyBase64:
              type: string
              description: The key in base64, when it is not UTF-8
            value:
              type: string
            lease:
              type: string
              pattern: ^([0-9]{1,20}|kept)$
              description: ID of the lease to attach the key to, or `kept` to keep its current lease
            returnPrevious:
              type: boolean
              description: Returns the previous value. Requires `read`
          additionalProperties: false
        - type: object
          required:
            - type
          properties:
            type:
              type: string
              const: delete
            key:
              type: string
              description: The key, when it is UTF-8
            keyBase64:
              type: string
              description: The key in base64, when it is not UTF-8
            end:
              type: string
              description: "Makes it a range up to this key, exclusive. Empty: no bound"
            endBase64:
              type: string
            prefix:
              type: boolean
              description: All keys that start with the key
            returnPrevious:
              type: boolean
              description: Returns the previous value. Requires `read`
          additionalProperties: false
        - type: object
          required:
            - type
          properties:
            type:
              type: string
              const: get
            key:
              type: string
              description: The key, when it is UTF-8
            keyBase64:
              type: string
              description: The key in base64, when it is not UTF-8
            end:
              type: string
              description: "Makes it a range up to this key, exclusive. Empty: no bound"
            endBase64:
              type: string
            prefix:
              type: boolean
              description: All keys that start with the key
            limit:
              type: integer
              minimum: 1
              maximum: 9007199254740991
            keysOnly:
              type: boolean
          additionalProperties: false
        - type: object
          required:
            - type
          properties:
            type:
              type: string
              const: txn
            compare:
              type: array
              items:
                anyOf:
                  - type: object
                    required:
                      - target
                      - operator
                      - operand
                    properties:
                      key:
                        type: string
                        description: The key, when it is UTF-8
                      keyBase64:
                        type: string
                        description: The key in base64, when it is not UTF-8
                      end:
                        type: string
                        description: "Makes it a range up to this key, exclusive. Empty: no bound"
                      endBase64:
                        type: string
                      prefix:
                        type: boolean
                        description: All keys that start with the key
                      target:
                        type: string
                        const: exists
                      operator:
                        anyOf:
                          - type: string
                            const: =
                          - type: string
                            const: "!="
                      operand:
                        type: boolean
                    additionalProperties: false
                  - type: object
                    required:
                      - target
                      - operator
                      - operand
                    properties:
                      key:
                        type: string
                        description: The key, when it is UTF-8
                      keyBase64:
                        type: string
                        description: The key in base64, when it is not UTF-8
                      end:
                        type: string
                        description: "Makes it a range up to this key, exclusive. Empty: no bound"
                      endBase64:
                        type: string
                      prefix:
                        type: boolean
                        description: All keys that start with the key
                      target:
                        anyOf:
                          - type: string
                            const: version
                          - type: string
                            const: createRevision
                          - type: string
                            const: modRevision
                        description: Each is 0 for a key that doesn't exist
                      operator:
                        anyOf:
                          - type: string
                            const: =
                          - type: string
                            const: "!="
                          - type: string
                            const: <
                          - type: string
                            const: ">"
                        description: For a range, it must hold for every key
                      operand:
                        type: integer
                        minimum: 0
                        maximum: 9007199254740991
                    additionalProperties: false
                  - type: object
                    required:
                      - target
                      - operator
                      - operand
                    properties:
                      key:
                        type: string
                        description: The key, when it is UTF-8
                      keyBase64:
                        type: string
                        description: The key in base64, when it is not UTF-8
                      end:
                        type: string
                        description: "Makes it a range up to this key, exclusive. Empty: no bound"
                      endBase64:
                        type: string
                      prefix:
                        type: boolean
                        description: All keys that start with the key
                      target:
                        type: string
                        const: lease
                      operator:
                        anyOf:
                          - type: string
                            const: =
                          - type: string
                            const: "!="
                          - type: string
                            const: <
                          - type: string
                            const: ">"
                        description: For a range, it must hold for every key
                      operand:
                        anyOf:
                          - type: integer
                            minimum: 0
                            maximum: 9007199254740991
                          - type: string
                            pattern: ^[0-9]{1,20}$
                        description: ID of a lease, also as text. 0 for a key without a lease
                    additionalProperties: false
                  - type: object
                    required:
                      - target
                      - operator
                      - operand
                    properties:
                      key:
                        type: string
                        description: The key, when it is UTF-8
                      keyBase64:
                        type: string
                        description: The key in base64, when it is not UTF-8
                      end:
                        type: string
                        description: "Makes it a range up to this key, exclusive. Empty: no bound"
                      endBase64:
                        type: string
                      prefix:
                        type: boolean
                        description: All keys that start with the key
                      target:
                        type: string
                        const: value
                      operator:
                        anyOf:
                          - type: string
                            const: =
                          - type: string
                            const: "!="
                          - type: string
                            const: <
                          - type: string
                            const: ">"
                        description: For a range, it must hold for every key
                      operand:
                        type: string
                        description: Base64. False for a key that doesn't exist
                    additionalProperties: false
              description: Evaluated before anything changes
            success:
              type: array
              items:
                $ref: "#/components/schemas/TransactionStep"
              description: Executed when all comparisons hold. No key may be changed twice
            failure:
              type: array
              items:
                $ref: "#/components/schemas/TransactionStep"
          additionalProperties: false
    TransactionRequest:
      type: object
      properties:
        compare:
          type: array
          items:
            anyOf:
              - type: object
                required:
                  - target
                  - operator
                  - operand
                properties:
                  key:
                    type: string
                    description: The key, when it is UTF-8
                  keyBase64:
                    type: string
                    description: The key in base64, when it is not UTF-8
                  end:
                    type: string
                    description: "Makes it a range up to this key, exclusive. Empty: no bound"
                  endBase64:
                    type: string
                  prefix:
                    type: boolean
                    description: All keys that start with the key
                  target:
                    type: string
                    const: exists
                  operator:
                    anyOf:
                      - type: string
                        const: =
                      - type: string
                        const: "!="
                  operand:
                    type: boolean
                additionalProperties: false
              - type: object
                required:
                  - target
                  - operator
                  - operand
                properties:
                  key:
                    type: string
                    description: The key, when it is UTF-8
                  keyBase64:
                    type: string
                    description: The key in base64, when it is not UTF-8
                  end:
                    type: string
                    description: "Makes it a range up to this key, exclusive. Empty: no bound"
                  endBase64:
                    type: string
                  prefix:
                    type: boolean
                    description: All keys that start with the key
                  target:
                    anyOf:
                      - type: string
                        const: version
                      - type: string
                        const: createRevision
                      - type: string
                        const: modRevision
                    description: Each is 0 for a key that doesn't exist
                  operator:
                    anyOf:
                      - type: string
                        const: =
                      - type: string
                        const: "!="
                      - type: string
                        const: <
                      - type: string
                        const: ">"
                    description: For a range, it must hold for every key
                  operand:
                    type: integer
                    minimum: 0
                    maximum: 9007199254740991
                additionalProperties: false
              - type: object
                required:
                  - target
                  - operator
                  - operand
                properties:
                  key:
                    type: string
                    description: The key, when it is UTF-8
                  keyBase64:
                    type: string
                    description: The key in base64, when it is not UTF-8
                  end:
                    type: string
                    description: "Makes it a range up to this key, exclusive. Empty: no bound"
                  endBase64:
                    type: string
                  prefix:
                    type: boolean
                    description: All keys that start with the key
                  target:
                    type: string
                    const: lease
                  operator:
                    anyOf:
                      - type: string
                        const: =
                      - type: string
                        const: "!="
                      - type: string
                        const: <
                      - type: string
                        const: ">"
                    description: For a range, it must hold for every key
                  operand:
                    anyOf:
                      - type: integer
                        minimum: 0
                        maximum: 9007199254740991
                      - type: string
                        pattern: ^[0-9]{1,20}$
                    description: ID of a lease, also as text. 0 for a key without a lease
                additionalProperties: false
              - type: object
                required:
                  - target
                  - operator
                  - operand
                properties:
                  key:
                    type: string
                    description: The key, when it is UTF-8
                  keyBase64:
                    type: string
                    description: The key in base64, when it is not UTF-8
                  end:
                    type: string
                    description: "Makes it a range up to this key, exclusive. Empty: no bound"
                  endBase64:
                    type: string
                  prefix:
                    type: boolean
                    description: All keys that start with the key
                  target:
                    type: string
                    const: value
                  operator:
                    anyOf:
                      - type: string
                        const: =
                      - type: string
                        const: "!="
                      - type: string
                        const: <
                      - type: string
                        const: ">"
                    description: For a range, it must hold for every key
                  operand:
                    type: string
                    description: Base64. False for a key that doesn't exist
                additionalProperties: false
          description: Evaluated before anything changes
        success:
          type: array
          items:
            $ref: "#/components/schemas/TransactionStep"
          description: Executed when all comparisons hold. No key may be changed twice
        failure:
          type: array
          items:
            $ref: "#/components/schemas/TransactionStep"
      additionalProperties: false
    LeaseSummary:
      type: object
      required:
        - id
        - ttlMs
      properties:
        id:
          type: string
          pattern: ^[0-9]{1,20}$
          description: 1 to 2^64 - 1
        ttlMs:
          type: integer
          minimum: 1000
          maximum: 315360000000
          description: Milliseconds until the lease expires unless it's renewed
      title: LeaseSummary
    LeaseRequest:
      type: object
      required:
        - ttlMs
      properties:
        ttlMs:
          type: integer
          minimum: 1000
          maximum: 315360000000
          description: Milliseconds until the lease expires unless it's renewed
        id:
          type: string
          pattern: ^[0-9]{1,20}$
          description: 1 to 2^64 - 1
      title: LeaseRequest
      additionalProperties: false
    LeaseList:
      type: object
      required:
        - leases
      properties:
        leases:
          type: array
          items:
            type: object
            required:
              - id
              - ttlMs
            properties:
              id:
                type: string
                pattern: ^[0-9]{1,20}$
                description: 1 to 2^64 - 1
              ttlMs:
                type: integer
                minimum: 1000
                maximum: 315360000000
                description: Milliseconds until the lease expires unless it's renewed
            title: LeaseSummary
        next:
          type: string
          pattern: ^[0-9]{1,20}$
          description: 1 to 2^64 - 1
      title: LeaseList
    LeaseDetails:
      type: object
      required:
        - id
        - ttlMs
        - remainingMs
        - keys
      properties:
        id:
          type: string
          pattern: ^[0-9]{1,20}$
          description: 1 to 2^64 - 1
        ttlMs:
          type: integer
          minimum: 1000
          maximum: 315360000000
          description: Milliseconds until the lease expires unless it's renewed
        remainingMs:
          type: integer
          minimum: 0
          description: Minimum remaining milliseconds, counted from when the request was sent
        keys:
          type: array
          items:
            type: object
            properties:
              key:
                type: string
              keyBase64:
                type: string
        creator:
          type: string
          description: Subject and address; only for administrators
      title: LeaseDetails
    LeaseRenewal:
      type: object
      required:
        - remainingMs
      properties:
        remainingMs:
          type: integer
          minimum: 0
          description: Minimum remaining milliseconds, counted from when the request was sent
      title: LeaseRenewal
    ClusterStatus:
      type: object
      required:
        - clusterId
        - node
        - leader
        - members
      properties:
        clusterId:
          type: string
          pattern: ^[0-9a-f]{32}$
          description: 32 hexadecimal digits
        shard:
          type: integer
          description: Omitted unless the store has several
        node:
          type: object
          required:
            - id
            - name
            - role
            - term
            - appliedIndex
            - commitIndex
            - lastTerm
            - lastIndex
            - revision
          properties:
            id:
              type: integer
              minimum: 1
              maximum: 9007199254740991
              description: Unique for the life of the cluster
            name:
              type: string
              pattern: ^[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?$
              description: A DNS label
            role:
              anyOf:
                - type: string
                  const: leader
                - type: string
                  const: follower
                - type: string
                  const: candidate
                - type: string
                  const: learner
            term:
              type: integer
              minimum: 0
            appliedIndex:
              type: integer
              minimum: 0
              description: Log index
            commitIndex:
              type: integer
              minimum: 0
              description: Log index
            lastTerm:
              type: integer
              minimum: 0
              description: Term of the last log entry
            lastIndex:
              type: integer
              minimum: 0
              description: Index of the last log entry, which may be uncommitted
            revision:
              type: integer
              minimum: 0
              description: The store's revision
        leader:
          anyOf:
            - type: object
              required:
                - id
                - name
              properties:
                id:
                  type: integer
                  minimum: 1
                  maximum: 9007199254740991
                  description: Unique for the life of the cluster
                name:
                  type: string
                  pattern: ^[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?$
                  description: A DNS label
            - type: "null"
        members:
          type: array
          items:
            type: object
            required:
              - id
              - incarnation
              - name
              - role
              - peerAddress
              - clientAddress
            properties:
              id:
                type: integer
                minimum: 1
                maximum: 9007199254740991
                description: Unique for the life of the cluster
              incarnation:
                type: string
                pattern: ^[0-9a-f]{32}$
                description: Picked at random by the node while it is blank; GET /v1/status reports it
              name:
                type: string
                pattern: ^[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?$
                description: A DNS label
              role:
                anyOf:
                  - type: string
                    const: voter
                  - type: string
                    const: learner
              demoted:
                type: boolean
                const: true
                description: A learner that isn't promoted automatically
              peerAddress:
                type: string
                minLength: 1
                maxLength: 262
                description: host:port of the peer listener
              clientAddress:
                type: string
                minLength: 1
                maxLength: 270
                description: Base URL of the HTTP listener
              matchIndex:
                type: integer
                description: Highest durable log index; only in the leader's response
              healthy:
                type: boolean
                description: Responded recently; only in the leader's response
      title: ClusterStatus
    NodeIdentity:
      type: object
      required:
        - clusterId
        - nodeId
        - name
      properties:
        clusterId:
          type: string
          pattern: ^[0-9a-f]{32}$
          description: 32 hexadecimal digits
        nodeId:
          type: integer
          minimum: 1
          maximum: 9007199254740991
          description: Unique for the life of the cluster
        name:
          type: string
          pattern: ^[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?$
          description: A DNS label
      title: NodeIdentity
    JoinBody:
      type: object
      required:
        - clusterId
        - nodeId
        - members
      properties:
        clusterId:
          type: string
          pattern: ^[0-9a-f]{32}$
          description: 32 hexadecimal digits
        nodeId:
          type: integer
          minimum: 1
          maximum: 9007199254740991
          description: Unique for the life of the cluster
        members:
          type: array
          items:
            type: object
            required:
              - id
              - incarnation
              - name
              - role
              - peerAddress
              - clientAddress
            properties:
              id:
                type: integer
                minimum: 1
                maximum: 9007199254740991
                description: Unique for the life of the cluster
              incarnation:
                type: string
                pattern: ^[0-9a-f]{32}$
                description: Picked at random by the node while it is blank; GET /v1/status reports it
              name:
                type: string
                pattern: ^[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?$
                description: A DNS label
              role:
                anyOf:
                  - type: string
                    const: voter
                  - type: string
                    const: learner
              demoted:
                type: boolean
                const: true
                description: A learner that isn't promoted automatically
              peerAddress:
                type: string
                minLength: 1
                maxLength: 262
                description: host:port of the peer listener
              clientAddress:
                type: string
                minLength: 1
                maxLength: 270
                description: Base URL of the HTTP listener
            additionalProperties: false
          minItems: 1
          maxItems: 64
      title: JoinBody
      additionalProperties: false
    MemberList:
      type: object
      required:
        - members
      properties:
        members:
          type: array
          items:
            type: object
            required:
              - id
              - incarnation
              - name
              - role
              - peerAddress
              - clientAddress
            properties:
              id:
                type: integer
                minimum: 1
                maximum: 9007199254740991
                description: Unique for the life of the cluster
              incarnation:
                type: string
                pattern: ^[0-9a-f]{32}$
                description: Picked at random by the node while it is blank; GET /v1/status reports it
              name:
                type: string
                pattern: ^[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?$
                description: A DNS label
              role:
                anyOf:
                  - type: string
                    const: voter
                  - type: string
                    const: learner
              demoted:
                type: boolean
                const: true
                description: A learner that isn't promoted automatically
              peerAddress:
                type: string
                minLength: 1
                maxLength: 262
                description: host:port of the peer listener
              clientAddress:
                type: string
                minLength: 1
                maxLength: 270
                description: Base URL of the HTTP listener
              matchIndex:
                type: integer
                description: Highest durable log index; only in the leader's response
              healthy:
                type: boolean
                description: Responded recently; only in the leader's response
      title: MemberList
    AddMemberResponse:
      type: object
      required:
        - index
        - clusterId
        - nodeId
        - members
      properties:
        index:
          type: integer
          minimum: 0
          description: Log index
        clusterId:
          type: string
          pattern: ^[0-9a-f]{32}$
          description: 32 hexadecimal digits
        nodeId:
          type: integer
          minimum: 1
          maximum: 9007199254740991
          description: Unique for the life of the cluster
        members:
          type: array
          items:
            type: object
            required:
              - id
              - incarnation
              - name
              - role
              - peerAddress
              - clientAddress
            properties:
              id:
                type: integer
                minimum: 1
                maximum: 9007199254740991
                description: Unique for the life of the cluster
              incarnation:
                type: string
                pattern: ^[0-9a-f]{32}$
                description: Picked at random by the node while it is blank; GET /v1/status reports it
              name:
                type: string
                pattern: ^[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?$
                description: A DNS label
              role:
                anyOf:
                  - type: string
                    const: voter
                  - type: string
                    const: learner
              demoted:
                type: boolean
                const: true
                description: A learner that isn't promoted automatically
              peerAddress:
                type: string
                minLength: 1
                maxLength: 262
                description: host:port of the peer listener
              clientAddress:
                type: string
                minLength: 1
                maxLength: 270
                description: Base URL of the HTTP listener
      title: AddMemberResponse
    AddMemberBody:
      type: object
      required:
        - incarnation
        - featureVersionSupported
        - name
        - peerAddress
        - clientAddress
      properties:
        incarnation:
          type: string
          pattern: ^[0-9a-f]{32}$
          description: Picked at random by the node while it is blank; GET /v1/status reports it
        featureVersionSupported:
          type: integer
          minimum: 0
          description: As the blank node reports it in `GET /v1/status`
        name:
          type: string
          pattern: ^[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?$
          description: A DNS label
        peerAddress:
          type: string
          minLength: 1
          maxLength: 262
          description: host:port of the peer listener
        clientAddress:
          type: string
          minLength: 1
          maxLength: 270
          description: Base URL of the HTTP listener
      title: AddMemberBody
      additionalProperties: false
    ChangeResponse:
      type: object
      required:
        - index
      properties:
        index:
          type: integer
          minimum: 0
          description: Log index
      title: ChangeResponse
    MemberAddressesBody:
      type: object
      properties:
        peerAddress:
          type: string
          minLength: 1
          maxLength: 262
          description: host:port of the peer listener
        clientAddress:
          type: string
          minLength: 1
          maxLength: 270
          description: Base URL of the HTTP listener
      title: MemberAddressesBody
      additionalProperties: false
      minProperties: 1
    LeaderResponse:
      type: object
      required:
        - leader
      properties:
        leader:
          anyOf:
            - type: object
              required:
                - id
                - name
              properties:
                id:
                  type: integer
                  minimum: 1
                  maximum: 9007199254740991
                  description: Unique for the life of the cluster
                name:
                  type: string
                  pattern: ^[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?$
                  description: A DNS label
            - type: "null"
      title: LeaderResponse
    TransferBody:
      type: object
      properties:
        target:
          anyOf:
            - type: integer
              minimum: 1
              maximum: 9007199254740991
              description: Unique for the life of the cluster
            - type: string
              pattern: ^[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?$
              description: A DNS label
          description: ID or name of a voter
      title: TransferBody
      additionalProperties: false
    ClusterWatches:
      type: object
      required:
        - members
        - silent
      properties:
        members:
          type: array
          items:
            type: object
            required:
              - name
              - open
              - groups
            properties:
              name:
                type: string
              open:
                type: integer
                description: All watches, also those that aren't listed
              groups:
                type: array
                items:
                  type: object
                  required:
                    - subject
                    - issuer
                    - keys
                    - start
                    - watches
                    - behind
                  properties:
                    subject:
                      type: string
                    issuer:
                      type: string
                    keys:
                      anyOf:
                        - type: string
                          const: key
                        - type: string
                          const: prefix
                        - type: string
                          const: range
                      description: The key `start`, all that begin with it, or up to before `end`
                    start:
                      type: object
                      properties:
                        key:
                          type: string
                        keyBase64:
                          type: string
                    end:
                      type: object
                      properties:
                        key:
                          type: string
                        keyBase64:
                          type: string
                    watches:
                      type: integer
                    behind:
                      type: integer
                      description: Revisions not yet sent to the slowest watch
                description: By client and keys; the furthest behind come first
        silent:
          type: array
          items:
            type: object
            required:
              - name
              - why
            properties:
              name:
                type: string
              why:
                type: string
          description: Members that didn't respond
      title: ClusterWatches
    ClusterSecurity:
      type: object
      required:
        - members
        - silent
      properties:
        members:
          type: array
          items:
            type: object
            required:
              - name
              - time
              - certificates
              - audit
              - values
              - clients
            properties:
              name:
                type: string
              time:
                type: string
                format: date-time
                description: By the member's own clock
              certificates:
                type: array
                items:
                  type: object
                  required:
                    - port
                    - notBefore
                    - notAfter
                    - renewals
                    - isStale
                  properties:
                    port:
                      anyOf:
                        - type: string
                          const: client
                        - type: string
                          const: peer
                    notBefore:
                      type: string
                      format: date-time
                      description: Start of its validity
                    notAfter:
                      type: string
                      format: date-time
                      description: When it expires
                    renewals:
                      type: integer
                      description: How often it was replaced since the node started
                    isStale:
                      type: boolean
                      description: Its files have changed, but can't be used
                description: Empty without TLS
              audit:
                anyOf:
                  - type: object
                    required:
                      - entries
                      - lost
                      - isFailing
                      - sealed
                    properties:
                      entries:
                        type: integer
                        description: Since the node started
                      lost:
                        type: integer
                        description: Entries that were dropped
                      isFailing:
                        type: boolean
                        description: It can't be written now
                      sealed:
                        anyOf:
                          - type: object
                            required:
                              - at
                              - lines
                              - hash
                            properties:
                              at:
                                type: string
                                format: date-time
                                description: When it was written
                              lines:
                                type: integer
                              hash:
                                type: string
                          - type: "null"
                  - type: "null"
                description: null if disabled
              values:
                type: object
                required:
                  - keys
                  - sealingKey
                  - pendingChanges
                properties:
                  keys:
                    type: integer
                    description: Keys that exist
                  sealingKey:
                    anyOf:
                      - type: string
                      - type: "null"
                    description: ID of the key that new values are encrypted with
                  pendingChanges:
                    type: array
                    items:
                      type: object
                      required:
                        - change
                        - to
                        - awaited
                      properties:
                        change:
                          anyOf:
                            - type: string
                              const: featureVersion
                            - type: string
                              const: sealingKey
                        to:
                          type: string
                          description: Feature version or key id
                        awaited:
                          type: array
                          items:
                            type: string
                          description: Members that can't follow yet
                    description: Upgrades and key rotations that wait for members; only in the leader's response
                  encryption:
                    type: object
                    required:
                      - keys
                      - reencryptedKeys
                      - historyRevision
                    properties:
                      keys:
                        type: array
                        items:
                          type: object
                          required:
                            - id
                            - neededBy
                          properties:
                            id:
                              type: string
                            neededBy:
                              type: array
                              items:
                                type: string
                              description: Members that may need it or are unreachable; if empty, it can be deleted
                      reencryptedKeys:
                        anyOf:
                          - type: integer
                          - type: "null"
                        description: Keys whose values a rotation has encrypted again; null before it begins
                      historyRevision:
                        anyOf:
                          - type: integer
                          - type: "null"
                        description: The history before this revision needs older keys; null before the end
                      unreadable:
                        type: object
                        required:
                          - reason
                        properties:
                          key:
                            type: string
                          keyBase64:
                            type: string
                          reason:
                            type: string
                            description: Why it can't be decrypted
                        description: The value that blocks a key rotation
                    description: Encryption keys and the members that need them; only in the leader's response
              clients:
                type: array
                items:
                  type: object
                  required:
                    - subject
                    - issuer
                    - limits
                    - requests
                    - watches
                    - leases
                    - requestsServed
                    - bytesServed
                    - rejected
                  properties:
                    subject:
                      type: string
                    issuer:
                      type: string
                    limits:
                      type: object
                      properties:
                        requestsPerSecond:
                          type: integer
                          description: Requests per second. The burst size is the same
                          minimum: 1
                          maximum: 1000000000
                        bytesPerSecond:
                          type: integer
                          description: Bytes per second of requests, responses and watch events
                          minimum: 1
                          maximum: 1000000000
                        requestsInFlight:
                          type: integer
                          description: Concurrent requests
                          minimum: 1
                          maximum: 1000000000
                        watches:
                          type: integer
                          description: Open watches
                          minimum: 1
                          maximum: 1000000000
                        leases:
                          type: integer
                          description: Leases created through this node, including one for each write with `ttl`
                          minimum: 1
                          maximum: 1000000000
                      description: How much of each node one client may use
                    requests:
                      type: integer
                      description: In flight
                    watches:
                      type: integer
                    leases:
                      type: integer
                      description: Created through this node; some may have expired
                    requestsServed:
                      type: integer
                      description: Since the node first saw the client
                    bytesServed:
                      type: integer
                      description: Of request bodies and responses
                    rejected:
                      type: integer
                      description: Requests over a limit
                description: Clients with limits; those that were rejected most come first
        silent:
          type: array
          items:
            type: object
            required:
              - name
              - why
            properties:
              name:
                type: string
              why:
                type: string
          description: Members that didn't respond
      title: ClusterSecurity
    ClusterHistory:
      type: object
      required:
        - members
        - silent
      properties:
        members:
          type: array
          items:
            type: object
            required:
              - name
              - version
              - phase
              - keys
              - stateBytes
              - appliedIndex
              - volume
              - series
              - leaders
            properties:
              name:
                type: string
              version:
                type: string
                description: Version of KVCluster
              phase:
                type: string
              keys:
                type: integer
              stateBytes:
                type: integer
              appliedIndex:
                type: integer
              volume:
                anyOf:
                  - type: object
                    required:
                      - freeBytes
                      - sizeBytes
                    properties:
                      freeBytes:
                        type: number
                      sizeBytes:
                        type: number
                  - type: "null"
              series:
                type: object
                required:
                  - everyMs
                  - at
                  - stats
                properties:
                  everyMs:
                    type: integer
                    description: Length of each interval, in milliseconds
                  at:
                    type: array
                    items:
                      type: number
                    description: End of each interval, in Unix ms
                  stats:
                    type: object
                    required:
                      - reads
                      - writes
                      - transactions
                      - writeMedianMs
                      - writeP99Ms
                      - syncP99Ms
                      - memoryBytes
                      - diskBytes
                    properties:
                      reads:
                        type: array
                        items:
                          anyOf:
                            - type: number
                            - type: "null"
                      writes:
                        type: array
                        items:
                          anyOf:
                            - type: number
                            - type: "null"
                      transactions:
                        type: array
                        items:
                          anyOf:
                            - type: number
                            - type: "null"
                      writeMedianMs:
                        type: array
                        items:
                          anyOf:
                            - type: number
                            - type: "null"
                      writeP99Ms:
                        type: array
                        items:
                          anyOf:
                            - type: number
                            - type: "null"
                      syncP99Ms:
                        type: array
                        items:
                          anyOf:
                            - type: number
                            - type: "null"
                      memoryBytes:
                        type: array
                        items:
                          anyOf:
                            - type: number
                            - type: "null"
                      diskBytes:
                        type: array
                        items:
                          anyOf:
                            - type: number
                            - type: "null"
              leaders:
                type: array
                items:
                  type: object
                  required:
                    - at
                    - term
                    - leader
                  properties:
                    at:
                      type: number
                      description: Unix time in milliseconds
                    term:
                      type: integer
                    leader:
                      anyOf:
                        - type: string
                        - type: "null"
        silent:
          type: array
          items:
            type: object
            required:
              - name
              - why
            properties:
              name:
                type: string
              why:
                type: string
          description: Members that didn't respond
      title: ClusterHistory
    LoginResponse:
      type: object
      required:
        - token
        - ttlMs
      properties:
        token:
          type: string
          description: A JWT that every node accepts
        ttlMs:
          type: integer
          description: Time until the token expires, unless it's used
      title: LoginResponse
    LoginRequest:
      type: object
      required:
        - name
        - password
      properties:
        name:
          type: string
        password:
          type: string
      title: LoginRequest
      additionalProperties: false
    AccessResponse:
      type: object
      required:
        - subject
        - issuer
        - expiresAt
        - grants
      properties:
        subject:
          type: string
          description: "`sub` of the token; empty when it has none"
        issuer:
          type: string
        expiresAt:
          type: string
          format: date-time
          description: When the token expires
        grants:
          type: array
          items:
            type: object
            required:
              - prefix
              - verbs
            properties:
              prefix:
                type: string
                description: "UTF-8; empty: every key"
              verbs:
                type: array
                items:
                  anyOf:
                    - type: string
                      const: read
                    - type: string
                      const: write
                    - type: string
                      const: admin
                minItems: 1
                maxItems: 16
            additionalProperties: false
          description: The token's own grants and those of matching policies
        limits:
          type: object
          properties:
            requestsPerSecond:
              type: integer
              description: Requests per second. The burst size is the same
              minimum: 1
              maximum: 1000000000
            bytesPerSecond:
              type: integer
              description: Bytes per second of requests, responses and watch events
              minimum: 1
              maximum: 1000000000
            requestsInFlight:
              type: integer
              description: Concurrent requests
              minimum: 1
              maximum: 1000000000
            watches:
              type: integer
              description: Open watches
              minimum: 1
              maximum: 1000000000
            leases:
              type: integer
              description: Leases created through this node, including one for each write with `ttl`
              minimum: 1
              maximum: 1000000000
          description: How much of each node one client may use
      title: AccessResponse
    AccessRules:
      type: object
      required:
        - policies
        - keys
        - quotas
      properties:
        policies:
          type: array
          items:
            type: object
            required:
              - name
              - match
              - grants
            properties:
              name:
                type: string
              match:
                type: object
                minProperties: 1
                additionalProperties:
                  anyOf:
                    - type: string
                    - type: array
                      items:
                        type: string
                      minItems: 1
              grants:
                type: array
                items:
                  type: object
                  required:
                    - prefix
                    - verbs
                  properties:
                    prefix:
                      type: string
                      description: "UTF-8; empty: every key"
                    verbs:
                      type: array
                      items:
                        anyOf:
                          - type: string
                            const: read
                          - type: string
                            const: write
                          - type: string
                            const: admin
                      minItems: 1
                      maxItems: 16
                  additionalProperties: false
              limits:
                type: object
                properties:
                  requestsPerSecond:
                    type: integer
                    description: Requests per second. The burst size is the same
                    minimum: 1
                    maximum: 1000000000
                  bytesPerSecond:
                    type: integer
                    description: Bytes per second of requests, responses and watch events
                    minimum: 1
                    maximum: 1000000000
                  requestsInFlight:
                    type: integer
                    description: Concurrent requests
                    minimum: 1
                    maximum: 1000000000
                  watches:
                    type: integer
                    description: Open watches
                    minimum: 1
                    maximum: 1000000000
                  leases:
                    type: integer
                    description: Leases created through this node, including one for each write with `ttl`
                    minimum: 1
                    maximum: 1000000000
                description: How much of each node one client may use
              warning:
                type: string
                description: Why the policy can't match
        keys:
          type: array
          items:
            type: object
            required:
              - name
              - algorithm
              - issuer
              - audiences
              - grants
              - fingerprint
            properties:
              name:
                type: string
              algorithm:
                type: string
              issuer:
                type: string
              audiences:
                type: array
                items:
                  type: string
              grants:
                anyOf:
                  - type: string
                    const: trusted
                  - type: string
                    const: policies
                description: "`trusted`: its tokens may grant themselves anything"
              fingerprint:
                type: string
                description: Equal on nodes that hold the same key
        quotas:
          type: array
          items:
            type: object
            required:
              - prefix
              - used
            properties:
              prefix:
                type: string
                description: "UTF-8; empty: every key"
              keys:
                type: integer
                description: Maximum number of keys
                minimum: 0
              bytes:
                type: integer
                description: Bytes of keys and their encrypted values
                minimum: 0
              used:
                type: object
                required:
                  - keys
                  - bytes
                properties:
                  keys:
                    type: integer
                  bytes:
                    type: integer
          description: How much may be stored under each prefix
      title: AccessRules
    CompactResponse:
      type: object
      required:
        - revision
        - compactRevision
      properties:
        revision:
          type: integer
          minimum: 0
          description: The store's revision
        compactRevision:
          type: integer
          description: The oldest revision that can be read
      title: CompactResponse
    CompactRequest:
      type: object
      required:
        - revision
      properties:
        revision:
          type: integer
          minimum: 1
          maximum: 9007199254740991
          description: Afterwards, reads of earlier revisions fail with 410
      title: CompactRequest
      additionalProperties: false
    NodeStatus:
      type: object
      required:
        - name
        - version
        - phase
        - uptimeSeconds
        - clusterId
        - incarnation
        - logBytes
        - stateBytes
        - keys
        - revision
        - compactRevision
        - featureVersion
        - featureVersionSupported
        - sealingKey
        - pendingChanges
        - config
      properties:
        name:
          type: string
        version:
          type: string
          description: Version of KVCluster
        phase:
          anyOf:
            - type: string
              const: blank
            - type: string
              const: starting
            - type: string
              const: serving
            - type: string
              const: draining
            - type: string
              const: removed
            - type: string
              const: corrupt
            - type: string
              const: incompatible
        uptimeSeconds:
          type: number
        clusterId:
          anyOf:
            - type: string
            - type: "null"
        shard:
          type: integer
          description: The setting sharding.shard, if any
        incarnation:
          type: string
          description: Identifies this node when it is added
        logBytes:
          type: integer
        stateBytes:
          type: integer
        native:
          type: array
          items:
            type: string
          description: "The parts that the native add-on runs: cipher, storage"
        keys:
          type: integer
          description: Keys that exist
        revision:
          type: integer
        compactRevision:
          type: integer
        featureVersion:
          type: integer
          description: Feature version that the cluster uses
        featureVersionSupported:
          type: integer
          description: Highest feature version that this node supports
        sealingKey:
          anyOf:
            - type: string
            - type: "null"
          description: ID of the key that new values are encrypted with
        pendingChanges:
          type: array
          items:
            type: object
            required:
              - change
              - to
              - awaited
            properties:
              change:
                anyOf:
                  - type: string
                    const: featureVersion
                  - type: string
                    const: sealingKey
              to:
                type: string
                description: Feature version or key id
              awaited:
                type: array
                items:
                  type: string
                description: Members that can't follow yet
          description: Upgrades and key rotations that wait for members; only in the leader's response
        encryption:
          type: object
          required:
            - keys
            - reencryptedKeys
            - historyRevision
          properties:
            keys:
              type: array
              items:
                type: object
                required:
                  - id
                  - neededBy
                properties:
                  id:
                    type: string
                  neededBy:
                    type: array
                    items:
                      type: string
                    description: Members that may need it or are unreachable; if empty, it can be deleted
            reencryptedKeys:
              anyOf:
                - type: integer
                - type: "null"
              description: Keys whose values a rotation has encrypted again; null before it begins
            historyRevision:
              anyOf:
                - type: integer
                - type: "null"
              description: The history before this revision needs older keys; null before the end
            unreadable:
              type: object
              required:
                - reason
              properties:
                key:
                  type: string
                keyBase64:
                  type: string
                reason:
                  type: string
                  description: Why it can't be decrypted
              description: The value that blocks a key rotation
          description: Encryption keys and the members that need them; only in the leader's response
        certificateNotAfter:
          type: string
          description: When the first of the node's certificates expires; omitted without TLS
        alarms:
          type: array
          items:
            type: object
            required:
              - code
              - message
            properties:
              code:
                anyOf:
                  - type: string
                    const: DISK_FULL
                  - type: string
                    const: DISK_LOW
                  - type: string
                    const: AUDIT_LOG_BLOCKED
                  - type: string
                    const: IMPORT_IN_PROGRESS
                  - type: string
                    const: DEMOTED
                  - type: string
                    const: WRITES_FAILING
              message:
                type: string
          description: Why writes fail on this node; omitted if there is no alarm
        config:
          type: object
          description: Effective configuration, secrets masked
          additionalProperties: {}
      title: NodeStatus
    StateHash:
      type: object
      required:
        - appliedIndex
        - appliedTerm
        - revision
        - compactRevision
        - keys
        - hash
      properties:
        appliedIndex:
          type: integer
        appliedTerm:
          type: integer
        revision:
          type: integer
        compactRevision:
          type: integer
        keys:
          type: integer
        hash:
          type: string
          pattern: ^[0-9a-f]{8}$
          description: Rolling CRC-32 of all effects
      title: StateHash
    Health:
      type: object
      required:
        - ok
        - node
      properties:
        ok:
          type: boolean
        node:
          type: string
        checks:
          type: array
          items:
            type: object
            required:
              - name
              - ok
              - detail
            properties:
              name:
                type: string
              ok:
                type: boolean
              detail:
                type: string
      title: Health
    Readiness:
      type: object
      required:
        - ready
        - node
        - role
        - phase
        - leader
        - reasons
      properties:
        ready:
          type: boolean
        node:
          type: string
          description: Name of the node that responds
        role:
          anyOf:
            - type: string
              const: leader
            - type: string
              const: follower
            - type: string
              const: candidate
            - type: string
              const: learner
            - type: "null"
        phase:
          anyOf:
            - type: string
              const: blank
            - type: string
              const: starting
            - type: string
              const: serving
            - type: string
              const: draining
            - type: string
              const: removed
            - type: string
              const: corrupt
            - type: string
              const: incompatible
        leader:
          anyOf:
            - type: object
              required:
                - name
                - clientAddress
              properties:
                name:
                  type: string
                clientAddress:
                  type: string
            - type: "null"
        detached:
          type: boolean
          description: The node works, but its shard isn't part of a store
        reasons:
          type: array
          items:
            type: string
          description: Why it is not ready
        checks:
          type: array
          items:
            type: object
            required:
              - name
              - ok
              - detail
            properties:
              name:
                type: string
              ok:
                type: boolean
              detail:
                type: string
      title: Readiness
paths:
  /v1/kv/{key}:
    get:
      operationId: getV1KvKey
      summary: Read a key
      description: Requires the verb `read`.
      parameters:
        - schema:
            type: string
            enum:
              - linearizable
              - stale
          in: query
          name: consistency
          required: false
          description: linearizable (the default), or stale to read this node's own state
        - schema:
            type: integer
            minimum: 0
            maximum: 86400000
          in: query
          name: maxStaleness
          required: false
          description: "With consistency=stale: maximum age of the data, in milliseconds"
        - schema:
            type: integer
            minimum: 1
          in: query
          name: revision
          required: false
          description: Revision to read at. Defaults to the current one
        - schema:
            type: integer
            minimum: 1
          in: query
          name: timeout
          required: false
          description: Request deadline in milliseconds
        - schema:
            type: string
          in: path
          name: key
          required: true
          description: The key's bytes, percent-encoded. A / may be literal or %2F
        - schema:
            type: string
          in: header
          name: If-Match
          required: false
          description: Only if the key exists (*) or has this ETag ("1a2b3c4d-42") or revision ("42")
        - schema:
            type: string
          in: header
          name: If-None-Match
          required: false
          description: Only if the key does not exist (*); for a read, unless it has this ETag ("1a2b3c4d-42")
        - schema:
            type: integer
            minimum: 1
          in: header
          name: X-KV-Timeout-Ms
          required: false
          description: Request deadline in milliseconds
      responses:
        "200":
          description: OK
          content:
            application/octet-stream:
              schema:
                type: string
                format: binary
                description: The value
        "304":
          description: The key has an ETag that If-None-Match lists
        default:
          description: A problem document (RFC 9457)
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/Problem"
    head:
      operationId: headV1KvKey-head
      summary: Read a key's metadata
      description: Requires the verb `read`.
      parameters:
        - schema:
            type: string
            enum:
              - linearizable
              - stale
          in: query
          name: consistency
          required: false
          description: linearizable (the default), or stale to read this node's own state
        - schema:
            type: integer
            minimum: 0
            maximum: 86400000
          in: query
          name: maxStaleness
          required: false
          description: "With consistency=stale: maximum age of the data, in milliseconds"
        - schema:
            type: integer
            minimum: 1
          in: query
          name: revision
          required: false
          description: Revision to read at. Defaults to the current one
        - schema:
            type: integer
            minimum: 1
          in: query
          name: timeout
          required: false
          description: Request deadline in milliseconds
        - schema:
            type: string
          in: path
          name: key
          required: true
          description: The key's bytes, percent-encoded. A / may be literal or %2F
        - schema:
            type: string
          in: header
          name: If-Match
          required: false
          description: Only if the key exists (*) or has this ETag ("1a2b3c4d-42") or revision ("42")
        - schema:
            type: string
          in: header
          name: If-None-Match
          required: false
          description: Only if the key does not exist (*); for a read, unless it has this ETag ("1a2b3c4d-42")
        - schema:
            type: integer
            minimum: 1
          in: header
          name: X-KV-Timeout-Ms
          required: false
          description: Request deadline in milliseconds
      responses:
        "200":
          description: The key exists
        "304":
          description: The key has an ETag that If-None-Match lists
        default:
          description: A problem document (RFC 9457)
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/Problem"
    put:
      operationId: putV1KvKey
      summary: Write a key. With If-Match or If-None-Match, this is a compare-and-set
      description: Requires the verb `write`.
      requestBody:
        required: true
        content:
          application/octet-stream:
            schema:
              type: string
              format: binary
              description: The value
        description: The value
      parameters:
        - schema:
            type: string
          in: query
          name: lease
          required: false
          description: ID of the lease to attach the key to, or `kept` to keep its current lease
        - schema:
            type: integer
            minimum: 1000
            maximum: 315360000000
          in: query
          name: ttl
          required: false
          description: Time to live in milliseconds. The key gets a lease of its own
        - schema:
            type: integer
            minimum: 1
          in: query
          name: timeout
          required: false
          description: Request deadline in milliseconds
        - schema:
            type: string
          in: path
          name: key
          required: true
          description: The key's bytes, percent-encoded. A / may be literal or %2F
        - schema:
            type: string
          in: header
          name: If-Match
          required: false
          description: Only if the key exists (*) or has this ETag ("1a2b3c4d-42") or revision ("42")
        - schema:
            type: string
          in: header
          name: If-None-Match
          required: false
          description: Only if the key does not exist (*); for a read, unless it has this ETag ("1a2b3c4d-42")
        - schema:
            type: string
            pattern: ^(?:"[\x20\x21\x23-\x5b\x5d-\x7e]{1,128}"|[\w.:~+/=-]{1,128})$
            patternErrorMessage: "1 to 128 characters in quotes, or letters, digits and any of . _ : ~ + / = -"
          in: header
          name: Idempotency-Key
          required: false
          description: Identifies the request. A retry has no effect and gets the same response
        - schema:
            type: integer
            minimum: 1
          in: header
          name: X-KV-Timeout-Ms
          required: false
          description: Request deadline in milliseconds
        - schema:
            type: integer
            minimum: 0
            maximum: 999999999
          in: header
          name: X-KV-Elapsed-Ms
          required: false
          description: "Set by proxies: milliseconds already spent, which reduce the deadline"
      responses:
        "200":
          description: OK
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/PutResponse"
        "201":
          description: Created
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/PutResponse"
        default:
          description: A problem document (RFC 9457)
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/Problem"
    delete:
      operationId: deleteV1KvKey
      summary: Delete a key. Responds with 404 if it doesn't exist
      description: Requires the verb `write`.
      parameters:
        - schema:
            type: integer
            minimum: 1
          in: query
          name: timeout
          required: false
          description: Request deadline in milliseconds
        - schema:
            type: string
          in: path
          name: key
          required: true
          description: The key's bytes, percent-encoded. A / may be literal or %2F
        - schema:
            type: string
          in: header
          name: If-Match
          required: false
          description: Only if the key exists (*) or has this ETag ("1a2b3c4d-42") or revision ("42")
        - schema:
            type: string
            pattern: ^(?:"[\x20\x21\x23-\x5b\x5d-\x7e]{1,128}"|[\w.:~+/=-]{1,128})$
            patternErrorMessage: "1 to 128 characters in quotes, or letters, digits and any of . _ : ~ + / = -"
          in: header
          name: Idempotency-Key
          required: false
          description: Identifies the request. A retry has no effect and gets the same response
        - schema:
            type: integer
            minimum: 1
          in: header
          name: X-KV-Timeout-Ms
          required: false
          description: Request deadline in milliseconds
        - schema:
            type: integer
            minimum: 0
            maximum: 999999999
          in: header
          name: X-KV-Elapsed-Ms
          required: false
          description: "Set by proxies: milliseconds already spent, which reduce the deadline"
      responses:
        "200":
          description: OK
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/DeleteResponse"
        default:
          description: A problem document (RFC 9457)
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/Problem"
  /v1/kv:
    get:
      operationId: getV1Kv
      summary: List the keys of a range. All pages are read at one revision
      description: Requires the verb `read`.
      parameters:
        - schema:
            type: string
            format: binary
          in: query
          name: prefix
          required: false
          description: Keys with this prefix. Empty means all keys
        - schema:
            type: string
            format: binary
          in: query
          name: start
          required: false
          description: First key, inclusive
        - schema:
            type: string
            format: binary
          in: query
          name: end
          required: false
          description: Last key, exclusive. Empty means no upper bound
        - schema:
            type: string
            format: binary
          in: query
          name: delimiter
          required: false
          description: "With prefix: groups keys that contain the delimiter after it into `prefixes`"
        - schema:
            type: integer
            minimum: 1
          in: query
          name: limit
          required: false
          description: Maximum number of items in the page
        - schema:
            type: string
          in: query
          name: continue
          required: false
          description: The `continue` token of the previous page
        - schema:
            type: boolean
          in: query
          name: keysOnly
          required: false
          description: Omits the values
        - schema:
            type: boolean
          in: query
          name: count
          required: false
          description: Counts the keys in the range
        - schema:
            type: integer
            minimum: 1
          in: query
          name: revision
          required: false
          description: Revision to read at. Defaults to the current one
        - schema:
            type: string
            enum:
              - linearizable
              - stale
          in: query
          name: consistency
          required: false
          description: linearizable (the default), or stale to read this node's own state
        - schema:
            type: integer
            minimum: 0
            maximum: 86400000
          in: query
          name: maxStaleness
          required: false
          description: "With consistency=stale: maximum age of the data, in milliseconds"
        - schema:
            type: integer
            minimum: 1
          in: query
          name: timeout
          required: false
          description: Request deadline in milliseconds
        - schema:
            type: integer
            minimum: 1
          in: header
          name: X-KV-Timeout-Ms
          required: false
          description: Request deadline in milliseconds
      responses:
        "200":
          description: OK
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/ListPage"
        default:
          description: A problem document (RFC 9457)
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/Problem"
    delete:
      operationId: deleteV1Kv
      summary: Delete all keys of a range, in one revision
      description: Requires the verb `write`.
      parameters:
        - schema:
            type: string
            format: binary
          in: query
          name: prefix
          required: false
          description: Keys with this prefix. Must not be empty
        - schema:
            type: string
            format: binary
          in: query
          name: start
          required: false
          description: First key, inclusive
        - schema:
            type: string
            format: binary
          in: query
          name: end
          required: false
          description: Last key, exclusive
        - schema:
            type: boolean
          in: query
          name: all
          required: false
          description: Deletes every key in the store
        - schema:
            type: boolean
          in: query
          name: atomic
          required: false
          description: "false: may span the partitions of a sharded store, each of which is all or nothing"
        - schema:
            type: integer
            minimum: 1
          in: query
          name: timeout
          required: false
          description: Request deadline in milliseconds
        - schema:
            type: string
            pattern: ^(?:"[\x20\x21\x23-\x5b\x5d-\x7e]{1,128}"|[\w.:~+/=-]{1,128})$
            patternErrorMessage: "1 to 128 characters in quotes, or letters, digits and any of . _ : ~ + / = -"
          in: header
          name: Idempotency-Key
          required: false
          description: Identifies the request. A retry has no effect and gets the same response
        - schema:
            type: integer
            minimum: 1
          in: header
          name: X-KV-Timeout-Ms
          required: false
          description: Request deadline in milliseconds
        - schema:
            type: integer
            minimum: 0
            maximum: 999999999
          in: header
          name: X-KV-Elapsed-Ms
          required: false
          description: "Set by proxies: milliseconds already spent, which reduce the deadline"
      responses:
        "200":
          description: OK
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/DeleteResponse"
        default:
          description: A problem document (RFC 9457)
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/Problem"
  /v1/batch:
    post:
      operationId: postV1Batch
      summary: Apply many puts and deletes atomically, in one revision
      description: Requires the verb `write`.
      requestBody:
        required: true
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/BatchRequest"
      parameters:
        - schema:
            type: boolean
          in: query
          name: atomic
          required: false
          description: "false: may span the partitions of a sharded store, each of which is all or nothing"
        - schema:
            type: integer
            minimum: 1
          in: query
          name: timeout
          required: false
          description: Request deadline in milliseconds
        - schema:
            type: string
            pattern: ^(?:"[\x20\x21\x23-\x5b\x5d-\x7e]{1,128}"|[\w.:~+/=-]{1,128})$
            patternErrorMessage: "1 to 128 characters in quotes, or letters, digits and any of . _ : ~ + / = -"
          in: header
          name: Idempotency-Key
          required: false
          description: Identifies the request. A retry has no effect and gets the same response
        - schema:
            type: integer
            minimum: 1
          in: header
          name: X-KV-Timeout-Ms
          required: false
          description: Request deadline in milliseconds
        - schema:
            type: integer
            minimum: 0
            maximum: 999999999
          in: header
          name: X-KV-Elapsed-Ms
          required: false
          description: "Set by proxies: milliseconds already spent, which reduce the deadline"
      responses:
        "200":
          description: OK
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/BatchResponse"
        default:
          description: A problem document (RFC 9457)
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/Problem"
  /v1/txn:
    post:
      operationId: postV1Txn
      summary: Compare, then execute one of two lists of operations, in one revision
      description: Requires `read` on the keys it reads and `write` on those it changes, in both branches.
      requestBody:
        required: true
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/TransactionRequest"
      parameters:
        - schema:
            type: integer
            minimum: 1
          in: query
          name: timeout
          required: false
          description: Request deadline in milliseconds
        - schema:
            type: string
            pattern: ^(?:"[\x20\x21\x23-\x5b\x5d-\x7e]{1,128}"|[\w.:~+/=-]{1,128})$
            patternErrorMessage: "1 to 128 characters in quotes, or letters, digits and any of . _ : ~ + / = -"
          in: header
          name: Idempotency-Key
          required: false
          description: Identifies the request. A retry has no effect and gets the same response
        - schema:
            type: integer
            minimum: 1
          in: header
          name: X-KV-Timeout-Ms
          required: false
          description: Request deadline in milliseconds
        - schema:
            type: integer
            minimum: 0
            maximum: 999999999
          in: header
          name: X-KV-Elapsed-Ms
          required: false
          description: "Set by proxies: milliseconds already spent, which reduce the deadline"
      responses:
        "200":
          description: OK
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/TransactionResponse"
        default:
          description: A problem document (RFC 9457)
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/Problem"
  /v1/leases:
    post:
      operationId: postV1Leases
      summary: Grant a lease
      description: Requires the verb `write`.
      requestBody:
        required: true
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/LeaseRequest"
      parameters:
        - schema:
            type: integer
            minimum: 1
          in: query
          name: timeout
          required: false
          description: Request deadline in milliseconds
        - schema:
            type: string
            pattern: ^(?:"[\x20\x21\x23-\x5b\x5d-\x7e]{1,128}"|[\w.:~+/=-]{1,128})$
            patternErrorMessage: "1 to 128 characters in quotes, or letters, digits and any of . _ : ~ + / = -"
          in: header
          name: Idempotency-Key
          required: false
          description: Identifies the request. A retry has no effect and gets the same response
        - schema:
            type: integer
            minimum: 1
          in: header
          name: X-KV-Timeout-Ms
          required: false
          description: Request deadline in milliseconds
        - schema:
            type: integer
            minimum: 0
            maximum: 999999999
          in: header
          name: X-KV-Elapsed-Ms
          required: false
          description: "Set by proxies: milliseconds already spent, which reduce the deadline"
      responses:
        "201":
          description: Created
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/LeaseSummary"
        default:
          description: A problem document (RFC 9457)
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/Problem"
    get:
      operationId: getV1Leases
      summary: List the leases whose keys the caller may read
      description: Requires a token with any grant.
      parameters:
        - schema:
            type: string
          in: query
          name: from
          required: false
          description: First ID of the page
        - schema:
            type: integer
            minimum: 1
          in: query
          name: timeout
          required: false
          description: Request deadline in milliseconds
        - schema:
            type: integer
            minimum: 1
          in: header
          name: X-KV-Timeout-Ms
          required: false
          description: Request deadline in milliseconds
      responses:
        "200":
          description: OK
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/LeaseList"
        default:
          description: A problem document (RFC 9457)
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/Problem"
  /v1/leases/{id}:
    get:
      operationId: getV1LeasesId
      summary: Get a lease's remaining time, and those of its keys that the caller may read
      description: Requires a token with any grant.
      parameters:
        - schema:
            type: integer
            minimum: 1
          in: query
          name: timeout
          required: false
          description: Request deadline in milliseconds
        - schema:
            type: string
          in: path
          name: id
          required: true
          description: ID of the lease
        - schema:
            type: integer
            minimum: 1
          in: header
          name: X-KV-Timeout-Ms
          required: false
          description: Request deadline in milliseconds
      responses:
        "200":
          description: OK
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/LeaseDetails"
        default:
          description: A problem document (RFC 9457)
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/Problem"
    delete:
      operationId: deleteV1LeasesId
      summary: Revoke a lease and delete its keys, in one revision
      description: Requires the verb `write`.
      parameters:
        - schema:
            type: integer
            minimum: 1
          in: query
          name: timeout
          required: false
          description: Request deadline in milliseconds
        - schema:
            type: string
          in: path
          name: id
          required: true
          description: ID of the lease
        - schema:
            type: integer
            minimum: 1
          in: header
          name: X-KV-Timeout-Ms
          required: false
          description: Request deadline in milliseconds
        - schema:
            type: integer
            minimum: 0
            maximum: 999999999
          in: header
          name: X-KV-Elapsed-Ms
          required: false
          description: "Set by proxies: milliseconds already spent, which reduce the deadline"
      responses:
        "200":
          description: OK
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/DeleteResponse"
        default:
          description: A problem document (RFC 9457)
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/Problem"
  /v1/leases/{id}/renew:
    post:
      operationId: postV1LeasesIdRenew
      summary: Renew a lease for its full time to live
      description: Requires the verb `write`.
      parameters:
        - schema:
            type: integer
            minimum: 1
          in: query
          name: timeout
          required: false
          description: Request deadline in milliseconds
        - schema:
            type: string
          in: path
          name: id
          required: true
          description: ID of the lease
        - schema:
            type: integer
            minimum: 1
          in: header
          name: X-KV-Timeout-Ms
          required: false
          description: Request deadline in milliseconds
      responses:
        "200":
          description: OK
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/LeaseRenewal"
        default:
          description: A problem document (RFC 9457)
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/Problem"
  /v1/watch:
    get:
      operationId: getV1Watch
      summary: Watch for changes, as Server-Sent Events
      description: Requires the verb `read`.
      parameters:
        - schema:
            type: string
            format: binary
          in: query
          name: key
          required: false
          description: A single key
        - schema:
            type: string
            format: binary
          in: query
          name: prefix
          required: false
          description: Keys with this prefix. Empty means all keys
        - schema:
            type: string
            format: binary
          in: query
          name: start
          required: false
          description: First key, inclusive
        - schema:
            type: string
            format: binary
          in: query
          name: end
          required: false
          description: Last key, exclusive. Empty means no upper bound
        - schema:
            type: integer
            minimum: 1
          in: query
          name: revision
          required: false
          description: Revision at which the watch starts. Defaults to the next one
        - schema:
            enum:
              - put
              - delete
            type: string
          in: query
          name: only
          required: false
          description: Only this type of change
        - schema:
            type: boolean
          in: query
          name: previous
          required: false
          description: Includes each key's previous value
        - schema:
            type: integer
            minimum: 1
          in: query
          name: timeout
          required: false
          description: Request deadline in milliseconds
        - schema:
            type: string
          in: header
          name: Last-Event-ID
          required: false
          description: Resumes after this revision
        - schema:
            type: integer
            minimum: 1
          in: header
          name: X-KV-Timeout-Ms
          required: false
          description: Request deadline in milliseconds
      responses:
        "200":
          description: The data of each event
          content:
            text/event-stream:
              schema:
                type: object
                required:
                  - revision
                  - changes
                properties:
                  revision:
                    type: integer
                    description: Also the id of the event
                  changes:
                    type: array
                    items:
                      type: object
                      required:
                        - type
                      properties:
                        type:
                          anyOf:
                            - type: string
                              const: put
                            - type: string
                              const: delete
                        key:
                          type: string
                        keyBase64:
                          type: string
                        value:
                          type: string
                          description: Base64
                        modRevision:
                          type: integer
                        createRevision:
                          type: integer
                        version:
                          type: integer
                        lease:
                          type: string
                        created:
                          type: boolean
                          description: The key didn't exist before
                        previous:
                          type: object
                          required:
                            - modRevision
                            - createRevision
                            - version
                          properties:
                            key:
                              type: string
                              description: The key, when it is UTF-8
                            keyBase64:
                              type: string
                              description: The key in base64, when it is not UTF-8
                            value:
                              type: string
                              description: The value in base64
                            modRevision:
                              type: integer
                              description: Revision of the last change
                            createRevision:
                              type: integer
                              description: Revision at which it was created
                            version:
                              type: integer
                              description: Number of writes since it was created, from 1
                            lease:
                              type: string
                              description: ID of its lease, if it has one
                          title: ListItem
                title: WatchedRevision
        default:
          description: A problem document (RFC 9457)
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/Problem"
  /v1/cluster:
    get:
      operationId: getV1Cluster
      summary: Get this node's view of the cluster
      description: Requires the verb `admin`.
      parameters:
        - schema:
            type: boolean
          in: query
          name: linearizable
          required: false
          description: First pass a read barrier
        - schema:
            type: integer
            minimum: 1
          in: query
          name: timeout
          required: false
          description: Request deadline in milliseconds
        - schema:
            type: integer
            minimum: 0
            maximum: 15
          in: query
          name: shard
          required: false
          description: The shard whose leader responds. By default, the node responds for its own shard
        - schema:
            type: integer
            minimum: 1
          in: header
          name: X-KV-Timeout-Ms
          required: false
          description: Request deadline in milliseconds
      responses:
        "200":
          description: OK
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/ClusterStatus"
        default:
          description: A problem document (RFC 9457)
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/Problem"
  /v1/cluster/bootstrap:
    post:
      operationId: postV1ClusterBootstrap
      summary: Bootstrap a one-member cluster on this blank node
      description: Requires the verb `admin`.
      parameters:
        - schema:
            type: integer
            minimum: 1
          in: query
          name: timeout
          required: false
          description: Request deadline in milliseconds
        - schema:
            type: integer
            minimum: 1
          in: header
          name: X-KV-Timeout-Ms
          required: false
          description: Request deadline in milliseconds
        - schema:
            type: integer
            minimum: 0
            maximum: 999999999
          in: header
          name: X-KV-Elapsed-Ms
          required: false
          description: "Set by proxies: milliseconds already spent, which reduce the deadline"
      responses:
        "200":
          description: OK
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/NodeIdentity"
        default:
          description: A problem document (RFC 9457)
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/Problem"
  /v1/cluster/join:
    post:
      operationId: postV1ClusterJoin
      summary: Join this blank node to the cluster that added it
      description: Requires the verb `admin`.
      requestBody:
        required: true
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/JoinBody"
      parameters:
        - schema:
            type: integer
            minimum: 1
          in: query
          name: timeout
          required: false
          description: Request deadline in milliseconds
        - schema:
            type: integer
            minimum: 1
          in: header
          name: X-KV-Timeout-Ms
          required: false
          description: Request deadline in milliseconds
        - schema:
            type: integer
            minimum: 0
            maximum: 999999999
          in: header
          name: X-KV-Elapsed-Ms
          required: false
          description: "Set by proxies: milliseconds already spent, which reduce the deadline"
      responses:
        "200":
          description: OK
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/NodeIdentity"
        default:
          description: A problem document (RFC 9457)
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/Problem"
  /v1/cluster/members:
    get:
      operationId: getV1ClusterMembers
      summary: List the members
      description: Requires the verb `admin`.
      parameters:
        - schema:
            type: integer
            minimum: 1
          in: query
          name: timeout
          required: false
          description: Request deadline in milliseconds
        - schema:
            type: integer
            minimum: 0
            maximum: 15
          in: query
          name: shard
          required: false
          description: The shard whose leader responds. By default, the node responds for its own shard
        - schema:
            type: integer
            minimum: 1
          in: header
          name: X-KV-Timeout-Ms
          required: false
          description: Request deadline in milliseconds
      responses:
        "200":
          description: OK
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/MemberList"
        default:
          description: A problem document (RFC 9457)
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/Problem"
    post:
      operationId: postV1ClusterMembers
      summary: Add a node as a learner. The response is the body of its join request
      description: Requires the verb `admin`.
      requestBody:
        required: true
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/AddMemberBody"
      parameters:
        - schema:
            type: integer
            minimum: 1
          in: query
          name: timeout
          required: false
          description: Request deadline in milliseconds
        - schema:
            type: integer
            minimum: 0
            maximum: 15
          in: query
          name: shard
          required: false
          description: The shard whose leader responds. By default, the node responds for its own shard
        - schema:
            type: integer
            minimum: 1
          in: header
          name: X-KV-Timeout-Ms
          required: false
          description: Request deadline in milliseconds
        - schema:
            type: integer
            minimum: 0
            maximum: 999999999
          in: header
          name: X-KV-Elapsed-Ms
          required: false
          description: "Set by proxies: milliseconds already spent, which reduce the deadline"
      responses:
        "201":
          description: Created
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/AddMemberResponse"
        default:
          description: A problem document (RFC 9457)
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/Problem"
  /v1/cluster/members/{id}/promote:
    post:
      operationId: postV1ClusterMembersIdPromote
      summary: Promote a caught-up learner to a voter
      description: Requires the verb `admin`.
      parameters:
        - schema:
            type: integer
            minimum: 1
          in: query
          name: timeout
          required: false
          description: Request deadline in milliseconds
        - schema:
            type: integer
            minimum: 0
            maximum: 15
          in: query
          name: shard
          required: false
          description: The shard whose leader responds. By default, the node responds for its own shard
        - schema:
            type: string
          in: path
          name: id
          required: true
          description: ID or name of the member
        - schema:
            type: integer
            minimum: 1
          in: header
          name: X-KV-Timeout-Ms
          required: false
          description: Request deadline in milliseconds
        - schema:
            type: integer
            minimum: 0
            maximum: 999999999
          in: header
          name: X-KV-Elapsed-Ms
          required: false
          description: "Set by proxies: milliseconds already spent, which reduce the deadline"
      responses:
        "200":
          description: OK
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/ChangeResponse"
        default:
          description: A problem document (RFC 9457)
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/Problem"
  /v1/cluster/members/{id}/demote:
    post:
      operationId: postV1ClusterMembersIdDemote
      summary: Demote a voter to a learner
      description: Requires the verb `admin`.
      parameters:
        - schema:
            type: integer
            minimum: 1
          in: query
          name: timeout
          required: false
          description: Request deadline in milliseconds
        - schema:
            type: integer
            minimum: 0
            maximum: 15
          in: query
          name: shard
          required: false
          description: The shard whose leader responds. By default, the node responds for its own shard
        - schema:
            type: string
          in: path
          name: id
          required: true
          description: ID or name of the member
        - schema:
            type: integer
            minimum: 1
          in: header
          name: X-KV-Timeout-Ms
          required: false
          description: Request deadline in milliseconds
        - schema:
            type: integer
            minimum: 0
            maximum: 999999999
          in: header
          name: X-KV-Elapsed-Ms
          required: false
          description: "Set by proxies: milliseconds already spent, which reduce the deadline"
      responses:
        "200":
          description: OK
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/ChangeResponse"
        default:
          description: A problem document (RFC 9457)
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/Problem"
  /v1/cluster/members/{id}:
    delete:
      operationId: deleteV1ClusterMembersId
      summary: Remove a member permanently
      description: Requires the verb `admin`.
      parameters:
        - schema:
            type: integer
            minimum: 1
          in: query
          name: timeout
          required: false
          description: Request deadline in milliseconds
        - schema:
            type: integer
            minimum: 0
            maximum: 15
          in: query
          name: shard
          required: false
          description: The shard whose leader responds. By default, the node responds for its own shard
        - schema:
            type: string
          in: path
          name: id
          required: true
          description: ID or name of the member
        - schema:
            type: integer
            minimum: 1
          in: header
          name: X-KV-Timeout-Ms
          required: false
          description: Request deadline in milliseconds
        - schema:
            type: integer
            minimum: 0
            maximum: 999999999
          in: header
          name: X-KV-Elapsed-Ms
          required: false
          description: "Set by proxies: milliseconds already spent, which reduce the deadline"
      responses:
        "200":
          description: OK
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/ChangeResponse"
        default:
          description: A problem document (RFC 9457)
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/Problem"
    patch:
      operationId: patchV1ClusterMembersId
      summary: Change a member's addresses
      description: Requires the verb `admin`.
      requestBody:
        required: true
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/MemberAddressesBody"
      parameters:
        - schema:
            type: integer
            minimum: 1
          in: query
          name: timeout
          required: false
          description: Request deadline in milliseconds
        - schema:
            type: integer
            minimum: 0
            maximum: 15
          in: query
          name: shard
          required: false
          description: The shard whose leader responds. By default, the node responds for its own shard
        - schema:
            type: string
          in: path
          name: id
          required: true
          description: ID or name of the member
        - schema:
            type: integer
            minimum: 1
          in: header
          name: X-KV-Timeout-Ms
          required: false
          description: Request deadline in milliseconds
        - schema:
            type: integer
            minimum: 0
            maximum: 999999999
          in: header
          name: X-KV-Elapsed-Ms
          required: false
          description: "Set by proxies: milliseconds already spent, which reduce the deadline"
      responses:
        "200":
          description: OK
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/ChangeResponse"
        default:
          description: A problem document (RFC 9457)
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/Problem"
  /v1/cluster/leader:
    post:
      operationId: postV1ClusterLeader
      summary: Transfer leadership to the given voter, or to the most suitable one
      description: Requires the verb `admin`.
      requestBody:
        required: true
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/TransferBody"
      parameters:
        - schema:
            type: integer
            minimum: 1
          in: query
          name: timeout
          required: false
          description: Request deadline in milliseconds
        - schema:
            type: integer
            minimum: 0
            maximum: 15
          in: query
          name: shard
          required: false
          description: The shard whose leader responds. By default, the node responds for its own shard
        - schema:
            type: integer
            minimum: 1
          in: header
          name: X-KV-Timeout-Ms
          required: false
          description: Request deadline in milliseconds
        - schema:
            type: integer
            minimum: 0
            maximum: 999999999
          in: header
          name: X-KV-Elapsed-Ms
          required: false
          description: "Set by proxies: milliseconds already spent, which reduce the deadline"
      responses:
        "200":
          description: OK
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/LeaderResponse"
        default:
          description: A problem document (RFC 9457)
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/Problem"
  /v1/cluster/drain:
    post:
      operationId: postV1ClusterDrain
      summary: "Drain this node: transfer leadership and fail readiness, but keep serving"
      description: Requires the verb `admin`.
      parameters:
        - schema:
            type: integer
            minimum: 1
            maximum: 3600000
          in: query
          name: duration
          required: false
          description: Milliseconds after which the node may become ready again. Never by default
        - schema:
            type: integer
            minimum: 1
          in: query
          name: timeout
          required: false
          description: Request deadline in milliseconds
        - schema:
            type: integer
            minimum: 1
          in: header
          name: X-KV-Timeout-Ms
          required: false
          description: Request deadline in milliseconds
        - schema:
            type: integer
            minimum: 0
            maximum: 999999999
          in: header
          name: X-KV-Elapsed-Ms
          required: false
          description: "Set by proxies: milliseconds already spent, which reduce the deadline"
      responses:
        "200":
          description: OK
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/LeaderResponse"
        default:
          description: A problem document (RFC 9457)
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/Problem"
  /v1/cluster/members/{id}/drain:
    post:
      operationId: postV1ClusterMembersIdDrain
      summary: Drain any member. The responding node forwards the request
      description: Requires the verb `admin`.
      parameters:
        - schema:
            type: integer
            minimum: 1
            maximum: 3600000
          in: query
          name: duration
          required: false
          description: Milliseconds after which the node may become ready again. Never by default
        - schema:
            type: integer
            minimum: 1
          in: query
          name: timeout
          required: false
          description: Request deadline in milliseconds
        - schema:
            type: integer
            minimum: 0
            maximum: 15
          in: query
          name: shard
          required: false
          description: The shard whose leader responds. By default, the node responds for its own shard
        - schema:
            type: string
          in: path
          name: id
          required: true
          description: ID or name of the member
        - schema:
            type: integer
            minimum: 1
          in: header
          name: X-KV-Timeout-Ms
          required: false
          description: Request deadline in milliseconds
        - schema:
            type: integer
            minimum: 0
            maximum: 999999999
          in: header
          name: X-KV-Elapsed-Ms
          required: false
          description: "Set by proxies: milliseconds already spent, which reduce the deadline"
      responses:
        "200":
          description: OK
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/LeaderResponse"
        default:
          description: A problem document (RFC 9457)
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/Problem"
  /v1/cluster/watches:
    get:
      operationId: getV1ClusterWatches
      summary: List each member's watches, and how far behind they are
      description: Requires the verb `admin`.
      parameters:
        - schema:
            type: boolean
          in: query
          name: own
          required: false
          description: Reports only the responding node
        - schema:
            type: integer
            minimum: 1
          in: query
          name: timeout
          required: false
          description: Request deadline in milliseconds
        - schema:
            type: integer
            minimum: 0
            maximum: 15
          in: query
          name: shard
          required: false
          description: The shard whose leader responds. By default, the node responds for its own shard
        - schema:
            type: integer
            minimum: 1
          in: header
          name: X-KV-Timeout-Ms
          required: false
          description: Request deadline in milliseconds
      responses:
        "200":
          description: OK
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/ClusterWatches"
        default:
          description: A problem document (RFC 9457)
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/Problem"
  /v1/cluster/security:
    get:
      operationId: getV1ClusterSecurity
      summary: Get each member's certificates, encryption, audit log and rate-limited clients
      description: Requires the verb `admin`.
      parameters:
        - schema:
            type: boolean
          in: query
          name: own
          required: false
          description: Reports only the responding node
        - schema:
            type: integer
            minimum: 1
          in: query
          name: timeout
          required: false
          description: Request deadline in milliseconds
        - schema:
            type: integer
            minimum: 0
            maximum: 15
          in: query
          name: shard
          required: false
          description: The shard whose leader responds. By default, the node responds for its own shard
        - schema:
            type: integer
            minimum: 1
          in: header
          name: X-KV-Timeout-Ms
          required: false
          description: Request deadline in milliseconds
      responses:
        "200":
          description: OK
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/ClusterSecurity"
        default:
          description: A problem document (RFC 9457)
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/Problem"
  /v1/cluster/history:
    get:
      operationId: getV1ClusterHistory
      summary: Get each member's metrics for the last hour, day or two weeks
      description: Requires the verb `admin`.
      parameters:
        - schema:
            type: integer
            minimum: 0
          in: query
          name: every
          required: false
          description: Minimum interval between samples, in milliseconds. Rounded up to a stored one
        - schema:
            type: integer
            minimum: 0
          in: query
          name: since
          required: false
          description: Only intervals that ended after this Unix time, in milliseconds
        - schema:
            type: boolean
          in: query
          name: own
          required: false
          description: Reports only the responding node
        - schema:
            type: integer
            minimum: 1
          in: query
          name: timeout
          required: false
          description: Request deadline in milliseconds
        - schema:
            type: integer
            minimum: 0
            maximum: 15
          in: query
          name: shard
          required: false
          description: The shard whose leader responds. By default, the node responds for its own shard
        - schema:
            type: integer
            minimum: 1
          in: header
          name: X-KV-Timeout-Ms
          required: false
          description: Request deadline in milliseconds
      responses:
        "200":
          description: OK
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/ClusterHistory"
        default:
          description: A problem document (RFC 9457)
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/Problem"
  /v1/login:
    post:
      operationId: postV1Login
      summary: Exchange a user's password for a token
      requestBody:
        required: true
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/LoginRequest"
      parameters:
        - schema:
            type: integer
            minimum: 1
          in: query
          name: timeout
          required: false
          description: Request deadline in milliseconds
        - schema:
            type: integer
            minimum: 1
          in: header
          name: X-KV-Timeout-Ms
          required: false
          description: Request deadline in milliseconds
      security: []
      responses:
        "200":
          description: OK
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/LoginResponse"
        default:
          description: A problem document (RFC 9457)
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/Problem"
  /v1/access:
    get:
      operationId: getV1Access
      summary: Get the permissions of this request's token
      description: Requires a token with any grant.
      parameters:
        - schema:
            type: integer
            minimum: 1
          in: query
          name: timeout
          required: false
          description: Request deadline in milliseconds
        - schema:
            type: integer
            minimum: 1
          in: header
          name: X-KV-Timeout-Ms
          required: false
          description: Request deadline in milliseconds
      responses:
        "200":
          description: OK
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/AccessResponse"
        default:
          description: A problem document (RFC 9457)
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/Problem"
  /v1/access/rules:
    get:
      operationId: getV1AccessRules
      summary: List this node's policies and signing keys, optionally by what they allow
      description: Requires the verb `admin`.
      parameters:
        - schema:
            enum:
              - read
              - write
              - admin
            type: string
          in: query
          name: verb
          required: false
          description: Only rules that allow `read` or `write` of a key, or `admin`
        - schema:
            type: string
            format: binary
          in: query
          name: key
          required: false
          description: The key to read or write
        - schema:
            type: string
          in: query
          name: as
          required: false
          description: 'Only rules that match a token with these claims: `{"iss":"…","sub":"…"}`. `iss` may be
            omitted if all policies have the same one'
        - schema:
            type: integer
            minimum: 1
          in: query
          name: timeout
          required: false
          description: Request deadline in milliseconds
        - schema:
            type: integer
            minimum: 1
          in: header
          name: X-KV-Timeout-Ms
          required: false
          description: Request deadline in milliseconds
      responses:
        "200":
          description: OK
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/AccessRules"
        default:
          description: A problem document (RFC 9457)
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/Problem"
  /v1/shards:
    get:
      operationId: getV1Shards
      summary: List the shards, their ranges and the running move
      description: Requires the verb `admin`.
      parameters:
        - schema:
            type: integer
            minimum: 1
          in: query
          name: timeout
          required: false
          description: Request deadline in milliseconds
        - schema:
            type: integer
            minimum: 1
          in: header
          name: X-KV-Timeout-Ms
          required: false
          description: Request deadline in milliseconds
      responses:
        "200":
          description: OK
          content:
            application/json:
              schema:
                description: OK
                type: object
                required:
                  - version
                  - confirmed
                  - retainMs
                  - dryRun
                  - prefixes
                  - pendingPrefixes
                  - balance
                  - settled
                  - shards
                  - ranges
                  - requested
                  - move
                  - lastMove
                  - hotspots
                properties:
                  version:
                    type: integer
                    minimum: 0
                  confirmed:
                    type: boolean
                  retainMs:
                    type: integer
                    minimum: 0
                  dryRun:
                    type: array
                    items:
                      type: object
                      required:
                        - subject
                        - issuer
                        - requests
                        - partitions
                        - lastSeen
                      properties:
                        subject:
                          type: string
                        issuer:
                          type: string
                        requests:
                          type: integer
                          minimum: 0
                        partitions:
                          type: string
                        lastSeen:
                          type: string
                  prefixes:
                    type: array
                    items:
                      type: string
                  pendingPrefixes:
                    anyOf:
                      - type: array
                        items:
                          type: string
                      - type: "null"
                  balance:
                    type: boolean
                  settled:
                    type: boolean
                  shards:
                    type: array
                    items:
                      type: object
                      required:
                        - clusterId
                        - members
                        - keys
                        - bytes
                        - requestsPerSecond
                        - number
                        - phase
                        - available
                        - leader
                        - revision
                        - freeBytes
                      properties:
                        clusterId:
                          type: string
                          pattern: ^[0-9a-f]{32}$
                        members:
                          type: array
                          items:
                            type: object
                            required:
                              - name
                              - peerAddress
                            properties:
                              name:
                                type: string
                                minLength: 1
                                maxLength: 300
                              peerAddress:
                                type: string
                                minLength: 1
                                maxLength: 300
                            additionalProperties: false
                          minItems: 1
                          maxItems: 16
                        keys:
                          type: integer
                          minimum: 0
                        bytes:
                          type: integer
                          minimum: 0
                        requestsPerSecond:
                          type: integer
                          minimum: 0
                        number:
                          type: integer
                          minimum: 0
                        phase:
                          enum:
                            - filling
                            - active
                            - draining
                        available:
                          type: boolean
                        leader:
                          anyOf:
                            - type: string
                            - type: "null"
                        revision:
                          type: integer
                          minimum: 0
                        freeBytes:
                          type: integer
                          minimum: 0
                  ranges:
                    type: array
                    items:
                      type: object
                      required:
                        - start
                        - end
                        - keys
                        - bytes
                        - requestsPerSecond
                        - shard
                      properties:
                        start:
                          type: object
                          properties:
                            key:
                              type: string
                            keyBase64:
                              type: string
                        end:
                          anyOf:
                            - type: object
                              properties:
                                key:
                                  type: string
                                keyBase64:
                                  type: string
                            - type: "null"
                        keys:
                          type: integer
                          minimum: 0
                        bytes:
                          type: integer
                          minimum: 0
                        requestsPerSecond:
                          type: integer
                          minimum: 0
                        shard:
                          type: integer
                          minimum: 0
                  requested:
                    anyOf:
                      - type: object
                        required:
                          - start
                          - end
                          - shard
                        properties:
                          start:
                            type: object
                            properties:
                              key:
                                type: string
                              keyBase64:
                                type: string
                          end:
                            anyOf:
                              - type: object
                                properties:
                                  key:
                                    type: string
                                  keyBase64:
                                    type: string
                              - type: "null"
                          shard:
                            type: integer
                            minimum: 0
                      - type: "null"
                  move:
                    anyOf:
                      - type: object
                        required:
                          - start
                          - end
                          - id
                          - from
                          - to
                          - reason
                          - phase
                          - copiedBytes
                          - totalBytes
                          - startedAt
                          - cancelReason
                        properties:
                          start:
                            type: object
                            properties:
                              key:
                                type: string
                              keyBase64:
                                type: string
                          end:
                            anyOf:
                              - type: object
                                properties:
                                  key:
                                    type: string
                                  keyBase64:
                                    type: string
                              - type: "null"
                          id:
                            type: integer
                            minimum: 0
                          from:
                            type: integer
                            minimum: 0
                          to:
                            type: integer
                            minimum: 0
                          reason:
                            enum:
                              - manual
                              - fill
                              - drain
                              - gather
                              - bytes
                              - requests
                          phase:
                            enum:
                              - copying
                              - switching
                              - purging
                              - canceling
                              - finished
                              - canceled
                          copiedBytes:
                            type: integer
                            minimum: 0
                          totalBytes:
                            type: integer
                            minimum: 0
                          startedAt:
                            type: string
                          cancelReason:
                            type: string
                      - type: "null"
                  lastMove:
                    anyOf:
                      - type: object
                        required:
                          - start
                          - end
                          - id
                          - from
                          - to
                          - reason
                          - phase
                          - copiedBytes
                          - totalBytes
                          - startedAt
                          - cancelReason
                        properties:
                          start:
                            type: object
                            properties:
                              key:
                                type: string
                              keyBase64:
                                type: string
                          end:
                            anyOf:
                              - type: object
                                properties:
                                  key:
                                    type: string
                                  keyBase64:
                                    type: string
                              - type: "null"
                          id:
                            type: integer
                            minimum: 0
                          from:
                            type: integer
                            minimum: 0
                          to:
                            type: integer
                            minimum: 0
                          reason:
                            enum:
                              - manual
                              - fill
                              - drain
                              - gather
                              - bytes
                              - requests
                          phase:
                            enum:
                              - copying
                              - switching
                              - purging
                              - canceling
                              - finished
                              - canceled
                          copiedBytes:
                            type: integer
                            minimum: 0
                          totalBytes:
                            type: integer
                            minimum: 0
                          startedAt:
                            type: string
                          cancelReason:
                            type: string
                      - type: "null"
                  hotspots:
                    type: array
                    items:
                      type: object
                      required:
                        - shard
                        - kind
                        - partition
                      properties:
                        shard:
                          type: integer
                          minimum: 0
                        kind:
                          enum:
                            - hot
                            - large
                        partition:
                          anyOf:
                            - type: object
                              properties:
                                key:
                                  type: string
                                keyBase64:
                                  type: string
                            - type: "null"
        default:
          description: A problem document (RFC 9457)
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/Problem"
    put:
      operationId: putV1Shards
      summary: Declare the shards and prefixes. The data moves in the background
      description: Requires the verb `admin`.
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              required:
                - prefixes
                - shards
              properties:
                prefixes:
                  type: array
                  items:
                    type: string
                    maxLength: 256
                  maxItems: 64
                shards:
                  type: array
                  items:
                    type: object
                    required:
                      - clusterId
                      - members
                    properties:
                      clusterId:
                        type: string
                        pattern: ^[0-9a-f]{32}$
                      members:
                        type: array
                        items:
                          type: object
                          required:
                            - name
                            - peerAddress
                          properties:
                            name:
                              type: string
                              minLength: 1
                              maxLength: 300
                            peerAddress:
                              type: string
                              minLength: 1
                              maxLength: 300
                          additionalProperties: false
                        minItems: 1
                        maxItems: 16
                    additionalProperties: false
                  maxItems: 15
                  description: All but shard 0
                balance:
                  type: boolean
                retainMs:
                  type: integer
                  minimum: 0
                  maximum: 86400000
              additionalProperties: false
      parameters:
        - schema:
            type: integer
            minimum: 1
          in: query
          name: timeout
          required: false
          description: Request deadline in milliseconds
        - schema:
            type: integer
            minimum: 1
          in: header
          name: X-KV-Timeout-Ms
          required: false
          description: Request deadline in milliseconds
        - schema:
            type: integer
            minimum: 0
            maximum: 999999999
          in: header
          name: X-KV-Elapsed-Ms
          required: false
          description: "Set by proxies: milliseconds already spent, which reduce the deadline"
      responses:
        "200":
          description: OK
          content:
            application/json:
              schema:
                description: OK
                type: object
                required:
                  - version
                  - confirmed
                  - retainMs
                  - dryRun
                  - prefixes
                  - pendingPrefixes
                  - balance
                  - settled
                  - shards
                  - ranges
                  - requested
                  - move
                  - lastMove
                  - hotspots
                properties:
                  version:
                    type: integer
                    minimum: 0
                  confirmed:
                    type: boolean
                  retainMs:
                    type: integer
                    minimum: 0
                  dryRun:
                    type: array
                    items:
                      type: object
                      required:
                        - subject
                        - issuer
                        - requests
                        - partitions
                        - lastSeen
                      properties:
                        subject:
                          type: string
                        issuer:
                          type: string
                        requests:
                          type: integer
                          minimum: 0
                        partitions:
                          type: string
                        lastSeen:
                          type: string
                  prefixes:
                    type: array
                    items:
                      type: string
                  pendingPrefixes:
                    anyOf:
                      - type: array
                        items:
                          type: string
                      - type: "null"
                  balance:
                    type: boolean
                  settled:
                    type: boolean
                  shards:
                    type: array
                    items:
                      type: object
                      required:
                        - clusterId
                        - members
                        - keys
                        - bytes
                        - requestsPerSecond
                        - number
                        - phase
                        - available
                        - leader
                        - revision
                        - freeBytes
                      properties:
                        clusterId:
                          type: string
                          pattern: ^[0-9a-f]{32}$
                        members:
                          type: array
                          items:
                            type: object
                            required:
                              - name
                              - peerAddress
                            properties:
                              name:
                                type: string
                                minLength: 1
                                maxLength: 300
                              peerAddress:
                                type: string
                                minLength: 1
                                maxLength: 300
                            additionalProperties: false
                          minItems: 1
                          maxItems: 16
                        keys:
                          type: integer
                          minimum: 0
                        bytes:
                          type: integer
                          minimum: 0
                        requestsPerSecond:
                          type: integer
                          minimum: 0
                        number:
                          type: integer
                          minimum: 0
                        phase:
                          enum:
                            - filling
                            - active
                            - draining
                        available:
                          type: boolean
                        leader:
                          anyOf:
                            - type: string
                            - type: "null"
                        revision:
                          type: integer
                          minimum: 0
                        freeBytes:
                          type: integer
                          minimum: 0
                  ranges:
                    type: array
                    items:
                      type: object
                      required:
                        - start
                        - end
                        - keys
                        - bytes
                        - requestsPerSecond
                        - shard
                      properties:
                        start:
                          type: object
                          properties:
                            key:
                              type: string
                            keyBase64:
                              type: string
                        end:
                          anyOf:
                            - type: object
                              properties:
                                key:
                                  type: string
                                keyBase64:
                                  type: string
                            - type: "null"
                        keys:
                          type: integer
                          minimum: 0
                        bytes:
                          type: integer
                          minimum: 0
                        requestsPerSecond:
                          type: integer
                          minimum: 0
                        shard:
                          type: integer
                          minimum: 0
                  requested:
                    anyOf:
                      - type: object
                        required:
                          - start
                          - end
                          - shard
                        properties:
                          start:
                            type: object
                            properties:
                              key:
                                type: string
                              keyBase64:
                                type: string
                          end:
                            anyOf:
                              - type: object
                                properties:
                                  key:
                                    type: string
                                  keyBase64:
                                    type: string
                              - type: "null"
                          shard:
                            type: integer
                            minimum: 0
                      - type: "null"
                  move:
                    anyOf:
                      - type: object
                        required:
                          - start
                          - end
                          - id
                          - from
                          - to
                          - reason
                          - phase
                          - copiedBytes
                          - totalBytes
                          - startedAt
                          - cancelReason
                        properties:
                          start:
                            type: object
                            properties:
                              key:
                                type: string
                              keyBase64:
                                type: string
                          end:
                            anyOf:
                              - type: object
                                properties:
                                  key:
                                    type: string
                                  keyBase64:
                                    type: string
                              - type: "null"
                          id:
                            type: integer
                            minimum: 0
                          from:
                            type: integer
                            minimum: 0
                          to:
                            type: integer
                            minimum: 0
                          reason:
                            enum:
                              - manual
                              - fill
                              - drain
                              - gather
                              - bytes
                              - requests
                          phase:
                            enum:
                              - copying
                              - switching
                              - purging
                              - canceling
                              - finished
                              - canceled
                          copiedBytes:
                            type: integer
                            minimum: 0
                          totalBytes:
                            type: integer
                            minimum: 0
                          startedAt:
                            type: string
                          cancelReason:
                            type: string
                      - type: "null"
                  lastMove:
                    anyOf:
                      - type: object
                        required:
                          - start
                          - end
                          - id
                          - from
                          - to
                          - reason
                          - phase
                          - copiedBytes
                          - totalBytes
                          - startedAt
                          - cancelReason
                        properties:
                          start:
                            type: object
                            properties:
                              key:
                                type: string
                              keyBase64:
                                type: string
                          end:
                            anyOf:
                              - type: object
                                properties:
                                  key:
                                    type: string
                                  keyBase64:
                                    type: string
                              - type: "null"
                          id:
                            type: integer
                            minimum: 0
                          from:
                            type: integer
                            minimum: 0
                          to:
                            type: integer
                            minimum: 0
                          reason:
                            enum:
                              - manual
                              - fill
                              - drain
                              - gather
                              - bytes
                              - requests
                          phase:
                            enum:
                              - copying
                              - switching
                              - purging
                              - canceling
                              - finished
                              - canceled
                          copiedBytes:
                            type: integer
                            minimum: 0
                          totalBytes:
                            type: integer
                            minimum: 0
                          startedAt:
                            type: string
                          cancelReason:
                            type: string
                      - type: "null"
                  hotspots:
                    type: array
                    items:
                      type: object
                      required:
                        - shard
                        - kind
                        - partition
                      properties:
                        shard:
                          type: integer
                          minimum: 0
                        kind:
                          enum:
                            - hot
                            - large
                        partition:
                          anyOf:
                            - type: object
                              properties:
                                key:
                                  type: string
                                keyBase64:
                                  type: string
                            - type: "null"
        default:
          description: A problem document (RFC 9457)
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/Problem"
  /v1/shards/locate:
    get:
      operationId: getV1ShardsLocate
      summary: Get the partition and the shard of a key
      description: Requires the verb `admin`.
      parameters:
        - schema:
            type: string
            format: binary
          in: query
          name: key
          required: false
          description: Required. It needn't exist
        - schema:
            type: integer
            minimum: 1
          in: query
          name: timeout
          required: false
          description: Request deadline in milliseconds
        - schema:
            type: integer
            minimum: 1
          in: header
          name: X-KV-Timeout-Ms
          required: false
          description: Request deadline in milliseconds
      responses:
        "200":
          description: OK
          content:
            application/json:
              schema:
                description: OK
                type: object
                required:
                  - partition
                  - shard
                properties:
                  partition:
                    anyOf:
                      - type: object
                        properties:
                          key:
                            type: string
                          keyBase64:
                            type: string
                      - type: "null"
                  shard:
                    type: integer
                    minimum: 0
        default:
          description: A problem document (RFC 9457)
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/Problem"
  /v1/shards/recover:
    post:
      operationId: postV1ShardsRecover
      summary: Replace lost shards with salvaged clusters. This compacts the store
      description: Requires the verb `admin`.
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              required:
                - shards
              properties:
                shards:
                  type: array
                  items:
                    type: object
                    required:
                      - clusterId
                      - members
                    properties:
                      clusterId:
                        type: string
                        pattern: ^[0-9a-f]{32}$
                      members:
                        type: array
                        items:
                          type: object
                          required:
                            - name
                            - peerAddress
                          properties:
                            name:
                              type: string
                              minLength: 1
                              maxLength: 300
                            peerAddress:
                              type: string
                              minLength: 1
                              maxLength: 300
                          additionalProperties: false
                        minItems: 1
                        maxItems: 16
                    additionalProperties: false
                  minItems: 2
                  maxItems: 16
              additionalProperties: false
      parameters:
        - schema:
            type: integer
            minimum: 1
          in: query
          name: timeout
          required: false
          description: Request deadline in milliseconds
        - schema:
            type: integer
            minimum: 1
          in: header
          name: X-KV-Timeout-Ms
          required: false
          description: Request deadline in milliseconds
        - schema:
            type: integer
            minimum: 0
            maximum: 999999999
          in: header
          name: X-KV-Elapsed-Ms
          required: false
          description: "Set by proxies: milliseconds already spent, which reduce the deadline"
      responses:
        "200":
          description: OK
          content:
            application/json:
              schema:
                description: OK
                type: object
                required:
                  - version
                  - confirmed
                  - retainMs
                  - dryRun
                  - prefixes
                  - pendingPrefixes
                  - balance
                  - settled
                  - shards
                  - ranges
                  - requested
                  - move
                  - lastMove
                  - hotspots
                properties:
                  version:
                    type: integer
                    minimum: 0
                  confirmed:
                    type: boolean
                  retainMs:
                    type: integer
                    minimum: 0
                  dryRun:
                    type: array
                    items:
                      type: object
                      required:
                        - subject
                        - issuer
                        - requests
                        - partitions
                        - lastSeen
                      properties:
                        subject:
                          type: string
                        issuer:
                          type: string
                        requests:
                          type: integer
                          minimum: 0
                        partitions:
                          type: string
                        lastSeen:
                          type: string
                  prefixes:
                    type: array
                    items:
                      type: string
                  pendingPrefixes:
                    anyOf:
                      - type: array
                        items:
                          type: string
                      - type: "null"
                  balance:
                    type: boolean
                  settled:
                    type: boolean
                  shards:
                    type: array
                    items:
                      type: object
                      required:
                        - clusterId
                        - members
                        - keys
                        - bytes
                        - requestsPerSecond
                        - number
                        - phase
                        - available
                        - leader
                        - revision
                        - freeBytes
                      properties:
                        clusterId:
                          type: string
                          pattern: ^[0-9a-f]{32}$
                        members:
                          type: array
                          items:
                            type: object
                            required:
                              - name
                              - peerAddress
                            properties:
                              name:
                                type: string
                                minLength: 1
                                maxLength: 300
                              peerAddress:
                                type: string
                                minLength: 1
                                maxLength: 300
                            additionalProperties: false
                          minItems: 1
                          maxItems: 16
                        keys:
                          type: integer
                          minimum: 0
                        bytes:
                          type: integer
                          minimum: 0
                        requestsPerSecond:
                          type: integer
                          minimum: 0
                        number:
                          type: integer
                          minimum: 0
                        phase:
                          enum:
                            - filling
                            - active
                            - draining
                        available:
                          type: boolean
                        leader:
                          anyOf:
                            - type: string
                            - type: "null"
                        revision:
                          type: integer
                          minimum: 0
                        freeBytes:
                          type: integer
                          minimum: 0
                  ranges:
                    type: array
                    items:
                      type: object
                      required:
                        - start
                        - end
                        - keys
                        - bytes
                        - requestsPerSecond
                        - shard
                      properties:
                        start:
                          type: object
                          properties:
                            key:
                              type: string
                            keyBase64:
                              type: string
                        end:
                          anyOf:
                            - type: object
                              properties:
                                key:
                                  type: string
                                keyBase64:
                                  type: string
                            - type: "null"
                        keys:
                          type: integer
                          minimum: 0
                        bytes:
                          type: integer
                          minimum: 0
                        requestsPerSecond:
                          type: integer
                          minimum: 0
                        shard:
                          type: integer
                          minimum: 0
                  requested:
                    anyOf:
                      - type: object
                        required:
                          - start
                          - end
                          - shard
                        properties:
                          start:
                            type: object
                            properties:
                              key:
                                type: string
                              keyBase64:
                                type: string
                          end:
                            anyOf:
                              - type: object
                                properties:
                                  key:
                                    type: string
                                  keyBase64:
                                    type: string
                              - type: "null"
                          shard:
                            type: integer
                            minimum: 0
                      - type: "null"
                  move:
                    anyOf:
                      - type: object
                        required:
                          - start
                          - end
                          - id
                          - from
                          - to
                          - reason
                          - phase
                          - copiedBytes
                          - totalBytes
                          - startedAt
                          - cancelReason
                        properties:
                          start:
                            type: object
                            properties:
                              key:
                                type: string
                              keyBase64:
                                type: string
                          end:
                            anyOf:
                              - type: object
                                properties:
                                  key:
                                    type: string
                                  keyBase64:
                                    type: string
                              - type: "null"
                          id:
                            type: integer
                            minimum: 0
                          from:
                            type: integer
                            minimum: 0
                          to:
                            type: integer
                            minimum: 0
                          reason:
                            enum:
                              - manual
                              - fill
                              - drain
                              - gather
                              - bytes
                              - requests
                          phase:
                            enum:
                              - copying
                              - switching
                              - purging
                              - canceling
                              - finished
                              - canceled
                          copiedBytes:
                            type: integer
                            minimum: 0
                          totalBytes:
                            type: integer
                            minimum: 0
                          startedAt:
                            type: string
                          cancelReason:
                            type: string
                      - type: "null"
                  lastMove:
                    anyOf:
                      - type: object
                        required:
                          - start
                          - end
                          - id
                          - from
                          - to
                          - reason
                          - phase
                          - copiedBytes
                          - totalBytes
                          - startedAt
                          - cancelReason
                        properties:
                          start:
                            type: object
                            properties:
                              key:
                                type: string
                              keyBase64:
                                type: string
                          end:
                            anyOf:
                              - type: object
                                properties:
                                  key:
                                    type: string
                                  keyBase64:
                                    type: string
                              - type: "null"
                          id:
                            type: integer
                            minimum: 0
                          from:
                            type: integer
                            minimum: 0
                          to:
                            type: integer
                            minimum: 0
                          reason:
                            enum:
                              - manual
                              - fill
                              - drain
                              - gather
                              - bytes
                              - requests
                          phase:
                            enum:
                              - copying
                              - switching
                              - purging
                              - canceling
                              - finished
                              - canceled
                          copiedBytes:
                            type: integer
                            minimum: 0
                          totalBytes:
                            type: integer
                            minimum: 0
                          startedAt:
                            type: string
                          cancelReason:
                            type: string
                      - type: "null"
                  hotspots:
                    type: array
                    items:
                      type: object
                      required:
                        - shard
                        - kind
                        - partition
                      properties:
                        shard:
                          type: integer
                          minimum: 0
                        kind:
                          enum:
                            - hot
                            - large
                        partition:
                          anyOf:
                            - type: object
                              properties:
                                key:
                                  type: string
                                keyBase64:
                                  type: string
                            - type: "null"
        default:
          description: A problem document (RFC 9457)
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/Problem"
  /v1/shards/move:
    post:
      operationId: postV1ShardsMove
      summary: Start to move a prefix to a shard
      description: Requires the verb `admin`.
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              required:
                - prefix
                - shard
              properties:
                prefix:
                  type: string
                  maxLength: 512
                shard:
                  type: integer
                  minimum: 0
              additionalProperties: false
      parameters:
        - schema:
            type: integer
            minimum: 1
          in: query
          name: timeout
          required: false
          description: Request deadline in milliseconds
        - schema:
            type: integer
            minimum: 1
          in: header
          name: X-KV-Timeout-Ms
          required: false
          description: Request deadline in milliseconds
        - schema:
            type: integer
            minimum: 0
            maximum: 999999999
          in: header
          name: X-KV-Elapsed-Ms
          required: false
          description: "Set by proxies: milliseconds already spent, which reduce the deadline"
      responses:
        "200":
          description: OK
          content:
            application/json:
              schema:
                description: OK
                type: object
                required:
                  - version
                  - confirmed
                  - retainMs
                  - dryRun
                  - prefixes
                  - pendingPrefixes
                  - balance
                  - settled
                  - shards
                  - ranges
                  - requested
                  - move
                  - lastMove
                  - hotspots
                properties:
                  version:
                    type: integer
                    minimum: 0
                  confirmed:
                    type: boolean
                  retainMs:
                    type: integer
                    minimum: 0
                  dryRun:
                    type: array
                    items:
                      type: object
                      required:
                        - subject
                        - issuer
                        - requests
                        - partitions
                        - lastSeen
                      properties:
                        subject:
                          type: string
                        issuer:
                          type: string
                        requests:
                          type: integer
                          minimum: 0
                        partitions:
                          type: string
                        lastSeen:
                          type: string
                  prefixes:
                    type: array
                    items:
                      type: string
                  pendingPrefixes:
                    anyOf:
                      - type: array
                        items:
                          type: string
                      - type: "null"
                  balance:
                    type: boolean
                  settled:
                    type: boolean
                  shards:
                    type: array
                    items:
                      type: object
                      required:
                        - clusterId
                        - members
                        - keys
                        - bytes
                        - requestsPerSecond
                        - number
                        - phase
                        - available
                        - leader
                        - revision
                        - freeBytes
                      properties:
                        clusterId:
                          type: string
                          pattern: ^[0-9a-f]{32}$
                        members:
                          type: array
                          items:
                            type: object
                            required:
                              - name
                              - peerAddress
                            properties:
                              name:
                                type: string
                                minLength: 1
                                maxLength: 300
                              peerAddress:
                                type: string
                                minLength: 1
                                maxLength: 300
                            additionalProperties: false
                          minItems: 1
                          maxItems: 16
                        keys:
                          type: integer
                          minimum: 0
                        bytes:
                          type: integer
                          minimum: 0
                        requestsPerSecond:
                          type: integer
                          minimum: 0
                        number:
                          type: integer
                          minimum: 0
                        phase:
                          enum:
                            - filling
                            - active
                            - draining
                        available:
                          type: boolean
                        leader:
                          anyOf:
                            - type: string
                            - type: "null"
                        revision:
                          type: integer
                          minimum: 0
                        freeBytes:
                          type: integer
                          minimum: 0
                  ranges:
                    type: array
                    items:
                      type: object
                      required:
                        - start
                        - end
                        - keys
                        - bytes
                        - requestsPerSecond
                        - shard
                      properties:
                        start:
                          type: object
                          properties:
                            key:
                              type: string
                            keyBase64:
                              type: string
                        end:
                          anyOf:
                            - type: object
                              properties:
                                key:
                                  type: string
                                keyBase64:
                                  type: string
                            - type: "null"
                        keys:
                          type: integer
                          minimum: 0
                        bytes:
                          type: integer
                          minimum: 0
                        requestsPerSecond:
                          type: integer
                          minimum: 0
                        shard:
                          type: integer
                          minimum: 0
                  requested:
                    anyOf:
                      - type: object
                        required:
                          - start
                          - end
                          - shard
                        properties:
                          start:
                            type: object
                            properties:
                              key:
                                type: string
                              keyBase64:
                                type: string
                          end:
                            anyOf:
                              - type: object
                                properties:
                                  key:
                                    type: string
                                  keyBase64:
                                    type: string
                              - type: "null"
                          shard:
                            type: integer
                            minimum: 0
                      - type: "null"
                  move:
                    anyOf:
                      - type: object
                        required:
                          - start
                          - end
                          - id
                          - from
                          - to
                          - reason
                          - phase
                          - copiedBytes
                          - totalBytes
                          - startedAt
                          - cancelReason
                        properties:
                          start:
                            type: object
                            properties:
                              key:
                                type: string
                              keyBase64:
                                type: string
                          end:
                            anyOf:
                              - type: object
                                properties:
                                  key:
                                    type: string
                                  keyBase64:
                                    type: string
                              - type: "null"
                          id:
                            type: integer
                            minimum: 0
                          from:
                            type: integer
                            minimum: 0
                          to:
                            type: integer
                            minimum: 0
                          reason:
                            enum:
                              - manual
                              - fill
                              - drain
                              - gather
                              - bytes
                              - requests
                          phase:
                            enum:
                              - copying
                              - switching
                              - purging
                              - canceling
                              - finished
                              - canceled
                          copiedBytes:
                            type: integer
                            minimum: 0
                          totalBytes:
                            type: integer
                            minimum: 0
                          startedAt:
                            type: string
                          cancelReason:
                            type: string
                      - type: "null"
                  lastMove:
                    anyOf:
                      - type: object
                        required:
                          - start
                          - end
                          - id
                          - from
                          - to
                          - reason
                          - phase
                          - copiedBytes
                          - totalBytes
                          - startedAt
                          - cancelReason
                        properties:
                          start:
                            type: object
                            properties:
                              key:
                                type: string
                              keyBase64:
                                type: string
                          end:
                            anyOf:
                              - type: object
                                properties:
                                  key:
                                    type: string
                                  keyBase64:
                                    type: string
                              - type: "null"
                          id:
                            type: integer
                            minimum: 0
                          from:
                            type: integer
                            minimum: 0
                          to:
                            type: integer
                            minimum: 0
                          reason:
                            enum:
                              - manual
                              - fill
                              - drain
                              - gather
                              - bytes
                              - requests
                          phase:
                            enum:
                              - copying
                              - switching
                              - purging
                              - canceling
                              - finished
                              - canceled
                          copiedBytes:
                            type: integer
                            minimum: 0
                          totalBytes:
                            type: integer
                            minimum: 0
                          startedAt:
                            type: string
                          cancelReason:
                            type: string
                      - type: "null"
                  hotspots:
                    type: array
                    items:
                      type: object
                      required:
                        - shard
                        - kind
                        - partition
                      properties:
                        shard:
                          type: integer
                          minimum: 0
                        kind:
                          enum:
                            - hot
                            - large
                        partition:
                          anyOf:
                            - type: object
                              properties:
                                key:
                                  type: string
                                keyBase64:
                                  type: string
                            - type: "null"
        default:
          description: A problem document (RFC 9457)
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/Problem"
    delete:
      operationId: deleteV1ShardsMove
      summary: Cancel the running move
      description: Requires the verb `admin`.
      parameters:
        - schema:
            type: integer
            minimum: 1
          in: query
          name: timeout
          required: false
          description: Request deadline in milliseconds
        - schema:
            type: integer
            minimum: 1
          in: header
          name: X-KV-Timeout-Ms
          required: false
          description: Request deadline in milliseconds
        - schema:
            type: integer
            minimum: 0
            maximum: 999999999
          in: header
          name: X-KV-Elapsed-Ms
          required: false
          description: "Set by proxies: milliseconds already spent, which reduce the deadline"
      responses:
        "200":
          description: OK
          content:
            application/json:
              schema:
                description: OK
                type: object
                required:
                  - version
                  - confirmed
                  - retainMs
                  - dryRun
                  - prefixes
                  - pendingPrefixes
                  - balance
                  - settled
                  - shards
                  - ranges
                  - requested
                  - move
                  - lastMove
                  - hotspots
                properties:
                  version:
                    type: integer
                    minimum: 0
                  confirmed:
                    type: boolean
                  retainMs:
                    type: integer
                    minimum: 0
                  dryRun:
                    type: array
                    items:
                      type: object
                      required:
                        - subject
                        - issuer
                        - requests
                        - partitions
                        - lastSeen
                      properties:
                        subject:
                          type: string
                        issuer:
                          type: string
                        requests:
                          type: integer
                          minimum: 0
                        partitions:
                          type: string
                        lastSeen:
                          type: string
                  prefixes:
                    type: array
                    items:
                      type: string
                  pendingPrefixes:
                    anyOf:
                      - type: array
                        items:
                          type: string
                      - type: "null"
                  balance:
                    type: boolean
                  settled:
                    type: boolean
                  shards:
                    type: array
                    items:
                      type: object
                      required:
                        - clusterId
                        - members
                        - keys
                        - bytes
                        - requestsPerSecond
                        - number
                        - phase
                        - available
                        - leader
                        - revision
                        - freeBytes
                      properties:
                        clusterId:
                          type: string
                          pattern: ^[0-9a-f]{32}$
                        members:
                          type: array
                          items:
                            type: object
                            required:
                              - name
                              - peerAddress
                            properties:
                              name:
                                type: string
                                minLength: 1
                                maxLength: 300
                              peerAddress:
                                type: string
                                minLength: 1
                                maxLength: 300
                            additionalProperties: false
                          minItems: 1
                          maxItems: 16
                        keys:
                          type: integer
                          minimum: 0
                        bytes:
                          type: integer
                          minimum: 0
                        requestsPerSecond:
                          type: integer
                          minimum: 0
                        number:
                          type: integer
                          minimum: 0
                        phase:
                          enum:
                            - filling
                            - active
                            - draining
                        available:
                          type: boolean
                        leader:
                          anyOf:
                            - type: string
                            - type: "null"
                        revision:
                          type: integer
                          minimum: 0
                        freeBytes:
                          type: integer
                          minimum: 0
                  ranges:
                    type: array
                    items:
                      type: object
                      required:
                        - start
                        - end
                        - keys
                        - bytes
                        - requestsPerSecond
                        - shard
                      properties:
                        start:
                          type: object
                          properties:
                            key:
                              type: string
                            keyBase64:
                              type: string
                        end:
                          anyOf:
                            - type: object
                              properties:
                                key:
                                  type: string
                                keyBase64:
                                  type: string
                            - type: "null"
                        keys:
                          type: integer
                          minimum: 0
                        bytes:
                          type: integer
                          minimum: 0
                        requestsPerSecond:
                          type: integer
                          minimum: 0
                        shard:
                          type: integer
                          minimum: 0
                  requested:
                    anyOf:
                      - type: object
                        required:
                          - start
                          - end
                          - shard
                        properties:
                          start:
                            type: object
                            properties:
                              key:
                                type: string
                              keyBase64:
                                type: string
                          end:
                            anyOf:
                              - type: object
                                properties:
                                  key:
                                    type: string
                                  keyBase64:
                                    type: string
                              - type: "null"
                          shard:
                            type: integer
                            minimum: 0
                      - type: "null"
                  move:
                    anyOf:
                      - type: object
                        required:
                          - start
                          - end
                          - id
                          - from
                          - to
                          - reason
                          - phase
                          - copiedBytes
                          - totalBytes
                          - startedAt
                          - cancelReason
                        properties:
                          start:
                            type: object
                            properties:
                              key:
                                type: string
                              keyBase64:
                                type: string
                          end:
                            anyOf:
                              - type: object
                                properties:
                                  key:
                                    type: string
                                  keyBase64:
                                    type: string
                              - type: "null"
                          id:
                            type: integer
                            minimum: 0
                          from:
                            type: integer
                            minimum: 0
                          to:
                            type: integer
                            minimum: 0
                          reason:
                            enum:
                              - manual
                              - fill
                              - drain
                              - gather
                              - bytes
                              - requests
                          phase:
                            enum:
                              - copying
                              - switching
                              - purging
                              - canceling
                              - finished
                              - canceled
                          copiedBytes:
                            type: integer
                            minimum: 0
                          totalBytes:
                            type: integer
                            minimum: 0
                          startedAt:
                            type: string
                          cancelReason:
                            type: string
                      - type: "null"
                  lastMove:
                    anyOf:
                      - type: object
                        required:
                          - start
                          - end
                          - id
                          - from
                          - to
                          - reason
                          - phase
                          - copiedBytes
                          - totalBytes
                          - startedAt
                          - cancelReason
                        properties:
                          start:
                            type: object
                            properties:
                              key:
                                type: string
                              keyBase64:
                                type: string
                          end:
                            anyOf:
                              - type: object
                                properties:
                                  key:
                                    type: string
                                  keyBase64:
                                    type: string
                              - type: "null"
                          id:
                            type: integer
                            minimum: 0
                          from:
                            type: integer
                            minimum: 0
                          to:
                            type: integer
                            minimum: 0
                          reason:
                            enum:
                              - manual
                              - fill
                              - drain
                              - gather
                              - bytes
                              - requests
                          phase:
                            enum:
                              - copying
                              - switching
                              - purging
                              - canceling
                              - finished
                              - canceled
                          copiedBytes:
                            type: integer
                            minimum: 0
                          totalBytes:
                            type: integer
                            minimum: 0
                          startedAt:
                            type: string
                          cancelReason:
                            type: string
                      - type: "null"
                  hotspots:
                    type: array
                    items:
                      type: object
                      required:
                        - shard
                        - kind
                        - partition
                      properties:
                        shard:
                          type: integer
                          minimum: 0
                        kind:
                          enum:
                            - hot
                            - large
                        partition:
                          anyOf:
                            - type: object
                              properties:
                                key:
                                  type: string
                                keyBase64:
                                  type: string
                            - type: "null"
        default:
          description: A problem document (RFC 9457)
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/Problem"
  /v1/backup:
    get:
      operationId: getV1Backup
      summary: Get the restorable periods, and the state of archiving
      description: Requires the verb `admin`.
      parameters:
        - schema:
            type: integer
            minimum: 1
          in: query
          name: timeout
          required: false
          description: Request deadline in milliseconds
        - schema:
            type: integer
            minimum: 1
          in: header
          name: X-KV-Timeout-Ms
          required: false
          description: Request deadline in milliseconds
      responses:
        "200":
          description: OK
          content:
            application/json:
              schema:
                description: OK
                type: object
                required:
                  - timeline
                  - parent
                  - otherTimelines
                  - periods
                  - shards
                properties:
                  timeline:
                    type: string
                  parent:
                    anyOf:
                      - type: object
                        required:
                          - revision
                          - timeMs
                          - timeline
                          - origin
                        properties:
                          revision:
                            type: integer
                            minimum: 0
                          timeMs:
                            type: integer
                            minimum: 0
                          timeline:
                            type: string
                          origin:
                            enum:
                              - blank
                              - restore
                              - promotion
                              - snapshot
                              - recovery
                              - branch
                              - resume
                      - type: "null"
                  otherTimelines:
                    type: array
                    items:
                      type: object
                      required:
                        - timeline
                        - name
                        - namespace
                      properties:
                        timeline:
                          type: string
                        name:
                          type: string
                        namespace:
                          type: string
                  periods:
                    type: array
                    items:
                      type: object
                      required:
                        - from
                        - to
                      properties:
                        from:
                          type: object
                          required:
                            - revision
                            - timeMs
                          properties:
                            revision:
                              type: integer
                              minimum: 0
                            timeMs:
                              type: integer
                              minimum: 0
                        to:
                          type: object
                          required:
                            - revision
                            - timeMs
                          properties:
                            revision:
                              type: integer
                              minimum: 0
                            timeMs:
                              type: integer
                              minimum: 0
                  shards:
                    type: array
                    items:
                      type: object
                      required:
                        - shard
                        - clusterId
                        - isEnabled
                        - isListed
                        - isFlushing
                        - demotedAt
                        - demotion
                        - revision
                        - archivedRevision
                        - lagMs
                        - logShare
                        - isRestorable
                        - periods
                        - fullBackups
                        - nextFullMs
                        - runningFull
                        - lastTest
                        - keysNeeded
                        - hasKeyRecovery
                        - problems
                      properties:
                        shard:
                          type: integer
                          minimum: 0
                        clusterId:
                          type: string
                        isEnabled:
                          type: boolean
                        isListed:
                          type: boolean
                        isFlushing:
                          type: boolean
                        demotedAt:
                          anyOf:
                            - type: integer
                              minimum: 0
                            - type: "null"
                        demotion:
                          enum:
                            - none
                            - demoted
                            - canceling
                            - replaced
                        revision:
                          type: integer
                          minimum: 0
                        archivedRevision:
                          type: integer
                          minimum: 0
                        lagMs:
                          type: integer
                          minimum: 0
                        logShare:
                          type: number
                        isRestorable:
                          type: boolean
                        periods:
                          type: array
                          items:
                            type: object
                            required:
                              - from
                              - to
                            properties:
                              from:
                                type: object
                                required:
                                  - revision
                                  - timeMs
                                properties:
                                  revision:
                                    type: integer
                                    minimum: 0
                                  timeMs:
                                    type: integer
                                    minimum: 0
                              to:
                                type: object
                                required:
                                  - revision
                                  - timeMs
                                properties:
                                  revision:
                                    type: integer
                                    minimum: 0
                                  timeMs:
                                    type: integer
                                    minimum: 0
                        fullBackups:
                          type: array
                          items:
                            type: object
                            required:
                              - revision
                              - timeMs
                              - bytes
                            properties:
                              revision:
                                type: integer
                                minimum: 0
                              timeMs:
                                type: integer
                                minimum: 0
                              bytes:
                                type: integer
                                minimum: 0
                        nextFullMs:
                          anyOf:
                            - type: integer
                              minimum: 0
                            - type: "null"
                        runningFull:
                          anyOf:
                            - type: object
                              required:
                                - bytes
                                - totalBytes
                              properties:
                                bytes:
                                  type: integer
                                  minimum: 0
                                totalBytes:
                                  type: integer
                                  minimum: 0
                            - type: "null"
                        lastTest:
                          anyOf:
                            - type: object
                              required:
                                - timeMs
                                - durationMs
                                - error
                              properties:
                                timeMs:
                                  type: integer
                                  minimum: 0
                                durationMs:
                                  type: integer
                                  minimum: 0
                                error:
                                  type: string
                            - type: "null"
                        keysNeeded:
                          type: array
                          items:
                            type: string
                        hasKeyRecovery:
                          type: boolean
                        problems:
                          type: array
                          items:
                            type: object
                            required:
                              - task
                              - code
                              - message
                            properties:
                              task:
                                enum:
                                  - log
                                  - full
                                  - list
                                  - delete
                              code:
                                type: string
                              message:
                                type: string
        default:
          description: A problem document (RFC 9457)
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/Problem"
  /v1/backup/flush:
    post:
      operationId: postV1BackupFlush
      summary: Archive everything up to now, and list the archive again
      description: Requires the verb `admin`.
      parameters:
        - schema:
            type: integer
            minimum: 1
          in: query
          name: timeout
          required: false
          description: Request deadline in milliseconds
        - schema:
            type: integer
            minimum: 1
          in: header
          name: X-KV-Timeout-Ms
          required: false
          description: Request deadline in milliseconds
        - schema:
            type: integer
            minimum: 0
            maximum: 999999999
          in: header
          name: X-KV-Elapsed-Ms
          required: false
          description: "Set by proxies: milliseconds already spent, which reduce the deadline"
      responses:
        "200":
          description: OK
          content:
            application/json:
              schema:
                description: OK
                type: object
                required:
                  - timeline
                  - parent
                  - otherTimelines
                  - periods
                  - shards
                properties:
                  timeline:
                    type: string
                  parent:
                    anyOf:
                      - type: object
                        required:
                          - revision
                          - timeMs
                          - timeline
                          - origin
                        properties:
                          revision:
                            type: integer
                            minimum: 0
                          timeMs:
                            type: integer
                            minimum: 0
                          timeline:
                            type: string
                          origin:
                            enum:
                              - blank
                              - restore
                              - promotion
                              - snapshot
                              - recovery
                              - branch
                              - resume
                      - type: "null"
                  otherTimelines:
                    type: array
                    items:
                      type: object
                      required:
                        - timeline
                        - name
                        - namespace
                      properties:
                        timeline:
                          type: string
                        name:
                          type: string
                        namespace:
                          type: string
                  periods:
                    type: array
                    items:
                      type: object
                      required:
                        - from
                        - to
                      properties:
                        from:
                          type: object
                          required:
                            - revision
                            - timeMs
                          properties:
                            revision:
                              type: integer
                              minimum: 0
                            timeMs:
                              type: integer
                              minimum: 0
                        to:
                          type: object
                          required:
                            - revision
                            - timeMs
                          properties:
                            revision:
                              type: integer
                              minimum: 0
                            timeMs:
                              type: integer
                              minimum: 0
                  shards:
                    type: array
                    items:
                      type: object
                      required:
                        - shard
                        - clusterId
                        - isEnabled
                        - isListed
                        - isFlushing
                        - demotedAt
                        - demotion
                        - revision
                        - archivedRevision
                        - lagMs
                        - logShare
                        - isRestorable
                        - periods
                        - fullBackups
                        - nextFullMs
                        - runningFull
                        - lastTest
                        - keysNeeded
                        - hasKeyRecovery
                        - problems
                      properties:
                        shard:
                          type: integer
                          minimum: 0
                        clusterId:
                          type: string
                        isEnabled:
                          type: boolean
                        isListed:
                          type: boolean
                        isFlushing:
                          type: boolean
                        demotedAt:
                          anyOf:
                            - type: integer
                              minimum: 0
                            - type: "null"
                        demotion:
                          enum:
                            - none
                            - demoted
                            - canceling
                            - replaced
                        revision:
                          type: integer
                          minimum: 0
                        archivedRevision:
                          type: integer
                          minimum: 0
                        lagMs:
                          type: integer
                          minimum: 0
                        logShare:
                          type: number
                        isRestorable:
                          type: boolean
                        periods:
                          type: array
                          items:
                            type: object
                            required:
                              - from
                              - to
                            properties:
                              from:
                                type: object
                                required:
                                  - revision
                                  - timeMs
                                properties:
                                  revision:
                                    type: integer
                                    minimum: 0
                                  timeMs:
                                    type: integer
                                    minimum: 0
                              to:
                                type: object
                                required:
                                  - revision
                                  - timeMs
                                properties:
                                  revision:
                                    type: integer
                                    minimum: 0
                                  timeMs:
                                    type: integer
                                    minimum: 0
                        fullBackups:
                          type: array
                          items:
                            type: object
                            required:
                              - revision
                              - timeMs
                              - bytes
                            properties:
                              revision:
                                type: integer
                                minimum: 0
                              timeMs:
                                type: integer
                                minimum: 0
                              bytes:
                                type: integer
                                minimum: 0
                        nextFullMs:
                          anyOf:
                            - type: integer
                              minimum: 0
                            - type: "null"
                        runningFull:
                          anyOf:
                            - type: object
                              required:
                                - bytes
                                - totalBytes
                              properties:
                                bytes:
                                  type: integer
                                  minimum: 0
                                totalBytes:
                                  type: integer
                                  minimum: 0
                            - type: "null"
                        lastTest:
                          anyOf:
                            - type: object
                              required:
                                - timeMs
                                - durationMs
                                - error
                              properties:
                                timeMs:
                                  type: integer
                                  minimum: 0
                                durationMs:
                                  type: integer
                                  minimum: 0
                                error:
                                  type: string
                            - type: "null"
                        keysNeeded:
                          type: array
                          items:
                            type: string
                        hasKeyRecovery:
                          type: boolean
                        problems:
                          type: array
                          items:
                            type: object
                            required:
                              - task
                              - code
                              - message
                            properties:
                              task:
                                enum:
                                  - log
                                  - full
                                  - list
                                  - delete
                              code:
                                type: string
                              message:
                                type: string
        default:
          description: A problem document (RFC 9457)
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/Problem"
  /v1/backup/full:
    post:
      operationId: postV1BackupFull
      summary: Start a full backup to the archive
      description: Requires the verb `admin`.
      parameters:
        - schema:
            type: integer
            minimum: 1
          in: query
          name: timeout
          required: false
          description: Request deadline in milliseconds
        - schema:
            type: integer
            minimum: 1
          in: header
          name: X-KV-Timeout-Ms
          required: false
          description: Request deadline in milliseconds
        - schema:
            type: integer
            minimum: 0
            maximum: 999999999
          in: header
          name: X-KV-Elapsed-Ms
          required: false
          description: "Set by proxies: milliseconds already spent, which reduce the deadline"
      responses:
        "200":
          description: OK
          content:
            application/json:
              schema:
                description: OK
                type: object
                required:
                  - timeline
                  - parent
                  - otherTimelines
                  - periods
                  - shards
                properties:
                  timeline:
                    type: string
                  parent:
                    anyOf:
                      - type: object
                        required:
                          - revision
                          - timeMs
                          - timeline
                          - origin
                        properties:
                          revision:
                            type: integer
                            minimum: 0
                          timeMs:
                            type: integer
                            minimum: 0
                          timeline:
                            type: string
                          origin:
                            enum:
                              - blank
                              - restore
                              - promotion
                              - snapshot
                              - recovery
                              - branch
                              - resume
                      - type: "null"
                  otherTimelines:
                    type: array
                    items:
                      type: object
                      required:
                        - timeline
                        - name
                        - namespace
                      properties:
                        timeline:
                          type: string
                        name:
                          type: string
                        namespace:
                          type: string
                  periods:
                    type: array
                    items:
                      type: object
                      required:
                        - from
                        - to
                      properties:
                        from:
                          type: object
                          required:
                            - revision
                            - timeMs
                          properties:
                            revision:
                              type: integer
                              minimum: 0
                            timeMs:
                              type: integer
                              minimum: 0
                        to:
                          type: object
                          required:
                            - revision
                            - timeMs
                          properties:
                            revision:
                              type: integer
                              minimum: 0
                            timeMs:
                              type: integer
                              minimum: 0
                  shards:
                    type: array
                    items:
                      type: object
                      required:
                        - shard
                        - clusterId
                        - isEnabled
                        - isListed
                        - isFlushing
                        - demotedAt
                        - demotion
                        - revision
                        - archivedRevision
                        - lagMs
                        - logShare
                        - isRestorable
                        - periods
                        - fullBackups
                        - nextFullMs
                        - runningFull
                        - lastTest
                        - keysNeeded
                        - hasKeyRecovery
                        - problems
                      properties:
                        shard:
                          type: integer
                          minimum: 0
                        clusterId:
                          type: string
                        isEnabled:
                          type: boolean
                        isListed:
                          type: boolean
                        isFlushing:
                          type: boolean
                        demotedAt:
                          anyOf:
                            - type: integer
                              minimum: 0
                            - type: "null"
                        demotion:
                          enum:
                            - none
                            - demoted
                            - canceling
                            - replaced
                        revision:
                          type: integer
                          minimum: 0
                        archivedRevision:
                          type: integer
                          minimum: 0
                        lagMs:
                          type: integer
                          minimum: 0
                        logShare:
                          type: number
                        isRestorable:
                          type: boolean
                        periods:
                          type: array
                          items:
                            type: object
                            required:
                              - from
                              - to
                            properties:
                              from:
                                type: object
                                required:
                                  - revision
                                  - timeMs
                                properties:
                                  revision:
                                    type: integer
                                    minimum: 0
                                  timeMs:
                                    type: integer
                                    minimum: 0
                              to:
                                type: object
                                required:
                                  - revision
                                  - timeMs
                                properties:
                                  revision:
                                    type: integer
                                    minimum: 0
                                  timeMs:
                                    type: integer
                                    minimum: 0
                        fullBackups:
                          type: array
                          items:
                            type: object
                            required:
                              - revision
                              - timeMs
                              - bytes
                            properties:
                              revision:
                                type: integer
                                minimum: 0
                              timeMs:
                                type: integer
                                minimum: 0
                              bytes:
                                type: integer
                                minimum: 0
                        nextFullMs:
                          anyOf:
                            - type: integer
                              minimum: 0
                            - type: "null"
                        runningFull:
                          anyOf:
                            - type: object
                              required:
                                - bytes
                                - totalBytes
                              properties:
                                bytes:
                                  type: integer
                                  minimum: 0
                                totalBytes:
                                  type: integer
                                  minimum: 0
                            - type: "null"
                        lastTest:
                          anyOf:
                            - type: object
                              required:
                                - timeMs
                                - durationMs
                                - error
                              properties:
                                timeMs:
                                  type: integer
                                  minimum: 0
                                durationMs:
                                  type: integer
                                  minimum: 0
                                error:
                                  type: string
                            - type: "null"
                        keysNeeded:
                          type: array
                          items:
                            type: string
                        hasKeyRecovery:
                          type: boolean
                        problems:
                          type: array
                          items:
                            type: object
                            required:
                              - task
                              - code
                              - message
                            properties:
                              task:
                                enum:
                                  - log
                                  - full
                                  - list
                                  - delete
                              code:
                                type: string
                              message:
                                type: string
        default:
          description: A problem document (RFC 9457)
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/Problem"
  /v1/backup/demote:
    post:
      operationId: postV1BackupDemote
      summary: Make the store read-only, so that a standby can take over without loss
      description: Requires the verb `admin`.
      parameters:
        - schema:
            type: integer
            minimum: 1
          in: query
          name: timeout
          required: false
          description: Request deadline in milliseconds
        - schema:
            type: integer
            minimum: 1
          in: header
          name: X-KV-Timeout-Ms
          required: false
          description: Request deadline in milliseconds
        - schema:
            type: integer
            minimum: 0
            maximum: 999999999
          in: header
          name: X-KV-Elapsed-Ms
          required: false
          description: "Set by proxies: milliseconds already spent, which reduce the deadline"
      responses:
        "200":
          description: OK
          content:
            application/json:
              schema:
                description: OK
                type: object
                required:
                  - timeline
                  - parent
                  - otherTimelines
                  - periods
                  - shards
                properties:
                  timeline:
                    type: string
                  parent:
                    anyOf:
                      - type: object
                        required:
                          - revision
                          - timeMs
                          - timeline
                          - origin
                        properties:
                          revision:
                            type: integer
                            minimum: 0
                          timeMs:
                            type: integer
                            minimum: 0
                          timeline:
                            type: string
                          origin:
                            enum:
                              - blank
                              - restore
                              - promotion
                              - snapshot
                              - recovery
                              - branch
                              - resume
                      - type: "null"
                  otherTimelines:
                    type: array
                    items:
                      type: object
                      required:
                        - timeline
                        - name
                        - namespace
                      properties:
                        timeline:
                          type: string
                        name:
                          type: string
                        namespace:
                          type: string
                  periods:
                    type: array
                    items:
                      type: object
                      required:
                        - from
                        - to
                      properties:
                        from:
                          type: object
                          required:
                            - revision
                            - timeMs
                          properties:
                            revision:
                              type: integer
                              minimum: 0
                            timeMs:
                              type: integer
                              minimum: 0
                        to:
                          type: object
                          required:
                            - revision
                            - timeMs
                          properties:
                            revision:
                              type: integer
                              minimum: 0
                            timeMs:
                              type: integer
                              minimum: 0
                  shards:
                    type: array
                    items:
                      type: object
                      required:
                        - shard
                        - clusterId
                        - isEnabled
                        - isListed
                        - isFlushing
                        - demotedAt
                        - demotion
                        - revision
                        - archivedRevision
                        - lagMs
                        - logShare
                        - isRestorable
                        - periods
                        - fullBackups
                        - nextFullMs
                        - runningFull
                        - lastTest
                        - keysNeeded
                        - hasKeyRecovery
                        - problems
                      properties:
                        shard:
                          type: integer
                          minimum: 0
                        clusterId:
                          type: string
                        isEnabled:
                          type: boolean
                        isListed:
                          type: boolean
                        isFlushing:
                          type: boolean
                        demotedAt:
                          anyOf:
                            - type: integer
                              minimum: 0
                            - type: "null"
                        demotion:
                          enum:
                            - none
                            - demoted
                            - canceling
                            - replaced
                        revision:
                          type: integer
                          minimum: 0
                        archivedRevision:
                          type: integer
                          minimum: 0
                        lagMs:
                          type: integer
                          minimum: 0
                        logShare:
                          type: number
                        isRestorable:
                          type: boolean
                        periods:
                          type: array
                          items:
                            type: object
                            required:
                              - from
                              - to
                            properties:
                              from:
                                type: object
                                required:
                                  - revision
                                  - timeMs
                                properties:
                                  revision:
                                    type: integer
                                    minimum: 0
                                  timeMs:
                                    type: integer
                                    minimum: 0
                              to:
                                type: object
                                required:
                                  - revision
                                  - timeMs
                                properties:
                                  revision:
                                    type: integer
                                    minimum: 0
                                  timeMs:
                                    type: integer
                                    minimum: 0
                        fullBackups:
                          type: array
                          items:
                            type: object
                            required:
                              - revision
                              - timeMs
                              - bytes
                            properties:
                              revision:
                                type: integer
                                minimum: 0
                              timeMs:
                                type: integer
                                minimum: 0
                              bytes:
                                type: integer
                                minimum: 0
                        nextFullMs:
                          anyOf:
                            - type: integer
                              minimum: 0
                            - type: "null"
                        runningFull:
                          anyOf:
                            - type: object
                              required:
                                - bytes
                                - totalBytes
                              properties:
                                bytes:
                                  type: integer
                                  minimum: 0
                                totalBytes:
                                  type: integer
                                  minimum: 0
                            - type: "null"
                        lastTest:
                          anyOf:
                            - type: object
                              required:
                                - timeMs
                                - durationMs
                                - error
                              properties:
                                timeMs:
                                  type: integer
                                  minimum: 0
                                durationMs:
                                  type: integer
                                  minimum: 0
                                error:
                                  type: string
                            - type: "null"
                        keysNeeded:
                          type: array
                          items:
                            type: string
                        hasKeyRecovery:
                          type: boolean
                        problems:
                          type: array
                          items:
                            type: object
                            required:
                              - task
                              - code
                              - message
                            properties:
                              task:
                                enum:
                                  - log
                                  - full
                                  - list
                                  - delete
                              code:
                                type: string
                              message:
                                type: string
        default:
          description: A problem document (RFC 9457)
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/Problem"
  /v1/backup/promote:
    post:
      operationId: postV1BackupPromote
      summary: Make a demoted store accept writes again, once that is archived
      description: Requires the verb `admin`.
      parameters:
        - schema:
            type: boolean
          in: query
          name: force
          required: false
          description: "Don't wait until the end of the demotion is archived. Stop all standbys first: a
            planned promotion could otherwise succeed without the writes that follow."
        - schema:
            type: integer
            minimum: 1
          in: query
          name: timeout
          required: false
          description: Request deadline in milliseconds
        - schema:
            type: integer
            minimum: 1
          in: header
          name: X-KV-Timeout-Ms
          required: false
          description: Request deadline in milliseconds
        - schema:
            type: integer
            minimum: 0
            maximum: 999999999
          in: header
          name: X-KV-Elapsed-Ms
          required: false
          description: "Set by proxies: milliseconds already spent, which reduce the deadline"
      responses:
        "200":
          description: OK
          content:
            application/json:
              schema:
                description: OK
                type: object
                required:
                  - timeline
                  - parent
                  - otherTimelines
                  - periods
                  - shards
                properties:
                  timeline:
                    type: string
                  parent:
                    anyOf:
                      - type: object
                        required:
                          - revision
                          - timeMs
                          - timeline
                          - origin
                        properties:
                          revision:
                            type: integer
                            minimum: 0
                          timeMs:
                            type: integer
                            minimum: 0
                          timeline:
                            type: string
                          origin:
                            enum:
                              - blank
                              - restore
                              - promotion
                              - snapshot
                              - recovery
                              - branch
                              - resume
                      - type: "null"
                  otherTimelines:
                    type: array
                    items:
                      type: object
                      required:
                        - timeline
                        - name
                        - namespace
                      properties:
                        timeline:
                          type: string
                        name:
                          type: string
                        namespace:
                          type: string
                  periods:
                    type: array
                    items:
                      type: object
                      required:
                        - from
                        - to
                      properties:
                        from:
                          type: object
                          required:
                            - revision
                            - timeMs
                          properties:
                            revision:
                              type: integer
                              minimum: 0
                            timeMs:
                              type: integer
                              minimum: 0
                        to:
                          type: object
                          required:
                            - revision
                            - timeMs
                          properties:
                            revision:
                              type: integer
                              minimum: 0
                            timeMs:
                              type: integer
                              minimum: 0
                  shards:
                    type: array
                    items:
                      type: object
                      required:
                        - shard
                        - clusterId
                        - isEnabled
                        - isListed
                        - isFlushing
                        - demotedAt
                        - demotion
                        - revision
                        - archivedRevision
                        - lagMs
                        - logShare
                        - isRestorable
                        - periods
                        - fullBackups
                        - nextFullMs
                        - runningFull
                        - lastTest
                        - keysNeeded
                        - hasKeyRecovery
                        - problems
                      properties:
                        shard:
                          type: integer
                          minimum: 0
                        clusterId:
                          type: string
                        isEnabled:
                          type: boolean
                        isListed:
                          type: boolean
                        isFlushing:
                          type: boolean
                        demotedAt:
                          anyOf:
                            - type: integer
                              minimum: 0
                            - type: "null"
                        demotion:
                          enum:
                            - none
                            - demoted
                            - canceling
                            - replaced
                        revision:
                          type: integer
                          minimum: 0
                        archivedRevision:
                          type: integer
                          minimum: 0
                        lagMs:
                          type: integer
                          minimum: 0
                        logShare:
                          type: number
                        isRestorable:
                          type: boolean
                        periods:
                          type: array
                          items:
                            type: object
                            required:
                              - from
                              - to
                            properties:
                              from:
                                type: object
                                required:
                                  - revision
                                  - timeMs
                                properties:
                                  revision:
                                    type: integer
                                    minimum: 0
                                  timeMs:
                                    type: integer
                                    minimum: 0
                              to:
                                type: object
                                required:
                                  - revision
                                  - timeMs
                                properties:
                                  revision:
                                    type: integer
                                    minimum: 0
                                  timeMs:
                                    type: integer
                                    minimum: 0
                        fullBackups:
                          type: array
                          items:
                            type: object
                            required:
                              - revision
                              - timeMs
                              - bytes
                            properties:
                              revision:
                                type: integer
                                minimum: 0
                              timeMs:
                                type: integer
                                minimum: 0
                              bytes:
                                type: integer
                                minimum: 0
                        nextFullMs:
                          anyOf:
                            - type: integer
                              minimum: 0
                            - type: "null"
                        runningFull:
                          anyOf:
                            - type: object
                              required:
                                - bytes
                                - totalBytes
                              properties:
                                bytes:
                                  type: integer
                                  minimum: 0
                                totalBytes:
                                  type: integer
                                  minimum: 0
                            - type: "null"
                        lastTest:
                          anyOf:
                            - type: object
                              required:
                                - timeMs
                                - durationMs
                                - error
                              properties:
                                timeMs:
                                  type: integer
                                  minimum: 0
                                durationMs:
                                  type: integer
                                  minimum: 0
                                error:
                                  type: string
                            - type: "null"
                        keysNeeded:
                          type: array
                          items:
                            type: string
                        hasKeyRecovery:
                          type: boolean
                        problems:
                          type: array
                          items:
                            type: object
                            required:
                              - task
                              - code
                              - message
                            properties:
                              task:
                                enum:
                                  - log
                                  - full
                                  - list
                                  - delete
                              code:
                                type: string
                              message:
                                type: string
        default:
          description: A problem document (RFC 9457)
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/Problem"
  /v1/compact:
    post:
      operationId: postV1Compact
      summary: Discard the history before a revision
      description: Requires the verb `admin`.
      requestBody:
        required: true
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/CompactRequest"
      parameters:
        - schema:
            type: integer
            minimum: 1
          in: query
          name: timeout
          required: false
          description: Request deadline in milliseconds
        - schema:
            type: integer
            minimum: 1
          in: header
          name: X-KV-Timeout-Ms
          required: false
          description: Request deadline in milliseconds
        - schema:
            type: integer
            minimum: 0
            maximum: 999999999
          in: header
          name: X-KV-Elapsed-Ms
          required: false
          description: "Set by proxies: milliseconds already spent, which reduce the deadline"
      responses:
        "200":
          description: OK
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/CompactResponse"
        default:
          description: A problem document (RFC 9457)
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/Problem"
  /v1/status:
    get:
      operationId: getV1Status
      summary: Get this node's status and effective configuration
      description: Requires the verb `admin`.
      parameters:
        - schema:
            type: integer
            minimum: 1
          in: query
          name: timeout
          required: false
          description: Request deadline in milliseconds
        - schema:
            type: integer
            minimum: 0
            maximum: 15
          in: query
          name: shard
          required: false
          description: The shard whose leader responds. By default, the node responds for its own shard
        - schema:
            type: integer
            minimum: 1
          in: header
          name: X-KV-Timeout-Ms
          required: false
          description: Request deadline in milliseconds
      responses:
        "200":
          description: OK
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/NodeStatus"
        default:
          description: A problem document (RFC 9457)
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/Problem"
  /v1/maintenance/hash:
    get:
      operationId: getV1MaintenanceHash
      summary: Get the state hash, which is the same on all nodes at the same index
      description: Requires the verb `admin`.
      parameters:
        - schema:
            type: integer
            minimum: 1
          in: query
          name: timeout
          required: false
          description: Request deadline in milliseconds
        - schema:
            type: integer
            minimum: 1
          in: header
          name: X-KV-Timeout-Ms
          required: false
          description: Request deadline in milliseconds
      responses:
        "200":
          description: OK
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/StateHash"
        default:
          description: A problem document (RFC 9457)
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/Problem"
  /v1/maintenance/snapshot:
    get:
      operationId: getV1MaintenanceSnapshot
      summary: Download a backup of the whole state. Values stay encrypted
      description: Requires the verb `admin`.
      parameters:
        - schema:
            type: string
            enum:
              - linearizable
              - stale
          in: query
          name: consistency
          required: false
          description: linearizable (the default), or stale to read this node's own state
        - schema:
            type: integer
            minimum: 0
            maximum: 86400000
          in: query
          name: maxStaleness
          required: false
          description: "With consistency=stale: maximum age of the data, in milliseconds"
        - schema:
            type: integer
            minimum: 1
          in: query
          name: timeout
          required: false
          description: Request deadline in milliseconds
        - schema:
            type: integer
            minimum: 1
          in: header
          name: X-KV-Timeout-Ms
          required: false
          description: Request deadline in milliseconds
      responses:
        "200":
          description: OK
          content:
            application/octet-stream:
              schema:
                type: string
                format: binary
                description: The backup
        default:
          description: A problem document (RFC 9457)
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/Problem"
  /livez:
    get:
      operationId: getLivez
      summary: Check that the process is alive
      parameters:
        - schema:
            type: integer
            minimum: 1
          in: query
          name: timeout
          required: false
          description: Request deadline in milliseconds
        - schema:
            type: integer
            minimum: 1
          in: header
          name: X-KV-Timeout-Ms
          required: false
          description: Request deadline in milliseconds
      security: []
      responses:
        "200":
          description: OK
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Health"
        default:
          description: A problem document (RFC 9457)
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/Problem"
  /startupz:
    get:
      operationId: getStartupz
      summary: Check that the node has recovered its data from disk
      parameters:
        - schema:
            type: integer
            minimum: 1
          in: query
          name: timeout
          required: false
          description: Request deadline in milliseconds
        - schema:
            type: integer
            minimum: 1
          in: header
          name: X-KV-Timeout-Ms
          required: false
          description: Request deadline in milliseconds
      security: []
      responses:
        "200":
          description: OK
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Health"
        "503":
          description: Service Unavailable
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Health"
        default:
          description: A problem document (RFC 9457)
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/Problem"
  /readyz:
    get:
      operationId: getReadyz
      summary: Check that the node serves linearizable reads, and find the leader
      parameters:
        - schema:
            type: integer
            minimum: 1
          in: query
          name: timeout
          required: false
          description: Request deadline in milliseconds
        - schema:
            type: integer
            minimum: 1
          in: header
          name: X-KV-Timeout-Ms
          required: false
          description: Request deadline in milliseconds
      security: []
      responses:
        "200":
          description: OK
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Readiness"
        "503":
          description: Service Unavailable
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Readiness"
        default:
          description: A problem document (RFC 9457)
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/Problem"
  /console:
    get:
      operationId: getConsole
      summary: Get the web console, at this path and every path below it
      parameters:
        - schema:
            type: integer
            minimum: 1
          in: query
          name: timeout
          required: false
          description: Request deadline in milliseconds
        - schema:
            type: integer
            minimum: 1
          in: header
          name: X-KV-Timeout-Ms
          required: false
          description: Request deadline in milliseconds
      security: []
      responses:
        "200":
          description: OK
          content:
            text/html:
              schema:
                type: string
        default:
          description: A problem document (RFC 9457)
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/Problem"
  /:
    get:
      operationId: get
      summary: Redirect to the web console
      parameters:
        - schema:
            type: integer
            minimum: 1
          in: query
          name: timeout
          required: false
          description: Request deadline in milliseconds
        - schema:
            type: integer
            minimum: 1
          in: header
          name: X-KV-Timeout-Ms
          required: false
          description: Request deadline in milliseconds
      security: []
      responses:
        "302":
          description: Found
        default:
          description: A problem document (RFC 9457)
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/Problem"
  /errors/{code}:
    get:
      operationId: getErrorsCode
      summary: Explain an error code, and what to do about it
      parameters:
        - schema:
            type: integer
            minimum: 1
          in: query
          name: timeout
          required: false
          description: Request deadline in milliseconds
        - schema:
            type: string
          in: path
          name: code
          required: true
          description: The code of a problem document
        - schema:
            type: integer
            minimum: 1
          in: header
          name: X-KV-Timeout-Ms
          required: false
          description: Request deadline in milliseconds
      security: []
      responses:
        "200":
          description: OK
          content:
            text/plain:
              schema:
                type: string
        default:
          description: A problem document (RFC 9457)
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/Problem"
servers:
  - url: /
security:
  - token: []
