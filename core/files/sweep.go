package files

import (
	"context"
	"errors"
	"strings"
	"sync"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	names "github.com/kalamdb/kalamdb-go/commons/system"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/core/commit"
	"github.com/kalamdb/kalamdb-go/core/exec"
	"github.com/kalamdb/kalamdb-go/core/replica"
	"github.com/kalamdb/kalamdb-go/core/schedule"
	"github.com/kalamdb/kalamdb-go/core/session"
	"github.com/kalamdb/kalamdb-go/core/system"
	"github.com/kalamdb/kalamdb-go/internal/records/labels"
	"github.com/kalamdb/kalamdb-go/internal/testhook/failpoint"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/dialect/quote"
	"github.com/kalamdb/kalamdb-go/store"
)

// readTime is how long a content stays that no row has any more, for those who read it.
const readTime = 10 * time.Minute

// sweepAtOnce bounds what is looked at while one view is held.
const sweepAtOnce = 1000

// Entries are what is done from time to time.
func (f *Files) Entries() []schedule.Entry {
	return []schedule.Entry{
		{Name: "sweep files", Times: schedule.Every(time.Minute), First: schedule.AtOnce,
			Place: schedule.ShardLeaders, Run: f.Sweep},
		{Name: "look for files without rows", Times: schedule.Every(24 * time.Hour), First: readTime,
			Place: schedule.ShardLeaders, Run: f.Look},
		{Name: "join the pieces of large files", Times: schedule.Every(10 * time.Second),
			Run: f.joinQueued},
		{Name: "expire thumbnails", Times: schedule.Every(readTime), Run: f.thumbnails.expire},
	}
}

// Sweep removes what no file needs any more of the shards that this node leads: contents of rows
// that are gone, and what was begun and given up. It is done from time to time.
func (f *Files) Sweep(ctx context.Context) error {
	if f.holds.Load() > 0 {
		return nil
	}
	var failed error
	for s := ident.SystemShard + 1; s <= f.DB.Layout().Last(); s++ {
		if !replica.Leads(f.Log, s) {
			continue
		}
		if err := f.sweepShard(ctx, s); !store.IsMoved(err) { // else it is being split just now
			failed = errors.Join(failed, err)
		}
		if ctx.Err() != nil {
			return ctx.Err()
		}
	}
	return failed
}

// note is an entry of catalog.KeptUploads: a draft, a commit.Loose or an expired labels.FileNote.
type note struct {
	owner ident.UserID
	name  string
	seq   clock.Seq
	draft
	commit.Loose
}

var errEnough = errors.New("enough")

func (f *Files) sweepShard(ctx context.Context, s ident.ShardID) error {
	for {
		due, err := f.due(ctx, s)
		if err != nil || len(due) == 0 {
			return err
		}
		f.thumbnails.forgetLoose(ctx, due)
		for i := range due {
			if err := f.sweep(ctx, s, &due[i]); err != nil && !fault.Is(err, fault.TransactionConflict) {
				return err
			}
		}
		if len(due) < sweepAtOnce {
			return nil
		}
	}
}

// due returns notes of a shard that something is to be done about now.
func (f *Files) due(ctx context.Context, s ident.ShardID) (list []note, err error) {
	v := f.DB.View()
	defer v.Release()
	now := f.Now()
	// The view can be newer than the catalogue. Only a note that seems to have expired waits for it.
	catchUp := sync.OnceValue(func() error { return f.Exec.Reader.CatchUpTo(ctx, 0) })
	settled := f.Guard.Settled(now)
	err = f.eachSweptNote(ctx, v, s,
		func(owner ident.UserID, name string, seq clock.Seq, decode func(any) error) error {
			n := note{owner: owner, name: name, seq: seq}
			var err error
			switch {
			case strings.HasPrefix(name, labels.FileNotePrefix):
				var past labels.FileNote
				if err := decode(&past); err != nil {
					return err
				}
				t, err := f.historyOf(v, owner, &past, seq)
				if t == nil && err == nil {
					if err = catchUp(); err == nil {
						t, err = f.historyOf(v, owner, &past, seq)
					}
				}
				if t != nil || err != nil {
					return err
				}
				n.Sum = past.Sum
			case strings.HasPrefix(name, commit.LoosePrefix):
				err = decode(&n.Loose)
			default:
				err = decode(&n.draft)
			}
			// Only an upload or an export is lost by its age. The other notes are of deleted files.
			isKept := n.ID != "" && !n.Dead && n.Until.After(settled)
			if err == nil && !n.Until.After(now) && !isKept {
				list = append(list, n)
			}
			if err == nil && len(list) == sweepAtOnce {
				err = errEnough
			}
			return err
		})
	if errors.Is(err, errEnough) {
		err = nil
	}
	return list, err
}

