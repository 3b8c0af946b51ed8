// Package flush decides when hot rows go cold, and does it: it schedules flushes by the
// policies of tables, and is the kind of jobs that run them. What moves the rows of one user,
// and looks after the files then, is package cold.
//
// A Scheduler looks at all tables from time to time and asks for jobs; it waits for
// none. A flush works on several owners at once, and waits for its goroutines.
package flush

import (
	"time"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/cold"
	"github.com/kalamdb/kalamdb-go/core/schedule"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
)

// Policy is what holds for tables that say nothing else. Zero Rows and Interval
// flush by hand only, without Times; the other fields have defaults.
type Policy struct {
	Rows     int64         // a flush as soon as so many rows came since the last
	Interval time.Duration // a flush so often
	// Times, if there are some, are when tables are flushed in place of Interval; see
	// Scheduler.FlushAll.
	Times schedule.Times

	// Users with fewer than MinRows hot rows wait until one of these is older
	// than MaxAge, so that small users don't become small files; 1000 and 30
	// days. A flush that is asked for takes all.
	MinRows int
	MaxAge  time.Duration

	// KeepRows is the number of each owner's newest rows that an automatic flush leaves hot. The
	// engine replaces a negative number by the database's default.
	KeepRows int

	// IdleTime, if it is not 0, makes an automatic flush leave the rows hot that were written or
	// read within this time; a seventh of it for a remote storage. It does not apply to tables with
	// their own policy, or while the disk is nearly full. The engine replaces a negative time by
	// the database's default.
	IdleTime time.Duration

	// A user's segments are compacted when so many of them are small, or when
	// the share of their rows that nothing points to is so great; 8 and 50.
	CompactSegments int
	DeadPercent     int
	// SmallRows is the number of rows below which a segment is small; 50,000.
	SmallRows int

	// DeletedRetention is how long deleted rows are kept; 7 days.
	DeletedRetention time.Duration

	// NoLocal says that the storage `local` keeps no files: what would go there stays hot.
	NoLocal bool
}

// withDefaults returns p with its defaults.
func (p Policy) withDefaults() Policy {
	number := func(n *int, def int) {
		if *n == 0 {
			*n = def
		}
	}
	if !p.Times.IsZero() {
		p.Interval = 0
	}
	number(&p.MinRows, 1000)
	number(&p.CompactSegments, 8)
	number(&p.DeadPercent, 50)
	number(&p.SmallRows, 50_000)
	if p.MaxAge == 0 {
		p.MaxAge = 30 * 24 * time.Hour
	}
	if p.DeletedRetention == 0 {
		p.DeletedRetention = 7 * 24 * time.Hour
	}
	return p
}

// Wear returns what holds for the segments of tables that say nothing else.
func (p Policy) Wear() cold.Wear {
	p = p.withDefaults()
	return cold.Wear{CompactSegments: p.CompactSegments, SmallRows: p.SmallRows,
		DeadPercent: p.DeadPercent, DeletedRetention: p.DeletedRetention}
}

// scanPeriod is how soon after rows have become old or idle a flush should find them.
func (p Policy) scanPeriod() time.Duration {
	if p.IdleTime > 0 {
		return min(p.IdleTime, p.MaxAge/8)
	}
	return p.MaxAge / 8
}

// of returns what holds for a table.
func (p Policy) of(t *ddl.Table) Policy {
	if t.Flush != (ddl.FlushPolicy{}) || t.UserStorage {
		p.KeepRows, p.IdleTime = t.Flush.Keep, 0
	}
	if t.Storage != "" && t.Storage != ident.LocalStorage {
		p.IdleTime /= remoteIdleDivisor
	}
	if t.Flush.Rows > 0 || t.Flush.Interval > 0 || t.Flush.Never {
		p.Rows, p.Interval, p.Times = t.Flush.Rows, t.Flush.Interval, schedule.Times{}
	}
	if p.NoLocal && !t.UserStorage && (t.Storage == "" || t.Storage == ident.LocalStorage) {
		p.Rows, p.Interval, p.Times = 0, 0, schedule.Times{}
	}
	return p
}
