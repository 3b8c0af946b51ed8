package results

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
)

// Summary is everything that the docs show of a run.
type Summary struct {
	Comparisons  []Comparison
	Measurements []Measurement
	Headlines    []string // the README's bullets, in Markdown

	// The inputs of the estimate in docs/operate/capacity.md.
	SubscriberBytes  float64 // memory per idle subscriber
	UserBytes        float64 // memory per user beyond an idle server's, including caches
	ResumesPerSecond float64
}

// Comparison is a load that also ran on PostgreSQL, MariaDB or both.
type Comparison struct {
	Group  string // the client or kind of load, shared by consecutive rows
	Label  string
	Result string // KalamDB's own, with its unit; empty if only the ratio is meaningful
	// KalamDB's speed divided by the other database's, so more is better; 0 if it was not measured.
	PostgreSQL, MariaDB float64
}

// Measurement is a figure of KalamDB alone.
type Measurement struct{ Area, Label, Result string }

// Summarize returns the figures for the docs, or an error that lists the missing ones.
func (r Run) Summarize() (Summary, error) { return newLookup(r).summarize() }

// Keys of the figures that appear in several places.
const (
	subscriberMemory = "memory_per_idle_subscriber/2000"
	resumeTime       = "resume_all/10000"
	usersMemory      = "users_signed_in_rss"
	usersStart       = "users_signed_in_start"
	idleMemory       = "idle_rss"
	pointSelect      = "oltp_point_select/16"
	readWrite        = "oltp_read_write/16"
)

func (l *lookup) summarize() (Summary, error) {
	s := Summary{
		Comparisons:      slices.Concat(l.requests(), l.statements(), l.searches()),
		Measurements:     slices.Concat(l.latencies(), l.liveQueries(), l.storage()),
		Headlines:        l.headlines(),
		SubscriberBytes:  l.get(subscriberMemory) * (1 << 10),
		UserBytes:        (l.get(usersMemory) - l.get(idleMemory)) * (1 << 20) / float64(l.Million),
		ResumesPerSecond: 10_000 / l.get(resumeTime),
	}
	return s, l.missing
}

// format returns a figure with its unit.
func (l *lookup) format(key, unit string) string { return Number(l.get(key)) + " " + unit }

// request compares the rate of a client, named by the prefix of its figures, with both databases.
func (l *lookup) request(group, label, client, key string) Comparison {
	rate := l.get(client + key)
	return Comparison{group, label, Number(rate) + "/s",
		rate / l.get("postgres_"+key), rate / l.get("mariadb_"+key)}
}

func (l *lookup) sysbenchRatio(key string) float64 { return l.get(key) / l.get("mariadb_"+key) }

func (l *lookup) requests() []Comparison {
	const (
		ordinary = "ordinary HTTP client"
		shared   = "Go client, one shared connection"
		driver   = "stock MySQL driver"
	)
	return []Comparison{
		l.request(ordinary, "inserts, 1 client", "stock_", "insert/1"),
		l.request(ordinary, "inserts, 16 clients", "stock_", "insert/16"),
		l.request(ordinary, "inserts, 64 clients", "stock_", "insert/64"),
		l.request(ordinary, "reads by key, 16 clients", "stock_", "select_by_key/16"),
		l.request(ordinary, "last 50 rows by an index, 16 clients", "stock_", "last_50/16"),
		l.request(shared, "inserts, 16 goroutines", "", "insert/16"),
		l.request(shared, "reads by key, 16 goroutines", "", "select_by_key/16"),
		{driver, "sysbench point selects, 16 clients", Number(l.get(pointSelect)) + "/s",
			0, l.sysbenchRatio(pointSelect)},
		{driver, "sysbench read-write transactions, 16 clients", Number(l.get(readWrite)) + "/s",
			0, l.sysbenchRatio(readWrite)},
	}
}

// statements compares an app's statements. It inverts their figures, ratios of CPU time.
func (l *lookup) statements() []Comparison {
	var worst Comparison
	count := 0
	for _, key := range slices.Sorted(maps.Keys(l.Figures)) {
		name, ok := strings.CutPrefix(strings.TrimSuffix(key, "/1"), "sql_hot_")
		if !ok || name == "mean" || strings.HasPrefix(name, "live_") {
			continue
		}
		count++
		for _, tier := range []string{"hot", "cold"} {
			speed := 1 / l.get("sql_"+tier+"_"+name+"/1")
			if worst.MariaDB == 0 || speed < worst.MariaDB {
				worst = Comparison{Label: fmt.Sprintf("the worst: %s, %s rows", name, tier), MariaDB: speed}
			}
		}
	}
	worst.Group = fmt.Sprintf("an app's %d statements on %s messages, by CPU time",
		count, thousands(l.Messages))
	return []Comparison{
		{worst.Group, "geometric mean, hot rows", "", 0, 1 / l.get("sql_hot_mean/1")},
		{worst.Group, "geometric mean, cold rows", "", 0, 1 / l.get("sql_cold_mean/1")},
		worst,
	}
}

