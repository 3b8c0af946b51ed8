package flows_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/flows"
)

// BenchmarkFirstStep_besideBacklog measures the time from a commit to that of its run's first step,
// while another owner in the same shard works off 100,000 changes. One iteration is a row of one of
// 20 owners, at 200 rows a second. Run it with -benchtime 1000x.
func BenchmarkFirstStep_besideBacklog(b *testing.B) {
	for _, backlog := range []int{0, 100_000} {
		b.Run(fmt.Sprint(backlog), func(b *testing.B) { benchmarkFirstStep(b, backlog) })
	}
}

func benchmarkFirstStep(b *testing.B, backlog int) {
	const owners, batch = 20, 1000
	db, err := engine.Open(b.TempDir(),
		engine.Options{RootPassword: "root-password", Flows: flows.Open(flows.Options{}), Shards: 1})
	if err != nil {
		b.Fatal(err)
	}
	b.Cleanup(func() { db.Close() })
	s := &server{db, b}
	s.schema()
	s.run(root, "CREATE FLOW shop.f ON INSERT OF shop.orders DO ("+mailNew+")")
	s.run(root, "ALTER FLOW shop.f PAUSE")
	for from := 0; from < backlog; from += batch {
		rows := make([]string, batch)
		for i := range rows {
			rows[i] = fmt.Sprintf("(%d)", from+i)
		}
		s.run(user("alice"), "INSERT INTO shop.orders (id) VALUES "+strings.Join(rows, ", "))
	}
	s.run(root, "ALTER FLOW shop.f RESUME")
	tick := time.NewTicker(5 * time.Millisecond)
	defer tick.Stop()
	for n := 0; b.Loop(); n++ {
		<-tick.C
		s.run(user(fmt.Sprint("u", n%owners)), fmt.Sprintf("INSERT INTO shop.orders (id) VALUES (%d)", n))
	}
	var delays []int64
	for i := range owners {
		u := user(fmt.Sprint("u", i))
		s.eventually(u, "SELECT COUNT(*) FROM shop.mails", s.text(u, "SELECT COUNT(*) FROM shop.orders"))
		for _, row := range s.run(u, "SELECT TIMESTAMPDIFF(MICROSECOND, o._updated, m._updated) "+
			"FROM shop.orders o JOIN shop.mails m ON m.about = o.id").Rows {
			delays = append(delays, row[0].Int())
		}
	}
	slices.Sort(delays)
	for unit, share := range map[string]float64{"p50-ms": 0.5, "p99-ms": 0.99, "max-ms": 1} {
		b.ReportMetric(float64(delays[int(share*float64(len(delays)-1))])/1000, unit)
	}
	done := s.run(user("alice"), "SELECT COUNT(*) FROM shop.mails").Rows[0][0].Int()
	b.ReportMetric(float64(int64(backlog)-done), "backlog-left")
}
