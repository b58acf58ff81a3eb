# Made by scripts/generators/openapi.ts from node/src/api/http. Do not edit.
openapi: 3.1.0
info:
  title: KVCluster
  version: 0.1.0
  description: A strongly consistent, encrypted, Raft-replicated key-value store.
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
      description: Needs the verb `read`.
      parameters:
        - name: key
          in: path
          description: The key's bytes, percent-encoded; / may stand raw or as %2F
          required: true
          schema:
            type: string
        - name: consistency
          in: query
          description: linearizable (default) or stale
          required: false
          schema:
            type: string
        - name: maxStaleness
          in: query
          description: "With stale: oldest age, ms"
          required: false
          schema:
            type: integer
        - name: revision
          in: query
          description: Read as of this revision
          required: false
          schema:
            type: integer
        - name: timeout
          in: query
          description: Deadline in ms
          required: false
          schema:
            type: integer
        - name: X-KV-Timeout-Ms
          in: header
          description: Deadline in ms
          required: false
          schema:
            type: integer
        - name: If-Match
          in: header
          description: Only if the key exists (*) or has this ETag ("1a2b3c4d-42") or revision ("42")
          required: false
          schema:
            type: string
        - name: If-None-Match
          in: header
          description: Only if the key does not exist (*); for a read, unless it has this ETag ("1a2b3c4d-42")
          required: false
          schema:
            type: string
      responses:
        "200":
          description: Done
          content:
            application/octet-stream:
              schema:
                type: string
                format: binary
        "304":
          description: See the schema
        default:
          $ref: "#/components/responses/Problem"
    head:
      operationId: headV1KvKey
      summary: Headers of a key
      description: Needs the verb `read`.
      parameters:
        - name: key
          in: path
          description: The key's bytes, percent-encoded; / may stand raw or as %2F
          required: true
          schema:
            type: string
        - name: consistency
          in: query
          description: linearizable (default) or stale
          required: false
          schema:
            type: string
        - name: maxStaleness
          in: query
          description: "With stale: oldest age, ms"
          required: false
          schema:
            type: integer
        - name: revision
          in: query
          description: Read as of this revision
          required: false
          schema:
            type: integer
        - name: timeout
          in: query
          description: Deadline in ms
          required: false
          schema:
            type: integer
        - name: X-KV-Timeout-Ms
          in: header
          description: Deadline in ms
          required: false
          schema:
            type: integer
        - name: If-Match
          in: header
          description: Only if the key exists (*) or has this ETag ("1a2b3c4d-42") or revision ("42")
          required: false
          schema:
            type: string
        - name: If-None-Match
          in: header
          description: Only if the key does not exist (*); for a read, unless it has this ETag ("1a2b3c4d-42")
          required: false
          schema:
            type: string
      responses:
        "200":
          description: Done
        "304":
          description: See the schema
        default:
          $ref: "#/components/responses/Problem"
    put:
      operationId: putV1KvKey
      summary: Write a key; with If-Match or If-None-Match a compare-and-set
      description: Needs the verb `write`.
      parameters:
        - name: key
          in: path
          description: The key's bytes, percent-encoded; / may stand raw or as %2F
          required: true
          schema:
            type: string
        - name: lease
          in: query
          description: "Lease with which the key is deleted; kept: the one that it has"
          required: false
          schema:
            type: string
        - name: ttl
          in: query
          description: "Delete the key after so many ms: it gets a lease of its own"
          required: false
          schema:
            type: integer
        - name: timeout
          in: query
          description: Deadline in ms
          required: false
          schema:
            type: integer
        - name: X-KV-Timeout-Ms
          in: header
          description: Deadline in ms
          required: false
          schema:
            type: integer
        - name: If-Match
          in: header
          description: Only if the key exists (*) or has this ETag ("1a2b3c4d-42") or revision ("42")
          required: false
          schema:
            type: string
        - name: If-None-Match
          in: header
          description: Only if the key does not exist (*); for a read, unless it has this ETag ("1a2b3c4d-42")
          required: false
          schema:
            type: string
        - name: Idempotency-Key
          in: header
          description: Names the request, so that copies of it have no effect and get the same response
          required: false
          schema:
            type: string
      requestBody:
        required: true
        content:
          application/octet-stream:
            schema:
              type: string
              format: binary
      responses:
        "200":
          description: Done
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/PutResponse"
        "201":
          description: Done
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/PutResponse"
        default:
          $ref: "#/components/responses/Problem"
    delete:
      operationId: deleteV1KvKey
      summary: Delete a key; 404 when there was nothing
      description: Needs the verb `write`.
      parameters:
        - name: key
          in: path
          description: The key's bytes, percent-encoded; / may stand raw or as %2F
          required: true
          schema:
            type: string
        - name: timeout
          in: query
          description: Deadline in ms
          required: false
          schema:
            type: integer
        - name: X-KV-Timeout-Ms
          in: header
          description: Deadline in ms
          required: false
          schema:
            type: integer
        - name: If-Match
          in: header
          description: Only if the key exists (*) or has this ETag ("1a2b3c4d-42") or revision ("42")
          required: false
          schema:
            type: string
        - name: Idempotency-Key
          in: header
          description: Names the request, so that copies of it have no effect and get the same response
          required: false
          schema:
            type: string
      responses:
        "200":
          description: Done
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/DeleteResponse"
        default:
          $ref: "#/components/responses/Problem"
  /v1/kv:
    get:
      operationId: getV1Kv
      summary: List keys of a range, in pages at one revision
      description: Needs the verb `read`.
      parameters:
        - name: prefix
          in: query
          description: "Keys that start so; empty: all"
          required: false
          schema:
            type: string
        - name: start
          in: query
          description: First key, inclusive
          required: false
          schema:
            type: string
        - name: end
          in: query
          description: "Last key, exclusive; empty: to the end"
          required: false
          schema:
            type: string
        - name: delimiter
          in: query
          description: "With prefix: list keys that have it further on as one of `prefixes`"
          required: false
          schema:
            type: string
        - name: limit
          in: query
          description: Items of the page at most
          required: false
          schema:
            type: integer
        - name: continue
          in: query
          description: As the page before gave it
          required: false
          schema:
            type: string
        - name: keysOnly
          in: query
          description: Leave values out
          required: false
          schema:
            type: boolean
        - name: count
          in: query
          description: Count the keys of the range
          required: false
          schema:
            type: boolean
        - name: consistency
          in: query
          description: linearizable (default) or stale
          required: false
          schema:
            type: string
        - name: maxStaleness
          in: query
          description: "With stale: oldest age, ms"
          required: false
          schema:
            type: integer
        - name: revision
          in: query
          description: Read as of this revision
          required: false
          schema:
            type: integer
        - name: timeout
          in: query
          description: Deadline in ms
          required: false
          schema:
            type: integer
        - name: X-KV-Timeout-Ms
          in: header
          description: Deadline in ms
          required: false
          schema:
            type: integer
      responses:
        "200":
          description: Done
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/ListPage"
        default:
          $ref: "#/components/responses/Problem"
    delete:
      operationId: deleteV1Kv
      summary: Delete all keys of a range, in one revision
      description: Needs the verb `write`.
      parameters:
        - name: prefix
          in: query
          description: Keys that start so
          required: false
          schema:
            type: string
        - name: start
          in: query
          description: First key, inclusive
          required: false
          schema:
            type: string
        - name: end
          in: query
          description: Last key, exclusive
          required: false
          schema:
            type: string
        - name: all
          in: query
          description: Every key of the store
          required: false
          schema:
            type: boolean
        - name: timeout
          in: query
          description: Deadline in ms
          required: false
          schema:
            type: integer
        - name: X-KV-Timeout-Ms
          in: header
          description: Deadline in ms
          required: false
          schema:
            type: integer
        - name: Idempotency-Key
          in: header
          description: Names the request, so that copies of it have no effect and get the same response
          required: false
          schema:
            type: string
      responses:
        "200":
          description: Done
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/DeleteResponse"
        default:
          $ref: "#/components/responses/Problem"
  /v1/batch:
    post:
      operationId: postV1Batch
      summary: Many puts and deletes, all or nothing, in one revision
      description: Needs the verb `write`.
      parameters:
        - name: timeout
          in: query
          description: Deadline in ms
          required: false
          schema:
            type: integer
        - name: X-KV-Timeout-Ms
          in: header
          description: Deadline in ms
          required: false
          schema:
            type: integer
        - name: Idempotency-Key
          in: header
          description: Names the request, so that copies of it have no effect and get the same response
          required: false
          schema:
            type: string
      requestBody:
        required: true
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/BatchRequest"
      responses:
        "200":
          description: Done
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/BatchResponse"
        default:
          $ref: "#/components/responses/Problem"
  /v1/compact:
    post:
      operationId: postV1Compact
      summary: Forget history before a revision
      description: Needs the verb `admin`.
      parameters:
        - name: timeout
          in: query
          description: Deadline in ms
          required: false
          schema:
            type: integer
        - name: X-KV-Timeout-Ms
          in: header
          description: Deadline in ms
          required: false
          schema:
            type: integer
      requestBody:
        required: true
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/CompactRequest"
      responses:
        "200":
          description: Done
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/CompactResponse"
        default:
          $ref: "#/components/responses/Problem"
  /v1/txn:
    post:
      operationId: postV1Txn
      summary: Compare, then carry out one of two lists of operations, in one revision
      description: Needs `read` for all that it reads and `write` for all that it changes, in every branch.
      parameters:
        - name: timeout
          in: query
          description: Deadline in ms
          required: false
          schema:
            type: integer
        - name: X-KV-Timeout-Ms
          in: header
          description: Deadline in ms
          required: false
          schema:
            type: integer
        - name: Idempotency-Key
          in: header
          description: Names the request, so that copies of it have no effect and get the same response
          required: false
          schema:
            type: string
      requestBody:
        required: true
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/TransactionRequest"
      responses:
        "200":
          description: Done
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/TransactionResponse"
        default:
          $ref: "#/components/responses/Problem"
  /v1/leases:
    post:
      operationId: postV1Leases
      summary: Create a lease
      description: Needs the verb `write`.
      parameters:
        - name: timeout
          in: query
          description: Deadline in ms
          required: false
          schema:
            type: integer
        - name: X-KV-Timeout-Ms
          in: header
          description: Deadline in ms
          required: false
          schema:
            type: integer
        - name: Idempotency-Key
          in: header
          description: Names the request, so that copies of it have no effect and get the same response
          required: false
          schema:
            type: string
      requestBody:
        required: true
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/LeaseRequest"
      responses:
        "201":
          description: Done
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/LeaseSummary"
        default:
          $ref: "#/components/responses/Problem"
    get:
      operationId: getV1Leases
      summary: All leases
      description: Needs the verb `admin`.
      parameters:
        - name: from
          in: query
          description: First ID of the page
          required: false
          schema:
            type: string
        - name: timeout
          in: query
          description: Deadline in ms
          required: false
          schema:
            type: integer
        - name: X-KV-Timeout-Ms
          in: header
          description: Deadline in ms
          required: false
          schema:
            type: integer
      responses:
        "200":
          description: Done
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/LeaseList"
        default:
          $ref: "#/components/responses/Problem"
  /v1/leases/{id}:
    get:
      operationId: getV1LeasesId
      summary: What a lease has left, and its keys
      description: Needs the verb `write`.
      parameters:
        - name: id
          in: path
          description: ID of a lease
          required: true
          schema:
            type: string
        - name: timeout
          in: query
          description: Deadline in ms
          required: false
          schema:
            type: integer
        - name: X-KV-Timeout-Ms
          in: header
          description: Deadline in ms
          required: false
          schema:
            type: integer
      responses:
        "200":
          description: Done
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/LeaseDetails"
        default:
          $ref: "#/components/responses/Problem"
    delete:
      operationId: deleteV1LeasesId
      summary: End a lease and delete its keys, in one revision
      description: Needs the verb `write`.
      parameters:
        - name: id
          in: path
          description: ID of a lease
          required: true
          schema:
            type: string
        - name: timeout
          in: query
          description: Deadline in ms
          required: false
          schema:
            type: integer
        - name: X-KV-Timeout-Ms
          in: header
          description: Deadline in ms
          required: false
          schema:
            type: integer
      responses:
        "200":
          description: Done
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/DeleteResponse"
        default:
          $ref: "#/components/responses/Problem"
  /v1/leases/{id}/renew:
    post:
      operationId: postV1LeasesIdRenew
      summary: Give a lease its whole time again
      description: Needs the verb `write`.
      parameters:
        - name: id
          in: path
          description: ID of a lease
          required: true
          schema:
            type: string
        - name: timeout
          in: query
          description: Deadline in ms
          required: false
          schema:
            type: integer
        - name: X-KV-Timeout-Ms
          in: header
          description: Deadline in ms
          required: false
          schema:
            type: integer
      responses:
        "200":
          description: Done
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/LeaseRenewal"
        default:
          $ref: "#/components/responses/Problem"
  /v1/watch:
    get:
      operationId: getV1Watch
      summary: Changes as they happen, as Server-Sent Events; Last-Event-ID resumes
      description: Needs the verb `read`.
      parameters:
        - name: key
          in: query
          description: One key
          required: false
          schema:
            type: string
        - name: prefix
          in: query
          description: "Keys that start so; empty: all"
          required: false
          schema:
            type: string
        - name: start
          in: query
          description: First key, inclusive
          required: false
          schema:
            type: string
        - name: end
          in: query
          description: "Last key, exclusive; empty: to the end"
          required: false
          schema:
            type: string
        - name: revision
          in: query
          description: The first revision to tell of; the next one by default
          required: false
          schema:
            type: integer
        - name: only
          in: query
          description: "`put` or `delete`"
          required: false
          schema:
            type: string
        - name: previous
          in: query
          description: Also what was there before
          required: false
          schema:
            type: boolean
      responses:
        "200":
          description: Done
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/WatchedRevision"
        default:
          $ref: "#/components/responses/Problem"
  /v1/cluster:
    get:
      operationId: getV1Cluster
      summary: The cluster as this node sees it
      description: Needs the verb `admin`.
      parameters:
        - name: timeout
          in: query
          description: Deadline in ms
          required: false
          schema:
            type: integer
        - name: X-KV-Timeout-Ms
          in: header
          description: Deadline in ms
          required: false
          schema:
            type: integer
      responses:
        "200":
          description: Done
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/ClusterStatus"
        default:
          $ref: "#/components/responses/Problem"
  /v1/cluster/bootstrap:
    post:
      operationId: postV1ClusterBootstrap
      summary: Make a one-member cluster of this blank node
      description: Needs the verb `admin`.
      parameters:
        - name: timeout
          in: query
          description: Deadline in ms
          required: false
          schema:
            type: integer
        - name: X-KV-Timeout-Ms
          in: header
          description: Deadline in ms
          required: false
          schema:
            type: integer
      responses:
        "200":
          description: Done
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/NodeIdentity"
        default:
          $ref: "#/components/responses/Problem"
  /v1/cluster/join:
    post:
      operationId: postV1ClusterJoin
      summary: Give this blank node the identity that a cluster admitted
      description: Needs the verb `admin`.
      parameters:
        - name: timeout
          in: query
          description: Deadline in ms
          required: false
          schema:
            type: integer
        - name: X-KV-Timeout-Ms
          in: header
          description: Deadline in ms
          required: false
          schema:
            type: integer
      requestBody:
        required: true
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/JoinBody"
      responses:
        "200":
          description: Done
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/NodeIdentity"
        default:
          $ref: "#/components/responses/Problem"
  /v1/cluster/members:
    get:
      operationId: getV1ClusterMembers
      summary: The members
      description: Needs the verb `admin`.
      parameters:
        - name: timeout
          in: query
          description: Deadline in ms
          required: false
          schema:
            type: integer
        - name: X-KV-Timeout-Ms
          in: header
          description: Deadline in ms
          required: false
          schema:
            type: integer
      responses:
        "200":
          description: Done
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/MemberList"
        default:
          $ref: "#/components/responses/Problem"
    post:
      operationId: postV1ClusterMembers
      summary: Admit a node as a learner; the response is the body of its join
      description: Needs the verb `admin`.
      parameters:
        - name: timeout
          in: query
          description: Deadline in ms
          required: false
          schema:
            type: integer
        - name: X-KV-Timeout-Ms
          in: header
          description: Deadline in ms
          required: false
          schema:
            type: integer
      requestBody:
        required: true
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/AddMemberBody"
      responses:
        "201":
          description: Done
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/AddMemberResponse"
        default:
          $ref: "#/components/responses/Problem"
  /v1/cluster/members/{id}/promote:
    post:
      operationId: postV1ClusterMembersIdPromote
      summary: Make a caught-up learner a voter
      description: Needs the verb `admin`.
      parameters:
        - name: id
          in: path
          description: Id or name of a member
          required: true
          schema:
            type: string
        - name: timeout
          in: query
          description: Deadline in ms
          required: false
          schema:
            type: integer
        - name: X-KV-Timeout-Ms
          in: header
          description: Deadline in ms
          required: false
          schema:
            type: integer
      responses:
        "200":
          description: Done
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/ChangeResponse"
        default:
          $ref: "#/components/responses/Problem"
  /v1/cluster/members/{id}/demote:
    post:
      operationId: postV1ClusterMembersIdDemote
      summary: Make a voter a learner
      description: Needs the verb `admin`.
      parameters:
        - name: id
          in: path
          description: Id or name of a member
          required: true
          schema:
            type: string
        - name: timeout
          in: query
          description: Deadline in ms
          required: false
          schema:
            type: integer
        - name: X-KV-Timeout-Ms
          in: header
          description: Deadline in ms
          required: false
          schema:
            type: integer
      responses:
        "200":
          description: Done
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/ChangeResponse"
        default:
          $ref: "#/components/responses/Problem"
  /v1/cluster/members/{id}:
    delete:
      operationId: deleteV1ClusterMembersId
      summary: Remove a member permanently
      description: Needs the verb `admin`.
      parameters:
        - name: id
          in: path
          description: Id or name of a member
          required: true
          schema:
            type: string
        - name: timeout
          in: query
          description: Deadline in ms
          required: false
          schema:
            type: integer
        - name: X-KV-Timeout-Ms
          in: header
          description: Deadline in ms
          required: false
          schema:
            type: integer
      responses:
        "200":
          description: Done
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/ChangeResponse"
        default:
          $ref: "#/components/responses/Problem"
    patch:
      operationId: patchV1ClusterMembersId
      summary: Change where a member is reached
      description: Needs the verb `admin`.
      parameters:
        - name: id
          in: path
          description: Id or name of a member
          required: true
          schema:
            type: string
        - name: timeout
          in: query
          description: Deadline in ms
          required: false
          schema:
            type: integer
        - name: X-KV-Timeout-Ms
          in: header
          description: Deadline in ms
          required: false
          schema:
            type: integer
      requestBody:
        required: true
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/MemberAddressesBody"
      responses:
        "200":
          description: Done
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/ChangeResponse"
        default:
          $ref: "#/components/responses/Problem"
  /v1/cluster/leader:
    post:
      operationId: postV1ClusterLeader
      summary: Hand leadership to a voter, or to the best one
      description: Needs the verb `admin`.
      parameters:
        - name: timeout
          in: query
          description: Deadline in ms
          required: false
          schema:
            type: integer
        - name: X-KV-Timeout-Ms
          in: header
          description: Deadline in ms
          required: false
          schema:
            type: integer
      requestBody:
        required: true
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/TransferBody"
      responses:
        "200":
          description: Done
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/LeaderResponse"
        default:
          $ref: "#/components/responses/Problem"
  /v1/cluster/drain:
    post:
      operationId: postV1ClusterDrain
      summary: Hand leadership over and fail readiness; requests are still served
      description: Needs the verb `admin`.
      parameters:
        - name: duration
          in: query
          description: Milliseconds after which the node may be ready again; never by default
          required: false
          schema:
            type: integer
        - name: timeout
          in: query
          description: Deadline in ms
          required: false
          schema:
            type: integer
        - name: X-KV-Timeout-Ms
          in: header
          description: Deadline in ms
          required: false
          schema:
            type: integer
      responses:
        "200":
          description: Done
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/LeaderResponse"
        default:
          $ref: "#/components/responses/Problem"
  /v1/cluster/members/{id}/drain:
    post:
      operationId: postV1ClusterMembersIdDrain
      summary: The same for any member, which the responding node asks
      description: Needs the verb `admin`.
      parameters:
        - name: id
          in: path
          description: Id or name of a member
          required: true
          schema:
            type: string
        - name: duration
          in: query
          description: Milliseconds after which the node may be ready again; never by default
          required: false
          schema:
            type: integer
        - name: timeout
          in: query
          description: Deadline in ms
          required: false
          schema:
            type: integer
        - name: X-KV-Timeout-Ms
          in: header
          description: Deadline in ms
          required: false
          schema:
            type: integer
      responses:
        "200":
          description: Done
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/LeaderResponse"
        default:
          $ref: "#/components/responses/Problem"
  /v1/cluster/watches:
    get:
      operationId: getV1ClusterWatches
      summary: Who watches which keys on each member, and how far behind they are
      description: Needs the verb `admin`.
      parameters:
        - name: own
          in: query
          description: Only those of the responding node
          required: false
          schema:
            type: boolean
        - name: timeout
          in: query
          description: Deadline in ms
          required: false
          schema:
            type: integer
        - name: X-KV-Timeout-Ms
          in: header
          description: Deadline in ms
          required: false
          schema:
            type: integer
      responses:
        "200":
          description: Done
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/ClusterWatches"
        default:
          $ref: "#/components/responses/Problem"
  /v1/cluster/security:
    get:
      operationId: getV1ClusterSecurity
      summary: Certificates, encryption, audit log and clients with limits of each member
      description: Needs the verb `admin`.
      parameters:
        - name: own
          in: query
          description: Only those of the responding node
          required: false
          schema:
            type: boolean
        - name: timeout
          in: query
          description: Deadline in ms
          required: false
          schema:
            type: integer
        - name: X-KV-Timeout-Ms
          in: header
          description: Deadline in ms
          required: false
          schema:
            type: integer
      responses:
        "200":
          description: Done
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/ClusterSecurity"
        default:
          $ref: "#/components/responses/Problem"
  /v1/cluster/history:
    get:
      operationId: getV1ClusterHistory
      summary: The members' own stats of the last hour, day or two weeks
      description: Needs the verb `admin`.
      parameters:
        - name: every
          in: query
          description: "Shortest spans that are of use, in ms: the next longer ones are answered"
          required: false
          schema:
            type: integer
        - name: since
          in: query
          description: Only spans that ended later, in ms since 1970
          required: false
          schema:
            type: integer
        - name: own
          in: query
          description: Only those of the responding node
          required: false
          schema:
            type: boolean
        - name: timeout
          in: query
          description: Deadline in ms
          required: false
          schema:
            type: integer
        - name: X-KV-Timeout-Ms
          in: header
          description: Deadline in ms
          required: false
          schema:
            type: integer
      responses:
        "200":
          description: Done
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/ClusterHistory"
        default:
          $ref: "#/components/responses/Problem"
  /v1/access:
    get:
      operationId: getV1Access
      summary: What the token of this request may do
      description: Needs a token that grants anything at all.
      parameters:
        - name: timeout
          in: query
          description: Deadline in ms
          required: false
          schema:
            type: integer
        - name: X-KV-Timeout-Ms
          in: header
          description: Deadline in ms
          required: false
          schema:
            type: integer
      responses:
        "200":
          description: Done
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/AccessResponse"
        default:
          $ref: "#/components/responses/Problem"
  /v1/access/rules:
    get:
      operationId: getV1AccessRules
      summary: The policies and keys that this node has in force, or those that allow something
      description: Needs the verb `admin`.
      parameters:
        - name: verb
          in: query
          description: Only what allows `read` or `write` of a key, or `admin`
          required: false
          schema:
            type: string
        - name: key
          in: query
          description: The key to read or write
          required: false
          schema:
            type: string
        - name: as
          in: query
          description: 'Only what matches a token with these claims: `{"iss":"…","sub":"…"}`. `iss` may be
            left out if all policies have the same'
          required: false
          schema:
            type: string
        - name: timeout
          in: query
          description: Deadline in ms
          required: false
          schema:
            type: integer
        - name: X-KV-Timeout-Ms
          in: header
          description: Deadline in ms
          required: false
          schema:
            type: integer
      responses:
        "200":
          description: Done
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/AccessRules"
        default:
          $ref: "#/components/responses/Problem"
  /v1/status:
    get:
      operationId: getV1Status
      summary: This node, with its effective configuration
      description: Needs the verb `admin`.
      parameters:
        - name: timeout
          in: query
          description: Deadline in ms
          required: false
          schema:
            type: integer
        - name: X-KV-Timeout-Ms
          in: header
          description: Deadline in ms
          required: false
          schema:
            type: integer
      responses:
        "200":
          description: Done
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/NodeStatus"
        default:
          $ref: "#/components/responses/Problem"
  /v1/maintenance/hash:
    get:
      operationId: getV1MaintenanceHash
      summary: Hash of the state; equal at equal indexes on all nodes
      description: Needs the verb `admin`.
      parameters:
        - name: timeout
          in: query
          description: Deadline in ms
          required: false
          schema:
            type: integer
        - name: X-KV-Timeout-Ms
          in: header
          description: Deadline in ms
          required: false
          schema:
            type: integer
      responses:
        "200":
          description: Done
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/StateHash"
        default:
          $ref: "#/components/responses/Problem"
  /v1/maintenance/snapshot:
    get:
      operationId: getV1MaintenanceSnapshot
      summary: A backup of the whole state; values stay encrypted
      description: Needs the verb `admin`.
      parameters:
        - name: consistency
          in: query
          description: linearizable (default) or stale
          required: false
          schema:
            type: string
        - name: maxStaleness
          in: query
          description: "With stale: oldest age, ms"
          required: false
          schema:
            type: integer
        - name: timeout
          in: query
          description: Deadline in ms
          required: false
          schema:
            type: integer
        - name: X-KV-Timeout-Ms
          in: header
          description: Deadline in ms
          required: false
          schema:
            type: integer
      responses:
        "200":
          description: Done
          content:
            application/octet-stream:
              schema:
                type: string
                format: binary
        default:
          $ref: "#/components/responses/Problem"
  /livez:
    get:
      operationId: getLivez
      summary: Is the process alive
      security: []
      parameters: []
      responses:
        "200":
          description: Done
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Health"
        default:
          $ref: "#/components/responses/Problem"
  /startupz:
    get:
      operationId: getStartupz
      summary: Has the node recovered what is on its disk
      security: []
      parameters: []
      responses:
        "200":
          description: Done
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Health"
        "503":
          description: See the schema
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Health"
        default:
          $ref: "#/components/responses/Problem"
  /readyz:
    get:
      operationId: getReadyz
      summary: Does the node serve linearizable reads, and who leads
      security: []
      parameters: []
      responses:
        "200":
          description: Done
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Readiness"
        "503":
          description: See the schema
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Readiness"
        default:
          $ref: "#/components/responses/Problem"
  /console:
    get:
      operationId: getConsole
      summary: "The web console: this and every path below it"
      security: []
      parameters: []
      responses:
        "200":
          description: Done
          content:
            text/plain:
              schema:
                type: string
        default:
          $ref: "#/components/responses/Problem"
