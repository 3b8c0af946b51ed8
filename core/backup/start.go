package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/core/job"
	"github.com/kalamdb/kalamdb-go/core/session"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
)

// Start starts a job that makes a backup.
func (b *Backups) Start(ctx context.Context, id session.Identity, want Wanted) (Record, error) {
	in, err := folder(want.Path)
	if err != nil {
		return Record{}, err
	}
	if err := b.checkReach(b.allShards()...); err != nil {
		return Record{}, err
	}
	check := func(ctx context.Context) error {
		at, err := b.at(ctx, want.Storage, in, true)
		if err != nil {
			return err
		}
		all, err := at.list(ctx)
		return errors.Join(err, b.ours(at, all))
	}
	if want.scheduled { // which takes another folder if this one is refused
		err = check(ctx)
	} else {
		err = checkBriefly(ctx, check)
	}
	if err != nil {
		return Record{}, err
	}
	r := Record{ID: b.Gen.ULID(), Kind: Full, Scope: want.Scope, Continuous: want.Continuous,
		Scheduled: want.scheduled, Storage: want.Storage, Folder: in, By: id.User(), Asked: b.Now().UTC()}
	if want.Incremental {
		r.Kind = Incremental
	}
	if err := b.Put(ctx, catalog.KeptBackups, r.ID, r, 0); err != nil {
		return r, err
	}
	started, err := b.Jobs.Start(ctx, job.Request{Kind: job.Backup, Owner: id.Caller,
		Params: map[string]string{paramBackup: r.ID}})
	if err != nil {
		return r, errors.Join(err, b.forget(ctx, r.ID))
	}
	r.Job = started.ID
	return r, b.change(ctx, r.ID, func(r *record) { r.Job = started.ID })
}

// ownDatabases returns the ids under which this database has written packs.
func (b *Backups) ownDatabases(all []*entry) (map[string]bool, error) {
	own := map[string]bool{b.Database: true}
	for _, e := range all {
		if e.header == nil || own[e.header.Database] {
			continue
		}
		is, err := b.isOwn(&e.header.About)
		if err != nil {
			return nil, err
		}
		own[e.header.Database] = is
	}
	return own, nil
}

// isOwn reports whether this database has written a pack, maybe as the single server that its
// cluster has grown from. A node that joined after that server was gone does not know its id, but
// has the records of its backups.
//
// The packs of a cluster that this database was recovered from don't count: the recovered replicas
// may lack writes that those have.
func (b *Backups) isOwn(a *About) (bool, error) {
	if a.Database == b.Database || b.Alone || !a.Exact {
		return a.Database == b.Database, nil
	}
	if slices.Contains(b.Storages.Was, a.Database) {
		return true, nil
	}
	seq, err := b.Get(catalog.KeptBackups, cmp.Or(a.Series, a.ID), new(record))
	return seq > 0, err
}

// ours refuses a folder that has backups of another database, since a restore would take either, or
// backups that this server's key does not open.
func (b *Backups) ours(at *place, all []*entry) error {
	own, err := b.ownDatabases(all)
	if err != nil {
		return err
	}
	var keyErr error
	keyFits := false
	for _, e := range all {
		switch {
		case e.header != nil && !own[e.header.Database]:
			return fault.New(fault.InUse, "the folder %q of storage %s has backups of another "+
				"database; choose a different folder with PATH",
				strings.TrimSuffix(at.Folder, "/"), at.Storage)
		case e.header != nil:
			keyFits = keyFits || e.header.sealed
		case isKeyError(e.err) || fault.Is(e.err, fault.Unsupported):
			keyErr = e.err
		}
	}
	if keyErr == nil || keyFits && isKeyError(keyErr) {
		return nil
	}
	return fault.Wrap(fault.InvalidParameter, keyErr, "choose a different PATH for new backups, "+
		"because the folder %q has a backup that this server can't read",
		strings.TrimSuffix(at.Folder, "/"))
}

func (b *Backups) runBackup(ctx context.Context, w *job.Work) error {
	r, err := b.record(w.Params[paramBackup])
	var at *place
	if err == nil {
		at, err = b.at(ctx, r.Storage, r.Folder, true)
		if err != nil {
			return err
		}
		if err := at.turn.take(ctx); err != nil {
			return err
		}
		defer at.turn.release()
		r, err = b.record(r.ID) // it may have been dropped meanwhile
	}
	switch {
	case fault.Is(err, fault.NotFound) || err == nil && r.Dropping:
		return job.Skip("the backup was dropped")
	case err != nil:
		return err
	case !r.At.IsZero():
		return nil // the job goes on after a restart, and this was done
	}
	all, err := at.list(ctx)
	if err = errors.Join(err, b.ours(at, all)); err != nil {
		return err
	}
	// An earlier attempt may have stored a pack, whose name has another time.
	left := slices.DeleteFunc(slices.Clone(all), func(e *entry) bool { return e.id != r.ID })
	if err := at.deleteAll(ctx, namesOf(left)); err != nil {
		return err
	}
	t, size, note, err := b.take(ctx, at, r, all)
	if err != nil {
		return err
	}
	unshared, err := b.noteUnshared(ctx, t, r.ID)
	if err != nil {
		return err
	}
	note += unshared
	err = b.change(ctx, r.ID, func(r *record) {
		r.Kind, r.Base, r.At, r.Rows, r.Bytes = t.Kind, t.Base, t.At, t.rows.Load(), size
		r.Encrypted = new(at.key != "")
	})
	if err != nil {
		return err
	}
	if err := at.pruneSaved(ctx, r.lineage(), t.At); err != nil {
		note += fmt.Sprintf("; old files in %s could not be deleted (%v)", droppedFolder, err)
	}
	if r.Continuous {
		note += "; it is continuous: the server keeps shipping changes, and the \"reaches\" " +
			"column of SHOW BACKUPS has the time of the last shipment"
	}
	note += b.undeclaredNote() + b.encryptionNote(r.Scope)
	w.Wrote(t.rows.Load(), size)
	w.Say("%s backup of %s: %d rows, including system tables, in %d bytes%s", t.Kind,
		r.Scope, t.rows.Load(), size, note)
	return nil
}

