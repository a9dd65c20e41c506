# The HTTP interface of a node, at GET /v1/openapi.yaml. docs/use/http.md says more of it. The tests of
# this package check each request and answer against this file, and its schemas against package client.
openapi: 3.1.0
info:
  title: ThunderDB
  version: "1"
  summary: A key-value cluster. Any node answers any request.
  description: >-
    With --allow-origin, pages of the listed origins may use /v1/kv/{key}, /v1/keys, /v1/batch, /v1/txn and /v1/watch.
    Those paths then answer CORS preflights without a token.
    A query parameter other than separator gets 400 if it is repeated with another value.
  license: {name: Apache-2.0, identifier: Apache-2.0}
servers:
  - url: /
security:
  - token: []
  - password: []
  - {} # where nodes run without --token
tags:
  - {name: keys, description: Keys and their values}
  - {name: many keys, description: "Listings, batches and streams"}
  - {name: cluster, description: "Membership, status and administration"}
  - {name: health, description: Health checks and monitoring}
  - {name: original, description: "Routes compatible with the Python ThunderDB: text keys and JSON values"}

paths:
  /v1/kv/{key}:
    parameters:
      - $ref: "#/components/parameters/key"
      - $ref: "#/components/parameters/db"
      - $ref: "#/components/parameters/consistency"
      - $ref: "#/components/parameters/consistencyQuery"
      - $ref: "#/components/parameters/timeout"
    get:
      operationId: getValue
      tags: [keys]
      summary: Get a string as it was stored, or a collection as JSON
      parameters:
        - $ref: "#/components/parameters/r"
        - $ref: "#/components/parameters/ifMatch"
        - $ref: "#/components/parameters/ifNoneMatch"
        - {name: Range, in: header, schema: {type: string}, example: bytes=0-99}
        - {name: If-Range, in: header, description: Apply Range only if the value has this ETag. A date never matches, schema: {type: string}}
        - {name: If-Modified-Since, in: header, description: Return 304 if this date is later than Last-Modified, schema: {type: string}}
      responses:
        "200": {$ref: "#/components/responses/value"}
        "206": {$ref: "#/components/responses/value", description: The requested range}
        "304": {$ref: "#/components/responses/entry", description: Not modified}
        "4XX": {$ref: "#/components/responses/problem"}
        "5XX": {$ref: "#/components/responses/problem"}
    put:
      operationId: putValue
      tags: [keys]
      summary: Store a value
      description: >-
        During a failover, a plain PUT's choice between 201 and 204 can be wrong.
        Only a 201 in reply to `If-None-Match: *` proves that this request created the key.
      parameters:
        - name: type
          in: query
          description: With a collection type, the body is its JSON (see the Collection schema)
          schema: {$ref: "#/components/schemas/Type"}
        - $ref: "#/components/parameters/w"
        - $ref: "#/components/parameters/ttl"
        - $ref: "#/components/parameters/ttlHeader"
        - $ref: "#/components/parameters/ifMatch"
        - $ref: "#/components/parameters/ifNoneMatch"
        - {name: Content-MD5, in: header, description: "The body's MD5 in base64. A wrong one gets 400, and nothing is stored", schema: {type: string}}
      requestBody:
        description: Any bytes, up to the value limit of 1 to 16 MiB by default. The content type is stored too
        content: {"*/*": {}}
      responses:
        "201": {$ref: "#/components/responses/entry", description: The key had no value}
        "204": {$ref: "#/components/responses/entry", description: The value was replaced}
        "4XX": {$ref: "#/components/responses/problem"}
        "5XX": {$ref: "#/components/responses/problem"}
    patch:
      operationId: changeValue
      tags: [keys]
      summary: Atomically increment, append to or renew a value
      description: Without a body, it only sets the TTL, and a missing key gets 404 even with If-Match.
      parameters:
        - $ref: "#/components/parameters/w"
        - $ref: "#/components/parameters/ttl"
        - $ref: "#/components/parameters/ttlHeader"
        - $ref: "#/components/parameters/ifMatch"
        - $ref: "#/components/parameters/ifNoneMatch"
      requestBody:
        required: false
        content:
          application/json:
            schema: {$ref: "#/components/schemas/Patch"}
            examples:
              add: {value: {add: 1}}
              append: {value: {append: text}}
      responses:
        "200":
          description: The sum
          content: {text/plain: {schema: {type: string, pattern: "^-?[0-9]+$"}}}
        "204": {$ref: "#/components/responses/entry", description: "Appended, renewed, or incremented without the read permission"}
        "4XX": {$ref: "#/components/responses/problem"}
        "5XX": {$ref: "#/components/responses/problem"}
    delete:
      operationId: deleteValue
      tags: [keys]
      summary: Delete a key, whether or not it exists
      parameters:
        - $ref: "#/components/parameters/w"
        - $ref: "#/components/parameters/ifMatch"
        - $ref: "#/components/parameters/ifNoneMatch"
      responses:
        "204": {description: The key has no value}
        "4XX": {$ref: "#/components/responses/problem"}
        "5XX": {$ref: "#/components/responses/problem"}

  /v1/txn:
    post:
      operationId: runTransaction
      tags: [many keys]
      summary: Run an atomic transaction
      description: Runs `then` if all conditions hold, and otherwise `else`. If an operation fails, nothing is changed.
      parameters:
        - $ref: "#/components/parameters/db"
        - $ref: "#/components/parameters/timeout"
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/Txn"}
            example:
              if: [{key: alice, at_least: 30}]
              then: [{op: add, key: alice, by: -30}, {op: add, key: bob, by: 30}]
      responses:
        "200":
          description: One of the branches has run
          content: {application/json: {schema: {$ref: "#/components/schemas/TxnResult"}}}
        "4XX": {$ref: "#/components/responses/problem"}
        "5XX": {$ref: "#/components/responses/problem"}

  /v1/command:
    post:
      operationId: runCommand
      tags: [keys]
      summary: Run a Redis data command
      parameters:
        - $ref: "#/components/parameters/db"
        - $ref: "#/components/parameters/r"
        - $ref: "#/components/parameters/w"
        - $ref: "#/components/parameters/consistency"
        - $ref: "#/components/parameters/consistencyQuery"
        - $ref: "#/components/parameters/timeout"
      requestBody:
        required: true
        content:
          application/json:
            schema: {type: array, minItems: 1, items: {$ref: "#/components/schemas/Scalar"}}
            example: [HSET, "user:1", name, Ada]
      responses:
        "200":
          description: The command succeeded. An error reply is a problem with Redis's text in `detail`
          content:
            application/json:
              schema:
                type: object
                required: [result]
                properties:
                  result: {description: "The RESP3 reply, with strings, floats and maps encoded as in a Collection"}
        "4XX": {$ref: "#/components/responses/problem"}
        "5XX": {$ref: "#/components/responses/problem"}

  /v1/command/check:
    post:
      operationId: checkCommand
      tags: [keys]
      summary: Describe a command without running it
      parameters:
        - $ref: "#/components/parameters/db"
      requestBody:
        required: true
        content: {application/json: {schema: {type: array, minItems: 1, items: {$ref: "#/components/schemas/Scalar"}}}}
      responses:
        "200":
          description: The command is supported, and its keys are within the token's prefix
          content:
            application/json:
              schema:
                type: object
                required: [summary, destructive]
                properties:
                  summary: {type: string}
                  destructive: {type: boolean, description: "False only for reads, and for writes that remove no key or element"}
        "4XX": {$ref: "#/components/responses/problem"}
        "5XX": {$ref: "#/components/responses/problem"}

  /v1/explain/{key}:
    get:
      operationId: explainKey
      tags: [keys]
      summary: Get the placement of a key and its state on each replica
      parameters:
        - $ref: "#/components/parameters/db"
        - $ref: "#/components/parameters/key"
      responses:
        "200":
          description: The replicas, the owner first
          content: {application/json: {schema: {$ref: "#/components/schemas/Explanation"}}}
        "4XX": {$ref: "#/components/responses/problem"}
        "5XX": {$ref: "#/components/responses/problem"}

  /v1/keys:
    get:
      operationId: listKeys
      tags: [many keys]
      summary: List the keys of the whole cluster, page by page
      parameters:
        - $ref: "#/components/parameters/match"
        - $ref: "#/components/parameters/db"
        - $ref: "#/components/parameters/prefix"
        - {name: start, in: query, description: The first key of a range, schema: {type: string}}
        - {name: end, in: query, description: The first key after the range, schema: {type: string}}
        - {name: sort, in: query, description: Sort the keys bytewise; the default with start or end, schema: {type: boolean}}
        - {name: reverse, in: query, description: List the same keys in descending order. Not with sort=false, schema: {type: boolean, default: false}}
        - {name: values, in: query, description: Include values and elements, schema: {type: boolean, default: false}}
        - name: separator
          in: query
          allowEmptyValue: true
          description: >-
            List one level, sorted: keys with this text after the prefix appear as their folder. If it is repeated,
            a folder ends at the first that occurs. Not with match
          schema: {type: array, items: {type: string}}
        - name: count
          in: query
          description: Count the keys instead of listing them. Not with limit, values or separator
          schema: {type: boolean, default: false}
        - {name: limit, in: query, description: Maximum keys and folders per page, schema: {type: integer, minimum: 1, maximum: 10000, default: 1000}}
        - {name: cursor, in: query, description: The cursor of the previous page, schema: {type: string}}
      responses:
        "200":
          description: A page, or with count=true a count. The last one has `complete`; others may be short or empty, too
          content: {application/json: {schema: {oneOf: [{$ref: "#/components/schemas/KeyPage"}, {$ref: "#/components/schemas/KeyCount"}]}}}
        "4XX": {$ref: "#/components/responses/problem"}
        "5XX": {$ref: "#/components/responses/problem"}
    delete:
      operationId: deleteKeys
      tags: [many keys]
      summary: Delete the keys of a prefix or range
      description: >-
        Needs prefix, match, start or end, none of which may be empty, and the read and write permissions without no-flush.
        `start=%00` selects all keys. A request with a body gets 400. Not atomic.
      parameters:
        - $ref: "#/components/parameters/w"
        - $ref: "#/components/parameters/consistency"
        - $ref: "#/components/parameters/consistencyQuery"
        - $ref: "#/components/parameters/match"
        - $ref: "#/components/parameters/db"
        - $ref: "#/components/parameters/prefix"
        - {name: start, in: query, description: The first key of a range, schema: {type: string}}
        - {name: end, in: query, description: The first key after the range, schema: {type: string}}
        - {name: dry_run, in: query, description: Only count the keys, schema: {type: boolean, default: false}}
        - {name: cursor, in: query, description: The cursor of the previous response, schema: {type: string}}
      responses:
        "200":
          description: Repeat the request with `cursor` until it is `complete`
          content: {application/json: {schema: {$ref: "#/components/schemas/Deletion"}}}
        "4XX": {$ref: "#/components/responses/problem"}
        "5XX": {$ref: "#/components/responses/problem"}
  /v1/batch:
    post:
      operationId: runBatch
      tags: [many keys]
      summary: Get, put and delete up to 10,000 keys
      description: Not atomic. Operations on the same key run in order.
      parameters:
        - $ref: "#/components/parameters/r"
        - $ref: "#/components/parameters/w"
        - $ref: "#/components/parameters/consistency"
        - $ref: "#/components/parameters/consistencyQuery"
        - $ref: "#/components/parameters/timeout"
      requestBody:
        required: true
        content:
          application/json:
            schema: {type: array, maxItems: 10000, items: {$ref: "#/components/schemas/BatchOp"}}
            example: [{op: put, key: greeting, value: good morning}, {op: get, key: greeting}]
      responses:
        "200":
          description: A result for each operation, in their order
          content:
            application/json:
              schema: {type: array, items: {$ref: "#/components/schemas/BatchResult"}}
        "4XX": {$ref: "#/components/responses/problem"}
        "5XX": {$ref: "#/components/responses/problem"}
  /v1/bulk:
    post:
      operationId: loadRecords
      tags: [many keys]
      summary: Import a stream of records
      description: db applies to the records that name no database. With it, the import stops at a record that names another.
      parameters:
        - $ref: "#/components/parameters/db"
        - $ref: "#/components/parameters/w"
        - $ref: "#/components/parameters/consistency"
        - $ref: "#/components/parameters/consistencyQuery"
        - name: If-None-Match
          in: header
          description: With `*`, existing keys are skipped
          schema: {const: "*"}
        - name: ThunderDB-Full-Duplex
          in: header
          description: The client reads while it sends, so the node waits for it instead of leaving out errors
          schema: {const: "true"}
        - name: half_duplex
          in: query
          description: Respond only after the whole body has arrived. On by default if the request appears to come from a proxy
          schema: {type: boolean}
        - name: ThunderDB-Restore
          in: header
          description: >-
            Used by restores. The cluster then loads no initial data any more. `instead` also says that it had no keys left,
            and ends `initial_data` in its status
          schema: {enum: [beside, instead]}
        - name: header
          in: query
          description: Whether the first row of CSV is a header. Required unless that row names the columns key and value, or the first keys show what it is (see docs/reference/formats.md)
          schema: {type: boolean}
        - name: trim_spaces
          in: query
          description: Whether to ignore spaces around the fields of CSV. By default they are data, unless the first rows have one after each delimiter
          schema: {type: boolean}
        - name: last_wins
          in: query
          description: Let a row of CSV replace an earlier one that has the same key, instead of failing
          schema: {type: boolean}
        - name: import
          in: query
          description: A random ID. The parts of a large collection may span consecutive requests that have the same one
          schema: {type: string}
        - name: verbatim
          in: query
          description: Import text or CSV even if it looks like another kind of file, such as YAML or a table with tabs, which otherwise gets 415. Also accept text with ambiguous tabs, which otherwise gets 400
          schema: {type: boolean}
        - name: versions
          in: query
          description: Preserve record versions if possible. Requires If-None-Match and the admin permission
          schema: {type: boolean}
      requestBody:
        required: true
        content:
          text/plain: {schema: {type: string}, example: "greeting good morning\n"}
          text/csv: {schema: {type: string}, example: "key,value\ngreeting,good morning\n"}
          application/x-ndjson: {schema: {$ref: "#/components/schemas/Record"}}
      responses:
        "200":
          description: |
            One object per line: progress, rejected records, and finally the totals with
            `done`. If that line is missing, the import is incomplete; run it again.
            If the token stops allowing the import, or a later line is ambiguous, it ends with the final counts and a line with `problem`.
          content:
            application/x-ndjson:
              schema:
                anyOf:
                  - $ref: "#/components/schemas/BulkLine"
                  - type: object
                    required: [error, problem]
                    properties: {error: {type: string}, problem: {$ref: "#/components/schemas/Problem"}}
        "4XX": {$ref: "#/components/responses/problem"}
        "5XX": {$ref: "#/components/responses/problem"}
  /v1/bulk/check:
    post:
      operationId: checkRecords
      tags: [many keys]
      summary: Report what /v1/bulk would reject, and store nothing
      parameters:
        - $ref: "#/components/parameters/db"
        - {name: ThunderDB-Full-Duplex, in: header, description: As for /v1/bulk, schema: {const: "true"}}
        - {name: half_duplex, in: query, description: As for /v1/bulk, schema: {type: boolean}}
        - {name: header, in: query, description: As for /v1/bulk, schema: {type: boolean}}
        - {name: trim_spaces, in: query, description: As for /v1/bulk, schema: {type: boolean}}
        - {name: last_wins, in: query, description: As for /v1/bulk, schema: {type: boolean}}
        - {name: import, in: query, description: As for /v1/bulk, schema: {type: string}}
        - {name: verbatim, in: query, description: As for /v1/bulk, schema: {type: boolean}}
      requestBody:
        required: true
        content:
          text/plain: {schema: {type: string}, example: "greeting good morning\n"}
          text/csv: {schema: {type: string}, example: "key,value\ngreeting,good morning\n"}
          application/x-ndjson: {schema: {$ref: "#/components/schemas/Record"}}
      responses:
        "200":
          description: As for /v1/bulk. `stored` counts the records that would be stored
          content: {application/x-ndjson: {schema: {$ref: "#/components/schemas/BulkLine"}}}
        "4XX": {$ref: "#/components/responses/problem"}
        "5XX": {$ref: "#/components/responses/problem"}
  /v1/export:
    get:
      operationId: exportRecords
      tags: [many keys]
      summary: Export records in the NDJSON format of /v1/bulk
      description: The other filters of /v1/keys get 400, and so do typos of `prefix` and `since`. Unrelated parameters are ignored.
      parameters:
        - $ref: "#/components/parameters/prefix"
        - name: versions
          in: query
          description: Include each record's version
          schema: {type: boolean}
        - name: ThunderDB-End-Marker
          in: header
          description: 'End a complete export with the line `{"done":true}`, and send blank lines as heartbeats'
          schema: {type: boolean}
        - name: ThunderDB-Error-Marker
          in: header
          description: 'With the end marker, end an export that loses its snapshot or its permission, or meets an unreadable key with the line `{"error":PROBLEM}`'
          schema: {type: boolean}
        - name: ThunderDB-Receipt
          in: header
          description: >-
            Used by backups to detect a rollback of the cluster. `start 0` asks for a ticket. `save ID TICKET` exports nothing, and stores
            a receipt for the records received so far, under a hexadecimal 64-bit ID. `continue ID` is like `start`, but gets 410
            unless the cluster has that receipt
          schema: {type: string}
        - name: ThunderDB-Resume
          in: header
          description: >-
            Continue a full export: the first partition, a space, and ThunderDB-Began of the interrupted export.
            The parts are consistent only together with a later incremental export since that time
          schema: {type: string}
        - name: since
          in: query
          description: Export only later writes and deletes. Use ThunderDB-Began of the previous export
          schema: {type: string, format: date-time}
      responses:
        "200":
          description: One record per line, with each transaction entirely or not at all. The connection is aborted if the export fails
          headers:
            ThunderDB-End-Marker: {description: Confirms that an end marker will be sent, schema: {type: string}}
            ThunderDB-Receipt: {description: The ticket of this export, schema: {type: string}}
            ThunderDB-Resume: {description: Confirms that the request header is supported for this export, schema: {type: string}}
            ThunderDB-Began: {required: true, schema: {type: string, format: date-time}}
          content: {application/x-ndjson: {schema: {$ref: "#/components/schemas/Record"}}}
        "4XX": {$ref: "#/components/responses/problem"}
        "5XX": {$ref: "#/components/responses/problem"}
  /v1/watch:
    get:
      operationId: watchKeys
      tags: [many keys]
      summary: Stream the changes of a key or prefix as server-sent events
      parameters:
        - $ref: "#/components/parameters/db"
        - $ref: "#/components/parameters/prefix"
        - {name: key, in: query, description: Watch one key instead of a prefix, schema: {type: string}}
        - {name: initial, in: query, description: Start with the current state unless there is a cursor, schema: {type: boolean}}
        - {name: cursor, in: query, description: Resume after the event with this id, schema: {type: string}}
        - {name: Last-Event-ID, in: header, description: A cursor; overrides the query parameter, schema: {type: string}}
        - {name: values, in: query, description: Include values and elements, schema: {type: boolean, default: true}}
        - name: scan
          in: query
          description: >-
            Scan the prefix for TTLs at the start. Otherwise keys written earlier may expire without an event, and a watch
            without initial or a cursor can resume only for about a minute
          schema: {type: boolean, default: true}
      responses:
        "200":
          description: >-
            Events named put, delete, resync, synced, progress and error. The id is a cursor. The data is one line of JSON:
            a Record for put, the same with a cause for delete, a Problem for error, and otherwise an empty object.
            With "Accept: text/event-stream", a retryable failure to start is also an error event
          content: {text/event-stream: {schema: {type: string}}}
        "4XX": {$ref: "#/components/responses/problem"}
        "5XX": {$ref: "#/components/responses/problem"}

  /v1/cluster:
    get:
      operationId: getCluster
      tags: [cluster]
      summary: Get the cluster's health, problems and members
      description: Key counts are up to 2 s old.
      responses:
        "200":
          description: The cluster, as this node sees it
          content: {application/json: {schema: {$ref: "#/components/schemas/Cluster"}}}
        "4XX": {$ref: "#/components/responses/problem"}
        "5XX": {$ref: "#/components/responses/problem"}
  /v1/cluster/leave:
    post:
      operationId: leaveCluster
      tags: [cluster]
      summary: Decommission this node
      parameters: [{$ref: "#/components/parameters/ignoreSpace"}]
      responses:
        "202": {description: Draining has started}
        "4XX": {$ref: "#/components/responses/problem"}
        "5XX": {$ref: "#/components/responses/problem"}
  /v1/cluster/forget/{name}:
    post:
      operationId: forgetMember
      tags: [cluster]
      summary: Remove a member that is permanently down
      parameters:
        - {name: name, in: path, required: true, schema: {type: string}}
        - name: force
          in: query
          description: Proceed even if acknowledged writes may be lost
          schema: {type: boolean, default: false}
        - {$ref: "#/components/parameters/ignoreSpace"}
      responses:
        "204": {description: The change is committed}
        "4XX": {$ref: "#/components/responses/problem"}
        "5XX": {$ref: "#/components/responses/problem"}
  /v1/cluster/cancel:
    post:
      operationId: cancelRebalance
      tags: [cluster]
      summary: Undo the rebalance in progress
      responses:
        "200":
          description: The cancellation is committed
          content: {application/json: {schema: {$ref: "#/components/schemas/Cancellation"}}}
        "4XX": {$ref: "#/components/responses/problem"}
        "5XX": {$ref: "#/components/responses/problem"}
  /v1/cluster/recover:
    post:
      operationId: recoverCluster
      tags: [cluster]
      summary: Continue from the remaining keys after stores lost data
      description: Repeat the request while it returns 409 with the code `busy`.
      parameters:
        - name: force
          in: query
          description: Continue without members that are down
          schema: {type: boolean, default: false}
      responses:
        "204": {description: Nothing is left to recover}
        "4XX": {$ref: "#/components/responses/problem"}
        "5XX": {$ref: "#/components/responses/problem"}
  /v1/cluster/replicas/{n}:
    parameters:
      - {name: n, in: path, required: true, description: Replication factor, schema: {type: integer, minimum: 1, maximum: 7}}
    get:
      operationId: planReplicas
      tags: [cluster]
      summary: Preview a change of the replication factor
      responses:
        "200":
          description: Nothing was changed
          content: {application/json: {schema: {$ref: "#/components/schemas/ReplicasPlan"}}}
        "4XX": {$ref: "#/components/responses/problem"}
        "5XX": {$ref: "#/components/responses/problem"}
    post:
      operationId: setReplicas
      tags: [cluster]
      summary: Change the replication factor
      parameters: [{$ref: "#/components/parameters/ignoreSpace"}]
      responses:
        "204": {description: The change is committed}
        "4XX": {$ref: "#/components/responses/problem"}
        "5XX": {$ref: "#/components/responses/problem"}
  /v1/cluster/layout/{name}:
    parameters:
      - {name: name, in: path, required: true, description: Layout, schema: {type: string, enum: [grouped, scattered]}}
    get:
      operationId: planLayout
      tags: [cluster]
      summary: Preview a change of the layout
      responses:
        "200":
          description: Nothing was changed
          content: {application/json: {schema: {$ref: "#/components/schemas/LayoutPlan"}}}
        "4XX": {$ref: "#/components/responses/problem"}
        "5XX": {$ref: "#/components/responses/problem"}
    post:
      operationId: setLayout
      tags: [cluster]
      summary: Change the layout
      parameters: [{$ref: "#/components/parameters/ignoreSpace"}]
      responses:
        "204": {description: The change is committed}
        "4XX": {$ref: "#/components/responses/problem"}
        "5XX": {$ref: "#/components/responses/problem"}
  /v1/cluster/plan:
    get:
      operationId: planChange
      tags: [cluster]
      summary: Preview a topology change
      description: |
        Give at most one of `leave`, `forget`, `replicas` and `layout`. Without them, the plan includes the nodes
        that wait to join, and pending weights and zones. `nodes` with `forget` previews a replacement.
      parameters:
        - {name: leave, in: query, description: Decommission this node, schema: {type: boolean}}
        - {name: forget, in: query, description: Member to remove, schema: {type: string}}
        - {name: force, in: query, description: As for the removal itself, schema: {type: boolean}}
        - {name: replicas, in: query, schema: {type: integer, minimum: 1, maximum: 7}}
        - {name: layout, in: query, schema: {type: string, enum: [grouped, scattered]}}
        - name: nodes
          in: query
          description: JSON array of nodes to add or change, each with `name` and optionally `weight`, `zone` and `capacity` in bytes
          schema: {type: string}
      responses:
        "200":
          description: Nothing was changed
          content: {application/json: {schema: {$ref: "#/components/schemas/Plan"}}}
        "4XX": {$ref: "#/components/responses/problem"}
        "5XX": {$ref: "#/components/responses/problem"}
  /v1/imports:
    get:
      operationId: listImports
      tags: [cluster]
      summary: List the last 64 finished live migrations
      description: Needs read and write on all keys.
      responses:
        "200":
          description: The records, oldest first
          content: {application/json: {schema: {type: array, items: {$ref: "#/components/schemas/FinishedImport"}}}}
        "4XX": {$ref: "#/components/responses/problem"}
        "5XX": {$ref: "#/components/responses/problem"}
    post:
      operationId: recordImport
      tags: [cluster]
      summary: Record a finished live migration, so that it is not repeated by accident
      description: Needs read and write on all keys.
      requestBody:
        required: true
        content: {application/json: {schema: {$ref: "#/components/schemas/FinishedImport"}}}
      responses:
        "204": {description: The record has replaced any with the same source}
        "4XX": {$ref: "#/components/responses/problem"}
        "5XX": {$ref: "#/components/responses/problem"}
  /v1/ring:
    get:
      operationId: getRing
      tags: [cluster]
      summary: Get the partition table
      responses:
        "200":
          description: The partition of a key is its xxhash64 modulo `partitions`
          content: {application/json: {schema: {$ref: "#/components/schemas/Ring"}}}
        "4XX": {$ref: "#/components/responses/problem"}
        "5XX": {$ref: "#/components/responses/problem"}
  /v1/top:
    get:
      operationId: getTop
      tags: [cluster]
      summary: Get the load of the last five to ten seconds
      description: Keys need the read permission and lie within the token's prefix. Client addresses and names need admin.
      parameters:
        - {name: limit, in: query, schema: {type: integer, minimum: 1, maximum: 100, default: 10}}
      responses:
        "200":
          description: What the nodes have reported
          content: {application/json: {schema: {$ref: "#/components/schemas/Top"}}}
        "4XX": {$ref: "#/components/responses/problem"}
        "5XX": {$ref: "#/components/responses/problem"}
  /v1/slowlog:
    get:
      operationId: getSlowLog
      tags: [cluster]
      summary: Get the slow log of all nodes, newest first
      description: Needs admin. Arguments are shown only to a token that may read all keys.
      parameters:
        - {name: limit, in: query, schema: {type: integer, minimum: 1, maximum: 1000, default: 128}}
      responses:
        "200":
          description: What the nodes have reported
          content: {application/json: {schema: {$ref: "#/components/schemas/SlowLog"}}}
        "4XX": {$ref: "#/components/responses/problem"}
        "5XX": {$ref: "#/components/responses/problem"}
  /v1/whoami:
    get:
      operationId: getIdentity
      tags: [cluster]
      summary: Get the token's name and permissions
      responses:
        "200":
          description: The client
          content: {application/json: {schema: {$ref: "#/components/schemas/Identity"}}}
        "4XX": {$ref: "#/components/responses/problem"}
        "5XX": {$ref: "#/components/responses/problem"}

  /livez:
    get:
      operationId: isAlive
      tags: [health]
      summary: Liveness probe
      security: [{}]
      responses:
        "200": {$ref: "#/components/responses/well"}
        "4XX": {$ref: "#/components/responses/problem"}
        "5XX": {$ref: "#/components/responses/problem"}
  /readyz:
    get:
      operationId: isReady
      tags: [health]
      summary: Readiness probe
      security: [{}]
      parameters:
        - {name: r, in: query, description: 1 skips the quorum check, schema: {type: integer}}
      responses:
        "200": {$ref: "#/components/responses/well"}
        "4XX": {$ref: "#/components/responses/problem"}
        "5XX": {$ref: "#/components/responses/problem"}
  /startupz:
    get:
      operationId: hasStarted
      tags: [health]
      summary: Startup probe; succeeds once the node has joined and received its data
      security: [{}]
      responses:
        "200": {$ref: "#/components/responses/well"}
        "4XX": {$ref: "#/components/responses/problem"}
        "5XX": {$ref: "#/components/responses/problem"}
  /metrics:
    get:
      operationId: getMetrics
      tags: [health]
      summary: Get metrics for Prometheus
      responses:
        "200": {description: The text format of Prometheus, content: {text/plain: {schema: {type: string}}}}
        "4XX": {$ref: "#/components/responses/problem"}
        "5XX": {$ref: "#/components/responses/problem"}
  /debug/pprof/:
    get:
      operationId: listProfiles
      tags: [health]
      summary: List the Go profiles
      description: Needs admin.
      responses:
        "200": {description: One line for each profile, content: {text/plain: {schema: {type: string}}}}
        "4XX": {$ref: "#/components/responses/problem"}
        "5XX": {$ref: "#/components/responses/problem"}
  /debug/pprof/{profile}:
    get:
      operationId: getProfile
      tags: [health]
      summary: Get a Go profile of this node's process
      description: Needs admin. A parameter that the profile does not take gets 400, and a second recording of the same kind 409.
      parameters:
        - {name: profile, in: path, required: true, schema: {type: string, enum: [profile, trace, goroutine, heap, allocs]}}
        - {name: seconds, in: query, description: The duration of profile (30) or trace (1), schema: {type: integer, minimum: 1, maximum: 120}}
        - {name: debug, in: query, description: "1 for goroutine, heap or allocs as text; 2 also shows each goroutine with its waiting time", schema: {type: integer, minimum: 0, maximum: 2}}
        - {name: gc, in: query, description: Collect garbage before heap or allocs, schema: {type: boolean}}
      responses:
        "200":
          description: The profile
          content: {application/octet-stream: {schema: {type: string, format: binary}}, text/plain: {schema: {type: string}}}
        "4XX": {$ref: "#/components/responses/problem"}
        "5XX": {$ref: "#/components/responses/problem"}

  /:
    get:
      operationId: showConsole
      tags: [cluster]
      summary: Show the console to a browser
      security: [{}]
      responses:
        "200":
          description: The page; a few lines of text for programs
          content: {text/html: {schema: {type: string}}, text/plain: {schema: {type: string}}}
        "4XX": {$ref: "#/components/responses/problem"}
        "5XX": {$ref: "#/components/responses/problem"}
  /console/{file}:
    get:
      operationId: getConsoleFile
      tags: [cluster]
      summary: Get a file of the console
      security: [{}]
      parameters:
        - {name: file, in: path, required: true, schema: {type: string}}
      responses:
        "200": {description: The file, content: {"*/*": {}}}
        "404": {description: No such file, content: {text/plain: {schema: {type: string}}}}
        "4XX": {$ref: "#/components/responses/problem"}
        "5XX": {$ref: "#/components/responses/problem"}
  /v1/openapi.yaml:
    get:
      operationId: getDescription
      tags: [health]
      summary: Get this description
      security: [{}]
      responses:
        "200": {description: OpenAPI 3.1, content: {application/yaml: {}}}
        "4XX": {$ref: "#/components/responses/problem"}
        "5XX": {$ref: "#/components/responses/problem"}

  /get/{key}:
    get:
      operationId: originalGet
      tags: [original]
      summary: Get a value
      parameters:
        - $ref: "#/components/parameters/key"
      responses:
        "200": {description: An object with the key and its value, content: {application/json: {schema: {type: object, minProperties: 1, maxProperties: 1}}}}
        "4XX": {$ref: "#/components/responses/problem"}
        "5XX": {$ref: "#/components/responses/problem"}
  /put:
    post:
      operationId: originalPut
      tags: [original]
      summary: Store a value
      requestBody:
        required: true
        content: {application/json: {schema: {type: object, minProperties: 1, maxProperties: 1}, example: {greeting: good morning}}}
      responses:
        "200": {description: It is stored}
        "4XX": {$ref: "#/components/responses/problem"}
        "5XX": {$ref: "#/components/responses/problem"}
  /delete/{key}:
    delete:
      operationId: originalDelete
      tags: [original]
      summary: Delete a key
      parameters:
        - $ref: "#/components/parameters/key"
      responses:
        "200": {description: The key has no value}
        "4XX": {$ref: "#/components/responses/problem"}
        "5XX": {$ref: "#/components/responses/problem"}
  /batch:
    post:
      operationId: originalBatch
      tags: [original]
      summary: Store many values
      requestBody:
        required: true
        content: {application/json: {schema: {type: object}, example: {greeting: good morning, answer: 42}}}
      responses:
        "200": {description: All are stored}
        "4XX": {$ref: "#/components/responses/problem"}
        "5XX": {$ref: "#/components/responses/problem"}
  /snapshot:
    get:
      operationId: originalSnapshot
      tags: [original]
      summary: Get all keys and values that this node holds
      description: >-
        A collection, or a key or value that is not UTF-8, gets 406; use `/v1/export` for those.
        If the response has begun, the error is its last line, and the connection is aborted.
      parameters:
        - {name: scope, in: query, description: Use cluster to include the keys of all nodes, schema: {enum: [node, cluster], default: node}}
      responses:
        "200": {description: One object, content: {application/json: {schema: {type: object}}}}
        "4XX": {$ref: "#/components/responses/problem"}
        "5XX": {$ref: "#/components/responses/problem"}
  /ping:
    get:
      operationId: originalPing
      tags: [original]
      summary: Check that the node is running
      responses:
        "200": {description: Always the same, content: {application/json: {schema: {const: {service: node, status: OK}}}}}
        "4XX": {$ref: "#/components/responses/problem"}
        "5XX": {$ref: "#/components/responses/problem"}

