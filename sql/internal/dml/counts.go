package dml

import (
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/value"
)

// noteInsertID updates the statement's insert id for a row that is written. isNew is false for a
// stored row that an upsert changes.
func (in *inserter) noteInsertID(vals []value.Value, isNew bool) {
	counts := &in.res.Counts
	if in.x.Env.MySQL == nil || counts.Generated {
		return
	}
	c := in.def.AutoIncrement()
	if c < 0 {
		return
	}
	switch v := vals[c]; v.Kind().Form() {
	case value.FormInt:
		counts.InsertID = uint64(v.Int())
	case value.FormUint:
		counts.InsertID = v.Uint()
	default:
		return
	}
	counts.Generated = isNew && !in.filled[c]
}

// countReplaced counts the rows that a REPLACE deletes. As in MySQL, a lone row that equals the
// new one does not count.
func (in *inserter) countReplaced(conflicts []*storedRow) {
	if in.x.Env.MySQL == nil {
		return
	}
	if len(conflicts) != 1 || !slices.Equal(in.vals, conflicts[0].vals[:len(in.vals)]) {
		in.res.Counts.Replaced += int64(len(conflicts))
	}
}
