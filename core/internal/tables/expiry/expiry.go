// Package expiry deletes the rows that are older than their table's RETAIN option allows.
//
// The system leader starts a job for each table that is due. The leader of each shard then deletes
// the rows of one owner after another with ordinary statements. Nothing but the job is stored: an
// interrupted job starts again, and finds the rows that are left.
//
// The package starts no goroutines.
package expiry

import (
	"context"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/core/access"
	"github.com/kalamdb/kalamdb-go/core/job"
	"github.com/kalamdb/kalamdb-go/core/remote"
	"github.com/kalamdb/kalamdb-go/internal/detail"
	"github.com/kalamdb/kalamdb-go/internal/futuretime"
	"github.com/kalamdb/kalamdb-go/internal/text/units"
	"github.com/kalamdb/kalamdb-go/internal/timeguard"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/store"
	"github.com/kalamdb/kalamdb-go/store/table"
)

// Kind is the kind of the jobs.
const Kind = "expire"

// paramRule is the parameter of a job that holds the options for which it was started.
const paramRule = "retain"

// paramVersion is the table's schema version at that time. Only it shows that the options were
// removed and set again, so any schema change makes a job due.
const paramVersion = "version"

// A job reads the whole table, so it runs after a tenth of the RETAIN period, within these bounds.
const (
	maxInterval      = 24 * time.Hour
	maxRetryInterval = time.Hour // after a job that did not complete
)

// Options are the dependencies of Jobs. The functions are not called before the first job.
type Options struct {
	DB      *store.DB
	Cold    table.Cold
	Catalog *catalog.Catalog
	Nodes   *remote.Nodes
	Now     func() time.Time
	Guard   *timeguard.Guard // may be nil
	Manager func() *job.Manager
	Account func(ident.UserID) (access.Target, error)
	// Exec runs a statement as the server on an owner's rows, or on shared rows for "". It returns
	// the number of changed rows.
	Exec func(ctx context.Context, owner ident.UserID, sql string, params []value.Value) (int64, error)
}

// Jobs starts and runs the jobs. Only one goroutine at a time may call StartDue.
type Jobs struct {
	Options
	shards *remote.Func[job.Request, progress]
	// notBefore saves StartDue from reading all job records while no table can be due.
	notBefore map[tableRule]time.Time
}

type tableRule struct {
	table         ident.TableID
	rule, version string
}

// New returns Jobs. REQUIRES: o.Nodes answers no calls yet.
func New(o Options) *Jobs {
	j := &Jobs{Options: o}
	j.shards = remote.New(o.Nodes, "expire rows", j.runShard)
	return j
}

// Kind returns the kind of job to register.
func (j *Jobs) Kind() job.Kind { return job.Kind{Name: Kind, Resume: true, Run: j.run} }

// ruleOf describes when a table's rows expire, as in "90d by created". It returns "" if they don't,
// as in the hidden tables of a restore.
func ruleOf(t *ddl.Table) string {
	if t.Retain == 0 || t.State != ddl.Ready {
		return ""
	}
	return ddl.FormatTTL(t.Retain) + " by " + t.Columns[t.RetainColumn()].Name
}

func versionOf(t *ddl.Table) string { return strconv.FormatUint(uint64(t.Version), 10) }

// StartDue starts a job for each table whose last job is old, or ran before a schema change.
func (j *Jobs) StartDue(ctx context.Context) error {
	manager, known := j.Manager(), j.notBefore
	j.notBefore = make(map[tableRule]time.Time)
	records := sync.OnceValues(manager.List)
	for _, t := range j.Catalog.Snapshot().All() {
		key := tableRule{t.ID, ruleOf(t), versionOf(t)}
		if key.rule == "" || manager.Expected(t.ID, Kind) {
			continue
		}
		due := known[key]
		if !j.Now().Before(due) || futuretime.IsAhead(due.Add(-longestPause(t)), j.Now()) {
			all, err := records()
			if err != nil {
				return err
			}
			due = nextRun(t, all, j.Now())
		}
		if j.notBefore[key] = due; j.Now().Before(due) {
			continue
		}
		_, err := manager.Start(ctx, job.Request{Kind: Kind, Namespace: t.Namespace, Table: t.Name,
			TableID: t.ID, Params: map[string]string{paramRule: key.rule, paramVersion: key.version}})
		if err != nil {
			return err
		}
	}
	return nil
}

// longestPause returns the time between a table's completed jobs.
func longestPause(t *ddl.Table) time.Duration { return min(t.Retain/10, maxInterval) }

// nextRun returns when a table's next job is due, given all jobs from oldest to newest.
func nextRun(t *ddl.Table, all []job.Record, now time.Time) time.Time {
	for _, last := range slices.Backward(all) {
		switch {
		case last.Kind != Kind || last.TableID != t.ID:
		case last.Params[paramRule] != ruleOf(t), last.Params[paramVersion] != versionOf(t):
			return time.Time{}
		case futuretime.IsAhead(last.Created, now), futuretime.IsAhead(last.Finished, now):
			return time.Time{}
		case last.State == job.Completed:
			return last.Created.Add(longestPause(t))
		default:
			return last.Finished.Add(min(t.Retain/10, maxRetryInterval))
		}
	}
	return time.Time{}
}

// table returns the current definition of a job's table, or an error if the job must stop.
func (j *Jobs) table(r *job.Request) (*ddl.Table, error) {
	t, ok := j.Catalog.Snapshot().TableByID(r.TableID)
	if !ok || ruleOf(t) != r.Params[paramRule] {
		return nil, fault.New(fault.TransactionConflict, "the table or its RETAIN option has changed")
	}
	return t, nil
}

func (j *Jobs) run(ctx context.Context, w *job.Work) error {
	var total progress
	t, err := j.table(&w.Request)
	if err == nil {
		w.Say("0 rows deleted")
		err = j.shards.Each(ctx, t.ShardsIn(j.DB.Layout()), w.Request,
			func(_ ident.ShardID, p progress) error {
				total.add(p)
				w.Wrote(p.Rows, 0)
				w.Say("%s deleted", units.Count(total.Rows, "row"))
				return nil
			})
	}
	if _, changed := j.table(&w.Request); err != nil && changed != nil {
		return job.Skip("stopped after %d rows, because %s", total.Rows, detail.MessageOf(changed))
	}
	if err != nil || total.Failed == 0 {
		return err
	}
	return fault.New(total.Code, "some expired rows of %s remain, and the next job will try again; "+
		"all others were deleted. The first error is for %s", units.Count(total.Failed, "owner"),
		total.Error)
}
