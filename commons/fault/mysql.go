package fault

// MySQLNumber is an error number of the MySQL protocol, such as 1062 for a duplicate key. Drivers
// choose their exception types by it. Each [Code] has a default number; an [Error] may have a more
// specific one, set with [Error.WithMySQL].
type MySQLNumber uint16

// The MySQL error numbers that the server sends. The values are MySQL's own.
const (
	MySQLDatabaseExists        MySQLNumber = 1007
	MySQLDropUnknownDatabase   MySQLNumber = 1008
	MySQLStorageError          MySQLNumber = 1030
	MySQLTooManyConnections    MySQLNumber = 1040
	MySQLBadHandshake          MySQLNumber = 1043
	MySQLAccessDenied          MySQLNumber = 1045
	MySQLNoDatabase            MySQLNumber = 1046
	MySQLUnknownCommand        MySQLNumber = 1047
	MySQLColumnNotNull         MySQLNumber = 1048
	MySQLUnknownDatabase       MySQLNumber = 1049
	MySQLTableExists           MySQLNumber = 1050
	MySQLDropUnknownTable      MySQLNumber = 1051
	MySQLShutdown              MySQLNumber = 1053
	MySQLUnknownColumn         MySQLNumber = 1054
	MySQLDuplicateColumn       MySQLNumber = 1060
	MySQLDuplicateIndex        MySQLNumber = 1061
	MySQLDuplicateKey          MySQLNumber = 1062
	MySQLSyntax                MySQLNumber = 1064
	MySQLEmptyQuery            MySQLNumber = 1065
	MySQLDropUnknownKey        MySQLNumber = 1091
	MySQLUnknownConnection     MySQLNumber = 1094
	MySQLKillDenied            MySQLNumber = 1095
	MySQLResultTooBig          MySQLNumber = 1104
	MySQLUnknownError          MySQLNumber = 1105
	MySQLTableFull             MySQLNumber = 1114
	MySQLTableAccessDenied     MySQLNumber = 1142
	MySQLUnknownTable          MySQLNumber = 1146
	MySQLPacketTooLarge        MySQLNumber = 1153
	MySQLPacketsOutOfOrder     MySQLNumber = 1156
	MySQLTooManyRows           MySQLNumber = 1172
	MySQLUnsafeUpdate          MySQLNumber = 1175
	MySQLNoFullTextIndex       MySQLNumber = 1191
	MySQLUnknownVariable       MySQLNumber = 1193
	MySQLLockWaitTimeout       MySQLNumber = 1205
	MySQLWrongArguments        MySQLNumber = 1210
	MySQLDeadlock              MySQLNumber = 1213
	MySQLCannotAddForeignKey   MySQLNumber = 1215
	MySQLUserLimit             MySQLNumber = 1226
	MySQLWrongVariableValue    MySQLNumber = 1231
	MySQLNotSupported          MySQLNumber = 1235
	MySQLUnknownStatement      MySQLNumber = 1243
	MySQLAuthNotSupported      MySQLNumber = 1251
	MySQLOutOfRange            MySQLNumber = 1264
	MySQLTruncatedValue        MySQLNumber = 1292
	MySQLTemporaryError        MySQLNumber = 1297
	MySQLUnknownTimeZone       MySQLNumber = 1298
	MySQLUnknownSavepoint      MySQLNumber = 1305
	MySQLInterrupted           MySQLNumber = 1317
	MySQLInvalidView           MySQLNumber = 1356
	MySQLNoDefault             MySQLNumber = 1364
	MySQLIncorrectValue        MySQLNumber = 1366
	MySQLTooManyPlaceholders   MySQLNumber = 1390
	MySQLDataTooLong           MySQLNumber = 1406
	MySQLWrongFunctionValue    MySQLNumber = 1411
	MySQLNoOpenCursor          MySQLNumber = 1421
	MySQLRowIsReferenced       MySQLNumber = 1451
	MySQLNoReferencedRow       MySQLNumber = 1452
	MySQLTooManyStatements     MySQLNumber = 1461
	MySQLSignal                MySQLNumber = 1644
	MySQLResultOutOfRange      MySQLNumber = 1690
	MySQLReadOnlyTransaction   MySQLNumber = 1792
	MySQLDuplicateForeignKey   MySQLNumber = 1826
	MySQLMalformedPacket       MySQLNumber = 1835
	MySQLQueryTimeout          MySQLNumber = 3024
	MySQLWrongLockName         MySQLNumber = 3057
	MySQLNamedLockDeadlock     MySQLNumber = 3058
	MySQLGeneratedColumnValue  MySQLNumber = 3105
	MySQLAccountLocked         MySQLNumber = 3118
	MySQLInsecureTransport     MySQLNumber = 3159
	MySQLUnresolvedTableLock   MySQLNumber = 3568
	MySQLDuplicateTableLock    MySQLNumber = 3569
	MySQLLockNoWait            MySQLNumber = 3572
	MySQLDropReferencedTable   MySQLNumber = 3730
	MySQLCheckViolation        MySQLNumber = 3819
	MySQLDisconnectedWhileIdle MySQLNumber = 4031
)

