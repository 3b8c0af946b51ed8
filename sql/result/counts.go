package result

// WriteCounts are the numbers that MySQL reports for a write besides the affected rows. They are
// only complete if Env.MySQL is set.
type WriteCounts struct {
	// InsertID is the first AUTO_INCREMENT value that the statement generated for an inserted row.
	// Without one, it is the value in the last row that an INSERT inserted or updated, or else 0.
	InsertID uint64
	// Generated is set if InsertID was generated. Without a generated value, one that was passed to
	// LAST_INSERT_ID(expr) counts as such, also in a query.
	Generated bool
	// Unchanged counts the rows that an UPDATE or ON DUPLICATE KEY UPDATE left as they were.
	Unchanged int64
	// Replaced counts the rows that a REPLACE deleted or changed.
	Replaced int64
}
