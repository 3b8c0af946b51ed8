package meter_test

import (
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/internal/limits/meter"
	"github.com/kalamdb/kalamdb-go/sql/dialect"
)

func TestNormalize(t *testing.T) {
	for sql, want := range map[string]string{
		"SELECT /* a */ 'b', 1.5, x'1F', $2, @c, TRUE -- d": "SELECT ?, ?, ?, ?, ?, ?",
		`SELECT a FROM n.ana.t, n."b@c".t, n.7up.t`:         "SELECT a FROM n.?.t, n.?.t, n.?.t",
		"SELECT a FROM n.groups.t, n.*.t, n.@members.t":     "SELECT a FROM n.groups.t, n.*.t, n.@members.t",
		"SELECT a IN (-1, NULL, f(2)), (a, b) IN ((1, 2))":  "SELECT a IN (...), (a, b) IN (...)",
		"SELECT a IN (SELECT b FROM t WHERE c IN (1))":      "SELECT a IN (SELECT b FROM t WHERE c IN (...))",
		`UPDATE t SET "f" = FILE("x") WHERE a IS TRUE`:      `UPDATE t SET "f" = FILE(?) WHERE a IS TRUE`,
		"SELECT 'open": "...",

		"INSERT INTO t VALUES (1, NOW()), (2, $1) ON DUPLICATE KEY UPDATE a = VALUES(a)": "INSERT INTO t VALUES (...) " +
			"ON DUPLICATE KEY UPDATE a = VALUES(a)",
	} {
		if got := meter.Normalize(sql); got != want {
			t.Errorf("%s\n got %s\nwant %s", sql, got, want)
		}
	}
	if got := meter.Normalize("SELECT " + strings.Repeat("a, ", 10_000) + "a"); len(got) > 2100 {
		t.Errorf("a long text has %d bytes", len(got))
	}
}

// record counts a call whose statement and user both have the given name.
func record(m *meter.Meter, name string, took time.Duration, at time.Time) {
	m.Record(&meter.Call{Name: m.Name(name), User: ident.UserID(name)}, &meter.Outcome{Took: took, Began: at})
}

func wantCalls(t *testing.T, m *meter.Meter, name string, atLeast int64) {
	t.Helper()
	var calls int64
	for _, s := range m.Statements() {
		if s.Text == name {
			calls = s.Calls
		}
	}
	if user := m.Users(ident.UserID(name)); calls < atLeast || len(user) != 1 || user[0].Calls < atLeast {
		t.Errorf("the statement %s has %d calls, and the user %+v; want %d", name, calls, user, atLeast)
	}
}

func TestMeter_flood(t *testing.T) {
	const flood = 1_000_000
	m, now := meter.New(1), time.Now()
	record(m, "heavy", 2*time.Second, now) // 0.2 % of the flood
	for i := range flood {
		record(m, strconv.Itoa(i), time.Millisecond, now)
		if i >= flood/2 && i%200 == 0 {
			record(m, "newcomer", time.Millisecond, now)
		}
	}
	wantCalls(t, m, "heavy", 1)
	wantCalls(t, m, "newcomer", 2400)
	var calls int64
	for _, s := range m.Statements() {
		calls += s.Calls
	}
	if statements, users := len(m.Statements()), len(m.Users("")); statements != 1025 || users != 8192 || calls != flood+2501 {
		t.Errorf("%d statements with %d calls, and %d users", statements, calls, users)
	}
}

func TestMeter_oldRowsGiveWay(t *testing.T) {
	m, now := meter.New(1), time.Now()
	for i := range 30_000 {
		record(m, "old"+strconv.Itoa(i), time.Duration(i)*time.Second, now)
	}
	now = now.Add(48 * time.Hour)
	for i := range 100_000 {
		if record(m, strconv.Itoa(i), time.Millisecond, now); i%200 == 0 {
			record(m, "newcomer", time.Millisecond, now)
		}
	}
	wantCalls(t, m, "newcomer", 450)
}

func TestMeter_Record_concurrent(t *testing.T) {
	m := meter.New(1)
	var wg sync.WaitGroup
	for range 8 {
		wg.Go(func() {
			for range 500 {
				record(m, "ana", time.Millisecond, time.Now())
				record(m, "ben", time.Millisecond, time.Now())
				m.Forget("ben")
				m.Statements()
			}
		})
	}
	wg.Wait()
	wantCalls(t, m, "ana", 4000)
	if users := m.Users(""); len(users) != 1 {
		t.Errorf("the users are %+v", users)
	}
}

func TestMeter_Record_allocations(t *testing.T) {
	m, call := meter.New(1), meter.Call{User: "ana"}
	call.SQL, call.Shape, call.Plan = "SELECT 1", "SELECT #n", time.Second
	outcome := meter.Outcome{Kind: dialect.Select, Namespace: "app", Began: time.Now()}
	if n := testing.AllocsPerRun(100, func() { m.Record(&call, &outcome) }); n > 0 {
		t.Errorf("%v allocations", n)
	}
}
