package activity_test

import (
	"bytes"
	"context"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/activity"
	"github.com/kalamdb/kalamdb-go/core/session"
	"github.com/kalamdb/kalamdb-go/sql/dialect"
	"github.com/kalamdb/kalamdb-go/sql/dialect/ast"
)

func process(n int64, user ident.UserID, cancel context.CancelFunc) *activity.Process {
	return &activity.Process{
		Number: n, ID: session.Identity{Caller: user}, Began: time.Unix(n, 0), Cancel: cancel,
		Statement: &dialect.Statement{Kind: dialect.Select, Text: "SELECT 'x'"},
	}
}

func anybody(ident.UserID) bool { return true }

func TestBoard(t *testing.T) {
	b := activity.NewBoard(activity.Options{Node: 3})
	ended := 0
	var all []*activity.Process
	for n := range int64(40) {
		user := ident.UserID("alice")
		if n%2 == 1 {
			user = "bob"
		}
		all = append(all, process(n+1, user, func() { ended++ }))
		b.Enter(all[n])
	}
	for _, n := range []int{39, 0, 17, 16, 32} { // first, last and in the middle of a list
		b.Leave(all[n])
	}
	if n := len(b.List("")); n != 35 {
		t.Errorf("%d statements run", n)
	}
	list := b.List("alice")
	if len(list) != 17 || list[0].ID != "query-3-3" || list[0].Text != "SELECT ?" || list[0].Node != 3 {
		t.Errorf("of alice %+v", list)
	}
	if _, ok := b.Kill("query-3-1", anybody); ok {
		t.Error("what has ended is killed")
	}
	if _, ok := b.Kill("query-3", anybody); ok {
		t.Error("an id without its node is taken")
	}
	if _, ok := b.Kill("query-3-3", func(u ident.UserID) bool { return u != "alice" }); ok || ended > 0 {
		t.Error("killed by who may not")
	}
	if of, ok := b.Kill("query-3-3", anybody); !ok || of != "alice" || ended != 1 || !all[2].Killed() {
		t.Errorf("%q %t, %d ended", of, ok, ended)
	}
}

func TestBoard_ManyAtOnce(t *testing.T) {
	b := activity.NewBoard(activity.Options{})
	var wg sync.WaitGroup
	for i := range int64(8) {
		wg.Go(func() {
			for n := range int64(200) {
				p := process(i+8*n, "alice", func() {})
				b.Enter(p)
				if n%20 == 0 {
					b.List("")
					b.Kill(ident.NewQueryID(0, p.Number), anybody)
				}
				b.Leave(p)
			}
		})
	}
	wg.Wait()
	if list := b.List(""); list != nil {
		t.Errorf("%v still run", list)
	}
}

func TestBoard_Slow(t *testing.T) {
	var log bytes.Buffer
	b := activity.NewBoard(activity.Options{
		Slow: time.Minute, Logger: slog.New(slog.NewTextHandler(&log, nil)),
	})
	end := func(n int64, user ident.UserID, sql string, ago time.Duration, code fault.Code) {
		p := process(n, user, nil)
		p.Statement.Text, p.Began = sql, time.Now().Add(-ago)
		b.Enter(p)
		b.End(p, code)
	}
	end(1, "alice", "SELECT 'secret'", time.Second, "")
	end(2, "alice", "SELECT 'secret' -- secret", 2*time.Minute, "")
	end(3, "bob", `SELECT * FROM a.b WHERE c = "secret"`, time.Hour, fault.ColumnNotFound)
	list := b.Slow("")
	if len(list) != 2 || list[0].ID != "query-2" || list[0].Outcome != "success" ||
		list[0].Text != "SELECT ?" || list[0].Time < 2*time.Minute {
		t.Errorf("%+v", list)
	}
	if list = b.Slow("bob"); len(list) != 1 || list[0].Text != "SELECT * FROM a.b WHERE c = ?" ||
		list[0].Outcome != "COLUMN_NOT_FOUND" {
		t.Errorf("of bob %+v", list)
	}
	if text := log.String(); strings.Count(text, "slow statement") != 2 || strings.Contains(text, "secret") {
		t.Errorf("the log says %s", text)
	}
	for n := range int64(2500) {
		end(4+n, "carol", "SELECT 1", 90*time.Second, "")
	}
	if list = b.Slow(""); len(list) != 1000 || list[0].ID != "query-2503" {
		t.Errorf("%d are kept, the first is %+v", len(list), list[0])
	}
}

func TestBoard_Slow_waiting(t *testing.T) {
	for _, tt := range []struct {
		name string
		dialect.Statement
		slow bool
	}{
		{"WAIT FOR JOB is not slow", dialect.Statement{Kind: dialect.WaitForJob}, false},
		{"CONSUME with WAIT is not slow",
			dialect.Statement{Kind: dialect.Consume, Node: &ast.Consume{Wait: time.Minute}}, false},
		{"CONSUME without WAIT can be slow",
			dialect.Statement{Kind: dialect.Consume, Node: &ast.Consume{}}, true},
	} {
		t.Run(tt.name, func(t *testing.T) {
			var log bytes.Buffer
			b := activity.NewBoard(activity.Options{
				Slow: time.Second, Logger: slog.New(slog.NewTextHandler(&log, nil)),
			})
			p := &activity.Process{Statement: &tt.Statement, Began: time.Now().Add(-time.Minute)}
			b.Enter(p)
			b.End(p, "")
			if listed, logged := len(b.Slow("")) > 0, log.Len() > 0; listed != tt.slow || logged != tt.slow {
				t.Errorf("listed %t, logged %t", listed, logged)
			}
			if cost := b.Meter.Statements()[0]; cost.Calls != 1 || (cost.Time > 0) != tt.slow {
				t.Errorf("the cost is %+v", cost)
			}
		})
	}
}

func TestBoard_Erase_runningStatement(t *testing.T) {
	b := activity.NewBoard(activity.Options{})
	own, executed, caused := process(1, "ana", nil), process(2, "app", nil), process(3, "root", nil)
	executed.Statement.As, caused.ID.Payer = "ana", "ana"
	for _, p := range []*activity.Process{own, executed, caused} {
		p.Cost.User = "ana"
		b.Enter(p)
		b.Erase("ana")
		b.End(p, "")
		if users := b.Meter.Users(""); len(users) > 0 {
			t.Errorf("a statement of %s left %+v", p.ID.Caller, users)
		}
	}
}

func BenchmarkBoard(b *testing.B) {
	board := activity.NewBoard(activity.Options{})
	b.RunParallel(func(pb *testing.PB) {
		for n := int64(0); pb.Next(); n++ {
			p := process(n, "alice", nil)
			board.Enter(p)
			board.Leave(p)
		}
	})
}
