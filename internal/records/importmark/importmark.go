// Package importmark defines how the record of a request says that its rows were imported, so that
// flows don't answer them again. The marks are stored as negative depths, which release 0.4 reads
// as 0; see docs/format/flows.md. It has no state and starts no goroutines.
package importmark

const (
	// Owner is the depth of an import, copy or restore of all of an owner's rows.
	Owner = -2
	// File is the depth of an import into one table.
	File = -3
	// OwnFile is File for the role user. It counts only for rows that no other user can read.
	OwnFile = -4
	// RequestPrefix begins the id of a request that asks for the depth File or OwnFile.
	RequestPrefix = "kalam-import-"
)
