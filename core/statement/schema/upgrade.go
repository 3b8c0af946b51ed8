package schema

import (
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/core/command"
	"github.com/kalamdb/kalamdb-go/core/internal/upgrade"
	"github.com/kalamdb/kalamdb-go/internal/text/textsearch"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
)

// requireRelease refuses the features that next adds to previous while the cluster may have nodes
// that lack them. previous is nil for a new table.
func (s *steps) requireRelease(previous, next *ddl.Table) error {
	gates := map[command.Version]upgrade.Gate{
		upgrade.Release02: s.Upgraded,
		command.Release03: s.UpgradedTo03,
		command.Release04: s.UpgradedTo04,
	}
	used := upgrade.TableFeatures(previous)
	for _, feature := range upgrade.TableFeatures(next) {
		if slices.Contains(used, feature) {
			continue
		}
		if err := gates[feature.Since].Require(feature.Name); err != nil {
			return err
		}
	}
	return nil
}

// requireReleaseOf is requireRelease for a namespace and its views.
func (s *steps) requireReleaseOf(n *ddl.Namespace) error {
	if features := upgrade.NamespaceFeatures(n); len(features) > 0 {
		return upgrade.Gate(s.UpgradedTo04).Require(features[0].Name)
	}
	return nil
}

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
// copied. previous is nil for a new table. Release 0.3 can't read the newer formats, so they are
// used only where they make a difference, and in a cluster only after CLUSTER UPGRADE. An index
// that exists changes its format only when that can't prevent a rollback. It never changes
// its tokenizer, which would change the results of searches.
func (s *steps) chooseIndexFormats(previous, next *ddl.Table, work ddl.RowWork) {
	upgraded := func() bool { return s.UpgradedTo04 == nil || s.UpgradedTo04() }
	canBeLong := slices.ContainsFunc(next.PrimaryKey, func(column int) bool {
		kind := next.Columns[column].Type.Kind
		return kind == value.Text || kind == value.Bytes
	})
	next.Indexes = slices.Clone(next.Indexes)
	for i := range next.Indexes {
		x := &next.Indexes[i]
		if x.ChooseTokenizer && upgraded() {
			x.Tokenizer = textsearch.LatestVersion
		}
		x.ChooseTokenizer = false
		if previous != nil && previous.IndexByID(x.ID) != nil &&
			(work != ddl.CopyRows || s.mayRollBack()) {
			continue
		}
		x.KeyDigests = x.Kind == ddl.FullTextIndex && canBeLong && upgraded()
		x.Parts = slices.Clone(x.Parts)
		for n, column := range next.Positions(x)[:len(x.Parts)] {
			x.Parts[n].ExactPrefix = x.Unique && x.Parts[n].Prefix > 0 &&
				next.Columns[column].Type.Folded() && upgraded()
		}
	}
}

func (s *steps) mayRollBack() bool { return s.NoWayBackTo03 != nil && !s.NoWayBackTo03() }
