package replica

import (
	"context"
	"slices"

	"github.com/kalamdb/kalamdb-go/core/apply"
	"github.com/kalamdb/kalamdb-go/core/command"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/store/row"
)

type diskGuard struct {
	Log
	admit func(adds bool) error
}

// Roomy wraps log so that it refuses commands when the disk is full. Before each
// proposal it calls admit, usually store.Disk.Admit, with whether the commands add user
// data. Deletes and writes to system tables don't, so they can use the disk's reserve.
func Roomy(log Log, admit func(adds bool) error) Log { return &diskGuard{log, admit} }

// Below returns the wrapped log.
func (l *diskGuard) Below() Log { return l.Log }

func (l *diskGuard) Propose(ctx context.Context, c *command.Command) (apply.Outcome, error) {
	if err := l.admit(addsUserData(c)); err != nil {
		return apply.Outcome{}, err
	}
	return l.Log.Propose(ctx, c)
}

func (l *diskGuard) ProposeAll(ctx context.Context, cs []*command.Command) (
	[]apply.Outcome, error,
) {
	if err := l.admit(slices.ContainsFunc(cs, addsUserData)); err != nil {
		return nil, err
	}
	return l.Log.ProposeAll(ctx, cs)
}

// addsUserData reports whether c writes or moves rows into user tables. Deletes don't count.
func addsUserData(c *command.Command) bool {
	if c.Place != nil && c.Place.Rows > 0 || c.Split != nil && len(c.Split.Pairs) > 0 {
		return true
	}
	for i := range c.Writes {
		w := &c.Writes[i]
		if w.Table >= catalog.FirstTableID && w.Op != row.Delete &&
			(command.ChangesRow(w.Op) || w.Op == command.Fill || w.Op == command.Count) {
			return true
		}
	}
	return false
}
