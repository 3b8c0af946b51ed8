package fault

import "net/http"

// Code identifies a class of error. Codes are sent to clients, so their text never
// changes.
type Code string

// The error codes that a client can receive. [Code.Info] describes each one.
const (
	InvalidSQL            Code = "INVALID_SQL"
	EmptySQL              Code = "EMPTY_SQL"
	Unsupported           Code = "UNSUPPORTED"
	TableNotFound         Code = "TABLE_NOT_FOUND"
	ColumnNotFound        Code = "COLUMN_NOT_FOUND"
	NamespaceNotFound     Code = "NAMESPACE_NOT_FOUND"
	NotFound              Code = "NOT_FOUND"
	AlreadyExists         Code = "ALREADY_EXISTS"
	AlreadyApplied        Code = "ALREADY_APPLIED"
	NotEmpty              Code = "NOT_EMPTY"
	InUse                 Code = "IN_USE"
	DuplicateKey          Code = "DUPLICATE_KEY"
	NotNullViolation      Code = "NOT_NULL_VIOLATION"
	CheckViolation        Code = "CHECK_VIOLATION"
	ForeignKeyViolation   Code = "FOREIGN_KEY_VIOLATION"
	UndoConflict          Code = "UNDO_CONFLICT"
	TypeMismatch          Code = "TYPE_MISMATCH"
	ValueOutOfRange       Code = "VALUE_OUT_OF_RANGE"
	InvalidParameter      Code = "INVALID_PARAMETER"
	MalformedRequest      Code = "MALFORMED_REQUEST"
	AuthRequired          Code = "AUTH_REQUIRED"
	InvalidCredentials    Code = "INVALID_CREDENTIALS"
	TokenExpired          Code = "TOKEN_EXPIRED"
	AccountLocked         Code = "ACCOUNT_LOCKED"
	AccountSuspended      Code = "ACCOUNT_SUSPENDED"
	MFARequired           Code = "MFA_REQUIRED"
	PasswordRequired      Code = "PASSWORD_REQUIRED"
	IssuerUnavailable     Code = "ISSUER_UNAVAILABLE"
	PermissionDenied      Code = "PERMISSION_DENIED"
	UserRequired          Code = "USER_REQUIRED"
	UserNotFound          Code = "USER_NOT_FOUND"
	GroupNotFound         Code = "GROUP_NOT_FOUND"
	LiveSharedTable       Code = "LIVE_SHARED_TABLE"
	LiveUnsupportedQuery  Code = "LIVE_UNSUPPORTED_QUERY"
	SubscriptionLimit     Code = "SUBSCRIPTION_LIMIT"
	SlowConsumer          Code = "SLOW_CONSUMER"
	CursorTooOld          Code = "CURSOR_TOO_OLD"
	CursorExpired         Code = "CURSOR_EXPIRED"
	OffsetOutOfRange      Code = "OFFSET_OUT_OF_RANGE"
	RateLimitExceeded     Code = "RATE_LIMIT_EXCEEDED"
	PayloadTooLarge       Code = "PAYLOAD_TOO_LARGE"
	ResultTooLarge        Code = "RESULT_TOO_LARGE"
	StatementTimeout      Code = "STATEMENT_TIMEOUT"
	Cancelled             Code = "CANCELLED"
	QueryKilled           Code = "QUERY_KILLED"
	TransactionConflict   Code = "TRANSACTION_CONFLICT"
	CrossShardTransaction Code = "CROSS_SHARD_TRANSACTION"
	NotLeader             Code = "NOT_LEADER"
	NoQuorum              Code = "NO_QUORUM"
	ForwardFailed         Code = "FORWARD_FAILED"
	ModelUnavailable      Code = "MODEL_UNAVAILABLE"
	StorageUnavailable    Code = "STORAGE_UNAVAILABLE"
	StorageFull           Code = "STORAGE_FULL"
	FileNotFound          Code = "FILE_NOT_FOUND"
	FileTooLarge          Code = "FILE_TOO_LARGE"
	QuotaExceeded         Code = "QUOTA_EXCEEDED"
	PreconditionFailed    Code = "PRECONDITION_FAILED"
	Corruption            Code = "CORRUPTION"
	ShuttingDown          Code = "SHUTTING_DOWN"
	Internal              Code = "INTERNAL"
	Raised                Code = "RAISED"
)

