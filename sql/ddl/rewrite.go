package ddl

import (
	"slices"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/ident"
)

// Rewrite is the state of a schema change that has to verify or copy the rows of a table.
// Statements use the table's own definition until Target replaces it.
type Rewrite struct {
	// ID identifies the rewrite. It is an unused table ID, which a copy keeps as its own.
	ID   ident.TableID `json:"id"`
	Work RowWork       `json:"work"`
	// Job continues the rewrite after a restart. It is "" while the statement does the work.
	Job ident.JobID `json:"job,omitempty"`

	// Target is the new definition, with the rewrite's ID. It is nil once it has been published.
	Target *Table `json:"target,omitempty"`
	// KeyMap is the index in the partitions of a copy that maps old primary keys to new ones.
	KeyMap ident.IndexID `json:"key_map,omitempty"`
	// Paused is true while the shards may refuse writes, so that the last changes can be read.
	Paused bool `json:"paused,omitempty"`

	// Previous is the definition that a published copy has replaced. Its partitions remain until
	// flows and topics have read their changes.
	Previous *Table `json:"previous,omitempty"`
}

// NewRewrite returns a rewrite to the definition that [Plan] returned. id must be unused.
func NewRewrite(id ident.TableID, planned *Table, work RowWork) *Rewrite {
	target := planned.WithID(id)
	target.State = Creating
	r := &Rewrite{ID: id, Work: work, Target: target}
	if work != CopyRows {
		return r
	}
	target.Indexes = slices.Clone(target.Indexes)
	r.KeyMap = max(target.NextIndex, 1)
	for i := range target.Indexes {
		target.Indexes[i].Building = false
		r.KeyMap = max(r.KeyMap, target.Indexes[i].ID+1)
	}
	target.NextIndex, target.Gone, target.CopiedAt = r.KeyMap+1, nil, target.Version
	return r
}

// WritesPaused reports whether writes to t have to wait for the last step of a rewrite.
func (t *Table) WritesPaused() bool { return t.Rewrite != nil && t.Rewrite.Paused }

// Unpaused returns the definition that ends a pause without publishing the rewrite. It has a new
// version, because the shards no longer accept the current one.
func (t *Table) Unpaused(now time.Time) *Table {
	next, rewrite := *t, *t.Rewrite
	rewrite.Paused = false
	next.Past = t.Versions()
	next.Version, next.Locks, next.Changed, next.Rewrite = t.Version+1, 0, now, &rewrite
	return &next
}

// Published returns the definition that replaces t when its rewrite has processed all rows.
func (t *Table) Published() *Table {
	r := t.Rewrite
	next := *r.Target
	next.State, next.LastRewrite = Ready, r.ID
	next.Rewrite = &Rewrite{ID: r.ID, Work: r.Work, Job: r.Job}
	// Foreign keys stay unverified, because their parents have not been protected yet.
	next.Checks = settledChecks(next.Checks, true)
	if r.Work == CopyRows {
		previous := *t
		previous.State, previous.Rewrite = Dropping, nil
		next.Rewrite.Previous, next.Gone = &previous, []ident.IndexID{r.KeyMap}
		if next.Version <= t.Version { // see Unpaused; the copied rows have the target's version
			next.Past = r.Target.Versions()
		}
	} else {
		next.ID, next.Past = t.ID, t.Versions()
	}
	next.Version = t.Version + 1
	return &next
}
