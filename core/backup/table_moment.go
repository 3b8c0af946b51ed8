package backup

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/session"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/store/row"
	"github.com/kalamdb/kalamdb-go/store/table"
)

// Without UNTIL, RESTORE TABLE undoes the last DROP or TRUNCATE, provided that nothing was written
// to the table since. Otherwise that removal may be an old and intended one, so the result or the
// error only names its UNTIL. Removals are found in the history of the catalogue: this server's,
// and for older ones the copy in the backups.

// tableMoment chooses the moment of one RESTORE TABLE.
type tableMoment struct {
	*Backups
	request  *Restore
	at       *place
	lineages []*openLineage // this database's backups there that can still be extended
	live     *ddl.Table     // nil if the table is missing
	written  bool           // live has rows, or has had some

	removals map[ident.TableID]clock.Seq // by the id that the table had
	before   clock.Seq                   // the removal to undo, or 0
}

// findTableMoment uses what this server knows, and reads no backup.
func (b *Backups) findTableMoment(ctx context.Context, r *Restore) (*tableMoment, error) {
	m := &tableMoment{Backups: b, request: r, live: b.tableNamed(r.Namespace, r.Table),
		removals: make(map[ident.TableID]clock.Seq)}
	in, err := folder(r.Path)
	if err == nil {
		m.at, err = b.at(ctx, r.Storage, in, false)
	}
	if err == nil && m.live != nil {
		m.written, err = b.hasRecords(ctx, m.live, true)
	}
	if err == nil {
		m.lineages, err = b.openLineages()
	}
	all, failed := b.records()
	if err = errors.Join(err, failed); err != nil {
		return nil, err
	}
	usable := func(rec *record) bool {
		return rec.location() == m.at.location() && rec.serves(r.Scope)
	}
	m.lineages = slices.DeleteFunc(m.lineages, func(l *openLineage) bool { return !usable(l.record) })
	if slices.ContainsFunc(all, usable) { // otherwise the backups are of another history
		err = m.searchHistory(ctx)
	}
	m.choose()
	return m, err
}

// addRemoval records a version of a row of the catalogue if it drops or truncates the table.
func (m *tableMoment) addRemoval(rec *row.Record) error {
	if rec.Deleted {
		return nil
	}
	var t ddl.Table
	err := catalog.KeptTables.Decode(*rec, &t)
	id := t.Former
	if t.State == ddl.Dropping {
		id = t.ID
	}
	if known, ok := m.removals[id]; id != 0 && (!ok || rec.Seq < known) {
		m.removals[id] = rec.Seq
	}
	return err
}

func (m *tableMoment) searchHistory(ctx context.Context) (err error) {
	v := m.DB.View()
	defer v.Release()
	p, _ := v.Partition(catalog.KeptTables.Table().Partition(ident.SystemShard))
	definitions := table.Table{Part: p}
	from, err := definitions.Trimmed(v)
	if err != nil {
		return err
	}
	changes := definitions.Changes(ctx, v, "", from)
	defer func() { err = errors.Join(err, changes.Close()) }()
	for changes.Next() {
		if nameOf(string(changes.Entry().PK)) != m.request.tableName() {
			continue
		}
		rec, err := changes.After()
		if err == nil {
			err = m.addRemoval(rec)
		}
		if err != nil && !fault.Is(err, fault.Corruption) { // an erasure has removed the version
			return err
		}
	}
	return changes.Err()
}

// searchBackups reads the packs backwards until it finds a removal. If it first finds a full backup
// in which the table has another id than newest, which may be nil, its error names that backup.
func (m *tableMoment) searchBackups(ctx context.Context, newest *ddl.Table) error {
	r := m.request
	all, err := m.at.list(ctx)
	for _, e := range slices.Backward(all) {
		if h := e.described(); len(m.removals) > 0 || e.gap != nil || h != nil && !h.serves(r.Scope) {
			continue
		}
		c, err := m.at.openChain(ctx, []*entry{e})
		if err != nil {
			return err
		}
		if e.kind == Full {
			t, err := c.backedUpTable(r.Namespace, r.Table)
			if t != nil && (newest == nil || t.ID != newest.ID) {
				err = fault.New(fault.NotFound, "the backups lack the last changes of table %s before it "+
					"was removed; to restore the last backup that has it, add UNTIL '%s'",
					r.tableName(), formatTime(e.at))
			}
			if err != nil {
				return err
			}
			continue
		}
		err = c.eachFrame(0, func(s *spot) bool {
			return s.kind == frameChanges && s.table == catalog.KeptTables.Table().ID
		}, func(b *backup, _ *spot, body []byte) error {
			return b.eachChange(body, func(ch *changed) error {
				if ch.flags&changeErased != 0 || nameOf(string(ch.pk)) != r.tableName() {
					return nil
				}
				return m.addRemoval(&ch.rec)
			})
		})
		if err != nil {
			return err
		}
	}
	return err
}

// justBefore returns the UNTIL that stands for a removal.
func justBefore(removal clock.Seq) time.Time {
	return removal.Time().Truncate(time.Millisecond).Add(-time.Millisecond)
}

func (m *tableMoment) choose() {
	for _, seq := range m.removals {
		if until := m.request.Until; until.IsZero() && !m.written || until.Equal(justBefore(seq)) {
			m.before = max(m.before, seq)
		}
	}
}

