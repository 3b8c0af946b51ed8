package engine_test

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"

	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/sql/dialect"
	"github.com/kalamdb/kalamdb-go/sql/plan"
	"github.com/kalamdb/kalamdb-go/sql/result"
)

// TestEngine_AlterUnderLoad changes a column's name, and with it what it
// means, while others write and read: `one` is 1 in every row of every schema,
// `two` is 2.
func TestEngine_AlterUnderLoad(t *testing.T) {
	t.Parallel()
	b := inMemory(t)
	b.Run(root, "CREATE NAMESPACE app")
	b.Run(root, "CREATE TABLE app.t (id BIGINT PRIMARY KEY, one INT NOT NULL DEFAULT 1, two INT NOT NULL DEFAULT 2)")
	stop := make(chan struct{})
	var wg sync.WaitGroup
	written := make([]int, 4)
	users := make([]engine.Identity, 4)
	for w := range users {
		users[w] = alice
		if users[w].Caller = alice.Caller + "-"; w > 1 {
			users[w] = bob
		}
		wg.Go(func() {
			for i := 0; ; i++ {
				select {
				case <-stop:
					return
				default:
				}
				id := w*1_000_000 + i
				for _, sql := range []string{
					fmt.Sprintf("INSERT INTO app.t (id) VALUES (%d)", id),
					fmt.Sprintf("UPDATE app.t SET one = 1, two = 2 WHERE id = %d", id),
				} {
					if _, err := b.DB.Query(t.Context(), users[w], sql); err != nil {
						t.Errorf("%s: %v", sql, err)
						return
					}
				}
				written[w]++
			}
		})
	}
	for range 2 {
		wg.Go(func() {
			for {
				select {
				case <-stop:
					return
				default:
				}
				out, err := b.DB.Query(t.Context(), bob, "SELECT * FROM app.t WHERE id >= 0 LIMIT 300")
				if err != nil {
					t.Error(err)
					return
				}
				for _, row := range out.Rows {
					for i, c := range out.Columns {
						if n := row[i].Text(); c.Name == "one" && n != "1" || c.Name == "two" && n != "2" ||
							strings.HasPrefix(c.Name, "extra") && n != "7" {
							t.Errorf("column %s of row %s shows %s", c.Name, row[0].Text(), n)
							return
						}
					}
				}
			}
		})
	}
	// A round leaves the columns as they were, but stored at other places.
	for i := range 12 {
		b.Run(root, fmt.Sprintf("ALTER TABLE app.t ADD extra%d INT DEFAULT 7", i))
		b.Run(root, "ALTER TABLE app.t DROP COLUMN one, ADD one INT NOT NULL DEFAULT 1, "+
			"MODIFY two BIGINT NOT NULL DEFAULT 2")
		b.Run(root, fmt.Sprintf("ALTER TABLE app.t DROP extra%d", i))
	}
	close(stop)
	wg.Wait()
	want := 0
	for _, n := range written {
		want += n
	}
	b.Want(root, fmt.Sprint(want), "SELECT SUM(`rows`) FROM system.partitions WHERE table_name = 't'")
	for _, id := range users {
		b.Want(id, "0", "SELECT COUNT(*) FROM app.t WHERE one <> 1 OR two <> 2")
	}
	if want == 0 {
		t.Error("nothing was written")
	}
}

// beforeCommit is a query engine that calls a function after it has planned an UPDATE.
type beforeCommit struct {
	plan.Engine
	call func()
}

func (e beforeCommit) Run(ctx context.Context, st *dialect.Statement, env *result.Env) (*result.Result, error) {
	res, err := e.Engine.Run(ctx, st, env)
	if st.Kind == dialect.Update {
		e.call()
	}
	return res, err
}

func TestEngine_WriteOutlastsManySchemaChanges(t *testing.T) {
	t.Parallel()
	b, changes := inMemory(t), 0
	b.DB.WrapQueryEngine(func(e plan.Engine) plan.Engine {
		return beforeCommit{e, func() {
			if changes++; changes <= 20 {
				b.Run(root, fmt.Sprintf("ALTER TABLE app.t ADD c%d INT", changes))
			}
		}}
	})
	b.Run(root, "CREATE NAMESPACE app; CREATE TABLE app.t (id INT PRIMARY KEY, n INT)")
	b.Run(alice, "INSERT INTO app.t VALUES (1, 0); UPDATE app.t SET n = n + 1")
	b.Want(alice, "1", "SELECT n FROM app.t WHERE c20 IS NULL")
}

// TestEngine_TruncateUnderLoad: whoever has been answered before TRUNCATE
// began is gone after it, whoever begins after it stays.
func TestEngine_TruncateUnderLoad(t *testing.T) {
	t.Parallel()
	b := inMemory(t)
	b.Run(root, "CREATE NAMESPACE app")
	b.Run(root, "CREATE TABLE app.t (id BIGINT PRIMARY KEY)")
	for round := range 6 {
		b.Run(alice, fmt.Sprintf("INSERT INTO app.t VALUES (%d)", -1-round))
		stop := make(chan struct{})
		var wg sync.WaitGroup
		for w := range 4 {
			wg.Go(func() {
				for i := 0; ; i++ {
					select {
					case <-stop:
						return
					default:
					}
					for _, sql := range []string{
						fmt.Sprintf("INSERT INTO app.t VALUES (%d)", round<<30+w<<20+i),
						"SELECT COUNT(*) + 1 FROM app.t WHERE id % 2 = 0",
						"SELECT id FROM app.t LIMIT 5",
					} {
						_, err := b.DB.Query(t.Context(), bob, sql)
						if err != nil {
							t.Errorf("%s during truncate: %v", sql, err)
							return
						}
					}
				}
			})
		}
		b.Run(root, "TRUNCATE TABLE app.t")
		b.Want(alice, "0", "SELECT COUNT(*) FROM app.t")
		b.Run(alice, "INSERT INTO app.t VALUES (1)")
		close(stop)
		wg.Wait()
		b.Want(alice, "1", "SELECT COUNT(*) FROM app.t")
	}
	b.Want(root, "10", "SELECT COUNT(*) FROM system.partitions")
}
