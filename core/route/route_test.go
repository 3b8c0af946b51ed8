package route_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"reflect"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/core/cluster"
	"github.com/kalamdb/kalamdb-go/core/exec"
	"github.com/kalamdb/kalamdb-go/core/internal/request/sessionwire"
	"github.com/kalamdb/kalamdb-go/core/remote"
	"github.com/kalamdb/kalamdb-go/core/replica"
	"github.com/kalamdb/kalamdb-go/core/route"
	"github.com/kalamdb/kalamdb-go/core/session"
	"github.com/kalamdb/kalamdb-go/internal/records/readset"
	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/live"
	"github.com/kalamdb/kalamdb-go/sql/dialect"
	"github.com/kalamdb/kalamdb-go/sql/result"
)

func TestMain(m *testing.M) { testkit.Main(m) }

// here is what a node does with a request.
type here func(session.Identity, exec.Request, exec.Sink) error

// Run implements route.Here.
func (h here) Run(
	_ context.Context, id session.Identity, req exec.Request, sink exec.Sink,
) error {
	return h(id, req, sink)
}

// Subscribe implements route.Here.
func (h here) Subscribe(context.Context, session.Identity, exec.Subscription) (
	*live.Subscription, error,
) {
	return nil, replica.NotHere(4)
}

func (here) Joined(ident.UserID) (map[ident.GroupID]time.Time, error) { return nil, nil }

// street has nodes 1, which asks, 2, which answers, and 3, where nobody is. All have shard 4.
type street struct {
	leader ident.NodeID
	second *remote.Nodes // of node 2
	former bool          // node 2 is of the former release
	dies   int           // node 2 goes away after so many steps, where that is not 0
	calls  int
	whole  int // calls whose answer was read to the end
}

func (s *street) NodeID() ident.NodeID                        { return 1 }
func (s *street) Leader(ident.ShardID) (ident.NodeID, uint64) { return s.leader, 1 }
func (s *street) Holders(ident.ShardID) []cluster.Node {
	return []cluster.Node{{ID: 1}, {ID: 2}, {ID: 3}}
}

var errGone = errors.New("the node has gone")

// Call implements remote.Wire.
func (s *street) Call(
	ctx context.Context, to cluster.Node, c *remote.Call, take func(*remote.Step) error,
) error {
	switch {
	case to.ID != 2:
		return &remote.Untouched{Err: errors.New("connection refused")}
	case s.former:
		return &remote.Untouched{Err: fault.New(fault.MalformedRequest, "the call does not read")}
	}
	s.calls++
	steps := 0
	err := s.second.Answer(ctx, c, func(step *remote.Step) error {
		if steps++; s.dies > 0 && steps >= s.dies {
			return errGone
		}
		sent := *step
		sent.Data = slices.Clone(step.Data)
		return take(&sent)
	})
	if err == nil {
		s.whole++
	}
	return err
}

// routers returns the Router of node 1 on a street whose node 2 does what second says.
func (s *street) router(first, second here, former route.Former) *route.Router {
	s.second = remote.NewNodes(remote.Options{})
	route.New(context.Background(), route.Options{Here: second, Nodes: s.second})
	return route.New(context.Background(), route.Options{
		Here: first, Places: s, Wire: s, Former: former, Timeout: time.Second,
	})
}

func away(session.Identity, exec.Request, exec.Sink) error { return replica.NotHere(4) }

// list are rows; err comes behind them.
type list struct {
	rows [][]value.Value
	err  error
}

func (l *list) Next(context.Context) ([]value.Value, error) {
	if len(l.rows) == 0 {
		if l.err != nil {
			return nil, l.err
		}
		return nil, io.EOF
	}
	row := l.rows[0]
	l.rows = l.rows[1:]
	return row, nil
}

func (l *list) Close() error { return nil }

func readAll(t *testing.T, res *exec.Result) (all [][]value.Value, err error) {
	for {
		row, err := res.Rows.Next(t.Context())
		if errors.Is(err, io.EOF) {
			return all, nil
		}
		if err != nil {
			return all, err
		}
		all = append(all, slices.Clone(row))
	}
}

