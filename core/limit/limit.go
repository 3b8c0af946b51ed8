// Package limit defines the limits of one user or group, and enforces the rate of requests. The
// engine enforces the quotas through core/internal/limits/quota.
package limit

import (
	"context"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/internal/limits/quota"
)

// Limits are those of one user or group; 0 is none.
type Limits struct {
	Rows     int64 // in all tables
	Bytes    int64 // of rows, hot and cold
	Files    int64 // how many
	Requests int   // of a user in a second
	Groups   int64 // that a user has created and that still exist
	// ChargeGroups counts the rows and files of a group against the user who created it.
	ChargeGroups bool
	// ChargeIndexes counts the entries of indexes as part of Bytes.
	ChargeIndexes bool
}

// Has is what an owner has.
type Has struct{ Rows, Bytes, Files int64 }

// Count counts what an owner has.
type Count func(ctx context.Context, owner ident.UserID) (Has, error)

// Keeper keeps the limits. It is safe for concurrent use; a nil Keeper has none.
type Keeper struct {
	rows *quota.Ledger
	rate *rate
}

// New returns a Keeper, nil for no limits. It does not enforce Groups and the Charge options.
func New(l Limits, count Count, now func() time.Time) (*Keeper, error) {
	if l == (Limits{}) {
		return nil, nil //nolint:nilnil // which has no limits
	}
	k := &Keeper{rows: quota.New(quota.Options{
		Limits: Has{l.Rows, l.Bytes, l.Files}.amount(), Now: now,
		Count: func(ctx context.Context, owner ident.UserID) (quota.Amount, error) {
			has, err := count(ctx, owner)
			return has.amount(), err
		},
	})}
	var err error
	if k.rate, err = newRate(l.Requests, now); err != nil {
		return nil, fault.Wrap(fault.Internal, err, "keep limits")
	}
	return k, nil
}

func (h Has) amount() quota.Amount {
	return quota.Amount{Rows: h.Rows, Bytes: h.Bytes, Files: h.Files}
}

// Ledger returns the ledger behind Admit, for core/commit.
func (k *Keeper) Ledger() *quota.Ledger {
	if k == nil {
		return nil
	}
	return k.rows
}

// Admit adds to an owner's usage, or returns QUOTA_EXCEEDED if that would exceed a limit.
func (k *Keeper) Admit(ctx context.Context, id ident.UserID, more Has) error {
	r, err := k.Ledger().Reserve(ctx, id, more.amount())
	r.Commit()
	return err
}
