package backup

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/fault"
)

// serves reports whether a backup of this scope has all that is wanted.
func (s Scope) serves(want Scope) bool {
	return (s.Namespace == "" || s.Namespace == want.Namespace || want.Owner != "") &&
		(s.Owner == "" || s.Owner == want.Owner)
}

// chainWanted selects the packs and the moment of a restore.
type chainWanted struct {
	Scope
	until  time.Time // zero for the newest moment
	backup string    // id of the backup to end with; "" for any
	asked  time.Time // if set, later backups don't count, except for continuous ones
	// complete leaves out backups of one namespace.
	complete bool
	// anyMoment allows a moment inside a pack of a cluster, which may split transactions.
	anyMoment bool
	// isUserMoment says that until may have been read from a clock, and not from a seq.
	isUserMoment bool
}

func (w *chainWanted) servedBy(s Scope) bool {
	return s.serves(w.Scope) && (!w.complete || s.Namespace == "")
}

func (w *chainWanted) tooLate(at time.Time) bool { return !w.asked.IsZero() && at.After(w.asked) }

// findChain returns the chain that has a scope as it was at a moment.
//
// It never settles for an earlier moment than the folder should have. If the newest pack, or the
// one that covers until, is cut off from its full backup, the error names the file and the latest
// moment before the gap, which the operator may then ask for.
func (b *Backups) findChain(ctx context.Context, at *place, want chainWanted) (*chain, error) {
	if want.Owner != "" && !want.complete { // a backup of one namespace has only part of an owner
		all := want
		all.complete = true
		c, err := b.findChain(ctx, at, all)
		if !fault.Is(err, fault.NotFound) && !fault.Is(err, fault.InvalidParameter) {
			return c, err
		}
	}
	want.until = want.until.Truncate(time.Millisecond)
	written, err := b.newestWritten(at, want) // before the listing, which then has to show it
	if err != nil {
		return nil, err
	}
	for attempt := 1; ; attempt++ {
		all, err := at.list(ctx)
		if err != nil {
			return nil, err
		}
		all = slices.DeleteFunc(all, func(e *entry) bool {
			h := e.described()
			return h != nil && !want.servedBy(h.Scope) || want.backup != "" && !e.partOf(want.backup) ||
				e.series == "" && want.tooLate(e.at) || e.kind == closing && want.until.IsZero()
		})
		if want.complete && written == nil &&
			!slices.ContainsFunc(all, func(e *entry) bool { return e.described() != nil }) {
			all = nil // unreadable packs alone are no sign of a complete backup
		}
		p := &planner{place: at, ctx: ctx, all: all, chainWanted: want, written: written}
		warning, err := b.checkClock(p)
		if err != nil {
			return nil, err
		}
		c, err := p.choose()
		if err == nil {
			c.clockWarning = warning
		}
		// A listing that runs beside a merge may show neither the merge nor its shipments.
		racy := fault.Is(err, fault.Corruption) || fault.Is(err, fault.TransactionConflict)
		if !racy || attempt == 2 {
			return c, err
		}
	}
}

// checkClock checks that commit times followed the clock at the moment that a user has asked for.
// A new server knows that only from the backups, of which the newest knows most.
func (b *Backups) checkClock(p *planner) (warning string, err error) {
	if !p.isUserMoment || p.until.IsZero() {
		return "", nil
	}
	leads := b.Guard.Leads()
	for _, e := range slices.Backward(p.all) {
		if newest, err := p.openEntry(p.ctx, e); err == nil { // damage is reported if it matters
			if own, err := b.isOwn(&newest.About); err != nil {
				return "", err
			} else if !own || len(leads) == 0 {
				leads = newest.Leads
			}
			break
		}
	}
	if warning, err = leads.Check(p.until, b.Now()); warning != "" {
		warning = "warning: " + warning
	}
	return warning, err
}

// newestWritten returns the newest pack that this database has written to a place, or nil.
func (b *Backups) newestWritten(at *place, want chainWanted) (newest *entry, err error) {
	all, err := b.records()
	for _, r := range all {
		if r.location() != at.location() || !want.servedBy(r.Scope) || r.At.IsZero() || r.Dropping ||
			want.backup != "" && want.backup != r.ID || want.tooLate(r.At) {
			continue
		}
		if last := b.lastStored(r); newest == nil || last.At.After(newest.at) {
			newest = &entry{id: last.ID, series: r.ID, at: last.At}
		}
	}
	return newest, err
}

// planner chooses a chain from one listing.
type planner struct {
	*place
	chainWanted
	ctx     context.Context
	all     []*entry // those that may have the scope, oldest first
	written *entry   // see newestWritten
}

func (p *planner) choose() (*chain, error) {
	var failed error
	for _, e := range p.candidates() {
		c, err := p.chainTo(e)
		if err == nil {
			return c, nil
		}
		failed = cmp.Or(failed, err)
	}
	if failed != nil {
		return nil, failed
	}
	if !p.until.IsZero() { // the last pack may have changes from just after its moment
		if e := p.lastIntact(p.until); e != nil && p.until.Sub(e.at) < time.Minute {
			if c, err := p.chainTo(e); err == nil && !c.last().through().Before(p.until) {
				return c, nil
			}
		}
	}
	return nil, p.whyNone()
}