// TestRouter_SendsWhatWasAsked compares requests and results at both ends.
func TestRouter_SendsWhatWasAsked(t *testing.T) {
	t.Parallel()
	alice := session.Identity{Caller: "alice", Role: ident.RoleUser, As: "bob", Epoch: 3}
	params := []value.Value{value.NewText("x"), value.NullValue, value.NewBigInt(7)}
	insert := exec.Result{
		Kind: dialect.Insert, Affected: 3, Message: "done", AsUser: "bob", Seq: "3:17",
		Namespace: "app", Warnings: []string{"careful"},
	}
	columns := []result.Column{
		{Name: "id", Kind: value.Int64, Key: true, NotNull: true},
		{Name: "price", Kind: value.Decimal, Precision: 10, Scale: 2},
	}
	var many [][]value.Value
	for i := range 20_000 {
		many = append(many, []value.Value{value.NewBigInt(int64(i)), value.NewEnum(2, "label")})
	}
	for name, req := range map[string]exec.Request{
		"one statement": {SQL: "SELECT \xff", Params: params, JSONParams: true, Remote: "10.1.1.1",
			Namespace: "app", MinSeq: "3:4", OneRead: true},
		"a transaction": {Batch: []exec.Query{{SQL: "a", Params: params}, {SQL: "b"}}, Atomic: true,
			RequestID: "r", Retry: true},
	} {
		t.Run(name, func(t *testing.T) {
			s, want := new(street), req
			want.Shard, want.Progress = 4, new(sessionwire.Progress) // node 1 lacks shard 4
			r := s.router(away, func(id session.Identity, got exec.Request, sink exec.Sink) error {
				if id != alice || !reflect.DeepEqual(got, want) {
					t.Errorf("node 2 was asked %+v\nby %+v", got, id)
				}
				first := insert
				rows := exec.Result{Kind: dialect.Select, Columns: columns, Rows: &list{rows: many}}
				none := exec.Result{Kind: dialect.Select, Columns: columns, Rows: &list{}}
				return errors.Join(sink(&first), sink(&rows), sink(&none),
					fault.New(fault.TableNotFound, "no table").At(4, 9))
			}, nil)
			told := 0
			err := r.Run(t.Context(), alice, req, func(res *exec.Result) error {
				told++
				if told == 1 {
					if !reflect.DeepEqual(*res, insert) {
						t.Errorf("got %+v", *res)
					}
					return nil
				}
				rows, err := readAll(t, res)
				want := many
				if told == 3 {
					want = nil
				}
				if err != nil || !reflect.DeepEqual(res.Columns, columns) || !reflect.DeepEqual(rows, want) {
					t.Errorf("result %d: %d rows of %+v, %v", told, len(rows), res.Columns, err)
				}
				return nil
			})
			e := fault.From(err)
			if s.whole != 1 {
				t.Error("the end of the answer was not read: its connection can't be used again")
			}
			if told != 3 || e.Code != fault.TableNotFound || e.Statement != 4 || e.Position != 9 {
				t.Errorf("%d results, %+v", told, e)
			}
		})
	}
}

// TestRouter_ErrorsWithinAResult has reading and taking of rows fail.
func TestRouter_ErrorsWithinAResult(t *testing.T) {
	columns := []result.Column{{Name: "id", Kind: value.Text}}
	long := [][]value.Value{{value.NewText(strings.Repeat("x", 2<<20))}, {value.NewText("y")}}
	for _, rows := range [][][]value.Value{nil, long} {
		r := new(street).router(away, func(_ session.Identity, _ exec.Request, sink exec.Sink) error {
			ok := sink(&exec.Result{Kind: dialect.Insert})
			res := &exec.Result{Columns: columns, Rows: &list{rows, fault.New(fault.Corruption, "bad")}}
			return errors.Join(ok, sink(res))
		}, nil)
		told := 0
		err := r.Run(t.Context(), session.Identity{}, exec.Request{SQL: "x"}, func(res *exec.Result) error {
			told++
			if res.Rows == nil {
				return nil
			}
			_, err := readAll(t, res)
			return err
		})
		if !fault.Is(err, fault.Corruption) || len(rows) == 0 && told != 1 {
			t.Errorf("%d rows before: %d results, %v", len(rows), told, err)
		}
	}
	full := errors.New("full")
	r := new(street).router(away, func(_ session.Identity, _ exec.Request, sink exec.Sink) error {
		return errors.Join(sink(&exec.Result{}), sink(&exec.Result{}))
	}, nil)
	told := 0
	err := r.Run(t.Context(), session.Identity{}, exec.Request{SQL: "x"}, func(*exec.Result) error {
		if told++; told == 2 {
			return fault.Wrap(fault.ResultTooLarge, full, "too much")
		}
		return nil
	})
	if e := fault.From(err); !errors.Is(err, full) || e.Statement != 2 {
		t.Errorf("an error of the sink became %+v", e)
	}
}

