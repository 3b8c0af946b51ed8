package storage

import (
	"cmp"
	"context"
	"crypto/rand"
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/store/object"
)

// Probe checks every storage that fails, so that an alarm ends although nobody uses the storage
// meanwhile. What it finds is told by Alarms.
func (r *Registry) Probe(ctx context.Context) {
	for _, a := range r.Alarms() {
		if ctx.Err() != nil {
			return
		}
		if r.meter(a.Storage).stall() != nil { // a check would hang too
			r.Logger.Warn(a.Message)
		} else if _, err := r.Check(ctx, a.Storage); err != nil {
			r.Logger.Debug("a storage is still failing", "storage", a.Storage, "error", err)
		}
	}
}

// Check writes, reads, lists and deletes an object in a storage, and returns what
// it did and the first error.
func (r *Registry) Check(ctx context.Context, id ident.StorageID) ([]object.Step, error) {
	o, err := r.find(ctx, id)
	if err != nil {
		return nil, err
	}
	// A longer ping than usual, so that a bucket which has only become slow is used again.
	if err := o.bucket.pingIfSilent(ctx, max(slowFailure, r.Objects.Timeout/8)); err != nil {
		return nil, err
	}
	return object.Check(ctx, o.bucket, rand.Text())
}

// Alarms returns the storages that fail now, by name.
func (r *Registry) Alarms() (alarms []Alarm) {
	for _, m := range r.allMeters() {
		if a, _ := m.alarm(); a != nil {
			alarms = append(alarms, *a)
		}
	}
	return alarms
}

// Figures returns what was done with each storage that was used, by name.
func (r *Registry) Figures() (all []Figures) {
	for _, m := range r.allMeters() {
		all = append(all, m.figures())
	}
	return all
}

func (r *Registry) allMeters() []*meter {
	r.mu.Lock()
	defer r.mu.Unlock()
	all := make([]*meter, 0, len(r.meters))
	for _, m := range r.meters {
		all = append(all, m)
	}
	slices.SortFunc(all, func(a, b *meter) int { return cmp.Compare(a.id, b.id) })
	return all
}
