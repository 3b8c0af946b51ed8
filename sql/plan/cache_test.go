package plan_test

import (
	"fmt"
	"runtime"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/dialect"
	"github.com/kalamdb/kalamdb-go/sql/plan"
	"github.com/kalamdb/kalamdb-go/sql/result"
)

func TestCache_Parse(t *testing.T) {
	c := plan.New(plan.Options{Limits: dialect.Limits{MaxTokens: 8}})
	for range 2 {
		for _, sql := range []string{"SELECT ?", "SELECT 1", "SELECT $1; SELECT 2"} {
			list, err := c.Parse(sql)
			want, _ := dialect.Parse(sql, dialect.Limits{})
			if err != nil || fmt.Sprint(list) != fmt.Sprint(want) {
				t.Errorf("%s: %v %v, want %v", sql, list, err, want)
			}
		}
		if _, err := c.Parse("SELECT ?, ?, ?, ?, ?"); !fault.Is(err, fault.PayloadTooLarge) {
			t.Errorf("a statement above the limit: %v", err)
		}
	}
}

func TestCache_PassesStatementsToTheEngine(t *testing.T) {
	c := plan.New(plan.Options{})
	env := &result.Env{Catalog: catalog.NewSnapshot(nil, nil)}
	for i := range int64(3) {
		res, handled, err := c.Run(t.Context(), &dialect.Statement{Text: fmt.Sprintf("SELECT %d + 1", i)}, env)
		if err != nil || !handled {
			t.Fatal(handled, err)
		}
		if rows, err := result.All(t.Context(), res.Rows); err != nil || len(rows) != 1 || rows[0][0].Int() != i+1 {
			t.Errorf("%d + 1: got %v, %v", i, rows, err)
		}
	}
	if f := c.Figures(); f != (plan.Figures{Hits: 2, Misses: 1, Entries: 1}) {
		t.Errorf("3 statements of one shape: %+v", f)
	}
	if n := c.Clear(); n != 1 || c.Figures().Entries != 0 {
		t.Errorf("cleared %d statements, leaving %+v", n, c.Figures())
	}
	if _, handled, err := c.Run(t.Context(), &dialect.Statement{Text: "SELECT x"}, env); !handled || !fault.Is(err, fault.ColumnNotFound) {
		t.Errorf("an unknown column: %v, %v", handled, err)
	}
	if steps, err := c.Explain(t.Context(), &dialect.Statement{Text: "SELECT 1"}, env); err != nil || len(steps) == 0 {
		t.Errorf("Explain: %v, %v", steps, err)
	}
}

func TestCache_ParsesAreBoundedInBytes(t *testing.T) {
	c := plan.New(plan.Options{})
	var columns strings.Builder
	for i := range 20 {
		fmt.Fprintf(&columns, "c%d INT, ", i)
	}
	held := testkit.HeapGrowth(func() {
		for i := range 2500 {
			request := fmt.Sprintf("CREATE TABLE t%d (%s id TEXT PRIMARY KEY DEFAULT '?')", i, &columns)
			text := (request + strings.Repeat(" ", 20_000))[:len(request)]
			for _, parse := range []func(string) ([]dialect.Statement, error){c.Parse, c.ParseMySQL} {
				if _, err := parse(text); err != nil {
					t.Fatal(err)
				}
			}
		}
	})
	if held > 16<<20 || held < 4<<20 {
		t.Errorf("the cache of 16 MiB holds %d bytes", held)
	}
	runtime.KeepAlive(c)
}
