# This file is not generated. The tests in server/httpapi and tests/e2e/openapi compare it with the server.
openapi: 3.1.0
info:
  title: KalamDB HTTP API
  version: v1
  description: |
    The routes of the server's client port. [The protocol](../format/protocol.md) explains retries,
    values and the WebSocket's messages.

    * Fields and error codes are only ever added, so accept those that you do not know.
    * Any request may send `X-Request-ID` and `traceparent`. Responses return them.
    * `OPTIONS` answers CORS preflights with 204, except on the health checks and the console.
    * An unknown path returns 404. An unsupported method returns 405, or 404 on the console's files.
    * With `server.public_dir`, `/` and unknown paths outside the API serve the hosted app, and the console is only on `console.port`.
    * The server treats `null` in a field of a request as if the field were absent.
servers:
  - url: http://localhost:8080
security:
  - bearer: []
  - basic: []
tags:
  - {name: sql, externalDocs: {url: ../format/protocol.md#sql}}
  - {name: auth, externalDocs: {url: ../access/accounts.md}}
  - {name: signup, externalDocs: {url: ../access/accounts.md#sign-up-and-password-reset}}
  - {name: files, externalDocs: {url: ../data/files.md}}
  - name: uploads
    description: Resumable uploads with [tus 1.0](https://tus.io/protocols/resumable-upload). Use a tus client.
    externalDocs: {url: ../data/files.md#with-curl}
  - {name: push, externalDocs: {url: ../background/push.md}}
  - {name: exports, externalDocs: {url: ../operate/user-data.md}}
  - name: topics
    description: For the roles `service` and `dba`.
    externalDocs: {url: ../background/topics.md#over-http}
  - {name: webhooks, externalDocs: {url: ../background/webhooks.md}}
  - {name: sockets, description: Requests that upgrade the connection to another protocol.}
  - {name: mcp, externalDocs: {url: ../clients/mcp.md}}
  - {name: monitoring, externalDocs: {url: ../operate/monitoring.md}}
  - {name: console, externalDocs: {url: ../operate/console.md}}

paths:
  /v1/api/sql:
    post:
      operationId: executeSql
      tags: [sql]
      summary: Run statements
      parameters:
        - $ref: "#/components/parameters/UserID"
        - $ref: "#/components/parameters/GroupID"
        - $ref: "#/components/parameters/IdempotencyKey"
        - $ref: "#/components/parameters/Retry"
        - $ref: "#/components/parameters/MinSeq"
        - $ref: "#/components/parameters/Types"
      requestBody:
        required: true
        content:
          application/json: {schema: {$ref: "#/components/schemas/SqlRequest"}}
          multipart/form-data: {schema: {$ref: "#/components/schemas/SqlForm"}}
      responses:
        "200":
          description: The results. With a streaming type in `Accept`, the rows of one query.
          headers:
            X-Kalam-Node: {$ref: "#/components/headers/Node"}
            X-Kalam-Node-URL: {$ref: "#/components/headers/NodeURL"}
          content:
            application/json: {schema: {$ref: "#/components/schemas/SqlResponse"}}
            application/x-ndjson: {schema: {type: string}}
            text/csv: {schema: {type: string}}
            application/vnd.apache.arrow.stream: {schema: {$ref: "#/components/schemas/Binary"}}
        default: {$ref: "#/components/responses/SqlError"}

  /v1/api/call/{procedure}:
    post:
      operationId: callProcedure
      tags: [sql]
      summary: Call a procedure with arguments by name
      description: Without credentials, the caller is a visitor, and the procedure needs a grant to `visitor`.
      security: [{}, {bearer: []}, {basic: []}]
      parameters:
        - {name: procedure, in: path, required: true, description: "`namespace.name`", schema: {type: string}}
        - $ref: "#/components/parameters/UserID"
        - $ref: "#/components/parameters/GroupID"
        - $ref: "#/components/parameters/IdempotencyKey"
        - $ref: "#/components/parameters/Retry"
        - $ref: "#/components/parameters/MinSeq"
        - $ref: "#/components/parameters/Types"
      requestBody:
        description: A member for each parameter of the procedure.
        content:
          application/json: {schema: {type: object, additionalProperties: true}}
      responses:
        "200":
          description: The result of the procedure's last step.
          headers:
            X-Kalam-Node: {$ref: "#/components/headers/Node"}
            X-Kalam-Node-URL: {$ref: "#/components/headers/NodeURL"}
          content:
            application/json: {schema: {$ref: "#/components/schemas/SqlResponse"}}
        default: {$ref: "#/components/responses/SqlError"}

  /v1/api/auth/login:
    post:
      operationId: login
      tags: [auth]
      summary: Log in with a password
      security: []
      requestBody:
        required: true
        content:
          application/json: {schema: {$ref: "#/components/schemas/LoginRequest"}}
      responses:
        "200": {$ref: "#/components/responses/Tokens"}
        default: {$ref: "#/components/responses/Error"}

  /v1/api/auth/refresh:
    post:
      operationId: refresh
      tags: [auth]
      summary: Get a new access token
      description: >-
        Send the refresh token in the body or as the bearer token. If there is a bearer token, the body is
        ignored, so do not send the access token.
      security: [{}, {refreshToken: []}]
      requestBody:
        content:
          application/json: {schema: {$ref: "#/components/schemas/RefreshRequest"}}
      responses:
        "200": {$ref: "#/components/responses/Tokens"}
        default: {$ref: "#/components/responses/Error"}

  /v1/api/auth/logout:
    post:
      operationId: logout
      tags: [auth]
      summary: End this login, or all of the caller's logins
      requestBody:
        content:
          application/json: {schema: {$ref: "#/components/schemas/LogoutRequest"}}
      responses:
        "200": {$ref: "#/components/responses/Done"}
        default: {$ref: "#/components/responses/Error"}

  /v1/api/auth/me:
    get:
      operationId: getMe
      tags: [auth]
      summary: Describe the caller
      responses:
        "200":
          description: The caller's account.
          content:
            application/json: {schema: {$ref: "#/components/schemas/Me"}}
        default: {$ref: "#/components/responses/Error"}

  /v1/api/auth/oauth:
    get:
      operationId: listProviders
      tags: [auth]
      summary: List the providers of `auth.oauth`
      security: [{}, {bearer: []}, {basic: []}]
      responses:
        "200":
          description: The providers, and whether each is linked to the caller.
          content:
            application/json: {schema: {$ref: "#/components/schemas/Providers"}}
        default: {$ref: "#/components/responses/Error"}

  /v1/api/auth/oauth/{name}:
    parameters:
      - {name: name, in: path, required: true, description: The entry's name in `auth.oauth`., schema: {type: string}}
    get:
      operationId: startSignIn
      tags: [auth]
      summary: Send a browser to a provider
      security: []
      parameters:
        - {name: redirect_to, in: query, required: true, description: One of `auth.redirect_urls`., schema: {type: string}}
        - {name: code_challenge, in: query, description: The verifier's SHA-256 hash in base64url., schema: {type: string}}
        - {name: prompt, in: query, description: "`select_account`, or as the provider supports them, `login`, `consent`, `create` or `none`.", schema: {type: string}}
        - {name: login_hint, in: query, description: The account to suggest., schema: {type: string, maxLength: 1024}}
      responses:
        "302":
          description: To the provider, or to `redirect_to` with `kalam_error` and `kalam_message` in the fragment.
          headers:
            Location: {required: true, schema: {type: string}}
        default: {$ref: "#/components/responses/Error"}

  /v1/api/auth/oauth/{name}/callback:
    parameters:
      - {name: name, in: path, required: true, description: The entry's name in `auth.oauth`., schema: {type: string}}
    get:
      operationId: finishSignIn
      tags: [auth]
      summary: Receive a browser back from a provider
      security: []
      parameters:
        - {name: state, in: query, required: true, schema: {type: string}}
        - {name: code, in: query, schema: {type: string}}
        - {name: error, in: query, schema: {type: string}}
        - {name: iss, in: query, schema: {type: string}}
        - {name: kalam_name, in: query, description: The encrypted name from Apple's form field `user`., schema: {type: string}}
      responses:
        "302":
          description: To `redirect_to`, with `kalam_ticket`, or `kalam_error` and `kalam_message`, in the fragment.
          headers:
            Location: {required: true, schema: {type: string}}
        default: {$ref: "#/components/responses/Error"}
    post:
      operationId: postSignInCallback
      tags: [auth]
      summary: Receive the same parameters as a form, from any origin
      security: []
      requestBody:
        required: true
        content:
          application/x-www-form-urlencoded: {schema: {type: object}}
      responses:
        "303":
          description: To the same path, for a GET.
          headers:
            Location: {required: true, schema: {type: string}}
        default: {$ref: "#/components/responses/Error"}

  /v1/api/auth/exchange:
    post:
      operationId: exchangeTicket
      tags: [auth]
      summary: Log in with a sign-in's ticket or an app's ID token, or link its identity
      security: [{}, {bearer: []}, {basic: []}]
      requestBody:
        required: true
        content:
          application/json: {schema: {$ref: "#/components/schemas/ExchangeRequest"}}
      responses:
        "200": {$ref: "#/components/responses/Tokens"}
        default: {$ref: "#/components/responses/Error"}

  /v1/api/auth/unlink:
    post:
      operationId: unlinkProvider
      tags: [auth]
      summary: Remove the caller's identity at a provider
      requestBody:
        required: true
        content:
          application/json: {schema: {$ref: "#/components/schemas/UnlinkRequest"}}
      responses:
        "200": {$ref: "#/components/responses/Done"}
        default: {$ref: "#/components/responses/Error"}

  /v1/api/auth/status:
    get:
      operationId: getSetupStatus
      tags: [auth]
      summary: Report whether root has a password
      security: []
      responses:
        "200":
          description: The state of the setup.
          content:
            application/json: {schema: {$ref: "#/components/schemas/SetupStatus"}}
        default: {$ref: "#/components/responses/Error"}

  /v1/api/auth/setup:
    post:
      operationId: setup
      tags: [auth]
      summary: Set root's first password
      description: Works only while root has no password.
      security: []
      requestBody:
        required: true
        content:
          application/json: {schema: {$ref: "#/components/schemas/SetupRequest"}}
      responses:
        "200": {$ref: "#/components/responses/Done"}
        default: {$ref: "#/components/responses/Error"}

  /v1/api/auth/password:
    post:
      operationId: changePassword
      tags: [auth]
      summary: Change the password, end all logins and start a new one
      requestBody:
        required: true
        content:
          application/json: {schema: {$ref: "#/components/schemas/PasswordRequest"}}
      responses:
        "200": {$ref: "#/components/responses/Tokens"}
        default: {$ref: "#/components/responses/Error"}

  /v1/api/auth/totp:
    post:
      operationId: beginTotp
      tags: [auth]
      summary: Get the key of a new second factor
      requestBody:
        required: true
        content:
          application/json: {schema: {$ref: "#/components/schemas/TotpRequest"}}
      responses:
        "200":
          description: The key, which takes effect once it is confirmed.
          content:
            application/json: {schema: {$ref: "#/components/schemas/TotpKey"}}
        default: {$ref: "#/components/responses/Error"}

  /v1/api/auth/totp/confirm:
    post:
      operationId: confirmTotp
      tags: [auth]
      summary: Turn on the second factor, and end all other logins
      requestBody:
        required: true
        content:
          application/json: {schema: {$ref: "#/components/schemas/TotpRequest"}}
      responses:
        "200":
          description: The recovery codes, and new tokens for this login.
          content:
            application/json: {schema: {$ref: "#/components/schemas/TotpConfirmation"}}
        default: {$ref: "#/components/responses/Error"}

  /v1/api/auth/totp/disable:
    post:
      operationId: disableTotp
      tags: [auth]
      summary: Remove the second factor
      requestBody:
        required: true
        content:
          application/json: {schema: {$ref: "#/components/schemas/TotpRequest"}}
      responses:
        "200": {$ref: "#/components/responses/Done"}
        default: {$ref: "#/components/responses/Error"}

  /v1/api/auth/totp/recovery:
    post:
      operationId: replaceRecoveryCodes
      tags: [auth]
      summary: Replace the recovery codes
      requestBody:
        required: true
        content:
          application/json: {schema: {$ref: "#/components/schemas/TotpRequest"}}
      responses:
        "200":
          description: The new recovery codes.
          content:
            application/json: {schema: {$ref: "#/components/schemas/RecoveryCodes"}}
        default: {$ref: "#/components/responses/Error"}

  /v1/api/auth/signup:
    post:
      operationId: signUp
      tags: [signup]
      summary: Create an account and log in
      description: Needs the setting `auth.signup`. It refuses the token of a guest, who must upgrade instead.
      security: []
      requestBody:
        required: true
        content:
          application/json: {schema: {$ref: "#/components/schemas/SignupRequest"}}
      responses:
        "200": {$ref: "#/components/responses/Tokens"}
        default: {$ref: "#/components/responses/Error"}

  /v1/api/auth/guest:
    post:
      operationId: createGuest
      tags: [signup]
      summary: Create an account without credentials and log in
      description: Needs the setting `auth.guests`.
      security: []
      responses:
        "200": {$ref: "#/components/responses/Tokens"}
        default: {$ref: "#/components/responses/Error"}

  /v1/api/auth/upgrade:
    post:
      operationId: upgradeGuest
      tags: [signup]
      summary: Give the calling guest an address and a password
      description: The id stays, and the guest's earlier logins end.
      requestBody:
        required: true
        content:
          application/json: {schema: {$ref: "#/components/schemas/UpgradeRequest"}}
      responses:
        "200": {$ref: "#/components/responses/Tokens"}
        default: {$ref: "#/components/responses/Error"}

  /v1/api/auth/code:
    post:
      operationId: requestCode
      tags: [signup]
      summary: Mail a code to sign in with
      description: Needs the setting `auth.email_codes`. The response is the same for an unknown address.
      security: []
      requestBody:
        required: true
        content:
          application/json: {schema: {$ref: "#/components/schemas/CodeRequest"}}
      responses:
        "200": {$ref: "#/components/responses/Done"}
        default: {$ref: "#/components/responses/Error"}

  /v1/api/auth/code/confirm:
    post:
      operationId: confirmCode
      tags: [signup]
      summary: Log in, or create an account, with a mailed code
      description: With a guest's bearer token, the guest keeps its id unless the address has an account.
      security: [{}, {bearer: []}]
      requestBody:
        required: true
        content:
          application/json: {schema: {$ref: "#/components/schemas/CodeConfirmRequest"}}
      responses:
        "200": {$ref: "#/components/responses/Tokens"}
        default: {$ref: "#/components/responses/Error"}

  /v1/api/auth/email:
    post:
      operationId: changeEmail
      tags: [signup]
      summary: Mail a link that changes the caller's address
      description: The address changes when `verifyEmail` gets the token in that link.
      requestBody:
        required: true
        content:
          application/json: {schema: {$ref: "#/components/schemas/EmailRequest"}}
      responses:
        "200": {$ref: "#/components/responses/Done"}
        default: {$ref: "#/components/responses/Error"}

  /v1/api/auth/verify:
    post:
      operationId: verifyEmail
      tags: [signup]
      summary: Verify an email address with a mailed token
      description: With the account's access token as the bearer, this also proves the address.
      security: []
      requestBody:
        required: true
        content:
          application/json: {schema: {$ref: "#/components/schemas/VerifyRequest"}}
      responses:
        "200": {$ref: "#/components/responses/Done"}
        default: {$ref: "#/components/responses/Error"}

  /v1/api/auth/verify/send:
    post:
      operationId: sendVerification
      tags: [signup]
      summary: Mail a new verification link to the caller
      responses:
        "200": {$ref: "#/components/responses/Done"}
        default: {$ref: "#/components/responses/Error"}

  /v1/api/auth/reset:
    post:
      operationId: requestPasswordReset
      tags: [signup]
      summary: Mail a link to reset the password
      description: The response is the same for an unknown address.
      security: []
      requestBody:
        required: true
        content:
          application/json: {schema: {$ref: "#/components/schemas/ResetRequest"}}
      responses:
        "200": {$ref: "#/components/responses/Done"}
        default: {$ref: "#/components/responses/Error"}

  /v1/api/auth/reset/confirm:
    post:
      operationId: resetPassword
      tags: [signup]
      summary: Set the password with a mailed token, and end all logins
      security: []
      requestBody:
        required: true
        content:
          application/json: {schema: {$ref: "#/components/schemas/ResetConfirmRequest"}}
      responses:
        "200": {$ref: "#/components/responses/Done"}
        default: {$ref: "#/components/responses/Error"}

  /v1/files/{namespace}:
    parameters:
      - $ref: "#/components/parameters/Namespace"
      - $ref: "#/components/parameters/UserID"
      - $ref: "#/components/parameters/GroupID"
      - $ref: "#/components/parameters/FileID"
    get:
      operationId: listFiles
      tags: [files]
      summary: List files by path, or download one by its id
      parameters:
        - {name: prefix, in: query, schema: {type: string}, description: Lists only the paths that begin with it.}
        - {name: after, in: query, schema: {type: string}, description: The `after` of the previous page.}
        - {name: limit, in: query, schema: {type: integer, minimum: 1, maximum: 1000, default: 1000}}
        - $ref: "#/components/parameters/ProfileUser"
        - $ref: "#/components/parameters/Direct"
        - $ref: "#/components/parameters/Width"
        - $ref: "#/components/parameters/Range"
        - $ref: "#/components/parameters/IfMatch"
        - $ref: "#/components/parameters/IfNoneMatch"
      responses:
        "200":
          description: The list. With `id`, the content instead, as from `downloadFile`.
          content:
            application/json: {schema: {$ref: "#/components/schemas/FileList"}}
            "*/*": {schema: {$ref: "#/components/schemas/Binary"}}
        "206": {$ref: "#/components/responses/PartialContent"}
        "304": {$ref: "#/components/responses/NotModified"}
        "307": {$ref: "#/components/responses/StorageRedirect"}
        "412": {$ref: "#/components/responses/ConditionFailed"}
        "416": {$ref: "#/components/responses/BadRange"}
        default: {$ref: "#/components/responses/Error"}
    head:
      operationId: headFileById
      tags: [files]
      summary: Get the headers of a file by its id
      responses:
        "200": {$ref: "#/components/responses/ContentHeaders"}
        default: {$ref: "#/components/responses/HeadError"}

  /v1/files/{namespace}/{path}:
    parameters:
      - $ref: "#/components/parameters/Namespace"
      - $ref: "#/components/parameters/Path"
      - $ref: "#/components/parameters/UserID"
      - $ref: "#/components/parameters/GroupID"
    get:
      operationId: downloadFile
      tags: [files]
      summary: Download a file
      parameters:
        - $ref: "#/components/parameters/ProfileUser"
        - $ref: "#/components/parameters/Direct"
        - $ref: "#/components/parameters/Width"
        - $ref: "#/components/parameters/Range"
        - $ref: "#/components/parameters/IfMatch"
        - $ref: "#/components/parameters/IfNoneMatch"
      responses:
        "200": {$ref: "#/components/responses/Content"}
        "206": {$ref: "#/components/responses/PartialContent"}
        "304": {$ref: "#/components/responses/NotModified"}
        "307": {$ref: "#/components/responses/StorageRedirect"}
        "412": {$ref: "#/components/responses/ConditionFailed"}
        "416": {$ref: "#/components/responses/BadRange"}
        default: {$ref: "#/components/responses/Error"}
    head:
      operationId: headFile
      tags: [files]
      summary: Get the headers of a file
      responses:
        "200": {$ref: "#/components/responses/ContentHeaders"}
        default: {$ref: "#/components/responses/HeadError"}
    put:
      operationId: putFile
      tags: [files]
      summary: Store or replace a file
      description: >-
        `Content-Type` becomes the file's type. Without it, the path's extension decides.
      parameters:
        - $ref: "#/components/parameters/IfMatch"
        - $ref: "#/components/parameters/IfAbsent"
        - $ref: "#/components/parameters/FileLabel"
      requestBody:
        required: true
        content:
          application/octet-stream: {schema: {$ref: "#/components/schemas/Binary"}}
          "*/*": {schema: {$ref: "#/components/schemas/Binary"}}
      responses:
        "200":
          description: The file was replaced.
          headers:
            ETag: {$ref: "#/components/headers/ETag"}
          content:
            application/json: {schema: {$ref: "#/components/schemas/StoredFile"}}
        "201":
          description: The file was created.
          headers:
            ETag: {$ref: "#/components/headers/ETag"}
          content:
            application/json: {schema: {$ref: "#/components/schemas/StoredFile"}}
        default: {$ref: "#/components/responses/Error"}
    delete:
      operationId: deleteFile
      tags: [files]
      summary: Delete a file
      parameters:
        - $ref: "#/components/parameters/FileLabel"
        - $ref: "#/components/parameters/IfMatch"
      responses:
        "204": {description: The file was deleted.}
        default: {$ref: "#/components/responses/Error"}

  /v1/links/{id}:
    parameters:
      - $ref: "#/components/parameters/ID"
      - {name: token, in: query, required: true, schema: {type: string}, description: The signed part of the link.}
    get:
      operationId: downloadLink
      tags: [files]
      summary: Download the file of a link that `FILE_URL` returned
      externalDocs: {url: ../data/files.md#links}
      security: []
      parameters:
        - $ref: "#/components/parameters/Width"
        - $ref: "#/components/parameters/Range"
        - $ref: "#/components/parameters/IfMatch"
        - $ref: "#/components/parameters/IfNoneMatch"
      responses:
        "200": {$ref: "#/components/responses/Content"}
        "206": {$ref: "#/components/responses/PartialContent"}
        "304": {$ref: "#/components/responses/NotModified"}
        "412": {$ref: "#/components/responses/ConditionFailed"}
        "416": {$ref: "#/components/responses/BadRange"}
        default: {$ref: "#/components/responses/Error"}
    head:
      operationId: headLink
      tags: [files]
      summary: Get the headers of a link's file
      security: []
      responses:
        "200": {$ref: "#/components/responses/ContentHeaders"}
        default: {$ref: "#/components/responses/HeadError"}

  /v1/uploads:
    options:
      operationId: getUploadLimits
      tags: [uploads]
      summary: Get the supported extensions and the size limit
      security: []
      responses:
        "200": {$ref: "#/components/responses/TusOptions"}
        default: {$ref: "#/components/responses/Error"}
    post:
      operationId: createUpload
      tags: [uploads]
      summary: Start an upload
      description: Send `Upload-Length` or `Upload-Defer-Length`. The body may hold the first bytes.
      parameters:
        - $ref: "#/components/parameters/UserID"
        - $ref: "#/components/parameters/GroupID"
        - $ref: "#/components/parameters/TusResumable"
        - $ref: "#/components/parameters/UploadLength"
        - {name: Upload-Defer-Length, in: header, schema: {type: integer, enum: [1]}}
        - $ref: "#/components/parameters/UploadMetadata"
      requestBody:
        content:
          application/offset+octet-stream: {schema: {$ref: "#/components/schemas/Binary"}}
      responses:
        "201":
          description: The upload was created.
          headers:
            Location: {$ref: "#/components/headers/Location"}
            Upload-Expires: {$ref: "#/components/headers/UploadExpires"}
        default: {$ref: "#/components/responses/ProtocolError"}

  /v1/uploads/{id}:
    parameters:
      - $ref: "#/components/parameters/ID"
      - $ref: "#/components/parameters/UserID"
      - $ref: "#/components/parameters/GroupID"
    options:
      operationId: getUploadOptions
      tags: [uploads]
      summary: Get the same as `getUploadLimits`
      security: []
      responses:
        "200": {$ref: "#/components/responses/TusOptions"}
        default: {$ref: "#/components/responses/Error"}
    head:
      operationId: getUploadOffset
      tags: [uploads]
      summary: Get the number of bytes received
      parameters:
        - $ref: "#/components/parameters/TusResumable"
      responses:
        "200":
          description: The state of the upload.
          headers:
            Upload-Offset: {$ref: "#/components/headers/UploadOffset"}
            Upload-Length: {schema: {type: integer, format: int64}}
            Upload-Metadata: {schema: {type: string}}
            Upload-Expires: {$ref: "#/components/headers/UploadExpires"}
        default: {$ref: "#/components/responses/HeadError"}
    patch:
      operationId: appendUpload
      tags: [uploads]
      summary: Send more bytes; the last ones store the file
      description: A client that cannot send `PATCH` or `DELETE` may send `POST` with `X-HTTP-Method-Override`.
      parameters:
        - $ref: "#/components/parameters/TusResumable"
        - $ref: "#/components/parameters/UploadOffset"
        - $ref: "#/components/parameters/UploadLength"
      requestBody:
        required: true
        content:
          application/offset+octet-stream: {schema: {$ref: "#/components/schemas/Binary"}}
      responses:
        "204":
          description: The bytes were stored.
          headers:
            Upload-Offset: {$ref: "#/components/headers/UploadOffset"}
            Upload-Expires: {$ref: "#/components/headers/UploadExpires"}
        default: {$ref: "#/components/responses/ProtocolError"}
    delete:
      operationId: cancelUpload
      tags: [uploads]
      summary: Cancel an upload
      parameters:
        - $ref: "#/components/parameters/TusResumable"
      responses:
        "204": {description: The upload was removed.}
        default: {$ref: "#/components/responses/ProtocolError"}

  /v1/api/push:
    get:
      operationId: getPushKey
      tags: [push]
      summary: Get the key that browsers subscribe with
      security: []
      responses:
        "200":
          description: The database's public VAPID key.
          content:
            application/json:
              schema:
                type: object
                required: [public_key]
                properties:
                  public_key: {type: string, description: An uncompressed P-256 key in base64url.}
                  took: {type: number}
        default: {$ref: "#/components/responses/Error"}
    post:
      operationId: subscribePush
      tags: [push]
      summary: Store a browser's push subscription or a phone's token for the caller
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              oneOf: [{required: [endpoint, keys]}, {required: [kind, token]}]
              properties:
                kind: {type: string, enum: [fcm, expo]}
                token: {type: string, maxLength: 2048}
                endpoint: {type: string, maxLength: 2048}
                keys:
                  type: object
                  required: [p256dh, auth]
                  properties: {p256dh: {type: string}, auth: {type: string}}
                expirationTime: {type: [number, "null"], description: Milliseconds since 1970.}
      responses:
        "200": {$ref: "#/components/responses/Done"}
        default: {$ref: "#/components/responses/Error"}
    delete:
      operationId: unsubscribePush
      tags: [push]
      summary: Remove one of the caller's push subscriptions, if it exists
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              oneOf: [{required: [endpoint]}, {required: [kind, token]}]
              properties:
                kind: {type: string, enum: [fcm, expo]}
                token: {type: string}
                endpoint: {type: string}
      responses:
        "200": {$ref: "#/components/responses/Done"}
        default: {$ref: "#/components/responses/Error"}

  /v1/api/exports:
    parameters:
      - $ref: "#/components/parameters/UserID"
      - $ref: "#/components/parameters/GroupID"
    post:
      operationId: createExport
      tags: [exports]
      summary: Start an export of an owner's data, or upload an archive to import
      requestBody:
        content:
          application/json: {schema: {$ref: "#/components/schemas/ExportRequest"}}
          application/zip: {schema: {$ref: "#/components/schemas/Binary"}}
      responses:
        "201":
          description: The archive was stored.
          content:
            application/json: {schema: {$ref: "#/components/schemas/Export"}}
        "202":
          description: The export has started.
          headers:
            Location: {$ref: "#/components/headers/Location"}
          content:
            application/json: {schema: {$ref: "#/components/schemas/Export"}}
        default: {$ref: "#/components/responses/Error"}

  /v1/api/exports/{id}:
    parameters:
      - $ref: "#/components/parameters/ID"
      - $ref: "#/components/parameters/UserID"
      - $ref: "#/components/parameters/GroupID"
    get:
      operationId: downloadExport
      tags: [exports]
      summary: Download an archive
      parameters:
        - $ref: "#/components/parameters/Range"
        - $ref: "#/components/parameters/IfMatch"
        - $ref: "#/components/parameters/IfNoneMatch"
      responses:
        "200":
          description: The archive.
          headers:
            ETag: {$ref: "#/components/headers/ETag"}
          content:
            application/zip: {schema: {$ref: "#/components/schemas/Binary"}}
        "202":
          description: The archive is still being built.
          headers:
            Retry-After: {$ref: "#/components/headers/RetryAfter"}
          content:
            application/json: {schema: {$ref: "#/components/schemas/Export"}}
        "206": {$ref: "#/components/responses/PartialContent"}
        "304": {$ref: "#/components/responses/NotModified"}
        "412": {$ref: "#/components/responses/ConditionFailed"}
        "416": {$ref: "#/components/responses/BadRange"}
        default: {$ref: "#/components/responses/Error"}
    head:
      operationId: headExport
      tags: [exports]
      summary: Check whether an archive is ready
      responses:
        "200": {description: The archive is ready.}
        "202": {description: The archive is still being built.}
        default: {$ref: "#/components/responses/HeadError"}
    delete:
      operationId: deleteExport
      tags: [exports]
      summary: Remove an export or an uploaded archive
      responses:
        "204": {description: The archive was removed.}
        default: {$ref: "#/components/responses/Error"}

  /v1/api/topics/consume:
    post:
      operationId: consume
      tags: [topics]
      summary: Take messages from a partition
      requestBody:
        required: true
        content:
          application/json: {schema: {$ref: "#/components/schemas/ConsumeRequest"}}
      responses:
        "200":
          description: The messages, if any.
          content:
            application/json: {schema: {$ref: "#/components/schemas/ConsumeResponse"}}
        default: {$ref: "#/components/responses/TopicFailure"}

  /v1/api/topics/ack:
    post:
      operationId: ack
      tags: [topics]
      summary: Acknowledge messages up to an offset
      requestBody:
        required: true
        content:
          application/json: {schema: {$ref: "#/components/schemas/AckRequest"}}
      responses:
        "200":
          description: The messages are acknowledged.
          content:
            application/json: {schema: {$ref: "#/components/schemas/AckResponse"}}
        default: {$ref: "#/components/responses/TopicFailure"}

  /v1/api/topics/extend:
    post:
      operationId: extend
      tags: [topics]
      summary: Keep a message hidden from other workers for longer
      requestBody:
        required: true
        content:
          application/json: {schema: {$ref: "#/components/schemas/ExtendRequest"}}
      responses:
        "200":
          description: The timeout was extended.
          content:
            application/json: {schema: {$ref: "#/components/schemas/ExtendResponse"}}
        default: {$ref: "#/components/responses/TopicFailure"}

  /v1/api/topics/nack:
    post:
      operationId: nack
      tags: [topics]
      summary: Return a message for another delivery
      requestBody:
        required: true
        content:
          application/json: {schema: {$ref: "#/components/schemas/NackRequest"}}
      responses:
        "200":
          description: The message was returned.
          content:
            application/json: {schema: {$ref: "#/components/schemas/NackResponse"}}
        default: {$ref: "#/components/responses/TopicFailure"}

  /v1/api/topics/latest-offsets:
    post:
      operationId: getLatestOffsets
      tags: [topics]
      summary: Get the end of partitions
      requestBody:
        required: true
        content:
          application/json: {schema: {$ref: "#/components/schemas/OffsetsRequest"}}
      responses:
        "200":
          description: One entry for each distinct partition.
          content:
            application/json: {schema: {$ref: "#/components/schemas/OffsetsResponse"}}
        default: {$ref: "#/components/responses/TopicFailure"}

  /v1/hooks/{name}:
    post:
      operationId: receiveWebhook
      tags: [webhooks]
      summary: Deliver a signed event
      description: The signature is the credential. The webhook's `VERIFY` decides which headers it needs.
      security: []
      parameters:
        - {name: name, in: path, required: true, schema: {type: string}}
        - {name: Stripe-Signature, in: header, schema: {type: string}}
        - {name: X-Hub-Signature-256, in: header, schema: {type: string}}
        - {name: webhook-id, in: header, schema: {type: string}}
        - {name: webhook-timestamp, in: header, schema: {type: string}}
        - {name: webhook-signature, in: header, schema: {type: string}}
      requestBody:
        required: true
        content:
          application/json: {schema: {}}
      responses:
        "200":
          description: The event needs no further delivery.
          content:
            application/json:
              schema:
                type: object
                required: [status, outcome]
                properties:
                  status: {const: success}
                  outcome: {enum: [handled, duplicate, ping]}
                  took: {type: number}
        default: {$ref: "#/components/responses/Error"}

  /v1/ws:
    get:
      operationId: openWebSocket
      tags: [sockets]
      summary: Open a WebSocket for live queries
      description: >-
        Send credentials in the headers, in the subprotocol or in the first message. A request without
        `Upgrade` gets 426.
      externalDocs: {url: ../format/protocol.md#the-websocket}
      security: [{}, {bearer: []}, {basic: []}]
      parameters:
        - {name: Connection, in: header, required: true, schema: {type: string, enum: [Upgrade]}}
        - {name: Upgrade, in: header, required: true, schema: {type: string, enum: [websocket]}}
        - {name: Sec-WebSocket-Version, in: header, required: true, schema: {type: string, enum: ["13"]}}
        - {name: Sec-WebSocket-Key, in: header, required: true, schema: {type: string}}
        - {name: Sec-WebSocket-Protocol, in: header, schema: {type: string}, description: "`kalamdb.jwt.TOKEN`"}
        - $ref: "#/components/parameters/UserID"
      responses:
        "101": {description: The connection is now a WebSocket.}
        default: {$ref: "#/components/responses/ProtocolError"}

  /v1/mux:
    get:
      operationId: openMux
      tags: [sockets]
      summary: Open a connection for concurrent SQL requests
      description: Each request on the connection has its own credentials. It does not work through a proxy.
      externalDocs: {url: ../format/mux.md}
      security: []
      parameters:
        - {name: Connection, in: header, required: true, schema: {type: string, enum: [Upgrade]}}
        - {name: Upgrade, in: header, required: true, schema: {type: string, enum: [kalamdb-mux/1]}}
      responses:
        "101": {description: The connection now carries frames.}
        default: {$ref: "#/components/responses/Error"}

  /mcp:
    post:
      operationId: callMcp
      tags: [mcp]
      summary: Send one message of the Model Context Protocol
      description: >-
        Streamable HTTP without sessions or batches. `Accept` must list both `application/json` and
        `text/event-stream`.
      parameters:
        - $ref: "#/components/parameters/UserID"
        - $ref: "#/components/parameters/GroupID"
        - {name: Mcp-Protocol-Version, in: header, schema: {type: string}}
        - {name: Mcp-Method, in: header, schema: {type: string}}
        - {name: Mcp-Name, in: header, schema: {type: string}}
      requestBody:
        required: true
        content:
          application/json: {schema: {$ref: "#/components/schemas/JsonRpcMessage"}}
      responses:
        "200":
          description: The response to a request.
          content:
            application/json: {schema: {$ref: "#/components/schemas/JsonRpcMessage"}}
        "202": {description: A notification was accepted.}
        default: {$ref: "#/components/responses/McpError"}

  /.well-known/oauth-protected-resource/mcp:
    get:
      operationId: getMcpMetadata
      tags: [mcp]
      summary: Get the metadata of the MCP endpoint (RFC 9728)
      security: []
      responses:
        "200": {$ref: "#/components/responses/ResourceMetadata"}
        default: {$ref: "#/components/responses/Error"}

  /.well-known/oauth-protected-resource:
    get:
      operationId: getResourceMetadata
      tags: [mcp]
      summary: Get the same as `getMcpMetadata`
      security: []
      responses:
        "200": {$ref: "#/components/responses/ResourceMetadata"}
        default: {$ref: "#/components/responses/Error"}

  /healthz:
    get:
      operationId: getLiveness
      tags: [monitoring]
      summary: Check that the process responds
      security: [{}, {bearer: []}, {basic: []}]
      responses:
        "200": {$ref: "#/components/responses/Health"}
        default: {$ref: "#/components/responses/Error"}
    head:
      operationId: headLiveness
      tags: [monitoring]
      summary: Get only the status
      security: []
      responses:
        "200": {description: The check passed.}
        default: {$ref: "#/components/responses/HeadError"}

  /readyz:
    get:
      operationId: getReadiness
      tags: [monitoring]
      summary: Check that the server runs statements and has caught up with its cluster
      security: [{}, {bearer: []}, {basic: []}]
      responses:
        "200": {$ref: "#/components/responses/Health"}
        "503": {$ref: "#/components/responses/Health"}
        default: {$ref: "#/components/responses/Error"}
    head:
      operationId: headReadiness
      tags: [monitoring]
      summary: Get only the status
      security: []
      responses:
        "200": {description: The check passed.}
        default: {$ref: "#/components/responses/HeadError"}

  /v1/api/healthcheck:
    get:
      operationId: getHealth
      tags: [monitoring]
      summary: Check that the server runs statements
      security: [{}, {bearer: []}, {basic: []}]
      responses:
        "200": {$ref: "#/components/responses/Health"}
        "503": {$ref: "#/components/responses/Health"}
        default: {$ref: "#/components/responses/Error"}
    head:
      operationId: headHealth
      tags: [monitoring]
      summary: Get only the status
      security: []
      responses:
        "200": {description: The check passed.}
        default: {$ref: "#/components/responses/HeadError"}

  /v1/api/cluster/health:
    get:
      operationId: getClusterHealth
      tags: [monitoring]
      summary: Describe the nodes and shards
      description: A standalone server returns 404.
      security: []
      responses:
        "200":
          description: The cluster as this node sees it.
          content:
            application/json: {schema: {$ref: "#/components/schemas/ClusterHealth"}}
        default: {$ref: "#/components/responses/Error"}

  /v1/api/doctor:
    get:
      operationId: runDoctor
      tags: [monitoring]
      summary: Run the checks of `kalam doctor`
      description: For the roles `dba` and `monitor`.
      responses:
        "200":
          description: The findings.
          content:
            application/json: {schema: {$ref: "#/components/schemas/DoctorReport"}}
        default: {$ref: "#/components/responses/Error"}

  /v1/api/profile:
    get:
      operationId: takeProfile
      tags: [monitoring]
      summary: Take a profile of this node
      description: For the role `dba`. While a node takes one profile, it refuses another with `IN_USE`.
      parameters:
        - name: kind
          in: query
          schema: {type: string, enum: [cpu, heap, goroutine], default: cpu}
        - name: seconds
          in: query
          description: The duration of a CPU profile.
          schema: {type: integer, minimum: 1, maximum: 60, default: 10}
      responses:
        "200":
          description: The profile, for `go tool pprof`.
          headers:
            Content-Disposition:
              description: A file name with the kind and the node, such as `cpu-node3.pprof`.
              required: true
              schema: {type: string}
          content:
            application/octet-stream: {schema: {$ref: "#/components/schemas/Binary"}}
        default: {$ref: "#/components/responses/Error"}

  /metrics:
    get:
      operationId: getMetrics
      tags: [monitoring]
      summary: Get the metrics for Prometheus
      description: >-
        For callers on the same host and the roles `dba` and `monitor`; with `metrics.public`, for anyone.
      externalDocs: {url: metrics.md}
      security: [{}, {bearer: []}, {basic: []}]
      responses:
        "200":
          description: The metrics.
          content:
            text/plain: {schema: {type: string}}
        default: {$ref: "#/components/responses/Error"}

  /:
    get:
      operationId: getRoot
      tags: [console]
      summary: Go to the console
      security: []
      responses:
        "302": {$ref: "#/components/responses/ConsoleRedirect"}
        default: {$ref: "#/components/responses/Error"}
    head:
      operationId: headRoot
      tags: [console]
      summary: Get only the headers
      security: []
      responses:
        "302": {$ref: "#/components/responses/ConsoleRedirect"}
        default: {$ref: "#/components/responses/HeadError"}

  /console/:
    get:
      operationId: getConsoleFolder
      tags: [console]
      summary: Go to the console
      security: []
      responses:
        "302": {$ref: "#/components/responses/ConsoleRedirect"}
        default: {$ref: "#/components/responses/Error"}
    head:
      operationId: headConsoleFolder
      tags: [console]
      summary: Get only the headers
      security: []
      responses:
        "302": {$ref: "#/components/responses/ConsoleRedirect"}
        default: {$ref: "#/components/responses/HeadError"}

  /console:
    get:
      operationId: getConsole
      tags: [console]
      summary: Get the console's page
      security: []
      responses:
        "200": {$ref: "#/components/responses/ConsoleFile"}
        "304": {$ref: "#/components/responses/NotModified"}
        default: {$ref: "#/components/responses/Error"}
    head:
      operationId: headConsole
      tags: [console]
      summary: Get only the headers
      security: []
      responses:
        "200": {description: The file exists.}
        default: {$ref: "#/components/responses/HeadError"}

  /console/key:
    post:
      operationId: getConsoleKey
      tags: [console]
      summary: Get the key with which the console encrypts its stored login
      description: The key is random, grants no rights, and is kept in an HttpOnly cookie.
      security: []
      responses:
        "200":
          description: 32 bytes in hexadecimal.
          content: {text/plain: {schema: {type: string}}}
        "403":
          description: The request came from a page of another origin.
          content: {text/plain: {schema: {type: string}}}
        default: {$ref: "#/components/responses/Error"}

  /console/{file}:
    parameters:
      - {name: file, in: path, required: true, schema: {type: string, enum: [app.js, worker.js, app.css, icon.svg, NOTICES.txt]}}
    get:
      operationId: getConsoleFile
      tags: [console]
      summary: Get a file of the console
      security: []
      responses:
        "200": {$ref: "#/components/responses/ConsoleFile"}
        "304": {$ref: "#/components/responses/NotModified"}
        default: {$ref: "#/components/responses/Error"}
    head:
      operationId: headConsoleFile
      tags: [console]
      summary: Get only the headers
      security: []
      responses:
        "200": {description: The file exists.}
        default: {$ref: "#/components/responses/HeadError"}

components:
  securitySchemes:
    bearer:
      type: http
      scheme: bearer
      description: An access token, an API key, or a token of your own service or identity provider.
    basic: {type: http, scheme: basic}
    refreshToken: {type: http, scheme: bearer, description: The `refresh_token` of a login.}

  parameters:
    UserID:
      name: X-USER-ID
      in: header
      description: The user to act for. For the roles `service` and `dba`. With `.`, the id is percent-encoded in `X-USER-ID-Encoded`.
      schema: {type: string}
    GroupID:
      name: X-Group-ID
      in: header
      description: Selects this group's rows and files instead of the user's own. With `.`, the id is percent-encoded in `X-Group-ID-Encoded`.
      schema: {type: string}
    IdempotencyKey:
      name: Idempotency-Key
      in: header
      description: The same as `request_id`.
      schema: {type: string}
    Retry:
      name: X-Retry
      in: header
      description: Send it with every retry of a request.
      schema: {type: string, enum: ["true"]}
    MinSeq:
      name: X-Min-Seq
      in: header
      description: The `seq` of a write that the read must see.
      schema: {type: string}
    Types:
      name: X-Types
      in: header
      description: Overrides `live.public_clients`. `public` encodes types and times for clients of the Rust KalamDB.
      schema: {type: string, enum: [own, public]}
    ID: {name: id, in: path, required: true, schema: {type: string}}
    Namespace: {name: namespace, in: path, required: true, schema: {type: string}}
    Path:
      name: path
      in: path
      required: true
      description: Up to 1,024 bytes, such as `reports/2026.pdf`. Slashes may be sent as they are or as `%2F`.
      schema: {type: string, minLength: 1}
    FileID:
      name: id
      in: query
      description: Selects one file instead of the list.
      schema: {type: string}
    ProfileUser:
      name: user
      in: query
      description: Downloads a file of this user's profile. The path is then the file's id.
      schema: {type: string}
    FileLabel:
      name: label
      in: query
      description: The label by which `UNDO CHANGES` takes the change back. It needs the feature `label`.
      schema: {type: string, maxLength: 128}
    Direct:
      name: direct
      in: query
      description: If `true`, redirects to the file in cloud storage that supports it. Other values are ignored.
      schema: {type: boolean}
    Width:
      name: w
      in: query
      description: Returns a thumbnail of this width.
      schema: {type: integer, enum: [64, 160, 320, 640, 1280]}
    Range: {name: Range, in: header, schema: {type: string, examples: [bytes=0-1023]}}
    IfMatch:
      name: If-Match
      in: header
      description: The quoted ETag that the file must have.
      schema: {type: string}
    IfNoneMatch:
      name: If-None-Match
      in: header
      description: The quoted ETag of a cached copy.
      schema: {type: string}
    IfAbsent:
      name: If-None-Match
      in: header
      description: Stores the file only if it does not exist.
      schema: {type: string, enum: ["*"]}
    TusResumable: {name: Tus-Resumable, in: header, required: true, schema: {type: string, enum: [1.0.0]}}
    UploadLength: {name: Upload-Length, in: header, schema: {type: integer, format: int64, minimum: 0}}
    UploadOffset: {name: Upload-Offset, in: header, required: true, schema: {type: integer, format: int64, minimum: 0}}
    UploadMetadata:
      name: Upload-Metadata
      in: header
      required: true
      description: Keys with base64 values. They are `namespace`, `path` or `filename`, `filetype`, and any of your own.
      schema: {type: string, examples: ["namespace Y2hhdA==,path YS50eHQ="]}

  headers:
    ETag: {required: true, description: The content's SHA-256 in quotes., schema: {type: string}}
    FileID: {description: The file's id., schema: {type: string}}
    Location: {required: true, schema: {type: string, format: uri-reference}}
    RetryAfter: {description: Seconds to wait before a retry., schema: {type: integer}}
    Node: {description: "In a cluster, the node that leads the owner's shard.", schema: {type: integer}}
    NodeURL: {description: That node's `cluster.advertise_url`., schema: {type: string}}
    UploadOffset: {required: true, description: The number of bytes received., schema: {type: integer, format: int64}}
    UploadExpires: {description: When an unfinished upload is removed., schema: {type: string}}

  responses:
    Error:
      description: An error. Its code decides the status; see [the table](error-codes.md).
      headers:
        Retry-After: {$ref: "#/components/headers/RetryAfter"}
      content:
        application/json: {schema: {$ref: "#/components/schemas/ErrorResponse"}}
    HeadError:
      description: An error, with the status that its code decides and no body.
    SqlError:
      description: An error, with the results of the statements that completed before it.
      headers:
        Retry-After: {$ref: "#/components/headers/RetryAfter"}
      content:
        application/json: {schema: {$ref: "#/components/schemas/SqlErrorResponse"}}
    TopicFailure:
      description: >-
        A `TopicError`. An origin that is not allowed, or a server that is starting or stopping, gives an
        `ErrorResponse` instead.
      headers:
        Retry-After: {$ref: "#/components/headers/RetryAfter"}
      content:
        application/json:
          schema:
            oneOf:
              - $ref: "#/components/schemas/TopicError"
              - $ref: "#/components/schemas/ErrorResponse"
    ProtocolError:
      description: An error. Violations of the tus or WebSocket protocol are reported as text.
      content:
        application/json: {schema: {$ref: "#/components/schemas/ErrorResponse"}}
        text/plain: {schema: {type: string}}
    McpError:
      description: >-
        An error of the server, or of the protocol as JSON-RPC or text. With 401, `WWW-Authenticate` has the
        URL of the endpoint's metadata.
      content:
        application/json:
          schema:
            oneOf:
              - $ref: "#/components/schemas/ErrorResponse"
              - $ref: "#/components/schemas/JsonRpcMessage"
        text/plain: {schema: {type: string}}
    Done:
      description: The request succeeded.
      content:
        application/json: {schema: {$ref: "#/components/schemas/Done"}}
    Tokens:
      description: The tokens of the login.
      content:
        application/json: {schema: {$ref: "#/components/schemas/Tokens"}}
    Content:
      description: The content, with the file's type. Scripts and stylesheets are served as plain text.
      headers:
        ETag: {$ref: "#/components/headers/ETag"}
        X-File-ID: {$ref: "#/components/headers/FileID"}
      content:
        application/octet-stream: {schema: {$ref: "#/components/schemas/Binary"}}
        "*/*": {schema: {$ref: "#/components/schemas/Binary"}}
    ContentHeaders:
      description: The headers of a download. `HEAD` also accepts the other parameters of `GET`.
      headers:
        ETag: {description: The content's SHA-256 in quotes., schema: {type: string}}
        X-File-ID: {$ref: "#/components/headers/FileID"}
        Content-Length: {schema: {type: integer, format: int64}}
    PartialContent:
      description: The requested ranges.
      headers:
        Content-Range: {schema: {type: string}}
      content:
        application/octet-stream: {schema: {$ref: "#/components/schemas/Binary"}}
        "*/*": {schema: {$ref: "#/components/schemas/Binary"}}
    NotModified:
      description: The cached copy is current.
    StorageRedirect:
      description: With `direct`, a URL in cloud storage that is valid for ten minutes.
      headers:
        Location: {$ref: "#/components/headers/Location"}
    ConditionFailed:
      description: The content does not match `If-Match`.
    BadRange:
      description: The range is invalid or outside of the content.
      content:
        text/plain: {schema: {type: string}}
    TusOptions:
      description: The server's capabilities.
      headers:
        Tus-Version: {required: true, schema: {type: string}}
        Tus-Extension: {required: true, schema: {type: string}}
        Tus-Max-Size: {schema: {type: integer, format: int64}}
    ResourceMetadata:
      description: Where clients can get tokens.
      content:
        application/json: {schema: {$ref: "#/components/schemas/ResourceMetadata"}}
    Health:
      description: The state of the server. The status is 503 if the check failed.
      content:
        application/json: {schema: {$ref: "#/components/schemas/Health"}}
    ConsoleRedirect:
      description: The relative location of the console.
      headers:
        Location: {$ref: "#/components/headers/Location"}
    ConsoleFile:
      description: The file.
      content:
        text/*: {schema: {type: string}}
        image/svg+xml: {schema: {type: string}}

  schemas:
    Binary: {type: string, format: binary}
    Success: {type: string, enum: [success]}
    Failure: {type: string, enum: [error]}
    Took: {type: number, description: Elapsed milliseconds; absent if `api.include_took` is off.}
    Warnings: {type: array, items: {type: string}, description: "For example, about unknown fields of the request."}
    Done:
      type: object
      required: [status]
      properties:
        status: {$ref: "#/components/schemas/Success"}
        warnings: {$ref: "#/components/schemas/Warnings"}
        took: {$ref: "#/components/schemas/Took"}

    ErrorCode:
      type: string
      enum: [
        INVALID_SQL, EMPTY_SQL, UNSUPPORTED, TABLE_NOT_FOUND, COLUMN_NOT_FOUND, NAMESPACE_NOT_FOUND,
        NOT_FOUND, ALREADY_EXISTS, ALREADY_APPLIED, NOT_EMPTY, IN_USE, DUPLICATE_KEY, NOT_NULL_VIOLATION,
        CHECK_VIOLATION, FOREIGN_KEY_VIOLATION, UNDO_CONFLICT, RAISED, TYPE_MISMATCH, VALUE_OUT_OF_RANGE,
        INVALID_PARAMETER, MALFORMED_REQUEST, AUTH_REQUIRED, INVALID_CREDENTIALS, TOKEN_EXPIRED,
        ACCOUNT_LOCKED, ACCOUNT_SUSPENDED, MFA_REQUIRED, PASSWORD_REQUIRED,
        ISSUER_UNAVAILABLE, PERMISSION_DENIED, USER_REQUIRED, USER_NOT_FOUND,
        GROUP_NOT_FOUND, LIVE_SHARED_TABLE, LIVE_UNSUPPORTED_QUERY, SUBSCRIPTION_LIMIT, SLOW_CONSUMER,
        CURSOR_TOO_OLD, CURSOR_EXPIRED, OFFSET_OUT_OF_RANGE, RATE_LIMIT_EXCEEDED, PAYLOAD_TOO_LARGE,
        RESULT_TOO_LARGE, STATEMENT_TIMEOUT, CANCELLED, QUERY_KILLED, TRANSACTION_CONFLICT,
        CROSS_SHARD_TRANSACTION, NOT_LEADER, NO_QUORUM, FORWARD_FAILED, MODEL_UNAVAILABLE,
        STORAGE_UNAVAILABLE, STORAGE_FULL,
        FILE_NOT_FOUND, FILE_TOO_LARGE, QUOTA_EXCEEDED, PRECONDITION_FAILED, CORRUPTION, SHUTTING_DOWN,
        INTERNAL
        ]
    Error:
      type: object
      required: [code, message, retryable]
      properties:
        code: {$ref: "#/components/schemas/ErrorCode"}
        message: {type: string}
        retryable: {type: boolean, description: Whether to retry the same request with backoff.}
        reason: {type: string, description: "`account_deleted` if a refresh token's account is gone."}
        statement: {type: integer, description: "The number of the failed statement, from 1."}
        position: {type: integer, description: "The position in the SQL text, in bytes from 1."}
    ErrorResponse:
      type: object
      required: [status, error]
      properties:
        status: {$ref: "#/components/schemas/Failure"}
        error: {$ref: "#/components/schemas/Error"}
        took: {$ref: "#/components/schemas/Took"}

    Params:
      type: array
      description: Values for `$1` or `?`.
      items: {}
    SqlRequest:
      type: object
      description: Send either `sql` or `statements`.
      properties:
        sql: {type: string, description: "Statements separated by semicolons; only one with `params`."}
        params: {$ref: "#/components/schemas/Params"}
        statements: {type: array, items: {$ref: "#/components/schemas/SqlStatement"}}
        atomic: {type: boolean, description: Runs `statements` in one transaction.}
        read_only: {type: boolean, description: Rejects statements that would change something.}
        label: {type: string, description: "Recorded with the changes, for `UNDO CHANGES`. Needs the feature `label`."}
        dry_run: {type: boolean, description: "Commits nothing, and returns `changes`. Needs the feature `dry_run`."}
        namespace_id: {type: string, description: The namespace of unqualified table names.}
        group: {type: string, description: The same as `X-Group-ID`.}
        request_id: {type: string, description: "For 24 hours, a retry with the same id gets the first response."}
      examples:
        - {sql: "SELECT $1 AS greeting", params: [hello]}
    SqlStatement:
      type: object
      required: [sql]
      properties:
        sql: {type: string}
        params: {$ref: "#/components/schemas/Params"}
    SqlForm:
      type: object
      description: A statement, and a part `file:name` for each `FILE('name')` in it.
      required: [sql]
      properties:
        sql: {type: string}
        params: {type: string, description: A JSON array.}
        read_only: {type: string, enum: ["true", "false"]}
        label: {type: string}
        dry_run: {type: string, enum: ["true", "false"]}
        namespace_id: {type: string}
        group: {type: string}
        request_id: {type: string}
      additionalProperties: {$ref: "#/components/schemas/Binary"}
    SqlResponse:
      type: object
      required: [status, results]
      properties:
        status: {$ref: "#/components/schemas/Success"}
        results: {type: array, items: {$ref: "#/components/schemas/Result"}}
        request_id: {type: string}
        warnings: {$ref: "#/components/schemas/Warnings"}
        took: {$ref: "#/components/schemas/Took"}
        changes:
          type: array
          description: What a dry run would have changed.
          items:
            type: object
            required: [table_name, operation, old_row, new_row]
            properties:
              table_name: {type: string}
              operation: {type: string, enum: [INSERT, UPDATE, DELETE]}
              old_row: {type: [object, "null"], additionalProperties: true}
              new_row: {type: [object, "null"], additionalProperties: true}
    SqlErrorResponse:
      type: object
      required: [status, error]
      properties:
        status: {$ref: "#/components/schemas/Failure"}
        error: {$ref: "#/components/schemas/Error"}
        results: {type: array, items: {$ref: "#/components/schemas/Result"}}
        request_id: {type: string}
        warnings: {$ref: "#/components/schemas/Warnings"}
        took: {$ref: "#/components/schemas/Took"}
    Result:
      type: object
      required: [schema, rows, row_count]
      properties:
        schema: {type: array, items: {$ref: "#/components/schemas/Column"}}
        rows:
          type: array
          description: Values in the order of `schema`. BIGINT and DECIMAL are strings, and BYTES is base64.
          items: {type: array, items: {}}
        row_count: {type: integer, format: int64, description: The number of rows returned or changed.}
        message: {type: string}
        as_user: {type: string, description: The acting user.}
        seq: {type: string, description: An opaque position for `X-Min-Seq`.}
        warnings: {$ref: "#/components/schemas/Warnings"}
        warning_summaries:
          type: array
          description: A line for each kind of warning that is worth logging. It names the statement and, unlike `warnings`, has no values.
          items: {type: string}
        json_nulls:
          type: array
          description: The zero-based row and column of each `null` that is a JSON value rather than NULL.
          items: {type: array, items: {type: integer}, minItems: 2, maxItems: 2}
    Column:
      type: object
      required: [name, data_type, index]
      properties:
        name: {type: string}
        data_type:
          description: A [type](data-types.md) such as `BigInt`. With public types, DECIMAL and EMBEDDING are objects.
          oneOf: [{type: string}, {type: object}]
        index: {type: integer}
        flags:
          type: array
          description: "`pk` for part of the primary key, `nn` for never NULL."
          items: {type: string, enum: [pk, nn]}

    Password: {type: string, format: password, minLength: 1}
    LoginRequest:
      type: object
      required: [user, password]
      properties:
        user: {type: string, description: A user id or a verified email address.}
        password: {$ref: "#/components/schemas/Password"}
        code: {$ref: "#/components/schemas/SecondFactorCode"}
    Providers:
      type: object
      required: [providers]
      properties:
        providers:
          type: array
          items:
            type: object
            required: [name, provider, linked]
            properties:
              name: {type: string}
              provider: {type: string, enum: [google, github, apple, microsoft, oidc]}
              linked: {type: boolean}
        took: {$ref: "#/components/schemas/Took"}
    ExchangeRequest:
      type: object
      description: Has either `ticket`, or `provider`, `id_token` and `nonce`.
      properties:
        ticket: {type: string}
        verifier: {type: string, description: Required exactly if the sign-in had a `code_challenge`.}
        provider: {type: string, description: The name in `auth.oauth` of the provider that issued `id_token`.}
        id_token: {type: string, description: An ID token for one of the provider's `native_client_ids`.}
        nonce: {type: string, minLength: 16, description: The app's secret. The token has its SHA-256 hash in hex.}
        authorization_code: {type: string, description: Only for Apple. Lets the server revoke the grant when the account is deleted.}
        given_name: {type: string, description: Only for Apple. It is passed to `auth.on_sign_in`.}
        family_name: {type: string, description: Only for Apple. It is passed to `auth.on_sign_in`.}
        mfa_code: {$ref: "#/components/schemas/SecondFactorCode"}
        link: {type: boolean, description: Add the identity to the caller's account.}
        password: {$ref: "#/components/schemas/Password"}
        ask_password: {type: boolean, description: Fail with `PASSWORD_REQUIRED` instead of passing over an account that has not proven the address.}
    UnlinkRequest:
      type: object
      required: [name]
      properties:
        name: {type: string}
        password: {$ref: "#/components/schemas/Password"}
        code: {$ref: "#/components/schemas/SecondFactorCode"}
    RefreshRequest:
      type: object
      required: [refresh_token]
      properties:
        refresh_token: {type: string}
        refresh_id:
          type: string
          pattern: "^[A-Za-z0-9_-]{16,128}$"
          description: A random id, stored before the request. Where tokens rotate, the same token and id work again until the new refresh token is used.
    LogoutRequest:
      type: object
      properties:
        everywhere: {type: boolean}
    SetupRequest:
      type: object
      required: [password]
      properties:
        password: {$ref: "#/components/schemas/Password"}
    PasswordRequest:
      type: object
      required: [current, password]
      properties:
        current: {$ref: "#/components/schemas/Password"}
        password: {$ref: "#/components/schemas/Password"}
        code: {$ref: "#/components/schemas/SecondFactorCode"}
    SecondFactorCode: {type: string, description: A code from the authenticator app or a recovery code.}
    TotpRequest:
      type: object
      description: >-
        `password` is needed if the account has one, except to confirm. `code` is needed except to begin the
        first enrolment.
      properties:
        password: {$ref: "#/components/schemas/Password"}
        code: {$ref: "#/components/schemas/SecondFactorCode"}
    TotpKey:
      type: object
      required: [secret, uri]
      properties:
        secret: {type: string, description: The key in base32.}
        uri: {type: string, description: An otpauth URI to show as a QR code.}
        warnings: {$ref: "#/components/schemas/Warnings"}
        took: {$ref: "#/components/schemas/Took"}
    TotpConfirmation:
      type: object
      required: [recovery_codes, access_token, refresh_token, expires_at, refresh_expires_at, admin_ui_access, user]
      properties:
        recovery_codes: {type: array, items: {type: string}}
        access_token: {type: string}
        refresh_token: {type: string}
        expires_at: {type: string, format: date-time}
        refresh_expires_at: {type: string, format: date-time}
        admin_ui_access: {type: boolean}
        user: {$ref: "#/components/schemas/User"}
        warnings: {$ref: "#/components/schemas/Warnings"}
        took: {$ref: "#/components/schemas/Took"}
    RecoveryCodes:
      type: object
      required: [recovery_codes]
      properties:
        recovery_codes: {type: array, items: {type: string}}
        warnings: {$ref: "#/components/schemas/Warnings"}
        took: {$ref: "#/components/schemas/Took"}
    SignupRequest:
      type: object
      required: [user, password]
      properties:
        user: {type: string, minLength: 1}
        password: {$ref: "#/components/schemas/Password"}
        email: {type: string}
    UpgradeRequest:
      type: object
      required: [email, password]
      properties:
        email: {type: string, minLength: 1}
        password: {$ref: "#/components/schemas/Password"}
    CodeRequest:
      type: object
      required: [email]
      properties:
        email: {type: string, minLength: 1}
    CodeConfirmRequest:
      type: object
      required: [email, code]
      properties:
        email: {type: string, minLength: 1}
        code: {type: string, minLength: 1, description: The 6 or 12 digits from the mail.}
        mfa_code: {type: string, description: A TOTP or recovery code.}
        password: {type: string, description: Opens an account that has the address but has not proven it.}
        ask_password: {type: boolean, description: Fail with `PASSWORD_REQUIRED` instead of passing over an account that has not proven the address.}
    EmailRequest:
      type: object
      required: [email]
      properties:
        email: {type: string, minLength: 1}
        password: {type: string, description: Required if the account has one.}
        code: {type: string, description: A TOTP or recovery code.}
    VerifyRequest:
      type: object
      required: [token]
      properties:
        token: {type: string, minLength: 1}
    ResetRequest:
      type: object
      required: [email]
      properties:
        email: {type: string, minLength: 1}
    ResetConfirmRequest:
      type: object
      required: [token]
      properties:
        disown: {type: boolean, description: Remove an unproven address from the account instead of setting `password`.}
        token: {type: string, minLength: 1}
        password: {$ref: "#/components/schemas/Password"}
        code: {$ref: "#/components/schemas/SecondFactorCode"}
    Tokens:
      type: object
      required: [access_token, refresh_token, expires_at, refresh_expires_at, admin_ui_access, user]
      properties:
        access_token: {type: string}
        refresh_token: {type: string}
        expires_at: {type: string, format: date-time}
        refresh_expires_at: {type: string, format: date-time}
        admin_ui_access: {type: boolean, description: Whether the role may manage the server.}
        user: {$ref: "#/components/schemas/User"}
        warnings: {$ref: "#/components/schemas/Warnings"}
        took: {$ref: "#/components/schemas/Took"}
    Role: {type: string, enum: [monitor, user, service, dba, system]}
    User:
      type: object
      required: [id, role, email]
      properties:
        id: {type: string}
        role: {$ref: "#/components/schemas/Role"}
        email: {type: string, description: Empty if there is none.}
        email_verified: {type: boolean, description: Absent if false.}
        email_unproven: {type: boolean, description: The address was verified without a login to the account. Absent if false.}
        guest: {type: boolean, description: Absent if false.}
        totp: {type: boolean, description: Whether logins need a second factor. Absent if false.}
        created_at: {type: string, format: date-time}
        updated_at: {type: string, format: date-time}
    Me:
      type: object
      description: A `User` with the token's expiry. A user without an account has no `created_at` or `updated_at`.
      required: [id, role, email]
      properties:
        id: {type: string}
        role: {$ref: "#/components/schemas/Role"}
        email: {type: string}
        email_verified: {type: boolean}
        email_unproven: {type: boolean}
        guest: {type: boolean, description: Absent if false.}
        totp: {type: boolean}
        created_at: {type: string, format: date-time}
        updated_at: {type: string, format: date-time}
        expires_at: {type: string, format: date-time}
        took: {$ref: "#/components/schemas/Took"}
    SetupStatus:
      type: object
      required: [needs_setup, message]
      properties:
        needs_setup: {type: boolean}
        message: {type: string}
        took: {$ref: "#/components/schemas/Took"}

    StoredFile:
      type: object
      required: [status, id, path, name, content_type, size, sha256, created_at, updated_at]
      properties:
        status: {$ref: "#/components/schemas/Success"}
        id: {type: string, description: It stays the same when the file is replaced.}
        path: {type: string}
        name: {type: string}
        content_type: {type: string}
        size: {type: integer, format: int64}
        sha256: {type: string}
        created_at: {type: string, format: date-time}
        updated_at: {type: string, format: date-time}
        metadata: {description: Any JSON value.}
        took: {$ref: "#/components/schemas/Took"}
    FileList:
      type: object
      required: [status, files]
      properties:
        status: {$ref: "#/components/schemas/Success"}
        files: {type: array, items: {$ref: "#/components/schemas/ListedFile"}}
        after: {type: string, description: Pass it to get the next page; absent on the last one.}
        took: {$ref: "#/components/schemas/Took"}
    ListedFile:
      type: object
      required: [id, path, content_type, size, sha256, updated_at]
      properties:
        id: {type: string}
        path: {type: string}
        content_type: {type: string}
        size: {type: integer, format: int64}
        sha256: {type: string}
        updated_at: {type: string, format: date-time}
    ExportRequest:
      type: object
      properties:
        for: {type: string, description: A user or group; the default is the caller.}
    Export:
      type: object
      required: [status, id]
      properties:
        status: {$ref: "#/components/schemas/Success"}
        id: {type: string}
        job_id: {type: string, description: Absent for an uploaded archive.}
        took: {$ref: "#/components/schemas/Took"}

    TopicID: {type: string, minLength: 1, examples: [chat.questions]}
    PartitionID:
      type: integer
      minimum: 0
      description: The default is 0, but `extend` and `nack` require it if the topic has several partitions.
    Offset: {type: integer, format: int64, minimum: 0}
    TopicError:
      type: object
      required: [error, code]
      properties:
        error: {type: string, description: The message.}
        code: {type: string, description: "An `ErrorCode`, with `FORBIDDEN` in place of `PERMISSION_DENIED`."}
    ConsumeRequest:
      type: object
      required: [topic_id]
      properties:
        topic_id: {$ref: "#/components/schemas/TopicID"}
        group_id: {type: string, description: "The consumer group. Without one, no position is stored."}
        partition_id: {$ref: "#/components/schemas/PartitionID"}
        start:
          description: The default is `Earliest`.
          oneOf:
            - {type: string, enum: [Earliest, Latest]}
            - $ref: "#/components/schemas/StartOffset"
        limit: {type: integer, default: 100, description: Clamped to the range from 1 to 1000.}
        timeout_seconds: {type: integer, description: How long to wait for a first message; clamped to 60.}
        visibility_seconds: {type: number, description: Overrides `topics.visibility_timeout`.}
    StartOffset:
      type: object
      required: [Offset]
      properties:
        Offset: {$ref: "#/components/schemas/Offset"}
      additionalProperties: false
    ConsumeResponse:
      type: object
      required: [messages, next_offset, has_more]
      properties:
        messages: {type: array, items: {$ref: "#/components/schemas/TopicMessage"}}
        next_offset: {$ref: "#/components/schemas/Offset"}
        has_more: {type: boolean}
    TopicMessage:
      type: object
      required: [topic_id, partition_id, offset, payload, key, timestamp_ms, op, source_table]
      properties:
        topic_id: {$ref: "#/components/schemas/TopicID"}
        partition_id: {type: integer}
        offset: {$ref: "#/components/schemas/Offset"}
        payload: {type: string, contentEncoding: base64, description: The row as JSON in base64.}
        key: {type: string, description: The row's primary key.}
        timestamp_ms: {type: integer, format: int64}
        user: {type: string, description: The row's owner; absent for a shared table.}
        op: {type: string, enum: [Insert, Update, Delete]}
        source_table: {type: string}
    AckRequest:
      type: object
      required: [topic_id, group_id, upto_offset]
      properties:
        topic_id: {$ref: "#/components/schemas/TopicID"}
        group_id: {type: string}
        partition_id: {$ref: "#/components/schemas/PartitionID"}
        upto_offset: {$ref: "#/components/schemas/Offset"}
    AckResponse:
      type: object
      required: [success, acknowledged_offset]
      properties:
        success: {type: boolean}
        acknowledged_offset: {$ref: "#/components/schemas/Offset"}
    ExtendRequest:
      type: object
      required: [topic_id, group_id, offset, visibility_seconds]
      properties:
        topic_id: {$ref: "#/components/schemas/TopicID"}
        group_id: {type: string}
        partition_id: {$ref: "#/components/schemas/PartitionID"}
        offset: {$ref: "#/components/schemas/Offset"}
        visibility_seconds: {type: number, exclusiveMinimum: 0}
    ExtendResponse:
      type: object
      required: [success]
      properties:
        success: {type: boolean}
    NackRequest:
      type: object
      required: [topic_id, group_id, offset]
      properties:
        topic_id: {$ref: "#/components/schemas/TopicID"}
        group_id: {type: string}
        partition_id: {$ref: "#/components/schemas/PartitionID"}
        offset: {$ref: "#/components/schemas/Offset"}
        delay_seconds: {type: number, description: How long to wait before the next delivery.}
        release: {type: boolean, description: Does not count the delivery as a failure.}
    NackResponse:
      type: object
      required: [success, dead_letter]
      properties:
        success: {type: boolean}
        dead_letter: {type: boolean, description: Whether the message became a dead letter.}
    OffsetsRequest:
      type: object
      properties:
        partitions: {type: array, maxItems: 1000, items: {$ref: "#/components/schemas/TopicPartition"}}
    TopicPartition:
      type: object
      required: [topic_id]
      properties:
        topic_id: {$ref: "#/components/schemas/TopicID"}
        partition_id: {$ref: "#/components/schemas/PartitionID"}
    OffsetsResponse:
      type: object
      required: [offsets]
      properties:
        offsets: {type: array, items: {$ref: "#/components/schemas/PartitionEnd"}}
    PartitionEnd:
      type: object
      required: [topic_id, partition_id, next_offset, last_offset]
      properties:
        topic_id: {$ref: "#/components/schemas/TopicID"}
        partition_id: {type: integer}
        next_offset: {$ref: "#/components/schemas/Offset"}
        last_offset: {type: [integer, "null"], format: int64, description: Null if there never was a message.}

    JsonRpcMessage:
      type: object
      required: [jsonrpc]
      properties:
        jsonrpc: {type: string, enum: ["2.0"]}
        id: {type: [string, number, "null"]}
        method: {type: string}
        params: {}
        result: {}
        error: {type: object}
      examples:
        - {jsonrpc: "2.0", id: 1, method: tools/list}
    ResourceMetadata:
      type: object
      required: [resource, resource_name, bearer_methods_supported]
      properties:
        resource: {type: string}
        resource_name: {type: string}
        authorization_servers: {type: array, items: {type: string}}
        scopes_supported: {type: array, items: {type: string}}
        bearer_methods_supported: {type: array, items: {type: string}}

    HealthStatus: {type: string, enum: [healthy, degraded, starting, stopping]}
    Health:
      type: object
      required: [status, version, revision, api_version]
      properties:
        status: {$ref: "#/components/schemas/HealthStatus"}
        version: {type: string}
        revision: {type: string}
        api_version: {type: string}
        features: {type: array, items: {type: string}, description: The request fields of newer releases that every node observes.}
        cut_off: {type: boolean, description: The responding node is cut off from its cluster.}
        stalled: {type: array, items: {$ref: "#/components/schemas/StalledReplica"}}
        broken_links: {type: array, items: {$ref: "#/components/schemas/BrokenLink"}}
        disk_stalled: {type: boolean, description: A write or sync of the data directory's disk hangs.}
        root_password_file: {type: string, description: Only for callers on the same host.}
        alarms:
          type: array
          description: Only for callers on the same host and the roles `dba` and `monitor`.
          items: {$ref: "#/components/schemas/Alarm"}
    Alarm:
      type: object
      required: [storage, code, message, since]
      properties:
        storage: {type: string}
        code: {type: string}
        message: {type: string}
        since: {type: string, format: date-time}
    ClusterHealth:
      type: object
      required: [status, cluster, node, nodes, shards]
      properties:
        status: {$ref: "#/components/schemas/HealthStatus"}
        cluster: {type: string, description: The cluster's id.}
        node: {type: integer, description: The responding node.}
        nodes: {type: array, items: {$ref: "#/components/schemas/ClusterNode"}}
        shards: {type: array, items: {$ref: "#/components/schemas/ClusterShard"}}
        cut_off: {type: boolean, description: The responding node is cut off from its cluster.}
        stalled: {type: array, items: {$ref: "#/components/schemas/StalledReplica"}}
        broken_links: {type: array, items: {$ref: "#/components/schemas/BrokenLink"}}
        took: {$ref: "#/components/schemas/Took"}
    StalledReplica:
      type: object
      required: [shard, node]
      properties:
        shard: {type: integer}
        node: {type: integer, description: A running node that has lost contact with the shard's leader.}
    BrokenLink:
      type: object
      required: [from, to]
      properties:
        from: {type: integer}
        to: {type: integer, description: A running node whose port for requests the other can't reach.}
    ClusterNode:
      type: object
      required: [node, answers, leads]
      properties:
        node: {type: integer}
        answers: {type: boolean}
        leads: {type: integer, description: The number of shards that it leads.}
    ClusterShard:
      type: object
      required: [shard, leader, term, held]
      properties:
        shard: {type: integer}
        leader: {type: integer, description: 0 if unknown.}
        term: {type: integer, format: int64}
        held: {type: boolean, description: Whether the responding node has a replica.}
    DoctorReport:
      type: object
      required: [findings, fine]
      properties:
        findings: {type: array, items: {$ref: "#/components/schemas/Finding"}}
        fine: {type: array, items: {type: string}, description: The checks that found nothing.}
        took: {$ref: "#/components/schemas/Took"}
    Finding:
      type: object
      required: [urgency, about, problem, advice]
      properties:
        urgency: {type: string, enum: [urgent, soon, hint]}
        about: {type: string}
        problem: {type: string}
        advice: {type: string}
        sql: {type: string}
