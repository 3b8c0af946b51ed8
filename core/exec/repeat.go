package exec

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
