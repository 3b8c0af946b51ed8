package upgrade

import (
	"context"
	"fmt"
	"log/slog"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/apply"
	"github.com/kalamdb/kalamdb-go/core/command"
	"github.com/kalamdb/kalamdb-go/core/system"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
)

// Start raises the barrier of an older database to Minimum, and that of a new one to newest.
//
// REQUIRES: this node has not made the system tables in this run, and no other node is too old.
func Start(ctx context.Context, t *system.Tables, newest command.Version, log *slog.Logger) error {
	// Another founder raises the barrier and then makes the tables, so read them in reverse order.
	_, hasData := t.DB.Partition(catalog.KeptUsers.Table().Partition(ident.SystemShard))
	barrier, err := apply.StoredBarrier(t.DB)
	if err != nil || barrier >= Minimum {
		return err
	}
	target := newest
	if hasData {
		target = Minimum
		log.Warn("upgrading the data: releases before " + MinimumName + " can no longer open it; " +
			"to go back that far, restore a backup from before the upgrade")
	}
	if err := t.Raise(ctx, target); err != nil {
		return fmt.Errorf("record which release the data needs: %w", err)
	}
	return nil
}
