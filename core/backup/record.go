package backup

import (
	"context"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/system"
	"github.com/kalamdb/kalamdb-go/internal/detail"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
)

// Record is a backup as catalog.KeptBackups has it.
type Record struct {
	ID   string `json:"id"`
	Kind Kind   `json:"kind"`
	Scope
	Continuous bool            `json:"continuous,omitempty"`
	Scheduled  bool            `json:"scheduled,omitempty"` // nobody asked for it
	Base       string          `json:"base,omitempty"`
	Storage    ident.StorageID `json:"storage"`
	Folder     string          `json:"folder"`
	By         ident.UserID    `json:"by"`
	Job        ident.JobID     `json:"job"`
	Asked      time.Time       `json:"asked"`
	At         time.Time       `json:"at,omitzero"` // the moment that it has; zero until it is there
	Rows       int64           `json:"rows,omitempty"`
	Bytes      int64           `json:"bytes,omitempty"`
	Tried      time.Time       `json:"tried,omitzero"` // when a restore of it was tried last
	Trial      string          `json:"trial,omitempty"`
	Failed     bool            `json:"failed,omitempty"` // the trial did
}

// record is a Record with the bookkeeping that only this package needs.
type record struct {
	Record
	TrialMarks detail.Marks `json:"trial_marks,omitempty"`
	// Tip is the newest pack that a continuous backup has begun to write, and Stored the newest one
	// that it had finished by then. See resume.
	Tip       packRef `json:"tip,omitzero"`
	Stored    packRef `json:"stored,omitzero"`
	ShipError string  `json:"ship_error,omitempty"` // why the last shipment failed
	// Arrived is the time of the newest pack that is known to be stored. Releases before 0.5 omit it.
	Arrived time.Time `json:"arrived,omitzero"`
	// Unsaved is when SaveDropped last gave up on this backup.
	Unsaved  time.Time `json:"unsaved,omitzero"`
	Dropping bool      `json:"dropping,omitempty"` // DROP BACKUP has begun to delete it
	// Nodes have packs of the backup in a folder that others don't see. The last one has the newest.
	Nodes []ident.NodeID `json:"nodes,omitempty"`
	// Encrypted is nil until the backup is stored, and if a release before 0.5 wrote the record.
	Encrypted *bool `json:"encrypted,omitempty"`
	// FailedAt is the commit time at which the last trial failed. It is later than Tried while commit
	// times lead the clock. Releases before 0.6 omit it.
	FailedAt time.Time `json:"failed_at,omitzero"`
	// Progress is set by a scheduled trial that has passed.
	Progress *trialProgress `json:"trial_progress,omitempty"`
}

// packRef names a pack.
type packRef struct {
	ID string    `json:"id"`
	At time.Time `json:"at"`
}

func (r *Record) location() location { return location{r.Storage, r.Folder} }

// failedSince reports whether a trial has failed since a full backup was taken.
func (r *record) failedSince(full time.Time) bool {
	return r.Failed && (r.Tried.Truncate(time.Millisecond).After(full) || r.FailedAt.After(full))
}

func (r *Record) lineage() string {
	if r.Continuous {
		return r.ID
	}
	return lineage("", r.Scope)
}

// records returns all backups of this database, oldest first.
func (b *Backups) records() (all []*record, err error) {
	v := b.DB.View()
	defer v.Release()
	err = catalog.KeptBackups.Each(b.DB, v, func(decode func(any) error) error {
		r := new(record)
		all = append(all, r)
		return decode(r)
	})
	return all, err
}

func (b *Backups) record(id string) (*record, error) {
	r := new(record)
	seq, err := b.Get(catalog.KeptBackups, id, r)
	if err == nil && seq == 0 {
		err = fault.New(fault.NotFound, "backup %.60q does not exist; see SHOW BACKUPS", id)
	}
	return r, err
}

// change changes the record of a backup, if there is one.
func (b *Backups) change(ctx context.Context, id string, f func(*record)) error {
	return b.changeIf(ctx, id, func(r *record) error { f(r); return nil })
}

// changeIf is change with a function that may refuse.
func (b *Backups) changeIf(ctx context.Context, id string, f func(*record) error) error {
	return system.Retry(ctx, func() error {
		var r record
		seq, err := b.Get(catalog.KeptBackups, id, &r)
		if err != nil || seq == 0 {
			return err
		}
		if err := f(&r); err != nil {
			return err
		}
		return b.Put(ctx, catalog.KeptBackups, id, r, seq)
	})
}

// forget removes the record of a backup.
func (b *Backups) forget(ctx context.Context, id string) error {
	return system.Retry(ctx, func() error {
		seq, err := b.Get(catalog.KeptBackups, id, new(record))
		if err != nil || seq == 0 {
			return err
		}
		return b.Write(ctx, catalog.KeptBackups.Delete(id, seq))
	})
}

// running reports whether the job of a backup has yet to end.
func (b *Backups) running(r *record) bool {
	j, err := b.Jobs.Get(r.Job)
	return err == nil && !j.State.Ended()
}
