package flows_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/flows"
	"github.com/kalamdb/kalamdb-go/internal/testkit"
)

// sqlBlocks returns the code blocks of a page that are marked as sql and with a word.
func sqlBlocks(t testing.TB, page, mark string) (blocks []string) {
	t.Helper()
	folder, err := testkit.Root()
	if err != nil {
		t.Fatal(err)
	}
	text, err := os.ReadFile(filepath.Join(folder, "docs", page))
	if err != nil {
		t.Fatal(err)
	}
	for i, part := range strings.Split(string(text), "```") {
		if sql, ok := strings.CutPrefix(part, "sql "+mark+"\n"); ok && i%2 == 1 {
			blocks = append(blocks, sql)
		}
	}
	return blocks
}

// TestManual makes the flows that the manual has as examples, and has those run that call nobody.
func TestManual(t *testing.T) {
	t.Parallel()
	s := start(t, t.TempDir(), flows.Options{Hosts: []string{"desk.example.com"}})
	for _, sql := range []string{
		"CREATE NAMESPACE shop",
		"CREATE TABLE shop.orders (id INT PRIMARY KEY, state TEXT)",
		"CREATE TABLE shop.days (day DATE PRIMARY KEY, orders INT)",
		"CREATE TABLE shop.messages (id BIGINT AUTO_INCREMENT PRIMARY KEY, text TEXT)",
		"CREATE SHARED TABLE shop.offers (id INT PRIMARY KEY, ends_at TIMESTAMP)",
		"CREATE USER 'alice' WITH PASSWORD 'wonderland'",
		"INSERT INTO shop.offers VALUES (1, '2020-01-01'), (2, '2120-01-01')",
	} {
		s.run(root, sql)
	}
	examples := append(sqlBlocks(t, "background/flows.md", "example"), sqlBlocks(t, "background/schedules.md", "example")...)
	for _, sql := range examples {
		s.run(root, sql)
	}
	if len(examples) < 5 {
		t.Errorf("the manual has %d examples", len(examples))
	}
	s.run(user("alice"), "INSERT INTO shop.orders VALUES (1, 'new'), (2, 'paid')")
	s.eventually(user("alice"), "SELECT orders FROM shop.days", "2")
	s.run(root, "RUN FLOW shop.tidy")
	s.eventually(root, "SELECT id FROM shop.offers", "2")
	s.eventually(root, "SELECT owner_id, status FROM system.flow_runs WHERE flow = 'shop.remind' "+
		"ORDER BY run_id", "alice|waiting alice|completed")
}
