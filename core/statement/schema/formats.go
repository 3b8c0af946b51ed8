package schema

import (
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/internal/text/textsearch"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
)

// recordDialect marks the constraints that a statement defines as written for this release, which
// keeps them out of system.upgrade_warnings.
func recordDialect(t *ddl.Table) {
	t.Checks = slices.Clone(t.Checks)
	for i := range t.Checks {
		if t.State == ddl.Creating || t.Checks[i].Unverified {
			t.Checks[i].Dialect = ddl.CheckDialect()
		}
	}
}

// chooseIndexFormats selects the formats for the new indexes of next, and for all if its rows are
// copied. previous is nil for a new table. An index that exists never changes its tokenizer, which
// would change the results of searches.
func (s *steps) chooseIndexFormats(previous, next *ddl.Table, work ddl.RowWork) {
	canBeLong := slices.ContainsFunc(next.PrimaryKey, func(column int) bool {
		kind := next.Columns[column].Type.Kind
		return kind == value.Text || kind == value.Bytes
	})
	next.Indexes = slices.Clone(next.Indexes)
	for i := range next.Indexes {
		x := &next.Indexes[i]
		if x.ChooseTokenizer {
			x.Tokenizer = textsearch.LatestVersion
		}
		x.ChooseTokenizer = false
		if previous != nil && previous.IndexByID(x.ID) != nil && work != ddl.CopyRows {
			continue
		}
		x.KeyDigests = x.Kind == ddl.FullTextIndex && canBeLong
		x.Parts = slices.Clone(x.Parts)
		for n, column := range next.Positions(x)[:len(x.Parts)] {
			x.Parts[n].ExactPrefix = x.Unique && x.Parts[n].Prefix > 0 &&
				next.Columns[column].Type.Folded()
		}
	}
}
