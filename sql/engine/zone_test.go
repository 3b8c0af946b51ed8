package engine_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/sql/engine"
	"github.com/kalamdb/kalamdb-go/sql/function"
	"github.com/kalamdb/kalamdb-go/sql/internal/expr"
	"github.com/kalamdb/kalamdb-go/sql/result"
)

// Each table has a row for every half hour around a change of the clocks, which row 100 is at.
func TestRun_usesIndexesOutsideUTC(t *testing.T) {
	for _, c := range [][2]string{
		{"Europe/Paris", "2026-03-29 01:00:00"}, {"Europe/Paris", "2026-10-25 01:00:00"},
		{"America/New_York", "2026-11-01 06:00:00"}, {"Australia/Lord_Howe", "2026-04-04 15:00:00"},
		{"Pacific/Apia", "2011-12-30 10:00:00"}, {"-09:30", "2026-01-01 00:00:00"},
	} {
		w := newWorld(t)
		w.create("CREATE TABLE e (id INT PRIMARY KEY, ts TIMESTAMP, INDEX (ts))")
		change, err := time.Parse(time.DateTime, c[1])
		w.must(err)
		at := func(from time.Time, i int) string {
			return from.Add(time.Duration(i) * 30 * time.Minute).Format("'" + time.DateTime + "'")
		}
		w.insert("e", 200, func(i int) string { return fmt.Sprint(i, ", ", at(change, i-100)) })
		w.run("INSERT INTO e VALUES (-1, NULL)")
		zone, ok := function.Zone(c[0])
		if !ok {
			t.Fatalf("%s is unknown", c[0])
		}
		w.env.MySQL = &result.MySQLSession{TimeZone: c[0], Zone: zone}
		general := *w
		general.engine = engine.NewWithout(expr.AllShortcuts)
		local := time.UnixMicro(w.env.ToLocal(change.UnixMicro())).UTC()
		for i := -4; i <= 4; i++ {
			for _, form := range []string{
				"* FROM e WHERE ts = @", "* FROM e WHERE ts <=> @", "* FROM e WHERE ts IN (@, NULL, '2000-01-01')",
				"* FROM e WHERE ts BETWEEN @ AND @ + INTERVAL 1 HOUR", "* FROM e WHERE ts IS NULL",
				"* FROM e WHERE ts > @ ORDER BY ts LIMIT 5", "id FROM e WHERE @ <= ts ORDER BY ts LIMIT 5",
				"* FROM e WHERE ts < @ ORDER BY 2 DESC LIMIT 5", "MAX(ts) FROM e WHERE ts <= @",
				"* FROM e WHERE (ts, id) < (@, 100) ORDER BY ts DESC, id DESC LIMIT 5",
				"* FROM e WHERE ts IS NOT NULL ORDER BY ts LIMIT 2", "* FROM (SELECT * FROM e) d WHERE ts = @",
				"b.id FROM e a JOIN e b ON b.ts = a.ts WHERE a.id = 100 ORDER BY 1",
				"ts, MIN(ts) FROM e WHERE ts = @ GROUP BY ts ORDER BY ts",
			} {
				sql := "SELECT " + strings.ReplaceAll(form, "@", at(local, i))
				if res := w.want(show(general.run(sql).rows), sql); res.read > 60 { // Apia skipped 48 rows' time
					t.Errorf("%s: %s read %d rows", c[0], sql, res.read)
				}
			}
		}
		w.want("98; 99; 100; 101", "SELECT id FROM e WHERE id BETWEEN 98 AND 101 ORDER BY ts")
	}
}
