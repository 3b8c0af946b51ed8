package backup

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"io"
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/core/job"
	"github.com/kalamdb/kalamdb-go/core/statement/schema"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/store/table"
)

// runTrial restores a backup into tables that nobody sees, and keeps what became of it.
func (b *Backups) runTrial(ctx context.Context, w *job.Work) error {
	rec, err := b.record(w.Params[paramBackup])
	switch {
	case fault.Is(err, fault.NotFound):
		return job.Skip("the backup was dropped")
	case err != nil:
		return err
	}
	at, err := b.at(ctx, rec.Storage, rec.Folder, false)
	if err != nil {
		return err
	}
	c, err := at.to(ctx, rec.ID)
	if err == nil {
		run := &restoring{Backups: b, chain: c, Restore: Restore{Scope: rec.Scope}, w: w}
		if run.gone, err = b.erasures(ctx, at); err == nil {
			err = run.verify(ctx)
		}
	}
	return b.recordTrial(ctx, rec.ID, err)
}

// recordTrial stores the outcome of a trial restore, which is err, and returns it.
func (b *Backups) recordTrial(ctx context.Context, id string, err error) error {
	if err != nil && (ctx.Err() != nil || fault.CodeOf(err).Info().Retryable) {
		return err // which says nothing of the backup
	}
	verdict := "restored and compared"
	if err != nil {
		verdict = err.Error()
	}
	return errors.Join(err, b.change(ctx, id, func(r *Record) {
		r.Tried, r.Trial, r.Failed = b.Now().UTC(), verdict, err != nil
	}))
}

// verifyOnly runs RESTORE ... VERIFY ONLY. It counts as a trial of the chain's last backup if it
// checks as much as runTrial would: the whole of that backup, against its digests, and not a copy
// in another place.
func (r *restoring) verifyOnly(ctx context.Context) error {
	outcome := r.verify(ctx)
	last := r.links[len(r.links)-1]
	if last.Kind == Log || last.At.After(r.as) || last.Scope != r.Scope {
		return outcome
	}
	rec, err := r.record(cmp.Or(last.Series, last.ID))
	switch {
	case fault.Is(err, fault.NotFound): // another database made it
		return outcome
	case err != nil:
		return errors.Join(outcome, err)
	case rec.Storage != r.place.Storage || rec.Folder != r.Folder:
		return outcome
	}
	return r.recordTrial(ctx, rec.ID, outcome)
}

// sumKey is what an owner has in a table, as the backup knows it.
type sumKey struct {
	table ident.TableID
	owner ident.UserID
}

type sumOf struct{ rows, sum uint64 }

// sums returns the digests of what all owners had. ok is false where the last part of the chain has
// none, as those of the last seconds.
func (c *chain) sums() (all map[sumKey]sumOf, ok bool, err error) {
	all = make(map[sumKey]sumOf)
	for _, b := range c.links {
		if b.Kind == Log || b.At.After(c.as) {
			return nil, false, nil
		}
		frames := b.frames()
		for i := range b.spots {
			if b.spots[i].kind != frameSums {
				continue
			}
			body, err := frames.frame(i)
			if err != nil {
				return nil, false, err
			}
			r := fields{b: body}
			for len(r.b) > 0 {
				k := sumKey{b.spots[i].table, ident.UserID(r.bytes())}
				rows := r.uint()
				if r.bad || len(r.b) < 8 {
					return nil, false, b.damaged("a digest does not read")
				}
				all[k] = sumOf{rows, binary.BigEndian.Uint64(r.b)}
				r.b = r.b[8:]
			}
		}
	}
	return all, true, nil
}

