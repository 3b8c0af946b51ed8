package expr

import (
	"slices"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
)

// With mysql.exact, text that does not come from a column has the collation of a MySQL session's
// connection: literals, parameters, variables, casts to CHAR, and text that a function makes from
// other types. Other protocols get MySQL's default. That collation yields to all others, even to
// Binary, so a comparison with a column stays the same and can use the same index.

// ConnectionCollation returns the value of [Rules.Connection] for the name of a collation, which
// may be "".
func ConnectionCollation(name string) Collation {
	if name == "" {
		return Binary
	}
	c, known := ParseCollation(name, ddl.LatestCollationVersion)
	if !known {
		c, _ = ParseCollation(ddl.DefaultCollation, ddl.LatestCollationVersion)
	}
	return Collation(c.rules()) | fromConnection
}

// DefinitionCollation returns the value of [Rules.Connection] for the expressions that are stored
// with a table. It does not depend on the session that uses them.
func DefinitionCollation(t *ddl.Table) Collation {
	if !t.KeepCapitals { // it was not created with mysql.exact
		return Binary
	}
	return ConnectionCollation(ddl.DefaultCollation)
}

// VariableCollation returns the collation of a user variable whose value had the named one. As in
// MySQL, it wins over that of a literal, and over that of a column if it is case-sensitive.
func VariableCollation(name string) Collation {
	c := Collation(ConnectionCollation(name).rules())
	if c&IgnoreCase == 0 {
		return c | fromSensitiveColumn
	}
	return c | fromVariable
}

// MySQLExact reports whether the SQL being bound was written with mysql.exact.
func (b *Builder) MySQLExact() bool { return b.Connection != Binary }

// IsCoercible reports whether e has the connection's collation only because it is made of literals
// and parameters. Beside a JSON document, such text compares exactly.
func (e *Expr) IsCoercible() bool {
	coercible := e.Type.Collation.ofConnection() && e.Type.Collation < fromVariable
	e.Walk(func(e *Expr) bool {
		coercible = coercible && !e.isExplicitCast()
		return coercible
	})
	return coercible
}

// IsFromJSON reports whether e is JSON, or text that has no collation and is computed from JSON.
func (e *Expr) IsFromJSON() (found bool) {
	if e.Type.Collation != Binary {
		return false
	}
	e.Walk(func(e *Expr) bool {
		found = found || e.Type.Kind == value.JSON || e.isJSONCall() ||
			e.Op == OpColumn && e.Source != nil && e.Source.isJSONCall()
		return !found
	})
	return found
}

func (e *Expr) isJSONCall() bool { return e.Op == OpCall && strings.HasPrefix(e.Func.Name, "json") }

func (e *Expr) isExplicitCast() bool {
	return e.Op == OpCall && strings.HasPrefix(e.Func.Name, "CAST AS ")
}

// encoders are the functions whose text does not contain that of their arguments.
var encoders = []string{
	"bin", "bin_to_uuid", "charset", "collation", "conv", "hex", "inet6_ntoa", "inet_ntoa", "md5",
	"oct", "sha", "sha1", "sha2", "to_base64",
}

func (c Collation) ofConnection() bool { return c >= fromConnection && c < fromColumn }

// TextCollation returns the collation of text that is computed from values of the given types.
func TextCollation(types ...Type) Collation {
	c, found := Binary, false
	for _, t := range types {
		switch {
		case t.Kind == value.Null || t.IsNumber() || t.IsTemporal():
		case found:
			c = c.Meet(t.Collation)
		default:
			c, found = t.Collation, true
		}
	}
	return c
}

// isPlainText reports whether t is text that yields to the collation of any column.
func (t Type) isPlainText() bool { return t.Kind == value.Text && t.Collation < fromColumn }

// makesText reports whether e is a call whose text has no collation to inherit from its arguments.
// Text from JSON, bytes, ids, tokens or a column without a collation is not meant.
func (e *Expr) makesText() bool {
	if e.Op != OpCall || e.Type.Kind != value.Text || e.isJSONCall() ||
		strings.HasPrefix(e.Func.Name, "token_") {
		return false
	}
	encodes := slices.Contains(encoders, e.Func.Name)
	if c := e.Type.Collation; c != Binary && (!encodes || c&IgnoreCase != 0) {
		return false
	}
	converts := encodes || e.isExplicitCast()
	return !slices.ContainsFunc(e.Args, func(arg *Expr) bool {
		for arg.Op == OpCast {
			arg = arg.Args[0]
		}
		t := arg.Type
		exact := t.Kind == value.JSON || t.Kind == value.Bytes ||
			(t.Kind == value.Text || t.Kind == value.Enum) &&
				t.Collation == Binary && arg.Op != OpArg && arg.Op != OpConst
		return t.Collation.OfID() || exact && !converts
	})
}

// InConnection gives e the connection's collation if it has none to inherit.
func (b *Builder) InConnection(e *Expr) *Expr {
	if b.Connection == Binary || !e.makesText() {
		return e
	}
	typed := *e
	typed.Type.Collation = b.Connection
	return &typed
}

// changesInCast reports whether a cast to CHAR gives text of type t other rules.
func (b *Builder) changesInCast(t Type) bool {
	return b.Connection != Binary && !t.Collation.OfID() &&
		(t.Kind != value.Text || t.Collation == Binary || !t.Collation.SameRules(b.Connection))
}
