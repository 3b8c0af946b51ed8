package ownerdata

import (
	"context"
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/remote"
	"github.com/kalamdb/kalamdb-go/core/system"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/writeset"
)

// Redact removes a user from a document and reports whether that changed it. It replaces d.Text, or
// sets it to nil to delete the document.
type Redact = func(table *catalog.Kept, d *catalog.Document) (changed bool, err error)

// Redactor is implemented by the package that defines a format of documents. Its method uses no
// type of this package, so that the module flows can implement it too.
type Redactor interface {
	// Redactor returns the function for the documents of a shard that this node leads. The documents
	// are from a view that was taken before the call.
	Redactor(ctx context.Context, s ident.ShardID, user ident.UserID, alias string) (Redact, error)
}

// RedactorFunc is a Redactor that needs nothing but the user's id.
type RedactorFunc func(user ident.UserID, table *catalog.Kept, d *catalog.Document) (bool, error)

// Redactor implements Redactor.
func (f RedactorFunc) Redactor(_ context.Context, _ ident.ShardID, user ident.UserID, _ string) (
	Redact, error,
) {
	return func(k *catalog.Kept, d *catalog.Document) (bool, error) { return f(user, k, d) }, nil
}

// Documents is the Store for documents in stored system tables.
type Documents struct {
	NotExported
	name           string
	covered        []*catalog.Kept
	tables         *system.Tables
	redactor       Redactor
	erases, counts *remote.Func[Subject, int64]
}

// NewDocuments returns the Store for the covered tables. Nodes call each other by id, which
// must not change between releases.
func NewDocuments(n *remote.Nodes, t *system.Tables, id, name string, r Redactor,
	covered []*catalog.Kept,
) *Documents {
	d := &Documents{name: name, covered: covered, tables: t, redactor: r}
	d.erases = PerShard(n, "erase from "+id, d.EraseShard)
	d.counts = PerShard(n, "count in "+id, d.countShard)
	return d
}

// PerShard registers a function that runs on a shard's leader and returns a number; see Sum.
func PerShard(n *remote.Nodes, name string,
	run func(context.Context, ident.ShardID, Subject) (int64, error),
) *remote.Func[Subject, int64] {
	return remote.New(n, name, func(
		ctx context.Context, shard ident.ShardID, s Subject, emit func(int64) error,
	) error {
		count, err := run(ctx, shard, s)
		if err != nil {
			return err
		}
		return emit(count)
	})
}

// Sum runs f for shards and adds up the results.
func Sum(ctx context.Context, f *remote.Func[Subject, int64], s Subject, shards ...ident.ShardID) (
	sum int64, err error,
) {
	err = f.Each(ctx, shards, s, func(_ ident.ShardID, n int64) error {
		sum += n
		return nil
	})
	return sum, err
}

// Name implements Store.
func (d *Documents) Name() string { return d.name }

// Erase implements Store.
func (d *Documents) Erase(ctx context.Context, s Subject) (int64, error) {
	return Sum(ctx, d.erases, s, d.tables.DB.Layout().All()...)
}

// Count implements Store.
func (d *Documents) Count(ctx context.Context, s Subject) (int64, error) {
	return Sum(ctx, d.counts, s, d.tables.DB.Layout().All()...)
}

// Limits of one command.
const (
	maxWrites     = 500
	maxWriteBytes = 4 << 20
)

// EraseShard is Erase for one shard that this node leads.
func (d *Documents) EraseShard(ctx context.Context, shard ident.ShardID, s Subject) (
	erased int64, err error,
) {
	for _, k := range d.covered {
		err := system.Retry(ctx, func() error {
			var batch []writeset.Write
			size := 0
			flush := func() error {
				if len(batch) == 0 {
					return nil
				}
				err := d.tables.On(shard).Write(ctx, slices.Clone(batch)...)
				if err == nil {
					erased += int64(len(batch))
				}
				batch, size = batch[:0], 0
				return err
			}
			err := d.eachChange(ctx, shard, k, s, func(w writeset.Write) error {
				batch, size = append(batch, w), size+len(w.Payload)
				if len(batch) < maxWrites && size < maxWriteBytes {
					return nil
				}
				return flush()
			})
			if err != nil {
				return err
			}
			return flush()
		})
		if err != nil {
			return erased, err
		}
	}
	return erased, nil
}

func (d *Documents) countShard(ctx context.Context, shard ident.ShardID, s Subject) (
	n int64, err error,
) {
	for _, k := range d.covered {
		err := d.eachChange(ctx, shard, k, s, func(w writeset.Write) error {
			if w.Expect < s.Before {
				n++
			}
			return nil
		})
		if err != nil {
			return 0, err
		}
	}
	return n, nil
}

// eachChange calls f with the writes that remove the user from one table of a shard.
func (d *Documents) eachChange(ctx context.Context, shard ident.ShardID, k *catalog.Kept, s Subject,
	f func(writeset.Write) error,
) error {
	v := d.tables.DB.View()
	defer v.Release()
	redact, err := d.redactor.Redactor(ctx, shard, s.User, s.Alias)
	if err != nil {
		return err
	}
	return k.On(shard).EachNamed(d.tables.DB, v, func(
		owner ident.UserID, name string, seq clock.Seq, decode func(any) error,
	) error {
		doc := catalog.Document{Name: name, Seq: seq}
		if err := decode(&doc.Text); err != nil {
			return err
		}
		changed, err := redact(k, &doc)
		switch {
		case err != nil:
			return err
		case !changed:
			return ctx.Err()
		case doc.Text == nil:
			return f(k.Of(owner).Delete(name, seq))
		}
		w, err := k.Of(owner).Put(name, doc.Text, seq)
		if err != nil {
			return err
		}
		return f(w)
	})
}
