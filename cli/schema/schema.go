// Package schema generates types for a programming language from a server's tables. It changes
// nothing on the server, and starts no goroutines.
package schema

import (
	"context"

	"github.com/kalamdb/kalamdb-go/cli/client"
	"github.com/kalamdb/kalamdb-go/cli/internal/typegen"
)

// Table is a table as its columns are declared.
type Table struct {
	Namespace, Name string
	Comment         string // "" without one
	System          bool   // of the server itself, and never written by statements
	Columns         []Column
}

// Column is a column of a table.
type Column struct {
	Name     string
	Type     string // as declared: "VARCHAR(20)"
	Nullable bool
	Default  string // the SQL of its DEFAULT, "" without one
	Comment  string // "" without one
}

// Read returns the tables of a namespace that the caller may use, by name. Without a
// namespace they are those of all namespaces but the server's own.
func Read(ctx context.Context, c *client.Client, namespace string) ([]Table, error) {
	found, err := typegen.Read(ctx, c, namespace)
	if err != nil {
		return nil, err
	}
	tables := make([]Table, len(found))
	for i, t := range found {
		tables[i] = Table{Namespace: t.Namespace, Name: t.Name, Comment: t.Comment, System: t.System}
		for _, column := range t.Columns {
			tables[i].Columns = append(tables[i].Columns, Column(column))
		}
	}
	return tables, nil
}

// TypeScript returns a module with two interfaces for each table: its rows as the client
// @kalamdb/client returns them by default, and what an INSERT takes as parameters. The table
// chat.messages has Messages and NewMessages or, if qualified, ChatMessages and
// NewChatMessages. The same tables always give the same text.
func TypeScript(tables []Table, qualified bool) string {
	converted := make([]typegen.Table, len(tables))
	for i, t := range tables {
		converted[i] = typegen.Table{
			Namespace: t.Namespace, Name: t.Name, Comment: t.Comment, System: t.System,
		}
		for _, column := range t.Columns {
			converted[i].Columns = append(converted[i].Columns, typegen.Column(column))
		}
	}
	text, _ := typegen.TableInterfaces(converted, qualified)
	return text
}

// TypeScriptModule reads a namespace, or all of them, and returns the module of kalam schema ts:
// the interfaces of TypeScript, then Database and Schema for Kysely, Procedures, and the constant
// schema for the offline client. It doesn't import Kysely.
func TypeScriptModule(ctx context.Context, c *client.Client, namespace string) (string, error) {
	return typegen.TypeScriptModule(ctx, c, namespace)
}
