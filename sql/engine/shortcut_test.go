package engine_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/engine"
	"github.com/kalamdb/kalamdb-go/sql/internal/expr"
)

func shortcutWorld(t *testing.T, g *shortcutGenerator) *world {
	w := newWorld(t)
	w.define()
	w.create(shortcutTables)
	w.insert("a", 24, func(i int) string { return g.row(i, g.any("NULL", "'"+g.text()+"'", "'"+g.text()+"'")) })
	w.insert("b", 6, func(i int) string { return g.row(i, []string{"'A'", "'ab'", "'B'", "'1'", "''", "'c'"}[i]) })
	namespace := &ddl.Namespace{Name: "chat", Views: map[ident.TableName]*ddl.View{}}
	for name, query := range shortcutViews {
		v := &ddl.View{Namespace: "chat", Name: ident.TableName(name), Query: query}
		w.must(w.engine.CompileView(t.Context(), v, &w.env))
		namespace.Views[v.Name] = v
	}
	w.snap = catalog.NewSnapshot([]*ddl.Namespace{namespace}, w.tables)
	w.env.Catalog = w.snap
	return w
}

// effect returns a statement's rows and writes. Which spelling stands for a group is not defined,
// so they are in lower case. assumed is set if it wrote a row without reading it.
func (w *world) effect(sql string, ordered bool, params []any) (effect string, assumed bool, err error) {
	res, err := w.execute(w.t.Context(), sql, w.envWith(params))
	if err != nil {
		return "", false, err
	}
	lines := strings.Split(strings.ToLower(show(res.rows)), "; ")
	for _, x := range res.writes {
		lines = append(lines, fmt.Sprintf("%d %x %x", x.Op, x.PK, x.Payload))
	}
	if !ordered {
		slices.Sort(lines)
	}
	return strings.Join(lines, "; "), res.Assumed, nil
}

func (w *world) planOf(sql string, params []any) string {
	planned := *w
	planned.env = *w.envWith(params)
	return planned.explain(sql, false)
}

// Each statement runs with all shortcuts, with none, and without a random one. The engines keep
// their plans, so a plan also meets other literals and parameters.
func TestShortcuts_keepResults(t *testing.T) { testShortcutsKeepResults(t, true) }

func TestShortcuts_keepResults_system(t *testing.T) {
	testkit.SkipIfShort(t)
	testShortcutsKeepResults(t, false)
}

func testShortcutsKeepResults(t *testing.T, small bool) {
	rounds := uint64(10)
	if small {
		rounds = 3
	}
	var each []expr.Shortcuts
	for s := expr.Shortcuts(1); s < expr.AllShortcuts; s <<= 1 {
		each = append(each, s)
	}
	seed, untaken := testkit.Seed(t), slices.Clone(each)
	for round := uint64(0); round < rounds || len(untaken) > 0 && round < 10*rounds; round++ {
		g := &shortcutGenerator{generator: &generator{Rand: rand.New(rand.NewPCG(seed, round))}}
		w, without := shortcutWorld(t, g), make(map[expr.Shortcuts]*world)
		for _, s := range append(slices.Clip(each), expr.AllShortcuts) {
			without[s] = new(*w)
			without[s].engine = engine.NewWithout(s)
		}
		for range 400 {
			sql, ordered := g.next()
			got, assumed, err := w.effect(sql, ordered, g.args)
			for _, s := range []expr.Shortcuts{expr.AllShortcuts, pick(g.generator, each...)} {
				// A write fails if it meets text that is no number, and a plan may not read that row.
				want, _, otherErr := without[s].effect(sql, ordered, g.args)
				if failed := err != nil || otherErr != nil; got != want && !failed || failed && strings.TrimPrefix(sql, shortcutCTEs)[0] == 'S' {
					t.Fatalf("round %d: %s with %v\n%s%s, %v\nwithout the shortcuts %b:\n%s%s, %v", round, sql,
						g.args, w.planOf(sql, g.args), got, err, s, without[s].planOf(sql, g.args), want, otherErr)
				}
			}
			untaken = slices.DeleteFunc(untaken, func(s expr.Shortcuts) bool {
				return s == expr.BlindAppends && assumed || w.planOf(sql, g.args) != without[s].planOf(sql, g.args)
			})
		}
	}
	if len(untaken) > 0 {
		t.Errorf("no statement took the shortcuts %b", untaken)
	}
}