// sweep does what a note is there for.
func (f *Files) sweep(ctx context.Context, s ident.ShardID, n *note) error {
	uploads := catalog.KeptUploads.Of(n.owner)
	switch {
	case n.Sum != "":
		err := f.loosen(ctx, s, n.owner, n.Sum)
		if err == nil && strings.HasPrefix(n.name, labels.FileNotePrefix) {
			err = f.freed(n.owner)
		}
		if err != nil {
			return err
		}
	case n.Loose.Upload != "":
		if err := f.giveUp(ctx, s, n.owner, n.Loose.Upload); err != nil {
			return err
		}
	default:
		if n.draft.Upload != nil {
			if err := f.deleteUpload(ctx, n.owner, &n.draft); err != nil {
				return err
			}
		}
		if err := f.remove(ctx, &n.draft); err != nil {
			return err
		}
		failpoint.Here(failpoint.FileSwept)
	}
	return f.On(s).Write(ctx, uploads.Delete(n.name, n.seq))
}

// giveUp has a draft be swept, if it is there, and releases its quota.
func (f *Files) giveUp(ctx context.Context, s ident.ShardID, owner ident.UserID, id string) error {
	var d draft
	uploads, now := catalog.KeptUploads.Of(owner), f.Now()
	seq, err := f.On(s).Get(uploads, id, &d)
	if err != nil || seq == 0 || d.Dead && !d.Until.After(now) {
		return err
	}
	var released int64
	if d.Upload == nil { // an upload is released with its row
		released = d.charge(now)
	} else {
		d.Parts = nil // so that the sweep also finds a piece that was stored and then refused
	}
	return f.charged(ctx, owner, -released, func() error {
		return f.On(s).Put(ctx, uploads, id, dead(id, d.objects, now), seq)
	})
}

// loosen takes a content away from its owner unless a row has it. Whoever gives it to a row
// meanwhile changes its document, so that one of the two begins anew.
func (f *Files) loosen(ctx context.Context, s ident.ShardID, owner ident.UserID, sum string) error {
	contents, uploads := catalog.KeptContents.Of(owner), catalog.KeptUploads.Of(owner)
	return system.Retry(ctx, func() error {
		var c Content
		seq, err := f.On(s).Get(contents, sum, &c)
		if err != nil || seq == 0 {
			return err
		}
		table, err := f.usedIn(ctx, owner, sum)
		if err != nil || table != "" {
			return err
		}
		id := f.Gen.ULID()
		put, err := uploads.Put(id, dead(id, c.objects, f.Now().Add(readTime)), 0)
		if err != nil {
			return err
		}
		return f.On(s).Write(ctx, contents.Delete(sum, seq), put)
	})
}

// usedIn returns the name of a table in which a file of an owner has a content, or had it within
// the table's HISTORY. It returns "" for none.
func (f *Files) usedIn(ctx context.Context, owner ident.UserID, sum string) (
	found string, err error,
) {
	// A shard can have rows of a table that this node's catalogue still lacks.
	if err := f.Exec.Reader.CatchUpTo(ctx, 0); err != nil {
		return "", err
	}
	id := asOwner(owner)
	for _, t := range f.Catalog.Snapshot().All() {
		if found != "" || err != nil {
			break
		}
		if t.State != ddl.Ready || !t.ListsFiles() {
			continue
		}
		sql := "SELECT 1 FROM " + quote.Ident(string(t.Namespace)) + "." + string(t.Name) +
			" WHERE sha256 = $1 LIMIT 1"
		err = f.Exec.Run(ctx, id, exec.Request{SQL: sql, Params: []value.Value{value.NewText(sum)}},
			func(r *exec.Result) error {
				result, err := r.Whole(ctx)
				if len(result.Rows) > 0 {
					found = t.FullName()
				}
				return err
			})
		if fault.Is(err, fault.GroupNotFound) { // it was dropped
			return "", nil
		}
	}
	if found != "" || err != nil {
		return found, err
	}
	return f.usedInHistory(ctx, owner, sum) // after the rows, or one deleted meanwhile would be missed
}

