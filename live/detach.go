package live

import (
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/store/row"
)

// The strings of a decoded row share one allocation. Retaining a short column would keep the
// whole row in memory while only its own length is charged, so such a column is copied.

const (
	// maxSlack is how many bytes of a stored row a projection of it may pin without being charged.
	maxSlack = 256
	// maxColdSlack is the assumed minimum size of a row from cold storage, whose strings may share
	// one large allocation with other rows.
	maxColdSlack = 1 << 20
)

// detachFrom replaces the strings in vals, which were decoded from rec, with
// copies if rec is much larger than they are.
func detachFrom(rec *row.Record, vals []value.Value) {
	size := len(rec.Payload)
	if rec.Values != nil {
		size = max(maxColdSlack, rowSize(rec.Values))
	}
	if size > maxSlack && size-maxSlack > rowSize(vals) {
		detachAll(vals)
	}
}

func detachAll(vals []value.Value) {
	for i, v := range vals {
		vals[i] = detached(v)
	}
}

func detached(v value.Value) value.Value {
	if v.Kind().Form() == value.FormString {
		return value.NewString(v.Kind(), strings.Clone(v.Str()))
	}
	return v
}
