package engine_test

import (
	"context"
	"fmt"
	"iter"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/internal/testkit/timelimit"
	"github.com/kalamdb/kalamdb-go/live"
	"github.com/kalamdb/kalamdb-go/sql/result"
)

// applyChange returns a result's rows after a change. The key is the column id.
func applyChange(t *testing.T, rows [][]value.Value, c engine.Change) [][]value.Value {
	if c.Type == engine.Snapshot {
		return slices.Clone(c.Rows)
	}
	row, key := c.Rows[0], slices.IndexFunc(c.Columns, func(c result.Column) bool { return c.Name == "id" })
	if c.Type != live.Insert {
		i := slices.IndexFunc(rows, func(r []value.Value) bool { return r[key] == row[key] })
		if i < 0 || c.Type == live.Delete && !slices.Equal(rows[i], row) {
			t.Fatalf("%s of %v, but the rows are %v", c.Type, row, rows)
		}
		if rows = slices.Delete(rows, i, i+1); c.Type == live.Delete {
			return rows
		}
	}
	if c.Position < 0 {
		return append(rows, row)
	}
	return slices.Insert(rows, c.Position, row)
}

func TestWatch_followsSelect(t *testing.T) {
	for _, query := range []string{
		"SELECT body, n, id FROM app.notes WHERE n > $1",
		"SELECT body, id FROM app.notes WHERE n > $1 ORDER BY n, id LIMIT 5",
		"SELECT COUNT(*), n AS id FROM app.notes WHERE n > $1 GROUP BY n",
		"SELECT * FROM app.notes WHERE n > $1",
		"SELECT body, _owner, id FROM app.groups.posts WHERE n > $1",
	} {
		t.Run(query, func(t *testing.T) {
			t.Parallel()
			b := open(t, "", engine.Options{Storage: engine.Memory, Live: live.Options{BatchSize: 3}})
			b.Run(root, `CREATE NAMESPACE app; CREATE TABLE app.notes (body TEXT, n INT, id INT PRIMARY KEY);
				CREATE TABLE app.posts (body TEXT, n INT, id INT PRIMARY KEY) WITH (OWNERS = 'groups');
				CREATE USER 'alice' WITH PASSWORD 'a long password'; CREATE GROUP 'team'; ALTER GROUP 'team' ADD MEMBER 'alice'`)
			team := root
			team.Group = "team"
			write := func(format string, args ...any) {
				b.Run(alice, fmt.Sprintf(format, append([]any{"app.notes"}, args...)...))
				b.Run(team, fmt.Sprintf(format, append([]any{"app.posts"}, args...)...))
			}
			for id := range 10 {
				write("INSERT INTO %s VALUES ('old', 3, %d)", id)
			}
			ctx, cancel := context.WithTimeout(t.Context(), timelimit.Patience)
			defer cancel()
			next, stop := iter.Pull2(b.DB.Watch(ctx, alice, query, 1))
			defer stop()
			var rows [][]value.Value
			catchUp := func() {
				selected := b.Run(alice, query, 1).Rows
				for ordered := false; !sameRows(rows, selected, ordered); {
					change, err, _ := next()
					if err != nil {
						t.Fatalf("%v; the rows are %v, want %v", err, rows, selected)
					}
					rows, ordered = applyChange(t, rows, change), change.Position >= 0
				}
			}
			random := rand.New(rand.NewPCG(testkit.Seed(t), 0))
			for step := range 200 {
				catchUp()
				switch id := random.IntN(15); {
				case step == 60:
					b.Run(root, "TRUNCATE TABLE app.notes; ALTER GROUP 'team' DROP MEMBER 'alice'")
				case step == 70:
					b.Run(root, "ALTER GROUP 'team' ADD MEMBER 'alice'")
				case step%4 == 0:
					write("DELETE FROM %s WHERE id = %d", id)
				case step%4 == 1:
					write("UPDATE %s SET body = CONCAT(body, 'x') WHERE id = %d", id)
				default:
					write("REPLACE INTO %s VALUES ('new', %d, %d)", random.IntN(5), id)
				}
			}
			b.Run(root, "ALTER TABLE app.notes ADD COLUMN extra INT DEFAULT 7")
			catchUp()
		})
	}
}

func sameRows(a, b [][]value.Value, ordered bool) bool {
	texts := func(rows [][]value.Value) (list []string) {
		for _, row := range rows {
			list = append(list, fmt.Sprint(row))
		}
		if !ordered {
			slices.Sort(list)
		}
		return list
	}
	return slices.Equal(texts(a), texts(b))
}

func TestWatch_endsWithAnError(t *testing.T) {
	for code, end := range map[fault.Code]func(*bench, context.CancelFunc){
		fault.TableNotFound: func(b *bench, _ context.CancelFunc) { b.Run(root, "DROP TABLE chat.messages") },
		fault.ShuttingDown:  func(b *bench, _ context.CancelFunc) { b.Close() },
		fault.Cancelled:     func(_ *bench, cancel context.CancelFunc) { cancel() },
	} {
		b := inMemory(t)
		b.Chat()
		ctx, cancel := context.WithTimeout(t.Context(), timelimit.Patience)
		defer cancel()
		db := b.DB
		var last error
		for _, last = range db.Watch(ctx, alice, "SELECT * FROM chat.messages") {
			if last == nil {
				end(b, cancel)
			}
		}
		if open := db.LiveQueries(""); !fault.Is(last, code) || len(open) > 0 {
			t.Errorf("ended with %v, want %s; still open: %v", last, code, open)
		}
	}
}
