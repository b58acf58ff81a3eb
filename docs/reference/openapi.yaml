# Made by scripts/generators/openapi.ts from node/src/api/http. Do not edit.
openapi: 3.1.0
info:
  title: KVCluster
  version: 0.1.0
  description: A strongly consistent, encrypted, Raft-replicated key-value store. Every response also
    has the headers X-KV-Node and X-Request-Id.
  license:
    name: Apache-2.0
    identifier: Apache-2.0
servers:
  - url: /
security:
  - token: []
paths:
  /v1/kv/{key}:
    get:
      operationId: getV1KvKey
      summary: Read a key
      description: Requires the verb `read`.
      parameters:
        - name: consistency
          in: query
          required: false
          description: linearizable (the default), or stale to read this node's own state
          schema:
            type: string
            enum:
              - linearizable
              - stale
        - name: maxStaleness
          in: query
          required: false
          description: "With consistency=stale: maximum age of the data, in milliseconds"
          schema:
            type: integer
            minimum: 0
            maximum: 86400000
            format: int64
        - name: revision
          in: query
          required: false
          description: Revision to read at. Defaults to the current one
          schema:
            type: integer
            minimum: 1
            format: int64
        - name: timeout
          in: query
          required: false
          description: Request deadline in milliseconds
          schema:
            type: integer
            minimum: 1
            format: int64
        - name: key
          in: path
          required: true
          description: The key's bytes, percent-encoded. A / may be literal or %2F
          schema:
            type: string
        - name: If-Match
          in: header
          required: false
          description: Only if the key exists (*) or has this ETag ("1a2b3c4d-42") or revision ("42")
          schema:
            type: string
        - name: If-None-Match
          in: header
          required: false
          description: Only if the key does not exist (*); for a read, unless it has this ETag ("1a2b3c4d-42")
          schema:
            type: string
        - name: X-KV-Timeout-Ms
          in: header
          required: false
          description: Request deadline in milliseconds
          schema:
            type: integer
            minimum: 1
            format: int64
      responses:
        "200":
          description: OK
          headers:
            ETag:
              $ref: "#/components/headers/ETag"
            X-KV-Revision:
              $ref: "#/components/headers/X-KV-Revision"
            X-KV-Create-Revision:
              $ref: "#/components/headers/X-KV-Create-Revision"
            X-KV-Version:
              $ref: "#/components/headers/X-KV-Version"
            X-KV-Lease:
              $ref: "#/components/headers/X-KV-Lease"
            X-KV-Staleness:
              $ref: "#/components/headers/X-KV-Staleness"
          content:
            application/octet-stream:
              schema:
                type: string
                format: binary
                description: The value
        "304":
          description: The key has an ETag that If-None-Match lists
          headers:
            ETag:
              $ref: "#/components/headers/ETag"
            X-KV-Revision:
              $ref: "#/components/headers/X-KV-Revision"
            X-KV-Create-Revision:
              $ref: "#/components/headers/X-KV-Create-Revision"
            X-KV-Version:
              $ref: "#/components/headers/X-KV-Version"
            X-KV-Lease:
              $ref: "#/components/headers/X-KV-Lease"
            X-KV-Staleness:
              $ref: "#/components/headers/X-KV-Staleness"
        default:
          $ref: "#/components/responses/Error"
    head:
      operationId: headV1KvKey-head
      summary: Read a key's metadata
      description: Requires the verb `read`.
      parameters:
        - name: consistency
          in: query
          required: false
          description: linearizable (the default), or stale to read this node's own state
          schema:
            type: string
            enum:
              - linearizable
              - stale
        - name: maxStaleness
          in: query
          required: false
          description: "With consistency=stale: maximum age of the data, in milliseconds"
          schema:
            type: integer
            minimum: 0
            maximum: 86400000
            format: int64
        - name: revision
          in: query
          required: false
          description: Revision to read at. Defaults to the current one
          schema:
            type: integer
            minimum: 1
            format: int64
        - name: timeout
          in: query
          required: false
          description: Request deadline in milliseconds
          schema:
            type: integer
            minimum: 1
            format: int64
        - name: key
          in: path
          required: true
          description: The key's bytes, percent-encoded. A / may be literal or %2F
          schema:
            type: string
        - name: If-Match
          in: header
          required: false
          description: Only if the key exists (*) or has this ETag ("1a2b3c4d-42") or revision ("42")
          schema:
            type: string
        - name: If-None-Match
          in: header
          required: false
          description: Only if the key does not exist (*); for a read, unless it has this ETag ("1a2b3c4d-42")
          schema:
            type: string
        - name: X-KV-Timeout-Ms
          in: header
          required: false
          description: Request deadline in milliseconds
          schema:
            type: integer
            minimum: 1
            format: int64
      responses:
        "200":
          description: The key exists
          headers:
            ETag:
              $ref: "#/components/headers/ETag"
            X-KV-Revision:
              $ref: "#/components/headers/X-KV-Revision"
            X-KV-Create-Revision:
              $ref: "#/components/headers/X-KV-Create-Revision"
            X-KV-Version:
              $ref: "#/components/headers/X-KV-Version"
            X-KV-Lease:
              $ref: "#/components/headers/X-KV-Lease"
            X-KV-Staleness:
              $ref: "#/components/headers/X-KV-Staleness"
        "304":
          description: The key has an ETag that If-None-Match lists
          headers:
            ETag:
              $ref: "#/components/headers/ETag"
            X-KV-Revision:
              $ref: "#/components/headers/X-KV-Revision"
            X-KV-Create-Revision:
              $ref: "#/components/headers/X-KV-Create-Revision"
            X-KV-Version:
              $ref: "#/components/headers/X-KV-Version"
            X-KV-Lease:
              $ref: "#/components/headers/X-KV-Lease"
            X-KV-Staleness:
              $ref: "#/components/headers/X-KV-Staleness"
        4XX:
          description: An error, without a body
          headers:
            ETag:
              $ref: "#/components/headers/ETag"
            X-KV-Staleness:
              $ref: "#/components/headers/X-KV-Staleness"
            Retry-After:
              $ref: "#/components/headers/Retry-After"
            WWW-Authenticate:
              $ref: "#/components/headers/WWW-Authenticate"
        5XX:
          description: An error, without a body
          headers:
            ETag:
              $ref: "#/components/headers/ETag"
            X-KV-Staleness:
              $ref: "#/components/headers/X-KV-Staleness"
            Retry-After:
              $ref: "#/components/headers/Retry-After"
            WWW-Authenticate:
              $ref: "#/components/headers/WWW-Authenticate"
        default:
          $ref: "#/components/responses/Error"
    put:
      operationId: putV1KvKey
      summary: Write a key. With If-Match or If-None-Match, this is a compare-and-set
      description: Requires the verb `write`.
      parameters:
        - name: lease
          in: query
          required: false
          description: ID of the lease to attach the key to, or `kept` to keep its current lease
          schema:
            type: string
        - name: ttl
          in: query
          required: false
          description: Time to live in milliseconds. The key gets a lease of its own
          schema:
            type: integer
            minimum: 1000
            maximum: 315360000000
            format: int64
        - name: timeout
          in: query
          required: false
          description: Request deadline in milliseconds
          schema:
            type: integer
            minimum: 1
            format: int64
        - name: key
          in: path
          required: true
          description: The key's bytes, percent-encoded. A / may be literal or %2F
          schema:
            type: string
        - name: If-Match
          in: header
          required: false
          description: Only if the key exists (*) or has this ETag ("1a2b3c4d-42") or revision ("42")
          schema:
            type: string
        - name: If-None-Match
          in: header
          required: false
          description: Only if the key does not exist (*); for a read, unless it has this ETag ("1a2b3c4d-42")
          schema:
            type: string
        - name: Idempotency-Key
          in: header
          required: false
          description: Identifies the request. A retry has no effect and gets the same response
          schema:
            type: string
            pattern: ^(?:"[\x20\x21\x23-\x5b\x5d-\x7e]{1,128}"|[\w.:~+/=-]{1,128})$
        - name: X-KV-Timeout-Ms
          in: header
          required: false
          description: Request deadline in milliseconds
          schema:
            type: integer
            minimum: 1
            format: int64
        - name: X-KV-Elapsed-Ms
          in: header
          required: false
          description: "Set by proxies: milliseconds already spent, which reduce the deadline"
          schema:
            type: integer
            minimum: 0
            maximum: 999999999
            format: int64
      requestBody:
        required: true
        content:
          application/octet-stream:
            schema:
              type: string
              format: binary
              description: The value
      responses:
        "200":
          description: OK
          headers:
            ETag:
              $ref: "#/components/headers/ETag"
            X-KV-Revision:
              $ref: "#/components/headers/X-KV-Revision"
            X-KV-Lease:
              $ref: "#/components/headers/X-KV-Lease"
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/PutResponse"
        "201":
          description: Created
          headers:
            ETag:
              $ref: "#/components/headers/ETag"
            X-KV-Revision:
              $ref: "#/components/headers/X-KV-Revision"
            X-KV-Lease:
              $ref: "#/components/headers/X-KV-Lease"
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/PutResponse"
        default:
          $ref: "#/components/responses/Error"
    delete:
      operationId: deleteV1KvKey
      summary: Delete a key. Responds with 404 if it doesn't exist
      description: Requires the verb `write`.
      parameters:
        - name: timeout
          in: query
          required: false
          description: Request deadline in milliseconds
          schema:
            type: integer
            minimum: 1
            format: int64
        - name: key
          in: path
          required: true
          description: The key's bytes, percent-encoded. A / may be literal or %2F
          schema:
            type: string
        - name: If-Match
          in: header
          required: false
          description: Only if the key exists (*) or has this ETag ("1a2b3c4d-42") or revision ("42")
          schema:
            type: string
        - name: Idempotency-Key
          in: header
          required: false
          description: Identifies the request. A retry has no effect and gets the same response
          schema:
            type: string
            pattern: ^(?:"[\x20\x21\x23-\x5b\x5d-\x7e]{1,128}"|[\w.:~+/=-]{1,128})$
        - name: X-KV-Timeout-Ms
          in: header
          required: false
          description: Request deadline in milliseconds
          schema:
            type: integer
            minimum: 1
            format: int64
        - name: X-KV-Elapsed-Ms
          in: header
          required: false
          description: "Set by proxies: milliseconds already spent, which reduce the deadline"
          schema:
            type: integer
            minimum: 0
            maximum: 999999999
            format: int64
      responses:
        "200":
          description: OK
          headers:
            X-KV-Revision:
              $ref: "#/components/headers/X-KV-Revision"
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/DeleteResponse"
        default:
          $ref: "#/components/responses/Error"
  /v1/kv:
    get:
      operationId: getV1Kv
      summary: List the keys of a range. All pages are read at one revision
      description: Requires the verb `read`.
      parameters:
        - name: prefix
          in: query
          required: false
          description: Keys with this prefix. Empty means all keys
          schema:
            type: string
        - name: start
          in: query
          required: false
          description: First key, inclusive
          schema:
            type: string
        - name: end
          in: query
          required: false
          description: Last key, exclusive. Empty means no upper bound
          schema:
            type: string
        - name: delimiter
          in: query
          required: false
          description: "With prefix: groups keys that contain the delimiter after it into `prefixes`"
          schema:
            type: string
        - name: limit
          in: query
          required: false
          description: Maximum number of items in the page
          schema:
            type: integer
            minimum: 1
            format: int64
        - name: continue
          in: query
          required: false
          description: The `continue` token of the previous page
          schema:
            type: string
        - name: keysOnly
          in: query
          required: false
          description: Omits the values
          schema:
            type: boolean
        - name: count
          in: query
          required: false
          description: Counts the keys in the range
          schema:
            type: boolean
        - name: revision
          in: query
          required: false
          description: Revision to read at. Defaults to the current one
          schema:
            type: integer
            minimum: 1
            format: int64
        - name: consistency
          in: query
          required: false
          description: linearizable (the default), or stale to read this node's own state
          schema:
            type: string
            enum:
              - linearizable
              - stale
        - name: maxStaleness
          in: query
          required: false
          description: "With consistency=stale: maximum age of the data, in milliseconds"
          schema:
            type: integer
            minimum: 0
            maximum: 86400000
            format: int64
        - name: timeout
          in: query
          required: false
          description: Request deadline in milliseconds
          schema:
            type: integer
            minimum: 1
            format: int64
        - name: X-KV-Timeout-Ms
          in: header
          required: false
          description: Request deadline in milliseconds
          schema:
            type: integer
            minimum: 1
            format: int64
      responses:
        "200":
          description: OK
          headers:
            X-KV-Revision:
              $ref: "#/components/headers/X-KV-Revision"
            X-KV-Staleness:
              $ref: "#/components/headers/X-KV-Staleness"
            X-KV-Cluster-Id:
              $ref: "#/components/headers/X-KV-Cluster-Id"
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/ListPage"
        default:
          $ref: "#/components/responses/Error"
    delete:
      operationId: deleteV1Kv
      summary: Delete all keys of a range, in one revision
      description: Requires the verb `write`.
      parameters:
        - name: prefix
          in: query
          required: false
          description: Keys with this prefix. Must not be empty
          schema:
            type: string
        - name: start
          in: query
          required: false
          description: First key, inclusive
          schema:
            type: string
        - name: end
          in: query
          required: false
          description: Last key, exclusive
          schema:
            type: string
        - name: all
          in: query
          required: false
          description: Deletes every key in the store
          schema:
            type: boolean
        - name: timeout
          in: query
          required: false
          description: Request deadline in milliseconds
          schema:
            type: integer
            minimum: 1
            format: int64
        - name: Idempotency-Key
          in: header
          required: false
          description: Identifies the request. A retry has no effect and gets the same response
          schema:
            type: string
            pattern: ^(?:"[\x20\x21\x23-\x5b\x5d-\x7e]{1,128}"|[\w.:~+/=-]{1,128})$
        - name: X-KV-Timeout-Ms
          in: header
          required: false
          description: Request deadline in milliseconds
          schema:
            type: integer
            minimum: 1
            format: int64
        - name: X-KV-Elapsed-Ms
          in: header
          required: false
          description: "Set by proxies: milliseconds already spent, which reduce the deadline"
          schema:
            type: integer
            minimum: 0
            maximum: 999999999
            format: int64
      responses:
        "200":
          description: OK
          headers:
            X-KV-Revision:
              $ref: "#/components/headers/X-KV-Revision"
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/DeleteResponse"
        default:
          $ref: "#/components/responses/Error"
  /v1/revision:
    get:
      operationId: getV1Revision
      summary: Get the last revision that this node saw at or before a time
      description: Requires a token with any grant.
      parameters:
        - name: timeMs
          in: query
          required: false
          description: In Unix ms. Required
          schema:
            type: integer
            minimum: 0
            format: int64
        - name: timeout
          in: query
          required: false
          description: Request deadline in milliseconds
          schema:
            type: integer
            minimum: 1
            format: int64
        - name: X-KV-Timeout-Ms
          in: header
          required: false
          description: Request deadline in milliseconds
          schema:
            type: integer
            minimum: 1
            format: int64
      responses:
        "200":
          description: OK
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/RevisionAtTime"
        default:
          $ref: "#/components/responses/Error"
  /v1/batch:
    post:
      operationId: postV1Batch
      summary: Apply many puts and deletes atomically, in one revision
      description: Requires the verb `write`.
      parameters:
        - name: timeout
          in: query
          required: false
          description: Request deadline in milliseconds
          schema:
            type: integer
            minimum: 1
            format: int64
        - name: Idempotency-Key
          in: header
          required: false
          description: Identifies the request. A retry has no effect and gets the same response
          schema:
            type: string
            pattern: ^(?:"[\x20\x21\x23-\x5b\x5d-\x7e]{1,128}"|[\w.:~+/=-]{1,128})$
        - name: X-KV-Timeout-Ms
          in: header
          required: false
          description: Request deadline in milliseconds
          schema:
            type: integer
            minimum: 1
            format: int64
        - name: X-KV-Elapsed-Ms
          in: header
          required: false
          description: "Set by proxies: milliseconds already spent, which reduce the deadline"
          schema:
            type: integer
            minimum: 0
            maximum: 999999999
            format: int64
      requestBody:
        required: true
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/BatchRequest"
      responses:
        "200":
          description: OK
          headers:
            X-KV-Revision:
              $ref: "#/components/headers/X-KV-Revision"
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/BatchResponse"
        default:
          $ref: "#/components/responses/Error"
  /v1/txn:
    post:
      operationId: postV1Txn
      summary: Compare, then execute one of two lists of operations, in one revision
      description: Requires `read` on the keys it reads and `write` on those it changes, in both branches.
      parameters:
        - name: timeout
          in: query
          required: false
          description: Request deadline in milliseconds
          schema:
            type: integer
            minimum: 1
            format: int64
        - name: Idempotency-Key
          in: header
          required: false
          description: Identifies the request. A retry has no effect and gets the same response
          schema:
            type: string
            pattern: ^(?:"[\x20\x21\x23-\x5b\x5d-\x7e]{1,128}"|[\w.:~+/=-]{1,128})$
        - name: X-KV-Timeout-Ms
          in: header
          required: false
          description: Request deadline in milliseconds
          schema:
            type: integer
            minimum: 1
            format: int64
        - name: X-KV-Elapsed-Ms
          in: header
          required: false
          description: "Set by proxies: milliseconds already spent, which reduce the deadline"
          schema:
            type: integer
            minimum: 0
            maximum: 999999999
            format: int64
      requestBody:
        required: true
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/TransactionRequest"
      responses:
        "200":
          description: OK
          headers:
            X-KV-Revision:
              $ref: "#/components/headers/X-KV-Revision"
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/TransactionResponse"
        default:
          $ref: "#/components/responses/Error"
  /v1/leases:
    post:
      operationId: postV1Leases
      summary: Grant a lease
      description: Requires the verb `write`.
      parameters:
        - name: timeout
          in: query
          required: false
          description: Request deadline in milliseconds
          schema:
            type: integer
            minimum: 1
            format: int64
        - name: Idempotency-Key
          in: header
          required: false
          description: Identifies the request. A retry has no effect and gets the same response
          schema:
            type: string
            pattern: ^(?:"[\x20\x21\x23-\x5b\x5d-\x7e]{1,128}"|[\w.:~+/=-]{1,128})$
        - name: X-KV-Timeout-Ms
          in: header
          required: false
          description: Request deadline in milliseconds
          schema:
            type: integer
            minimum: 1
            format: int64
        - name: X-KV-Elapsed-Ms
          in: header
          required: false
          description: "Set by proxies: milliseconds already spent, which reduce the deadline"
          schema:
            type: integer
            minimum: 0
            maximum: 999999999
            format: int64
      requestBody:
        required: true
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/LeaseRequest"
      responses:
        "201":
          description: Created
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/LeaseSummary"
        default:
          $ref: "#/components/responses/Error"
    get:
      operationId: getV1Leases
      summary: List the leases whose keys the caller may read
      description: Requires a token with any grant.
      parameters:
        - name: from
          in: query
          required: false
          description: First ID of the page
          schema:
            type: string
        - name: timeout
          in: query
          required: false
          description: Request deadline in milliseconds
          schema:
            type: integer
            minimum: 1
            format: int64
        - name: X-KV-Timeout-Ms
          in: header
          required: false
          description: Request deadline in milliseconds
          schema:
            type: integer
            minimum: 1
            format: int64
      responses:
        "200":
          description: OK
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/LeaseList"
        default:
          $ref: "#/components/responses/Error"
  /v1/leases/{id}:
    get:
      operationId: getV1LeasesId
      summary: Get a lease's remaining time, and those of its keys that the caller may read
      description: Requires a token with any grant.
      parameters:
        - name: timeout
          in: query
          required: false
          description: Request deadline in milliseconds
          schema:
            type: integer
            minimum: 1
            format: int64
        - name: id
          in: path
          required: true
          description: ID of the lease
          schema:
            type: string
        - name: X-KV-Timeout-Ms
          in: header
          required: false
          description: Request deadline in milliseconds
          schema:
            type: integer
            minimum: 1
            format: int64
      responses:
        "200":
          description: OK
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/LeaseDetails"
        default:
          $ref: "#/components/responses/Error"
    delete:
      operationId: deleteV1LeasesId
      summary: Revoke a lease and delete its keys, in one revision
      description: Requires the verb `write`.
      parameters:
        - name: timeout
          in: query
          required: false
          description: Request deadline in milliseconds
          schema:
            type: integer
            minimum: 1
            format: int64
        - name: id
          in: path
          required: true
          description: ID of the lease
          schema:
            type: string
        - name: X-KV-Timeout-Ms
          in: header
          required: false
          description: Request deadline in milliseconds
          schema:
            type: integer
            minimum: 1
            format: int64
        - name: X-KV-Elapsed-Ms
          in: header
          required: false
          description: "Set by proxies: milliseconds already spent, which reduce the deadline"
          schema:
            type: integer
            minimum: 0
            maximum: 999999999
            format: int64
      responses:
        "200":
          description: OK
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/DeleteResponse"
        default:
          $ref: "#/components/responses/Error"
  /v1/leases/{id}/renew:
    post:
      operationId: postV1LeasesIdRenew
      summary: Renew a lease for its full time to live
      description: Requires the verb `write`.
      parameters:
        - name: timeout
          in: query
          required: false
          description: Request deadline in milliseconds
          schema:
            type: integer
            minimum: 1
            format: int64
        - name: id
          in: path
          required: true
          description: ID of the lease
          schema:
            type: string
        - name: X-KV-Timeout-Ms
          in: header
          required: false
          description: Request deadline in milliseconds
          schema:
            type: integer
            minimum: 1
            format: int64
      responses:
        "200":
          description: OK
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/LeaseRenewal"
        default:
          $ref: "#/components/responses/Error"
  /v1/watch:
    get:
      operationId: getV1Watch
      summary: Watch for changes, as Server-Sent Events
      description: Requires the verb `read`.
      parameters:
        - name: key
          in: query
          required: false
          description: A single key
          schema:
            type: string
        - name: prefix
          in: query
          required: false
          description: Keys with this prefix. Empty means all keys
          schema:
            type: string
        - name: start
          in: query
          required: false
          description: First key, inclusive
          schema:
            type: string
        - name: end
          in: query
          required: false
          description: Last key, exclusive. Empty means no upper bound
          schema:
            type: string
        - name: revision
          in: query
          required: false
          description: Revision at which the watch starts. Defaults to the next one
          schema:
            type: integer
            minimum: 1
            format: int64
        - name: only
          in: query
          required: false
          description: Only this type of change
          schema:
            type: string
            enum:
              - put
              - delete
        - name: previous
          in: query
          required: false
          description: Includes each key's previous value
          schema:
            type: boolean
        - name: timeout
          in: query
          required: false
          description: Request deadline in milliseconds
          schema:
            type: integer
            minimum: 1
            format: int64
        - name: Last-Event-ID
          in: header
          required: false
          description: Resumes after the event with this ID
          schema:
            type: string
        - name: X-KV-Timeout-Ms
          in: header
          required: false
          description: Request deadline in milliseconds
          schema:
            type: integer
            minimum: 1
            format: int64
      responses:
        "200":
          description: The data of each event. That of an `error` event is a problem document
          headers:
            X-KV-Cluster-Id:
              $ref: "#/components/headers/X-KV-Cluster-Id"
          content:
            text/event-stream:
              schema:
                $ref: "#/components/schemas/WatchData"
        default:
          $ref: "#/components/responses/Error"
  /v1/cluster:
    get:
      operationId: getV1Cluster
      summary: Get this node's view of the cluster
      description: Requires the verb `admin`.
      parameters:
        - name: linearizable
          in: query
          required: false
          description: First pass a read barrier
          schema:
            type: boolean
        - name: timeout
          in: query
          required: false
          description: Request deadline in milliseconds
          schema:
            type: integer
            minimum: 1
            format: int64
        - name: shard
          in: query
          required: false
          description: The shard whose leader responds. By default, the node responds for its own shard
          schema:
            type: integer
            minimum: 0
            maximum: 15
            format: int64
        - name: X-KV-Timeout-Ms
          in: header
          required: false
          description: Request deadline in milliseconds
          schema:
            type: integer
            minimum: 1
            format: int64
      responses:
        "200":
          description: OK
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/ClusterStatus"
        default:
          $ref: "#/components/responses/Error"
  /v1/cluster/bootstrap:
    post:
      operationId: postV1ClusterBootstrap
      summary: Bootstrap a one-member cluster on this blank node
      description: Requires the verb `admin`.
      parameters:
        - name: timeout
          in: query
          required: false
          description: Request deadline in milliseconds
          schema:
            type: integer
            minimum: 1
            format: int64
        - name: X-KV-Timeout-Ms
          in: header
          required: false
          description: Request deadline in milliseconds
          schema:
            type: integer
            minimum: 1
            format: int64
        - name: X-KV-Elapsed-Ms
          in: header
          required: false
          description: "Set by proxies: milliseconds already spent, which reduce the deadline"
          schema:
            type: integer
            minimum: 0
            maximum: 999999999
            format: int64
      responses:
        "200":
          description: OK
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/NodeIdentity"
        default:
          $ref: "#/components/responses/Error"
  /v1/cluster/join:
    post:
      operationId: postV1ClusterJoin
      summary: Join this blank node to the cluster that added it
      description: Requires the verb `admin`.
      parameters:
        - name: timeout
          in: query
          required: false
          description: Request deadline in milliseconds
          schema:
            type: integer
            minimum: 1
            format: int64
        - name: X-KV-Timeout-Ms
          in: header
          required: false
          description: Request deadline in milliseconds
          schema:
            type: integer
            minimum: 1
            format: int64
        - name: X-KV-Elapsed-Ms
          in: header
          required: false
          description: "Set by proxies: milliseconds already spent, which reduce the deadline"
          schema:
            type: integer
            minimum: 0
            maximum: 999999999
            format: int64
      requestBody:
        required: true
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/JoinBody"
      responses:
        "200":
          description: OK
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/NodeIdentity"
        default:
          $ref: "#/components/responses/Error"
  /v1/cluster/members:
    get:
      operationId: getV1ClusterMembers
      summary: List the members
      description: Requires the verb `admin`.
      parameters:
        - name: timeout
          in: query
          required: false
          description: Request deadline in milliseconds
          schema:
            type: integer
            minimum: 1
            format: int64
        - name: shard
          in: query
          required: false
          description: The shard whose leader responds. By default, the node responds for its own shard
          schema:
            type: integer
            minimum: 0
            maximum: 15
            format: int64
        - name: X-KV-Timeout-Ms
          in: header
          required: false
          description: Request deadline in milliseconds
          schema:
            type: integer
            minimum: 1
            format: int64
      responses:
        "200":
          description: OK
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/MemberList"
        default:
          $ref: "#/components/responses/Error"
    post:
      operationId: postV1ClusterMembers
      summary: Add a node as a learner. The response is the body of its join request
      description: Requires the verb `admin`.
      parameters:
        - name: timeout
          in: query
          required: false
          description: Request deadline in milliseconds
          schema:
            type: integer
            minimum: 1
            format: int64
        - name: shard
          in: query
          required: false
          description: The shard whose leader responds. By default, the node responds for its own shard
          schema:
            type: integer
            minimum: 0
            maximum: 15
            format: int64
        - name: X-KV-Timeout-Ms
          in: header
          required: false
          description: Request deadline in milliseconds
          schema:
            type: integer
            minimum: 1
            format: int64
        - name: X-KV-Elapsed-Ms
          in: header
          required: false
          description: "Set by proxies: milliseconds already spent, which reduce the deadline"
          schema:
            type: integer
            minimum: 0
            maximum: 999999999
            format: int64
      requestBody:
        required: true
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/AddMemberBody"
      responses:
        "201":
          description: Created
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/AddMemberResponse"
        default:
          $ref: "#/components/responses/Error"
  /v1/cluster/members/{id}/promote:
    post:
      operationId: postV1ClusterMembersIdPromote
      summary: Promote a caught-up learner to a voter
      description: Requires the verb `admin`.
      parameters:
        - name: timeout
          in: query
          required: false
          description: Request deadline in milliseconds
          schema:
            type: integer
            minimum: 1
            format: int64
        - name: shard
          in: query
          required: false
          description: The shard whose leader responds. By default, the node responds for its own shard
          schema:
            type: integer
            minimum: 0
            maximum: 15
            format: int64
        - name: id
          in: path
          required: true
          description: ID or name of the member
          schema:
            type: string
        - name: X-KV-Timeout-Ms
          in: header
          required: false
          description: Request deadline in milliseconds
          schema:
            type: integer
            minimum: 1
            format: int64
        - name: X-KV-Elapsed-Ms
          in: header
          required: false
          description: "Set by proxies: milliseconds already spent, which reduce the deadline"
          schema:
            type: integer
            minimum: 0
            maximum: 999999999
            format: int64
      responses:
        "200":
          description: OK
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/ChangeResponse"
        default:
          $ref: "#/components/responses/Error"
  /v1/cluster/members/{id}/demote:
    post:
      operationId: postV1ClusterMembersIdDemote
      summary: Demote a voter to a learner
      description: Requires the verb `admin`.
      parameters:
        - name: timeout
          in: query
          required: false
          description: Request deadline in milliseconds
          schema:
            type: integer
            minimum: 1
            format: int64
        - name: shard
          in: query
          required: false
          description: The shard whose leader responds. By default, the node responds for its own shard
          schema:
            type: integer
            minimum: 0
            maximum: 15
            format: int64
        - name: id
          in: path
          required: true
          description: ID or name of the member
          schema:
            type: string
        - name: X-KV-Timeout-Ms
          in: header
          required: false
          description: Request deadline in milliseconds
          schema:
            type: integer
            minimum: 1
            format: int64
        - name: X-KV-Elapsed-Ms
          in: header
          required: false
          description: "Set by proxies: milliseconds already spent, which reduce the deadline"
          schema:
            type: integer
            minimum: 0
            maximum: 999999999
            format: int64
      responses:
        "200":
          description: OK
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/ChangeResponse"
        default:
          $ref: "#/components/responses/Error"
  /v1/cluster/members/{id}:
    delete:
      operationId: deleteV1ClusterMembersId
      summary: Remove a member permanently
      description: Requires the verb `admin`.
      parameters:
        - name: timeout
          in: query
          required: false
          description: Request deadline in milliseconds
          schema:
            type: integer
            minimum: 1
            format: int64
        - name: shard
          in: query
          required: false
          description: The shard whose leader responds. By default, the node responds for its own shard
          schema:
            type: integer
            minimum: 0
            maximum: 15
            format: int64
        - name: id
          in: path
          required: true
          description: ID or name of the member
          schema:
            type: string
        - name: X-KV-Timeout-Ms
          in: header
          required: false
          description: Request deadline in milliseconds
          schema:
            type: integer
            minimum: 1
            format: int64
        - name: X-KV-Elapsed-Ms
          in: header
          required: false
          description: "Set by proxies: milliseconds already spent, which reduce the deadline"
          schema:
            type: integer
            minimum: 0
            maximum: 999999999
            format: int64
      responses:
        "200":
          description: OK
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/ChangeResponse"
        default:
          $ref: "#/components/responses/Error"
    patch:
      operationId: patchV1ClusterMembersId
      summary: Change a member's addresses
      description: Requires the verb `admin`.
      parameters:
        - name: timeout
          in: query
          required: false
          description: Request deadline in milliseconds
          schema:
            type: integer
            minimum: 1
            format: int64
        - name: shard
          in: query
          required: false
          description: The shard whose leader responds. By default, the node responds for its own shard
          schema:
            type: integer
            minimum: 0
            maximum: 15
            format: int64
        - name: id
          in: path
          required: true
          description: ID or name of the member
          schema:
            type: string
        - name: X-KV-Timeout-Ms
          in: header
          required: false
          description: Request deadline in milliseconds
          schema:
            type: integer
            minimum: 1
            format: int64
        - name: X-KV-Elapsed-Ms
          in: header
          required: false
          description: "Set by proxies: milliseconds already spent, which reduce the deadline"
          schema:
            type: integer
            minimum: 0
            maximum: 999999999
            format: int64
      requestBody:
        required: true
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/MemberAddressesBody"
      responses:
        "200":
          description: OK
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/ChangeResponse"
        default:
          $ref: "#/components/responses/Error"
  /v1/cluster/leader:
    post:
      operationId: postV1ClusterLeader
      summary: Transfer leadership to the given voter, or to the most suitable one
      description: Requires the verb `admin`.
      parameters:
        - name: timeout
          in: query
          required: false
          description: Request deadline in milliseconds
          schema:
            type: integer
            minimum: 1
            format: int64
        - name: shard
          in: query
          required: false
          description: The shard whose leader responds. By default, the node responds for its own shard
          schema:
            type: integer
            minimum: 0
            maximum: 15
            format: int64
        - name: X-KV-Timeout-Ms
          in: header
          required: false
          description: Request deadline in milliseconds
          schema:
            type: integer
            minimum: 1
            format: int64
        - name: X-KV-Elapsed-Ms
          in: header
          required: false
          description: "Set by proxies: milliseconds already spent, which reduce the deadline"
          schema:
            type: integer
            minimum: 0
            maximum: 999999999
            format: int64
      requestBody:
        required: false
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/TransferBody"
      responses:
        "200":
          description: OK
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/LeaderResponse"
        default:
          $ref: "#/components/responses/Error"
  /v1/cluster/drain:
    post:
      operationId: postV1ClusterDrain
      summary: "Drain this node: transfer leadership and fail readiness, but keep serving"
      description: Requires the verb `admin`.
      parameters:
        - name: duration
          in: query
          required: false
          description: Milliseconds after which the node may become ready again. Never by default
          schema:
            type: integer
            minimum: 1
            maximum: 3600000
            format: int64
        - name: timeout
          in: query
          required: false
          description: Request deadline in milliseconds
          schema:
            type: integer
            minimum: 1
            format: int64
        - name: X-KV-Timeout-Ms
          in: header
          required: false
          description: Request deadline in milliseconds
          schema:
            type: integer
            minimum: 1
            format: int64
        - name: X-KV-Elapsed-Ms
          in: header
          required: false
          description: "Set by proxies: milliseconds already spent, which reduce the deadline"
          schema:
            type: integer
            minimum: 0
            maximum: 999999999
            format: int64
      responses:
        "200":
          description: OK
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/LeaderResponse"
        default:
          $ref: "#/components/responses/Error"
  /v1/cluster/members/{id}/drain:
    post:
      operationId: postV1ClusterMembersIdDrain
      summary: Drain any member. The responding node forwards the request
      description: Requires the verb `admin`.
      parameters:
        - name: duration
          in: query
          required: false
          description: Milliseconds after which the node may become ready again. Never by default
          schema:
            type: integer
            minimum: 1
            maximum: 3600000
            format: int64
        - name: timeout
          in: query
          required: false
          description: Request deadline in milliseconds
          schema:
            type: integer
            minimum: 1
            format: int64
        - name: shard
          in: query
          required: false
          description: The shard whose leader responds. By default, the node responds for its own shard
          schema:
            type: integer
            minimum: 0
            maximum: 15
            format: int64
        - name: id
          in: path
          required: true
          description: ID or name of the member
          schema:
            type: string
        - name: X-KV-Timeout-Ms
          in: header
          required: false
          description: Request deadline in milliseconds
          schema:
            type: integer
            minimum: 1
            format: int64
        - name: X-KV-Elapsed-Ms
          in: header
          required: false
          description: "Set by proxies: milliseconds already spent, which reduce the deadline"
          schema:
            type: integer
            minimum: 0
            maximum: 999999999
            format: int64
      responses:
        "200":
          description: OK
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/LeaderResponse"
        default:
          $ref: "#/components/responses/Error"
  /v1/cluster/watches:
    get:
      operationId: getV1ClusterWatches
      summary: List each member's watches, and how far behind they are
      description: Requires the verb `admin`.
      parameters:
        - name: own
          in: query
          required: false
          description: Reports only the responding node
          schema:
            type: boolean
        - name: timeout
          in: query
          required: false
          description: Request deadline in milliseconds
          schema:
            type: integer
            minimum: 1
            format: int64
        - name: shard
          in: query
          required: false
          description: The shard whose leader responds. By default, the node responds for its own shard
          schema:
            type: integer
            minimum: 0
            maximum: 15
            format: int64
        - name: X-KV-Timeout-Ms
          in: header
          required: false
          description: Request deadline in milliseconds
          schema:
            type: integer
            minimum: 1
            format: int64
      responses:
        "200":
          description: OK
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/ClusterWatches"
        default:
          $ref: "#/components/responses/Error"
  /v1/cluster/security:
    get:
      operationId: getV1ClusterSecurity
      summary: Get each member's certificates, encryption, audit log and rate-limited clients
      description: Requires the verb `admin`.
      parameters:
        - name: own
          in: query
          required: false
          description: Reports only the responding node
          schema:
            type: boolean
        - name: timeout
          in: query
          required: false
          description: Request deadline in milliseconds
          schema:
            type: integer
            minimum: 1
            format: int64
        - name: shard
          in: query
          required: false
          description: The shard whose leader responds. By default, the node responds for its own shard
          schema:
            type: integer
            minimum: 0
            maximum: 15
            format: int64
        - name: X-KV-Timeout-Ms
          in: header
          required: false
          description: Request deadline in milliseconds
          schema:
            type: integer
            minimum: 1
            format: int64
      responses:
        "200":
          description: OK
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/ClusterSecurity"
        default:
          $ref: "#/components/responses/Error"
  /v1/cluster/tenants:
    get:
      operationId: getV1ClusterTenants
      summary: List the tenants, and what each uses on each member
      description: Requires the verb `admin`.
      parameters:
        - name: own
          in: query
          required: false
          description: Reports only the responding node
          schema:
            type: boolean
        - name: timeout
          in: query
          required: false
          description: Request deadline in milliseconds
          schema:
            type: integer
            minimum: 1
            format: int64
        - name: shard
          in: query
          required: false
          description: The shard whose leader responds. By default, the node responds for its own shard
          schema:
            type: integer
            minimum: 0
            maximum: 15
            format: int64
        - name: X-KV-Timeout-Ms
          in: header
          required: false
          description: Request deadline in milliseconds
          schema:
            type: integer
            minimum: 1
            format: int64
      responses:
        "200":
          description: OK
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/ClusterTenants"
        default:
          $ref: "#/components/responses/Error"
  /v1/cluster/history:
    get:
      operationId: getV1ClusterHistory
      summary: Get each member's metrics for the last hour, day or two weeks
      description: Requires the verb `admin`.
      parameters:
        - name: every
          in: query
          required: false
          description: Minimum interval between samples, in milliseconds. Rounded up to a stored one
          schema:
            type: integer
            minimum: 0
            format: int64
        - name: since
          in: query
          required: false
          description: Only intervals that ended after this Unix time, in milliseconds
          schema:
            type: integer
            minimum: 0
            format: int64
        - name: own
          in: query
          required: false
          description: Reports only the responding node
          schema:
            type: boolean
        - name: timeout
          in: query
          required: false
          description: Request deadline in milliseconds
          schema:
            type: integer
            minimum: 1
            format: int64
        - name: shard
          in: query
          required: false
          description: The shard whose leader responds. By default, the node responds for its own shard
          schema:
            type: integer
            minimum: 0
            maximum: 15
            format: int64
        - name: X-KV-Timeout-Ms
          in: header
          required: false
          description: Request deadline in milliseconds
          schema:
            type: integer
            minimum: 1
            format: int64
      responses:
        "200":
          description: OK
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/ClusterHistory"
        default:
          $ref: "#/components/responses/Error"
  /v1/login:
    post:
      operationId: postV1Login
      summary: Exchange a user's password for a token
      security: []
      parameters:
        - name: timeout
          in: query
          required: false
          description: Request deadline in milliseconds
          schema:
            type: integer
            minimum: 1
            format: int64
        - name: X-KV-Timeout-Ms
          in: header
          required: false
          description: Request deadline in milliseconds
          schema:
            type: integer
            minimum: 1
            format: int64
      requestBody:
        required: true
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/LoginRequest"
      responses:
        "200":
          description: OK
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/LoginResponse"
        default:
          $ref: "#/components/responses/Error"
  /v1/access:
    get:
      operationId: getV1Access
      summary: Get the permissions of this request's token
      description: Requires a token with any grant.
      parameters:
        - name: timeout
          in: query
          required: false
          description: Request deadline in milliseconds
          schema:
            type: integer
            minimum: 1
            format: int64
        - name: X-KV-Timeout-Ms
          in: header
          required: false
          description: Request deadline in milliseconds
          schema:
            type: integer
            minimum: 1
            format: int64
      responses:
        "200":
          description: OK
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/AccessResponse"
        default:
          $ref: "#/components/responses/Error"
  /v1/access/rules:
    get:
      operationId: getV1AccessRules
      summary: List this node's policies and signing keys, optionally by what they allow
      description: Requires the verb `admin`.
      parameters:
        - name: verb
          in: query
          required: false
          description: Only rules that allow `read` or `write` of a key, or `admin`
          schema:
            type: string
            enum:
              - read
              - write
              - admin
        - name: key
          in: query
          required: false
          description: The key to read or write
          schema:
            type: string
        - name: as
          in: query
          required: false
          description: 'Only rules that match a token with these claims: `{"iss":"…","sub":"…"}`. `iss` may be
            omitted if all policies have the same one'
          schema:
            type: string
        - name: timeout
          in: query
          required: false
          description: Request deadline in milliseconds
          schema:
            type: integer
            minimum: 1
            format: int64
        - name: X-KV-Timeout-Ms
          in: header
          required: false
          description: Request deadline in milliseconds
          schema:
            type: integer
            minimum: 1
            format: int64
      responses:
        "200":
          description: OK
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/AccessRules"
        default:
          $ref: "#/components/responses/Error"
  /v1/users:
    get:
      operationId: getV1Users
      summary: List the users
      description: Requires the verb `admin`.
      parameters:
        - name: timeout
          in: query
          required: false
          description: Request deadline in milliseconds
          schema:
            type: integer
            minimum: 1
            format: int64
        - name: X-KV-Timeout-Ms
          in: header
          required: false
          description: Request deadline in milliseconds
          schema:
            type: integer
            minimum: 1
            format: int64
      responses:
        "200":
          description: OK
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/UserList"
        default:
          $ref: "#/components/responses/Error"
  /v1/users/{name}:
    get:
      operationId: getV1UsersName
      summary: Get a user
      description: Requires the verb `admin`.
      parameters:
        - name: timeout
          in: query
          required: false
          description: Request deadline in milliseconds
          schema:
            type: integer
            minimum: 1
            format: int64
        - name: name
          in: path
          required: true
          description: Percent-encoded
          schema:
            type: string
        - name: X-KV-Timeout-Ms
          in: header
          required: false
          description: Request deadline in milliseconds
          schema:
            type: integer
            minimum: 1
            format: int64
      responses:
        "200":
          description: OK
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/UserInfo"
        default:
          $ref: "#/components/responses/Error"
    put:
      operationId: putV1UsersName
      summary: Create or replace a user
      description: Requires the verb `admin`.
      parameters:
        - name: create
          in: query
          required: false
          description: Fail if the user exists
          schema:
            type: boolean
        - name: timeout
          in: query
          required: false
          description: Request deadline in milliseconds
          schema:
            type: integer
            minimum: 1
            format: int64
        - name: name
          in: path
          required: true
          description: Percent-encoded
          schema:
            type: string
        - name: X-KV-Timeout-Ms
          in: header
          required: false
          description: Request deadline in milliseconds
          schema:
            type: integer
            minimum: 1
            format: int64
        - name: X-KV-Elapsed-Ms
          in: header
          required: false
          description: "Set by proxies: milliseconds already spent, which reduce the deadline"
          schema:
            type: integer
            minimum: 0
            maximum: 999999999
            format: int64
      requestBody:
        required: true
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/UserRequest"
      responses:
        "200":
          description: OK
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/UserInfo"
        default:
          $ref: "#/components/responses/Error"
    delete:
      operationId: deleteV1UsersName
      summary: Delete a user
      description: Requires the verb `admin`.
      parameters:
        - name: timeout
          in: query
          required: false
          description: Request deadline in milliseconds
          schema:
            type: integer
            minimum: 1
            format: int64
        - name: name
          in: path
          required: true
          description: Percent-encoded
          schema:
            type: string
        - name: X-KV-Timeout-Ms
          in: header
          required: false
          description: Request deadline in milliseconds
          schema:
            type: integer
            minimum: 1
            format: int64
        - name: X-KV-Elapsed-Ms
          in: header
          required: false
          description: "Set by proxies: milliseconds already spent, which reduce the deadline"
          schema:
            type: integer
            minimum: 0
            maximum: 999999999
            format: int64
      responses:
        "204":
          description: The user is deleted
        default:
          $ref: "#/components/responses/Error"
  /v1/tenants/history:
    delete:
      operationId: deleteV1TenantsHistory
      summary: Hide a deleted tenant's history from clients that can't read the whole store
      description: Requires the verb `admin`.
      parameters:
        - name: prefix
          in: query
          required: false
          description: The tenant's prefix. Required
          schema:
            type: string
        - name: timeout
          in: query
          required: false
          description: Request deadline in milliseconds
          schema:
            type: integer
            minimum: 1
            format: int64
        - name: X-KV-Timeout-Ms
          in: header
          required: false
          description: Request deadline in milliseconds
          schema:
            type: integer
            minimum: 1
            format: int64
        - name: X-KV-Elapsed-Ms
          in: header
          required: false
          description: "Set by proxies: milliseconds already spent, which reduce the deadline"
          schema:
            type: integer
            minimum: 0
            maximum: 999999999
            format: int64
      responses:
        "204":
          description: The history is hidden
        default:
          $ref: "#/components/responses/Error"
  /v1/roles:
    get:
      operationId: getV1Roles
      summary: List the roles
      description: Requires the verb `admin`.
      parameters:
        - name: timeout
          in: query
          required: false
          description: Request deadline in milliseconds
          schema:
            type: integer
            minimum: 1
            format: int64
        - name: X-KV-Timeout-Ms
          in: header
          required: false
          description: Request deadline in milliseconds
          schema:
            type: integer
            minimum: 1
            format: int64
      responses:
        "200":
          description: OK
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/RoleList"
        default:
          $ref: "#/components/responses/Error"
  /v1/roles/{name}:
    get:
      operationId: getV1RolesName
      summary: Get a role
      description: Requires the verb `admin`.
      parameters:
        - name: timeout
          in: query
          required: false
          description: Request deadline in milliseconds
          schema:
            type: integer
            minimum: 1
            format: int64
        - name: name
          in: path
          required: true
          description: Percent-encoded
          schema:
            type: string
        - name: X-KV-Timeout-Ms
          in: header
          required: false
          description: Request deadline in milliseconds
          schema:
            type: integer
            minimum: 1
            format: int64
      responses:
        "200":
          description: OK
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/RoleInfo"
        default:
          $ref: "#/components/responses/Error"
    put:
      operationId: putV1RolesName
      summary: Create or replace a role
      description: Requires the verb `admin`.
      parameters:
        - name: create
          in: query
          required: false
          description: Fail if the role exists
          schema:
            type: boolean
        - name: timeout
          in: query
          required: false
          description: Request deadline in milliseconds
          schema:
            type: integer
            minimum: 1
            format: int64
        - name: name
          in: path
          required: true
          description: Percent-encoded
          schema:
            type: string
        - name: X-KV-Timeout-Ms
          in: header
          required: false
          description: Request deadline in milliseconds
          schema:
            type: integer
            minimum: 1
            format: int64
        - name: X-KV-Elapsed-Ms
          in: header
          required: false
          description: "Set by proxies: milliseconds already spent, which reduce the deadline"
          schema:
            type: integer
            minimum: 0
            maximum: 999999999
            format: int64
      requestBody:
        required: true
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/RoleRequest"
      responses:
        "200":
          description: OK
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/RoleInfo"
        default:
          $ref: "#/components/responses/Error"
    delete:
      operationId: deleteV1RolesName
      summary: Delete a role, and revoke it from all users
      description: Requires the verb `admin`.
      parameters:
        - name: timeout
          in: query
          required: false
          description: Request deadline in milliseconds
          schema:
            type: integer
            minimum: 1
            format: int64
        - name: name
          in: path
          required: true
          description: Percent-encoded
          schema:
            type: string
        - name: X-KV-Timeout-Ms
          in: header
          required: false
          description: Request deadline in milliseconds
          schema:
            type: integer
            minimum: 1
            format: int64
        - name: X-KV-Elapsed-Ms
          in: header
          required: false
          description: "Set by proxies: milliseconds already spent, which reduce the deadline"
          schema:
            type: integer
            minimum: 0
            maximum: 999999999
            format: int64
      responses:
        "204":
          description: The role is deleted
        default:
          $ref: "#/components/responses/Error"
  /v1/shards:
    get:
      operationId: getV1Shards
      summary: List the shards, their ranges and the running move
      description: Requires the verb `admin`.
      parameters:
        - name: timeout
          in: query
          required: false
          description: Request deadline in milliseconds
          schema:
            type: integer
            minimum: 1
            format: int64
        - name: X-KV-Timeout-Ms
          in: header
          required: false
          description: Request deadline in milliseconds
          schema:
            type: integer
            minimum: 1
            format: int64
      responses:
        "200":
          description: OK
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/ShardsResponse"
        default:
          $ref: "#/components/responses/Error"
    put:
      operationId: putV1Shards
      summary: Set the shards or the hints for the balancer. The data moves in the background
      description: Requires the verb `admin`.
      parameters:
        - name: timeout
          in: query
          required: false
          description: Request deadline in milliseconds
          schema:
            type: integer
            minimum: 1
            format: int64
        - name: X-KV-Timeout-Ms
          in: header
          required: false
          description: Request deadline in milliseconds
          schema:
            type: integer
            minimum: 1
            format: int64
        - name: X-KV-Elapsed-Ms
          in: header
          required: false
          description: "Set by proxies: milliseconds already spent, which reduce the deadline"
          schema:
            type: integer
            minimum: 0
            maximum: 999999999
            format: int64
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
                  format: int64
              additionalProperties: false
      responses:
        "200":
          description: OK
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/ShardsResponse"
        default:
          $ref: "#/components/responses/Error"
  /v1/shards/locate:
    get:
      operationId: getV1ShardsLocate
      summary: Get the shard that owns a key
      description: Requires the verb `admin`.
      parameters:
        - name: key
          in: query
          required: false
          description: Required. It needn't exist
          schema:
            type: string
        - name: timeout
          in: query
          required: false
          description: Request deadline in milliseconds
          schema:
            type: integer
            minimum: 1
            format: int64
        - name: X-KV-Timeout-Ms
          in: header
          required: false
          description: Request deadline in milliseconds
          schema:
            type: integer
            minimum: 1
            format: int64
      responses:
        "200":
          description: OK
          content:
            application/json:
              schema:
                type: object
                required:
                  - shard
                properties:
                  shard:
                    type: integer
                    minimum: 0
                    description: The number of the shard that owns the key
                    format: int64
        default:
          $ref: "#/components/responses/Error"
  /v1/shards/recover:
    post:
      operationId: postV1ShardsRecover
      summary: Replace lost shards with salvaged clusters. This compacts the store
      description: Requires the verb `admin`.
      parameters:
        - name: timeout
          in: query
          required: false
          description: Request deadline in milliseconds
          schema:
            type: integer
            minimum: 1
            format: int64
        - name: X-KV-Timeout-Ms
          in: header
          required: false
          description: Request deadline in milliseconds
          schema:
            type: integer
            minimum: 1
            format: int64
        - name: X-KV-Elapsed-Ms
          in: header
          required: false
          description: "Set by proxies: milliseconds already spent, which reduce the deadline"
          schema:
            type: integer
            minimum: 0
            maximum: 999999999
            format: int64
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
      responses:
        "200":
          description: OK
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/ShardsResponse"
        default:
          $ref: "#/components/responses/Error"
  /v1/shards/move:
    post:
      operationId: postV1ShardsMove
      summary: Start to move a prefix to a shard
      description: Requires the verb `admin`.
      parameters:
        - name: timeout
          in: query
          required: false
          description: Request deadline in milliseconds
          schema:
            type: integer
            minimum: 1
            format: int64
        - name: X-KV-Timeout-Ms
          in: header
          required: false
          description: Request deadline in milliseconds
          schema:
            type: integer
            minimum: 1
            format: int64
        - name: X-KV-Elapsed-Ms
          in: header
          required: false
          description: "Set by proxies: milliseconds already spent, which reduce the deadline"
          schema:
            type: integer
            minimum: 0
            maximum: 999999999
            format: int64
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
                  format: int64
                dedicated:
                  type: boolean
                  description: Whether to reserve the shard for the prefix. Other keys then move off it, and the
                    balancer ignores it until the prefix is moved again. Shard 0 can't be reserved
              additionalProperties: false
      responses:
        "200":
          description: OK
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/ShardsResponse"
        default:
          $ref: "#/components/responses/Error"
    delete:
      operationId: deleteV1ShardsMove
      summary: Cancel the running move
      description: Requires the verb `admin`.
      parameters:
        - name: timeout
          in: query
          required: false
          description: Request deadline in milliseconds
          schema:
            type: integer
            minimum: 1
            format: int64
        - name: X-KV-Timeout-Ms
          in: header
          required: false
          description: Request deadline in milliseconds
          schema:
            type: integer
            minimum: 1
            format: int64
        - name: X-KV-Elapsed-Ms
          in: header
          required: false
          description: "Set by proxies: milliseconds already spent, which reduce the deadline"
          schema:
            type: integer
            minimum: 0
            maximum: 999999999
            format: int64
      responses:
        "200":
          description: OK
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/ShardsResponse"
        default:
          $ref: "#/components/responses/Error"
  /v1/backup:
    get:
      operationId: getV1Backup
      summary: Get the restorable periods, and the state of archiving
      description: Requires the verb `admin`.
      parameters:
        - name: timeout
          in: query
          required: false
          description: Request deadline in milliseconds
          schema:
            type: integer
            minimum: 1
            format: int64
        - name: X-KV-Timeout-Ms
          in: header
          required: false
          description: Request deadline in milliseconds
          schema:
            type: integer
            minimum: 1
            format: int64
      responses:
        "200":
          description: OK
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/BackupStatus"
        default:
          $ref: "#/components/responses/Error"
  /v1/backup/flush:
    post:
      operationId: postV1BackupFlush
      summary: Archive everything up to now, and list the archive again
      description: Requires the verb `admin`.
      parameters:
        - name: timeout
          in: query
          required: false
          description: Request deadline in milliseconds
          schema:
            type: integer
            minimum: 1
            format: int64
        - name: X-KV-Timeout-Ms
          in: header
          required: false
          description: Request deadline in milliseconds
          schema:
            type: integer
            minimum: 1
            format: int64
        - name: X-KV-Elapsed-Ms
          in: header
          required: false
          description: "Set by proxies: milliseconds already spent, which reduce the deadline"
          schema:
            type: integer
            minimum: 0
            maximum: 999999999
            format: int64
      responses:
        "200":
          description: OK
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/BackupStatus"
        default:
          $ref: "#/components/responses/Error"
  /v1/backup/full:
    post:
      operationId: postV1BackupFull
      summary: Start a full backup to the archive
      description: Requires the verb `admin`.
      parameters:
        - name: timeout
          in: query
          required: false
          description: Request deadline in milliseconds
          schema:
            type: integer
            minimum: 1
            format: int64
        - name: X-KV-Timeout-Ms
          in: header
          required: false
          description: Request deadline in milliseconds
          schema:
            type: integer
            minimum: 1
            format: int64
        - name: X-KV-Elapsed-Ms
          in: header
          required: false
          description: "Set by proxies: milliseconds already spent, which reduce the deadline"
          schema:
            type: integer
            minimum: 0
            maximum: 999999999
            format: int64
      responses:
        "200":
          description: OK
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/BackupStatus"
        default:
          $ref: "#/components/responses/Error"
  /v1/backup/demote:
    post:
      operationId: postV1BackupDemote
      summary: Make the store read-only, so that a standby can take over without loss
      description: Requires the verb `admin`.
      parameters:
        - name: timeout
          in: query
          required: false
          description: Request deadline in milliseconds
          schema:
            type: integer
            minimum: 1
            format: int64
        - name: X-KV-Timeout-Ms
          in: header
          required: false
          description: Request deadline in milliseconds
          schema:
            type: integer
            minimum: 1
            format: int64
        - name: X-KV-Elapsed-Ms
          in: header
          required: false
          description: "Set by proxies: milliseconds already spent, which reduce the deadline"
          schema:
            type: integer
            minimum: 0
            maximum: 999999999
            format: int64
      responses:
        "200":
          description: OK
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/BackupStatus"
        default:
          $ref: "#/components/responses/Error"
  /v1/backup/promote:
    post:
      operationId: postV1BackupPromote
      summary: Make a demoted store accept writes again, once that is archived
      description: Requires the verb `admin`.
      parameters:
        - name: force
          in: query
          required: false
          description: "Don't wait until the end of the demotion is archived. Stop all standbys first: a
            planned promotion could otherwise succeed without the writes that follow."
          schema:
            type: boolean
        - name: timeout
          in: query
          required: false
          description: Request deadline in milliseconds
          schema:
            type: integer
            minimum: 1
            format: int64
        - name: X-KV-Timeout-Ms
          in: header
          required: false
          description: Request deadline in milliseconds
          schema:
            type: integer
            minimum: 1
            format: int64
        - name: X-KV-Elapsed-Ms
          in: header
          required: false
          description: "Set by proxies: milliseconds already spent, which reduce the deadline"
          schema:
            type: integer
            minimum: 0
            maximum: 999999999
            format: int64
      responses:
        "200":
          description: OK
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/BackupStatus"
        default:
          $ref: "#/components/responses/Error"
  /v1/compact:
    post:
      operationId: postV1Compact
      summary: Discard the history before a revision
      description: Requires the verb `admin`.
      parameters:
        - name: timeout
          in: query
          required: false
          description: Request deadline in milliseconds
          schema:
            type: integer
            minimum: 1
            format: int64
        - name: X-KV-Timeout-Ms
          in: header
          required: false
          description: Request deadline in milliseconds
          schema:
            type: integer
            minimum: 1
            format: int64
        - name: X-KV-Elapsed-Ms
          in: header
          required: false
          description: "Set by proxies: milliseconds already spent, which reduce the deadline"
          schema:
            type: integer
            minimum: 0
            maximum: 999999999
            format: int64
      requestBody:
        required: true
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/CompactRequest"
      responses:
        "200":
          description: OK
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/CompactResponse"
        default:
          $ref: "#/components/responses/Error"
  /v1/status:
    get:
      operationId: getV1Status
      summary: Get this node's status and effective configuration
      description: Requires the verb `admin`.
      parameters:
        - name: timeout
          in: query
          required: false
          description: Request deadline in milliseconds
          schema:
            type: integer
            minimum: 1
            format: int64
        - name: shard
          in: query
          required: false
          description: The shard whose leader responds. By default, the node responds for its own shard
          schema:
            type: integer
            minimum: 0
            maximum: 15
            format: int64
        - name: X-KV-Timeout-Ms
          in: header
          required: false
          description: Request deadline in milliseconds
          schema:
            type: integer
            minimum: 1
            format: int64
      responses:
        "200":
          description: OK
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/NodeStatus"
        default:
          $ref: "#/components/responses/Error"
  /v1/maintenance/hash:
    get:
      operationId: getV1MaintenanceHash
      summary: Get the state hash, which is the same on all nodes at the same index
      description: Requires the verb `admin`.
      parameters:
        - name: timeout
          in: query
          required: false
          description: Request deadline in milliseconds
          schema:
            type: integer
            minimum: 1
            format: int64
        - name: X-KV-Timeout-Ms
          in: header
          required: false
          description: Request deadline in milliseconds
          schema:
            type: integer
            minimum: 1
            format: int64
      responses:
        "200":
          description: OK
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/StateHash"
        default:
          $ref: "#/components/responses/Error"
  /v1/maintenance/snapshot:
    get:
      operationId: getV1MaintenanceSnapshot
      summary: Download a backup of the whole state. Values stay encrypted
      description: Requires the verb `admin`.
      parameters:
        - name: consistency
          in: query
          required: false
          description: linearizable (the default), or stale to read this node's own state
          schema:
            type: string
            enum:
              - linearizable
              - stale
        - name: maxStaleness
          in: query
          required: false
          description: "With consistency=stale: maximum age of the data, in milliseconds"
          schema:
            type: integer
            minimum: 0
            maximum: 86400000
            format: int64
        - name: timeout
          in: query
          required: false
          description: Request deadline in milliseconds
          schema:
            type: integer
            minimum: 1
            format: int64
        - name: X-KV-Timeout-Ms
          in: header
          required: false
          description: Request deadline in milliseconds
          schema:
            type: integer
            minimum: 1
            format: int64
      responses:
        "200":
          description: OK
          headers:
            Content-Disposition:
              $ref: "#/components/headers/Content-Disposition"
            X-KV-Revision:
              $ref: "#/components/headers/X-KV-Revision"
            X-KV-Snapshot-Index:
              $ref: "#/components/headers/X-KV-Snapshot-Index"
            X-KV-Snapshot-Term:
              $ref: "#/components/headers/X-KV-Snapshot-Term"
            X-KV-Cluster-Id:
              $ref: "#/components/headers/X-KV-Cluster-Id"
            X-KV-Staleness:
              $ref: "#/components/headers/X-KV-Staleness"
          content:
            application/octet-stream:
              schema:
                type: string
                format: binary
                description: The backup
        default:
          $ref: "#/components/responses/Error"
  /v1/load:
    get:
      operationId: getV1Load
      summary: Get the busiest clients and keys of all nodes. A tenant gets only its own
      description: Requires a token with any grant.
      parameters:
        - name: timeout
          in: query
          required: false
          description: Request deadline in milliseconds
          schema:
            type: integer
            minimum: 1
            format: int64
        - name: X-KV-Timeout-Ms
          in: header
          required: false
          description: Request deadline in milliseconds
          schema:
            type: integer
            minimum: 1
            format: int64
      responses:
        "200":
          description: OK
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/StoreLoad"
        default:
          $ref: "#/components/responses/Error"
  /v1/cluster/log-level:
    put:
      operationId: putV1ClusterLogLevel
      summary: Change the members' log level for some time
      description: Requires the verb `admin`.
      parameters:
        - name: timeout
          in: query
          required: false
          description: Request deadline in milliseconds
          schema:
            type: integer
            minimum: 1
            format: int64
        - name: shard
          in: query
          required: false
          description: The shard whose leader responds. By default, the node responds for its own shard
          schema:
            type: integer
            minimum: 0
            maximum: 15
            format: int64
        - name: X-KV-Timeout-Ms
          in: header
          required: false
          description: Request deadline in milliseconds
          schema:
            type: integer
            minimum: 1
            format: int64
        - name: X-KV-Elapsed-Ms
          in: header
          required: false
          description: "Set by proxies: milliseconds already spent, which reduce the deadline"
          schema:
            type: integer
            minimum: 0
            maximum: 999999999
            format: int64
      requestBody:
        required: true
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/LogLevelBody"
      responses:
        "200":
          description: OK
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/LogLevels"
        default:
          $ref: "#/components/responses/Error"
  /v1/cluster/members/{id}/profile:
    get:
      operationId: getV1ClusterMembersIdProfile
      summary: Take a CPU profile of a member's main thread
      description: Requires the verb `admin`.
      parameters:
        - name: duration
          in: query
          required: false
          description: Milliseconds to profile, less than the timeout. By default 3000
          schema:
            type: integer
            minimum: 1
            maximum: 30000
            format: int64
        - name: timeout
          in: query
          required: false
          description: Request deadline in milliseconds
          schema:
            type: integer
            minimum: 1
            format: int64
        - name: shard
          in: query
          required: false
          description: The shard whose leader responds. By default, the node responds for its own shard
          schema:
            type: integer
            minimum: 0
            maximum: 15
            format: int64
        - name: id
          in: path
          required: true
          description: ID or name of the member
          schema:
            type: string
        - name: X-KV-Timeout-Ms
          in: header
          required: false
          description: Request deadline in milliseconds
          schema:
            type: integer
            minimum: 1
            format: int64
      responses:
        "200":
          description: A `.cpuprofile` file
          content:
            application/json:
              schema:
                type: object
                properties: {}
                additionalProperties: true
                description: A `.cpuprofile` file
        default:
          $ref: "#/components/responses/Error"
  /livez:
    get:
      operationId: getLivez
      summary: Check that the process is alive
      security: []
      parameters:
        - name: timeout
          in: query
          required: false
          description: Request deadline in milliseconds
          schema:
            type: integer
            minimum: 1
            format: int64
        - name: X-KV-Timeout-Ms
          in: header
          required: false
          description: Request deadline in milliseconds
          schema:
            type: integer
            minimum: 1
            format: int64
      responses:
        "200":
          description: OK
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Health"
        default:
          $ref: "#/components/responses/Error"
  /startupz:
    get:
      operationId: getStartupz
      summary: Check that the node has recovered its data from disk
      security: []
      parameters:
        - name: timeout
          in: query
          required: false
          description: Request deadline in milliseconds
          schema:
            type: integer
            minimum: 1
            format: int64
        - name: X-KV-Timeout-Ms
          in: header
          required: false
          description: Request deadline in milliseconds
          schema:
            type: integer
            minimum: 1
            format: int64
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
          $ref: "#/components/responses/Error"
  /readyz:
    get:
      operationId: getReadyz
      summary: Check that the node serves linearizable reads, and find the leader
      security: []
      parameters:
        - name: timeout
          in: query
          required: false
          description: Request deadline in milliseconds
          schema:
            type: integer
            minimum: 1
            format: int64
        - name: X-KV-Timeout-Ms
          in: header
          required: false
          description: Request deadline in milliseconds
          schema:
            type: integer
            minimum: 1
            format: int64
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
          $ref: "#/components/responses/Error"
  /console:
    get:
      operationId: getConsole
      summary: Get the web console, at this path and every path below it
      security: []
      parameters:
        - name: timeout
          in: query
          required: false
          description: Request deadline in milliseconds
          schema:
            type: integer
            minimum: 1
            format: int64
        - name: X-KV-Timeout-Ms
          in: header
          required: false
          description: Request deadline in milliseconds
          schema:
            type: integer
            minimum: 1
            format: int64
      responses:
        "200":
          description: OK
          content:
            text/html:
              schema:
                type: string
        default:
          $ref: "#/components/responses/Error"
  /:
    get:
      operationId: get
      summary: Redirect to the web console
      security: []
      parameters:
        - name: timeout
          in: query
          required: false
          description: Request deadline in milliseconds
          schema:
            type: integer
            minimum: 1
            format: int64
        - name: X-KV-Timeout-Ms
          in: header
          required: false
          description: Request deadline in milliseconds
          schema:
            type: integer
            minimum: 1
            format: int64
      responses:
        "302":
          description: Found
          headers:
            Location:
              $ref: "#/components/headers/Location"
        default:
          $ref: "#/components/responses/Error"
  /errors/{code}:
    get:
      operationId: getErrorsCode
      summary: Explain an error code, and what to do about it
      security: []
      parameters:
        - name: timeout
          in: query
          required: false
          description: Request deadline in milliseconds
          schema:
            type: integer
            minimum: 1
            format: int64
        - name: code
          in: path
          required: true
          description: The code of a problem document
          schema:
            type: string
        - name: X-KV-Timeout-Ms
          in: header
          required: false
          description: Request deadline in milliseconds
          schema:
            type: integer
            minimum: 1
            format: int64
      responses:
        "200":
          description: OK
          content:
            text/plain:
              schema:
                type: string
        default:
          $ref: "#/components/responses/Error"
