package storages

import (
	"context"
	"fmt"

	"github.com/kalamdb/kalamdb-go/core/backup"
	"github.com/kalamdb/kalamdb-go/core/statement"
	"github.com/kalamdb/kalamdb-go/sql/dialect"
	"github.com/kalamdb/kalamdb-go/sql/dialect/ast"
)

// WithBackupWarnings makes DROP STORAGE in t warn about the continuous backups that it interrupts.
func WithBackupWarnings(t statement.Table, backups func() *backup.Backups) statement.Table {
	if backups == nil { // an executor without backups
		return t
	}
	entry := t[dialect.DropStorage]
	drop := entry.Change
	entry.Change = statement.Change(func(
		ctx context.Context, c *statement.Call, n *ast.DropStorage,
	) (string, error) {
		ids, err := backups().ShippingTo(n.ID)
		if err != nil {
			return "", err
		}
		var warnings []string
		for _, id := range ids {
			warnings = append(warnings, fmt.Sprintf("the continuous backup %s ships to storage %s, "+
				"and no longer gets new writes; create the storage again with the same uri to resume "+
				"it, or to remove it with DROP BACKUP '%[1]s'", id, n.ID))
			c.Warnings = &warnings
		}
		return drop(ctx, c)
	})
	t[dialect.DropStorage] = entry
	return t
}