// verify restores into tables that nobody sees, reads each row there, and compares the digests of
// what each owner has.
func (r *restoring) verify(ctx context.Context) error {
	was, err := r.tables(r.Scope)
	if err != nil {
		return err
	}
	sums, known, err := r.sums()
	if err != nil {
		return err
	}
	is := copies(was)
	for _, t := range is {
		t.Name = schema.HiddenName(t.Name, r.Gen.ULID())
		t.Storage, t.UserStorage = "", false
	}
	owners := 0
	err = r.Adopt(ctx, &schema.Adoption{Tables: is, Hidden: true,
		Fill: func(ctx context.Context) error {
			f := r.filling(ctx, was, is)
			f.pace = r.Tier.Pace(restTimes)
			if err := f.fill(); err != nil {
				return err
			}
			for _, t := range f.tables {
				n, err := f.compare(t, sums, known)
				if owners += n; err != nil {
					return err
				}
			}
			return nil
		}})
	if err != nil {
		return err
	}
	for k, s := range sums {
		wanted := r.Owner == "" || r.Owner == k.owner
		wanted = wanted && slices.ContainsFunc(was, func(t *ddl.Table) bool { return t.ID == k.table })
		if s.rows > 0 && wanted && !r.erased(k.owner) {
			return fault.New(fault.Corruption, "the restored tables lack %d rows of %s in table %d",
				s.rows, k.owner.Shown(), k.table)
		}
	}
	how := "every row was read, and each part matches its digest"
	if !known {
		how = "every row was read; the last seconds have no digests to compare with"
	}
	r.w.Say("%s as of %s can be restored: %d tables with %d row versions, in %d parts by owner; %s",
		r.Scope, clip(r.as), len(is), r.w.Rows(), owners, how)
	return nil
}

// compare reads what all owners have in a restored table, and takes out of sums what is as it was.
func (f *filling) compare(t *target, sums map[sumKey]sumOf, known bool) (owners int, err error) {
	for _, s := range t.is.Shards(f.DB.Shards()) {
		p, err := f.partition(t, s)
		if err != nil {
			return owners, err
		}
		v := f.DB.View()
		look := &taking{Backups: f.Backups, ctx: f.ctx, view: v}
		err = look.owners(p, func(u ident.UserID) error {
			d := digest{owner: u}
			if err := f.read(t, table.Table{Part: p, Cold: f.Tier}, look, &d); err != nil {
				return err
			}
			owners++
			k := sumKey{t.was.ID, u}
			if was, ok := sums[k]; known && (!ok || was.rows != d.rows || was.sum != d.sum.Sum64()) {
				return fault.New(fault.Corruption, "the restored table %s has %d rows of %s, and they are "+
					"not the %d that there were", t.was.FullName(), d.rows, u.Shown(), was.rows)
			}
			delete(sums, k)
			return nil
		})
		v.Release()
		if err != nil {
			return owners, err
		}
	}
	return owners, nil
}

// read reads each row of an owner as a SELECT would.
func (f *filling) read(t *target, from table.Table, look *taking, d *digest) (err error) {
	if t.was.ListsFiles() {
		err := f.eachFile(t, from, look, d.owner, func(l listed) error { return f.readFile(l.sum) })
		if err != nil {
			return err
		}
	}
	rows := from.Scan(f.ctx, look.view, d.owner, table.Span{})
	defer func() { err = errors.Join(err, rows.Close()) }()
	vals := make([]value.Value, len(t.is.Columns))
	for rows.Next() {
		rec := rows.Record()
		if rec.Deleted {
			continue
		}
		reader, err := f.Catalog.Snapshot().Reader(t.is, rec.Schema)
		if err == nil {
			err = reader.Read(rec, vals)
		}
		if err != nil {
			return err
		}
		d.add(rows.PK(), rec.Seq)
	}
	return rows.Err()
}

// readFile reads the content of a file that a restored row names.
func (f *filling) readFile(text string) error {
	sum, err := parseSum(text)
	if err != nil {
		return err
	}
	from, err := f.file(f.ctx, sum)
	if fault.Is(err, fault.NotFound) { // it was replaced before a backup had it
		return nil
	}
	if err != nil {
		return err
	}
	got := sha256.New()
	for {
		_, err := io.CopyN(got, from, pieceBytes)
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			return err
		}
		f.pace(f.ctx)
	}
	if [sha256.Size]byte(got.Sum(nil)) != sum {
		return fault.New(fault.Corruption, "a file in the backup is damaged")
	}
	return nil
}
