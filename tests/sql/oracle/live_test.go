package oracle_test

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/live"
	"github.com/kalamdb/kalamdb-go/sql/result"
	"github.com/kalamdb/kalamdb-go/tests/sql/oracle"
)

// follower maintains the result of a live query from its events, as a client does.
type follower struct {
	statement *oracle.Statement
	sub       *live.Subscription
	columns   []result.Column
	key       []string
	rows      [][]value.Value
	writes    []string // since the subscription began
}

func (k *kalam) follow(ctx context.Context, s *oracle.Statement) (*follower, error) {
	text, params := s.SQL(oracle.Whole)
	sub, err := k.db.Subscribe(ctx, alice, engine.Subscription{SQL: text, Params: params, Namespace: indexed, Whole: true})
	if err != nil {
		return nil, err
	}
	return &follower{statement: s, sub: sub}, nil
}

func (f *follower) close() { f.sub.Close(live.Unsubscribed) }

// hasDistinctNames reports whether events, which refer to columns by name, are unambiguous.
func (f *follower) hasDistinctNames() bool {
	names := map[string]bool{}
	for _, c := range f.columns {
		names[c.Name] = true
	}
	return len(names) == len(f.columns)
}

// catchUp applies the pending messages and returns the result.
func (f *follower) catchUp(ctx context.Context) (a answer) {
	for more := true; more; {
		var messages []live.Message
		if messages, more, a.err = f.sub.Poll(ctx, 1000); a.err != nil {
			return a
		}
		for _, m := range messages {
			switch m := m.(type) {
			case live.Ack:
				f.columns, f.key = m.Columns, m.Key
			case live.Batch:
				if f.rows = append(f.rows, m.Rows...); m.HasMore {
					f.sub.NextBatch()
					more = true
				}
			case live.Resync:
				f.rows, more = nil, true
			case live.Changed:
				if a.err = f.apply(m.Event); a.err != nil {
					return a
				}
			case live.Ended:
				return answer{err: errors.Join(fmt.Errorf("the live query ended: %s", m.Reason), m.Err)}
			}
		}
	}
	for _, row := range f.rows {
		a.rows = append(a.rows, normalRow(row))
	}
	return a
}

func (f *follower) apply(e *live.Event) error {
	at := len(f.rows)
	if e.Type != live.Insert {
		if e.Ordered && (e.Type == live.Delete || len(f.key) == 0) {
			at = e.Position
		} else {
			at = slices.IndexFunc(f.rows, func(row []value.Value) bool { return f.matches(e, row) })
		}
		if at < 0 || at >= len(f.rows) || !f.matches(e, f.rows[at]) {
			return fmt.Errorf("%s event for a row that the client doesn't have", e.Type)
		}
		f.rows = slices.Delete(f.rows, at, at+1)
	}
	if e.Type == live.Delete {
		return nil
	}
	if e.Ordered {
		at = e.Position
	}
	if at < 0 || at > len(f.rows) {
		return fmt.Errorf("%s event for a position outside the result", e.Type)
	}
	f.rows = slices.Insert(f.rows, at, e.Rows[0])
	return nil
}

// matches reports whether e is about row. An update has old values only for the columns that changed.
func (f *follower) matches(e *live.Event, row []value.Value) bool {
	old := slices.Clone(row)
	if e.Type == live.Update {
		copy(old, e.Rows[0])
	}
	for i, c := range f.columns {
		for j := range e.OldColumns {
			if e.OldColumns[j].Name == c.Name {
				old[i] = e.Old[0][j]
			}
		}
	}
	return normalRow(old) == normalRow(row)
}