// take makes the backup of a record. The note is for the job's message.
func (b *Backups) take(ctx context.Context, at *place, r *record, all []*entry) (
	t *taking, size int64, note string, err error,
) {
	about := About{ID: r.ID, Kind: r.Kind, Scope: r.Scope}
	outdated := false
	if r.Kind == Incremental {
		base, why, err := b.base(ctx, at, r, all)
		if err != nil {
			return nil, 0, "", err
		}
		if outdated = base != nil && base.hasOldFormat(); outdated {
			why = "the last full backup has the format of release 0.4 or earlier"
		} else if base != nil {
			t, size, err := b.write(ctx, at, about, base)
			if !fault.Is(err, fault.CursorTooOld) {
				return t, size, "", err
			}
			if why = "the last backup is older than the retained " +
				"history"; errors.Is(err, errErasedHistory) {
				why = errErasedHistory.Message
			}
		}
		note = "; it is a full one, because " + why
	}
	about.Kind = Full
	if t, size, err = b.write(ctx, at, about, nil); err == nil && (r.Kind == Full || outdated) {
		closed, err := b.closeChain(ctx, at, r, all)
		return t, size, note + closed, err
	}
	return t, size, note, err
}

// write stores one pack, and returns the bytes that it has added. base is nil for a full backup.
func (b *Backups) write(ctx context.Context, at *place, about About, base *soundBase) (
	t *taking, size int64, err error,
) {
	if base == nil {
		t, err = b.begin(ctx, at, about, nil)
	} else if t, err = b.begin(ctx, at, about, &base.About); err == nil {
		t.delta.unsaved = base.unsaved
	}
	if err != nil {
		return nil, 0, err
	}
	defer t.close()
	size, err = t.store()
	return t, size, err
}

// soundBase is a backup that an increment can build on.
type soundBase struct {
	About
	unsaved time.Time // see record.Unsaved
}

// base returns the backup that the increment r builds on, or why there is none.
//
// The base comes from this database's own records, not from the folder. A record is written after
// the backup's view, so a data directory that has the record also has everything in the backup. An
// older copy of the directory lacks the records of the packs that were written after it was made.
func (b *Backups) base(ctx context.Context, at *place, r *record, all []*entry) (
	base *soundBase, why string, err error,
) {
	records, err := b.records()
	if err != nil {
		return nil, "", err
	}
	var last *record
	base, known := new(soundBase), make(map[string]*record)
	for _, other := range records {
		known[other.ID] = other
		if other.location() != r.location() || other.lineage() != r.lineage() {
			continue
		}
		if other.Unsaved.After(base.unsaved) {
			base.unsaved = other.Unsaved
		}
		if !other.At.IsZero() && !other.Dropping && (last == nil || !other.At.Before(last.At)) {
			last = other
		}
	}
	if last == nil {
		return nil, "there was no earlier backup to build on", nil
	}
	i := slices.IndexFunc(all, func(e *entry) bool { return e.id == last.ID && e.at.Equal(last.At) })
	if i < 0 {
		return nil, "the last one, " + last.ID + ", is missing from the folder or damaged", nil
	}
	for _, e := range all[i+1:] {
		if h := e.described(); e.partOf(e.id) && known[e.id] == nil && h != nil &&
			h.Scope == r.Scope {
			return nil, "the folder has backup " + e.id + ", which this data directory did not make", nil
		}
	}
	for _, e := range all[i].path() {
		if other := known[e.id]; other != nil && other.Failed {
			return nil, "the trial restore of " + e.id + " failed", nil
		}
	}
	c, err := at.checkChain(ctx, all[i])
	switch {
	case fault.Is(err, fault.Corruption) || isKeyError(err):
		why, _, _ = strings.Cut(fault.From(err).Message, "; ")
		return nil, why, nil
	case err != nil && all[i].gap != nil && ctx.Err() == nil: // it may be in an archive tier
		return nil, "backup " + all[i].gap.id + " can't be read", nil
	case err != nil:
		return nil, "", err
	case (c.links[0].seal != nil) != (at.key != ""):
		return nil, "the last backup is not encrypted", nil
	}
	base.About = c.last().About
	return base, "", nil
}

// checkChain opens the chain that ends with a pack. It reads all of that pack and the ends of the
// others, which the backups after them have read, and looks for the files that they need.
func (p *place) checkChain(ctx context.Context, e *entry) (*chain, error) {
	if e.gap != nil {
		return nil, p.gapError(e)
	}
	c, err := p.openChain(ctx, e.path())
	if err == nil {
		err = c.last().check()
	}
	if err == nil {
		err = c.checkFilesExist(ctx)
	}
	return c, err
}
