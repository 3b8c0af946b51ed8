package wire

import (
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
)

// Paths of the HTTP API.
const (
	PathSQL     = "/v1/api/sql"
	PathLogin   = "/v1/api/auth/login"
	PathRefresh = "/v1/api/auth/refresh"
	PathLogout  = "/v1/api/auth/logout"
	PathSetup   = "/v1/api/auth/setup"
	PathMe      = "/v1/api/auth/me"
	PathStatus  = "/v1/api/auth/status"
	PathHealth  = "/v1/api/healthcheck"
	PathLive    = "/healthz"
	PathReady   = "/readyz"
	PathCluster = "/v1/api/cluster/health"
	PathMetrics = "/metrics"
	PathWS      = "/v1/ws"
	PathMux     = "/v1/mux"     // upgrades to a connection for concurrent requests to PathSQL
	PathFiles   = "/v1/files/"  // followed by namespace/path
	PathUploads = "/v1/uploads" // tus 1.0
	PathExports = "/v1/api/exports"
	PathConsume = "/v1/api/topics/consume"
	PathAck     = "/v1/api/topics/ack"
	PathExtend  = "/v1/api/topics/extend"
	PathNack    = "/v1/api/topics/nack"
	PathOffsets = "/v1/api/topics/latest-offsets"
)

// HTTP headers that the server uses.
const (
	HeaderUserID         = "X-USER-ID"       // the acting user
	HeaderGroupID        = "X-Group-ID"      // same as SQLRequest.Group
	HeaderMinSeq         = "X-Min-Seq"       // a read waits until this seq is applied
	HeaderIdempotencyKey = "Idempotency-Key" // same as SQLRequest.RequestID
	HeaderRequestID      = "X-Request-ID"    // identifies a request in responses and logs
	HeaderTraceparent    = "traceparent"     // W3C Trace Context; used the same way
	// HeaderRetry is "true" on an automatic retry, after a request got no response or a
	// retryable error. If the retry fails with a non-retryable error, that error
	// becomes the final outcome for its RequestID.
	HeaderRetry = "X-Retry"
	// HeaderTypes selects how results name types and format times: TypesOwn or
	// TypesPublic. The default depends on the setting live.public_clients.
	HeaderTypes = "X-Types"
	// HeaderNode, in a cluster's response to statements, is the number of the node that leads the
	// shard of the request's user or group. Clients repeat it in their next request for that owner,
	// so that a proxy can route on it. The server ignores it in requests.
	HeaderNode = "X-Kalam-Node"
	// HeaderNodeURL is that node's cluster.advertise_url, if it has one.
	HeaderNodeURL = "X-Kalam-Node-URL"
)

// Values of HeaderTypes.
const (
	TypesOwn    = "own"    // the format that this package describes
	TypesPublic = "public" // the format that clients of the Rust KalamDB expect
)

// Status is the outcome of a request or statement.
type Status string

// The values of [Status].
const (
	Success Status = "success"
	Failure Status = "error"
)

// SQLRequest is the body of POST PathSQL.
type SQLRequest struct {
	SQL         string `json:"sql"`
	Params      []any  `json:"params,omitempty"`
	NamespaceID string `json:"namespace_id,omitempty"`
	// Group is the id of the group whose rows plain table names refer to. If it is
	// empty, they refer to the acting user's own rows.
	Group     string `json:"group,omitempty"`
	RequestID string `json:"request_id,omitempty"`
	// ReadOnly makes every statement that would change something fail with PERMISSION_DENIED.
	ReadOnly bool `json:"read_only,omitempty"`
	// Label is recorded with the request's changes. Send it only to a server with FeatureLabel.
	Label string `json:"label,omitempty"`
	// DryRun commits nothing, and fills SQLResponse.Changes. Send it only to a server with
	// FeatureDryRun, because others ignore it and commit.
	DryRun bool `json:"dry_run,omitempty"`

	// Statements replaces SQL and Params with a list of statements, each with its own
	// parameters. If Atomic is set, they run in one transaction.
	Statements []SQLStatement `json:"statements,omitempty"`
	Atomic     bool           `json:"atomic,omitempty"`
}

// SQLStatement is one element of SQLRequest.Statements.
type SQLStatement struct {
	SQL    string `json:"sql"`
	Params []any  `json:"params,omitempty"`
}