// asOwner returns who reads and writes the rows of an owner for the server itself.
func asOwner(owner ident.UserID) session.Identity {
	id := session.Identity{Caller: owner, Role: ident.RoleSystem}
	if g, ok := owner.Group(); ok {
		id.Caller, id.Group = names.RootUser, g
	}
	return id
}

// remove deletes the objects of a draft, also those that nobody has noted yet, on each node that
// has a folder for the storage.
func (f *Files) remove(ctx context.Context, d *draft) error {
	gone := d.objects
	if !d.Dead {
		gone.Parts = nil
	}
	own, err := f.Tier.Own(gone.Storage)
	if fault.Is(err, fault.NotFound) { // it was dropped, and its files left to whoever did that
		return nil
	}
	if err != nil || !own {
		return errors.Join(err, f.removeHere(ctx, &gone))
	}
	for _, node := range f.Tier.Peers.Others(ident.SystemShard) {
		if _, err := f.deletes.On(ctx, node, gone); err != nil {
			return err
		}
	}
	return f.removeHere(ctx, &gone)
}

func (f *Files) deleteHere(
	ctx context.Context, _ ident.ShardID, o objects, emit func(struct{}) error,
) error {
	return errors.Join(f.removeHere(ctx, &o), emit(struct{}{}))
}

// delete deletes objects out of a storage as this node has it: all that there are of a draft whose
// parts are not known.
func (f *Files) delete(ctx context.Context, o *objects) error {
	if o.Base == "" { // they are those of a file now
		return nil
	}
	bucket, err := f.Storages.Bucket(ctx, o.Storage)
	if fault.Is(err, fault.NotFound) {
		return nil
	}
	if err != nil {
		return err
	}
	paths := make([]string, len(o.Parts))
	for i := range o.Parts {
		paths[i] = o.path(i)
	}
	// An attempt that was overtaken may have left a piece.
	if len(paths) == 0 || o.Parts[len(paths)-1].Attempt != "" {
		paths = nil
		for info, err := range bucket.List(ctx, o.Base+"-") {
			if err != nil {
				return err
			}
			paths = append(paths, info.Path)
		}
	}
	for _, p := range paths {
		if err := bucket.Delete(ctx, p); err != nil && !fault.Is(err, fault.NotFound) {
			return err
		}
	}
	return nil
}

// Look has the contents of all owners of the shards that this node leads be looked at that no row
// may have any more: those of tables, and of owners, that were removed as a whole.
func (f *Files) Look(ctx context.Context) error {
	for s := ident.SystemShard + 1; s <= f.DB.Layout().Last(); s++ {
		if !replica.Leads(f.Log, s) {
			continue
		}
		if err := f.lookShard(ctx, s); err != nil && !store.IsMoved(err) {
			return err
		}
	}
	return nil
}

func (f *Files) lookShard(ctx context.Context, s ident.ShardID) error {
	type owned struct {
		owner ident.UserID
		sum   string
	}
	var list []owned
	v := f.DB.View()
	err := catalog.KeptContents.On(s).EachNamed(f.DB, v,
		func(owner ident.UserID, sum string, _ clock.Seq, _ func(any) error) error {
			list = append(list, owned{owner, sum})
			return ctx.Err()
		})
	v.Release()
	if err != nil {
		return err
	}
	for _, o := range list {
		if err := f.loosen(ctx, s, o.owner, o.sum); err != nil {
			return err
		}
	}
	return nil
}