// Info describes one error code.
type Info struct {
	Code      Code
	HTTP      int    // status of an HTTP response with this error
	Close     int    // WebSocket close code, if the error ends a connection
	Retryable bool   // whether the same request may succeed later
	Summary   string // one-sentence description for the docs and system.error_codes
}

// WebSocket close codes used by the table (RFC 6455, section 7.4).
const (
	closePolicy   = 1008
	closeTooBig   = 1009
	closeInternal = 1011
	closeRestart  = 1012
	closeLater    = 1013
	closeBadData  = 1007
)

var table = []Info{
	{InvalidSQL, http.StatusBadRequest, closePolicy, false,
		"The statement has a syntax error or is semantically invalid."},
	{EmptySQL, http.StatusBadRequest, closePolicy, false,
		"The request contains no statement."},
	{Unsupported, http.StatusBadRequest, closePolicy, false,
		"The statement, clause or function is recognized but not supported."},
	{TableNotFound, http.StatusNotFound, closePolicy, false,
		"The table does not exist, or the caller is not allowed to see it."},
	{ColumnNotFound, http.StatusBadRequest, closePolicy, false,
		"The column does not exist in any table that the statement uses."},
	{NamespaceNotFound, http.StatusNotFound, closePolicy, false,
		"The namespace does not exist."},
	{NotFound, http.StatusNotFound, closePolicy, false,
		"The job, live query, storage, index, flow, topic, procedure or backup does not exist."},
	{AlreadyExists, http.StatusConflict, closePolicy, false,
		"An object with that name already exists."},
	{AlreadyApplied, http.StatusConflict, closePolicy, false,
		"A numbered request was applied, but its result is gone. Treat it as a success."},
	{NotEmpty, http.StatusConflict, closePolicy, false,
		"The namespace still contains tables; drop them first or use CASCADE."},
	{InUse, http.StatusConflict, closePolicy, false,
		"The object is still in use."},
	{DuplicateKey, http.StatusConflict, closePolicy, false,
		"A row with the same primary or unique key already exists."},
	{NotNullViolation, http.StatusBadRequest, closePolicy, false,
		"A NOT NULL column was given no value."},
	{CheckViolation, http.StatusBadRequest, closePolicy, false,
		"The row violates a CHECK constraint."},
	{ForeignKeyViolation, http.StatusConflict, closePolicy, false,
		"The row refers to a row that does not exist, or other rows still refer to it."},
	{UndoConflict, http.StatusConflict, closePolicy, false,
		"Rows of the label were changed since; the message names them, and nothing was undone."},
	{Raised, http.StatusBadRequest, closePolicy, false,
		"A procedure ended with RAISE, whose text is the message; the call wrote nothing."},
	{TypeMismatch, http.StatusBadRequest, closePolicy, false,
		"A value can't be converted to the type of its column."},
	{ValueOutOfRange, http.StatusBadRequest, closePolicy, false,
		"A value is outside the range of its type."},
	{InvalidParameter, http.StatusBadRequest, closePolicy, false,
		"A parameter, option or setting is missing, unknown or out of range."},
	{MalformedRequest, http.StatusBadRequest, closeBadData, false,
		"The request is not valid JSON or UTF-8, or contains a duplicate key."},
	{AuthRequired, http.StatusUnauthorized, closePolicy, false,
		"The request has no credentials."},
	{InvalidCredentials, http.StatusUnauthorized, closePolicy, false,
		"The user, password or token is wrong."},
	{TokenExpired, http.StatusUnauthorized, closePolicy, false,
		"The token has expired; refresh it."},
	{AccountLocked, http.StatusForbidden, closePolicy, true,
		"Too many logins have failed; try again later."},
	{AccountSuspended, http.StatusForbidden, closePolicy, false,
		"A dba or service has suspended the account with ACCOUNT LOCK."},
	{MFARequired, http.StatusUnauthorized, closePolicy, false,
		"The account has a second factor; repeat the login with a code."},
	{PasswordRequired, http.StatusConflict, closePolicy, false,
		"An account has the address, but has not proven it; repeat the sign-in with its password, " +
			"or without ask_password to get a new account."},
	{IssuerUnavailable, http.StatusServiceUnavailable, closeLater, true,
		"The token can't be checked because its issuer's signing keys can't be fetched."},
	{PermissionDenied, http.StatusForbidden, closePolicy, false,
		"The caller's role does not allow this operation."},
	{UserRequired, http.StatusBadRequest, closePolicy, false,
		"The statement uses a USER table without specifying a user; use EXECUTE AS USER or X-USER-ID."},
	{UserNotFound, http.StatusNotFound, closePolicy, false,
		"The user does not exist."},
	{GroupNotFound, http.StatusNotFound, closePolicy, false,
		"The group does not exist, or the caller is not a member of it."},
	{LiveSharedTable, http.StatusBadRequest, closePolicy, false,
		"SHARED tables don't support live queries; poll the table, or use a USER table."},
	{LiveUnsupportedQuery, http.StatusBadRequest, closePolicy, false,
		"The query can't run as a live query."},
	{SubscriptionLimit, http.StatusTooManyRequests, closePolicy, true,
		"The connection, user or server has too many live queries; close some, or retry later."},
	{SlowConsumer, http.StatusTooManyRequests, closeLater, true,
		"The client read too slowly and was disconnected; resume from the cursor."},
	{CursorTooOld, http.StatusConflict, closePolicy, false,
		"The cursor is older than the retained history; subscribe again without a cursor."},
	{CursorExpired, http.StatusConflict, closePolicy, false,
		"Sent instead of `CURSOR_TOO_OLD` to clients of the Rust KalamDB; subscribe again " +
			"without a cursor."},
	{OffsetOutOfRange, http.StatusBadRequest, closePolicy, false,
		"The offset is not in the topic's partition, or was never delivered to the consumer group."},
	{RateLimitExceeded, http.StatusTooManyRequests, closeLater, true,
		"Too many requests; retry after the delay given in Retry-After."},
	{PayloadTooLarge, http.StatusRequestEntityTooLarge, closeTooBig, false,
		"The request, statement or row exceeds its size limit."},
	{ResultTooLarge, http.StatusBadRequest, closeTooBig, false,
		"The result, or the memory needed to compute it, exceeds its limit; add a LIMIT."},
	{StatementTimeout, http.StatusServiceUnavailable, closeLater, true,
		"The statement exceeded its timeout."},
	{Cancelled, http.StatusServiceUnavailable, closeLater, true,
		"The client disconnected, or the statement was cancelled."},
	{QueryKilled, http.StatusConflict, closePolicy, false,
		"The statement was stopped with KILL QUERY; none of its changes were written."},
	{TransactionConflict, http.StatusConflict, closePolicy, true,
		"Another write changed the same rows; retry the transaction."},
	{CrossShardTransaction, http.StatusBadRequest, closePolicy, false,
		"The transaction touches more than one shard."},
	{NotLeader, http.StatusServiceUnavailable, closeLater, true,
		"This node is not the shard's leader."},
	{NoQuorum, http.StatusServiceUnavailable, closeLater, true,
		"Too few of the shard's nodes are responding to form a majority."},
	{ForwardFailed, http.StatusServiceUnavailable, closeLater, true,
		"The node that holds the shard could not be reached."},
	{ModelUnavailable, http.StatusServiceUnavailable, closeLater, true,
		"The provider of a model is overloaded or not responding."},
	{StorageUnavailable, http.StatusServiceUnavailable, closeLater, true,
		"The storage is not responding."},
	{StorageFull, http.StatusServiceUnavailable, closeLater, true,
		"The disk or storage is full."},
	{FileNotFound, http.StatusNotFound, closePolicy, false,
		"The file does not exist."},
	{FileTooLarge, http.StatusRequestEntityTooLarge, closeTooBig, false,
		"The file exceeds the size limit."},
	{QuotaExceeded, http.StatusTooManyRequests, closePolicy, false,
		"The quota has been reached."},
	{PreconditionFailed, http.StatusPreconditionFailed, closePolicy, false,
		"The file does not satisfy the If-Match or If-None-Match condition."},
	{Corruption, http.StatusInternalServerError, closeInternal, false,
		"Stored data is corrupted."},
	{ShuttingDown, http.StatusServiceUnavailable, closeRestart, true,
		"The server is shutting down; reconnect."},
	{Internal, http.StatusInternalServerError, closeInternal, false,
		"An internal error occurred; see the server's log for details."},
}

var byCode = func() map[Code]Info {
	m := make(map[Code]Info, len(table))
	for _, i := range table {
		m[i.Code] = i
	}
	return m
}()

// Table returns a copy of the list of all error codes, in documentation order.
func Table() []Info { return append([]Info(nil), table...) }

// Info returns the description of c, or that of [Internal] if c is unknown.
func (c Code) Info() Info {
	if i, ok := byCode[c]; ok {
		return i
	}
	return byCode[Internal]
}
