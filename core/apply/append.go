package apply

import (
	"fmt"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/core/command"
	"github.com/kalamdb/kalamdb-go/store/row"
)

// appended is the result of a row.Append: the new payload, and the position of the added text.
type appended struct {
	payload []byte
	piece   row.Piece
}

// computeAppend appends the text of write i to its stored row, and saves the result in a.appended.
// An impossible append is refused in the Outcome; the error is only for an unreadable record.
func (a *admission) computeAppend(i int, w *command.Write) (Outcome, error) {
	if w.Tail == nil {
		return Outcome{Err: fault.New(fault.Internal, "the append has no target column")}, nil
	}
	var done appended
	var ok bool
	var err error
	done.payload, done.piece, ok, err = w.Tail.Append(*a.present[i], w.Payload)
	switch {
	case fault.Is(err, fault.ValueOutOfRange):
		return Outcome{Err: err}, nil
	case err != nil:
		return Outcome{}, fmt.Errorf("append to a row of table %d: %w", w.Table, err)
	case !ok:
		return needsRowRead, nil
	}
	if a.appended == nil {
		a.appended = make(map[int]appended)
	}
	a.appended[i] = done
	return Outcome{}, nil
}

// needsRowRead refuses an append that must be planned as an update instead: the row is
// missing, the column is NULL, or the column was not text in the row's schema version.
var needsRowRead = Outcome{Reread: true, Err: fault.New(fault.TransactionConflict,
	"the row must be read before it can be appended to; run the statement again")}