// SQLResponse is the response to a [SQLRequest]. After a failure, Results holds the
// results of the statements that completed before it.
type SQLResponse struct {
	Status    Status   `json:"status"`
	Results   []Result `json:"results"`
	Took      *Millis  `json:"took,omitempty"` // nil if the server omits it
	RequestID string   `json:"request_id,omitempty"`
	Warnings  []string `json:"warnings,omitempty"` // such as Unknown.String
	Error     *Error   `json:"error,omitempty"`
	// Changes lists what a dry run would have changed.
	Changes []RowChange `json:"changes,omitempty"`
}

// RowChange is a change that a dry run would make. OldRow is nil for an INSERT and NewRow for a
// DELETE. Both are nil if the caller may not read the table.
type RowChange struct {
	TableName string         `json:"table_name"`
	Operation string         `json:"operation"` // INSERT, UPDATE or DELETE
	OldRow    map[string]any `json:"old_row"`
	NewRow    map[string]any `json:"new_row"`
}

// The values of HealthResponse.Features.
const (
	FeatureDryRun = "dry_run"
	FeatureLabel  = "label"
)

// Result is the outcome of one statement.
type Result struct {
	Schema   []Column `json:"schema"`
	Rows     [][]any  `json:"rows"` // values in the order of Schema
	RowCount int64    `json:"row_count"`
	Message  string   `json:"message,omitempty"`
	AsUser   string   `json:"as_user,omitempty"` // the acting user
	Seq      string   `json:"seq,omitempty"`     // opaque; see HeaderMinSeq
	// Warnings describe likely mistakes, such as a failed conversion. They may quote values.
	Warnings []string `json:"warnings,omitempty"`
	// WarningSummaries has a line for each kind of warning that is worth logging, which names the
	// statement and has no values. It is nil without warnings, and before release 0.6.
	WarningSummaries []string `json:"warning_summaries,omitzero"`
}

// Column describes one column of a result.
type Column struct {
	Name     string `json:"name"`
	DataType string `json:"data_type"` // value.Kind.String
	Index    int    `json:"index"`
	Flags    []Flag `json:"flags,omitempty"`
}

// Flag is a property of a result's column.
type Flag string

// The flags.
const (
	PrimaryKey Flag = "pk"
	NotNull    Flag = "nn"
)

// Error is an error as it is sent to clients.
type Error struct {
	Code      fault.Code `json:"code"`
	Message   string     `json:"message"`
	Statement int        `json:"statement,omitempty"` // 1-based
	Position  int        `json:"position,omitempty"`  // 1-based byte offset in the whole SQL text
	Retryable bool       `json:"retryable"`

	// Reason is "account_deleted" if PathRefresh refuses a token because its account is gone.
	Reason string `json:"reason,omitempty"`

	// Details is only set between the nodes of a cluster. Clients never receive it.
	Details string `json:"details,omitempty"`
}

// ErrorOf converts err to the form that is sent to clients, which never includes the
// cause. It returns nil if err is nil.
func ErrorOf(err error) *Error {
	e := fault.From(err)
	if e == nil {
		return nil
	}
	return &Error{
		Code: e.Code, Message: e.Message, Statement: e.Statement, Position: e.Position,
		Retryable: e.Code.Info().Retryable,
	}
}

// Fault converts e back to a [fault.Error], for Go clients.
func (e *Error) Fault() *fault.Error {
	return fault.New(e.Code, "%s", e.Message).At(e.Statement, e.Position)
}

// ErrorResponse is the response body of a failed request to any path except PathSQL.
type ErrorResponse struct {
	Status Status `json:"status"` // always Failure
	Error  *Error `json:"error"`
}

// LoginRequest is the body of POST PathLogin.
type LoginRequest struct {
	User     string `json:"user"`
	Password string `json:"password"`
	Code     string `json:"code,omitempty"` // of the second factor, or a recovery code
}

// RefreshRequest is the body of POST PathRefresh, unless the refresh token is sent as a
// bearer token.
type RefreshRequest struct {
	RefreshToken string `json:"refresh_token"`
	// RefreshID is optional, and lets a client repeat the request after a lost response although
	// tokens rotate. It has 16 to 128 random characters of base64url.
	RefreshID string `json:"refresh_id,omitempty"`
}

