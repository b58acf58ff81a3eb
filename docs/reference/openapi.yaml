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
          description: What was attempted, with its parameters. Never has a stored value or a secret
        code:
          type: string
          description: A stable code from the error table. A newer server may return other codes
        retryable:
          type: boolean
          description: Whether the request had no effect and may be sent again unchanged
        outcome:
          type: string
          const: unknown
          description: The write may or may not have taken effect
        reason:
          type: string
          description: "CHANGE_REJECTED: the leader's reason, such as `changePending`"
        revision:
          type: integer
          description: For CONDITION_FAILED, the key's modRevision (0 if absent). For revision errors, the limit
        requestId:
          type: string
          description: The request's id, also in the X-Request-Id header and in the node's log
      title: Problem
      description: "Codes: `BAD_REQUEST` 400, `INVALID_KEY` 400, `INVALID_PARAMETER` 400, `INVALID_HEADER`
        400, `UNSUPPORTED_HEADER` 400, `INVALID_JSON` 400, `INVALID_BODY` 400, `INVALID_CONTINUE`
        400, `NOT_FOUND` 404, `METHOD_NOT_ALLOWED` 405, `REQUEST_TIMEOUT` 408, `BODY_TOO_LARGE` 413,
        `KEY_TOO_LARGE` 413, `VALUE_TOO_LARGE` 413, `BATCH_TOO_LARGE` 413, `UNSUPPORTED_MEDIA_TYPE`
        415, `UNSUPPORTED_ENCODING` 415, `EXPECTATION_FAILED` 417, `HEADERS_TOO_LARGE` 431,
        `UNAUTHENTICATED` 401, `TOKEN_INVALID` 401, `TOKEN_EXPIRED` 401, `TOKEN_NOT_YET_VALID` 401,
        `LOGIN_FAILED` 401, `FORBIDDEN` 403, `LIMIT_REACHED` 429, `USER_NOT_FOUND` 404,
        `USER_EXISTS` 409, `ROLE_NOT_FOUND` 404, `ROLE_EXISTS` 409, `ROLE_NOT_GRANTED` 409,
        `PERMISSION_NOT_GRANTED` 409, `TOO_MANY_USERS` 409, `KEY_NOT_FOUND` 404, `CONDITION_FAILED`
        412, `DUPLICATE_KEY` 422, `IDEMPOTENCY_KEY_REUSED` 422, `RANGE_TOO_LARGE` 422,
        `LEASE_EXISTS` 409, `LEASE_NOT_FOUND` 404, `LEASE_FULL` 422, `TOO_MANY_LEASES` 409,
        `QUOTA_EXCEEDED` 409, `REVISION_IN_FUTURE` 400, `REVISION_COMPACTED` 410, `MEMBER_NOT_FOUND`
        404, `ALREADY_BOOTSTRAPPED` 409, `STALE_ADMISSION` 409, `CHANGE_REJECTED` 409, `INTERNAL`
        500, `VALUE_UNREADABLE` 500, `NO_LEADER` 503, `SHARD_UNAVAILABLE` 503, `OVERLOADED` 503,
        `SHUTTING_DOWN` 503, `NOT_BOOTSTRAPPED` 503, `STARTING` 503, `REMOVED` 503, `CORRUPT` 503,
        `ROLLED_BACK` 503, `NEWER_VERSION` 503, `IMPORT_IN_PROGRESS` 503, `DEMOTED` 409,
        `BACKUP_DISABLED` 409, `SHARDING_INVALID` 400, `SHARDING_CONFLICT` 409, `IMPORT_CONFLICT`
        409, `IMPORT_SHARDED` 409, `IMPORT_INVALID` 422, `UPGRADE_PENDING` 503,
        `SEALING_KEY_MISSING` 503, `STALENESS_EXCEEDED` 503, `DEADLINE_EXCEEDED` 504,
        `OUTCOME_UNKNOWN` 504, `NO_NODE` 503, `NODE_LOST` 502"
    PutResponse:
      type: object
      required:
        - revision
        - created
      properties:
        revision:
          type: integer
          minimum: 0
          description: Revision of this change; also the key's new modRevision
        created:
          type: boolean
          description: Whether the put created the key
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
          description: The number of deleted keys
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
          description: The revision that was read. Every page of one list has the same revision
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
                description: The value in base64. Absent with `keysOnly`
              modRevision:
                type: integer
                description: Revision of the last change
              createRevision:
                type: integer
                description: Revision at which the key was created
              version:
                type: integer
                description: The number of writes since the key was created, starting at 1
              lease:
                type: string
                description: The ID of the key's lease. Absent if the key has none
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
          description: "With `delimiter`: the common prefixes of the other keys, up to the next delimiter, in
            order. Each counts as one item of the page"
        continue:
          type: string
          description: Opaque; send it back for the next page. Absent on the last
        count:
          type: integer
          description: "With `count=true`: keys from the start of this page on"
        countTruncated:
          type: boolean
          description: Present and true if there are more keys than were counted
      title: ListPage
    RevisionAtTime:
      type: object
      required:
        - revision
        - timeMs
      properties:
        revision:
          anyOf:
            - type: integer
            - type: "null"
          description: It may be compacted. Null if the node's record starts later
        timeMs:
          type: integer
          description: When the node had this revision, or else when its record starts, in Unix ms
      title: RevisionAtTime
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
          description: The number of deletes whose key existed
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
                  description: The value in base64. Absent with `keysOnly`
                modRevision:
                  type: integer
                  description: Revision of the last change
                createRevision:
                  type: integer
                  description: Revision at which the key was created
                version:
                  type: integer
                  description: The number of writes since the key was created, starting at 1
                lease:
                  type: string
                  description: The ID of the key's lease. Absent if the key has none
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
                    description: The value in base64. Absent with `keysOnly`
                  modRevision:
                    type: integer
                    description: Revision of the last change
                  createRevision:
                    type: integer
                    description: Revision at which the key was created
                  version:
                    type: integer
                    description: The number of writes since the key was created, starting at 1
                  lease:
                    type: string
                    description: The ID of the key's lease. Absent if the key has none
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
                    description: The value in base64. Absent with `keysOnly`
                  modRevision:
                    type: integer
                    description: Revision of the last change
                  createRevision:
                    type: integer
                    description: Revision at which the key was created
                  version:
                    type: integer
                    description: The number of writes since the key was created, starting at 1
                  lease:
                    type: string
                    description: The ID of the key's lease. Absent if the key has none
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
              description: Whether all comparisons held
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
          description: Whether all comparisons held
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
              description: If true, the range covers all keys that start with the given key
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
              description: If true, the range covers all keys that start with the given key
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
                        description: If true, the range covers all keys that start with the given key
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
                        description: If true, the range covers all keys that start with the given key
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
                        description: If true, the range covers all keys that start with the given key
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
                        description: A lease ID, or 0 for no lease. A decimal string can hold all 64 bits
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
                        description: If true, the range covers all keys that start with the given key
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
                        description: The value to compare with, in base64. False for a key that doesn't exist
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
              description: Executed if a comparison fails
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
                    description: If true, the range covers all keys that start with the given key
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
                    description: If true, the range covers all keys that start with the given key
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
                    description: If true, the range covers all keys that start with the given key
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
                    description: A lease ID, or 0 for no lease. A decimal string can hold all 64 bits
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
                    description: If true, the range covers all keys that start with the given key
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
                    description: The value to compare with, in base64. False for a key that doesn't exist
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
          description: Executed if a comparison fails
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
        creatorPrefix:
          type: string
          description: The prefix of all keys that its creator could write. Only in an administrator's list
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
          description: 1 to 2^64 - 1. By default, the node picks one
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
              creatorPrefix:
                type: string
                description: The prefix of all keys that its creator could write. Only in an administrator's list
            title: LeaseSummary
          description: The leases, sorted by ID
        next:
          type: string
          pattern: ^[0-9]{1,20}$
          description: Send it as `from` for the next page. Absent on the last page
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
                description: The key, when it is UTF-8
              keyBase64:
                type: string
                description: The key in base64, when it is not UTF-8
        creator:
          type: string
          description: The subject and address of the client that created the lease. Only for administrators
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
          description: The shard described here. Omitted unless the store has several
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
              enum:
                - leader
                - follower
                - candidate
                - learner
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
            lineage:
              type: object
              required:
                - index
                - term
                - epochs
              properties:
                index:
                  type: integer
                  minimum: 0
                  description: Index of the last entry that the member knows to be committed
                term:
                  type: integer
                  minimum: 0
                  description: Term of that entry
                epochs:
                  type: array
                  items:
                    type: object
                    required:
                      - term
                      - id
                      - firstIndex
                      - startedAtMs
                    properties:
                      term:
                        type: integer
                        minimum: 0
                        description: The leader's term
                      id:
                        type: integer
                        minimum: 0
                        description: A random number that the leader drew
                      firstIndex:
                        type: integer
                        minimum: 0
                        description: Index of the leader's first entry
                      startedAtMs:
                        type: integer
                        minimum: 0
                        description: The leader's clock at its election, in ms since 1970
                  description: The latest epochs up to that entry, oldest first and without gaps
              description: Which leaders wrote the member's log. It tells two histories of a cluster apart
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
          description: The leader, as far as this node knows; null if there is none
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
                description: Picked at random by the node while it is blank; GET /v1/status reports it. Peers reject
                  any other, such as that of a node that lost its data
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
                description: A learner that an administrator demoted. It isn't promoted automatically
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
                description: Highest durable log index. Only in the leader's response
              healthy:
                type: boolean
                description: The member responded within the last election timeout. Only in the leader's response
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
                description: Picked at random by the node while it is blank; GET /v1/status reports it. Peers reject
                  any other, such as that of a node that lost its data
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
                description: A learner that an administrator demoted. It isn't promoted automatically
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
                description: Picked at random by the node while it is blank; GET /v1/status reports it. Peers reject
                  any other, such as that of a node that lost its data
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
                description: A learner that an administrator demoted. It isn't promoted automatically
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
                description: Highest durable log index. Only in the leader's response
              healthy:
                type: boolean
                description: The member responded within the last election timeout. Only in the leader's response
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
          description: Log index of the change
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
                description: Picked at random by the node while it is blank; GET /v1/status reports it. Peers reject
                  any other, such as that of a node that lost its data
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
                description: A learner that an administrator demoted. It isn't promoted automatically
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
          description: Picked at random by the node while it is blank; GET /v1/status reports it. Peers reject
            any other, such as that of a node that lost its data
        featureVersionSupported:
          type: integer
          minimum: 0
          description: The node's highest feature version, from `GET /v1/status`. Rejected if it's too old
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
          description: Log index of the change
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
          description: The leader, as far as this node knows; null if there is none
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
                description: Total number of watches, including those that `groups` omits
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
                      enum:
                        - key
                        - prefix
                        - range
                      description: "What is watched: the key `start`, the keys with that prefix, or [`start`, `end`)"
                    start:
                      type: object
                      properties:
                        key:
                          type: string
                          description: The key, when it is UTF-8
                        keyBase64:
                          type: string
                          description: The key in base64, when it is not UTF-8
                    end:
                      type: object
                      properties:
                        key:
                          type: string
                          description: The key, when it is UTF-8
                        keyBase64:
                          type: string
                          description: The key in base64, when it is not UTF-8
                      description: Exclusive end of a range. Empty means no upper bound
                    watches:
                      type: integer
                    behind:
                      type: integer
                      description: Revisions that haven't been sent to the slowest watch yet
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
          description: Members that didn't respond, and why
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
                description: The member's clock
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
                      enum:
                        - client
                        - peer
                    notBefore:
                      type: string
                      format: date-time
                      description: Start of the validity period
                    notAfter:
                      type: string
                      format: date-time
                      description: End of the validity period
                    renewals:
                      type: integer
                      description: How many times the certificate was replaced since the node started
                    isStale:
                      type: boolean
                      description: Whether the certificate's files have changed, but the new ones can't be used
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
                        description: Entries since the node started
                      lost:
                        type: integer
                        description: Entries that were dropped because the queue was full
                      isFailing:
                        type: boolean
                        description: Whether the audit log can't be written now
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
                        description: The audit log's last seal. Null if this process hasn't written one
                  - type: "null"
                description: The state of the audit log. Null if the audit log is disabled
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
                    description: ID of the key that the cluster encrypts new values with; null while it isn't known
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
                          enum:
                            - featureVersion
                            - sealingKey
                          description: An upgrade, or the rotation of the encryption key
                        to:
                          type: string
                          description: The feature version, or the id of the key
                        awaited:
                          type: array
                          items:
                            type: string
                          description: The names of the members that don't support the change yet, or are unreachable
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
                        description: Keys whose values use the current encryption key. Null until re-encryption has begun
                      historyRevision:
                        anyOf:
                          - type: integer
                          - type: "null"
                        description: Set once current values are re-encrypted. History before this revision needs older keys
                      unreadable:
                        type: object
                        required:
                          - reason
                        properties:
                          key:
                            type: string
                            description: The key, when it is UTF-8
                          keyBase64:
                            type: string
                            description: The key in base64, when it is not UTF-8
                          reason:
                            type: string
                            description: Why the value can't be decrypted
                        description: A value that can't be re-encrypted, which blocks a key rotation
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
                      description: How much of each node one client may use. An omitted limit means unlimited
                    requests:
                      type: integer
                      description: Requests in flight
                    watches:
                      type: integer
                    leases:
                      type: integer
                      description: Leases created through this node. Some may have expired
                    requestsServed:
                      type: integer
                      description: Requests served since the node first saw the client
                    bytesServed:
                      type: integer
                      description: Bytes of request bodies and responses since the node first saw the client
                    rejected:
                      type: integer
                      description: Requests over a limit since the node first saw the client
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
          description: Members that didn't respond, and why
      title: ClusterSecurity
    ClusterTenants:
      type: object
      required:
        - tenants
        - members
        - silent
      properties:
        tenants:
          type: array
          items:
            type: object
            required:
              - name
              - prefix
              - users
              - policies
            properties:
              name:
                type: string
                description: The prefix without its outer slashes, or the whole prefix if that is ambiguous
              prefix:
                type: string
                description: The prefix of the tenant's keys
              users:
                type: array
                items:
                  type: string
                description: The users that are confined to the prefix
              policies:
                type: array
                items:
                  type: string
                description: The policies that are confined to it
          description: All tenants, sorted by prefix
        members:
          type: array
          items:
            type: object
            required:
              - name
              - usage
            properties:
              name:
                type: string
              usage:
                type: array
                items:
                  type: object
                  required:
                    - prefix
                    - keys
                    - bytes
                    - requests
                    - watches
                    - rejections
                  properties:
                    prefix:
                      type: string
                      description: The prefix of the tenant's keys
                    keys:
                      type: integer
                      minimum: 0
                      description: The keys on this member's shard, without those of nested tenants
                    bytes:
                      type: integer
                      minimum: 0
                      description: The size of those keys and their encrypted values, without the history
                    requests:
                      type: integer
                      minimum: 0
                      description: The requests that this member has admitted since it started
                    watches:
                      type: integer
                      minimum: 0
                      description: The watches that are open on this member
                    rejections:
                      type: integer
                      minimum: 0
                      description: The requests that a client limit has rejected since the member started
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
          description: Members that didn't respond, and why
      title: ClusterTenants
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
                description: Estimated size of the state on disk, with its history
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
                description: Free and total space of the data volume; null if unknown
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
                    description: One value for each interval; null if there was nothing to measure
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
                      description: When the leader changed, as Unix time in milliseconds
                    term:
                      type: integer
                    leader:
                      anyOf:
                        - type: string
                        - type: "null"
                      description: Name of the new leader; null if there was none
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
          description: Members that didn't respond, and why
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
          description: The token's `sub` claim, or empty if it has none
        issuer:
          type: string
        expiresAt:
          type: string
          format: date-time
          description: When the token expires
        namespace:
          type: string
          minLength: 1
          maxLength: 128
          description: A key prefix that the client sees as the whole store. Grants are relative to it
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
                description: UTF-8. The empty prefix is every key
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
          description: The token's own grants, and those of matching policies and of roles
        ranges:
          type: array
          items:
            type: object
            required:
              - verbs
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
                description: If true, the range covers all keys that start with the given key
              verbs:
                type: array
                items:
                  enum:
                    - read
                    - write
                    - admin
          description: What roles allow on keys and ranges that `grants` can't express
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
          description: How much of each node one client may use. An omitted limit means unlimited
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
                description: The accepted values of each claim. Every listed claim must match; a claim that is a
                  list matches if one of its items does. A dot selects a nested claim, but
                  `kubernetes.io.namespace` is first tried as a single name
                additionalProperties:
                  anyOf:
                    - type: string
                    - type: array
                      items:
                        type: string
                      minItems: 1
              namespace:
                type: string
                minLength: 1
                maxLength: 128
                description: A key prefix that the client sees as the whole store. Grants are relative to it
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
                      description: UTF-8. The empty prefix is every key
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
                description: How much of each node one client may use. An omitted limit means unlimited
              warning:
                type: string
                description: Set if the policy can't match any token. Explains why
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
                enum:
                  - trusted
                  - policies
                description: Whether this key's tokens may grant themselves anything, or only policies do
              fingerprint:
                type: string
                description: Equal on nodes that hold the same key. It reveals nothing about a secret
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
                description: UTF-8. The empty prefix is every key
              keys:
                type: integer
                minimum: 0
                description: Maximum number of keys
              bytes:
                type: integer
                minimum: 0
                description: Maximum size of keys and encrypted values (about 60 bytes more each), without history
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
          description: How much may be stored under each prefix. The filter doesn't apply to quotas
      title: AccessRules
    UserList:
      type: object
      required:
        - users
      properties:
        users:
          type: array
          items:
            type: object
            required:
              - name
              - passwordIds
              - roles
            properties:
              name:
                type: string
              passwordIds:
                type: array
                items:
                  type: string
                description: The first 32 hexadecimal digits of each hash's SHA-256, the newer one first
              roles:
                type: array
                items:
                  type: string
                description: The names of the user's roles
              namespace:
                type: string
                minLength: 1
                maxLength: 128
                description: A key prefix that the client sees as the whole store. Grants are relative to it
              managedBy:
                type: string
                maxLength: 256
                description: The tool that manages it. For information only
            title: UserInfo
      title: UserList
    UserInfo:
      type: object
      required:
        - name
        - passwordIds
        - roles
      properties:
        name:
          type: string
        passwordIds:
          type: array
          items:
            type: string
          description: The first 32 hexadecimal digits of each hash's SHA-256, the newer one first
        roles:
          type: array
          items:
            type: string
          description: The names of the user's roles
        namespace:
          type: string
          minLength: 1
          maxLength: 128
          description: A key prefix that the client sees as the whole store. Grants are relative to it
        managedBy:
          type: string
          maxLength: 256
          description: The tool that manages it. For information only
      title: UserInfo
    UserRequest:
      type: object
      required:
        - roles
      properties:
        passwords:
          type: array
          items:
            type: string
            pattern: ^\$scrypt\$ln=14,r=8,p=1\$[A-Za-z0-9+/]{22}\$[A-Za-z0-9+/]{43}$|^[0-9a-f]{32}$
          maxItems: 2
          description: The newer one first. Each is a hash, or the ID of a password that the user keeps. If
            omitted, the user keeps all. Without any, it needs a client certificate
        roles:
          type: array
          items:
            type: string
          description: The names of the user's roles
        namespace:
          type: string
          minLength: 1
          maxLength: 128
          description: A key prefix that the client sees as the whole store. Grants are relative to it
        managedBy:
          type: string
          maxLength: 256
          description: The tool that manages it. For information only
        ifUnchanged:
          type: object
          required:
            - name
            - passwordIds
            - roles
          properties:
            name:
              type: string
            passwordIds:
              type: array
              items:
                type: string
              description: The first 32 hexadecimal digits of each hash's SHA-256, the newer one first
            roles:
              type: array
              items:
                type: string
              description: The names of the user's roles
            namespace:
              type: string
              minLength: 1
              maxLength: 128
              description: A key prefix that the client sees as the whole store. Grants are relative to it
            managedBy:
              type: string
              maxLength: 256
              description: The tool that manages it. For information only
          title: UserInfo
      title: UserRequest
      additionalProperties: false
    RoleList:
      type: object
      required:
        - roles
      properties:
        roles:
          type: array
          items:
            type: object
            required:
              - name
              - permissions
            properties:
              name:
                type: string
              permissions:
                type: array
                items:
                  type: object
                  required:
                    - verbs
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
                      description: If true, the range covers all keys that start with the given key
                    verbs:
                      type: array
                      items:
                        anyOf:
                          - type: string
                            const: read
                          - type: string
                            const: write
                      minItems: 1
                      maxItems: 2
                  additionalProperties: false
              managedBy:
                type: string
                maxLength: 256
                description: The tool that manages it. For information only
            title: RoleInfo
      title: RoleList
    RoleInfo:
      type: object
      required:
        - name
        - permissions
      properties:
        name:
          type: string
        permissions:
          type: array
          items:
            type: object
            required:
              - verbs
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
                description: If true, the range covers all keys that start with the given key
              verbs:
                type: array
                items:
                  anyOf:
                    - type: string
                      const: read
                    - type: string
                      const: write
                minItems: 1
                maxItems: 2
            additionalProperties: false
        managedBy:
          type: string
          maxLength: 256
          description: The tool that manages it. For information only
      title: RoleInfo
    RoleRequest:
      type: object
      required:
        - permissions
      properties:
        permissions:
          type: array
          items:
            type: object
            required:
              - verbs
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
                description: If true, the range covers all keys that start with the given key
              verbs:
                type: array
                items:
                  anyOf:
                    - type: string
                      const: read
                    - type: string
                      const: write
                minItems: 1
                maxItems: 2
            additionalProperties: false
        managedBy:
          type: string
          maxLength: 256
          description: The tool that manages it. For information only
        ifUnchanged:
          type: object
          required:
            - name
            - permissions
          properties:
            name:
              type: string
            permissions:
              type: array
              items:
                type: object
                required:
                  - verbs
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
                    description: If true, the range covers all keys that start with the given key
                  verbs:
                    type: array
                    items:
                      anyOf:
                        - type: string
                          const: read
                        - type: string
                          const: write
                    minItems: 1
                    maxItems: 2
                additionalProperties: false
            managedBy:
              type: string
              maxLength: 256
              description: The tool that manages it. For information only
          title: RoleInfo
      title: RoleRequest
      additionalProperties: false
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
          description: The oldest revision that can still be read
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
          enum:
            - blank
            - starting
            - serving
            - draining
            - removed
            - corrupt
            - incompatible
            - rolledBack
          description: "`incompatible`: a newer version wrote the node's data, which is intact. `rolledBack`:
            the node has proof that its history lacks committed writes. It may have the only copy of
            others"
        uptimeSeconds:
          type: number
        clusterId:
          anyOf:
            - type: string
            - type: "null"
          description: The cluster's ID. Null while the node is blank
        shard:
          type: integer
          description: The setting `sharding.shard`, if any. Sizes and revisions are this shard's
        incarnation:
          type: string
          description: Identifies this node when it is added. A blank node has a new one after each start
        logBytes:
          type: integer
        stateBytes:
          type: integer
        native:
          type: array
          items:
            type: string
          description: "The parts that the native add-on runs instead of TypeScript: cipher, storage"
        keys:
          type: integer
          description: Keys that exist
        revision:
          type: integer
        compactRevision:
          type: integer
        featureVersion:
          type: integer
          description: Feature version that the whole cluster uses
        featureVersionSupported:
          type: integer
          description: Highest feature version that this node's binary supports
        sealingKey:
          anyOf:
            - type: string
            - type: "null"
          description: ID of the key that the cluster encrypts new values with; null while it isn't known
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
                enum:
                  - featureVersion
                  - sealingKey
                description: An upgrade, or the rotation of the encryption key
              to:
                type: string
                description: The feature version, or the id of the key
              awaited:
                type: array
                items:
                  type: string
                description: The names of the members that don't support the change yet, or are unreachable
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
              description: Keys whose values use the current encryption key. Null until re-encryption has begun
            historyRevision:
              anyOf:
                - type: integer
                - type: "null"
              description: Set once current values are re-encrypted. History before this revision needs older keys
            unreadable:
              type: object
              required:
                - reason
              properties:
                key:
                  type: string
                  description: The key, when it is UTF-8
                keyBase64:
                  type: string
                  description: The key in base64, when it is not UTF-8
                reason:
                  type: string
                  description: Why the value can't be decrypted
              description: A value that can't be re-encrypted, which blocks a key rotation
          description: Encryption keys and the members that need them; only in the leader's response
        certificateNotAfter:
          type: string
          description: When the first of the node's certificates expires (RFC 3339). Omitted without TLS
        alarms:
          type: array
          items:
            type: object
            required:
              - code
              - message
            properties:
              code:
                enum:
                  - DISK_FULL
                  - DISK_LOW
                  - AUDIT_LOG_BLOCKED
                  - IMPORT_IN_PROGRESS
                  - DEMOTED
                  - WRITES_FAILING
                description: >-
                  - DISK_FULL: less than the reserve is free. Puts are rejected, on a leader also
                  other nodes' puts.

                  - DISK_LOW: the disk is filling up, and clients that write a lot are rejected.

                  - AUDIT_LOG_BLOCKED: the audit log can't be written, so audited requests are
                  rejected.

                  - IMPORT_IN_PROGRESS: an import from etcd is unfinished, so other writes are
                  rejected.

                  - DEMOTED: the store is read-only, so that a standby can take over.

                  - WRITES_FAILING: writes keep timing out or are rejected, for any reason.
              message:
                type: string
                description: The alarm's effect and remedy. The text doesn't change while the alarm lasts
          description: Why writes fail on this node; omitted without an alarm
        config:
          type: object
          description: Each setting's effective value by its path, with secrets masked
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
    StoreLoad:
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
              - shard
              - periodMs
              - total
              - clients
              - prefixes
              - keys
              - slow
              - watches
            properties:
              name:
                type: string
              shard:
                type: integer
              periodMs:
                type: number
                description: "The period that the usage covers: 15 to 30 s"
              total:
                type: object
                required:
                  - requests
                  - bytes
                  - rows
                  - rangeMs
                  - ms
                  - conflicts
                properties:
                  requests:
                    type: number
                    description: Number of requests
                  bytes:
                    type: number
                    description: Size of the requests and the responses
                  rows:
                    type: number
                    description: Number of keys that were scanned
                  rangeMs:
                    type: number
                    description: Time to apply writes that compare or delete ranges, whose rows aren't counted
                  ms:
                    type: number
                    description: Sum of the requests' durations, without streams
                  conflicts:
                    type: number
                    description: Number of writes whose condition didn't hold
              clients:
                type: array
                items:
                  type: object
                  required:
                    - subject
                    - issuer
                    - address
                    - requests
                    - bytes
                    - rows
                    - rangeMs
                    - ms
                    - conflicts
                  properties:
                    subject:
                      type: string
                    issuer:
                      type: string
                    tenant:
                      type: string
                      description: Prefix of the client's tenant
                    address:
                      type: string
                      description: IP address from which the client has called
                    requests:
                      type: number
                      description: Number of requests
                    bytes:
                      type: number
                      description: Size of the requests and the responses
                    rows:
                      type: number
                      description: Number of keys that were scanned
                    rangeMs:
                      type: number
                      description: Time to apply writes that compare or delete ranges, whose rows aren't counted
                    ms:
                      type: number
                      description: Sum of the requests' durations, without streams
                    conflicts:
                      type: number
                      description: Number of writes whose condition didn't hold
              prefixes:
                type: array
                items:
                  type: object
                  required:
                    - subject
                    - requests
                    - bytes
                    - rows
                    - rangeMs
                    - ms
                    - conflicts
                  properties:
                    key:
                      type: string
                      description: The key, when it is UTF-8
                    keyBase64:
                      type: string
                      description: The key in base64, when it is not UTF-8
                    subject:
                      type: string
                      description: The client that has caused most of this load, if one has
                    requests:
                      type: number
                      description: Number of requests
                    bytes:
                      type: number
                      description: Size of the requests and the responses
                    rows:
                      type: number
                      description: Number of keys that were scanned
                    rangeMs:
                      type: number
                      description: Time to apply writes that compare or delete ranges, whose rows aren't counted
                    ms:
                      type: number
                      description: Sum of the requests' durations, without streams
                    conflicts:
                      type: number
                      description: Number of writes whose condition didn't hold
                description: Estimated from samples. Prefixes are nested
              keys:
                type: array
                items:
                  type: object
                  required:
                    - subject
                    - requests
                    - bytes
                    - rows
                    - rangeMs
                    - ms
                    - conflicts
                  properties:
                    key:
                      type: string
                      description: The key, when it is UTF-8
                    keyBase64:
                      type: string
                      description: The key in base64, when it is not UTF-8
                    subject:
                      type: string
                      description: The client that has caused most of this load, if one has
                    requests:
                      type: number
                      description: Number of requests
                    bytes:
                      type: number
                      description: Size of the requests and the responses
                    rows:
                      type: number
                      description: Number of keys that were scanned
                    rangeMs:
                      type: number
                      description: Time to apply writes that compare or delete ranges, whose rows aren't counted
                    ms:
                      type: number
                      description: Sum of the requests' durations, without streams
                    conflicts:
                      type: number
                      description: Number of writes whose condition didn't hold
                description: Estimated from samples
              slow:
                type: array
                items:
                  type: object
                  required:
                    - at
                    - method
                    - kind
                    - code
                    - subject
                    - issuer
                    - address
                    - bytes
                    - rows
                    - ms
                    - stages
                  properties:
                    at:
                      type: number
                      description: When the request ended, in Unix milliseconds
                    method:
                      type: string
                    kind:
                      enum:
                        - read
                        - list
                        - write
                        - transaction
                        - stream
                        - admin
                    code:
                      type: string
                      description: OK, CANCELED, or the error code
                    subject:
                      type: string
                    issuer:
                      type: string
                    tenant:
                      type: string
                      description: Prefix of the client's tenant
                    address:
                      type: string
                      description: IP address from which the client has called
                    key:
                      type: string
                      description: The key, when it is UTF-8
                    keyBase64:
                      type: string
                      description: The key in base64, when it is not UTF-8
                    bytes:
                      type: number
                      description: Size of the requests and the responses
                    rows:
                      type: number
                      description: Number of keys that were scanned
                    ms:
                      type: number
                      description: Duration
                    stages:
                      type: object
                      required:
                        - receiving
                        - admission
                        - execution
                        - leader
                        - log
                        - apply
                        - shards
                        - sending
                      properties:
                        receiving:
                          type: number
                          description: Receiving the request from the client
                        admission:
                          type: number
                          description: Waiting for the client's turn, or for one of its limits
                        execution:
                          type: number
                          description: Reading, encrypting and decrypting on this node
                        leader:
                          type: number
                          description: Waiting for a leader to take a write, or to confirm a read
                        log:
                          type: number
                          description: Replicating a write to the disks of a majority
                        apply:
                          type: number
                          description: Waiting until this node has applied the log
                        shards:
                          type: number
                          description: Waiting for another shard, or for shard 0's sequencer
                        sending:
                          type: number
                          description: Encoding the response, and waiting for the client to read it
                description: From the last ten minutes, the latest first
              watches:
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
                      enum:
                        - key
                        - prefix
                        - range
                      description: "What is watched: the key `start`, the keys with that prefix, or [`start`, `end`)"
                    start:
                      type: object
                      properties:
                        key:
                          type: string
                          description: The key, when it is UTF-8
                        keyBase64:
                          type: string
                          description: The key in base64, when it is not UTF-8
                    end:
                      type: object
                      properties:
                        key:
                          type: string
                          description: The key, when it is UTF-8
                        keyBase64:
                          type: string
                          description: The key in base64, when it is not UTF-8
                      description: Exclusive end of a range. Empty means no upper bound
                    watches:
                      type: integer
                    behind:
                      type: integer
                      description: Revisions that haven't been sent to the slowest watch yet
                description: Those that are furthest behind
              resources:
                type: object
                required:
                  - zone
                  - cpuShare
                  - cpuWaitShare
                  - frozenMs
                  - loopDelayMs
                  - loopStallMs
                  - syncMs
                  - writeStallShare
                  - compactionDebtBytes
                  - cacheHitShare
                  - links
                properties:
                  zone:
                    type: string
                    description: The member's zone. Empty if it has none
                  cpuShare:
                    type: number
                    description: Share of the time in which the main thread ran, from 0 to 1
                  cpuWaitShare:
                    type: number
                    description: Share of the time in which it had work, but got no processor
                  frozenMs:
                    type: number
                    description: Total time of repeated stalls in which the main thread didn't run
                  loopDelayMs:
                    type: number
                    description: Mean delay of the event loop
                  loopStallMs:
                    type: number
                    description: Longest delay of the event loop in the last minute
                  syncMs:
                    anyOf:
                      - type: number
                      - type: "null"
                    description: Mean duration of a log write
                  writeStallShare:
                    type: number
                    description: Share of the time in which RocksDB held back writes
                  compactionDebtBytes:
                    type: number
                    description: Bytes that RocksDB has yet to rewrite
                  cacheHitShare:
                    anyOf:
                      - type: number
                      - type: "null"
                    description: Share of RocksDB's blocks that came from its cache
                  links:
                    type: array
                    items:
                      type: object
                      required:
                        - name
                        - roundTripMs
                      properties:
                        name:
                          type: string
                        roundTripMs:
                          type: number
                    description: The shortest recent round trip to each member of the shard
              delays:
                type: object
                required:
                  - seconds
                  - stages
                  - shards
                properties:
                  seconds:
                    type: integer
                    description: Seconds in which a request was far slower than its size explains
                  stages:
                    type: object
                    required:
                      - receiving
                      - admission
                      - execution
                      - leader
                      - log
                      - apply
                      - shards
                      - sending
                    properties:
                      receiving:
                        type: number
                        description: Receiving the request from the client
                      admission:
                        type: number
                        description: Waiting for the client's turn, or for one of its limits
                      execution:
                        type: number
                        description: Reading, encrypting and decrypting on this node
                      leader:
                        type: number
                        description: Waiting for a leader to take a write, or to confirm a read
                      log:
                        type: number
                        description: Replicating a write to the disks of a majority
                      apply:
                        type: number
                        description: Waiting until this node has applied the log
                      shards:
                        type: number
                        description: Waiting for another shard, or for shard 0's sequencer
                      sending:
                        type: number
                        description: Encoding the response, and waiting for the client to read it
                  shards:
                    type: array
                    items:
                      type: object
                      required:
                        - shard
                        - ms
                      properties:
                        shard:
                          type: integer
                        ms:
                          type: number
                    description: The typical time that a small request has waited for each shard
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
          description: Members that didn't respond, and why
      title: StoreLoad
    LogLevels:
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
              - level
            properties:
              name:
                type: string
              level:
                type: string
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
          description: Members that didn't respond, and why
      title: LogLevels
    LogLevelBody:
      type: object
      required:
        - level
        - durationMs
      properties:
        level:
          enum:
            - trace
            - debug
            - info
            - warn
            - error
            - fatal
        durationMs:
          type: integer
          minimum: 1
          maximum: 604800000
          description: Time after which the setting `logLevel` applies again
        member:
          type: string
          description: ID or name of the only member to change
      additionalProperties: false
      title: LogLevelBody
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
                description: The reason for a failure, or a measurement. May be empty
          description: Present only with `?verbose`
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
            - enum:
                - leader
                - follower
                - candidate
                - learner
            - type: "null"
          description: The node's Raft role. Null while it has no identity
        phase:
          enum:
            - blank
            - starting
            - serving
            - draining
            - removed
            - corrupt
            - incompatible
            - rolledBack
          description: "`incompatible`: a newer version wrote the node's data, which is intact. `rolledBack`:
            the node has proof that its history lacks committed writes. It may have the only copy of
            others"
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
          description: The leader, if this node knows one
        detached:
          type: boolean
          description: Set if the node works, and isn't ready only because its shard isn't part of a store
        missesShards:
          type: boolean
          description: Set if another member reaches more shards, so that this node wouldn't stay the leader
        reasons:
          type: array
          items:
            type: string
          description: Why the node isn't ready. Empty if it is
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
                description: The reason for a failure, or a measurement. May be empty
          description: Present only with `?verbose`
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
  /v1/revision:
    get:
      operationId: getV1Revision
      summary: Get the last revision that this node saw at or before a time
      description: Requires a token with any grant.
      parameters:
        - schema:
            type: integer
            minimum: 0
          in: query
          name: timeMs
          required: false
          description: In Unix ms. Required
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
                $ref: "#/components/schemas/RevisionAtTime"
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
                          enum:
                            - put
                            - delete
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
                        createRevision:
                          type: integer
                        version:
                          type: integer
                        lease:
                          type: string
                        created:
                          type: boolean
                          description: Whether the change created the key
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
                              description: The value in base64. Absent with `keysOnly`
                            modRevision:
                              type: integer
                              description: Revision of the last change
                            createRevision:
                              type: integer
                              description: Revision at which the key was created
                            version:
                              type: integer
                              description: The number of writes since the key was created, starting at 1
                            lease:
                              type: string
                              description: The ID of the key's lease. Absent if the key has none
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
  /v1/cluster/tenants:
    get:
      operationId: getV1ClusterTenants
      summary: List the tenants, and what each uses on each member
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
                $ref: "#/components/schemas/ClusterTenants"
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
  /v1/users:
    get:
      operationId: getV1Users
      summary: List the users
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
                $ref: "#/components/schemas/UserList"
        default:
          description: A problem document (RFC 9457)
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/Problem"
  /v1/users/{name}:
    get:
      operationId: getV1UsersName
      summary: Get a user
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
            type: string
          in: path
          name: name
          required: true
          description: Percent-encoded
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
                $ref: "#/components/schemas/UserInfo"
        default:
          description: A problem document (RFC 9457)
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/Problem"
    put:
      operationId: putV1UsersName
      summary: Create or replace a user
      description: Requires the verb `admin`.
      requestBody:
        required: true
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/UserRequest"
      parameters:
        - schema:
            type: boolean
          in: query
          name: create
          required: false
          description: Fail if the user exists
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
          name: name
          required: true
          description: Percent-encoded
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
                $ref: "#/components/schemas/UserInfo"
        default:
          description: A problem document (RFC 9457)
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/Problem"
    delete:
      operationId: deleteV1UsersName
      summary: Delete a user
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
            type: string
          in: path
          name: name
          required: true
          description: Percent-encoded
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
        "204":
          description: The user is deleted
        default:
          description: A problem document (RFC 9457)
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/Problem"
  /v1/tenants/history:
    delete:
      operationId: deleteV1TenantsHistory
      summary: Hide a deleted tenant's history from clients that can't read the whole store
      description: Requires the verb `admin`.
      parameters:
        - schema:
            type: string
          in: query
          name: prefix
          required: false
          description: The tenant's prefix. Required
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
        "204":
          description: The history is hidden
        default:
          description: A problem document (RFC 9457)
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/Problem"
  /v1/roles:
    get:
      operationId: getV1Roles
      summary: List the roles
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
                $ref: "#/components/schemas/RoleList"
        default:
          description: A problem document (RFC 9457)
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/Problem"
  /v1/roles/{name}:
    get:
      operationId: getV1RolesName
      summary: Get a role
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
            type: string
          in: path
          name: name
          required: true
          description: Percent-encoded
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
                $ref: "#/components/schemas/RoleInfo"
        default:
          description: A problem document (RFC 9457)
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/Problem"
    put:
      operationId: putV1RolesName
      summary: Create or replace a role
      description: Requires the verb `admin`.
      requestBody:
        required: true
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/RoleRequest"
      parameters:
        - schema:
            type: boolean
          in: query
          name: create
          required: false
          description: Fail if the role exists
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
          name: name
          required: true
          description: Percent-encoded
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
                $ref: "#/components/schemas/RoleInfo"
        default:
          description: A problem document (RFC 9457)
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/Problem"
    delete:
      operationId: deleteV1RolesName
      summary: Delete a role, and revoke it from all users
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
            type: string
          in: path
          name: name
          required: true
          description: Percent-encoded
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
        "204":
          description: The role is deleted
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
                  - prefixes
                  - balance
                  - settled
                  - shards
                  - ranges
                  - requested
                  - move
                  - lastMove
                  - losses
                  - hotspots
                properties:
                  version:
                    type: integer
                    minimum: 0
                    description: The shard map's version. A node that can't reach shard 0 may have an older one
                  confirmed:
                    type: boolean
                    description: Whether a linearizable read on shard 0 confirmed that the version is the latest
                  retainMs:
                    type: integer
                    minimum: 0
                    description: How long a drained shard still serves its history
                  prefixes:
                    type: array
                    items:
                      type: string
                    description: The hints for the balancer
                  balance:
                    type: boolean
                    description: Whether the balancer is on
                  settled:
                    type: boolean
                    description: True if no shard is filling or draining, and no move is running or requested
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
                          description: The shard's cluster ID. The ID of shard 0 also identifies the store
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
                          description: The shard's current members. Later membership changes are followed automatically
                        keys:
                          type: integer
                          minimum: 0
                          description: The estimated number of keys
                        bytes:
                          type: integer
                          minimum: 0
                          description: The estimated size of the keys and their encrypted values, without the history
                        requestsPerSecond:
                          type: integer
                          minimum: 0
                          description: The request rate, averaged over about ten seconds
                        number:
                          type: integer
                          minimum: 0
                          description: The shard's number, from 0 to 15
                        phase:
                          enum:
                            - filling
                            - active
                            - draining
                          description: A `filling` shard is new and receives its share of keys. A `draining` one will be
                            removed
                        available:
                          type: boolean
                          description: False if requests for the shard's keys fail with SHARD_UNAVAILABLE
                        rolledBack:
                          type: boolean
                          description: True if the shard has lost committed writes. It's unavailable until it's recovered
                        dedicatedTo:
                          type: string
                          description: The prefix for which the shard is reserved
                        leader:
                          anyOf:
                            - type: string
                            - type: "null"
                          description: The name of the shard's leader, if one is known
                        revision:
                          type: integer
                          minimum: 0
                          description: The shard's latest known revision
                        freeBytes:
                          type: integer
                          minimum: 0
                          description: The free disk space beyond the reserve, on the member that has the least
                    description: Indexed by number. An unsharded store has one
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
                              description: The key, when it is UTF-8
                            keyBase64:
                              type: string
                              description: The key in base64, when it is not UTF-8
                          description: The first key of the range, inclusive
                        end:
                          anyOf:
                            - type: object
                              properties:
                                key:
                                  type: string
                                  description: The key, when it is UTF-8
                                keyBase64:
                                  type: string
                                  description: The key in base64, when it is not UTF-8
                            - type: "null"
                          description: The end of the range, exclusive. Null means no upper bound
                        keys:
                          type: integer
                          minimum: 0
                          description: The estimated number of keys
                        bytes:
                          type: integer
                          minimum: 0
                          description: The estimated size of the keys and their encrypted values, without the history
                        requestsPerSecond:
                          type: integer
                          minimum: 0
                          description: The request rate, averaged over about ten seconds
                        shard:
                          type: integer
                          minimum: 0
                          description: The number of the shard that owns the range
                    description: In key order. One may be missing if it's switching or its shard was never reached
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
                                description: The key, when it is UTF-8
                              keyBase64:
                                type: string
                                description: The key in base64, when it is not UTF-8
                            description: The first key of the range, inclusive
                          end:
                            anyOf:
                              - type: object
                                properties:
                                  key:
                                    type: string
                                    description: The key, when it is UTF-8
                                  keyBase64:
                                    type: string
                                    description: The key in base64, when it is not UTF-8
                              - type: "null"
                            description: The end of the range, exclusive. Null means no upper bound
                          shard:
                            type: integer
                            minimum: 0
                            description: The number of the target shard
                      - type: "null"
                    description: The move that an administrator requested. It takes one move per shard that has its keys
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
                                description: The key, when it is UTF-8
                              keyBase64:
                                type: string
                                description: The key in base64, when it is not UTF-8
                            description: The first key of the range, inclusive
                          end:
                            anyOf:
                              - type: object
                                properties:
                                  key:
                                    type: string
                                    description: The key, when it is UTF-8
                                  keyBase64:
                                    type: string
                                    description: The key in base64, when it is not UTF-8
                              - type: "null"
                            description: The end of the range, exclusive. Null means no upper bound
                          id:
                            type: integer
                            minimum: 0
                            description: The move's ID, which is higher than that of every earlier move
                          from:
                            type: integer
                            minimum: 0
                            description: The number of the source shard
                          to:
                            type: integer
                            minimum: 0
                            description: The number of the target shard
                          reason:
                            enum:
                              - manual
                              - fill
                              - drain
                              - bytes
                              - requests
                            description: "Why the range moves. `bytes`, `requests`: balancing"
                          phase:
                            enum:
                              - copying
                              - switching
                              - purging
                              - canceling
                              - finished
                              - canceled
                            description: The move's phase. Writes to the range wait during `switching`
                          copiedBytes:
                            type: integer
                            minimum: 0
                            description: The size of the keys and values that the target shard has received
                          totalBytes:
                            type: integer
                            minimum: 0
                            description: The estimated size of the range. It's never below `copiedBytes`
                          startedAt:
                            type: string
                            description: When the move started (RFC 3339)
                          cancelReason:
                            type: string
                            description: Why the move was canceled. Empty unless it's `canceling` or `canceled`
                      - type: "null"
                    description: The running move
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
                                description: The key, when it is UTF-8
                              keyBase64:
                                type: string
                                description: The key in base64, when it is not UTF-8
                            description: The first key of the range, inclusive
                          end:
                            anyOf:
                              - type: object
                                properties:
                                  key:
                                    type: string
                                    description: The key, when it is UTF-8
                                  keyBase64:
                                    type: string
                                    description: The key in base64, when it is not UTF-8
                              - type: "null"
                            description: The end of the range, exclusive. Null means no upper bound
                          id:
                            type: integer
                            minimum: 0
                            description: The move's ID, which is higher than that of every earlier move
                          from:
                            type: integer
                            minimum: 0
                            description: The number of the source shard
                          to:
                            type: integer
                            minimum: 0
                            description: The number of the target shard
                          reason:
                            enum:
                              - manual
                              - fill
                              - drain
                              - bytes
                              - requests
                            description: "Why the range moves. `bytes`, `requests`: balancing"
                          phase:
                            enum:
                              - copying
                              - switching
                              - purging
                              - canceling
                              - finished
                              - canceled
                            description: The move's phase. Writes to the range wait during `switching`
                          copiedBytes:
                            type: integer
                            minimum: 0
                            description: The size of the keys and values that the target shard has received
                          totalBytes:
                            type: integer
                            minimum: 0
                            description: The estimated size of the range. It's never below `copiedBytes`
                          startedAt:
                            type: string
                            description: When the move started (RFC 3339)
                          cancelReason:
                            type: string
                            description: Why the move was canceled. Empty unless it's `canceling` or `canceled`
                      - type: "null"
                    description: The latest move that has ended
                  losses:
                    type: array
                    items:
                      type: object
                      required:
                        - start
                        - end
                        - lost
                      properties:
                        start:
                          type: object
                          properties:
                            key:
                              type: string
                              description: The key, when it is UTF-8
                            keyBase64:
                              type: string
                              description: The key in base64, when it is not UTF-8
                          description: The first key of the range, inclusive
                        end:
                          anyOf:
                            - type: object
                              properties:
                                key:
                                  type: string
                                  description: The key, when it is UTF-8
                                keyBase64:
                                  type: string
                                  description: The key in base64, when it is not UTF-8
                            - type: "null"
                          description: The end of the range, exclusive. Null means no upper bound
                        lost:
                          enum:
                            - recentWrites
                            - someKeys
                            - allKeys
                          description: "`recentWrites`: the range was set back to an older copy, which may lack the latest
                            writes, including its part of a transaction whose other parts remain.
                            `someKeys`: only a move's partial copy was left, so keys may be missing
                            or outdated. `allKeys`: the range was emptied"
                    description: The ranges that the latest recovery of shards has affected, in key order
                  hotspots:
                    type: array
                    items:
                      type: object
                      required:
                        - shard
                        - key
                      properties:
                        shard:
                          type: integer
                          minimum: 0
                        key:
                          type: object
                          properties:
                            key:
                              type: string
                              description: The key, when it is UTF-8
                            keyBase64:
                              type: string
                              description: The key in base64, when it is not UTF-8
                    description: Keys so busy that they overload a shard
        default:
          description: A problem document (RFC 9457)
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/Problem"
    put:
      operationId: putV1Shards
      summary: Set the shards or the hints for the balancer. The data moves in the background
      description: Requires the verb `admin`.
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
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
                        description: The shard's cluster ID. The ID of shard 0 also identifies the store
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
                        description: The shard's current members. Later membership changes are followed automatically
                    additionalProperties: false
                  maxItems: 15
                  description: The shards from 1 on. A new shard must be empty. Unlisted ones are drained and removed
                prefixes:
                  type: array
                  items:
                    type: string
                    maxLength: 256
                  maxItems: 64
                  description: "Hints: the balancer keeps each directory directly below them on one shard if it can.
                    Each is empty or ends in `/`"
                balance:
                  type: boolean
                  description: Enables the balancer (default). If false, ranges move only on request or for a drain
                clearLosses:
                  type: boolean
                  description: If true, empties the list of the latest recovery's `losses`
                retainMs:
                  type: integer
                  minimum: 0
                  maximum: 86400000
                  description: How long a drained shard still serves its history. Ten minutes by default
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
                  - prefixes
                  - balance
                  - settled
                  - shards
                  - ranges
                  - requested
                  - move
                  - lastMove
                  - losses
                  - hotspots
                properties:
                  version:
                    type: integer
                    minimum: 0
                    description: The shard map's version. A node that can't reach shard 0 may have an older one
                  confirmed:
                    type: boolean
                    description: Whether a linearizable read on shard 0 confirmed that the version is the latest
                  retainMs:
                    type: integer
                    minimum: 0
                    description: How long a drained shard still serves its history
                  prefixes:
                    type: array
                    items:
                      type: string
                    description: The hints for the balancer
                  balance:
                    type: boolean
                    description: Whether the balancer is on
                  settled:
                    type: boolean
                    description: True if no shard is filling or draining, and no move is running or requested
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
                          description: The shard's cluster ID. The ID of shard 0 also identifies the store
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
                          description: The shard's current members. Later membership changes are followed automatically
                        keys:
                          type: integer
                          minimum: 0
                          description: The estimated number of keys
                        bytes:
                          type: integer
                          minimum: 0
                          description: The estimated size of the keys and their encrypted values, without the history
                        requestsPerSecond:
                          type: integer
                          minimum: 0
                          description: The request rate, averaged over about ten seconds
                        number:
                          type: integer
                          minimum: 0
                          description: The shard's number, from 0 to 15
                        phase:
                          enum:
                            - filling
                            - active
                            - draining
                          description: A `filling` shard is new and receives its share of keys. A `draining` one will be
                            removed
                        available:
                          type: boolean
                          description: False if requests for the shard's keys fail with SHARD_UNAVAILABLE
                        rolledBack:
                          type: boolean
                          description: True if the shard has lost committed writes. It's unavailable until it's recovered
                        dedicatedTo:
                          type: string
                          description: The prefix for which the shard is reserved
                        leader:
                          anyOf:
                            - type: string
                            - type: "null"
                          description: The name of the shard's leader, if one is known
                        revision:
                          type: integer
                          minimum: 0
                          description: The shard's latest known revision
                        freeBytes:
                          type: integer
                          minimum: 0
                          description: The free disk space beyond the reserve, on the member that has the least
                    description: Indexed by number. An unsharded store has one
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
                              description: The key, when it is UTF-8
                            keyBase64:
                              type: string
                              description: The key in base64, when it is not UTF-8
                          description: The first key of the range, inclusive
                        end:
                          anyOf:
                            - type: object
                              properties:
                                key:
                                  type: string
                                  description: The key, when it is UTF-8
                                keyBase64:
                                  type: string
                                  description: The key in base64, when it is not UTF-8
                            - type: "null"
                          description: The end of the range, exclusive. Null means no upper bound
                        keys:
                          type: integer
                          minimum: 0
                          description: The estimated number of keys
                        bytes:
                          type: integer
                          minimum: 0
                          description: The estimated size of the keys and their encrypted values, without the history
                        requestsPerSecond:
                          type: integer
                          minimum: 0
                          description: The request rate, averaged over about ten seconds
                        shard:
                          type: integer
                          minimum: 0
                          description: The number of the shard that owns the range
                    description: In key order. One may be missing if it's switching or its shard was never reached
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
                                description: The key, when it is UTF-8
                              keyBase64:
                                type: string
                                description: The key in base64, when it is not UTF-8
                            description: The first key of the range, inclusive
                          end:
                            anyOf:
                              - type: object
                                properties:
                                  key:
                                    type: string
                                    description: The key, when it is UTF-8
                                  keyBase64:
                                    type: string
                                    description: The key in base64, when it is not UTF-8
                              - type: "null"
                            description: The end of the range, exclusive. Null means no upper bound
                          shard:
                            type: integer
                            minimum: 0
                            description: The number of the target shard
                      - type: "null"
                    description: The move that an administrator requested. It takes one move per shard that has its keys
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
                                description: The key, when it is UTF-8
                              keyBase64:
                                type: string
                                description: The key in base64, when it is not UTF-8
                            description: The first key of the range, inclusive
                          end:
                            anyOf:
                              - type: object
                                properties:
                                  key:
                                    type: string
                                    description: The key, when it is UTF-8
                                  keyBase64:
                                    type: string
                                    description: The key in base64, when it is not UTF-8
                              - type: "null"
                            description: The end of the range, exclusive. Null means no upper bound
                          id:
                            type: integer
                            minimum: 0
                            description: The move's ID, which is higher than that of every earlier move
                          from:
                            type: integer
                            minimum: 0
                            description: The number of the source shard
                          to:
                            type: integer
                            minimum: 0
                            description: The number of the target shard
                          reason:
                            enum:
                              - manual
                              - fill
                              - drain
                              - bytes
                              - requests
                            description: "Why the range moves. `bytes`, `requests`: balancing"
                          phase:
                            enum:
                              - copying
                              - switching
                              - purging
                              - canceling
                              - finished
                              - canceled
                            description: The move's phase. Writes to the range wait during `switching`
                          copiedBytes:
                            type: integer
                            minimum: 0
                            description: The size of the keys and values that the target shard has received
                          totalBytes:
                            type: integer
                            minimum: 0
                            description: The estimated size of the range. It's never below `copiedBytes`
                          startedAt:
                            type: string
                            description: When the move started (RFC 3339)
                          cancelReason:
                            type: string
                            description: Why the move was canceled. Empty unless it's `canceling` or `canceled`
                      - type: "null"
                    description: The running move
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
                                description: The key, when it is UTF-8
                              keyBase64:
                                type: string
                                description: The key in base64, when it is not UTF-8
                            description: The first key of the range, inclusive
                          end:
                            anyOf:
                              - type: object
                                properties:
                                  key:
                                    type: string
                                    description: The key, when it is UTF-8
                                  keyBase64:
                                    type: string
                                    description: The key in base64, when it is not UTF-8
                              - type: "null"
                            description: The end of the range, exclusive. Null means no upper bound
                          id:
                            type: integer
                            minimum: 0
                            description: The move's ID, which is higher than that of every earlier move
                          from:
                            type: integer
                            minimum: 0
                            description: The number of the source shard
                          to:
                            type: integer
                            minimum: 0
                            description: The number of the target shard
                          reason:
                            enum:
                              - manual
                              - fill
                              - drain
                              - bytes
                              - requests
                            description: "Why the range moves. `bytes`, `requests`: balancing"
                          phase:
                            enum:
                              - copying
                              - switching
                              - purging
                              - canceling
                              - finished
                              - canceled
                            description: The move's phase. Writes to the range wait during `switching`
                          copiedBytes:
                            type: integer
                            minimum: 0
                            description: The size of the keys and values that the target shard has received
                          totalBytes:
                            type: integer
                            minimum: 0
                            description: The estimated size of the range. It's never below `copiedBytes`
                          startedAt:
                            type: string
                            description: When the move started (RFC 3339)
                          cancelReason:
                            type: string
                            description: Why the move was canceled. Empty unless it's `canceling` or `canceled`
                      - type: "null"
                    description: The latest move that has ended
                  losses:
                    type: array
                    items:
                      type: object
                      required:
                        - start
                        - end
                        - lost
                      properties:
                        start:
                          type: object
                          properties:
                            key:
                              type: string
                              description: The key, when it is UTF-8
                            keyBase64:
                              type: string
                              description: The key in base64, when it is not UTF-8
                          description: The first key of the range, inclusive
                        end:
                          anyOf:
                            - type: object
                              properties:
                                key:
                                  type: string
                                  description: The key, when it is UTF-8
                                keyBase64:
                                  type: string
                                  description: The key in base64, when it is not UTF-8
                            - type: "null"
                          description: The end of the range, exclusive. Null means no upper bound
                        lost:
                          enum:
                            - recentWrites
                            - someKeys
                            - allKeys
                          description: "`recentWrites`: the range was set back to an older copy, which may lack the latest
                            writes, including its part of a transaction whose other parts remain.
                            `someKeys`: only a move's partial copy was left, so keys may be missing
                            or outdated. `allKeys`: the range was emptied"
                    description: The ranges that the latest recovery of shards has affected, in key order
                  hotspots:
                    type: array
                    items:
                      type: object
                      required:
                        - shard
                        - key
                      properties:
                        shard:
                          type: integer
                          minimum: 0
                        key:
                          type: object
                          properties:
                            key:
                              type: string
                              description: The key, when it is UTF-8
                            keyBase64:
                              type: string
                              description: The key in base64, when it is not UTF-8
                    description: Keys so busy that they overload a shard
        default:
          description: A problem document (RFC 9457)
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/Problem"
  /v1/shards/locate:
    get:
      operationId: getV1ShardsLocate
      summary: Get the shard that owns a key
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
                  - shard
                properties:
                  shard:
                    type: integer
                    minimum: 0
                    description: The number of the shard that owns the key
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
                        description: The shard's cluster ID. The ID of shard 0 also identifies the store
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
                        description: The shard's current members. Later membership changes are followed automatically
                    additionalProperties: false
                  minItems: 2
                  maxItems: 16
                  description: All shards, from 0 on. Each is the cluster in the shard map, or one built to replace it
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
                  - prefixes
                  - balance
                  - settled
                  - shards
                  - ranges
                  - requested
                  - move
                  - lastMove
                  - losses
                  - hotspots
                properties:
                  version:
                    type: integer
                    minimum: 0
                    description: The shard map's version. A node that can't reach shard 0 may have an older one
                  confirmed:
                    type: boolean
                    description: Whether a linearizable read on shard 0 confirmed that the version is the latest
                  retainMs:
                    type: integer
                    minimum: 0
                    description: How long a drained shard still serves its history
                  prefixes:
                    type: array
                    items:
                      type: string
                    description: The hints for the balancer
                  balance:
                    type: boolean
                    description: Whether the balancer is on
                  settled:
                    type: boolean
                    description: True if no shard is filling or draining, and no move is running or requested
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
                          description: The shard's cluster ID. The ID of shard 0 also identifies the store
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
                          description: The shard's current members. Later membership changes are followed automatically
                        keys:
                          type: integer
                          minimum: 0
                          description: The estimated number of keys
                        bytes:
                          type: integer
                          minimum: 0
                          description: The estimated size of the keys and their encrypted values, without the history
                        requestsPerSecond:
                          type: integer
                          minimum: 0
                          description: The request rate, averaged over about ten seconds
                        number:
                          type: integer
                          minimum: 0
                          description: The shard's number, from 0 to 15
                        phase:
                          enum:
                            - filling
                            - active
                            - draining
                          description: A `filling` shard is new and receives its share of keys. A `draining` one will be
                            removed
                        available:
                          type: boolean
                          description: False if requests for the shard's keys fail with SHARD_UNAVAILABLE
                        rolledBack:
                          type: boolean
                          description: True if the shard has lost committed writes. It's unavailable until it's recovered
                        dedicatedTo:
                          type: string
                          description: The prefix for which the shard is reserved
                        leader:
                          anyOf:
                            - type: string
                            - type: "null"
                          description: The name of the shard's leader, if one is known
                        revision:
                          type: integer
                          minimum: 0
                          description: The shard's latest known revision
                        freeBytes:
                          type: integer
                          minimum: 0
                          description: The free disk space beyond the reserve, on the member that has the least
                    description: Indexed by number. An unsharded store has one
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
                              description: The key, when it is UTF-8
                            keyBase64:
                              type: string
                              description: The key in base64, when it is not UTF-8
                          description: The first key of the range, inclusive
                        end:
                          anyOf:
                            - type: object
                              properties:
                                key:
                                  type: string
                                  description: The key, when it is UTF-8
                                keyBase64:
                                  type: string
                                  description: The key in base64, when it is not UTF-8
                            - type: "null"
                          description: The end of the range, exclusive. Null means no upper bound
                        keys:
                          type: integer
                          minimum: 0
                          description: The estimated number of keys
                        bytes:
                          type: integer
                          minimum: 0
                          description: The estimated size of the keys and their encrypted values, without the history
                        requestsPerSecond:
                          type: integer
                          minimum: 0
                          description: The request rate, averaged over about ten seconds
                        shard:
                          type: integer
                          minimum: 0
                          description: The number of the shard that owns the range
                    description: In key order. One may be missing if it's switching or its shard was never reached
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
                                description: The key, when it is UTF-8
                              keyBase64:
                                type: string
                                description: The key in base64, when it is not UTF-8
                            description: The first key of the range, inclusive
                          end:
                            anyOf:
                              - type: object
                                properties:
                                  key:
                                    type: string
                                    description: The key, when it is UTF-8
                                  keyBase64:
                                    type: string
                                    description: The key in base64, when it is not UTF-8
                              - type: "null"
                            description: The end of the range, exclusive. Null means no upper bound
                          shard:
                            type: integer
                            minimum: 0
                            description: The number of the target shard
                      - type: "null"
                    description: The move that an administrator requested. It takes one move per shard that has its keys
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
                                description: The key, when it is UTF-8
                              keyBase64:
                                type: string
                                description: The key in base64, when it is not UTF-8
                            description: The first key of the range, inclusive
                          end:
                            anyOf:
                              - type: object
                                properties:
                                  key:
                                    type: string
                                    description: The key, when it is UTF-8
                                  keyBase64:
                                    type: string
                                    description: The key in base64, when it is not UTF-8
                              - type: "null"
                            description: The end of the range, exclusive. Null means no upper bound
                          id:
                            type: integer
                            minimum: 0
                            description: The move's ID, which is higher than that of every earlier move
                          from:
                            type: integer
                            minimum: 0
                            description: The number of the source shard
                          to:
                            type: integer
                            minimum: 0
                            description: The number of the target shard
                          reason:
                            enum:
                              - manual
                              - fill
                              - drain
                              - bytes
                              - requests
                            description: "Why the range moves. `bytes`, `requests`: balancing"
                          phase:
                            enum:
                              - copying
                              - switching
                              - purging
                              - canceling
                              - finished
                              - canceled
                            description: The move's phase. Writes to the range wait during `switching`
                          copiedBytes:
                            type: integer
                            minimum: 0
                            description: The size of the keys and values that the target shard has received
                          totalBytes:
                            type: integer
                            minimum: 0
                            description: The estimated size of the range. It's never below `copiedBytes`
                          startedAt:
                            type: string
                            description: When the move started (RFC 3339)
                          cancelReason:
                            type: string
                            description: Why the move was canceled. Empty unless it's `canceling` or `canceled`
                      - type: "null"
                    description: The running move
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
                                description: The key, when it is UTF-8
                              keyBase64:
                                type: string
                                description: The key in base64, when it is not UTF-8
                            description: The first key of the range, inclusive
                          end:
                            anyOf:
                              - type: object
                                properties:
                                  key:
                                    type: string
                                    description: The key, when it is UTF-8
                                  keyBase64:
                                    type: string
                                    description: The key in base64, when it is not UTF-8
                              - type: "null"
                            description: The end of the range, exclusive. Null means no upper bound
                          id:
                            type: integer
                            minimum: 0
                            description: The move's ID, which is higher than that of every earlier move
                          from:
                            type: integer
                            minimum: 0
                            description: The number of the source shard
                          to:
                            type: integer
                            minimum: 0
                            description: The number of the target shard
                          reason:
                            enum:
                              - manual
                              - fill
                              - drain
                              - bytes
                              - requests
                            description: "Why the range moves. `bytes`, `requests`: balancing"
                          phase:
                            enum:
                              - copying
                              - switching
                              - purging
                              - canceling
                              - finished
                              - canceled
                            description: The move's phase. Writes to the range wait during `switching`
                          copiedBytes:
                            type: integer
                            minimum: 0
                            description: The size of the keys and values that the target shard has received
                          totalBytes:
                            type: integer
                            minimum: 0
                            description: The estimated size of the range. It's never below `copiedBytes`
                          startedAt:
                            type: string
                            description: When the move started (RFC 3339)
                          cancelReason:
                            type: string
                            description: Why the move was canceled. Empty unless it's `canceling` or `canceled`
                      - type: "null"
                    description: The latest move that has ended
                  losses:
                    type: array
                    items:
                      type: object
                      required:
                        - start
                        - end
                        - lost
                      properties:
                        start:
                          type: object
                          properties:
                            key:
                              type: string
                              description: The key, when it is UTF-8
                            keyBase64:
                              type: string
                              description: The key in base64, when it is not UTF-8
                          description: The first key of the range, inclusive
                        end:
                          anyOf:
                            - type: object
                              properties:
                                key:
                                  type: string
                                  description: The key, when it is UTF-8
                                keyBase64:
                                  type: string
                                  description: The key in base64, when it is not UTF-8
                            - type: "null"
                          description: The end of the range, exclusive. Null means no upper bound
                        lost:
                          enum:
                            - recentWrites
                            - someKeys
                            - allKeys
                          description: "`recentWrites`: the range was set back to an older copy, which may lack the latest
                            writes, including its part of a transaction whose other parts remain.
                            `someKeys`: only a move's partial copy was left, so keys may be missing
                            or outdated. `allKeys`: the range was emptied"
                    description: The ranges that the latest recovery of shards has affected, in key order
                  hotspots:
                    type: array
                    items:
                      type: object
                      required:
                        - shard
                        - key
                      properties:
                        shard:
                          type: integer
                          minimum: 0
                        key:
                          type: object
                          properties:
                            key:
                              type: string
                              description: The key, when it is UTF-8
                            keyBase64:
                              type: string
                              description: The key in base64, when it is not UTF-8
                    description: Keys so busy that they overload a shard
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
                  description: The prefix of the keys to move
                shard:
                  type: integer
                  minimum: 0
                  description: The number of the target shard
                dedicated:
                  type: boolean
                  description: Whether to reserve the shard for the prefix. Other keys then move off it, and the
                    balancer ignores it until the prefix is moved again. Shard 0 can't be reserved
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
                  - prefixes
                  - balance
                  - settled
                  - shards
                  - ranges
                  - requested
                  - move
                  - lastMove
                  - losses
                  - hotspots
                properties:
                  version:
                    type: integer
                    minimum: 0
                    description: The shard map's version. A node that can't reach shard 0 may have an older one
                  confirmed:
                    type: boolean
                    description: Whether a linearizable read on shard 0 confirmed that the version is the latest
                  retainMs:
                    type: integer
                    minimum: 0
                    description: How long a drained shard still serves its history
                  prefixes:
                    type: array
                    items:
                      type: string
                    description: The hints for the balancer
                  balance:
                    type: boolean
                    description: Whether the balancer is on
                  settled:
                    type: boolean
                    description: True if no shard is filling or draining, and no move is running or requested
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
                          description: The shard's cluster ID. The ID of shard 0 also identifies the store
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
                          description: The shard's current members. Later membership changes are followed automatically
                        keys:
                          type: integer
                          minimum: 0
                          description: The estimated number of keys
                        bytes:
                          type: integer
                          minimum: 0
                          description: The estimated size of the keys and their encrypted values, without the history
                        requestsPerSecond:
                          type: integer
                          minimum: 0
                          description: The request rate, averaged over about ten seconds
                        number:
                          type: integer
                          minimum: 0
                          description: The shard's number, from 0 to 15
                        phase:
                          enum:
                            - filling
                            - active
                            - draining
                          description: A `filling` shard is new and receives its share of keys. A `draining` one will be
                            removed
                        available:
                          type: boolean
                          description: False if requests for the shard's keys fail with SHARD_UNAVAILABLE
                        rolledBack:
                          type: boolean
                          description: True if the shard has lost committed writes. It's unavailable until it's recovered
                        dedicatedTo:
                          type: string
                          description: The prefix for which the shard is reserved
                        leader:
                          anyOf:
                            - type: string
                            - type: "null"
                          description: The name of the shard's leader, if one is known
                        revision:
                          type: integer
                          minimum: 0
                          description: The shard's latest known revision
                        freeBytes:
                          type: integer
                          minimum: 0
                          description: The free disk space beyond the reserve, on the member that has the least
                    description: Indexed by number. An unsharded store has one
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
                              description: The key, when it is UTF-8
                            keyBase64:
                              type: string
                              description: The key in base64, when it is not UTF-8
                          description: The first key of the range, inclusive
                        end:
                          anyOf:
                            - type: object
                              properties:
                                key:
                                  type: string
                                  description: The key, when it is UTF-8
                                keyBase64:
                                  type: string
                                  description: The key in base64, when it is not UTF-8
                            - type: "null"
                          description: The end of the range, exclusive. Null means no upper bound
                        keys:
                          type: integer
                          minimum: 0
                          description: The estimated number of keys
                        bytes:
                          type: integer
                          minimum: 0
                          description: The estimated size of the keys and their encrypted values, without the history
                        requestsPerSecond:
                          type: integer
                          minimum: 0
                          description: The request rate, averaged over about ten seconds
                        shard:
                          type: integer
                          minimum: 0
                          description: The number of the shard that owns the range
                    description: In key order. One may be missing if it's switching or its shard was never reached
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
                                description: The key, when it is UTF-8
                              keyBase64:
                                type: string
                                description: The key in base64, when it is not UTF-8
                            description: The first key of the range, inclusive
                          end:
                            anyOf:
                              - type: object
                                properties:
                                  key:
                                    type: string
                                    description: The key, when it is UTF-8
                                  keyBase64:
                                    type: string
                                    description: The key in base64, when it is not UTF-8
                              - type: "null"
                            description: The end of the range, exclusive. Null means no upper bound
                          shard:
                            type: integer
                            minimum: 0
                            description: The number of the target shard
                      - type: "null"
                    description: The move that an administrator requested. It takes one move per shard that has its keys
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
                                description: The key, when it is UTF-8
                              keyBase64:
                                type: string
                                description: The key in base64, when it is not UTF-8
                            description: The first key of the range, inclusive
                          end:
                            anyOf:
                              - type: object
                                properties:
                                  key:
                                    type: string
                                    description: The key, when it is UTF-8
                                  keyBase64:
                                    type: string
                                    description: The key in base64, when it is not UTF-8
                              - type: "null"
                            description: The end of the range, exclusive. Null means no upper bound
                          id:
                            type: integer
                            minimum: 0
                            description: The move's ID, which is higher than that of every earlier move
                          from:
                            type: integer
                            minimum: 0
                            description: The number of the source shard
                          to:
                            type: integer
                            minimum: 0
                            description: The number of the target shard
                          reason:
                            enum:
                              - manual
                              - fill
                              - drain
                              - bytes
                              - requests
                            description: "Why the range moves. `bytes`, `requests`: balancing"
                          phase:
                            enum:
                              - copying
                              - switching
                              - purging
                              - canceling
                              - finished
                              - canceled
                            description: The move's phase. Writes to the range wait during `switching`
                          copiedBytes:
                            type: integer
                            minimum: 0
                            description: The size of the keys and values that the target shard has received
                          totalBytes:
                            type: integer
                            minimum: 0
                            description: The estimated size of the range. It's never below `copiedBytes`
                          startedAt:
                            type: string
                            description: When the move started (RFC 3339)
                          cancelReason:
                            type: string
                            description: Why the move was canceled. Empty unless it's `canceling` or `canceled`
                      - type: "null"
                    description: The running move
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
                                description: The key, when it is UTF-8
                              keyBase64:
                                type: string
                                description: The key in base64, when it is not UTF-8
                            description: The first key of the range, inclusive
                          end:
                            anyOf:
                              - type: object
                                properties:
                                  key:
                                    type: string
                                    description: The key, when it is UTF-8
                                  keyBase64:
                                    type: string
                                    description: The key in base64, when it is not UTF-8
                              - type: "null"
                            description: The end of the range, exclusive. Null means no upper bound
                          id:
                            type: integer
                            minimum: 0
                            description: The move's ID, which is higher than that of every earlier move
                          from:
                            type: integer
                            minimum: 0
                            description: The number of the source shard
                          to:
                            type: integer
                            minimum: 0
                            description: The number of the target shard
                          reason:
                            enum:
                              - manual
                              - fill
                              - drain
                              - bytes
                              - requests
                            description: "Why the range moves. `bytes`, `requests`: balancing"
                          phase:
                            enum:
                              - copying
                              - switching
                              - purging
                              - canceling
                              - finished
                              - canceled
                            description: The move's phase. Writes to the range wait during `switching`
                          copiedBytes:
                            type: integer
                            minimum: 0
                            description: The size of the keys and values that the target shard has received
                          totalBytes:
                            type: integer
                            minimum: 0
                            description: The estimated size of the range. It's never below `copiedBytes`
                          startedAt:
                            type: string
                            description: When the move started (RFC 3339)
                          cancelReason:
                            type: string
                            description: Why the move was canceled. Empty unless it's `canceling` or `canceled`
                      - type: "null"
                    description: The latest move that has ended
                  losses:
                    type: array
                    items:
                      type: object
                      required:
                        - start
                        - end
                        - lost
                      properties:
                        start:
                          type: object
                          properties:
                            key:
                              type: string
                              description: The key, when it is UTF-8
                            keyBase64:
                              type: string
                              description: The key in base64, when it is not UTF-8
                          description: The first key of the range, inclusive
                        end:
                          anyOf:
                            - type: object
                              properties:
                                key:
                                  type: string
                                  description: The key, when it is UTF-8
                                keyBase64:
                                  type: string
                                  description: The key in base64, when it is not UTF-8
                            - type: "null"
                          description: The end of the range, exclusive. Null means no upper bound
                        lost:
                          enum:
                            - recentWrites
                            - someKeys
                            - allKeys
                          description: "`recentWrites`: the range was set back to an older copy, which may lack the latest
                            writes, including its part of a transaction whose other parts remain.
                            `someKeys`: only a move's partial copy was left, so keys may be missing
                            or outdated. `allKeys`: the range was emptied"
                    description: The ranges that the latest recovery of shards has affected, in key order
                  hotspots:
                    type: array
                    items:
                      type: object
                      required:
                        - shard
                        - key
                      properties:
                        shard:
                          type: integer
                          minimum: 0
                        key:
                          type: object
                          properties:
                            key:
                              type: string
                              description: The key, when it is UTF-8
                            keyBase64:
                              type: string
                              description: The key in base64, when it is not UTF-8
                    description: Keys so busy that they overload a shard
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
                  - prefixes
                  - balance
                  - settled
                  - shards
                  - ranges
                  - requested
                  - move
                  - lastMove
                  - losses
                  - hotspots
                properties:
                  version:
                    type: integer
                    minimum: 0
                    description: The shard map's version. A node that can't reach shard 0 may have an older one
                  confirmed:
                    type: boolean
                    description: Whether a linearizable read on shard 0 confirmed that the version is the latest
                  retainMs:
                    type: integer
                    minimum: 0
                    description: How long a drained shard still serves its history
                  prefixes:
                    type: array
                    items:
                      type: string
                    description: The hints for the balancer
                  balance:
                    type: boolean
                    description: Whether the balancer is on
                  settled:
                    type: boolean
                    description: True if no shard is filling or draining, and no move is running or requested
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
                          description: The shard's cluster ID. The ID of shard 0 also identifies the store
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
                          description: The shard's current members. Later membership changes are followed automatically
                        keys:
                          type: integer
                          minimum: 0
                          description: The estimated number of keys
                        bytes:
                          type: integer
                          minimum: 0
                          description: The estimated size of the keys and their encrypted values, without the history
                        requestsPerSecond:
                          type: integer
                          minimum: 0
                          description: The request rate, averaged over about ten seconds
                        number:
                          type: integer
                          minimum: 0
                          description: The shard's number, from 0 to 15
                        phase:
                          enum:
                            - filling
                            - active
                            - draining
                          description: A `filling` shard is new and receives its share of keys. A `draining` one will be
                            removed
                        available:
                          type: boolean
                          description: False if requests for the shard's keys fail with SHARD_UNAVAILABLE
                        rolledBack:
                          type: boolean
                          description: True if the shard has lost committed writes. It's unavailable until it's recovered
                        dedicatedTo:
                          type: string
                          description: The prefix for which the shard is reserved
                        leader:
                          anyOf:
                            - type: string
                            - type: "null"
                          description: The name of the shard's leader, if one is known
                        revision:
                          type: integer
                          minimum: 0
                          description: The shard's latest known revision
                        freeBytes:
                          type: integer
                          minimum: 0
                          description: The free disk space beyond the reserve, on the member that has the least
                    description: Indexed by number. An unsharded store has one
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
                              description: The key, when it is UTF-8
                            keyBase64:
                              type: string
                              description: The key in base64, when it is not UTF-8
                          description: The first key of the range, inclusive
                        end:
                          anyOf:
                            - type: object
                              properties:
                                key:
                                  type: string
                                  description: The key, when it is UTF-8
                                keyBase64:
                                  type: string
                                  description: The key in base64, when it is not UTF-8
                            - type: "null"
                          description: The end of the range, exclusive. Null means no upper bound
                        keys:
                          type: integer
                          minimum: 0
                          description: The estimated number of keys
                        bytes:
                          type: integer
                          minimum: 0
                          description: The estimated size of the keys and their encrypted values, without the history
                        requestsPerSecond:
                          type: integer
                          minimum: 0
                          description: The request rate, averaged over about ten seconds
                        shard:
                          type: integer
                          minimum: 0
                          description: The number of the shard that owns the range
                    description: In key order. One may be missing if it's switching or its shard was never reached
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
                                description: The key, when it is UTF-8
                              keyBase64:
                                type: string
                                description: The key in base64, when it is not UTF-8
                            description: The first key of the range, inclusive
                          end:
                            anyOf:
                              - type: object
                                properties:
                                  key:
                                    type: string
                                    description: The key, when it is UTF-8
                                  keyBase64:
                                    type: string
                                    description: The key in base64, when it is not UTF-8
                              - type: "null"
                            description: The end of the range, exclusive. Null means no upper bound
                          shard:
                            type: integer
                            minimum: 0
                            description: The number of the target shard
                      - type: "null"
                    description: The move that an administrator requested. It takes one move per shard that has its keys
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
                                description: The key, when it is UTF-8
                              keyBase64:
                                type: string
                                description: The key in base64, when it is not UTF-8
                            description: The first key of the range, inclusive
                          end:
                            anyOf:
                              - type: object
                                properties:
                                  key:
                                    type: string
                                    description: The key, when it is UTF-8
                                  keyBase64:
                                    type: string
                                    description: The key in base64, when it is not UTF-8
                              - type: "null"
                            description: The end of the range, exclusive. Null means no upper bound
                          id:
                            type: integer
                            minimum: 0
                            description: The move's ID, which is higher than that of every earlier move
                          from:
                            type: integer
                            minimum: 0
                            description: The number of the source shard
                          to:
                            type: integer
                            minimum: 0
                            description: The number of the target shard
                          reason:
                            enum:
                              - manual
                              - fill
                              - drain
                              - bytes
                              - requests
                            description: "Why the range moves. `bytes`, `requests`: balancing"
                          phase:
                            enum:
                              - copying
                              - switching
                              - purging
                              - canceling
                              - finished
                              - canceled
                            description: The move's phase. Writes to the range wait during `switching`
                          copiedBytes:
                            type: integer
                            minimum: 0
                            description: The size of the keys and values that the target shard has received
                          totalBytes:
                            type: integer
                            minimum: 0
                            description: The estimated size of the range. It's never below `copiedBytes`
                          startedAt:
                            type: string
                            description: When the move started (RFC 3339)
                          cancelReason:
                            type: string
                            description: Why the move was canceled. Empty unless it's `canceling` or `canceled`
                      - type: "null"
                    description: The running move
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
                                description: The key, when it is UTF-8
                              keyBase64:
                                type: string
                                description: The key in base64, when it is not UTF-8
                            description: The first key of the range, inclusive
                          end:
                            anyOf:
                              - type: object
                                properties:
                                  key:
                                    type: string
                                    description: The key, when it is UTF-8
                                  keyBase64:
                                    type: string
                                    description: The key in base64, when it is not UTF-8
                              - type: "null"
                            description: The end of the range, exclusive. Null means no upper bound
                          id:
                            type: integer
                            minimum: 0
                            description: The move's ID, which is higher than that of every earlier move
                          from:
                            type: integer
                            minimum: 0
                            description: The number of the source shard
                          to:
                            type: integer
                            minimum: 0
                            description: The number of the target shard
                          reason:
                            enum:
                              - manual
                              - fill
                              - drain
                              - bytes
                              - requests
                            description: "Why the range moves. `bytes`, `requests`: balancing"
                          phase:
                            enum:
                              - copying
                              - switching
                              - purging
                              - canceling
                              - finished
                              - canceled
                            description: The move's phase. Writes to the range wait during `switching`
                          copiedBytes:
                            type: integer
                            minimum: 0
                            description: The size of the keys and values that the target shard has received
                          totalBytes:
                            type: integer
                            minimum: 0
                            description: The estimated size of the range. It's never below `copiedBytes`
                          startedAt:
                            type: string
                            description: When the move started (RFC 3339)
                          cancelReason:
                            type: string
                            description: Why the move was canceled. Empty unless it's `canceling` or `canceled`
                      - type: "null"
                    description: The latest move that has ended
                  losses:
                    type: array
                    items:
                      type: object
                      required:
                        - start
                        - end
                        - lost
                      properties:
                        start:
                          type: object
                          properties:
                            key:
                              type: string
                              description: The key, when it is UTF-8
                            keyBase64:
                              type: string
                              description: The key in base64, when it is not UTF-8
                          description: The first key of the range, inclusive
                        end:
                          anyOf:
                            - type: object
                              properties:
                                key:
                                  type: string
                                  description: The key, when it is UTF-8
                                keyBase64:
                                  type: string
                                  description: The key in base64, when it is not UTF-8
                            - type: "null"
                          description: The end of the range, exclusive. Null means no upper bound
                        lost:
                          enum:
                            - recentWrites
                            - someKeys
                            - allKeys
                          description: "`recentWrites`: the range was set back to an older copy, which may lack the latest
                            writes, including its part of a transaction whose other parts remain.
                            `someKeys`: only a move's partial copy was left, so keys may be missing
                            or outdated. `allKeys`: the range was emptied"
                    description: The ranges that the latest recovery of shards has affected, in key order
                  hotspots:
                    type: array
                    items:
                      type: object
                      required:
                        - shard
                        - key
                      properties:
                        shard:
                          type: integer
                          minimum: 0
                        key:
                          type: object
                          properties:
                            key:
                              type: string
                              description: The key, when it is UTF-8
                            keyBase64:
                              type: string
                              description: The key in base64, when it is not UTF-8
                    description: Keys so busy that they overload a shard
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
                    description: "The timeline's ID: the cluster ID, unless it has branched. Each restore starts a new
                      one"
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
                            description: The time on the leader's clock, in ms since the epoch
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
                    description: The parent timeline, the last revision that both share, and when this one branched off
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
                          description: The store's name. Empty if the nodes have no `backup.name`
                        namespace:
                          type: string
                    description: Up to ten timelines that other running clusters write to the same archive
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
                              description: The time on the leader's clock, in ms since the epoch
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
                              description: The time on the leader's clock, in ms since the epoch
                    description: The last ten restorable periods, oldest first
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
                        isUnreachable:
                          type: boolean
                          description: True if the shard's leader didn't respond. Only `problems` then describes its backups
                        isEnabled:
                          type: boolean
                          description: Whether the leader has the setting `backup.url`
                        isListed:
                          type: boolean
                          description: False until the leader has listed the archive to find its periods and tests
                        isFlushing:
                          type: boolean
                          description: Whether the leader is still uploading or listing for `POST /v1/backup/flush`
                        demotedAt:
                          anyOf:
                            - type: integer
                              minimum: 0
                            - type: "null"
                          description: The revision at which the shard became read-only. Null if it accepts writes
                        demotion:
                          enum:
                            - none
                            - demoted
                            - canceling
                            - replaced
                          description: "Why the shard is read-only. `canceling`: it accepts writes as soon as the end of the
                            demotion is archived. `replaced`: a standby has taken over"
                        revision:
                          type: integer
                          minimum: 0
                        archivedRevision:
                          type: integer
                          minimum: 0
                        lagMs:
                          type: integer
                          minimum: 0
                          description: Age of the oldest entry that isn't archived; 0 if there is none
                        logShare:
                          type: number
                          description: The share of the log's size limit that unarchived entries use. At 1, the archive gets a
                            gap
                        isRestorable:
                          type: boolean
                          description: Whether a full backup and all later entries are archived, apart from the lag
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
                                    description: The time on the leader's clock, in ms since the epoch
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
                                    description: The time on the leader's clock, in ms since the epoch
                          description: The last ten restorable periods, oldest first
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
                                description: The time on the leader's clock, in ms since the epoch
                              bytes:
                                type: integer
                                minimum: 0
                        nextFullMs:
                          anyOf:
                            - type: integer
                              minimum: 0
                            - type: "null"
                          description: When the next full backup is due. In the past if it's overdue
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
                          description: A full backup that is requested or running. The total is an estimate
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
                                  description: When the restore test ended, in ms since the epoch
                                durationMs:
                                  type: integer
                                  minimum: 0
                                error:
                                  type: string
                                  description: The error code of the restore test. Empty if the test passed
                            - type: "null"
                          description: The outcome of the latest restore test
                        keysNeeded:
                          type: array
                          items:
                            type: string
                          description: IDs of the encryption keys that archived objects may need, even if not enabled
                        hasKeyRecovery:
                          type: boolean
                          description: Whether the archive gets the encryption keys, wrapped by a recovery key or the key
                            service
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
                                description: The error code of the storage server, the system (ECONNREFUSED) or KVCluster
                              message:
                                type: string
                    description: Indexed by shard number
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
                    description: "The timeline's ID: the cluster ID, unless it has branched. Each restore starts a new
                      one"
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
                            description: The time on the leader's clock, in ms since the epoch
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
                    description: The parent timeline, the last revision that both share, and when this one branched off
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
                          description: The store's name. Empty if the nodes have no `backup.name`
                        namespace:
                          type: string
                    description: Up to ten timelines that other running clusters write to the same archive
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
                              description: The time on the leader's clock, in ms since the epoch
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
                              description: The time on the leader's clock, in ms since the epoch
                    description: The last ten restorable periods, oldest first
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
                        isUnreachable:
                          type: boolean
                          description: True if the shard's leader didn't respond. Only `problems` then describes its backups
                        isEnabled:
                          type: boolean
                          description: Whether the leader has the setting `backup.url`
                        isListed:
                          type: boolean
                          description: False until the leader has listed the archive to find its periods and tests
                        isFlushing:
                          type: boolean
                          description: Whether the leader is still uploading or listing for `POST /v1/backup/flush`
                        demotedAt:
                          anyOf:
                            - type: integer
                              minimum: 0
                            - type: "null"
                          description: The revision at which the shard became read-only. Null if it accepts writes
                        demotion:
                          enum:
                            - none
                            - demoted
                            - canceling
                            - replaced
                          description: "Why the shard is read-only. `canceling`: it accepts writes as soon as the end of the
                            demotion is archived. `replaced`: a standby has taken over"
                        revision:
                          type: integer
                          minimum: 0
                        archivedRevision:
                          type: integer
                          minimum: 0
                        lagMs:
                          type: integer
                          minimum: 0
                          description: Age of the oldest entry that isn't archived; 0 if there is none
                        logShare:
                          type: number
                          description: The share of the log's size limit that unarchived entries use. At 1, the archive gets a
                            gap
                        isRestorable:
                          type: boolean
                          description: Whether a full backup and all later entries are archived, apart from the lag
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
                                    description: The time on the leader's clock, in ms since the epoch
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
                                    description: The time on the leader's clock, in ms since the epoch
                          description: The last ten restorable periods, oldest first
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
                                description: The time on the leader's clock, in ms since the epoch
                              bytes:
                                type: integer
                                minimum: 0
                        nextFullMs:
                          anyOf:
                            - type: integer
                              minimum: 0
                            - type: "null"
                          description: When the next full backup is due. In the past if it's overdue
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
                          description: A full backup that is requested or running. The total is an estimate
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
                                  description: When the restore test ended, in ms since the epoch
                                durationMs:
                                  type: integer
                                  minimum: 0
                                error:
                                  type: string
                                  description: The error code of the restore test. Empty if the test passed
                            - type: "null"
                          description: The outcome of the latest restore test
                        keysNeeded:
                          type: array
                          items:
                            type: string
                          description: IDs of the encryption keys that archived objects may need, even if not enabled
                        hasKeyRecovery:
                          type: boolean
                          description: Whether the archive gets the encryption keys, wrapped by a recovery key or the key
                            service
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
                                description: The error code of the storage server, the system (ECONNREFUSED) or KVCluster
                              message:
                                type: string
                    description: Indexed by shard number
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
                    description: "The timeline's ID: the cluster ID, unless it has branched. Each restore starts a new
                      one"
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
                            description: The time on the leader's clock, in ms since the epoch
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
                    description: The parent timeline, the last revision that both share, and when this one branched off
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
                          description: The store's name. Empty if the nodes have no `backup.name`
                        namespace:
                          type: string
                    description: Up to ten timelines that other running clusters write to the same archive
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
                              description: The time on the leader's clock, in ms since the epoch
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
                              description: The time on the leader's clock, in ms since the epoch
                    description: The last ten restorable periods, oldest first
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
                        isUnreachable:
                          type: boolean
                          description: True if the shard's leader didn't respond. Only `problems` then describes its backups
                        isEnabled:
                          type: boolean
                          description: Whether the leader has the setting `backup.url`
                        isListed:
                          type: boolean
                          description: False until the leader has listed the archive to find its periods and tests
                        isFlushing:
                          type: boolean
                          description: Whether the leader is still uploading or listing for `POST /v1/backup/flush`
                        demotedAt:
                          anyOf:
                            - type: integer
                              minimum: 0
                            - type: "null"
                          description: The revision at which the shard became read-only. Null if it accepts writes
                        demotion:
                          enum:
                            - none
                            - demoted
                            - canceling
                            - replaced
                          description: "Why the shard is read-only. `canceling`: it accepts writes as soon as the end of the
                            demotion is archived. `replaced`: a standby has taken over"
                        revision:
                          type: integer
                          minimum: 0
                        archivedRevision:
                          type: integer
                          minimum: 0
                        lagMs:
                          type: integer
                          minimum: 0
                          description: Age of the oldest entry that isn't archived; 0 if there is none
                        logShare:
                          type: number
                          description: The share of the log's size limit that unarchived entries use. At 1, the archive gets a
                            gap
                        isRestorable:
                          type: boolean
                          description: Whether a full backup and all later entries are archived, apart from the lag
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
                                    description: The time on the leader's clock, in ms since the epoch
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
                                    description: The time on the leader's clock, in ms since the epoch
                          description: The last ten restorable periods, oldest first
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
                                description: The time on the leader's clock, in ms since the epoch
                              bytes:
                                type: integer
                                minimum: 0
                        nextFullMs:
                          anyOf:
                            - type: integer
                              minimum: 0
                            - type: "null"
                          description: When the next full backup is due. In the past if it's overdue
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
                          description: A full backup that is requested or running. The total is an estimate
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
                                  description: When the restore test ended, in ms since the epoch
                                durationMs:
                                  type: integer
                                  minimum: 0
                                error:
                                  type: string
                                  description: The error code of the restore test. Empty if the test passed
                            - type: "null"
                          description: The outcome of the latest restore test
                        keysNeeded:
                          type: array
                          items:
                            type: string
                          description: IDs of the encryption keys that archived objects may need, even if not enabled
                        hasKeyRecovery:
                          type: boolean
                          description: Whether the archive gets the encryption keys, wrapped by a recovery key or the key
                            service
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
                                description: The error code of the storage server, the system (ECONNREFUSED) or KVCluster
                              message:
                                type: string
                    description: Indexed by shard number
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
                    description: "The timeline's ID: the cluster ID, unless it has branched. Each restore starts a new
                      one"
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
                            description: The time on the leader's clock, in ms since the epoch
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
                    description: The parent timeline, the last revision that both share, and when this one branched off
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
                          description: The store's name. Empty if the nodes have no `backup.name`
                        namespace:
                          type: string
                    description: Up to ten timelines that other running clusters write to the same archive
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
                              description: The time on the leader's clock, in ms since the epoch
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
                              description: The time on the leader's clock, in ms since the epoch
                    description: The last ten restorable periods, oldest first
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
                        isUnreachable:
                          type: boolean
                          description: True if the shard's leader didn't respond. Only `problems` then describes its backups
                        isEnabled:
                          type: boolean
                          description: Whether the leader has the setting `backup.url`
                        isListed:
                          type: boolean
                          description: False until the leader has listed the archive to find its periods and tests
                        isFlushing:
                          type: boolean
                          description: Whether the leader is still uploading or listing for `POST /v1/backup/flush`
                        demotedAt:
                          anyOf:
                            - type: integer
                              minimum: 0
                            - type: "null"
                          description: The revision at which the shard became read-only. Null if it accepts writes
                        demotion:
                          enum:
                            - none
                            - demoted
                            - canceling
                            - replaced
                          description: "Why the shard is read-only. `canceling`: it accepts writes as soon as the end of the
                            demotion is archived. `replaced`: a standby has taken over"
                        revision:
                          type: integer
                          minimum: 0
                        archivedRevision:
                          type: integer
                          minimum: 0
                        lagMs:
                          type: integer
                          minimum: 0
                          description: Age of the oldest entry that isn't archived; 0 if there is none
                        logShare:
                          type: number
                          description: The share of the log's size limit that unarchived entries use. At 1, the archive gets a
                            gap
                        isRestorable:
                          type: boolean
                          description: Whether a full backup and all later entries are archived, apart from the lag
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
                                    description: The time on the leader's clock, in ms since the epoch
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
                                    description: The time on the leader's clock, in ms since the epoch
                          description: The last ten restorable periods, oldest first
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
                                description: The time on the leader's clock, in ms since the epoch
                              bytes:
                                type: integer
                                minimum: 0
                        nextFullMs:
                          anyOf:
                            - type: integer
                              minimum: 0
                            - type: "null"
                          description: When the next full backup is due. In the past if it's overdue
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
                          description: A full backup that is requested or running. The total is an estimate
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
                                  description: When the restore test ended, in ms since the epoch
                                durationMs:
                                  type: integer
                                  minimum: 0
                                error:
                                  type: string
                                  description: The error code of the restore test. Empty if the test passed
                            - type: "null"
                          description: The outcome of the latest restore test
                        keysNeeded:
                          type: array
                          items:
                            type: string
                          description: IDs of the encryption keys that archived objects may need, even if not enabled
                        hasKeyRecovery:
                          type: boolean
                          description: Whether the archive gets the encryption keys, wrapped by a recovery key or the key
                            service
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
                                description: The error code of the storage server, the system (ECONNREFUSED) or KVCluster
                              message:
                                type: string
                    description: Indexed by shard number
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
                    description: "The timeline's ID: the cluster ID, unless it has branched. Each restore starts a new
                      one"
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
                            description: The time on the leader's clock, in ms since the epoch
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
                    description: The parent timeline, the last revision that both share, and when this one branched off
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
                          description: The store's name. Empty if the nodes have no `backup.name`
                        namespace:
                          type: string
                    description: Up to ten timelines that other running clusters write to the same archive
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
                              description: The time on the leader's clock, in ms since the epoch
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
                              description: The time on the leader's clock, in ms since the epoch
                    description: The last ten restorable periods, oldest first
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
                        isUnreachable:
                          type: boolean
                          description: True if the shard's leader didn't respond. Only `problems` then describes its backups
                        isEnabled:
                          type: boolean
                          description: Whether the leader has the setting `backup.url`
                        isListed:
                          type: boolean
                          description: False until the leader has listed the archive to find its periods and tests
                        isFlushing:
                          type: boolean
                          description: Whether the leader is still uploading or listing for `POST /v1/backup/flush`
                        demotedAt:
                          anyOf:
                            - type: integer
                              minimum: 0
                            - type: "null"
                          description: The revision at which the shard became read-only. Null if it accepts writes
                        demotion:
                          enum:
                            - none
                            - demoted
                            - canceling
                            - replaced
                          description: "Why the shard is read-only. `canceling`: it accepts writes as soon as the end of the
                            demotion is archived. `replaced`: a standby has taken over"
                        revision:
                          type: integer
                          minimum: 0
                        archivedRevision:
                          type: integer
                          minimum: 0
                        lagMs:
                          type: integer
                          minimum: 0
                          description: Age of the oldest entry that isn't archived; 0 if there is none
                        logShare:
                          type: number
                          description: The share of the log's size limit that unarchived entries use. At 1, the archive gets a
                            gap
                        isRestorable:
                          type: boolean
                          description: Whether a full backup and all later entries are archived, apart from the lag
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
                                    description: The time on the leader's clock, in ms since the epoch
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
                                    description: The time on the leader's clock, in ms since the epoch
                          description: The last ten restorable periods, oldest first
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
                                description: The time on the leader's clock, in ms since the epoch
                              bytes:
                                type: integer
                                minimum: 0
                        nextFullMs:
                          anyOf:
                            - type: integer
                              minimum: 0
                            - type: "null"
                          description: When the next full backup is due. In the past if it's overdue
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
                          description: A full backup that is requested or running. The total is an estimate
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
                                  description: When the restore test ended, in ms since the epoch
                                durationMs:
                                  type: integer
                                  minimum: 0
                                error:
                                  type: string
                                  description: The error code of the restore test. Empty if the test passed
                            - type: "null"
                          description: The outcome of the latest restore test
                        keysNeeded:
                          type: array
                          items:
                            type: string
                          description: IDs of the encryption keys that archived objects may need, even if not enabled
                        hasKeyRecovery:
                          type: boolean
                          description: Whether the archive gets the encryption keys, wrapped by a recovery key or the key
                            service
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
                                description: The error code of the storage server, the system (ECONNREFUSED) or KVCluster
                              message:
                                type: string
                    description: Indexed by shard number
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
  /v1/load:
    get:
      operationId: getV1Load
      summary: Get the busiest clients and keys of all nodes. A tenant gets only its own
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
                $ref: "#/components/schemas/StoreLoad"
        default:
          description: A problem document (RFC 9457)
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/Problem"
  /v1/cluster/log-level:
    put:
      operationId: putV1ClusterLogLevel
      summary: Change the members' log level for some time
      description: Requires the verb `admin`.
      requestBody:
        required: true
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/LogLevelBody"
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
                $ref: "#/components/schemas/LogLevels"
        default:
          description: A problem document (RFC 9457)
          content:
            application/problem+json:
              schema:
                $ref: "#/components/schemas/Problem"
  /v1/cluster/members/{id}/profile:
    get:
      operationId: getV1ClusterMembersIdProfile
      summary: Take a CPU profile of a member's main thread
      description: Requires the verb `admin`.
      parameters:
        - schema:
            type: integer
            minimum: 1
            maximum: 30000
          in: query
          name: duration
          required: false
          description: Milliseconds to profile, less than the timeout. By default 3000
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
      responses:
        "200":
          description: A `.cpuprofile` file
          content:
            application/json:
              schema:
                description: A `.cpuprofile` file
                type: object
                properties: {}
                additionalProperties: true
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
