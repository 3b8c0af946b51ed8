package live

import (
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/store/row"
)

// The texts of a decoded row are parts of one string. A short column that is kept would keep the
// whole row in memory, while only its own length is counted. So it is copied.

const (
	// maxSlack is how many uncounted bytes of its record a projected row may keep in memory.
	maxSlack = 256
	// maxColdSlack stands for the size of a record of the cold tier, whose texts may share the
	// memory of other rows.
	maxColdSlack = 1 << 20
)

// detachFrom copies the texts of vals, which were decoded from rec, if rec is larger than they are.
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

// detached returns v in memory of its own.
func detached(v value.Value) value.Value {
	if v.Kind().Form() == value.FormString {
		return value.NewString(v.Kind(), strings.Clone(v.Str()))
	}
	return v
}
