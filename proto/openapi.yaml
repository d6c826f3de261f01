openapi: 3.0.3
info:
  title: Dunlin
  version: "1"
  description: |
    The data API of a Dunlin node. Any node takes any request, and each GET also answers HEAD.
    Unknown parameters and JSON fields are rejected. Numbers that may exceed 2^53 are strings.
    A request that reaches no operation gets an Error too: 404 or 405, 413 for a body above 6 MiB,
    or 431 for headers above 1.5 MiB.
servers:
  - url: http://127.0.0.1:7501
security:
  - password: []
  - {} # a client certificate, or a cluster that requires no login

paths:
  /v1:
    get:
      operationId: listRoutes
      summary: List the routes of this node
      responses:
        "200":
          description: The routes.
          content: { application/json: { schema: { $ref: "#/components/schemas/Routes" } } }
        "400": { $ref: "#/components/responses/BadRequest" }
        "403": { $ref: "#/components/responses/Forbidden" }

  /v1/openapi.yaml:
    get:
      operationId: getOpenApi
      summary: Get this file
      responses:
        "200":
          description: The file.
          content: { application/yaml: { schema: { type: string } } }
        "400": { $ref: "#/components/responses/BadRequest" }
        "403": { $ref: "#/components/responses/Forbidden" }

  /v1/health:
    get:
      operationId: getHealth
      summary: Check whether this node can serve clients
      description: For load balancers. It needs no login, and asks no other node. If the node cannot serve, the status is 503.
      security: []
      responses:
        "200":
          description: The node can serve clients.
          content: { application/json: { schema: { $ref: "#/components/schemas/Health" } } }
        "400": { $ref: "#/components/responses/BadRequest" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "5XX": { $ref: "#/components/responses/Unavailable" }

  /v1/buckets:
    get:
      operationId: listBuckets
      summary: List the buckets
      parameters:
        - $ref: "#/components/parameters/level"
        - $ref: "#/components/parameters/timeout_ms"
      responses:
        "200":
          description: The buckets, by name.
          content: { application/json: { schema: { $ref: "#/components/schemas/Buckets" } } }
        "400": { $ref: "#/components/responses/BadRequest" }
        "401": { $ref: "#/components/responses/Unauthenticated" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "429": { $ref: "#/components/responses/RateLimited" }
        "5XX": { $ref: "#/components/responses/Unavailable" }

  /v1/buckets/{bucket}:
    parameters:
      - $ref: "#/components/parameters/bucket"
      - $ref: "#/components/parameters/timeout_ms"
    get:
      operationId: getBucket
      summary: Get a bucket's definition
      parameters:
        - $ref: "#/components/parameters/level"
      responses:
        "200":
          description: The bucket.
          content: { application/json: { schema: { $ref: "#/components/schemas/Bucket" } } }
        "400": { $ref: "#/components/responses/BadRequest" }
        "401": { $ref: "#/components/responses/Unauthenticated" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "404": { $ref: "#/components/responses/NotFound" }
        "429": { $ref: "#/components/responses/RateLimited" }
        "5XX": { $ref: "#/components/responses/Unavailable" }
    put:
      operationId: createBucket
      summary: Create a bucket
      requestBody:
        required: true
        content: { application/json: { schema: { $ref: "#/components/schemas/NewBucket" } } }
      responses:
        "200":
          description: The bucket was created, or the same one exists.
          content: { application/json: { schema: { $ref: "#/components/schemas/Bucket" } } }
        "400": { $ref: "#/components/responses/BadRequest" }
        "401": { $ref: "#/components/responses/Unauthenticated" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "409": { $ref: "#/components/responses/Conflict" }
        "429": { $ref: "#/components/responses/RateLimited" }
        "5XX": { $ref: "#/components/responses/Unavailable" }
    patch:
      operationId: setBucketTtl
      summary: Change a bucket's TTL for later writes
      requestBody:
        required: true
        content: { application/json: { schema: { $ref: "#/components/schemas/BucketChange" } } }
      responses:
        "200":
          description: The changed bucket.
          content: { application/json: { schema: { $ref: "#/components/schemas/Bucket" } } }
        "400": { $ref: "#/components/responses/BadRequest" }
        "401": { $ref: "#/components/responses/Unauthenticated" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "404": { $ref: "#/components/responses/NotFound" }
        "409": { $ref: "#/components/responses/Conflict" }
        "429": { $ref: "#/components/responses/RateLimited" }
        "5XX": { $ref: "#/components/responses/Unavailable" }
    delete:
      operationId: dropBucket
      summary: Drop an empty bucket, or delete one with its keys
      parameters:
        - $ref: "#/components/parameters/delete_keys"
        - $ref: "#/components/parameters/deletion"
      responses:
        "200":
          description: The bucket is dropped.
          content: { application/json: { schema: { $ref: "#/components/schemas/Dropped" } } }
        "400": { $ref: "#/components/responses/BadRequest" }
        "401": { $ref: "#/components/responses/Unauthenticated" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "404": { $ref: "#/components/responses/NotFound" }
        "409": { $ref: "#/components/responses/Conflict" }
        "429": { $ref: "#/components/responses/RateLimited" }
        "5XX": { $ref: "#/components/responses/Unavailable" }

  /v1/buckets/{bucket}/keys:
    get:
      operationId: scan
      summary: Read a page of keys with their values, in byte order
      description: It takes a session only if the range lies within one key group.
      parameters:
        - $ref: "#/components/parameters/bucket"
        - $ref: "#/components/parameters/prefix"
        - $ref: "#/components/parameters/start"
        - $ref: "#/components/parameters/end"
        - $ref: "#/components/parameters/reverse"
        - $ref: "#/components/parameters/key_encoding"
        - $ref: "#/components/parameters/limit"
        - $ref: "#/components/parameters/cursor"
        - $ref: "#/components/parameters/level"
        - $ref: "#/components/parameters/timeout_ms"
        - $ref: "#/components/parameters/Dunlin-Session"
      responses:
        "200":
          description: A page.
          headers:
            Dunlin-Session: { $ref: "#/components/headers/Dunlin-Session" }
          content: { application/json: { schema: { $ref: "#/components/schemas/ScanPage" } } }
        "400": { $ref: "#/components/responses/BadRequest" }
        "401": { $ref: "#/components/responses/Unauthenticated" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "404": { $ref: "#/components/responses/NotFound" }
        "409": { $ref: "#/components/responses/Conflict" }
        "429": { $ref: "#/components/responses/RateLimited" }
        "5XX": { $ref: "#/components/responses/Unavailable" }

  /v1/buckets/{bucket}/keys/{key}:
    parameters:
      - $ref: "#/components/parameters/bucket"
      - $ref: "#/components/parameters/key"
      - $ref: "#/components/parameters/key_encoding"
      - $ref: "#/components/parameters/level"
      - $ref: "#/components/parameters/timeout_ms"
    get:
      operationId: getKey
      summary: Read a key
      parameters:
        - $ref: "#/components/parameters/If-None-Match"
        - $ref: "#/components/parameters/Dunlin-Session"
      responses:
        "200":
          description: The value.
          headers:
            ETag: { $ref: "#/components/headers/ETag" }
            Dunlin-Session: { $ref: "#/components/headers/Dunlin-Session" }
            Dunlin-Fence: { $ref: "#/components/headers/Dunlin-Fence" }
            Dunlin-Expires-Ms: { $ref: "#/components/headers/Dunlin-Expires-Ms" }
          content: { application/octet-stream: { schema: { type: string, format: binary } } }
        "300":
          description: Siblings. Merge them, and put the result with the ETag.
          headers:
            ETag: { $ref: "#/components/headers/ETag" }
            Dunlin-Session: { $ref: "#/components/headers/Dunlin-Session" }
          content: { application/json: { schema: { $ref: "#/components/schemas/Siblings" } } }
        "304":
          description: The key has not changed.
          headers:
            ETag: { $ref: "#/components/headers/ETag" }
            Dunlin-Session: { $ref: "#/components/headers/Dunlin-Session" }
        "400": { $ref: "#/components/responses/BadRequest" }
        "401": { $ref: "#/components/responses/Unauthenticated" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "404": { $ref: "#/components/responses/NotFound" }
        "409": { $ref: "#/components/responses/Conflict" }
        "429": { $ref: "#/components/responses/RateLimited" }
        "5XX": { $ref: "#/components/responses/Unavailable" }
    put:
      operationId: putKey
      summary: Store the body as the value
      parameters:
        - $ref: "#/components/parameters/durability"
        - $ref: "#/components/parameters/ttl_ms"
        - $ref: "#/components/parameters/expires_ms"
        - $ref: "#/components/parameters/first_attempt"
        - $ref: "#/components/parameters/Idempotency-Key"
        - $ref: "#/components/parameters/Dunlin-Session"
        - $ref: "#/components/parameters/If-Match"
        - $ref: "#/components/parameters/If-None-Match"
        - $ref: "#/components/parameters/Dunlin-Token"
      requestBody:
        required: true
        content: { application/octet-stream: { schema: { type: string, format: binary } } }
      responses:
        "200": { $ref: "#/components/responses/Written" }
        "400": { $ref: "#/components/responses/BadRequest" }
        "401": { $ref: "#/components/responses/Unauthenticated" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "404": { $ref: "#/components/responses/NotFound" }
        "409": { $ref: "#/components/responses/Conflict" }
        "412": { $ref: "#/components/responses/ConditionFailed" }
        "413": { $ref: "#/components/responses/TooLarge" }
        "429": { $ref: "#/components/responses/RateLimited" }
        "5XX": { $ref: "#/components/responses/Unavailable" }
    delete:
      operationId: deleteKey
      summary: Delete a key or counter
      parameters:
        - $ref: "#/components/parameters/if_exists"
        - $ref: "#/components/parameters/durability"
        - $ref: "#/components/parameters/first_attempt"
        - $ref: "#/components/parameters/Idempotency-Key"
        - $ref: "#/components/parameters/Dunlin-Session"
        - $ref: "#/components/parameters/If-Match"
        - $ref: "#/components/parameters/Dunlin-Token"
      responses:
        "200": { $ref: "#/components/responses/Written" }
        "400": { $ref: "#/components/responses/BadRequest" }
        "401": { $ref: "#/components/responses/Unauthenticated" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "404": { $ref: "#/components/responses/NotFound" }
        "409": { $ref: "#/components/responses/Conflict" }
        "412": { $ref: "#/components/responses/ConditionFailed" }
        "429": { $ref: "#/components/responses/RateLimited" }
        "5XX": { $ref: "#/components/responses/Unavailable" }

  /v1/buckets/{bucket}/ttls/{key}:
    parameters:
      - $ref: "#/components/parameters/bucket"
      - $ref: "#/components/parameters/key"
      - $ref: "#/components/parameters/key_encoding"
      - $ref: "#/components/parameters/level"
      - $ref: "#/components/parameters/timeout_ms"
    put:
      operationId: touchKey
      summary: Renew the TTL of a value in an lww or strict bucket
      description: >-
        If the key has no value, the status is 404. The answer has no ETag. Earlier ETags no longer give 304.
        They stay valid for If-Match in an lww bucket, but not in a strict one.
      parameters:
        - $ref: "#/components/parameters/durability"
        - $ref: "#/components/parameters/ttl_ms"
        - $ref: "#/components/parameters/expires_ms"
        - $ref: "#/components/parameters/first_attempt"
        - $ref: "#/components/parameters/Idempotency-Key"
        - $ref: "#/components/parameters/Dunlin-Session"
      responses:
        "200": { $ref: "#/components/responses/Written" }
        "400": { $ref: "#/components/responses/BadRequest" }
        "401": { $ref: "#/components/responses/Unauthenticated" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "404": { $ref: "#/components/responses/NotFound" }
        "409": { $ref: "#/components/responses/Conflict" }
        "429": { $ref: "#/components/responses/RateLimited" }
        "5XX": { $ref: "#/components/responses/Unavailable" }

  /v1/buckets/{bucket}/counters/{key}:
    parameters:
      - $ref: "#/components/parameters/bucket"
      - $ref: "#/components/parameters/key"
      - $ref: "#/components/parameters/key_encoding"
      - $ref: "#/components/parameters/level"
      - $ref: "#/components/parameters/timeout_ms"
    get:
      operationId: getCounter
      summary: Read a counter, or the number of a strict key
      parameters:
        - $ref: "#/components/parameters/Dunlin-Session"
      responses:
        "200":
          description: The number; 0 if there is none.
          headers:
            Dunlin-Session: { $ref: "#/components/headers/Dunlin-Session" }
            Dunlin-Expires-Ms: { $ref: "#/components/headers/Dunlin-Expires-Ms" }
          content: { application/json: { schema: { $ref: "#/components/schemas/Counter" } } }
        "400": { $ref: "#/components/responses/BadRequest" }
        "401": { $ref: "#/components/responses/Unauthenticated" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "404": { $ref: "#/components/responses/NotFound" }
        "409": { $ref: "#/components/responses/Conflict" }
        "429": { $ref: "#/components/responses/RateLimited" }
        "5XX": { $ref: "#/components/responses/Unavailable" }
    post:
      operationId: addToCounter
      summary: Add to a counter, or to the number of a strict key
      parameters:
        - $ref: "#/components/parameters/durability"
        - $ref: "#/components/parameters/ttl_ms"
        - $ref: "#/components/parameters/expires_ms"
        - $ref: "#/components/parameters/first_attempt"
        - $ref: "#/components/parameters/Idempotency-Key"
        - $ref: "#/components/parameters/Dunlin-Session"
      requestBody:
        required: true
        content: { application/json: { schema: { $ref: "#/components/schemas/Addition" } } }
      responses:
        "200": { $ref: "#/components/responses/Written" }
        "400": { $ref: "#/components/responses/BadRequest" }
        "401": { $ref: "#/components/responses/Unauthenticated" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "404": { $ref: "#/components/responses/NotFound" }
        "409": { $ref: "#/components/responses/Conflict" }
        "415": { $ref: "#/components/responses/NotJson" }
        "429": { $ref: "#/components/responses/RateLimited" }
        "5XX": { $ref: "#/components/responses/Unavailable" }

  /v1/buckets/{bucket}/sets/{key}:
    parameters:
      - $ref: "#/components/parameters/bucket"
      - $ref: "#/components/parameters/key"
      - $ref: "#/components/parameters/key_encoding"
      - $ref: "#/components/parameters/level"
      - $ref: "#/components/parameters/timeout_ms"
    get:
      operationId: getSet
      summary: Read a page of a set, or look for one element
      parameters:
        - $ref: "#/components/parameters/element"
        - $ref: "#/components/parameters/limit"
        - $ref: "#/components/parameters/cursor"
        - $ref: "#/components/parameters/Dunlin-Session"
      responses:
        "200":
          description: A page.
          headers:
            Dunlin-Session: { $ref: "#/components/headers/Dunlin-Session" }
          content: { application/json: { schema: { $ref: "#/components/schemas/SetPage" } } }
        "400": { $ref: "#/components/responses/BadRequest" }
        "401": { $ref: "#/components/responses/Unauthenticated" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "404": { $ref: "#/components/responses/NotFound" }
        "409": { $ref: "#/components/responses/Conflict" }
        "429": { $ref: "#/components/responses/RateLimited" }
        "5XX": { $ref: "#/components/responses/Unavailable" }
    post:
      operationId: changeSet
      summary: Add and remove elements
      description: The changes are not atomic. Each counts against the rate limit.
      parameters:
        - $ref: "#/components/parameters/durability"
        - $ref: "#/components/parameters/ttl_ms"
        - $ref: "#/components/parameters/expires_ms"
        - $ref: "#/components/parameters/first_attempt"
        - $ref: "#/components/parameters/Idempotency-Key"
        - $ref: "#/components/parameters/Dunlin-Session"
      requestBody:
        required: true
        content: { application/json: { schema: { $ref: "#/components/schemas/SetChanges" } } }
      responses:
        "200": { $ref: "#/components/responses/Written" }
        "400": { $ref: "#/components/responses/BadRequest" }
        "401": { $ref: "#/components/responses/Unauthenticated" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "404": { $ref: "#/components/responses/NotFound" }
        "409": { $ref: "#/components/responses/Conflict" }
        "415": { $ref: "#/components/responses/NotJson" }
        "429": { $ref: "#/components/responses/RateLimited" }
        "5XX": { $ref: "#/components/responses/Unavailable" }
    delete:
      operationId: clearSet
      summary: Remove all elements
      description: It is not atomic, and spares elements that are added after it began.
      parameters:
        - $ref: "#/components/parameters/durability"
        - $ref: "#/components/parameters/Dunlin-Session"
      responses:
        "200":
          description: All that was read is removed.
          headers:
            Dunlin-Session: { $ref: "#/components/headers/Dunlin-Session" }
          content: { application/json: { schema: { $ref: "#/components/schemas/Removed" } } }
        "400": { $ref: "#/components/responses/BadRequest" }
        "401": { $ref: "#/components/responses/Unauthenticated" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "404": { $ref: "#/components/responses/NotFound" }
        "409": { $ref: "#/components/responses/Conflict" }
        "429": { $ref: "#/components/responses/RateLimited" }
        "5XX": { $ref: "#/components/responses/Unavailable" }

  /v1/buckets/{bucket}/maps/{key}:
    parameters:
      - $ref: "#/components/parameters/bucket"
      - $ref: "#/components/parameters/key"
      - $ref: "#/components/parameters/key_encoding"
      - $ref: "#/components/parameters/level"
      - $ref: "#/components/parameters/timeout_ms"
    get:
      operationId: getMap
      summary: Read a page of a map
      parameters:
        - $ref: "#/components/parameters/path"
        - $ref: "#/components/parameters/limit"
        - $ref: "#/components/parameters/cursor"
        - $ref: "#/components/parameters/Dunlin-Session"
      responses:
        "200":
          description: A page.
          headers:
            Dunlin-Session: { $ref: "#/components/headers/Dunlin-Session" }
          content: { application/json: { schema: { $ref: "#/components/schemas/MapPage" } } }
        "400": { $ref: "#/components/responses/BadRequest" }
        "401": { $ref: "#/components/responses/Unauthenticated" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "404": { $ref: "#/components/responses/NotFound" }
        "409": { $ref: "#/components/responses/Conflict" }
        "429": { $ref: "#/components/responses/RateLimited" }
        "5XX": { $ref: "#/components/responses/Unavailable" }
    post:
      operationId: changeMap
      summary: Change fields
      description: The changes are not atomic. Each counts against the rate limit.
      parameters:
        - $ref: "#/components/parameters/durability"
        - $ref: "#/components/parameters/ttl_ms"
        - $ref: "#/components/parameters/expires_ms"
        - $ref: "#/components/parameters/first_attempt"
        - $ref: "#/components/parameters/Idempotency-Key"
        - $ref: "#/components/parameters/Dunlin-Session"
      requestBody:
        required: true
        content: { application/json: { schema: { $ref: "#/components/schemas/MapChanges" } } }
      responses:
        "200": { $ref: "#/components/responses/Written" }
        "400": { $ref: "#/components/responses/BadRequest" }
        "401": { $ref: "#/components/responses/Unauthenticated" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "404": { $ref: "#/components/responses/NotFound" }
        "409": { $ref: "#/components/responses/Conflict" }
        "415": { $ref: "#/components/responses/NotJson" }
        "429": { $ref: "#/components/responses/RateLimited" }
        "5XX": { $ref: "#/components/responses/Unavailable" }
    delete:
      operationId: clearMap
      summary: Remove all fields, or those at and below a path
      description: It is not atomic. It spares what is added after it began, except increments of a counter that it removes.
      parameters:
        - $ref: "#/components/parameters/path"
        - $ref: "#/components/parameters/durability"
        - $ref: "#/components/parameters/Dunlin-Session"
      responses:
        "200":
          description: All that was read is removed.
          headers:
            Dunlin-Session: { $ref: "#/components/headers/Dunlin-Session" }
          content: { application/json: { schema: { $ref: "#/components/schemas/Removed" } } }
        "400": { $ref: "#/components/responses/BadRequest" }
        "401": { $ref: "#/components/responses/Unauthenticated" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "404": { $ref: "#/components/responses/NotFound" }
        "409": { $ref: "#/components/responses/Conflict" }
        "429": { $ref: "#/components/responses/RateLimited" }
        "5XX": { $ref: "#/components/responses/Unavailable" }

  /v1/buckets/{bucket}/sizes/{key}:
    parameters:
      - $ref: "#/components/parameters/bucket"
      - $ref: "#/components/parameters/key"
      - $ref: "#/components/parameters/key_encoding"
      - $ref: "#/components/parameters/level"
      - $ref: "#/components/parameters/timeout_ms"
    get:
      operationId: getSize
      summary: Count the elements of a set, or the entries of a map
      description: It takes time linear in their number.
      parameters:
        - $ref: "#/components/parameters/path"
        - $ref: "#/components/parameters/Dunlin-Session"
      responses:
        "200":
          description: The number; 0 if there are none.
          headers:
            Dunlin-Session: { $ref: "#/components/headers/Dunlin-Session" }
          content: { application/json: { schema: { $ref: "#/components/schemas/Size" } } }
        "400": { $ref: "#/components/responses/BadRequest" }
        "401": { $ref: "#/components/responses/Unauthenticated" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "404": { $ref: "#/components/responses/NotFound" }
        "409": { $ref: "#/components/responses/Conflict" }
        "429": { $ref: "#/components/responses/RateLimited" }
        "5XX": { $ref: "#/components/responses/Unavailable" }

  /v1/buckets/{bucket}/watch:
    get:
      operationId: watch
      summary: Follow changes as server-sent events
      parameters:
        - $ref: "#/components/parameters/bucket"
        - $ref: "#/components/parameters/watched_key"
        - $ref: "#/components/parameters/prefix"
        - $ref: "#/components/parameters/key_encoding"
        - $ref: "#/components/parameters/scope"
        - $ref: "#/components/parameters/after"
        - $ref: "#/components/parameters/Last-Event-ID"
      responses:
        "200":
          description: |
            First the event `ready`, then `change` with an Entry, and `progress`, which only renews the id.
            `failure`, with an Error, ends the stream. Resume with the last id unless it says `too_old`.
          content: { text/event-stream: { schema: { type: string } } }
        "400": { $ref: "#/components/responses/BadRequest" }
        "401": { $ref: "#/components/responses/Unauthenticated" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "404": { $ref: "#/components/responses/NotFound" }
        "410": { $ref: "#/components/responses/TooOld" }
        "429": { $ref: "#/components/responses/RateLimited" }
        "5XX": { $ref: "#/components/responses/Unavailable" }

components:
  securitySchemes:
    password: { type: http, scheme: basic }

  parameters:
    bucket:
      name: bucket
      in: path
      required: true
      description: The bucket `default` always exists.
      schema: { type: string }
    key:
      name: key
      in: path
      required: true
      description: 1 to 4,096 bytes.
      schema: { type: string }
    key_encoding:
      name: key_encoding
      in: query
      description: With base64, the key, prefix, start, end, path and element in the URL are base64 or base64url.
      schema: { type: string, enum: [percent, base64] }
    level:
      name: level
      in: query
      description: The consistency level. The default is quorum, or the cluster's default_level.
      schema: { type: string, enum: [one, local, quorum, all] }
    durability:
      name: durability
      in: query
      description: With disk, replicas fsync before they acknowledge. The default is os.
      schema: { type: string, enum: [os, disk] }
    timeout_ms:
      name: timeout_ms
      in: query
      description: The deadline. The default is 2000.
      schema: { type: integer, minimum: 1, maximum: 60000 }
    ttl_ms:
      name: ttl_ms
      in: query
      description: >-
        How long the value lives. The default is the bucket's TTL. Under the policies counter, max and min it needs a bucket
        with a TTL, and counts only if the key has no value.
      schema: { type: integer, format: int64, minimum: 1 }
    expires_ms:
      name: expires_ms
      in: query
      description: When the value expires, in milliseconds since 1970. It overrides ttl_ms.
      schema: { type: integer, format: int64, minimum: 1 }
    first_attempt:
      name: first_attempt
      in: query
      description: This Idempotency-Key was never sent before. A retry must not say so.
      schema: { type: boolean }
    prefix:
      name: prefix
      in: query
      description: Only keys that begin with it.
      schema: { type: string }
    start:
      name: start
      in: query
      description: The start of the range, inclusive.
      schema: { type: string }
    end:
      name: end
      in: query
      description: The end of the range, exclusive.
      schema: { type: string }
    limit:
      name: limit
      in: query
      description: The most entries of a page. The default is 100.
      schema: { type: integer, minimum: 1, maximum: 1000 }
    cursor:
      name: cursor
      in: query
      description: From the previous page. Only the last page has none; others may be short or empty.
      schema: { type: string }
    path:
      name: path
      in: query
      description: Only what is at or below these fields, the outermost first.
      schema: { type: array, items: { type: string } }
    reverse:
      name: reverse
      in: query
      description: Returns the same range in descending order. Send it for every page. Not in a Redis database.
      schema: { type: boolean }
    element:
      name: element
      in: query
      description: Only this element, so the page is empty if the set lacks it. Not together with limit or cursor.
      schema: { type: string }
    if_exists:
      name: if_exists
      in: query
      description: >-
        Answers 404 if the key has no value. Not together with If-Match or Dunlin-Token, and not in a Redis database.
        Outside strict buckets, two deletes can both succeed while a node fails or the network is partitioned.
      schema: { type: boolean }
    delete_keys:
      name: delete_keys
      in: query
      description: Also deletes the keys. Without it, a bucket that has keys gets 409.
      schema: { type: boolean }
    deletion:
      name: deletion
      in: query
      description: From an earlier answer. With delete_keys, only waits for that deletion, and spares a new bucket of the same name.
      schema: { type: string }
    watched_key:
      name: key
      in: query
      description: Only this key. Not together with prefix.
      schema: { type: string }
    scope:
      name: scope
      in: query
      description: The default is cluster. With node, the watch covers the replicas of this node, and resumes only there.
      schema: { type: string, enum: [cluster, node] }
    after:
      name: after
      in: query
      description: The id of the last event that was handled.
      schema: { type: string }
    Last-Event-ID:
      name: Last-Event-ID
      in: header
      description: The same as the parameter after, which it overrides.
      schema: { type: string }
    If-Match:
      name: If-Match
      in: header
      description: >-
        One ETag or token, or `*` for any value. The write fails if the key has no value, or a version that this has not seen.
        Outside strict buckets, two writes can both meet this condition while a node fails or the network is partitioned.
      schema: { type: string }
    If-None-Match:
      name: If-None-Match
      in: header
      description: >-
        Of a read, ETags. Of a write, `*`, so that it fails if the key has a value.
        Outside strict buckets, two writes can both meet this condition while a node fails or the network is partitioned.
      schema: { type: string }
    Dunlin-Token:
      name: Dunlin-Token
      in: header
      description: One ETag or token. The write replaces the versions that this has seen, without a condition.
      schema: { type: string }
    Dunlin-Session:
      name: Dunlin-Session
      in: header
      description: The word `new`, or this header of the session's previous answer.
      schema: { type: string }
    Idempotency-Key:
      name: Idempotency-Key
      in: header
      description: A request id of 1 to 64 bytes. Retries within 10 minutes count once.
      schema: { type: string }

  headers:
    ETag:
      description: The causal token, a dot, and a digest of the versions. Keys of Redis databases have none.
      schema: { type: string }
    Dunlin-Session:
      description: If the request had a session. Send it with the next one.
      schema: { type: string }
    Dunlin-Fence:
      description: The fencing token of a strict key, an unsigned 64-bit number.
      schema: { type: string }
    Dunlin-Expires-Ms:
      description: When the value expires, in milliseconds since 1970.
      schema: { type: integer, format: int64 }
    Retry-After:
      description: Seconds to wait.
      schema: { type: integer }

  responses:
    Written:
      description: The write is applied.
      headers:
        ETag: { $ref: "#/components/headers/ETag" }
        Dunlin-Session: { $ref: "#/components/headers/Dunlin-Session" }
      content: { application/json: { schema: { $ref: "#/components/schemas/Written" } } }
    BadRequest:
      description: The request is malformed, over a limit, or does not fit the bucket's policy.
      content: { application/json: { schema: { $ref: "#/components/schemas/Error" } } }
    Unauthenticated:
      description: The login is missing or wrong.
      content: { application/json: { schema: { $ref: "#/components/schemas/Error" } } }
    Forbidden:
      description: The user lacks the permission, a login needs TLS, or the request may come from a foreign web page.
      content: { application/json: { schema: { $ref: "#/components/schemas/Error" } } }
    NotFound:
      description: The code says what is missing.
      headers:
        Dunlin-Session: { $ref: "#/components/headers/Dunlin-Session" }
      content: { application/json: { schema: { $ref: "#/components/schemas/Error" } } }
    Conflict:
      description: The state of the key, bucket or session, or the disk format of the cluster, does not allow it.
      content: { application/json: { schema: { $ref: "#/components/schemas/Error" } } }
    TooOld:
      description: The id is too old. Start a new watch, then read the keys.
      content: { application/json: { schema: { $ref: "#/components/schemas/Error" } } }
    ConditionFailed:
      description: If-Match or If-None-Match does not hold.
      content: { application/json: { schema: { $ref: "#/components/schemas/Error" } } }
    TooLarge:
      description: The value has more than 4 MiB.
      content: { application/json: { schema: { $ref: "#/components/schemas/Error" } } }
    NotJson:
      description: Content-Type is not application/json.
      content: { application/json: { schema: { $ref: "#/components/schemas/Error" } } }
    RateLimited:
      description: The user is over its rate limit, or too many logins wait.
      headers:
        Retry-After: { $ref: "#/components/headers/Retry-After" }
      content: { application/json: { schema: { $ref: "#/components/schemas/Error" } } }
    Unavailable:
      description: 503 if replicas are missing or the node is full, 504 after the deadline, otherwise 500. See `outcome`.
      headers:
        Retry-After: { $ref: "#/components/headers/Retry-After" }
        Dunlin-Session: { $ref: "#/components/headers/Dunlin-Session" }
      content: { application/json: { schema: { $ref: "#/components/schemas/Error" } } }

  schemas:
    Bytes:
      description: Answers use a string for UTF-8 without control characters other than tab, CR and LF.
      oneOf:
        - type: string
        - $ref: "#/components/schemas/Binary"
    Int64:
      description: In JavaScript, send a string beyond 2^53.
      oneOf:
        - { type: integer, format: int64 }
        - { type: string, pattern: "^-?[0-9]+$" }
    FieldType: { type: string, enum: [register, counter, flag, set] }
    Policy: { type: string, enum: [lww, siblings, fww, max, min, counter, register, flag, set, map, custom, redis, strict] }
    Binary:
      type: object
      required: [base64]
      properties:
        base64: { type: string, format: byte }
    Error:
      type: object
      required: [code, message, outcome]
      properties:
        code: { type: string, description: "key_not_found, bucket_not_found, route_not_found, or a gRPC code such as unavailable." }
        message: { type: string }
        outcome: { type: string, enum: [not_applied, unknown], description: "Of this attempt. With unknown, all or part of it may be applied." }
        token: { type: string, description: "With unknown: what a success would have returned." }
        retry_after_ms: { type: integer, format: int64 }
        too_old: { type: boolean, description: "Of a watch: it cannot resume." }
    Written:
      type: object
      required: [outcome, acks]
      properties:
        outcome: { type: string, enum: [applied] }
        acks: { type: integer, description: "Replicas that have the write." }
        token: { type: string }
        fence: { type: string, pattern: "^-?[0-9]+$", description: "The fencing token of a strict key." }
        value: { type: string, pattern: "^-?[0-9]+$", description: "The sum, after an addition to a strict key, or to a counter whose bucket has a TTL." }
    Removed:
      type: object
      required: [outcome, removed]
      properties:
        outcome: { type: string, enum: [applied] }
        removed: { type: integer, format: int64 }
    Size:
      type: object
      required: [size]
      properties:
        size: { type: integer, format: int64 }
    Value:
      type: object
      required: [value]
      properties:
        value: { $ref: "#/components/schemas/Bytes" }
        expires_ms: { type: integer, format: int64 }
    Siblings:
      type: object
      required: [values, token]
      properties:
        values: { type: array, items: { $ref: "#/components/schemas/Value" } }
        token: { type: string }
    Entry:
      type: object
      description: A key, or one element or field of it. In a watch, no values means deleted or expired.
      required: [key, values]
      properties:
        key: { $ref: "#/components/schemas/Bytes" }
        values: { type: array, items: { $ref: "#/components/schemas/Value" } }
        token: { type: string }
        path: { type: array, items: { $ref: "#/components/schemas/Bytes" } }
        type: { $ref: "#/components/schemas/FieldType" }
        element: { $ref: "#/components/schemas/Bytes" }
    ScanPage:
      type: object
      required: [entries]
      properties:
        entries: { type: array, items: { $ref: "#/components/schemas/Entry" } }
        cursor: { type: string }
    Counter:
      type: object
      required: [value]
      properties:
        value: { type: string, pattern: "^-?[0-9]+$" }
    Addition:
      type: object
      required: [add]
      properties:
        add: { $ref: "#/components/schemas/Int64" }
    SetPage:
      type: object
      required: [elements]
      properties:
        elements: { type: array, items: { $ref: "#/components/schemas/Bytes" } }
        cursor: { type: string }
    SetChanges:
      type: object
      description: 1 to 1,000 different elements.
      properties:
        add: { type: array, items: { $ref: "#/components/schemas/Bytes" } }
        remove: { type: array, items: { $ref: "#/components/schemas/Bytes" } }
    MapField:
      type: object
      description: A set has an entry for each element. Other types have a value.
      required: [path, type]
      properties:
        path: { type: array, items: { $ref: "#/components/schemas/Bytes" } }
        type: { $ref: "#/components/schemas/FieldType" }
        value: { $ref: "#/components/schemas/Bytes" }
        element: { $ref: "#/components/schemas/Bytes" }
    MapPage:
      type: object
      required: [fields]
      properties:
        fields: { type: array, items: { $ref: "#/components/schemas/MapField" } }
        cursor: { type: string }
    MapChange:
      type: object
      description: A path of 1 to 8 fields, and exactly one other property.
      required: [path]
      properties:
        path: { type: array, items: { $ref: "#/components/schemas/Bytes" } }
        put: { $ref: "#/components/schemas/Bytes" }
        add: { $ref: "#/components/schemas/Int64" }
        flag: { type: boolean }
        add_element: { $ref: "#/components/schemas/Bytes" }
        remove_element: { $ref: "#/components/schemas/Bytes" }
        remove: { type: string, enum: [register, counter, flag] }
    MapChanges:
      type: object
      description: 1 to 1,000 changes of different fields or elements.
      required: [changes]
      properties:
        changes: { type: array, items: { $ref: "#/components/schemas/MapChange" } }
    NewBucket:
      type: object
      required: [policy]
      properties:
        policy: { $ref: "#/components/schemas/Policy" }
        ttl_ms: { type: integer, format: int64 }
        replicas: { type: integer, description: "One of the numbers in the setting bucket_replicas." }
        merge: { type: string, description: "Of the policy custom: Lua that defines merge(a, b)." }
        samples: { type: array, items: { $ref: "#/components/schemas/Bytes" }, description: "Values to test merge on." }
        lasting_counters: { type: boolean, description: "A map with a TTL takes counter fields, which never expire." }
        sharded: { type: boolean, description: "Of the policy redis: a hash divides the keys among all partitions." }
        slots: { type: boolean, description: "Of the policy redis: the hash slots of Redis Cluster divide the keys. Excludes sharded." }
        separator: { type: string, description: "1 to 8 bytes. Keys that are equal up to their first separator form a key group." }
    BucketChange:
      type: object
      required: [ttl_ms]
      properties:
        ttl_ms: { type: integer, format: int64, description: "0 removes the TTL, except under the policies counter, max and min." }
    Bucket:
      type: object
      required: [name, policy]
      properties:
        name: { type: string }
        policy: { $ref: "#/components/schemas/Policy" }
        ttl_ms: { type: integer, format: int64 }
        replicas: { type: integer }
        merge: { type: string }
        lasting_counters: { type: boolean }
        sharded: { type: boolean }
        slots: { type: boolean }
        separator: { type: string }
    Buckets:
      type: object
      required: [buckets]
      properties:
        buckets: { type: array, items: { $ref: "#/components/schemas/Bucket" } }
        deleting: { type: array, items: { type: string }, description: "The buckets whose deletion has not ended." }
    Dropped:
      type: object
      description: The optional fields come only with delete_keys. The nodes finish a deletion by themselves.
      required: [outcome, name_is_free]
      properties:
        outcome: { type: string, enum: [applied] }
        name_is_free: { type: boolean, description: "Every node has confirmed." }
        in_progress: { type: boolean, description: "The deadline came first. To wait longer, repeat the request with deletion." }
        deletion: { type: string }
        waiting: { type: string, description: "Why the name is not free yet." }
        keys_deleted: { type: integer, format: int64, description: "So far, by the node that answers." }
    Route:
      type: object
      required: [method, path, query, headers]
      properties:
        method: { type: string }
        path: { type: string }
        query: { type: array, items: { type: string } }
        headers: { type: array, items: { type: string } }
    Health:
      type: object
      required: [status]
      properties:
        status: { type: string, enum: [ready] }
    Routes:
      type: object
      required: [routes]
      properties:
        routes: { type: array, items: { $ref: "#/components/schemas/Route" } }
