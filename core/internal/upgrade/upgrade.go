// Package upgrade holds back the features that the previous release would misread, until CLUSTER
// UPGRADE. It has no goroutines.
//
// A release runs beside, and rolls back to, only the one before it. A start raises the barrier (see
// command.Version) to Minimum before it serves anything, so the features of earlier releases need
// no gate. A feature of this release needs one line, on a single server and in a cluster alike:
//
//	err := upgrade.Release06.Require(ctx, tables, "tokenizer = 3")
//
// The next release moves Minimum up, deletes Release06 with its uses, and adds its own constant.
// See docs/adr/0104-one-release-gate.md.
package upgrade

import (
	"context"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/apply"
	"github.com/kalamdb/kalamdb-go/core/command"
	"github.com/kalamdb/kalamdb-go/core/system"
	"github.com/kalamdb/kalamdb-go/store"
)

// The previous release, which is the oldest one that may share data with this one.
const (
	Minimum     = command.Version(12)
	MinimumName = "0.5"
)

// Release is the barrier from which no earlier release can use the data.
type Release command.Version

// Release06 guards the features of release 0.6.
const Release06 = Release(Minimum + 1)

// Active reports whether the release's features may be used. Once true, it stays true. Until then,
// it waits for the system shard, so that it sees a CLUSTER UPGRADE that another node has answered.
func (r Release) Active(ctx context.Context, t *system.Tables) (bool, error) {
	if barrier, err := apply.StoredBarrier(t.DB); err != nil || Release(barrier) >= r {
		return err == nil, err
	}
	if err := t.Log.Barrier(ctx, ident.SystemShard); err != nil {
		return false, err
	}
	barrier, err := apply.StoredBarrier(t.DB)
	return Release(barrier) >= r, err
}

// IsStored is Active for reports. It does not wait, and is false if the store can't be read.
func (r Release) IsStored(db *store.DB) bool {
	barrier, err := apply.StoredBarrier(db)
	return err == nil && Release(barrier) >= r
}

// Require returns an UNSUPPORTED error that names the feature, unless the release is Active.
func (r Release) Require(ctx context.Context, t *system.Tables, feature string) error {
	if active, err := r.Active(ctx, t); active || err != nil {
		return err
	}
	return fault.New(fault.Unsupported, "this database can still be rolled back to release %s, "+
		"which does not support %s; upgrade all nodes, run CLUSTER UPGRADE, then try again",
		MinimumName, feature)
}

// CheckNode returns an error if another node, which reads commands up to a version, is too old to
// share a cluster with this one.
func CheckNode(node ident.NodeID, release string, reads command.Version) error {
	if reads >= Minimum {
		return nil
	}
	return fault.New(fault.Unsupported, "node %d runs release %s, but this release runs only beside "+
		"%[3]s or later; stop all nodes and upgrade them together, or upgrade each to %[3]s first",
		node, release, MinimumName)
}
