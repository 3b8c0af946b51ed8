package mysql

// Capability flags, which the server offers in its greeting and the client selects from.
const (
	capLongPassword     = 1 << 0
	capFoundRows        = 1 << 1
	capLongFlag         = 1 << 2
	capConnectWithDB    = 1 << 3
	capProtocol41       = 1 << 9
	capInteractive      = 1 << 10
	capSSL              = 1 << 11
	capTransactions     = 1 << 13
	capSecureConnection = 1 << 15
	capMultiStatements  = 1 << 16
	capMultiResults     = 1 << 17
	capPSMultiResults   = 1 << 18
	capPluginAuth       = 1 << 19
	capConnectAttrs     = 1 << 20
	capLongAuthData     = 1 << 21

	serverCapabilities = capLongPassword | capFoundRows | capLongFlag | capConnectWithDB |
		capProtocol41 | capInteractive | capSSL | capTransactions | capSecureConnection |
		capMultiStatements | capMultiResults | capPSMultiResults | capPluginAuth | capConnectAttrs |
		capLongAuthData
)

// Status flags in OK and EOF packets.
const (
	statusInTransaction      = 1 << 0
	statusAutocommit         = 1 << 1
	statusMoreResults        = 1 << 3
	statusNoBackslashEscapes = 1 << 9
)

// The first byte of a command.
const (
	comQuit            = 0x01
	comInitDB          = 0x02
	comQuery           = 0x03
	comFieldList       = 0x04
	comStatistics      = 0x09
	comProcessKill     = 0x0c
	comPing            = 0x0e
	comChangeUser      = 0x11
	comStmtPrepare     = 0x16
	comStmtExecute     = 0x17
	comStmtLongData    = 0x18
	comStmtClose       = 0x19
	comStmtReset       = 0x1a
	comSetOption       = 0x1b
	comStmtFetch       = 0x1c
	comResetConnection = 0x1f
)

// The first byte of a response, and the marker of NULL in a text row.
const (
	headerOK         = 0x00
	headerAuthData   = 0x01
	headerEOF        = 0xfe
	headerAuthSwitch = 0xfe
	headerError      = 0xff
	nullValue        = 0xfb
)

// fieldType is the type of a column or parameter.
type fieldType byte

const (
	typeOldDecimal fieldType = 0
	typeTiny       fieldType = 1
	typeShort      fieldType = 2
	typeLong       fieldType = 3
	typeFloat      fieldType = 4
	typeDouble     fieldType = 5
	typeNull       fieldType = 6
	typeTimestamp  fieldType = 7
	typeLongLong   fieldType = 8
	typeInt24      fieldType = 9
	typeDate       fieldType = 10
	typeTime       fieldType = 11
	typeDateTime   fieldType = 12
	typeYear       fieldType = 13
	typeVarchar    fieldType = 15
	typeBit        fieldType = 16
	typeJSON       fieldType = 245
	typeDecimal    fieldType = 246
	typeEnum       fieldType = 247
	typeSet        fieldType = 248
	typeTinyBlob   fieldType = 249
	typeMediumBlob fieldType = 250
	typeLongBlob   fieldType = 251
	typeBlob       fieldType = 252
	typeVarString  fieldType = 253
	typeString     fieldType = 254
)

// Flags of a column.
const (
	flagNotNull       = 1 << 0
	flagPrimaryKey    = 1 << 1
	flagBlob          = 1 << 4
	flagUnsigned      = 1 << 5
	flagBinary        = 1 << 7
	flagEnum          = 1 << 8
	flagAutoIncrement = 1 << 9
)

// Collation ids.
const (
	collationBinary  = 63
	collationUTF8MB4 = 255 // utf8mb4_0900_ai_ci
)
