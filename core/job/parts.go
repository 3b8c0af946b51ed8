package job

import (
	"cmp"
	"context"
	"errors"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/remote"
	"github.com/kalamdb/kalamdb-go/core/replica"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
)

// Parts has jobs work on the shards of their tables, each on the node that leads it. What
// is done there is a Part. It sees the request of the job, and tells what it does as it
// goes on. The kinds are added before the first job.
type Parts struct {
	log     replica.Log
	catalog *catalog.Catalog
	call    *remote.Func[Request, Done]
	kinds   map[string]func(context.Context, *Part) error
}

// NewParts returns Parts without kinds, which the nodes know from then on.
func NewParts(nodes *remote.Nodes, log replica.Log, cat *catalog.Catalog) *Parts {
	p := &Parts{log: log, catalog: cat, kinds: make(map[string]func(context.Context, *Part) error)}
	p.call = remote.NewInTerm(nodes, "job", p.do)
	return p
}

// Add says what jobs of a kind do on one shard.
func (p *Parts) Add(kind string, run func(context.Context, *Part) error) { p.kinds[kind] = run }

// Done is what a Part has done since it told last.
type Done struct {
	Walked  int64 `json:"walked,omitempty"` // rows that were looked at
	Rows    int64 `json:"rows,omitempty"`   // written or removed
	Bytes   int64 `json:"bytes,omitempty"`
	Users   int   `json:"users,omitempty"`   // whose rows were moved
	Waiting int   `json:"waiting,omitempty"` // left for later: users by a flush, rows by a compaction
	Files   int   `json:"files,omitempty"`   // written or deleted
	Old     int   `json:"old,omitempty"`     // segments that were merged into others
	Tables  int   `json:"tables,omitempty"`  // in which a dropped user had something
	Away    int   `json:"away,omitempty"`    // replicas that did not answer
	Late    bool  `json:"late,omitempty"`    // files are still read that are to go
}

func (d *Done) add(o Done) {
	d.Walked += o.Walked
	d.Rows += o.Rows
	d.Bytes += o.Bytes
	d.Users += o.Users
	d.Waiting += o.Waiting
	d.Files += o.Files
	d.Old += o.Old
	d.Tables += o.Tables
	d.Away += o.Away
	d.Late = d.Late || o.Late
}

// ErrLate ends a job whose part is Late: each other shard would wait for the same readers.
var ErrLate = errors.New("files are still being read")

// Run has the parts of a job be done, and says what they have done in all by message.
func (p *Parts) Run(ctx context.Context, w *Work, shards []ident.ShardID,
	message func(all *Done) string,
) error {
	var all Done
	err := p.call.Each(ctx, shards, w.Request, func(_ ident.ShardID, d Done) error {
		all.add(d)
		w.Did(d.Walked)
		w.Wrote(d.Rows, d.Bytes)
		w.Say("%s", message(&all))
		if d.Late {
			return ErrLate
		}
		return nil
	})
	if err == nil {
		w.Say("%s", message(&all))
	}
	return err
}

// OfTable runs f for the table of a job. Where that has gone, before or meanwhile, the job is
// skipped.
func (p *Parts) OfTable(w *Work, f func(*ddl.Table) error) error {
	t, ok := p.catalog.Snapshot().TableByID(w.TableID)
	if ok {
		err := f(t)
		if err == nil {
			return nil
		}
		if _, ok = p.catalog.Snapshot().TableByID(w.TableID); ok {
			return err
		}
	}
	return Skip("table %s.%s was dropped or truncated", w.Namespace, w.Table)
}

// Part is what a job does on one shard, which this node leads.
type Part struct {
	Shard   ident.ShardID
	Request Request
	Log     replica.Log // in the term of the node that has the job; what is written goes through it
	Tell    func(Done)
	catalog *catalog.Catalog
}

// ErrGone is why a part has nothing to work on.
var ErrGone = fault.New(fault.TransactionConflict, "the table was dropped or truncated")

// Table returns the table of the job.
func (p *Part) Table() (*ddl.Table, error) {
	t, ok := p.catalog.Snapshot().TableByID(p.Request.TableID)
	if !ok {
		return nil, ErrGone
	}
	return t, nil
}

// ByPolicy reports whether nobody asked for the job.
func (p *Part) ByPolicy() bool { return p.Request.Params[ByPolicy] != "" }

func (p *Parts) do(
	ctx context.Context, term uint64, s ident.ShardID, r Request, tell func(Done) error,
) error {
	run, ok := p.kinds[r.Kind]
	if !ok {
		return fault.New(fault.Unsupported, "jobs of kind %s can't run per shard", r.Kind)
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var unheard error
	part := &Part{Shard: s, Request: r, Log: replica.As(p.log, term), catalog: p.catalog}
	part.Tell = func(d Done) {
		if err := tell(d); err != nil && unheard == nil { // who asked has gone, or wants no more
			unheard = err
			cancel()
		}
	}
	err := run(ctx, part)
	return cmp.Or(unheard, err)
}
