package exec

import (
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/core/internal/request/transaction"
	"github.com/kalamdb/kalamdb-go/core/session"
	"github.com/kalamdb/kalamdb-go/internal/memory"
	"github.com/kalamdb/kalamdb-go/sql/dialect"
	"github.com/kalamdb/kalamdb-go/sql/result"
)

// scanSize estimates the memory needed to split a text into tokens and values. The tokens of a very
// long text are counted, because it may be little more than one large value.
func scanSize(text string) int64 {
	const veryLong, perByte, perToken = 1 << 20, 8, 32
	if len(text) <= veryLong {
		return perByte * int64(len(text))
	}
	return 2*int64(len(text)) + perToken*int64(dialect.CountTokens(text))
}

func payerOf(id session.Identity) memory.Payer {
	return memory.PayerOf(id.Caller, id.Role, id.Acting())
}

// rowCopySize returns the memory of a result row and of one encoded copy.
func rowCopySize(row []value.Value) (n int64) {
	for i := range row {
		n += int64(len(row[i].Str()))
	}
	return 2 * n
}

// chargeWrites charges the statement's memory account for committing its writes and sending its
// RETURNING rows. It must precede the commit, since its error implies that nothing was written.
func (r *run) chargeWrites(planned *result.Result) error {
	n := returnedSize(planned)
	if w := planned.Writes; w != nil {
		n += transaction.CommitSize(w.Len(), w.Bytes())
	}
	return r.memory.Grow(n)
}

// chargePending is chargeWrites in a transaction, which takes over the charge for the writes.
func (r *run) chargePending(planned *result.Result) error {
	if err := r.memory.Resize(returnedSize(planned)); err != nil || planned.Writes == nil {
		return err
	}
	w := planned.Writes
	return r.session.Tx.Memory.Grow(transaction.PendingSize(w.Len(), w.Bytes()))
}

func returnedSize(planned *result.Result) (n int64) {
	if planned.Returned != nil {
		for _, row := range planned.Returned.Rows {
			n += rowCopySize(row) + int64(len(row)*value.NullValue.Size())
		}
	}
	return n
}
