package backup

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/core/job"
	"github.com/kalamdb/kalamdb-go/core/statement/schema"
	"github.com/kalamdb/kalamdb-go/internal/detail"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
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
	if err := b.locateFirstPack(ctx, rec); err != nil {
		return err
	}
	if b.isElsewhere(rec) {
		return job.Skip("the backup is in the folder of another node")
	}
	if err := b.checkReach(b.allShards()...); err != nil {
		return err // which says nothing of the backup
	}
	at, err := b.at(ctx, rec.Storage, rec.Folder, false)
	if err != nil {
		return err
	}
	c, err := b.findChain(ctx, at, chainWanted{Scope: rec.Scope, backup: rec.ID})
	if err != nil {
		return b.recordTrial(ctx, rec.ID, nil, err)
	}
	s, err := b.newSample(rec, c)
	if err != nil {
		return err
	}
	run, err := b.newRestoring(ctx, c, Restore{Scope: rec.Scope}, w)
	if err == nil {
		err = run.verify(ctx, s)
		if s.isPartial() && run.own && fault.Is(err, fault.Corruption) {
			err = c.markAllDamage(ctx, err)
		}
	}
	return b.recordTrial(ctx, rec.ID, s, err)
}

// markAllDamage runs checkFiles after some damage was found, so that one backup repairs all of it.
// It returns that damage, and any error that has cut the search short.
func (c *chain) markAllDamage(ctx context.Context, damage error) error {
	if err := c.checkFiles(ctx, true); !fault.Is(err, fault.Corruption) {
		return errors.Join(damage, err)
	}
	return damage
}

// recordTrial stores the outcome of a trial restore, which is err, and returns it.
func (b *Backups) recordTrial(ctx context.Context, id string, s *sample, err error) error {
	if err != nil && (ctx.Err() != nil || fault.CodeOf(retryIfMoved(err)).Info().Retryable) {
		return err // which says nothing of the backup
	}
	verdict := s.verdict()
	if err != nil {
		verdict = err.Error()
	}
	return errors.Join(err, b.change(ctx, id, func(r *record) {
		r.Tried, r.Trial, r.Failed = b.Now().UTC(), verdict, err != nil
		if r.FailedAt = (time.Time{}); r.Failed {
			r.FailedAt = b.Clock.Time().UTC().Truncate(time.Millisecond)
		}
		r.TrialMarks = detail.MarksOf(verdict, err)
		if s != nil && err == nil {
			r.Progress = &s.next
		}
	}))
}

// recordRestore records what a restore has shown about this database's backup in its place, and
// returns the outcome. Damage always counts as a failed trial. Success counts only for a VERIFY
// ONLY of the whole backup. c is nil if no chain was found.
func (b *Backups) recordRestore(ctx context.Context, r *Restore, c *chain, outcome error) error {
	damaged := fault.Is(outcome, fault.Corruption)
	if !damaged && (!r.VerifyOnly || c == nil || outcome != nil) {
		return outcome
	}
	in, err := folder(r.Path)
	all, failed := b.records()
	if err = errors.Join(err, failed); err != nil {
		return errors.Join(outcome, err)
	}
	var tried *record
	for _, rec := range all {
		switch {
		case rec.location() != location{r.Storage, in} || rec.At.IsZero():
		case c != nil && rec.ID == cmp.Or(c.last().Series, c.last().ID):
			tried = rec
		case c == nil && r.Until.IsZero() && rec.serves(r.Scope) &&
			(tried == nil || !b.lastStored(rec).At.Before(b.lastStored(tried).At)):
			tried = rec
		}
	}
	// Other damage may be in this server's own data, or in the part of a series before it began anew.
	ours := strings.Contains(fmt.Sprint(outcome), "backup file") || r.VerifyOnly
	if tried == nil || tried.Continuous && !r.Until.IsZero() || damaged && !ours ||
		!damaged && (tried.Scope != r.Scope || c.last().At.After(c.as)) {
		return outcome
	}
	if damaged && !r.VerifyOnly && c != nil {
		outcome = c.markAllDamage(ctx, outcome)
	}
	return b.recordTrial(ctx, tried.ID, nil, outcome)
}

// sumKey is what an owner has in a table, as the backup knows it.
type sumKey struct {
	table ident.TableID
	owner ident.UserID
}

// sumOf is a digest. It is unknown for an owner whose rows changed after their last digest.
type sumOf struct {
	rows, sum uint64
	unknown   bool
}