// LogoutRequest is the body of POST PathLogout, which may be empty.
type LogoutRequest struct {
	Everywhere bool `json:"everywhere,omitempty"` // end all of the caller's logins
}

// SetupRequest is the body of POST PathSetup, which sets the root user's initial
// password. It works only once.
type SetupRequest struct {
	Password string `json:"password"`
}

// TokenResponse is the response to a login or refresh.
type TokenResponse struct {
	AccessToken      string    `json:"access_token"`
	RefreshToken     string    `json:"refresh_token"`
	ExpiresAt        time.Time `json:"expires_at"`
	RefreshExpiresAt time.Time `json:"refresh_expires_at"`
	AdminUIAccess    bool      `json:"admin_ui_access"` // whether the role may manage the server
	User             User      `json:"user"`
}

// User describes the caller's own account.
type User struct {
	ID    ident.UserID `json:"id"`
	Role  ident.Role   `json:"role"`
	Email string       `json:"email"`
	// EmailVerified is true once the user has used a link that was mailed to Email.
	EmailVerified bool `json:"email_verified,omitempty"`
	// EmailUnproven is true if that link was used without a login to the account, so that a code or
	// a provider does not open the account yet.
	EmailUnproven bool `json:"email_unproven,omitempty"`
	// Guest is true until an account that was created without credentials gets some.
	Guest bool `json:"guest,omitempty"`
	// TOTP is true if the account's logins need a second factor.
	TOTP bool `json:"totp,omitempty"`

	// CreatedAt and UpdatedAt are zero if the user has no account on this server.
	CreatedAt time.Time `json:"created_at,omitzero"`
	UpdatedAt time.Time `json:"updated_at,omitzero"`
}

// MeResponse is the response to GET PathMe.
type MeResponse struct {
	User
	ExpiresAt *time.Time `json:"expires_at,omitempty"` // when the request's token expires
}

// StatusResponse is the response to GET PathStatus.
type StatusResponse struct {
	NeedsSetup bool   `json:"needs_setup"` // the root user has no password yet
	Message    string `json:"message"`     // human-readable form of NeedsSetup
}

// Health is the state of a server.
type Health string

// The health states.
const (
	Healthy  Health = "healthy"
	Degraded Health = "degraded" // serving statements, but needs an operator's attention
	Starting Health = "starting"
	Stopping Health = "stopping"
)

// APIVersion is the version of the API that this package describes.
const APIVersion = "v1"

// HealthResponse is the response to GET PathHealth.
type HealthResponse struct {
	Status     Health `json:"status"`
	Version    string `json:"version"`
	Revision   string `json:"revision"`
	APIVersion string `json:"api_version"`
	// Features lists the fields of requests that the server, and all nodes of its cluster, observe
	// although an earlier release would ignore them.
	Features []string `json:"features,omitempty"`

	// RootPasswordFile is the path of the file with the root user's generated password.
	// It is sent only to callers on the same machine.
	RootPasswordFile string `json:"root_password_file,omitempty"`

	// Alarms lists problems that need attention. It is sent only to callers on the same
	// machine and to a dba.
	Alarms []Alarm `json:"alarms,omitempty"`
}

// Alarm is a problem that needs an operator's attention.
type Alarm struct {
	Storage string    `json:"storage"` // the storage that is failing
	Code    string    `json:"code"`
	Message string    `json:"message"`
	Since   time.Time `json:"since"`
}

// ClusterHealth is the response to GET PathCluster. Anyone can request it, so it
// identifies nodes and shards only by number.
type ClusterHealth struct {
	Status  Health         `json:"status"`
	Cluster string         `json:"cluster"` // the cluster's id
	Node    uint16         `json:"node"`    // the responding node
	Nodes   []ClusterNode  `json:"nodes"`
	Shards  []ClusterShard `json:"shards"`
}

// ClusterNode is the state of a node, as seen by the responding node.
type ClusterNode struct {
	Node    uint16 `json:"node"`
	Answers bool   `json:"answers"`
	Leads   int    `json:"leads"` // number of shards that it leads
}

// ClusterShard is the state of a shard, as seen by the responding node.
type ClusterShard struct {
	Shard  uint16 `json:"shard"`
	Leader uint16 `json:"leader"` // 0 if unknown
	Term   uint64 `json:"term"`
	Held   bool   `json:"held"` // whether the responding node has a replica
}