// candidates returns the packs with a complete chain that cover the moment, the best first.
func (p *planner) candidates() (list []*entry) {
	until := p.until
	if until.IsZero() && len(p.all) > 0 {
		until = p.all[len(p.all)-1].at
		if p.written != nil && p.written.at.After(until) {
			return nil
		}
	}
	for _, e := range p.all {
		covers := e.at.Equal(until) || e.at.After(until) && e.prev != nil && e.prev.at.Before(until)
		if covers && e.gap == nil {
			list = append(list, e)
		}
	}
	rank := func(e *entry) int {
		switch {
		case e.kind == Full:
			return 0
		case e.series != "": // it has more moments in a cluster, and files that were soon replaced
			return 1
		}
		return 2
	}
	slices.Reverse(list) // with equal times, the later pack has more
	slices.SortStableFunc(list, func(a, b *entry) int {
		if p.until.IsZero() {
			return 0
		}
		order := cmp.Or(cmp.Compare(rank(a), rank(b)), b.first.at.Compare(a.first.at))
		if order == 0 && (a.kind == closing || b.kind == closing) {
			return a.at.Compare(b.at) // only the earlier one has the changes of dropped tables
		}
		return order
	})
	return list
}

// lastIntact returns the newest pack with a complete chain that is not later than a time, or nil.
func (p *planner) lastIntact(until time.Time) *entry {
	for _, e := range slices.Backward(p.all) {
		if e.gap == nil && (until.IsZero() || !e.at.After(until)) {
			return e
		}
	}
	return nil
}

// whyNone explains why no pack covers the moment.
func (p *planner) whyNone() error {
	good := p.lastIntact(p.until)
	if broken := p.brokenAfter(good); broken != nil {
		err := p.gapError(broken)
		if good == nil {
			return err
		}
		if errors.Is(err, errKey) && good.first.header.sealed {
			err = damagedObject(p.Folder+broken.gap.name,
				"it can't be decrypted with backup.key, although the earlier backups can")
		}
		return withRestorable(err, good.at)
	}
	subject := p.Scope.String()
	if p.Scope.Owner == "" && p.Scope.Namespace == "" {
		subject = "the database"
	}
	lost := p.written != nil && (len(p.all) == 0 || p.written.at.After(p.all[len(p.all)-1].at))
	switch {
	case lost && (p.until.IsZero() || good != nil && !p.until.After(p.written.at)):
		err := fault.New(fault.Corruption, "the backup file %s%s*%s is missing: backup %s was written "+
			"there up to %s", p.Folder, p.written.id, packSuffix, p.written.series, formatTime(p.written.at))
		if good == nil {
			return err
		}
		return withRestorable(err, good.at)
	case good != nil:
		return fault.New(fault.InvalidParameter, "no backup covers %s; the earlier backups cover "+
			"%s to %s; choose a time in that range or, if the data is still intact, omit UNTIL or "+
			"take an incremental backup first",
			formatTime(p.until), formatTime(good.first.at), formatTime(good.at))
	case len(p.all) > 0:
		return fault.New(fault.InvalidParameter, "the first backup of %s in this path is from "+
			"%s; choose a time later than %s", subject, formatTime(p.all[0].at), formatTime(p.until))
	}
	return fault.New(fault.NotFound, "there is no backup of %s in the folder %q of storage %s; "+
		"SHOW BACKUPS IN STORAGE %[3]s lists the paths", subject, p.Folder, p.Storage)
}

// brokenAfter returns a pack with a gap in its chain that would have come nearer to the moment than
// good, or nil.
func (p *planner) brokenAfter(good *entry) (found *entry) {
	for _, e := range p.all {
		if e.gap == nil || good != nil && e.at.Before(good.at) {
			continue
		}
		if p.until.IsZero() {
			found = e
			continue
		}
		// The time of an unreadable pack is when it was begun, which is before its moment.
		began := e.first.at
		if e.first.base != "" {
			began, _ = idTime(e.first.base)
		}
		if good != nil && e.first.kind != Full && e.first.kind != "" || !began.After(p.until) {
			return e
		}
	}
	return found
}

// withRestorable adds to the error of a gap how to restore up to it.
func withRestorable(err error, at time.Time) error {
	f := fault.From(err)
	return fault.New(f.Code, "%s; the latest moment before it is %s; to restore that, add "+
		"UNTIL '%[2]s' (kalam restore --until)", strings.TrimSuffix(f.Message, "."), formatTime(at))
}

// chainTo opens the chain that ends with a pack, and limits it to the moment.
func (p *planner) chainTo(e *entry) (*chain, error) {
	c, err := p.openChain(p.ctx, e.path())
	if err != nil || p.until.IsZero() {
		return c, err
	}
	last := c.last()
	exact := last.Exact || p.anyMoment || p.Owner != "" // the rows of one owner are on one shard
	switch {
	case exact && p.until.Equal(e.at):
		p.extend(c, e)
		fallthrough
	case exact:
		c.until = clock.SeqAt(p.until.Add(time.Millisecond)) - 1
		if c.as = p.until; len(c.links) == 1 && last.through().After(c.as) {
			c.as = last.through()
		}
		c.until = max(c.until, slices.Max(c.links[0].To))
	case p.until.Before(e.at) && e.series == "":
		return nil, fault.New(fault.InvalidParameter, "an incremental backup of a cluster can "+
			"only be restored as a whole, so the nearest moments are %s and %s; use one of them "+
			"in UNTIL, restore individual users, or use a continuous backup",
			formatTime(e.prev.at), formatTime(e.at))
	case p.until.Before(e.at):
		err = c.endWithShipment(p.until)
	}
	return c, err
}

// extend adds the pack after e to its chain, if there is a sound one: it has the changes from the
// rest of the millisecond in which e was taken.
func (p *planner) extend(c *chain, e *entry) {
	for _, next := range p.all {
		if next.base != e.id || next.gap != nil {
			continue
		}
		b, err := p.openEntry(p.ctx, next)
		if err == nil && b.Exact && b.follows(c.last()) && b.check() == nil {
			c.links = append(c.links, b)
			return
		}
	}
}

func formatTime(t time.Time) string { return t.UTC().Format("2006-01-02 15:04:05.000") }
