package dispatch

import (
	"slices"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/sql/dialect"
)

// warnOfEarlier corrects the error of a repeated request that an outage has stopped. Such an error
// describes this attempt only, and may say that nothing was written while an earlier attempt is
// still in a log. Clients show only their last error, so the advice after the first semicolon is
// replaced with one that is true of all attempts.
func warnOfEarlier(err error, stmts []dialect.Statement) error {
	e := *fault.From(err)
	writes := slices.ContainsFunc(stmts, func(st dialect.Statement) bool { return !reads(st.Kind) })
	if !writes || e.Code != fault.NoQuorum && e.Code != fault.ShuttingDown {
		return err
	}
	cause, _, _ := strings.Cut(e.Message, "; ")
	e.Message = cause + "; this or an earlier attempt may have committed, or may still commit: " +
		"check before you write again, or repeat the request with the same request_id"
	return &e
}

func startsDataJob(k dialect.Kind) bool {
	switch k {
	case dialect.ImportUserData, dialect.CopyUser, dialect.EraseUser, dialect.DropBackup,
		dialect.RestoreDatabase, dialect.RestoreNamespace, dialect.RestoreUserData,
		dialect.RestoreShard, dialect.RestoreTable:
		return true
	}
	return false
}

// warnOfJobInTransaction returns a sink for a statement in a transaction that starts a job which
// changes data. It is not refused, because many MySQL drivers always have a transaction open.
func warnOfJobInTransaction(sink Sink) Sink {
	return func(res *Result) error {
		res.Warnings = append(slices.Clip(res.Warnings), res.Kind.String()+" runs outside the "+
			"transaction: it does not see uncommitted writes, and ROLLBACK does not undo it")
		return sink(res)
	}
}
