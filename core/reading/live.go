package reading

import (
	"log/slog"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/apply"
	"github.com/kalamdb/kalamdb-go/live"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/store"
	"github.com/kalamdb/kalamdb-go/store/row"
	"github.com/kalamdb/kalamdb-go/store/table"
)

// Live is what live queries read. Their hub is made before the log, which tells it of
// changes, so Catalog and Cold are set once they are there; nobody subscribes earlier.
type Live struct {
	DB      *store.DB
	Machine *apply.Machine
	Catalog *catalog.Catalog
	table.Cold
	Logger *slog.Logger
	// Erased returns the seq up to which all of a user was erased by name, 0 for never; nil where
	// nobody is.
	Erased func(ident.UserID) (clock.Seq, error)
}

var _ live.Source = (*Live)(nil)

// View implements live.Source. A view whose applied seq can't be read counts
// as one that holds nothing; the next read of it tells why.
func (l *Live) View(shard ident.ShardID) (*store.View, clock.Seq) {
	v := l.DB.View()
	p, err := l.Machine.Partition(shard)
	if err != nil {
		return v, 0
	}
	applied, err := apply.AppliedSeq(v, p)
	if err != nil {
		l.Logger.Error("read the applied seq of a shard", "shard", shard, "error", err)
	}
	return v, applied
}

// Partition implements live.Source.
func (l *Live) Partition(t *ddl.Table, shard ident.ShardID) (store.Partition, bool) {
	return l.DB.Partition(t.Partition(shard))
}

// Reader implements live.Source.
func (l *Live) Reader(t *ddl.Table, v ident.SchemaVersion) (*row.Reader, error) {
	now := l.Catalog.Snapshot()
	if _, ok := now.TableByID(t.ID); !ok {
		why := live.TableDropped
		if _, err := now.Table(t.Namespace, string(t.Name)); err == nil {
			why = live.TableTruncated
		}
		return nil, &live.GoneError{Reason: why}
	}
	return now.Reader(t, v)
}

// Shard implements live.Source.
func (l *Live) Shard(t *ddl.Table, u ident.UserID) ident.ShardID {
	return t.ShardIn(l.DB.Layout(), u)
}

// Covered implements live.Source.
func (l *Live) Covered(
	t *ddl.Table, shard ident.ShardID, u ident.UserID, cursor clock.Seq,
) error {
	p, err := l.Machine.Partition(shard)
	if err != nil {
		return err
	}
	v, applied := l.View(shard)
	defer v.Release()
	before, err := l.before(v, t, shard, u, cursor)
	if err != nil {
		return err
	}
	if before {
		return fault.New(fault.CursorTooOld,
			"cursor %s is from before table %s was created or truncated, or the user's rows were "+
				"removed; subscribe again without the from option", cursor, t.FullName())
	}
	if cursor > applied {
		return fault.New(fault.CursorTooOld,
			"cursor %s is ahead of the latest change in this database; subscribe again without "+
				"the from option", cursor)
	}
	lost, err := apply.InGap(v, p, cursor)
	if err == nil && lost {
		err = fault.New(fault.CursorTooOld,
			"cursor %s refers to changes that were lost in a crash; subscribe again without the "+
				"from option", cursor)
	}
	return err
}

// before reports whether a cursor is from before the table was what it is. Each
// shard has seqs of its own, so it is the partition that says when it began; one
// that an earlier release made does not, and the table's definition is asked.
func (l *Live) before(
	v *store.View, t *ddl.Table, shard ident.ShardID, u ident.UserID, cursor clock.Seq,
) (bool, error) {
	part, ok := l.Partition(t, shard)
	if !ok || cursor == 0 {
		return false, nil
	}
	if t.PerUser() {
		gone, err := table.Table{Part: part}.ErasedUpTo(v, u)
		if err == nil && l.Erased != nil {
			var all clock.Seq
			all, err = l.Erased(u)
			gone = max(gone, all)
		}
		if err != nil || cursor < gone {
			return true, err
		}
	}
	begun, err := table.Table{Part: part}.Begun(v)
	if err != nil || begun > 0 {
		return cursor < begun, err
	}
	now, ok := l.Catalog.Snapshot().TableByID(t.ID)
	return ok && (now.Former != 0 || cursor < now.Since), nil
}
