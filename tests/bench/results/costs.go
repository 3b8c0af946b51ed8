package results

import "fmt"

// The paths of the data files that make bench-large and make bench-small record.
const (
	LargeFile = "docs/reference/benchmarks-large.json"
	SmallFile = "docs/reference/benchmarks-small.json"
)

// Base is the prefix of the figures that a load is compared with.
const Base = "base_"

// SearchShare is the large table's rows divided by the rows that its search loads.
const SearchShare = 6

// LargeName returns the name of a load on a large table.
func LargeName(load string, rows int) string { return fmt.Sprintf("large_%d_%s", rows, load) }

// RequestCost is a load beside its base. CPU times are in microseconds, and p99s in milliseconds.
type RequestCost struct {
	Table, Label, Base string
	CPU, BaseCPU       float64
	P99, BaseP99       float64
}

func (l *lookup) requestCost(table, label, base, name string) RequestCost {
	return RequestCost{table, label, base, l.get(name + "_cpu_server"),
		l.get(Base + name + "_cpu_server"), l.get(name + "_p99"), l.get(Base + name + "_p99")}
}

// RequestCosts returns the figures of the part large or small, or an error that lists the missing
// ones.
func (r Run) RequestCosts() ([]RequestCost, error) {
	const postgres = "PostgreSQL"
	l := newLookup(r)
	if len(r.Rows) == 0 {
		list := []RequestCost{
			l.requestCost("160,000 rows", "by key", postgres, "select_by_key"),
			l.requestCost("160,000 rows", "last 50", postgres, "last_50"),
			l.requestCost("new", "insert", postgres, "insert"),
			l.requestCost("new", "insert with a request id", postgres, "insert_with_id"),
			l.requestCost("new", "numbered insert, 1,000 shards", "10 shards", "insert_numbered"),
		}
		return list, l.missing
	}
	var list []RequestCost
	add := func(table, load string, rows int) {
		list = append(list, l.requestCost(table, "by key", postgres, LargeName(load, rows)+"_by_key"),
			l.requestCost(table, "last 50", postgres, LargeName(load, rows)+"_last_50"))
	}
	for _, rows := range r.Rows {
		add(thousands(rows)+" rows", "default", rows)
	}
	first := r.Rows[0]
	for _, v := range [][2]string{{"zipf", "skewed reads"}, {"shared", "SHARED"},
		{"group", "a group's"}, {"cold", "after `FLUSH TABLE`"}, {"uncached", "caches of 16 MiB"}} {
		add(thousands(first)+", "+v[1], v[0], first)
	}
	list = append(list, l.requestCost(thousands(first/SearchShare)+", just loaded",
		"full-text search", "at rest", LargeName("search", first)))
	return list, l.missing
}

// WriteRequestCosts is Write for the parts large and small.
func (r Run) WriteRequestCosts(path string) error {
	if _, err := r.RequestCosts(); err != nil {
		return err
	}
	return r.save(path)
}
