package upgrade

import (
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/sql/dialect"
)

// These are the types of released fields that are now ignored. Their methods allow everything.
type (
	// Gate guarded the features of releases up to 0.4 in a cluster.
	Gate func() bool
	// NoWayBack guarded them on a single server.
	NoWayBack func() bool
)

// Require returns nil.
func (Gate) Require(string) error { return nil }

// RequireFunctions returns nil.
func (Gate) RequireFunctions(string) error { return nil }

// RequireDefinition returns nil.
func (Gate) RequireDefinition(dialect.Node) error { return nil }

// Require returns nil.
func (NoWayBack) Require(ident.Role, string) error { return nil }