// sums returns the digests of what all owners had. Shipments have none, and those of an increment
// are no use to a restore that ends inside it.
func (c *chain) sums() (map[sumKey]sumOf, error) {
	all, changedIn := make(map[sumKey]sumOf), make(map[sumKey]*backup)
	usable := func(b *backup) bool {
		return b.Kind != Log && b.lastShipment == 0 && c.until >= slices.Max(b.To)
	}
	for _, b := range c.links {
		for i := range b.spots {
			if s := &b.spots[i]; s.kind == frameChanges {
				changedIn[sumKey{s.table, ident.UserID(s.key)}] = b
			}
		}
	}
	for k, b := range changedIn {
		if !usable(b) {
			all[k] = sumOf{unknown: true}
		}
	}
	return all, c.eachFrame(0, isKind(frameSums), func(b *backup, s *spot, body []byte) error {
		r := fields{b: body}
		for len(r.b) > 0 && usable(b) {
			k := sumKey{s.table, ident.UserID(r.bytes())}
			rows := r.uint()
			if r.bad || len(r.b) < 8 {
				return b.damaged("a digest is invalid")
			}
			if !all[k].unknown {
				all[k] = sumOf{rows: rows, sum: binary.BigEndian.Uint64(r.b)}
			}
			r.b = r.b[8:]
		}
		return nil
	})
}

// checkObjects reads all packs of the chain and the sample's shared files, even if the moment does
// not need them. The verification of a part of a backup reads only what it restores.
func (r *restoring) checkObjects(ctx context.Context, s *sample) error {
	if r.links[0].Scope != r.Scope {
		return nil
	}
	everything := func(*spot) bool { return true }
	packs := r.eachFrame(0, everything, func(b *backup, at *spot, body []byte) error {
		return cmp.Or(ctx.Err(), s.noteChanges(b, at, body))
	})
	files, err := s.chooseFiles(ctx, r.chain)
	if err == nil {
		err = r.checkSomeFiles(ctx, files, r.own)
	}
	return cmp.Or(packs, err)
}

// verify restores into tables that nobody sees, reads each row there, compares each owner's digest,
// and checks the keys and indexes.
func (r *restoring) verify(ctx context.Context, sampled *sample) error {
	if err := r.checkObjects(ctx, sampled); err != nil {
		return err
	}
	was, err := r.tables(r.Scope)
	if err != nil {
		return err
	}
	sums, err := r.sums()
	if err != nil {
		return err
	}
	sampled.countParts(sums)
	known := true
	for k, s := range sums {
		known = known && !(s.unknown && catalog.KeptByID(k.table) == nil)
	}
	var f *filling
	is, err := r.hiddenCopies(was)
	if err != nil {
		return err
	}
	owners := 0
	err = r.Adopt(ctx, &schema.Adoption{Tables: is, Hidden: true,
		Fill: func(ctx context.Context) error {
			f = r.filling(ctx, was, is)
			f.sample = sampled
			f.pace, f.filesChecked = r.Tier.Pace(restTimes), r.links[0].Scope == r.Scope
			if err := f.fill(); err != nil {
				return err
			}
			for _, t := range f.tables {
				n, err := f.compare(t, sums)
				if owners += n; err != nil {
					return err
				}
				if err := f.runTask(f.checkTask, t); err != nil {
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
		if s.rows > 0 && wanted && f.wants(k.owner) {
			return fault.New(fault.Corruption,
				"the restored data is missing %d rows of %s in table %d",
				s.rows, detail.Owner(k.owner), k.table)
		}
	}
	how := "every row was read, and each part matches its digest"
	if !known {
		how = "every row was read, and each part matches its digest, except for recently changed " +
			"parts that have no digest yet"
	}
	if sampled.isPartial() {
		r.w.Say("%s as of %s passed a partial trial, which %s%s", r.Scope, formatTime(r.as),
			sampled.verdict(), r.warnings())
		return nil
	}
	r.w.Say("%s as of %s can be restored: %d tables with %d row versions, in %d parts by owner; "+
		"keys and indexes match the rows; %s%s",
		r.Scope, formatTime(r.as), len(is), r.w.Rows(), owners, how, r.warnings())
	return nil
}

// compare reads what all owners have in a restored table, and takes out of sums what is as it was.
func (f *filling) compare(t *target, sums map[sumKey]sumOf) (owners int, err error) {
	err = f.eachShard(t, func(in filledShard) error {
		return in.eachOwner(func(u ident.UserID) error {
			d := digest{owner: u}
			if err := f.read(t, in, &d); err != nil {
				return err
			}
			owners++
			k := sumKey{t.was.ID, u}
			was, ok := sums[k]
			sameKeys := was.sum == d.sum.Sum64() || f.hasReplacedKeys(k)
			if !was.unknown && (!ok || was.rows != d.rows || !sameKeys) {
				return fault.New(fault.Corruption, "the restored table %s has %d rows of %s, "+
					"which do not match the %d rows that were backed up",
					t.was.FullName(), d.rows, detail.Owner(u), was.rows)
			}
			delete(sums, k)
			return nil
		})
	})
	return owners, err
}

// read reads each row of an owner as a SELECT would.
func (f *filling) read(t *target, in filledShard, d *digest) (err error) {
	if t.was.ListsFiles() {
		err := f.eachFile(t, in, d.owner, func(l listed) error { return f.readFile(l.sum) })
		if err != nil {
			return err
		}
	}
	rows := in.rows.Scan(f.ctx, in.view, d.owner, table.Span{})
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
	if err != nil || f.filesChecked {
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
