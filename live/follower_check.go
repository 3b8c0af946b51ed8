package live

import (
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/sql/result"
)

// endAtMalformed returns the messages that a Follower's Poll returned, up to the first with a row
// that does not match its columns. Such a message ends the subscription, so that encoders can rely
// on the number of values in a row, even if it came from another node.
func endAtMalformed(f Follower, msgs []Message, more bool) ([]Message, bool) {
	for i, m := range msgs {
		if !wellFormed(f, m) {
			f.Close(Failed)
			return append(msgs[:i:i], Ended{Reason: Failed, Err: fault.New(fault.Internal,
				"a row of the live query does not match its columns; subscribe again")}), false
		}
	}
	return msgs, more
}

func wellFormed(f Follower, m Message) bool {
	switch m := m.(type) {
	case Batch:
		return len(m.Rows) == 0 || haveWidth(m.Rows, f.Columns())
	case Changed:
		return haveWidth(m.Rows, m.Columns) && haveWidth(m.Old, m.OldColumns)
	}
	return true
}

func haveWidth(rows [][]value.Value, columns []result.Column) bool {
	return !slices.ContainsFunc(rows, func(r []value.Value) bool { return len(r) != len(columns) })
}
