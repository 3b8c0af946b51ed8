package flows_test

import (
	"encoding/json"
	"regexp"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/flows"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
)

// storeAs02 removes the fields that release 0.2 lacks from a document, and replaces texts in it.
func storeAs02(t *testing.T, s *flows.Service, table *catalog.Kept, name string, oldNew ...string) {
	t.Helper()
	var doc json.RawMessage
	seq, err := s.Get(table, name, &doc)
	if err != nil {
		t.Fatal(err)
	}
	text := regexp.MustCompile(`,"role":"\w+"|,"dialect":\d+`).ReplaceAllString(string(doc), "")
	doc = json.RawMessage(strings.NewReplacer(oldNew...).Replace(text))
	if err := s.Put(t.Context(), table, name, doc, seq); err != nil {
		t.Fatal(err)
	}
	if err := s.Catalog.Refresh(); err != nil {
		t.Fatal(err)
	}
	if err := s.Follow(); err != nil {
		t.Fatal(err)
	}
}

func TestUpgradeWarnings(t *testing.T) {
	t.Parallel()
	s := openShop(t, flows.Options{})
	service := s.Flows().(*flows.Service)
	const rounds = "CREATE OR REPLACE FLOW shop.rounds ON INSERT OF shop.t DO (SELECT ROUND(NEW.score))"
	s.run(root, `CREATE TABLE shop.t (id INT PRIMARY KEY, score DOUBLE, time TEXT, CONSTRAINT plain CHECK (id > 0),
		CONSTRAINT rounds CHECK (ROUND(score) < 3), CONSTRAINT charset CHECK (CONVERT(time USING ascii) <> ''))`)
	s.run(root, rounds)
	s.run(root, "CREATE FLOW shop.plain ON INSERT OF shop.t DO (SELECT NEW.score)")
	s.run(root, "CREATE FLOW shop.ambiguous ON INSERT OF shop.t DO (SELECT other.time FROM shop.t other)")
	const list = "SELECT GROUP_CONCAT(kind, ' ', name, IF(fails, '!', '') ORDER BY kind, name) FROM system.upgrade_warnings"
	s.expect(root, list, "")

	storeAs02(t, service, catalog.KeptTables, "shop.t", "ascii", "utf16")
	for _, name := range []string{"shop.rounds", "shop.plain", "shop.ambiguous"} {
		storeAs02(t, service, catalog.KeptFlows, name, "other", "event")
	}
	s.expect(root, list, "check shop.t.charset!,check shop.t.rounds,flow shop.ambiguous!,flow shop.rounds")

	const statement = "SELECT statement FROM system.upgrade_warnings WHERE name = "
	s.run(root, strings.ReplaceAll(s.text(root, statement+"'shop.t.charset'"), "utf16", "ascii"))
	s.run(root, s.text(root, statement+"'shop.t.rounds'"))
	s.run(root, rounds)
	s.expect(root, list, "flow shop.ambiguous!")
}
