package owner

import (
	"context"
	"encoding/json"
	"errors"
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/keyspace"
	names "github.com/kalamdb/kalamdb-go/commons/system"
	"github.com/kalamdb/kalamdb-go/core/internal/owners/ownerdata"
	"github.com/kalamdb/kalamdb-go/core/internal/storedstate"
	"github.com/kalamdb/kalamdb-go/core/job"
	"github.com/kalamdb/kalamdb-go/core/remote"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/store"
	"github.com/kalamdb/kalamdb-go/store/manifest"
	"github.com/kalamdb/kalamdb-go/store/table"
)

// stores are the steps of exports and erasures. Package storedstate assigns the tables to them.
type stores struct {
	// owned hold the user's own data. An erasure removes it first, in this order.
	owned []ownerdata.Store
	rows  ownerdata.Store // one of owned
	// authors is the user's rows in groups. Replacing the author is a change that flows and topics
	// see, so it comes before documents.
	authors ownerdata.Store
	// documents hold records that mention the user.
	documents []*ownerdata.Documents
	// origins are the user's changes and labels in the history of other owners. The user's flows add
	// to them, so they come after documents.
	origins []ownerdata.Store
	// traces are erased last, because the earlier steps add to them.
	traces []ownerdata.Store
	// reuse clears a dropped user's id for a new account. It covers documents and origins; a store
	// of another kind that users can read must be added to it.
	reuse *idReuse
}

func (o *Owners) newStores() stores {
	rows := rowStore{o, ownerdata.PerShard(o.Nodes, "count rows", o.countRows)}
	contents := fileStore{o, ownerdata.PerShard(o.Nodes, "count files", o.countFiles)}
	segments := segmentStore{o: o,
		counts: ownerdata.PerShard(o.Nodes, "count segments", o.countSegments),
		tables: remote.New(o.Nodes, "tables with segments", o.tablesWithSegments)}
	activity := o.newActivityStore()
	return stores{
		owned:     []ownerdata.Store{exportStore{o: o}, jobStore{o: o}, rows, contents, segments},
		rows:      rows,
		authors:   authorStore{Owners: o},
		documents: o.documentStores(),
		origins:   o.originStores(),
		traces:    []ownerdata.Store{o.newAuditStore(), activity, o.newHistoryStore()},
		reuse:     o.newIDReuse(contents, activity),
	}
}

func (s *stores) mentions() (list []ownerdata.Store) {
	for _, d := range s.documents {
		list = append(list, d)
	}
	return slices.Concat(list, s.origins, s.traces)
}

func (s *stores) all() []ownerdata.Store {
	return slices.Concat(s.owned, []ownerdata.Store{s.authors}, s.mentions())
}

// Unclaimed returns the partitions that exports and erasures would miss, because they hold no
// declared kind of state. Tests expect none.
func (o *Owners) Unclaimed(partitions ...keyspace.Name) []keyspace.Name {
	return slices.DeleteFunc(slices.Clone(partitions), func(p keyspace.Name) bool {
		return storedstate.InPartition(p) != nil
	})
}

type shardCounter = *remote.Func[ownerdata.Subject, int64]

// rowStore is the rows of user and stream tables, and the documents that are dropped with a user.
type rowStore struct {
	*Owners
	counts shardCounter
}

func (rowStore) Name() string {
	return "rows, with their old versions, history and index entries"
}

func (s rowStore) Erase(ctx context.Context, of ownerdata.Subject) (int64, error) {
	return s.Cleaner.Remove(ctx, of.User)
}

func (s rowStore) Count(ctx context.Context, of ownerdata.Subject) (int64, error) {
	return ownerdata.Sum(ctx, s.counts, of, s.shard(of.User))
}

// countRows returns the number of tables that hold anything of a user.
func (o *Owners) countRows(_ context.Context, s ident.ShardID, of ownerdata.Subject) (
	n int64, err error,
) {
	v := o.DB.View()
	defer v.Release()
	for _, part := range o.ownerPartitions(s) {
		has, err := table.Table{Part: part}.HasOf(v, of.User)
		if err != nil {
			return 0, err
		}
		if has {
			n++
		}
	}
	tables := storedstate.Tables(func(k *storedstate.Kind) bool {
		return k.Drop == storedstate.DropWithOwner && k.Owner != storedstate.Group
	})
	documents, err := o.countDocuments(v, s, of.User, tables)
	return n + documents, err
}

// ownerPartitions returns a shard's partitions of the tables that have rows per owner.
func (o *Owners) ownerPartitions(s ident.ShardID) (list []store.Partition) {
	for _, t := range o.Catalog.Snapshot().All() {
		if part, ok := o.DB.Partition(t.Partition(s)); ok && t.PerUser() {
			list = append(list, part)
		}
	}
	return list
}

// segmentStore is the files of cold rows. The rows themselves are exported by rowStore.
type segmentStore struct {
	ownerdata.NotExported
	o      *Owners
	counts shardCounter
	tables *remote.Func[ownerdata.Subject, ident.TableID]
}

func (segmentStore) Name() string { return "segments with the user's cold rows" }

