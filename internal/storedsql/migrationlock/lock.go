// Package migrationlock defines the namespace option with which a migration stops writes to tables
// while it replaces a foreign key. A policy would not bind flows, procedures and services.
package migrationlock

import (
	"slices"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/fault"
)

// Option holds the names of the locked tables, separated by commas.
const Option = "kalam_locked"

// Check returns a retryable error if a namespace's options lock one of its tables.
func Check(options map[string]string, table string) error {
	list := options[Option]
	if list == "" || !slices.Contains(strings.Split(list, ","), strings.ToLower(table)) {
		return nil
	}
	return fault.New(fault.TransactionConflict, "table %s accepts no writes while a migration "+
		"replaces a foreign key (option %s); retry, or complete it with kalam migrate", table, Option)
}
