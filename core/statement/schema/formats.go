package schema

import (
	"cmp"
	"context"
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/ident"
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
		x.Packed, x.Converted, x.KeyDigests = x.Kind == ddl.FullTextIndex, false, false
		x.Parts = slices.Clone(x.Parts)
		for n, column := range next.Positions(x)[:len(x.Parts)] {
			x.Parts[n].ExactPrefix = x.Unique && x.Parts[n].Prefix > 0 &&
				next.Columns[column].Type.Folded()
		}
	}
}

// PackTextIndexes marks the full-text indexes of earlier releases as packed. The leaders of the
// shards then convert their entries. A table that is being changed waits for a later call. This
// node must lead the system tables.
func (s *Schema) PackTextIndexes(ctx context.Context) (failed error) {
	for _, t := range s.Catalog.Snapshot().All() {
		if !canPack(t) {
			continue
		}
		_, err := s.change(ctx, func(ctx context.Context, in *steps) (string, error) {
			return "", in.markPacked(ctx, t.ID)
		})
		failed = cmp.Or(failed, err)
	}
	return failed
}

func isLoose(x ddl.Index) bool { return x.Kind == ddl.FullTextIndex && !x.Packed }

func canPack(t *ddl.Table) bool {
	return t.State == ddl.Ready && slices.ContainsFunc(t.Indexes, isLoose) && isSettled(t)
}

func (s *steps) markPacked(ctx context.Context, id ident.TableID) error {
	t, ok := s.Catalog.Snapshot().TableByID(id)
	if !ok || !canPack(t) {
		return nil
	}
	// The new version's fence ends the writes of loose entries.
	next, err := ddl.Alter(t, []ddl.Action{&ddl.SetOptions{}},
		ddl.Origin{Now: s.Now().UTC(), By: cmp.Or(t.ChangedBy, t.CreatedBy)})
	if err != nil {
		return err
	}
	for i := range next.Indexes {
		if x := &next.Indexes[i]; isLoose(*x) {
			x.Packed, x.Converted = true, true
		}
	}
	return s.alter(ctx, t, next)
}