func (l *lookup) searches() []Comparison {
	const own = "search_words_kalamdb/1"
	return []Comparison{{
		Group: fmt.Sprintf("full-text search in %s messages (%s distinct)",
			thousands(l.Million/10), thousands(int(l.get("search_corpus")))),
		Label: "top 10 for any of 3 words, 1 client", Result: l.format(own, "ms"),
		PostgreSQL: l.get("search_words_postgres/1") / l.get(own),
	}}
}

func (l *lookup) liveQueries() []Measurement {
	const area = "live queries"
	return []Measurement{
		{area, "inserts that each reach one of 1,000 subscribers, from 8 writers at full speed",
			Number(l.get("notify/8")) + "/s"},
		{area, "memory per idle subscriber, with its socket", l.format(subscriberMemory, "KiB")},
		{area, "10,000 sockets reconnect at once and resume; 1,000 have missed a change",
			l.format(resumeTime, "s")},
		{"flows", "runs of one INSERT, 32 at a time", Number(l.get("flow/32")) + "/s"},
	}
}

func (l *lookup) storage() []Measurement {
	million := thousands(l.Million)
	return []Measurement{
		{"many users",
			million + " signed-in users with a row each: memory after the inserts; time to start",
			l.format(usersMemory, "MiB") + "; " + l.format(usersStart, "s")},
		{"many users", "insert rate among all of them, relative to 1,000 active users",
			l.format("users_signed_in_insert_share/64", "%")},
		{"cold tier", "one row by key, median, of 100,000 in 100 local files",
			l.format("cold_select_by_key_p50/1", "ms")},
		{"cold tier", "GROUP BY; LIKE, over 200,000 rows in 20 local files",
			l.format("cold_shape_group/1", "ms") + "; " + l.format("cold_shape_text/1", "ms")},
		{"backups",
			million + " hot rows of 100 users, in a local folder: back up; restore; restore one user",
			l.format("backup_hot", "s") + "; " + l.format("restore_hot", "s") + "; " +
				l.format("restore_owner_hot", "s")},
		{"size", "idle memory; the server's binary",
			l.format(idleMemory, "MiB") + "; " + l.format("binary_size", "MB")},
	}
}

// headlines has only figures that need no client of ours: HTTP, WebSocket and MySQL's protocol.
func (l *lookup) headlines() (list []string) {
	inserts := l.request("", "", "stock_", "insert/16")
	reads := l.request("", "", "stock_", "select_by_key/16")
	if l.measured(Notify) {
		list = append(list, fmt.Sprintf("**%s** (p99) from %s.",
			l.format(Notify.key("p99"), "ms"), Notify.description()))
	}
	return append(list,
		fmt.Sprintf("**%s inserts a second** from 16 ordinary HTTP clients, %.2f times "+
			"PostgreSQL's rate; reads by key reach %.2f times.",
			Number(l.get("stock_insert/16")), inserts.PostgreSQL, reads.PostgreSQL),
		fmt.Sprintf("**%s point selects a second** in sysbench with a stock MySQL driver, %.2f times "+
			"MariaDB's rate; read-write transactions reach %.2f times.",
			Number(l.get(pointSelect)), l.sysbenchRatio(pointSelect), l.sysbenchRatio(readWrite)),
		fmt.Sprintf("**%s users** with a row each in %s of memory; the server starts in %s.",
			thousands(l.Million), l.format(usersMemory, "MiB"), l.format(usersStart, "s")),
	)
}

// Number rounds a positive figure to two significant digits, or three from 100 on: 0.52, 6.4, 294
// and 8,190.
func Number(f float64) string {
	digits := 2
	if f >= 100 {
		digits = 3
	}
	rounded, _ := strconv.ParseFloat(strconv.FormatFloat(f, 'g', digits, 64), 64) // always parses
	if rounded >= 10 {
		return thousands(int(rounded))
	}
	return fmt.Sprintf("%#.2g", rounded)
}

func thousands(n int) string {
	if n < 1000 {
		return strconv.Itoa(n)
	}
	return fmt.Sprintf("%s,%03d", thousands(n/1000), n%1000)
}
