package exec

import (
	"slices"

	"github.com/kalamdb/kalamdb-go/sql/dialect"
)

// warnOfJobInTransaction warns if a statement in a transaction has started a job that changes data.
// It is not refused, because many MySQL drivers always have a transaction open.
func warnOfJobInTransaction(res *Result) {
	switch res.Kind {
	case dialect.ImportUserData, dialect.CopyUser, dialect.EraseUser, dialect.DropBackup,
		dialect.RestoreDatabase, dialect.RestoreNamespace, dialect.RestoreUserData:
		res.Warnings = append(slices.Clip(res.Warnings), res.Kind.String()+" runs outside the "+
			"transaction: it does not see uncommitted writes, and ROLLBACK does not undo it")
	}
}
