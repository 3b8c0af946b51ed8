package backup

import (
	"context"
	"errors"
	"io"
	"runtime"
	"slices"
	"sync"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/cold"
	"github.com/kalamdb/kalamdb-go/core/command"
	"github.com/kalamdb/kalamdb-go/core/internal/tables/fulltext"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/store/manifest"
	"github.com/kalamdb/kalamdb-go/store/row"
)

// target is a table that is filled: as it was, and as it is to be.
type target struct {
	was, is *ddl.Table
	// indexed has only the indexes whose entries exist so far. Earlier versions of a row need not fit
	// the others: a value may have been too long before its index was created.
	indexed *ddl.Table
}

// filling puts the rows of a chain into tables that nobody sees yet: first all of the full backup,
// as it is, then what has changed since.
type filling struct {
	*Backups
	*chain
	ctx    context.Context
	tables map[ident.TableID]*target // by the ids that they had
	owner  ident.UserID              // whose rows are wanted; "" for all
	shard  ident.ShardID             // whose owners are wanted; 0 for all
	erased func(ident.UserID) bool   // since the full backup
	gone   gone
	told   func(rows int64)
	pace   func(context.Context) // rests, where nobody waits
	late   late
	newest newestRows

	history   *history // nil unless it is restored
	authors   erasedAuthors
	groupRows groupRows

	filesChecked bool    // a trial has checked the shared files already
	sample       *sample // of a scheduled trial

	// backedUp has for each table the indexes whose entries come from the full backup.
	backedUp map[*target]map[ident.IndexID]bool
	dropped  map[ident.UserID]bool // groups whose rows were only waiting for their removal

	missing sync.Mutex // held while files are looked for, by who notes one
	lost    int        // files whose content no backup has
}

// fill fills tables.
func (f *filling) fill() error {
	var err error
	if f.dropped, err = f.droppedGroups(); err != nil {
		return err
	}
	for _, step := range []func() error{
		f.checkHoles, f.compareIndexes, f.findAuthors, f.postponeIndexes, f.full, f.replaceColdAuthors,
		f.increments, f.apply, f.buildIndexes, f.beginHistories,
	} {
		if err := step(); err != nil {
			return err
		}
	}
	return nil
}

// framesAtOnce is how many frames one worker does, one after another.
const framesAtOnce = 16

// full puts a full backup in place. Each processor does its part.
func (f *filling) full() error {
	b := f.links[0]
	list := f.wanted(b)
	next := make(chan []int)
	ctx, cancel := context.WithCancel(f.ctx)
	defer cancel()
	errs := make([]error, max(2, runtime.GOMAXPROCS(0)))
	var wg sync.WaitGroup
	for i := range errs {
		wg.Go(func() {
			w := &placer{filling: f, ctx: ctx, open: make(map[shardOf]*batch)}
			frames := b.frames()
			for part := range next {
				for _, n := range part {
					if errs[i] == nil {
						errs[i] = w.frame(b, frames, n)
					}
				}
				if errs[i] != nil {
					cancel()
				}
			}
			if errs[i] == nil {
				errs[i] = w.flush()
			}
		})
	}
	for part := range slices.Chunk(list, framesAtOnce) {
		next <- part
	}
	close(next)
	wg.Wait()
	if f.ctx.Err() != nil {
		return fault.From(f.ctx.Err())
	}
	return first(errs)
}

// first returns the error that was there before others were cancelled.
func first(errs []error) (err error) {
	for _, e := range errs {
		cut := errors.Is(err, context.Canceled) || fault.Is(err, fault.Cancelled)
		if e != nil && (err == nil || cut) {
			err = e
		}
	}
	return err
}

// wanted returns the frames of pairs that have rows of the tables.
func (f *filling) wanted(b *backup) (list []int) {
	if f.owner == "" {
		for i := range b.spots {
			if s := &b.spots[i]; s.kind == framePairs && f.tables[s.table] != nil {
				list = append(list, i)
			}
		}
		return list
	}
	for id, t := range f.tables {
		spans := []span{prefixed(row.UserPrefix(f.owner, 0)), prefixed(row.SegmentPrefix(f.owner))}
		for _, index := range fulltext.Spaces(t.was.Indexes...) {
			spans = append(spans, prefixed(row.IndexPrefix(f.owner, index, 0)))
		}
		for _, s := range spans {
			list = append(list, b.among(id, s.lo, s.hi)...)
		}
	}
	slices.Sort(list)
	return slices.Compact(list)
}

// shardOf is a table in a shard.
type shardOf struct {
	table ident.TableID
	shard ident.ShardID
}

// placeBytes is what one command puts in place.
const placeBytes = 512 << 10

// placer sends pairs to the shards where they belong.
type placer struct {
	*filling
	ctx  context.Context
	open map[shardOf]*batch
	rows int64

	segments []segmentCopy // of the present frame
}

// segmentCopy is a file of cold rows that is to be copied out of the backup.
type segmentCopy struct {
	shard ident.ShardID
	to    cold.Copy
}

func (w *placer) frame(b *backup, frames *frames, n int) error {
	body, err := frames.frame(n)
	if err != nil {
		return err
	}
	t := w.tables[b.spots[n].table]
	err = b.eachPair(body, func(key, val []byte) error { return w.pair(t, key, val) })
	if err != nil {
		return err
	}
	if segments := w.segments; len(segments) > 0 {
		w.segments = nil
		if err := spread(w.ctx, giveAll(segments), w.copySegment); err != nil {
			return err
		}
	}
	w.told(w.rows)
	w.rows = 0
	w.pace(w.ctx)
	return w.ctx.Err()
}