components:
  securitySchemes:
    token: {type: http, scheme: bearer, description: "The cluster token or a client token"}
    password: {type: http, scheme: basic, description: "The token as the password, with its name or `default` as the user. Nodes send no Basic challenge"}

  parameters:
    ignoreSpace:
      name: ignore_space
      in: query
      description: Start the change even if it does not fit, instead of returning 507
      schema: {type: boolean, default: false}
    key:
      name: key
      in: path
      required: true
      description: 1 to 1024 bytes; a slash may be literal or %2F. To avoid path normalization, leave it empty and send `?key=`
      schema: {type: string, minLength: 1}
    db: {name: db, in: query, description: The database, schema: {type: integer, minimum: 0, maximum: 15, default: 0}}
    match: {name: match, in: query, description: "A glob pattern, as in Redis's SCAN, that filters each page", schema: {type: string}}
    prefix: {name: prefix, in: query, description: Key prefix, schema: {type: string}}
    r: {name: r, in: query, description: How many replicas must answer a read, schema: {type: integer, minimum: 1}}
    w: {name: w, in: query, description: How many replicas must acknowledge a write, schema: {type: integer, minimum: 1}}
    consistency:
      name: ThunderDB-Consistency
      in: header
      description: How many replicas must take part
      schema: {enum: [one, quorum, all], default: quorum}
    consistencyQuery:
      name: consistency
      in: query
      description: The same as ThunderDB-Consistency (one, quorum or all), in any letter case
      allowEmptyValue: true
      schema: {type: string}
    timeout:
      name: ThunderDB-Timeout
      in: header
      description: How long the client waits for the answer
      schema: {$ref: "#/components/schemas/Duration"}
    ttl: {name: ttl, in: query, description: "The key expires after this long. A GET refuses it; to read and renew, run the command GETEX", schema: {$ref: "#/components/schemas/Duration"}}
    ttlHeader: {name: ThunderDB-TTL, in: header, description: "The same as ttl, except that a GET ignores it", schema: {$ref: "#/components/schemas/Duration"}}
    ifMatch: {name: If-Match, in: header, description: Proceed only if the value has this ETag (compare-and-swap), schema: {type: string}}
    ifNoneMatch:
      name: If-None-Match
      in: header
      description: Only if the value has another ETag; with `*`, only if there is no value
      schema: {type: string}

  headers:
    ETag: {description: The version of the value, schema: {$ref: "#/components/schemas/ETag"}}
    Last-Modified: {description: "The second in which it was written", schema: {type: string}}
    ThunderDB-Expires: {description: When it expires, schema: {type: string, format: date-time}}
    ThunderDB-Owner: {description: The node that owns the key, schema: {type: string}}
    ThunderDB-Receipt:
      description: How many replicas took part
      schema: {type: string, pattern: "^n=[0-9]+; [rw]="}
      example: n=3; w=2; acked=3; durable=2; hinted=0; ring=17

  responses:
    value:
      description: The value, with the media type that it was stored with
      headers:
        ThunderDB-Type: {description: Present if the body is a Collection, schema: {$ref: "#/components/schemas/Type"}}
        ETag: {$ref: "#/components/headers/ETag"}
        Last-Modified: {$ref: "#/components/headers/Last-Modified"}
        ThunderDB-Expires: {$ref: "#/components/headers/ThunderDB-Expires"}
        ThunderDB-Owner: {$ref: "#/components/headers/ThunderDB-Owner"}
        ThunderDB-Receipt: {$ref: "#/components/headers/ThunderDB-Receipt"}
      content: {"*/*": {}}
    entry:
      description: The value's metadata is in the headers
      headers:
        ETag: {$ref: "#/components/headers/ETag"}
        Last-Modified: {$ref: "#/components/headers/Last-Modified"}
        ThunderDB-Expires: {$ref: "#/components/headers/ThunderDB-Expires"}
        ThunderDB-Owner: {$ref: "#/components/headers/ThunderDB-Owner"}
        ThunderDB-Receipt: {$ref: "#/components/headers/ThunderDB-Receipt"}
    well: {description: Healthy, content: {text/plain: {schema: {const: "ok\n"}}}}
    problem:
      description: An error (RFC 9457). Each code has a fixed status
      content: {application/problem+json: {schema: {$ref: "#/components/schemas/Problem"}}}

  schemas:
    Duration:
      description: Such as 90s, 12h or 7d; a day is 24 hours, and a number alone is seconds
      type: string
      pattern: "^([0-9.]+d)?([0-9.]+(ns|us|µs|ms|s|m|h))+$|^[0-9.]+d?$"
    TTL:
      description: A duration, or a number of seconds
      oneOf:
        - $ref: "#/components/schemas/Duration"
        - {type: number}
    ETag: {type: string, pattern: '^"[0-9a-f]{16}-[0-9a-f]{16}"$'}
    Base64: {type: string, contentEncoding: base64}
    Type: {description: Responses omit it for strings, enum: [string, hash, list, set, zset, stream]}
    Scalar:
      description: Text, a number, or bytes that are not UTF-8
      oneOf:
        - {type: string}
        - {type: number}
        - {type: object, required: [b64], additionalProperties: false, properties: {b64: {$ref: "#/components/schemas/Base64"}}}
    Collection:
      description: |
        A list or set is an array. A sorted set is an array of [member, score] pairs; infinite scores are "inf"
        and "-inf". A hash is an object, or an array of pairs if a field is not UTF-8 or its only field is b64 or error.
        In exports and writes, a third item in a hash's pair is the field's expiry time in Unix milliseconds.
        A stream is an array of objects, whose other members depend on their kind; see docs/reference/formats.md#streams.
      anyOf:
        - {type: object, additionalProperties: {$ref: "#/components/schemas/Scalar"}}
        - {type: array, items: {$ref: "#/components/schemas/Scalar"}}
        - {type: array, items: {type: array, minItems: 2, maxItems: 3, items: {$ref: "#/components/schemas/Scalar"}}}
        - type: array
          items: {type: object, required: [kind], properties: {kind: {enum: [stream, entry, group, consumer, pending, owner]}}}

    # Keys and values that are not UTF-8 stand in key_b64 and value_b64, in place of key and value.
    KeyInfo:
      type: object
      required: [etag, size]
      properties:
        key: {type: string}
        key_b64: {$ref: "#/components/schemas/Base64"}
        etag: {$ref: "#/components/schemas/ETag"}
        size: {type: integer, description: Bytes of the value}
        type: {$ref: "#/components/schemas/Type"}
        expires: {type: string, format: date-time}
      allOf:
        - description: Only with values=true
          properties:
            value: {type: string}
            value_b64: {$ref: "#/components/schemas/Base64"}
            content_type: {type: string}
            content_type_b64: {$ref: "#/components/schemas/Base64"}
            elements: {$ref: "#/components/schemas/Collection", description: In place of value and content_type; a large collection has none}
    KeyPage:
      type: object
      required: [keys, cursor, complete]
      properties:
        keys: {type: array, items: {$ref: "#/components/schemas/KeyInfo"}}
        cursor: {type: string, description: Cursor for the next page; valid on any node}
        complete: {type: boolean, description: This is the last page}
        sorted: {type: boolean, description: The listing is sorted by key}
        reverse: {type: boolean, description: The order is descending}
        folders: {type: array, description: "Present with separator", items: {$ref: "#/components/schemas/Folder"}}
      allOf:
        - description: Only with values=true
          properties:
            values: {type: boolean, description: "Confirms the parameter"}
        - description: Only with several separators
          properties:
            separators: {type: integer, description: "Confirms their number, if it is above 1"}
    KeyCount:
      type: object
      required: [count, cursor, complete]
      properties:
        count: {type: integer, description: Keys found by this request}
        cursor: {type: string}
        complete: {type: boolean}
    Folder:
      type: object
      properties:
        key: {type: string, description: "The folder's full name, which ends with a separator"}
        key_b64: {$ref: "#/components/schemas/Base64"}
    Deletion:
      type: object
      required: [count, dry_run, cursor, complete]
      properties:
        count: {type: integer, description: "Keys deleted by this request, or found by a dry run"}
        dry_run: {type: boolean}
        cursor: {type: string}
        complete: {type: boolean}
    Record:
      type: object
      properties:
        key: {type: string}
        key_b64: {$ref: "#/components/schemas/Base64"}
        value:
          type: [string, number, boolean, object, array]
          description: Always a string in an export. An import stores other values as their JSON text
        value_b64: {$ref: "#/components/schemas/Base64"}
        content_type: {type: string}
        content_type_b64: {$ref: "#/components/schemas/Base64"}
        expires: {type: string, format: date-time}
        ttl: {$ref: "#/components/schemas/TTL", description: "In place of expires; never in an export"}
        version: {type: string, description: "The ETag without its quotes; only with versions=true"}
        db: {type: integer, minimum: 0, maximum: 15, description: The Redis database; omitted for 0}
        deleted: {type: boolean, description: The key has no value; only in an export of changes}
        type: {$ref: "#/components/schemas/Type"}
        elements: {$ref: "#/components/schemas/Collection", description: In place of value and content_type}
        part: {type: integer, minimum: 1, description: Numbers the consecutive records of a large collection}
        more: {type: boolean, description: Another part follows}
    BulkLine:
      type: object
      properties:
        read: {type: integer, description: Records so far}
        stored: {type: integer}
        failed: {type: integer}
        existing: {type: integer, description: "Records skipped because their keys exist"}
        line: {type: integer, description: "Line of the rejected record, from 1"}
        error: {type: string}
        until: {type: string, format: date-time, description: "The write may still be applied until this time"}
        too_large: {const: true, description: The record exceeds the node's value limit}
        done: {const: true, description: These are the totals}
        skipped_header: {type: string, description: "In the totals, the first row of CSV if it was skipped although it does not name the columns key and value"}
    BatchOp:
      type: object
      required: [op]
      additionalProperties: false
      properties:
        op: {enum: [get, put, delete]}
        key: {type: string}
        key_b64: {$ref: "#/components/schemas/Base64"}
        value: {type: string}
        value_b64: {$ref: "#/components/schemas/Base64"}
        content_type: {type: string}
        ttl: {$ref: "#/components/schemas/TTL"}
    BatchResult:
      type: object
      required: [op, status]
      properties:
        op: {enum: [get, put, delete, add, append, list], description: "add, append and list occur only in transactions"}
        key: {type: string}
        key_b64: {$ref: "#/components/schemas/Base64"}
        status: {type: integer, description: HTTP status of this operation}
        type: {$ref: "#/components/schemas/Type"}
        etag: {$ref: "#/components/schemas/ETag"}
        value: {type: string}
        value_b64: {$ref: "#/components/schemas/Base64"}
        error: {type: string}
        until: {type: string, format: date-time, description: "The write may still be applied until this time"}
        count: {type: integer, description: The keys that a transaction has deleted in a range}
        keys: {type: array, description: For list, items: {$ref: "#/components/schemas/KeyInfo"}}
        complete: {type: boolean, description: "For list: false if the range has more keys than the limit"}
    Txn:
      type: object
      additionalProperties: false
      properties:
        if: {type: array, items: {$ref: "#/components/schemas/Condition"}}
        then: {type: array, items: {$ref: "#/components/schemas/TxnOp"}}
        else: {type: array, items: {$ref: "#/components/schemas/TxnOp"}}
    Condition:
      description: A key and exactly one test
      type: object
      minProperties: 2
      maxProperties: 2
      additionalProperties: false
      properties:
        key: {type: string}
        key_b64: {$ref: "#/components/schemas/Base64"}
        exists: {type: boolean}
        etag: {type: string, description: "An ETag, with or without its quotes"}
        not_etag: {type: string}
        value: {type: string}
        value_b64: {$ref: "#/components/schemas/Base64"}
        not_value: {type: string}
        not_value_b64: {$ref: "#/components/schemas/Base64"}
        at_least: {type: integer, format: int64, description: A missing key counts as 0}
        at_most: {type: integer, format: int64, description: A missing key counts as 0}
    TxnOp:
      description: >-
        A list selects keys by prefix, start and end, and so does a delete without a key. Those of a delete must not be empty.
        A range can have up to 10,000 keys, with 32 MiB of values.
      type: object
      required: [op]
      additionalProperties: false
      properties:
        op: {enum: [get, put, delete, add, append, list]}
        key: {type: string}
        key_b64: {$ref: "#/components/schemas/Base64"}
        value: {type: string, description: For put and append}
        value_b64: {$ref: "#/components/schemas/Base64"}
        by: {type: integer, format: int64, description: For add}
        content_type: {type: string, description: For put}
        ttl: {$ref: "#/components/schemas/TTL"}
        prefix: {type: string}
        prefix_b64: {$ref: "#/components/schemas/Base64"}
        start: {type: string, description: The first key of a range}
        start_b64: {$ref: "#/components/schemas/Base64"}
        end: {type: string, description: The first key after the range}
        end_b64: {$ref: "#/components/schemas/Base64"}
        limit: {type: integer, minimum: 1, maximum: 10000, description: "For list: only the first keys"}
        reverse: {type: boolean, description: "For list: descending order"}
        values: {type: boolean, description: "For list: include values and elements"}
    TxnResult:
      type: object
      required: [succeeded, results]
      properties:
        succeeded: {type: boolean, description: Whether all conditions held}
        results: {type: array, items: {$ref: "#/components/schemas/BatchResult"}}
    Patch:
      description: Exactly one of these changes, given once
      type: object
      minProperties: 1
      maxProperties: 1
      additionalProperties: false
      properties:
        add: {type: integer, format: int64, description: Amount to add to the stored integer}
        append: {type: string, description: Text to append}
        append_b64: {$ref: "#/components/schemas/Base64"}

    Explanation:
      type: object
      required: [partition, owner, replicas, ring_version]
      properties:
        key: {type: string}
        key_b64: {$ref: "#/components/schemas/Base64"}
        partition: {type: integer}
        owner: {type: string}
        replicas: {type: array, items: {$ref: "#/components/schemas/Replica"}}
        ring_version: {type: integer}
        journal: {type: integer, default: 0, description: "The key's home among the transaction journals"}
        executor: {type: string, description: "The node that runs that journal, if executor_state is active or down"}
        executor_state: {$ref: "#/components/schemas/ExecutorState"}
    FinishedImport:
      type: object
      required: [source, finished]
      properties:
        source: {type: string, description: "HOST:PORT, followed by /DB if only one database was imported"}
        ids: {type: array, description: Replication and run IDs of the source, items: {type: string}}
        finished: {type: string, format: date-time}
    Executor:
      type: object
      required: [journal, state]
      properties:
        journal: {type: integer}
        node: {type: string, description: Set if the state is active or down}
        state: {$ref: "#/components/schemas/ExecutorState"}
    ExecutorState:
      description: |
        down: the executor's node has failed, and no other has taken over yet. none: no transaction has run yet, or none
        since the last executor resigned. unknown: no quorum of the transaction journal's replicas answered in time.
      enum: [active, down, none, unknown]
    Replica:
      type: object
      required: [name, addr, alive, state]
      properties:
        name: {type: string}
        addr: {type: string, description: "HTTP address, as host:port"}
        alive: {type: boolean}
        version: {type: string, description: Version on this replica}
        written: {type: string, format: date-time, description: Time of that version}
        state: {enum: [live, deleted, expired, absent, unknown]}

    Cluster:
      type: object
      required: [state, problems, name, ring_version, settled, change, hints, under_replicated, unserved, members]
      properties:
        state:
          description: |
            ok: all keys are available and fully replicated. degraded: all keys are available, but replicas are
            missing or no further failure is tolerated. down: some keys are unavailable.
          enum: [ok, degraded, down]
        problems: {type: array, description: The worst first, items: {$ref: "#/components/schemas/Fault"}}
        name: {type: string}
        ring_version: {type: integer}
        settled: {type: boolean, description: "Fully replicated, with no member joining or leaving"}
        pending: {type: array, items: {type: string}, description: Members whose new weight or zone is not in the ring yet}
        change: {oneOf: [{type: "null"}, {$ref: "#/components/schemas/Change"}]}
        hints: {type: integer, description: Writes awaiting hinted handoff}
        initial_data: {type: boolean, description: "The cluster has stored a file of serve --data, or is about to"}
        counts_hidden: {type: boolean, description: "The token has a prefix, so counts and sizes of keys are reported as 0"}
        executor: {type: string, description: "The node that runs transaction journal 0, if executor_state is active or down"}
        executor_state: {$ref: "#/components/schemas/ExecutorState"}
        executors: {type: array, description: The journals whose state is not none, items: {$ref: "#/components/schemas/Executor"}}
        under_replicated: {type: integer, description: Partitions that lack a replica}
        unserved: {type: integer, description: Partitions that cannot be read or written}
        last_repair: {type: string, format: date-time, description: When anti-entropy last found this node in sync}
        foreign: {type: array, description: Other clusters whose nodes this node has met, items: {type: string}}
        members: {type: array, items: {$ref: "#/components/schemas/Member"}}
    Fault:
      type: object
      required: [state, what]
      properties:
        kind: {type: string, description: "Identifies the problem for programs, such as member_down; docs/reference/errors.md lists the kinds, and later releases may add more"}
        state: {enum: [ok, degraded, down], description: The cluster state that this problem causes}
        node: {type: string}
        warning: {type: string, description: "Set if action is needed although the state is ok: certificate, store, damage, clock, network, cluster, backup, durability, import, size, slow, task, topology, version, zone, executor or memory"}
        what: {type: string, description: Description of the problem}
        do: {type: string, description: "Suggested action, with the remedies that lose no data first"}
        transient: {type: boolean, description: True if the problem is known to end without any action}
    Change:
      description: A rebalance in progress
      type: object
      required: [to, waiting_for, bytes_to_move, bytes_moved]
      properties:
        to: {type: integer, description: Target ring version}
        waiting_for: {type: array, items: {type: string}}
        reasons: {type: object, description: "What blocks each member", additionalProperties: {type: string}}
        bytes_to_move: {type: integer}
        bytes_moved: {type: integer}
    Member:
      type: object
      required:
        [name, http, peer, gossip, status, weight, zone, partitions, keys, bytes, version, requests, request_micros, repaired, store_bytes]
      properties:
        name: {type: string}
        http: {type: string}
        peer: {type: string}
        gossip: {type: string}
        status: {enum: [alive, suspect, down, joining, leaving]}
        weight: {type: integer}
        zone: {type: string}
        partitions: {type: integer, description: Partitions owned}
        held: {type: integer, description: Partitions that it is a replica of}
        keys: {type: integer, description: Live keys stored}
        bytes: {type: integer}
        version: {type: string, description: Software version}
        store: {type: string, description: "memory, disk, redis, memcached or custom; absent if unknown"}
        console: {type: string, description: "Its --console-advertise, as host:port or :port"}
        trouble: {type: string, description: Why it cannot use its store}
        lacks: {type: string, description: Why it is missing data}
        silent: {type: boolean, description: "It did not respond, so its statistics are unknown"}
        requests: {type: integer, description: Client reads and writes since startup}
        request_micros: {type: integer, description: Sum of their latencies in microseconds}
        repaired: {type: integer, description: Entries repaired since startup}
        store_bytes: {type: integer, description: Memory or disk in use}
        eviction: {type: string, description: Eviction policy}
        evicted: {type: integer, description: Keys evicted since the node started}
        store_limit: {type: integer, description: Current store capacity in bytes}
        tombstones: {type: integer, description: Deleted and expired keys that still take space}
        damaged_file: {type: string, description: "Path of the last damaged file found in its disk store; absent once all damage is repaired"}
        damaged_partitions: {type: integer, description: "Partitions that it does not serve until they are repaired; if absent despite damaged_file, the whole store is set aside"}
        damage_found: {type: integer, description: "Damaged files in the life of the store, including repaired ones"}
        scrubs: {type: boolean, description: Its store verifies its files in the background}
        last_scrub: {type: string, format: date-time, description: When the last scrub completed; absent if none has since startup}
    ReplicasPlan:
      type: object
      required: [members, from, to, copies, made, dropped, bytes_to_copy, bytes_to_free, spare, absent]
      properties:
        members: {type: integer}
        from: {type: integer, description: Current replication factor}
        to: {type: integer, description: Requested replication factor}
        copies: {type: integer, description: "The requested factor, capped at the member count"}
        made: {type: integer, description: Partition replicas to create}
        dropped: {type: integer}
        bytes_to_copy: {type: integer}
        bytes_to_free: {type: integer}
        spare: {type: integer, description: "Members that can be lost at once without losing acknowledged writes"}
        absent: {type: integer, description: Members that may be down while all keys are served}
    Plan:
      type: object
      required: [fits, nodes, before, after]
      properties:
        fits: {type: boolean}
        shortage: {type: string, description: "The figures, if the change does not fit"}
        nodes: {type: array, items: {$ref: "#/components/schemas/NodePlan"}}
        before: {$ref: "#/components/schemas/Tolerance"}
        after: {$ref: "#/components/schemas/Tolerance"}
        warnings: {type: array, items: {type: string}}
    Tolerance:
      type: object
      description: How many nodes, or else whole zones, can be down while all keys stay available
      required: [nodes, zones]
      properties:
        nodes: {type: integer}
        zones: {type: integer}
    NodePlan:
      type: object
      description: Sizes are estimates, in bytes of disk or memory
      required: [name, zone, held_before, held_after, gained, receives, frees, used, peak, final, capacity, space]
      properties:
        name: {type: string}
        zone: {type: string}
        held_before: {type: integer, description: Partitions that it is a replica of}
        held_after: {type: integer}
        gained: {type: integer, description: Partitions that it receives}
        receives: {type: integer}
        frees: {type: integer}
        used: {type: integer}
        peak: {type: integer, description: Used before it drops any partition}
        final: {type: integer}
        capacity: {type: integer, description: 0 if unknown}
        space: {enum: [fits, tight, short, evicts, unknown]}
    LayoutPlan:
      type: object
      required: [from, to, changes, moved, bytes_to_copy]
      properties:
        from: {type: string, description: Current layout}
        to: {type: string, description: Requested layout}
        changes: {type: boolean, description: False if there is nothing to do}
        moved: {type: integer, description: Partition replicas that go to another member}
        bytes_to_copy: {type: integer}
    Ring:
      type: object
      required: [version, cluster, partitions, replicas, members, table]
      properties:
        version: {type: integer}
        cluster: {type: string}
        partitions: {type: integer}
        replicas: {type: integer}
        layout: {type: string, description: "grouped or scattered"}
        ungrouped: {type: array, items: {type: string}, description: Members of a grouped ring that are placed as if it were scattered}
        members: {type: array, items: {$ref: "#/components/schemas/RingMember"}}
        table:
          description: "The replicas of each partition as indexes into members, owner first"
          type: array
          items: {type: array, items: {type: integer}}
        next: {$ref: "#/components/schemas/Ring", description: Target ring of a rebalance in progress}
    Cancellation:
      type: object
      properties:
        effects: {type: array, items: {type: string}, description: Sentences that describe what was undone}
    RingMember:
      type: object
      required: [name, http, weight, zone]
      properties:
        name: {type: string}
        http: {type: string}
        weight: {type: integer}
        zone: {type: string}
    Top:
      type: object
      required: [time, findings, nodes, hot_keys, large_keys, slow_commands, blocked]
      properties:
        time: {type: string, format: date-time}
        findings:
          type: array
          items:
            type: object
            required: [kind, text]
            properties:
              kind: {enum: [slow_node, missing, store, overload, slow_command, executor, memory, hot_key, large_key]}
              text: {type: string}
        nodes:
          type: array
          items:
            type: object
            required: [name]
            properties:
              name: {type: string}
              missing: {type: boolean, description: It did not answer}
              ops_per_second: {type: number}
              cpu: {type: number, description: In cores}
              memory_bytes: {type: integer}
              memory_waiters: {type: integer}
              clients: {type: integer}
              blocked: {type: integer}
              store_write_ms: {type: number}
              executor: {type: boolean}
              executor_busy: {type: number, description: From 0 to 1}
              scanned: {type: number, description: The share of its store that was searched for large keys}
        hot_keys:
          type: array
          items:
            type: object
            required: [db, ops_per_second, share]
            properties:
              db: {type: integer}
              key: {type: string}
              key_b64: {$ref: "#/components/schemas/Base64"}
              ops_per_second: {type: number}
              share: {type: number}
        large_keys:
          type: array
          items:
            type: object
            required: [db, type, bytes]
            properties:
              db: {type: integer}
              key: {type: string}
              key_b64: {$ref: "#/components/schemas/Base64"}
              type: {type: string}
              bytes: {type: integer, description: At least 4096}
              elements: {type: integer, description: "The length of a collection; absent if it is 0 or was not counted in time"}
        slow_commands:
          type: array
          items:
            type: object
            required: [command, node, calls, max_ms, phases]
            properties:
              command: {type: string}
              script: {type: string, description: Its SHA-1}
              db: {type: integer}
              key: {type: string}
              key_b64: {$ref: "#/components/schemas/Base64"}
              node: {type: string}
              client: {type: string}
              client_name: {type: string}
              calls: {type: integer}
              in_flight: {type: integer}
              max_ms: {type: number}
              phases: {$ref: "#/components/schemas/Phases"}
        blocked:
          type: array
          items:
            type: object
            required: [command, node, seconds]
            properties:
              command: {type: string}
              db: {type: integer}
              key: {type: string}
              key_b64: {$ref: "#/components/schemas/Base64"}
              node: {type: string}
              client: {type: string}
              client_name: {type: string}
              seconds: {type: number}
    SlowLog:
      type: object
      required: [entries]
      properties:
        missing: {type: array, items: {type: string}, description: The nodes that did not answer}
        entries:
          type: array
          items:
            type: object
            required: [id, time, args, node, ms, phases]
            properties:
              id: {type: integer}
              db: {type: integer}
              time: {type: string, format: date-time}
              args: {type: array, items: {type: string}}
              node: {type: string}
              client: {type: string}
              client_name: {type: string}
              ms: {type: number}
              phases: {$ref: "#/components/schemas/Phases"}
    Phases:
      type: object
      description: The time spent waiting for memory, waiting for the executor, running, and waiting for replicas
      required: [memory_ms, executor_ms, running_ms, replicas_ms]
      properties:
        memory_ms: {type: number}
        executor_ms: {type: number}
        running_ms: {type: number}
        replicas_ms: {type: number}
    Identity:
      type: object
      required: [client, rights]
      properties:
        client: {type: string}
        rights: {type: array, items: {enum: [read, write, admin, metrics]}}
        no_flush: {type: boolean, description: The token may neither flush a database nor delete a range}
        prefix: {type: string, description: "Key prefix that the token is limited to, if any"}
        prefix_b64: {$ref: "#/components/schemas/Base64"}

    Problem:
      type: object
      required: [type, title, status, code, retryable]
      properties:
        type: {type: string, description: "urn:thunderdb:problem: and the code"}
        title: {type: string}
        status: {type: integer}
        detail: {type: string}
        instance: {type: string, description: The path of the request}
        code:
          enum:
            [bad_request, unauthorized, forbidden, cross_origin, not_found, no_route, no_member,
             method_not_allowed, not_text, conflict, refused, member_up, too_few, last_member, busy, blocked, not_cancellable,
             unknown_since, precondition_failed, too_large, unsupported_media_type, range_not_satisfiable,
             unknown_host, overloaded, internal, not_supported, unavailable, snapshot_lost, timeout, store_full]
        key: {type: string}
        key_b64: {$ref: "#/components/schemas/Base64"}
        node: {type: string, description: The responding node}
        retryable: {type: boolean, description: The same request may succeed later}
        applied: {const: unknown, description: The write may or may not have been applied}
        until: {type: string, format: date-time, description: The write may still be applied until this time}