components:
  securitySchemes:
    token:
      type: http
      scheme: bearer
      bearerFormat: JWT
  headers:
    ETag:
      description: Identifies the key's last change. Send it in If-Match, with its quotes
      schema:
        type: string
    X-KV-Revision:
      description: The store's revision that the response reflects
      schema:
        type: integer
        format: int64
    X-KV-Create-Revision:
      description: Revision at which the key was created
      schema:
        type: integer
        format: int64
    X-KV-Version:
      description: The number of writes since the key was created, starting at 1
      schema:
        type: integer
        format: int64
    X-KV-Lease:
      description: The lease of the key that was read, or the one that `ttl` created
      schema:
        type: string
    X-KV-Staleness:
      description: "With `consistency=stale`: the data's maximum age in milliseconds"
      schema:
        type: integer
        format: int64
    X-KV-Cluster-Id:
      description: Changes when the store is recreated or restored
      schema:
        type: string
    X-KV-Snapshot-Index:
      description: Index of the last log entry in the backup
      schema:
        type: integer
        format: int64
    X-KV-Snapshot-Term:
      description: Term of the last log entry in the backup
      schema:
        type: integer
        format: int64
    Content-Disposition:
      description: Suggests a file name
      schema:
        type: string
    Location:
      description: Target of the redirect
      schema:
        type: string
    Retry-After:
      description: "With status 429 or 503: seconds to wait before a retry"
      schema:
        type: integer
        format: int64
    WWW-Authenticate:
      description: Why the token was rejected (RFC 6750)
      schema:
        type: string
  responses:
    Error:
      description: A problem document (RFC 9457)
      headers:
        ETag:
          $ref: "#/components/headers/ETag"
        X-KV-Staleness:
          $ref: "#/components/headers/X-KV-Staleness"
        Retry-After:
          $ref: "#/components/headers/Retry-After"
        WWW-Authenticate:
          $ref: "#/components/headers/WWW-Authenticate"
      content:
        application/problem+json:
          schema:
            $ref: "#/components/schemas/Problem"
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
          format: int64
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
          enum:
            - unknown
          description: The write may or may not have taken effect
        reason:
          type: string
          description: "CHANGE_REJECTED: the leader's reason, such as `changePending`"
        revision:
          type: integer
          description: For CONDITION_FAILED, the key's modRevision (0 if absent). For revision errors, the limit
          format: int64
        requestId:
          type: string
          description: The request's id, also in the X-Request-Id header and in the node's log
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
          format: int64
        created:
          type: boolean
          description: Whether the put created the key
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
          format: int64
        deleted:
          type: integer
          minimum: 0
          description: The number of deleted keys
          format: int64
    ListItem:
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
          format: int64
        createRevision:
          type: integer
          description: Revision at which the key was created
          format: int64
        version:
          type: integer
          description: The number of writes since the key was created, starting at 1
          format: int64
        lease:
          type: string
          description: The ID of the key's lease. Absent if the key has none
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
          format: int64
        items:
          type: array
          items:
            $ref: "#/components/schemas/ListItem"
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
          format: int64
        countTruncated:
          type: boolean
          description: Present and true if there are more keys than were counted
    RevisionAtTime:
      type: object
      required:
        - revision
        - timeMs
      properties:
        revision:
          description: It may be compacted. Null if the node's record starts later
          oneOf:
            - type: integer
              format: int64
            - type: "null"
        timeMs:
          type: integer
          description: When the node had this revision, or else when its record starts, in Unix ms
          format: int64
    BatchOperationPut:
      type: object
      required:
        - type
        - value
      properties:
        type:
          type: string
          enum:
            - put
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
    BatchOperationDelete:
      type: object
      required:
        - type
      properties:
        type:
          type: string
          enum:
            - delete
        key:
          type: string
          description: The key, when it is UTF-8
        keyBase64:
          type: string
          description: The key in base64, when it is not UTF-8
      additionalProperties: false
    BatchOperation:
      oneOf:
        - $ref: "#/components/schemas/BatchOperationPut"
        - $ref: "#/components/schemas/BatchOperationDelete"
      discriminator:
        propertyName: type
        mapping:
          put: "#/components/schemas/BatchOperationPut"
          delete: "#/components/schemas/BatchOperationDelete"
    BatchRequest:
      type: object
      required:
        - operations
      properties:
        operations:
          type: array
          items:
            $ref: "#/components/schemas/BatchOperation"
          minItems: 1
          description: Each key at most once
      additionalProperties: false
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
          format: int64
        puts:
          type: integer
          minimum: 0
          format: int64
        deletes:
          type: integer
          minimum: 0
          description: The number of deletes whose key existed
          format: int64
    TransactionStepPut:
      type: object
      required:
        - type
        - value
      properties:
        type:
          type: string
          enum:
            - put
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
        returnPrevious:
          type: boolean
          description: Returns the previous value. Requires `read`
      additionalProperties: false
    TransactionStepDelete:
      type: object
      required:
        - type
      properties:
        type:
          type: string
          enum:
            - delete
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
    TransactionStepGet:
      type: object
      required:
        - type
      properties:
        type:
          type: string
          enum:
            - get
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
          format: int64
        keysOnly:
          type: boolean
      additionalProperties: false
    TransactionComparisonExists:
      type: object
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
          enum:
            - exists
        operator:
          type: string
          enum:
            - =
            - "!="
          x-enum-varnames:
            - Equal
            - NotEqual
        operand:
          type: boolean
      additionalProperties: false
    TransactionComparisonVersion:
      type: object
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
          enum:
            - version
          description: Each is 0 for a key that doesn't exist
        operator:
          type: string
          enum:
            - =
            - "!="
            - <
            - ">"
          x-enum-varnames:
            - Equal
            - NotEqual
            - LessThan
            - GreaterThan
          description: For a range, it must hold for every key
        operand:
          type: integer
          minimum: 0
          maximum: 9007199254740991
          format: int64
      additionalProperties: false
    TransactionComparisonCreateRevision:
      type: object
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
          enum:
            - createRevision
          description: Each is 0 for a key that doesn't exist
        operator:
          type: string
          enum:
            - =
            - "!="
            - <
            - ">"
          x-enum-varnames:
            - Equal
            - NotEqual
            - LessThan
            - GreaterThan
          description: For a range, it must hold for every key
        operand:
          type: integer
          minimum: 0
          maximum: 9007199254740991
          format: int64
      additionalProperties: false
    TransactionComparisonModRevision:
      type: object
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
          enum:
            - modRevision
          description: Each is 0 for a key that doesn't exist
        operator:
          type: string
          enum:
            - =
            - "!="
            - <
            - ">"
          x-enum-varnames:
            - Equal
            - NotEqual
            - LessThan
            - GreaterThan
          description: For a range, it must hold for every key
        operand:
          type: integer
          minimum: 0
          maximum: 9007199254740991
          format: int64
      additionalProperties: false
    TransactionComparisonLease:
      type: object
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
          enum:
            - lease
        operator:
          type: string
          enum:
            - =
            - "!="
            - <
            - ">"
          x-enum-varnames:
            - Equal
            - NotEqual
            - LessThan
            - GreaterThan
          description: For a range, it must hold for every key
        operand:
          description: A lease ID, or 0 for no lease. A decimal string can hold all 64 bits
          oneOf:
            - type: integer
              minimum: 0
              maximum: 9007199254740991
              format: int64
            - type: string
              pattern: ^[0-9]{1,20}$
      additionalProperties: false
    TransactionComparisonValue:
      type: object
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
          enum:
            - value
        operator:
          type: string
          enum:
            - =
            - "!="
            - <
            - ">"
          x-enum-varnames:
            - Equal
            - NotEqual
            - LessThan
            - GreaterThan
          description: For a range, it must hold for every key
        operand:
          type: string
          description: The value to compare with, in base64. False for a key that doesn't exist
      additionalProperties: false
    TransactionComparison:
      oneOf:
        - $ref: "#/components/schemas/TransactionComparisonExists"
        - $ref: "#/components/schemas/TransactionComparisonVersion"
        - $ref: "#/components/schemas/TransactionComparisonCreateRevision"
        - $ref: "#/components/schemas/TransactionComparisonModRevision"
        - $ref: "#/components/schemas/TransactionComparisonLease"
        - $ref: "#/components/schemas/TransactionComparisonValue"
      discriminator:
        propertyName: target
        mapping:
          exists: "#/components/schemas/TransactionComparisonExists"
          version: "#/components/schemas/TransactionComparisonVersion"
          createRevision: "#/components/schemas/TransactionComparisonCreateRevision"
          modRevision: "#/components/schemas/TransactionComparisonModRevision"
          lease: "#/components/schemas/TransactionComparisonLease"
          value: "#/components/schemas/TransactionComparisonValue"
    TransactionStepTxn:
      type: object
      required:
        - type
      properties:
        type:
          type: string
          enum:
            - txn
        compare:
          type: array
          items:
            $ref: "#/components/schemas/TransactionComparison"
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
    TransactionStep:
      oneOf:
        - $ref: "#/components/schemas/TransactionStepPut"
        - $ref: "#/components/schemas/TransactionStepDelete"
        - $ref: "#/components/schemas/TransactionStepGet"
        - $ref: "#/components/schemas/TransactionStepTxn"
      discriminator:
        propertyName: type
        mapping:
          put: "#/components/schemas/TransactionStepPut"
          delete: "#/components/schemas/TransactionStepDelete"
          get: "#/components/schemas/TransactionStepGet"
          txn: "#/components/schemas/TransactionStepTxn"
    TransactionRequest:
      type: object
      properties:
        compare:
          type: array
          items:
            $ref: "#/components/schemas/TransactionComparison"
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
    TransactionStepResultPut:
      type: object
      required:
        - type
      properties:
        type:
          type: string
          enum:
            - put
        previous:
          $ref: "#/components/schemas/ListItem"
    TransactionStepResultDelete:
      type: object
      required:
        - type
        - deleted
      properties:
        type:
          type: string
          enum:
            - delete
        deleted:
          type: integer
          minimum: 0
          format: int64
        previous:
          type: array
          items:
            $ref: "#/components/schemas/ListItem"
    TransactionStepResultGet:
      type: object
      required:
        - type
        - items
      properties:
        type:
          type: string
          enum:
            - get
        items:
          type: array
          items:
            $ref: "#/components/schemas/ListItem"
        more:
          type: boolean
          const: true
          description: The limit cut the result short
    TransactionStepResultTxn:
      type: object
      required:
        - type
        - succeeded
        - results
      properties:
        type:
          type: string
          enum:
            - txn
        succeeded:
          type: boolean
          description: Whether all comparisons held
        results:
          type: array
          items:
            $ref: "#/components/schemas/TransactionStepResult"
          description: One for each operation of the branch that was executed
    TransactionStepResult:
      oneOf:
        - $ref: "#/components/schemas/TransactionStepResultPut"
        - $ref: "#/components/schemas/TransactionStepResultDelete"
        - $ref: "#/components/schemas/TransactionStepResultGet"
        - $ref: "#/components/schemas/TransactionStepResultTxn"
      discriminator:
        propertyName: type
        mapping:
          put: "#/components/schemas/TransactionStepResultPut"
          delete: "#/components/schemas/TransactionStepResultDelete"
          get: "#/components/schemas/TransactionStepResultGet"
          txn: "#/components/schemas/TransactionStepResultTxn"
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
          format: int64
        succeeded:
          type: boolean
          description: Whether all comparisons held
        results:
          type: array
          items:
            $ref: "#/components/schemas/TransactionStepResult"
          description: One for each operation of the branch that was executed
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
          format: int64
        id:
          type: string
          pattern: ^[0-9]{1,20}$
          description: 1 to 2^64 - 1. By default, the node picks one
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
          format: int64
        creatorPrefix:
          type: string
          description: The prefix of all keys that its creator could write. Only in an administrator's list
    LeaseList:
      type: object
      required:
        - leases
      properties:
        leases:
          type: array
          items:
            $ref: "#/components/schemas/LeaseSummary"
          description: The leases, sorted by ID
        next:
          type: string
          pattern: ^[0-9]{1,20}$
          description: Send it as `from` for the next page. Absent on the last page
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
          format: int64
        remainingMs:
          type: integer
          minimum: 0
          description: Minimum remaining milliseconds, counted from when the request was sent
          format: int64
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
    LeaseRenewal:
      type: object
      required:
        - remainingMs
      properties:
        remainingMs:
          type: integer
          minimum: 0
          description: Minimum remaining milliseconds, counted from when the request was sent
          format: int64
    WatchedRevision:
      type: object
      required:
        - revision
        - changes
      properties:
        revision:
          type: integer
          description: All changes up to this revision have been sent
          format: int64
        changes:
          type: array
          items:
            type: object
            required:
              - type
            properties:
              type:
                type: string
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
                format: int64
              createRevision:
                type: integer
                format: int64
              version:
                type: integer
                format: int64
              lease:
                type: string
              created:
                type: boolean
                description: Whether the change created the key
              previous:
                $ref: "#/components/schemas/ListItem"
    WatchData:
      oneOf:
        - $ref: "#/components/schemas/WatchedRevision"
        - $ref: "#/components/schemas/Problem"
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
          format: int64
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
              format: int64
            name:
              type: string
              pattern: ^[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?$
              description: A DNS label
            role:
              type: string
              enum:
                - leader
                - follower
                - candidate
                - learner
            term:
              type: integer
              minimum: 0
              format: int64
            appliedIndex:
              type: integer
              minimum: 0
              description: Log index
              format: int64
            commitIndex:
              type: integer
              minimum: 0
              description: Log index
              format: int64
            lastTerm:
              type: integer
              minimum: 0
              description: Term of the last log entry
              format: int64
            lastIndex:
              type: integer
              minimum: 0
              description: Index of the last log entry, which may be uncommitted
              format: int64
            revision:
              type: integer
              minimum: 0
              description: The store's revision
              format: int64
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
                  format: int64
                term:
                  type: integer
                  minimum: 0
                  description: Term of that entry
                  format: int64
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
                        format: int64
                      id:
                        type: integer
                        minimum: 0
                        description: A random number that the leader drew
                        format: int64
                      firstIndex:
                        type: integer
                        minimum: 0
                        description: Index of the leader's first entry
                        format: int64
                      startedAtMs:
                        type: integer
                        minimum: 0
                        description: The leader's clock at its election, in ms since 1970
                        format: int64
                  description: The latest epochs up to that entry, oldest first and without gaps
              description: Which leaders wrote the member's log. It tells two histories of a cluster apart
        leader:
          description: The leader, as far as this node knows; null if there is none
          oneOf:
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
                  format: int64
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
                format: int64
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
                type: string
                enum:
                  - voter
                  - learner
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
                format: int64
              healthy:
                type: boolean
                description: The member responded within the last election timeout. Only in the leader's response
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
          format: int64
        name:
          type: string
          pattern: ^[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?$
          description: A DNS label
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
          format: int64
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
                format: int64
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
                type: string
                enum:
                  - voter
                  - learner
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
                format: int64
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
                type: string
                enum:
                  - voter
                  - learner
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
                format: int64
              healthy:
                type: boolean
                description: The member responded within the last election timeout. Only in the leader's response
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
          format: int64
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
      additionalProperties: false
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
          format: int64
        clusterId:
          type: string
          pattern: ^[0-9a-f]{32}$
          description: 32 hexadecimal digits
        nodeId:
          type: integer
          minimum: 1
          maximum: 9007199254740991
          description: Unique for the life of the cluster
          format: int64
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
                format: int64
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
                type: string
                enum:
                  - voter
                  - learner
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
    ChangeResponse:
      type: object
      required:
        - index
      properties:
        index:
          type: integer
          minimum: 0
          description: Log index of the change
          format: int64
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
      additionalProperties: false
      minProperties: 1
    TransferBody:
      type: object
      properties:
        target:
          description: ID or name of a voter
          oneOf:
            - type: integer
              minimum: 1
              maximum: 9007199254740991
              description: Unique for the life of the cluster
              format: int64
            - type: string
              pattern: ^[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?$
              description: A DNS label
      additionalProperties: false
    LeaderResponse:
      type: object
      required:
        - leader
      properties:
        leader:
          description: The leader, as far as this node knows; null if there is none
          oneOf:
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
                  format: int64
                name:
                  type: string
                  pattern: ^[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?$
                  description: A DNS label
            - type: "null"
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
                format: int64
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
                      type: string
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
                      format: int64
                    behind:
                      type: integer
                      description: Revisions that haven't been sent to the slowest watch yet
                      format: int64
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
                      type: string
                      enum:
                        - client
                        - peer
                      x-enum-varnames:
                        - ClientValue
                        - Peer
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
                      format: int64
                    isStale:
                      type: boolean
                      description: Whether the certificate's files have changed, but the new ones can't be used
                description: Empty without TLS
              audit:
                description: The state of the audit log. Null if the audit log is disabled
                oneOf:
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
                        format: int64
                      lost:
                        type: integer
                        description: Entries that were dropped because the queue was full
                        format: int64
                      isFailing:
                        type: boolean
                        description: Whether the audit log can't be written now
                      sealed:
                        description: The audit log's last seal. Null if this process hasn't written one
                        oneOf:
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
                                format: int64
                              hash:
                                type: string
                          - type: "null"
                  - type: "null"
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
                    format: int64
                  sealingKey:
                    description: ID of the key that the cluster encrypts new values with; null while it isn't known
                    oneOf:
                      - type: string
                      - type: "null"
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
                          type: string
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
                        description: Keys whose values use the current encryption key. Null until re-encryption has begun
                        oneOf:
                          - type: integer
                            format: int64
                          - type: "null"
                      historyRevision:
                        description: Set once current values are re-encrypted. History before this revision needs older keys
                        oneOf:
                          - type: integer
                            format: int64
                          - type: "null"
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
                          format: int64
                        bytesPerSecond:
                          type: integer
                          description: Bytes per second of requests, responses and watch events
                          minimum: 1
                          maximum: 1000000000
                          format: int64
                        requestsInFlight:
                          type: integer
                          description: Concurrent requests
                          minimum: 1
                          maximum: 1000000000
                          format: int64
                        watches:
                          type: integer
                          description: Open watches
                          minimum: 1
                          maximum: 1000000000
                          format: int64
                        leases:
                          type: integer
                          description: Leases created through this node, including one for each write with `ttl`
                          minimum: 1
                          maximum: 1000000000
                          format: int64
                      description: How much of each node one client may use. An omitted limit means unlimited
                    requests:
                      type: integer
                      description: Requests in flight
                      format: int64
                    watches:
                      type: integer
                      format: int64
                    leases:
                      type: integer
                      description: Leases created through this node. Some may have expired
                      format: int64
                    requestsServed:
                      type: integer
                      description: Requests served since the node first saw the client
                      format: int64
                    bytesServed:
                      type: integer
                      description: Bytes of request bodies and responses since the node first saw the client
                      format: int64
                    rejected:
                      type: integer
                      description: Requests over a limit since the node first saw the client
                      format: int64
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
                      format: int64
                    bytes:
                      type: integer
                      minimum: 0
                      description: The size of those keys and their encrypted values, without the history
                      format: int64
                    requests:
                      type: integer
                      minimum: 0
                      description: The requests that this member has admitted since it started
                      format: int64
                    watches:
                      type: integer
                      minimum: 0
                      description: The watches that are open on this member
                      format: int64
                    rejections:
                      type: integer
                      minimum: 0
                      description: The requests that a client limit has rejected since the member started
                      format: int64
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
                format: int64
              stateBytes:
                type: integer
                description: Estimated size of the state on disk, with its history
                format: int64
              appliedIndex:
                type: integer
                format: int64
              volume:
                description: Free and total space of the data volume; null if unknown
                oneOf:
                  - type: object
                    required:
                      - freeBytes
                      - sizeBytes
                    properties:
                      freeBytes:
                        type: number
                        format: double
                      sizeBytes:
                        type: number
                        format: double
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
                    format: int64
                  at:
                    type: array
                    items:
                      type: number
                      format: double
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
                          oneOf:
                            - type: number
                              format: double
                            - type: "null"
                      writes:
                        type: array
                        items:
                          oneOf:
                            - type: number
                              format: double
                            - type: "null"
                      transactions:
                        type: array
                        items:
                          oneOf:
                            - type: number
                              format: double
                            - type: "null"
                      writeMedianMs:
                        type: array
                        items:
                          oneOf:
                            - type: number
                              format: double
                            - type: "null"
                      writeP99Ms:
                        type: array
                        items:
                          oneOf:
                            - type: number
                              format: double
                            - type: "null"
                      syncP99Ms:
                        type: array
                        items:
                          oneOf:
                            - type: number
                              format: double
                            - type: "null"
                      memoryBytes:
                        type: array
                        items:
                          oneOf:
                            - type: number
                              format: double
                            - type: "null"
                      diskBytes:
                        type: array
                        items:
                          oneOf:
                            - type: number
                              format: double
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
                      format: double
                    term:
                      type: integer
                      format: int64
                    leader:
                      description: Name of the new leader; null if there was none
                      oneOf:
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
          description: Members that didn't respond, and why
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
      additionalProperties: false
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
          format: int64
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
                  type: string
                  enum:
                    - read
                    - write
                    - admin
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
                  type: string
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
              format: int64
            bytesPerSecond:
              type: integer
              description: Bytes per second of requests, responses and watch events
              minimum: 1
              maximum: 1000000000
              format: int64
            requestsInFlight:
              type: integer
              description: Concurrent requests
              minimum: 1
              maximum: 1000000000
              format: int64
            watches:
              type: integer
              description: Open watches
              minimum: 1
              maximum: 1000000000
              format: int64
            leases:
              type: integer
              description: Leases created through this node, including one for each write with `ttl`
              minimum: 1
              maximum: 1000000000
              format: int64
          description: How much of each node one client may use. An omitted limit means unlimited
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
                  oneOf:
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
                        type: string
                        enum:
                          - read
                          - write
                          - admin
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
                    format: int64
                  bytesPerSecond:
                    type: integer
                    description: Bytes per second of requests, responses and watch events
                    minimum: 1
                    maximum: 1000000000
                    format: int64
                  requestsInFlight:
                    type: integer
                    description: Concurrent requests
                    minimum: 1
                    maximum: 1000000000
                    format: int64
                  watches:
                    type: integer
                    description: Open watches
                    minimum: 1
                    maximum: 1000000000
                    format: int64
                  leases:
                    type: integer
                    description: Leases created through this node, including one for each write with `ttl`
                    minimum: 1
                    maximum: 1000000000
                    format: int64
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
                type: string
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
                format: int64
              bytes:
                type: integer
                minimum: 0
                description: Maximum size of keys and encrypted values (about 60 bytes more each), without history
                format: int64
              used:
                type: object
                required:
                  - keys
                  - bytes
                properties:
                  keys:
                    type: integer
                    format: int64
                  bytes:
                    type: integer
                    format: int64
          description: How much may be stored under each prefix. The filter doesn't apply to quotas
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
    UserList:
      type: object
      required:
        - users
      properties:
        users:
          type: array
          items:
            $ref: "#/components/schemas/UserInfo"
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
          $ref: "#/components/schemas/UserInfo"
      additionalProperties: false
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
                  type: string
                  enum:
                    - read
                    - write
                minItems: 1
                maxItems: 2
            additionalProperties: false
        managedBy:
          type: string
          maxLength: 256
          description: The tool that manages it. For information only
    RoleList:
      type: object
      required:
        - roles
      properties:
        roles:
          type: array
          items:
            $ref: "#/components/schemas/RoleInfo"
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
                  type: string
                  enum:
                    - read
                    - write
                minItems: 1
                maxItems: 2
            additionalProperties: false
        managedBy:
          type: string
          maxLength: 256
          description: The tool that manages it. For information only
        ifUnchanged:
          $ref: "#/components/schemas/RoleInfo"
      additionalProperties: false
    ShardsResponse:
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
          format: int64
        confirmed:
          type: boolean
          description: Whether a linearizable read on shard 0 confirmed that the version is the latest
        retainMs:
          type: integer
          minimum: 0
          description: How long a drained shard still serves its history
          format: int64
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
                format: int64
              bytes:
                type: integer
                minimum: 0
                description: The estimated size of the keys and their encrypted values, without the history
                format: int64
              requestsPerSecond:
                type: integer
                minimum: 0
                description: The request rate, averaged over about ten seconds
                format: int64
              number:
                type: integer
                minimum: 0
                description: The shard's number, from 0 to 15
                format: int64
              phase:
                type: string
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
                description: The name of the shard's leader, if one is known
                oneOf:
                  - type: string
                  - type: "null"
              revision:
                type: integer
                minimum: 0
                description: The shard's latest known revision
                format: int64
              freeBytes:
                type: integer
                minimum: 0
                description: The free disk space beyond the reserve, on the member that has the least
                format: int64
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
                description: The end of the range, exclusive. Null means no upper bound
                oneOf:
                  - type: object
                    properties:
                      key:
                        type: string
                        description: The key, when it is UTF-8
                      keyBase64:
                        type: string
                        description: The key in base64, when it is not UTF-8
                  - type: "null"
              keys:
                type: integer
                minimum: 0
                description: The estimated number of keys
                format: int64
              bytes:
                type: integer
                minimum: 0
                description: The estimated size of the keys and their encrypted values, without the history
                format: int64
              requestsPerSecond:
                type: integer
                minimum: 0
                description: The request rate, averaged over about ten seconds
                format: int64
              shard:
                type: integer
                minimum: 0
                description: The number of the shard that owns the range
                format: int64
          description: In key order. One may be missing if it's switching or its shard was never reached
        requested:
          description: The move that an administrator requested. It takes one move per shard that has its keys
          oneOf:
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
                  description: The end of the range, exclusive. Null means no upper bound
                  oneOf:
                    - type: object
                      properties:
                        key:
                          type: string
                          description: The key, when it is UTF-8
                        keyBase64:
                          type: string
                          description: The key in base64, when it is not UTF-8
                    - type: "null"
                shard:
                  type: integer
                  minimum: 0
                  description: The number of the target shard
                  format: int64
            - type: "null"
        move:
          description: The running move
          oneOf:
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
                  description: The end of the range, exclusive. Null means no upper bound
                  oneOf:
                    - type: object
                      properties:
                        key:
                          type: string
                          description: The key, when it is UTF-8
                        keyBase64:
                          type: string
                          description: The key in base64, when it is not UTF-8
                    - type: "null"
                id:
                  type: integer
                  minimum: 0
                  description: The move's ID, which is higher than that of every earlier move
                  format: int64
                from:
                  type: integer
                  minimum: 0
                  description: The number of the source shard
                  format: int64
                to:
                  type: integer
                  minimum: 0
                  description: The number of the target shard
                  format: int64
                reason:
                  type: string
                  enum:
                    - manual
                    - fill
                    - drain
                    - bytes
                    - requests
                  description: "Why the range moves. `bytes`, `requests`: balancing"
                phase:
                  type: string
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
                  format: int64
                totalBytes:
                  type: integer
                  minimum: 0
                  description: The estimated size of the range. It's never below `copiedBytes`
                  format: int64
                startedAt:
                  type: string
                  description: When the move started (RFC 3339)
                cancelReason:
                  type: string
                  description: Why the move was canceled. Empty unless it's `canceling` or `canceled`
            - type: "null"
        lastMove:
          description: The latest move that has ended
          oneOf:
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
                  description: The end of the range, exclusive. Null means no upper bound
                  oneOf:
                    - type: object
                      properties:
                        key:
                          type: string
                          description: The key, when it is UTF-8
                        keyBase64:
                          type: string
                          description: The key in base64, when it is not UTF-8
                    - type: "null"
                id:
                  type: integer
                  minimum: 0
                  description: The move's ID, which is higher than that of every earlier move
                  format: int64
                from:
                  type: integer
                  minimum: 0
                  description: The number of the source shard
                  format: int64
                to:
                  type: integer
                  minimum: 0
                  description: The number of the target shard
                  format: int64
                reason:
                  type: string
                  enum:
                    - manual
                    - fill
                    - drain
                    - bytes
                    - requests
                  description: "Why the range moves. `bytes`, `requests`: balancing"
                phase:
                  type: string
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
                  format: int64
                totalBytes:
                  type: integer
                  minimum: 0
                  description: The estimated size of the range. It's never below `copiedBytes`
                  format: int64
                startedAt:
                  type: string
                  description: When the move started (RFC 3339)
                cancelReason:
                  type: string
                  description: Why the move was canceled. Empty unless it's `canceling` or `canceled`
            - type: "null"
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
                description: The end of the range, exclusive. Null means no upper bound
                oneOf:
                  - type: object
                    properties:
                      key:
                        type: string
                        description: The key, when it is UTF-8
                      keyBase64:
                        type: string
                        description: The key in base64, when it is not UTF-8
                  - type: "null"
              lost:
                type: string
                enum:
                  - recentWrites
                  - someKeys
                  - allKeys
                description: "`recentWrites`: the range was set back to an older copy, which may lack the latest
                  writes, including its part of a transaction whose other parts remain. `someKeys`:
                  only a move's partial copy was left, so keys may be missing or outdated.
                  `allKeys`: the range was emptied"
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
                format: int64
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
    BackupStatus:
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
          description: The parent timeline, the last revision that both share, and when this one branched off
          oneOf:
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
                  format: int64
                timeMs:
                  type: integer
                  minimum: 0
                  description: The time on the leader's clock, in ms since the epoch
                  format: int64
                timeline:
                  type: string
                origin:
                  type: string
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
                    format: int64
                  timeMs:
                    type: integer
                    minimum: 0
                    description: The time on the leader's clock, in ms since the epoch
                    format: int64
              to:
                type: object
                required:
                  - revision
                  - timeMs
                properties:
                  revision:
                    type: integer
                    minimum: 0
                    format: int64
                  timeMs:
                    type: integer
                    minimum: 0
                    description: The time on the leader's clock, in ms since the epoch
                    format: int64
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
                format: int64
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
                description: The revision at which the shard became read-only. Null if it accepts writes
                oneOf:
                  - type: integer
                    minimum: 0
                    format: int64
                  - type: "null"
              demotion:
                type: string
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
                format: int64
              archivedRevision:
                type: integer
                minimum: 0
                format: int64
              lagMs:
                type: integer
                minimum: 0
                description: Age of the oldest entry that isn't archived; 0 if there is none
                format: int64
              logShare:
                type: number
                description: The share of the log's size limit that unarchived entries use. At 1, the archive gets a
                  gap
                format: double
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
                          format: int64
                        timeMs:
                          type: integer
                          minimum: 0
                          description: The time on the leader's clock, in ms since the epoch
                          format: int64
                    to:
                      type: object
                      required:
                        - revision
                        - timeMs
                      properties:
                        revision:
                          type: integer
                          minimum: 0
                          format: int64
                        timeMs:
                          type: integer
                          minimum: 0
                          description: The time on the leader's clock, in ms since the epoch
                          format: int64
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
                      format: int64
                    timeMs:
                      type: integer
                      minimum: 0
                      description: The time on the leader's clock, in ms since the epoch
                      format: int64
                    bytes:
                      type: integer
                      minimum: 0
                      format: int64
              nextFullMs:
                description: When the next full backup is due. In the past if it's overdue
                oneOf:
                  - type: integer
                    minimum: 0
                    format: int64
                  - type: "null"
              runningFull:
                description: A full backup that is requested or running. The total is an estimate
                oneOf:
                  - type: object
                    required:
                      - bytes
                      - totalBytes
                    properties:
                      bytes:
                        type: integer
                        minimum: 0
                        format: int64
                      totalBytes:
                        type: integer
                        minimum: 0
                        format: int64
                  - type: "null"
              lastTest:
                description: The outcome of the latest restore test
                oneOf:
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
                        format: int64
                      durationMs:
                        type: integer
                        minimum: 0
                        format: int64
                      error:
                        type: string
                        description: The error code of the restore test. Empty if the test passed
                  - type: "null"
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
                      type: string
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
          format: int64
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
          format: int64
        compactRevision:
          type: integer
          description: The oldest revision that can still be read
          format: int64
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
          type: string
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
          format: double
        clusterId:
          description: The cluster's ID. Null while the node is blank
          oneOf:
            - type: string
            - type: "null"
        shard:
          type: integer
          description: The setting `sharding.shard`, if any. Sizes and revisions are this shard's
          format: int64
        incarnation:
          type: string
          description: Identifies this node when it is added. A blank node has a new one after each start
        logBytes:
          type: integer
          format: int64
        stateBytes:
          type: integer
          format: int64
        native:
          type: array
          items:
            type: string
          description: "The parts that the native add-on runs instead of TypeScript: cipher, storage"
        keys:
          type: integer
          description: Keys that exist
          format: int64
        revision:
          type: integer
          format: int64
        compactRevision:
          type: integer
          format: int64
        featureVersion:
          type: integer
          description: Feature version that the whole cluster uses
          format: int64
        featureVersionSupported:
          type: integer
          description: Highest feature version that this node's binary supports
          format: int64
        sealingKey:
          description: ID of the key that the cluster encrypts new values with; null while it isn't known
          oneOf:
            - type: string
            - type: "null"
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
                type: string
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
              description: Keys whose values use the current encryption key. Null until re-encryption has begun
              oneOf:
                - type: integer
                  format: int64
                - type: "null"
            historyRevision:
              description: Set once current values are re-encrypted. History before this revision needs older keys
              oneOf:
                - type: integer
                  format: int64
                - type: "null"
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
                type: string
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
          format: int64
        appliedTerm:
          type: integer
          format: int64
        revision:
          type: integer
          format: int64
        compactRevision:
          type: integer
          format: int64
        keys:
          type: integer
          format: int64
        hash:
          type: string
          pattern: ^[0-9a-f]{8}$
          description: Rolling CRC-32 of all effects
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
                format: int64
              periodMs:
                type: number
                description: "The period that the usage covers: 15 to 30 s"
                format: double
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
                    format: double
                  bytes:
                    type: number
                    description: Size of the requests and the responses
                    format: double
                  rows:
                    type: number
                    description: Number of keys that were scanned
                    format: double
                  rangeMs:
                    type: number
                    description: Time to apply writes that compare or delete ranges, whose rows aren't counted
                    format: double
                  ms:
                    type: number
                    description: Sum of the requests' durations, without streams
                    format: double
                  conflicts:
                    type: number
                    description: Number of writes whose condition didn't hold
                    format: double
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
                      format: double
                    bytes:
                      type: number
                      description: Size of the requests and the responses
                      format: double
                    rows:
                      type: number
                      description: Number of keys that were scanned
                      format: double
                    rangeMs:
                      type: number
                      description: Time to apply writes that compare or delete ranges, whose rows aren't counted
                      format: double
                    ms:
                      type: number
                      description: Sum of the requests' durations, without streams
                      format: double
                    conflicts:
                      type: number
                      description: Number of writes whose condition didn't hold
                      format: double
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
                      format: double
                    bytes:
                      type: number
                      description: Size of the requests and the responses
                      format: double
                    rows:
                      type: number
                      description: Number of keys that were scanned
                      format: double
                    rangeMs:
                      type: number
                      description: Time to apply writes that compare or delete ranges, whose rows aren't counted
                      format: double
                    ms:
                      type: number
                      description: Sum of the requests' durations, without streams
                      format: double
                    conflicts:
                      type: number
                      description: Number of writes whose condition didn't hold
                      format: double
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
                      format: double
                    bytes:
                      type: number
                      description: Size of the requests and the responses
                      format: double
                    rows:
                      type: number
                      description: Number of keys that were scanned
                      format: double
                    rangeMs:
                      type: number
                      description: Time to apply writes that compare or delete ranges, whose rows aren't counted
                      format: double
                    ms:
                      type: number
                      description: Sum of the requests' durations, without streams
                      format: double
                    conflicts:
                      type: number
                      description: Number of writes whose condition didn't hold
                      format: double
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
                      format: double
                    method:
                      type: string
                    kind:
                      type: string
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
                      format: double
                    rows:
                      type: number
                      description: Number of keys that were scanned
                      format: double
                    ms:
                      type: number
                      description: Duration
                      format: double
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
                          format: double
                        admission:
                          type: number
                          description: Waiting for the client's turn, or for one of its limits
                          format: double
                        execution:
                          type: number
                          description: Reading, encrypting and decrypting on this node
                          format: double
                        leader:
                          type: number
                          description: Waiting for a leader to take a write, or to confirm a read
                          format: double
                        log:
                          type: number
                          description: Replicating a write to the disks of a majority
                          format: double
                        apply:
                          type: number
                          description: Waiting until this node has applied the log
                          format: double
                        shards:
                          type: number
                          description: Waiting for another shard, or for shard 0's sequencer
                          format: double
                        sending:
                          type: number
                          description: Encoding the response, and waiting for the client to read it
                          format: double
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
                      type: string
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
                      format: int64
                    behind:
                      type: integer
                      description: Revisions that haven't been sent to the slowest watch yet
                      format: int64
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
                    format: double
                  cpuWaitShare:
                    type: number
                    description: Share of the time in which it had work, but got no processor
                    format: double
                  frozenMs:
                    type: number
                    description: Total time of repeated stalls in which the main thread didn't run
                    format: double
                  loopDelayMs:
                    type: number
                    description: Mean delay of the event loop
                    format: double
                  loopStallMs:
                    type: number
                    description: Longest delay of the event loop in the last minute
                    format: double
                  syncMs:
                    description: Mean duration of a log write
                    oneOf:
                      - type: number
                        format: double
                      - type: "null"
                  writeStallShare:
                    type: number
                    description: Share of the time in which RocksDB held back writes
                    format: double
                  compactionDebtBytes:
                    type: number
                    description: Bytes that RocksDB has yet to rewrite
                    format: double
                  cacheHitShare:
                    description: Share of RocksDB's blocks that came from its cache
                    oneOf:
                      - type: number
                        format: double
                      - type: "null"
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
                          format: double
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
                    format: int64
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
                        format: double
                      admission:
                        type: number
                        description: Waiting for the client's turn, or for one of its limits
                        format: double
                      execution:
                        type: number
                        description: Reading, encrypting and decrypting on this node
                        format: double
                      leader:
                        type: number
                        description: Waiting for a leader to take a write, or to confirm a read
                        format: double
                      log:
                        type: number
                        description: Replicating a write to the disks of a majority
                        format: double
                      apply:
                        type: number
                        description: Waiting until this node has applied the log
                        format: double
                      shards:
                        type: number
                        description: Waiting for another shard, or for shard 0's sequencer
                        format: double
                      sending:
                        type: number
                        description: Encoding the response, and waiting for the client to read it
                        format: double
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
                          format: int64
                        ms:
                          type: number
                          format: double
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
    LogLevelBody:
      type: object
      required:
        - level
        - durationMs
      properties:
        level:
          type: string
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
          format: int64
        member:
          type: string
          description: ID or name of the only member to change
      additionalProperties: false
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
          description: The node's Raft role. Null while it has no identity
          oneOf:
            - type: string
              enum:
                - leader
                - follower
                - candidate
                - learner
            - type: "null"
        phase:
          type: string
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
          description: The leader, if this node knows one
          oneOf:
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