components:
  securitySchemes:
    token:
      type: http
      scheme: bearer
      bearerFormat: JWT
  responses:
    Problem:
      description: "A problem document. Codes: `BAD_REQUEST` 400, `INVALID_KEY` 400, `INVALID_PARAMETER`
        400, `INVALID_HEADER` 400, `UNSUPPORTED_HEADER` 400, `INVALID_JSON` 400, `INVALID_BODY` 400,
        `INVALID_CONTINUE` 400, `NOT_FOUND` 404, `METHOD_NOT_ALLOWED` 405, `REQUEST_TIMEOUT` 408,
        `BODY_TOO_LARGE` 413, `KEY_TOO_LARGE` 413, `VALUE_TOO_LARGE` 413, `BATCH_TOO_LARGE` 413,
        `UNSUPPORTED_MEDIA_TYPE` 415, `UNSUPPORTED_ENCODING` 415, `EXPECTATION_FAILED` 417,
        `HEADERS_TOO_LARGE` 431, `UNAUTHENTICATED` 401, `TOKEN_INVALID` 401, `TOKEN_EXPIRED` 401,
        `TOKEN_NOT_YET_VALID` 401, `FORBIDDEN` 403, `LIMIT_REACHED` 429, `KEY_NOT_FOUND` 404,
        `CONDITION_FAILED` 412, `DUPLICATE_KEY` 422, `IDEMPOTENCY_KEY_REUSED` 422, `RANGE_TOO_LARGE`
        422, `LEASE_EXISTS` 409, `LEASE_NOT_FOUND` 404, `LEASE_FULL` 422, `TOO_MANY_LEASES` 409,
        `QUOTA_EXCEEDED` 409, `REVISION_IN_FUTURE` 400, `REVISION_COMPACTED` 410, `MEMBER_NOT_FOUND`
        404, `ALREADY_BOOTSTRAPPED` 409, `STALE_ADMISSION` 409, `CHANGE_REJECTED` 409, `INTERNAL`
        500, `VALUE_UNREADABLE` 500, `NO_LEADER` 503, `OVERLOADED` 503, `SHUTTING_DOWN` 503,
        `NOT_BOOTSTRAPPED` 503, `STARTING` 503, `REMOVED` 503, `CORRUPT` 503, `NEWER_VERSION` 503,
        `UPGRADE_PENDING` 503, `SEALING_KEY_MISSING` 503, `STALENESS_EXCEEDED` 503,
        `DEADLINE_EXCEEDED` 504, `OUTCOME_UNKNOWN` 504, `NO_NODE` 503, `NODE_LOST` 502"
      content:
        application/problem+json:
          schema:
            $ref: "#/components/schemas/Problem"
  schemas:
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
          description: When the token ends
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
          description: Its own and those of the policies that match it
        limits:
          type: object
          properties:
            requestsPerSecond:
              type: integer
              description: Requests a second; as many may come at once
              minimum: 1
              maximum: 1000000000
            bytesPerSecond:
              type: integer
              description: Bytes a second, of request bodies and answers. Watches don't count
              minimum: 1
              maximum: 1000000000
            requestsInFlight:
              type: integer
              description: Requests that have no response yet
              minimum: 1
              maximum: 1000000000
            watches:
              type: integer
              description: Watches that are open
              minimum: 1
              maximum: 1000000000
            leases:
              type: integer
              description: Leases that were created there, one for each write with `ttl`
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
                patternProperties:
                  ^.*$:
                    anyOf:
                      - type: string
                      - type: array
                        items:
                          type: string
                        minItems: 1
                minProperties: 1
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
                    description: Requests a second; as many may come at once
                    minimum: 1
                    maximum: 1000000000
                  bytesPerSecond:
                    type: integer
                    description: Bytes a second, of request bodies and answers. Watches don't count
                    minimum: 1
                    maximum: 1000000000
                  requestsInFlight:
                    type: integer
                    description: Requests that have no response yet
                    minimum: 1
                    maximum: 1000000000
                  watches:
                    type: integer
                    description: Watches that are open
                    minimum: 1
                    maximum: 1000000000
                  leases:
                    type: integer
                    description: Leases that were created there, one for each write with `ttl`
                    minimum: 1
                    maximum: 1000000000
                description: How much of each node one client may use
              warning:
                type: string
                description: Why the policy matches nobody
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
                description: Keys that may exist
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
                    description: "Lease with which the key is deleted; kept: the one that it has. Default: none"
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
              - appliedIndex
              - volume
              - series
              - leaders
            properties:
              name:
                type: string
              version:
                type: string
                description: Of KVCluster
              phase:
                type: string
              keys:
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
                    description: Length of each span
                  at:
                    type: array
                    items:
                      type: number
                    description: Ends of the spans, ms since 1970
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
                      description: Milliseconds since 1970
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
                        description: Entries that found no room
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
                description: "null: there is none"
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
                    description: Id of the key that new values are encrypted with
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
                    description: Upgrades and key rotations that wait for members; the leader's response only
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
                        description: The value that keeps a rotation from going on
                    description: Encryption keys and who needs them; the leader's response only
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
                          description: Requests a second; as many may come at once
                          minimum: 1
                          maximum: 1000000000
                        bytesPerSecond:
                          type: integer
                          description: Bytes a second, of request bodies and answers. Watches don't count
                          minimum: 1
                          maximum: 1000000000
                        requestsInFlight:
                          type: integer
                          description: Requests that have no response yet
                          minimum: 1
                          maximum: 1000000000
                        watches:
                          type: integer
                          description: Watches that are open
                          minimum: 1
                          maximum: 1000000000
                        leases:
                          type: integer
                          description: Leases that were created there, one for each write with `ttl`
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
                      description: Created there; some may have ended
                    requestsServed:
                      type: integer
                      description: Since the node knows the client
                    bytesServed:
                      type: integer
                      description: Of request bodies and answers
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
                description: Highest index known durable there; the leader's response only
              healthy:
                type: boolean
                description: Heard from lately; the leader's response only
      title: ClusterStatus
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
                      description: Revisions that the slowest wasn't told of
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
    CompactRequest:
      type: object
      required:
        - revision
      properties:
        revision:
          type: integer
          minimum: 1
          maximum: 9007199254740991
          description: Reads before it respond with 410 afterwards
      title: CompactRequest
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
          description: The oldest revision that can be read
      title: CompactResponse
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
          description: Milliseconds until the lease ends unless it's renewed
        remainingMs:
          type: integer
          minimum: 0
          description: Milliseconds that are left at least, counted from when the request was sent
        keys:
          type: array
          items:
            type: object
            properties:
              key:
                type: string
              keyBase64:
                type: string
      title: LeaseDetails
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
                description: Milliseconds until the lease ends unless it's renewed
            title: LeaseSummary
        next:
          type: string
          pattern: ^[0-9]{1,20}$
          description: 1 to 2^64 - 1
      title: LeaseList
    LeaseRenewal:
      type: object
      required:
        - remainingMs
      properties:
        remainingMs:
          type: integer
          minimum: 0
          description: Milliseconds that are left at least, counted from when the request was sent
      title: LeaseRenewal
    LeaseRequest:
      type: object
      required:
        - ttlMs
      properties:
        ttlMs:
          type: integer
          minimum: 1000
          maximum: 315360000000
          description: Milliseconds until the lease ends unless it's renewed
        id:
          type: string
          pattern: ^[0-9]{1,20}$
          description: 1 to 2^64 - 1
      title: LeaseRequest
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
          description: Milliseconds until the lease ends unless it's renewed
      title: LeaseSummary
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
                description: Revision at which it came into being
              version:
                type: integer
                description: Changes since it came into being, from 1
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
                description: Highest index known durable there; the leader's response only
              healthy:
                type: boolean
                description: Heard from lately; the leader's response only
      title: MemberList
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
        incarnation:
          type: string
          description: Named by the cluster that admits this node
        logBytes:
          type: integer
        stateBytes:
          type: integer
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
          description: Id of the key that new values are encrypted with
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
          description: Upgrades and key rotations that wait for members; the leader's response only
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
              description: The value that keeps a rotation from going on
          description: Encryption keys and who needs them; the leader's response only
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
                    const: WRITES_FAILING
              message:
                type: string
          description: Why writes fail on this node; omitted if there is no alarm
        config:
          type: object
          patternProperties:
            ^.*$: {}
          description: Effective configuration, secrets masked
      title: NodeStatus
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
                    description: "Makes it a range up to this key, exclusive; empty: to the last"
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
                    description: "Makes it a range up to this key, exclusive; empty: to the last"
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
                    description: Of a range, it must hold for every key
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
                    description: "Makes it a range up to this key, exclusive; empty: to the last"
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
                    description: Of a range, it must hold for every key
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
                    description: "Makes it a range up to this key, exclusive; empty: to the last"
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
                    description: Of a range, it must hold for every key
                  operand:
                    type: string
                    description: Base64. False for a key that doesn't exist
                additionalProperties: false
          description: All are made before anything changes
        success:
          type: array
          items:
            $ref: "#/components/schemas/TransactionStep"
          description: Carried out when all comparisons hold. No key may be changed twice
        failure:
          type: array
          items:
            $ref: "#/components/schemas/TransactionStep"
      additionalProperties: false
    TransactionResponse:
      type: object
      required:
        - revision
        - succeeded
        - results
      properties:
        revision:
          type: integer
          description: Of all effects and all results
        succeeded:
          type: boolean
          description: All comparisons held
        results:
          type: array
          items:
            $ref: "#/components/schemas/TransactionStepResult"
          description: One for each operation of the branch that was carried out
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
              description: "Lease with which the key is deleted; kept: the one that it has. Default: none"
            returnPrevious:
              type: boolean
              description: Answer with what was there before; needs `read`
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
              description: "Makes it a range up to this key, exclusive; empty: to the last"
            endBase64:
              type: string
            prefix:
              type: boolean
              description: All keys that start with the key
            returnPrevious:
              type: boolean
              description: Answer with what was there before; needs `read`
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
              description: "Makes it a range up to this key, exclusive; empty: to the last"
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
                        description: "Makes it a range up to this key, exclusive; empty: to the last"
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
                        description: "Makes it a range up to this key, exclusive; empty: to the last"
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
                        description: Of a range, it must hold for every key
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
                        description: "Makes it a range up to this key, exclusive; empty: to the last"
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
                        description: Of a range, it must hold for every key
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
                        description: "Makes it a range up to this key, exclusive; empty: to the last"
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
                        description: Of a range, it must hold for every key
                      operand:
                        type: string
                        description: Base64. False for a key that doesn't exist
                    additionalProperties: false
              description: All are made before anything changes
            success:
              type: array
              items:
                $ref: "#/components/schemas/TransactionStep"
              description: Carried out when all comparisons hold. No key may be changed twice
            failure:
              type: array
              items:
                $ref: "#/components/schemas/TransactionStep"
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
                  description: Revision at which it came into being
                version:
                  type: integer
                  description: Changes since it came into being, from 1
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
                    description: Revision at which it came into being
                  version:
                    type: integer
                    description: Changes since it came into being, from 1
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
                    description: Revision at which it came into being
                  version:
                    type: integer
                    description: Changes since it came into being, from 1
                  lease:
                    type: string
                    description: ID of its lease, if it has one
                title: ListItem
            more:
              type: boolean
              const: true
              description: The limit has left keys out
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
              description: One for each operation of the branch that was carried out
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
          description: Id or name of a voter
      title: TransferBody
      additionalProperties: false
    WatchedRevision:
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
                    description: Revision at which it came into being
                  version:
                    type: integer
                    description: Changes since it came into being, from 1
                  lease:
                    type: string
                    description: ID of its lease, if it has one
                title: ListItem
      title: WatchedRevision