// pair puts a pair in place.
func (w *placer) pair(t *target, key, val []byte) error {
	if u, _, err := row.SplitKey(key); err == nil {
		return w.row(t, u, key, val)
	}
	if u, id, err := row.SplitSegmentKey(key); err == nil {
		return w.segment(t, u, id, key, val)
	}
	u, err := row.EntryUser(key)
	if err != nil || !w.wants(u) || !w.keepsEntry(t, u, key) {
		return err
	}
	return w.put(t, u, command.Pair{Key: key, Value: val}, 0, 0)
}

func (f *filling) wants(u ident.UserID) bool {
	return f.of(u) && !f.erased(u) && f.sample.hasOwner(u)
}

func (f *filling) of(u ident.UserID) bool {
	return (f.owner == "" || f.owner == u) && !f.dropped[u] &&
		(f.shard == 0 || f.DB.Layout().Of(u) == f.shard)
}

func (w *placer) row(t *target, u ident.UserID, key, val []byte) error {
	if !w.wants(u) {
		return nil
	}
	rec, err := row.ParseRecord(val)
	if err != nil {
		return err
	}
	if rec.Run != 0 && w.history == nil { // which goes on with changes that are not there
		rec.Run = 0
		val = row.AppendRecord(nil, rec)
	}
	if w.mayNameErased(t, u) {
		pk, changed, err := w.replaceAuthors(t, u, key[len(row.UserPrefix(u, 0)):], &rec)
		if err != nil {
			return err
		}
		if changed {
			key, val = row.Key(u, pk), row.AppendRecord(nil, rec)
		}
	}
	isCold := int64(0)
	if rec.Cold {
		isCold = 1
	}
	w.rows++
	if !rec.Deleted {
		w.groupRows.add(u, 1)
	}
	b := w.at(t, u)
	b.seq = max(b.seq, rec.Seq)
	return w.put(t, u, command.Pair{Key: key, Value: val}, 1, isCold)
}

// segment puts a file of cold rows in place, and its entry in the manifest.
func (w *placer) segment(
	t *target, u ident.UserID, id ident.SegmentID, key, val []byte,
) error {
	e, err := manifest.Parse(val)
	if err != nil || e.State != manifest.There || e.Live == 0 || !w.wants(u) {
		return err
	}
	e.ID = id
	if err := w.replaceAuthorsInBounds(t, u, &e); err != nil {
		return err
	}
	s := t.is.ShardIn(w.DB.Layout(), u)
	if e.Storage, err = w.Storages.For(t.is, u); err != nil {
		return err
	}
	if e.Path, err = w.Storages.Path(w.ctx, e.Storage, t.is, s, u, id); err != nil {
		return err
	}
	w.segments = append(w.segments, segmentCopy{s,
		cold.Copy{Storage: e.Storage, Path: e.Path, Bytes: e.Bytes, Checksum: e.Checksum}})
	return w.put(t, u, command.Pair{Key: key, Value: e.Append(nil)}, 0, 0)
}

func (f *filling) copySegment(ctx context.Context, c segmentCopy) error {
	bucket, err := f.Storages.Bucket(ctx, c.to.Storage)
	if err != nil {
		return err
	}
	from, err := f.file(ctx, c.to.Checksum)
	if err != nil {
		return err
	}
	if err := bucket.Put(ctx, c.to.Path, func(to io.Writer) error {
		_, err := io.Copy(to, from)
		return err
	}); err != nil {
		return err
	}
	return f.Tier.Spread(ctx, c.shard, c.to)
}

// at returns what is being filled for a shard.
func (w *placer) at(t *target, u ident.UserID) *batch {
	to := shardOf{t.is.ID, t.is.ShardIn(w.DB.Layout(), u)}
	b := w.open[to]
	if b == nil {
		b = newBatch(to)
		w.open[to] = b
	}
	return b
}

func (w *placer) put(t *target, u ident.UserID, p command.Pair, rows, isCold int64) error {
	b := w.at(t, u)
	b.put(p)
	b.place.Rows += rows
	b.place.Cold += isCold
	if b.bytes < placeBytes {
		return nil
	}
	delete(w.open, shardOf{t.is.ID, b.shard})
	return w.send(w.ctx, b)
}

func (w *placer) flush() error {
	for to, b := range w.open {
		delete(w.open, to)
		if err := w.send(w.ctx, b); err != nil {
			return err
		}
	}
	return nil
}

// batch is what one command changes in a shard.
type batch struct {
	shard ident.ShardID
	place command.Place
	bytes int
	seq   clock.Seq // the highest of its rows
}

func newBatch(to shardOf) *batch {
	return &batch{shard: to.shard, place: command.Place{Table: to.table}}
}

func (b *batch) put(p command.Pair) {
	b.place.Pairs = append(b.place.Pairs, p)
	b.bytes += pairBytes + len(p.Key) + len(p.Value)
}

func (b *batch) remove(key []byte) {
	b.place.Gone = append(b.place.Gone, key)
	b.bytes += pairBytes + len(key)
}

// pairBytes is about what a pair takes beside its content.
const pairBytes = 48

// send proposes a command. Seqs that come later are above those of its rows.
func (f *filling) send(ctx context.Context, b *batch) error {
	f.newest.add(b)
	out, err := f.propose(ctx, &command.Command{
		Shard: b.shard, Clock: max(b.seq, f.Clock.Now()), Place: &b.place,
	})
	if err == nil {
		err = out.Err
	}
	return err
}