func TestRouter_RunsHereAsSoonAsItCan(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		calls := 0
		first := func(id session.Identity, req exec.Request, sink exec.Sink) error {
			if calls++; calls < 3 || req.Retry {
				return away(id, req, sink)
			}
			return nil
		}
		s := new(street)
		err := s.router(first, away, nil).Run(t.Context(), session.Identity{}, exec.Request{SQL: "x"}, nil)
		if err != nil || calls != 3 || s.calls != 2 {
			t.Errorf("%d calls here and %d there, %v", calls, s.calls, err)
		}
	})
}

// TestRouter_TellsOfARetry has a node go away with a request, once in the middle of a short
// answer.
func TestRouter_TellsOfARetry(t *testing.T) {
	t.Parallel()
	for _, dies := range []int{1, 2} {
		var told []string
		s := &street{leader: 2, dies: dies}
		r := s.router(func(id session.Identity, req exec.Request, sink exec.Sink) error {
			if told = append(told, fmt.Sprint("here ", req.Retry)); len(told) < 4 {
				return replica.NotLeading(4)
			}
			return nil
		}, func(_ session.Identity, req exec.Request, sink exec.Sink) error {
			told = append(told, fmt.Sprint("there ", req.Retry))
			return errors.Join(sink(&exec.Result{}), sink(&exec.Result{}))
		}, nil)
		req := exec.Request{SQL: "DELETE FROM t", RequestID: "r"}
		err := r.Run(t.Context(), session.Identity{}, req, func(*exec.Result) error {
			t.Error("a result of half an answer was told")
			return nil
		})
		want := []string{"here false", "there false", "here true", "there true", "here true"}
		if err != nil || !slices.Equal(told, want) {
			t.Errorf("the nodes were told %q, %v; want %q", told, err, want)
		}
	}
}

func TestRouter_GivesUp(t *testing.T) {
	done := func(_ session.Identity, _ exec.Request, sink exec.Sink) error { return sink(&exec.Result{}) }
	tests := []struct {
		name     string
		leader   ident.NodeID
		toLeader bool
		second   here
		dies     int
		sql      string
		code     fault.Code
		want     string
	}{
		{"when nobody leads", 0, true, away, 0, "SELECT 1", fault.NoQuorum, "shard 4"},
		{"when the leader says that it is none", 2, true, away, 0, "SELECT 1", fault.NotLeader, "node 2"},
		{"when the leader is away", 3, true, away, 0, "SELECT 1", fault.ForwardFailed, "refused"},
		{"at once on a write that a node died with", 2, false, done, 1, "DELETE FROM t",
			fault.ForwardFailed, "may have taken effect"},
		{"at once on what is no SQL", 2, false, done, 1, "nonsense", fault.ForwardFailed, "may have taken effect"},
		{"in the end on a read that a node died with", 2, true, done, 1, "SELECT 1; SELECT 2",
			fault.ForwardFailed, "no node that has shard 4"},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s, where := &street{leader: tt.leader, dies: tt.dies}, replica.NotHere(4)
				if tt.toLeader {
					where = replica.NotLeading(4)
				}
				r := s.router(func(session.Identity, exec.Request, exec.Sink) error {
					return where
				}, tt.second, nil)
				err := r.Run(t.Context(), session.Identity{}, exec.Request{SQL: tt.sql},
					func(*exec.Result) error { return nil })
				if !fault.Is(err, tt.code) || !strings.Contains(err.Error(), tt.want) {
					t.Errorf("err = %v, want %s with %q", err, tt.code, tt.want)
				}
			})
		})
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	r := new(street).router(away, away, nil)
	err := r.Run(ctx, session.Identity{}, exec.Request{SQL: "x"}, nil)
	if !fault.Is(err, fault.Cancelled) {
		t.Errorf("after the client went away: %v", err)
	}
	err = r.Run(t.Context(), session.Identity{}, exec.Request{SQL: "x", Bind: true}, nil)
	if !fault.Is(err, fault.ForwardFailed) || !strings.Contains(err.Error(), "outside") {
		t.Errorf("bound rows: %v", err)
	}
}

func TestRouter_WarnsOfAnAttemptThatMayHaveCommitted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := (&street{leader: 2, dies: 1}).router(away,
			func(_ session.Identity, _ exec.Request, sink exec.Sink) error { return sink(&exec.Result{}) }, nil)
		err := r.Run(t.Context(), session.Identity{}, exec.Request{SQL: "DELETE FROM t", RequestID: "r"},
			func(*exec.Result) error { return nil })
		if !fault.Is(err, fault.ForwardFailed) || !strings.Contains(err.Error(), "the same request_id") {
			t.Errorf("err = %v", err)
		}
	})
}

