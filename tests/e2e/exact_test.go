package e2e_test

import (
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/internal/testkit/blackbox"
)

// TestBigNumbers_comeBackAsText does what an application does with a BIGINT: it gets a text
// and sends it as a parameter. The three ids are one number in double precision.
func TestBigNumbers_comeBackAsText(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	ns := s.Namespace(t)
	alice := s.User(t, "alice")
	alice.Namespace = ns
	testkit.Must(t, s.Root(), "CREATE USER TABLE "+ns+".m (id BIGINT PRIMARY KEY, room BIGINT UNSIGNED)")
	const first, second, third = "922267496516419584", "922267496516419585", "922267496516419586"

	socket := testkit.Dial(t, alice)
	subscribe(t, socket, "q", "SELECT id FROM "+ns+".m WHERE room = '"+second+"'")
	snapshot(t, socket, "q")
	testkit.Must(t, alice, "INSERT INTO m VALUES ("+first+", "+first+")")
	testkit.Must(t, alice, "INSERT INTO m VALUES ("+third+", "+third+")")
	testkit.Must(t, alice, "INSERT INTO m VALUES ("+second+", "+second+")")
	if m := nextChange(t, socket); m.Rows[0]["id"] != second {
		t.Errorf("told %s", m.Raw)
	}

	got := testkit.Must(t, alice, "SELECT id FROM m WHERE id > $1 ORDER BY id LIMIT 1", first).Strings()
	if len(got) != 1 || got[0][0] != second {
		t.Errorf("the page behind %s begins with %v", first, got)
	}
	testkit.Must(t, alice, "DELETE FROM m WHERE room = $1", second)
	testkit.WantRows(t, alice, "SELECT id FROM m ORDER BY id", []string{first}, []string{third})
}

// TestBigNumbers_inChecks has a CHECK that refuses one number, and not those beside it.
func TestBigNumbers_inChecks(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	ns := s.Namespace(t)
	testkit.Must(t, s.Root(), "CREATE SHARED TABLE "+ns+
		".c (id BIGINT UNSIGNED PRIMARY KEY, CHECK (id <> '922267496516419584'))")
	testkit.WantCode(t, s.Root(), "INSERT INTO "+ns+".c VALUES (922267496516419584)", "CHECK_VIOLATION")
	testkit.Must(t, s.Root(), "INSERT INTO "+ns+".c VALUES (922267496516419585)")
}

// TestLists_areSearched compares the time for a long list in NOT IN with that for a short one.
func TestLists_areSearched(t *testing.T) {
	s := testkit.Start(t)
	alice := s.User(t, "alice")
	alice.Namespace = s.Namespace(t)
	const rows, long = 10_000, 2_000
	fill(t, s, alice, "m", rows)
	ask := func(values int) time.Duration {
		list := numbers(values, func(i string) string { return i })
		return quickest(t, alice, "SELECT COUNT(*) FROM m WHERE id NOT IN ("+list+")", rows-values)
	}
	if few, many := ask(10), ask(long); many > 20*few+200*time.Millisecond {
		t.Errorf("%d values take %v, 10 take %v", long, many, few)
	}
}

// TestJoins_byCommas compares the time for tables that the WHERE connects with that for
// JOIN ... ON.
func TestJoins_byCommas(t *testing.T) {
	s := testkit.Start(t)
	alice := s.User(t, "alice")
	alice.Namespace = s.Namespace(t)
	for _, table := range []string{"x", "y", "z"} {
		fill(t, s, alice, table, 1500)
	}
	on := quickest(t, alice, "SELECT COUNT(*) FROM x JOIN y ON x.id = y.n JOIN z ON y.id = z.n WHERE x.id = 5", 1)
	commas := quickest(t, alice, "SELECT COUNT(*) FROM x, y, z WHERE x.id = y.n AND y.id = z.n AND x.id = 5", 1)
	if commas > 10*on+200*time.Millisecond {
		t.Errorf("%v, with JOIN ... ON %v", commas, on)
	}
}

// fill makes a table in the client's namespace with rows of two equal numbers.
func fill(t *testing.T, s *testkit.Server, c *blackbox.Client, table string, rows int) {
	t.Helper()
	testkit.Must(t, s.Root(), "CREATE USER TABLE "+c.Namespace+"."+table+" (id INT PRIMARY KEY, n INT)")
	testkit.Must(t, c, "INSERT INTO "+table+" VALUES "+
		numbers(rows, func(i string) string { return "(" + i + "," + i + ")" }))
}

// quickest returns the shortest time of a query that counts so many rows, for other work
// goes on beside it.
func quickest(t *testing.T, c *blackbox.Client, sql string, count int) time.Duration {
	t.Helper()
	best := time.Hour
	for range 3 {
		start := time.Now()
		testkit.WantRows(t, c, sql, []string{strconv.Itoa(count)})
		best = min(best, time.Since(start))
	}
	return best
}

func numbers(n int, form func(string) string) string {
	all := make([]string, n)
	for i := range all {
		all[i] = form(strconv.Itoa(i))
	}
	return strings.Join(all, ",")
}
