package model

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"
)

// backupPath models a path in the storage: which moments its backups cover, and what is damaged.
type backupPath struct {
	name  string
	scope string // as in BACKUP: DATABASE, NAMESPACE ns or USER 'id'
	owner string // of the scope USER

	covered []period  // moments that must be restorable, exactly
	latest  time.Time // the last covered moment
	base    time.Time // moment of the backup that an increment continues; zero if unknown

	series      string    // id of the running continuous backup
	seriesFrom  time.Time // start of its current chain; zero if unknown
	savedSeries string    // the series that the copy of the data directory knows
	hadSeries   bool
	rolledBack  bool // the server was started on an older copy of its data directory
	moved       bool // another server reads the path

	damage *damage
}

type period struct{ from, to time.Time }

func (p *backupPath) empty() bool { return len(p.covered) == 0 }

func (p *backupPath) covers(t time.Time) bool {
	return slices.ContainsFunc(p.covered,
		func(c period) bool { return !t.Before(c.from) && !t.After(c.to) })
}

// cover records a period that a backup has. If from is zero, it has only the moment to.
func (p *backupPath) cover(from, to time.Time) {
	if from.IsZero() {
		from = to
	}
	p.covered = append(p.covered, period{from, to})
	if to.After(p.latest) {
		p.latest = to
	}
}

func (p *backupPath) save() { p.savedSeries = p.series }

// rollBack notes that the server was started on the copy, so the next backup starts a new chain.
func (p *backupPath) rollBack() {
	p.series, p.seriesFrom, p.base, p.rolledBack = p.savedSeries, time.Time{}, time.Time{}, true
}

// Kinds of backups, as BACKUP spells them.
const (
	full        = ""
	incremental = " INCREMENTAL"
	continuous  = " CONTINUOUS"
)

// takeBackup takes a backup and records what it covers.
func (a *actor) takeBackup(p *backupPath, kind string) {
	began := now()
	id := a.runJob("BACKUP %s TO STORAGE safe PATH '%s'%s", p.scope, p.name, kind).id
	taken, at := a.backupInfo(id)
	if at.Before(began) || at.After(now()) {
		a.fail("wrong time", "backup %s began at %s, but reaches %s", id, stamp(began), stamp(at))
	}
	a.count(taken + " backups")
	if taken == "incremental" && !a.env.IsCluster() { // a cluster restores only its end
		p.cover(p.base, at)
	} else {
		p.cover(at, at)
	}
	if p.base = at; kind == continuous {
		p.series, p.seriesFrom, p.hadSeries = id, at, true
	}
	p.damage.noteBackup(kind, at, p.series != "")
	fence()
}

func (a *actor) backupInfo(id string) (kind string, reaches time.Time) {
	r := a.query(root, "SELECT kind, reaches FROM system.backups WHERE id = '"+id+"'")[0]
	reaches, err := time.Parse(time.RFC3339Nano, field(r, "reaches"))
	a.check(err)
	return field(r, "kind"), reaches
}

// awaitShipment waits until a continuous backup has everything so far. An idle backup ships
// nothing, so write must change something in its scope.
func (a *actor) awaitShipment(p *backupPath, write func()) {
	moment := fence()
	write()
	_, reaches := a.backupInfo(p.series)
	for pause := shipInterval / 2; !reaches.After(moment); pause += pause / 2 {
		if time.Since(moment) > patience {
			a.fail("not shipped", "continuous backup %s stays at %s", p.series, stamp(reaches))
		}
		time.Sleep(pause)
		_, reaches = a.backupInfo(p.series)
	}
	a.logf("-- continuous backup %s reaches %s", p.series, stamp(reaches))
	if p.seriesFrom.IsZero() || a.env.IsCluster() {
		p.seriesFrom, moment = reaches, reaches
	}
	p.cover(p.seriesFrom, moment)
}

const stampLayout = "2006-01-02 15:04:05.000"

func stamp(t time.Time) string { return t.UTC().Format(stampLayout) }

// restoreRequest is a RESTORE statement.
type restoreRequest struct {
	path       *backupPath
	scope      string    // what follows RESTORE
	until      time.Time // zero for the latest moment
	verifyOnly bool
	// excused reports whether the model has a reason to refuse a restore to a moment.
	excused func(time.Time) bool
}

// restored is the outcome of a RESTORE.
type restored struct {
	err     error
	moment  time.Time // whose data it must have
	message string
}

var asOf = regexp.MustCompile(`as of (\d{4}-\d\d-\d\d \d\d:\d\d:\d\d\.\d{3})`)

// restore runs a RESTORE. It fails if the server returns an error without a good reason, or reports
// the wrong moment. The caller compares the data.
func (a *actor) restore(r restoreRequest) restored {
	sql := fmt.Sprintf("RESTORE %s FROM STORAGE safe PATH '%s'", r.scope, r.path.name)
	target := r.path.latest
	if !r.until.IsZero() {
		sql, target = sql+" UNTIL '"+stamp(r.until)+"'", r.until
	}
	if r.verifyOnly {
		sql += " VERIFY ONLY"
	}
	j, err := a.tryJob(sql)
	if err != nil {
		a.count("refused restores")
		a.checkRefusal(r, target, err)
		return restored{err: err}
	}
	match := asOf.FindStringSubmatch(j.message)
	if match == nil {
		a.fail("no moment reported", "the message lacks \"as of\": %s", j.message)
	}
	moment, err := time.Parse(stampLayout, match[1])
	a.check(err)
	switch {
	case !r.until.IsZero() && moment.After(r.until):
		a.fail("later than UNTIL", "%s", j.message)
	case moment.Before(target) && r.path.covers(target) && !r.path.mayHaveLostTail(r.until):
		a.fail("stops early"+r.path.circumstances(), "the backups cover %s, but: %s", stamp(target),
			j.message)
	}
	return restored{moment: moment, message: j.message}
}

func (a *actor) checkRefusal(r restoreRequest, target time.Time, err error) {
	d, code := r.path.damage, errorCode(err)
	switch {
	case d.affects(target) && d.namedIn(err):
		a.count("damage reported")
	case code == "INTERNAL" || code == "CORRUPTION" && d == nil:
		a.fail("false "+code, "%v", err)
	case !r.path.covers(target) || r.excused(target):
	case r.until.IsZero() && r.path.hadSeries && r.excused(now()):
	case d.affects(target) && r.path.mayHaveLostTail(time.Time{}):
	case d.affects(target) && d.deletedTail && !d.healed.IsZero(): // a new chain has replaced it
	case d.affects(target) && d.traceless && (r.path.moved || r.path.rolledBack) &&
		strings.Contains(err.Error(), "no backup covers"): // this server never knew its name
	case d.affects(target):
		a.fail("the error does not name the damaged object", "%s was %s, but: %v", d.path, d.how, err)
	default:
		a.fail("refused with "+code+r.path.circumstances(), "the backups cover %s, but: %v",
			stamp(target), err)
	}
}

// mayHaveLostTail reports whether the end of a chain was deleted, and the server may not know.
func (p *backupPath) mayHaveLostTail(until time.Time) bool {
	d := p.damage
	return until.IsZero() && d != nil && d.deletedTail && (p.hadSeries || p.rolledBack || p.moved)
}

// circumstances distinguishes the kinds of failures.
func (p *backupPath) circumstances() string {
	var list []string
	if p.damage != nil {
		list = append(list, " after damage")
	}
	if p.rolledBack {
		list = append(list, " after a start on a copy")
	}
	return strings.Join(list, " and")
}