// formers counts what nodes of the former release are asked for.
type formers int

// Run implements route.Former.
func (f *formers) Run(_ context.Context, to cluster.Node, _ session.Identity, _ exec.Request,
	sink exec.Sink,
) (bool, error) {
	if to.ID != 2 {
		return false, &remote.Untouched{Err: errGone}
	}
	*f++
	return true, sink(&exec.Result{Message: "by the old way"})
}

// Follow implements route.Former.
func (f *formers) Follow(_ context.Context, to cluster.Node, _ session.Identity,
	_ exec.Subscription, l route.Listener,
) error {
	if to.ID != 2 {
		return errGone
	}
	l.Opened(live.Info{ID: "by the old way"}, 4, nil)
	l.Told(1, live.Ended{Reason: live.Killed})
	return nil
}

func TestRouter_AsksFormerNodesTheirWay(t *testing.T) {
	s, f := &street{former: true}, new(formers)
	r := s.router(away, away, f)
	for range 2 {
		got := ""
		err := r.Run(t.Context(), session.Identity{}, exec.Request{SQL: "x"}, func(res *exec.Result) error {
			got = res.Message
			return nil
		})
		if err != nil || got != "by the old way" {
			t.Errorf("%q, %v", got, err)
		}
	}
	sub, err := r.Subscribe(t.Context(), session.Identity{}, exec.Subscription{SQL: "x"})
	if err != nil || sub.ID() != "by the old way" || sub.Shard() != 4 {
		t.Errorf("a live query: %v", err)
	}
	r.Close()
	if *f != 2 || s.calls != 0 {
		t.Errorf("%d requests by the old way, %d by the new one", *f, s.calls)
	}
}

// counting is a node that counts the requests which no node has run.
type counting struct {
	here
	codes []fault.Code
}

func (c *counting) Refuse(code fault.Code) { c.codes = append(c.codes, code) }

func TestRouter_CountsWhatNoNodeHasRun(t *testing.T) {
	t.Parallel()
	fails := func(session.Identity, exec.Request, exec.Sink) error {
		return fault.New(fault.ForwardFailed, "node 2 has counted this")
	}
	for name, tt := range map[string]struct {
		street street
		where  error
		bind   bool
		want   []fault.Code
	}{
		"nobody leads":     {street{}, replica.NotLeading(4), false, []fault.Code{fault.NoQuorum}},
		"its node is down": {street{}, replica.AtNode(3), false, []fault.Code{fault.ForwardFailed}},
		"it can't be sent": {street{}, replica.NotHere(4), true, []fault.Code{fault.ForwardFailed}},
		"its node dies": {
			street{leader: 2, dies: 1}, replica.NotLeading(4), false, []fault.Code{fault.ForwardFailed},
		},
		"another node answers": {street{leader: 2}, replica.NotLeading(4), false, nil},
	} {
		s := &tt.street
		s.second = remote.NewNodes(remote.Options{})
		route.New(t.Context(), route.Options{Here: here(fails), Nodes: s.second})
		first := &counting{here: func(session.Identity, exec.Request, exec.Sink) error { return tt.where }}
		r := route.New(t.Context(), route.Options{Here: first, Places: s, Wire: s, Timeout: 1})
		err := r.Run(t.Context(), session.Identity{}, exec.Request{SQL: "DELETE FROM t", Bind: tt.bind}, nil)
		if err == nil || !slices.Equal(first.codes, tt.want) {
			t.Errorf("%s: counted %v, want %v; error %v", name, first.codes, tt.want, err)
		}
	}
}

func TestRouter_KeepsAStatementWithItsLease(t *testing.T) {
	t.Parallel()
	for shard, want := range map[ident.ShardID]error{4: readset.ErrLeaseLost, 5: nil} {
		s, attempts := new(street), 0
		awayAtFirst := func(id session.Identity, req exec.Request, sink exec.Sink) error {
			if attempts++; attempts < 3 {
				return away(id, req, sink)
			}
			return nil
		}
		r := s.router(awayAtFirst, func(session.Identity, exec.Request, exec.Sink) error { return nil }, nil)
		ctx := readset.WithLease(t.Context(), &readset.Lease{Target: readset.Target{Shard: shard}})
		err := r.Run(ctx, session.Identity{}, exec.Request{SQL: "a"}, nil)
		if !errors.Is(err, want) || s.calls > 0 {
			t.Errorf("with a lease of shard %d: got %v after %d calls, want %v after none", shard, err, s.calls, want)
		}
	}
}