// Erase sweeps the segments that no row points to any more. A sweep covers all owners of a table
// and waits for older reads, so it leaves out the tables in which the user has no segments.
func (s segmentStore) Erase(ctx context.Context, of ownerdata.Subject) (n int64, err error) {
	shard := s.o.shard(of.User)
	used, err := s.tables.List(ctx, []ident.ShardID{shard}, of)
	if err != nil {
		return 0, err
	}
	for _, t := range s.o.tables() {
		if !t.HasColdTier() || !slices.Contains(used[shard], t.ID) {
			continue
		}
		files := 0
		w := job.NewWork(job.Request{Kind: job.Sweep, TableID: t.ID})
		err := s.o.Work.Run(ctx, w, []ident.ShardID{shard}, func(done *job.Done) string {
			files = done.Files
			return ""
		})
		n += int64(files)
		// After these two errors Count finds the segments that are left.
		if err != nil && !errors.Is(err, job.ErrLate) && !fault.Is(err, fault.TransactionConflict) {
			return n, err
		}
	}
	return n, nil
}

func (s segmentStore) Count(ctx context.Context, of ownerdata.Subject) (int64, error) {
	return ownerdata.Sum(ctx, s.counts, of, s.o.shard(of.User))
}

func (o *Owners) countSegments(_ context.Context, s ident.ShardID, of ownerdata.Subject) (
	n int64, err error,
) {
	v := o.DB.View()
	defer v.Release()
	for _, part := range o.ownerPartitions(s) {
		err := manifest.Of(v, part, of.User, func(*manifest.Entry) error { n++; return nil })
		if err != nil {
			return 0, err
		}
	}
	return n, nil
}

// tablesWithSegments emits the tables in which a user has segments, in whichever state.
func (o *Owners) tablesWithSegments(_ context.Context, s ident.ShardID, of ownerdata.Subject,
	emit func(ident.TableID) error,
) error {
	v := o.DB.View()
	defer v.Release()
	for _, t := range o.tables() {
		part, ok := o.DB.Partition(t.Partition(s))
		if !ok {
			continue
		}
		found := false
		err := manifest.Of(v, part, of.User, func(*manifest.Entry) error { found = true; return nil })
		if found && err == nil {
			err = emit(t.ID)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// fileStore is the contents of files, and uploads. The rows that list files are rowStore's.
type fileStore struct {
	*Owners
	counts shardCounter
}

func (fileStore) Name() string { return "contents of files" }

func (s fileStore) Erase(ctx context.Context, of ownerdata.Subject) (int64, error) {
	erased, err := s.Files.Erase(ctx, of.User, "")
	return erased.Contents, err
}

func (s fileStore) Count(ctx context.Context, of ownerdata.Subject) (int64, error) {
	return ownerdata.Sum(ctx, s.counts, of, s.shard(of.User))
}

func (o *Owners) countFiles(_ context.Context, s ident.ShardID, of ownerdata.Subject) (
	n int64, err error,
) {
	v := o.DB.View()
	defer v.Release()
	return o.countDocuments(v, s, of.User, storedstate.EraseFiles.Tables())
}

// countDocuments returns the number of documents that are stored under an owner in some tables.
func (o *Owners) countDocuments(
	v *store.View, s ident.ShardID, owner ident.UserID, tables []*catalog.Kept,
) (n int64, err error) {
	for _, k := range tables {
		all, err := k.On(s).Of(owner).Documents(o.DB, v, nil)
		if err != nil {
			return 0, err
		}
		n += int64(len(all))
	}
	return n, nil
}

// exportStore is the exports that the user requested or that hold the user's data, and the files
// that the user sent with statements.
type exportStore struct {
	ownerdata.NotExported
	o *Owners
}

func (exportStore) Name() string { return "exports" }

func (s exportStore) of(user ident.UserID) ([]catalog.Document, error) {
	v := s.o.DB.View()
	defer v.Release()
	return catalog.KeptExports.Documents(s.o.DB, v, func(d *catalog.Document) (bool, error) {
		var e Export
		err := json.Unmarshal(d.Text, &e)
		return e.Owner == user || e.By == user, err
	})
}

func (s exportStore) Erase(ctx context.Context, of ownerdata.Subject) (n int64, err error) {
	all, err := s.of(of.User)
	if err != nil {
		return 0, err
	}
	for _, d := range all {
		var e Export
		if err := json.Unmarshal(d.Text, &e); err != nil {
			return n, err
		}
		if rec, err := s.o.Jobs.Get(e.Job); err == nil && !rec.State.Ended() {
			if _, err := s.o.Jobs.Kill(e.Job, names.RootUser); err != nil {
				return n, err
			}
		}
		if e.Archive != nil {
			err = s.o.Files.EraseKept(ctx, e.Owner, e.Archive)
		} else {
			_, err = s.o.Files.Erase(ctx, e.Owner, e.ID)
		}
		if err == nil {
			err = s.o.Tables.Write(ctx, catalog.KeptExports.Delete(d.Name, d.Seq))
		}
		if err != nil {
			return n, err
		}
		n++
	}
	return n, nil
}

func (s exportStore) Count(_ context.Context, of ownerdata.Subject) (int64, error) {
	all, err := s.of(of.User)
	return int64(len(all)), err
}