// mysqlNumbers has the default number of each code. Codes that MySQL has no equivalent for are
// absent, and get MySQLUnknownError.
var mysqlNumbers = map[Code]MySQLNumber{
	InvalidSQL:            MySQLSyntax,
	EmptySQL:              MySQLEmptyQuery,
	Unsupported:           MySQLNotSupported,
	TableNotFound:         MySQLUnknownTable,
	ColumnNotFound:        MySQLUnknownColumn,
	NamespaceNotFound:     MySQLUnknownDatabase,
	AlreadyExists:         MySQLTableExists,
	DuplicateKey:          MySQLDuplicateKey,
	NotNullViolation:      MySQLColumnNotNull,
	CheckViolation:        MySQLCheckViolation,
	ForeignKeyViolation:   MySQLNoReferencedRow,
	Raised:                MySQLSignal,
	UndoConflict:          MySQLUnknownError,
	TypeMismatch:          MySQLIncorrectValue,
	ValueOutOfRange:       MySQLOutOfRange,
	InvalidParameter:      MySQLWrongArguments,
	MalformedRequest:      MySQLMalformedPacket,
	AuthRequired:          MySQLAccessDenied,
	InvalidCredentials:    MySQLAccessDenied,
	TokenExpired:          MySQLAccessDenied,
	AccountLocked:         MySQLAccountLocked,
	AccountSuspended:      MySQLAccountLocked,
	MFARequired:           MySQLAccessDenied,
	IssuerUnavailable:     MySQLTemporaryError,
	PermissionDenied:      MySQLTableAccessDenied,
	RateLimitExceeded:     MySQLUserLimit,
	PayloadTooLarge:       MySQLPacketTooLarge,
	ResultTooLarge:        MySQLResultTooBig,
	StatementTimeout:      MySQLQueryTimeout,
	Cancelled:             MySQLInterrupted,
	QueryKilled:           MySQLInterrupted,
	TransactionConflict:   MySQLDeadlock,
	CrossShardTransaction: MySQLNotSupported,
	NotLeader:             MySQLTemporaryError,
	NoQuorum:              MySQLTemporaryError,
	ForwardFailed:         MySQLTemporaryError,
	ModelUnavailable:      MySQLTemporaryError,
	StorageUnavailable:    MySQLTemporaryError,
	StorageFull:           MySQLTableFull,
	QuotaExceeded:         MySQLUserLimit,
	Corruption:            MySQLStorageError,
	ShuttingDown:          MySQLShutdown,
}

// MySQL returns the error number that MySQL clients receive for c, unless the error has its own.
func (c Code) MySQL() MySQLNumber {
	if n, ok := mysqlNumbers[c]; ok {
		return n
	}
	return MySQLUnknownError
}

// WithMySQL returns a copy of e that MySQL clients receive with the number n. Other protocols are
// not affected.
func (e *Error) WithMySQL(n MySQLNumber) *Error {
	c := *e
	c.mysql = n
	return &c
}

// MySQL returns the error number that MySQL clients receive for e.
func (e *Error) MySQL() MySQLNumber {
	if e.mysql != 0 {
		return e.mysql
	}
	return e.Code.MySQL()
}

// WithMySQLMessage returns a copy of e that MySQL clients receive with another message. It is for
// the messages of MySQL that clients parse. [Wrap] drops it, since the new message says more.
func (e *Error) WithMySQLMessage(message string) *Error {
	c := *e
	c.mysqlMessage = message
	return &c
}

// MySQLMessage returns the message that MySQL clients receive for e.
func (e *Error) MySQLMessage() string {
	if e.mysqlMessage != "" {
		return e.mysqlMessage
	}
	return e.Message
}

// SQLState returns the five-character SQLSTATE that MySQL sends with n.
func (n MySQLNumber) SQLState() string {
	switch n {
	case MySQLTooManyConnections, MySQLAuthNotSupported:
		return "08004"
	case MySQLBadHandshake, MySQLUnknownCommand, MySQLShutdown, MySQLPacketTooLarge,
		MySQLPacketsOutOfOrder:
		return "08S01"
	case MySQLDataTooLong:
		return "22001"
	case MySQLOutOfRange, MySQLResultOutOfRange:
		return "22003"
	case MySQLTruncatedValue:
		return "22007"
	case MySQLColumnNotNull, MySQLDuplicateKey, MySQLRowIsReferenced, MySQLNoReferencedRow:
		return "23000"
	case MySQLReadOnlyTransaction:
		return "25006"
	case MySQLAccessDenied:
		return "28000"
	case MySQLNoDatabase:
		return "3D000"
	case MySQLDeadlock:
		return "40001"
	case MySQLUnknownDatabase, MySQLDuplicateIndex, MySQLSyntax, MySQLEmptyQuery,
		MySQLDropUnknownKey, MySQLResultTooBig, MySQLTableAccessDenied, MySQLUserLimit,
		MySQLWrongVariableValue, MySQLNotSupported, MySQLUnknownSavepoint, MySQLTooManyStatements,
		MySQLTooManyRows, MySQLWrongLockName:
		return "42000"
	case MySQLTableExists:
		return "42S01"
	case MySQLDropUnknownTable, MySQLUnknownTable:
		return "42S02"
	case MySQLDuplicateColumn:
		return "42S21"
	case MySQLUnknownColumn:
		return "42S22"
	case MySQLSignal:
		return "45000"
	case MySQLInterrupted:
		return "70100"
	}
	return "HY000"
}
