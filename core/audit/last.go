package audit

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/system"
	"github.com/kalamdb/kalamdb-go/internal/disk/durable"
)

// The last nodes of a cluster to stop have no majority to store their counts with. They leave them
// in a file for their next start; see docs/format/datadir.md.
const (
	pendingFile    = "AUDIT"
	pendingVersion = 1
)

type pendingEntries struct {
	Format  int     `json:"format"`
	Entries []Entry `json:"entries"`
}

// FlushLast is Flush for a server that stops. It saves the entries that it can't write for Resume.
// Once a call has found no majority before ctx ended, later ones don't wait for one. Calls must not
// overlap.
func (l *Log) FlushLast(ctx context.Context) (err error) {
	if !l.alone {
		err = l.Flush(ctx)
	}
	if system.Again(err) || err != nil && ctx.Err() != nil {
		l.alone, err = true, nil
	}
	return errors.Join(err, l.savePending())
}

func (l *Log) savePending() error {
	pending := pendingEntries{Format: pendingVersion}
	for _, s := range l.shards() {
		g := l.ledgers.Of(s)
		g.mu.Lock()
		for a, c := range g.acts {
			e := a.entry()
			e.Time, e.RequestID, e.Count = c.first.UTC(), c.requestID, c.n
			pending.Entries = append(pending.Entries, e)
		}
		g.mu.Unlock()
	}
	raw, err := json.Marshal(pending)
	switch {
	case err != nil:
	case len(pending.Entries) == 0:
		err = os.RemoveAll(l.pendingPath) // an earlier call may have written it
	case l.pendingPath == "":
		l.Logger.Warn("the last entries of the audit log may be lost")
	default:
		err = durable.WriteFile(l.pendingPath, raw)
	}
	if err != nil {
		return fault.Wrap(fault.Internal, err, "save the last entries of the audit log")
	}
	return nil
}

// Resume takes over the entries that FlushLast has saved in the data directory, except those that
// name an owner and are older than erasedUpTo(owner). Call it before any other method.
func (l *Log) Resume(erasedUpTo func(ident.UserID) (clock.Seq, error)) error {
	if l.Tables.DB.Dir() == "" {
		return nil
	}
	path := filepath.Join(l.Tables.DB.Dir(), pendingFile)
	var pending pendingEntries
	switch raw, err := os.ReadFile(path); {
	case errors.Is(err, fs.ErrNotExist):
	case err != nil:
		return fault.Wrap(fault.Internal, err, "read %s", path)
	case json.Unmarshal(raw, &pending) != nil || pending.Format != pendingVersion:
		return fault.New(fault.Corruption, "%s is damaged or from a newer release; use that release, "+
			"or move the file away to start without its entries of the audit log", path)
	}
	var failure error
	entries := slices.DeleteFunc(pending.Entries, func(e Entry) bool {
		return e.names(func(owner ident.UserID) bool {
			upTo, err := erasedUpTo(owner)
			failure = cmp.Or(failure, err)
			return clock.SeqAt(e.Time) < upTo
		})
	})
	if failure != nil {
		return failure
	}
	if err := os.RemoveAll(path); err != nil {
		return fault.Wrap(fault.Internal, err, "remove %s", path)
	}
	for _, e := range entries {
		l.add(e)
	}
	l.pendingPath = path
	return nil
}
