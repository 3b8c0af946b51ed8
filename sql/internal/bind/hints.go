package bind

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/internal/rel"
	"github.com/kalamdb/kalamdb-go/sql/internal/syntax"
)

// maxHintWarnings bounds the warnings about the index hints of one statement.
const maxHintWarnings = 8

// indexHints resolves the hints of a table. An unknown index is not an error, because releases
// before 0.5 accepted any name. A hint that names only unknown indexes has no effect.
func (b *binder) indexHints(written []syntax.IndexHint, def *ddl.Table) (hints rel.Hints) {
	for _, h := range written {
		hint := rel.Hint{Kind: h.Kind, Scope: h.Scope}
		for _, name := range h.Names {
			if x := def.Index(name.Name); x != nil || name.Name == "primary" && hasPrimaryKey(def) {
				hint.Indexes = append(hint.Indexes, x)
				continue
			}
			b.warnOfHint(fmt.Sprintf("table %s has no index %s, so that name in the hint is ignored; "+
				"its indexes are: %s", def.FullName(), fault.Excerpt(name.Written, maxExcerpt),
				indexNames(def)))
		}
		if hint.Indexes != nil || h.Names == nil && h.Kind == syntax.UseIndex {
			hints = append(hints, hint)
		}
	}
	return hints
}

func hasPrimaryKey(def *ddl.Table) bool { return len(def.PrimaryKey) > 0 && !def.Keyless() }

func indexNames(def *ddl.Table) string {
	var names []string
	if hasPrimaryKey(def) {
		names = append(names, "PRIMARY")
	}
	for i := range def.Indexes {
		names = append(names, def.Indexes[i].Shown())
	}
	return cmp.Or(strings.Join(names, ", "), "none")
}

// ignoreHints warns of hints on a view or a CTE.
func (b *binder) ignoreHints(name *syntax.TableName) {
	if name.Hints != nil {
		b.warnOfHint(name.Name.Written + " is not a table, so its index hint is ignored; put the " +
			"hint in its query")
	}
}

func (b *binder) warnOfHint(warning string) {
	if list := b.out.HintWarnings; len(list) < maxHintWarnings && !slices.Contains(list, warning) {
		b.out.HintWarnings = append(list, warning)
	}
}
