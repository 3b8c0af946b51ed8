// Package typegen generates TypeScript types and Dart classes from a server's tables, views and
// procedures. Names and comments from the server appear in the output only as escaped text. The
// package changes nothing on the server, and starts no goroutines.
package typegen

import (
	"context"
	"slices"
	"strings"

	"github.com/kalamdb/kalamdb-go/cli/client"
	"github.com/kalamdb/kalamdb-go/commons/fault"
)

// description is the input of each language's generator.
type description struct {
	namespace  string // in lower case; "" for all namespaces
	tables     []Table
	relations  []relation
	procedures []procedure
}

// describe reads a namespace, or all of them. It fails if the caller can see nothing there.
func describe(ctx context.Context, c *client.Client, namespace string) (description, error) {
	namespace = strings.ToLower(namespace)
	tables, noTables := Read(ctx, c, namespace)
	if noTables != nil && !fault.Is(noTables, fault.TableNotFound) {
		return description{}, noTables
	}
	relations, err := readRelations(ctx, c, namespace)
	if err != nil {
		return description{}, err
	}
	procedures, err := readProcedures(ctx, c, namespace)
	if err != nil {
		return description{}, err
	}
	ofApp := func(r relation) bool { return r.namespace != "system" }
	if noTables != nil && !slices.ContainsFunc(relations, ofApp) && len(procedures) == 0 {
		return description{}, noTables
	}
	return description{namespace, tables, relations, procedures}, nil
}