// advice returns the end of a message that names the UNTIL of other removals, or "".
func (m *tableMoment) advice() string {
	const mostNamed = 5
	var choices []string
	all := slices.DeleteFunc(slices.Sorted(maps.Values(m.removals)),
		func(seq clock.Seq) bool { return seq == m.before })
	for _, seq := range all[max(0, len(all)-mostNamed):] {
		choices = append(choices, fmt.Sprintf("UNTIL '%s'", formatTime(justBefore(seq))))
	}
	if choices == nil {
		return ""
	}
	return "; for the rows from before an earlier DROP or TRUNCATE, add " +
		strings.Join(choices, " or ")
}

// startIncrement starts an incremental backup if no backup covers the moment, and returns its job.
func (m *tableMoment) startIncrement(ctx context.Context) (string, error) {
	until := m.request.Until
	if m.before != 0 {
		until = m.before.Time()
	} else if !m.Alone || until.After(m.Clock.Time()) { // a cluster can't stop inside an increment
		return "", nil
	}
	covers := func(l *openLineage) bool {
		return l.Continuous || l.At.After(until) || m.before == 0 && l.At.Equal(until)
	}
	if len(m.lineages) == 0 || slices.ContainsFunc(m.lineages, covers) {
		return "", nil
	}
	return m.extendNewest(ctx)
}

// extendNewest starts an increment of the newest backup, and returns its job.
func (m *tableMoment) extendNewest(ctx context.Context) (string, error) {
	r := m.request
	newest := slices.MaxFunc(m.lineages, func(a, b *openLineage) int { return a.At.Compare(b.At) })
	started, err := m.Start(ctx, session.Identity{Caller: r.By, Role: ident.RoleDBA}, Wanted{
		Scope: newest.Scope, Storage: r.Storage, Path: r.Path, Incremental: true,
		scheduled: newest.Scheduled})
	return string(started.Job), err
}

// open returns the chain of the moment, and the table as it was then.
func (m *tableMoment) open(ctx context.Context) (c *chain, was *ddl.Table, err error) {
	r := m.request
	if m.before == 0 {
		c, err = m.chain(ctx, r, time.Time{})
	} else {
		c, err = m.chainBeforeRemoval(ctx)
	}
	if err == nil {
		was, err = c.backedUpTable(r.Namespace, r.Table)
	}
	if err != nil {
		return nil, nil, err
	}
	// The newest backup may be from after a removal that has left this server's history.
	if m.before == 0 && r.Until.IsZero() && (was == nil ||
		m.live != nil && !m.written && m.live.ID == was.ID && m.live.Since == was.Since) {
		if err := m.searchBackups(ctx, was); err != nil {
			return nil, nil, err
		}
		if m.choose(); m.before != 0 {
			return m.open(ctx)
		}
		m.written = was != nil // any rows that the backup has were deleted, and purged since
	}
	switch {
	case was == nil:
		err = fault.New(fault.TableNotFound, "the backups do not contain table %s as of %s; use the "+
			"name that it had then, or another UNTIL%s", r.tableName(), formatTime(c.as), m.advice())
	case was.Kind == ddl.StreamTable:
		err = fault.New(fault.Unsupported, "backups don't contain the rows of STREAM table %s; create "+
			"it again", r.tableName())
	}
	return c, was, err
}

// chainAt returns a chain that ends at a moment, even inside a pack of a cluster.
func (b *Backups) chainAt(ctx context.Context, r Restore, at time.Time) (*chain, error) {
	r.Until, r.anyMoment = at, true
	return b.chain(ctx, &r, time.Time{})
}

// chainBeforeRemoval returns a chain whose last pack has the removal, and that stops before it.
func (m *tableMoment) chainBeforeRemoval(ctx context.Context) (*chain, error) {
	c, err := m.chainAt(ctx, *m.request, m.before.Time())
	if fault.Is(err, fault.InvalidParameter) {
		all, failed := m.at.list(ctx)
		for _, e := range slices.Backward(all) {
			if h := e.described(); e.gap == nil && h != nil && h.serves(m.request.Scope) &&
				e.at.Before(m.before.Time()) {
				return nil, withRestorable(fault.New(fault.NotFound, "no backup covers %s, when table %s was "+
					"dropped or truncated", formatTime(m.before.Time()), m.request.tableName()), e.at)
			}
		}
		err = errors.Join(err, failed)
	}
	if err != nil {
		return nil, err
	}
	for n := len(c.links); n > 1 && c.links[n-2].To[ident.SystemShard] >= m.before; n-- {
		c.links = c.links[:n-1]
	}
	if c.last().To[ident.SystemShard] < m.before { // it is from earlier in the same millisecond
		return nil, fault.New(fault.TransactionConflict, "the backups do not have the last changes of "+
			"table %s yet; run the statement again", m.request.tableName())
	}
	c.until = m.before - 1
	return c, nil
}

// includeLastWrites makes f read to the end of the pack with the removal. Nothing is written under
// the table's old id after that, so transactions are complete whatever the clocks of their shards.
func (m *tableMoment) includeLastWrites(f *filling) error {
	if m.before == 0 {
		return nil
	}
	err := f.checkHoles()
	f.chain = new(*f.chain)
	f.until = clock.MaxSeq
	return err
}

// refuseEmpty refuses a restored table without rows if the moment was a guess, and likely wrong.
func (m *tableMoment) refuseEmpty(ctx context.Context, t *ddl.Table) error {
	if !m.request.Until.IsZero() || m.live == nil && len(m.removals) <= 1 {
		return nil
	}
	if found, err := m.hasRecords(ctx, t, false); err != nil || found {
		return err
	}
	return fault.New(fault.NotFound, "table %s had no rows as of %s, so nothing was restored; choose "+
		"a time with UNTIL%s", m.request.tableName(), formatTime(t.RestoredAs), m.advice())
}
