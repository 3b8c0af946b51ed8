package steps

import (
	"slices"
	"strconv"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/ident"
)

// Values of [Reference.Of] that don't depend on the Resolver.
const (
	Prefix    = "step" // STEP.name.column
	Each      = "each" // EACH.name.column
	Parameter = ""     // a procedure's parameter
)

// Resolver tells values from the columns of tables. A table or alias can be named like the prefix
// of a value, so each name such as event.time is resolved:
//
//   - It is a value if no relation of that name is visible at that place.
//   - Otherwise it belongs to whichever of the two has the column.
//   - If both have it, it is ambiguous.
//
// Neither meaning can take precedence: in DELETE FROM event, the conditions event.time < x and
// time = EVENT.time each match every row under the wrong one.
type Resolver struct {
	Prefixes  []string          // the first parts of the names of values, in lower case
	Namespace ident.NamespaceID // of tables that are named without one
	// HasValue reports whether a value can exist. For STEP.a.b it gets "step" and {"a", "b"}.
	HasValue func(of string, path []string) bool
	// RelationHas reports whether a relation can have a column.
	RelationHas func(r *Relation, column string) (bool, error)
	// Ambiguous returns the error for an ambiguous name.
	Ambiguous func(parts []string) error
}

// TableName returns the namespace and name of a table as written in a step.
func TableName(parts []string, fallback ident.NamespaceID) (ident.NamespaceID, string) {
	if len(parts) > 1 {
		return ident.NamespaceID(parts[0]), parts[len(parts)-1]
	}
	return fallback, parts[0]
}

// Rewrite replaces the values in a text with the results of replace, whose arguments are the
// fields of a [Reference].
func (r *Resolver) Rewrite(t *Text, replace func(of string, path []string) (string, error)) (
	string, error,
) {
	var b strings.Builder
	last := 0
	for i := range t.Names {
		name := &t.Names[i]
		ref := Reference{Parameter, name.Parts}
		if len(name.Parts) > 1 {
			isValue, err := r.isValue(name)
			if err != nil {
				return "", err
			}
			if !isValue {
				continue
			}
			ref = Reference{strings.ToLower(name.Parts[0]), name.Parts[1:]}
		}
		put, err := replace(ref.Of, ref.Path)
		if err != nil {
			return "", err
		}
		b.WriteString(t.SQL[last:name.Start])
		b.WriteString(put)
		last = name.End
	}
	b.WriteString(t.SQL[last:])
	return b.String(), nil
}

// isValue reports whether a qualified name is a value.
func (r *Resolver) isValue(name *Name) (bool, error) {
	of := strings.ToLower(name.Parts[0])
	var relations []Relation
	switch {
	case !slices.Contains(r.Prefixes, of):
		return false, nil
	case len(name.Parts) == 2 && of != Each: // each.x can only be a column
		relations = name.Relations(of)
	case len(name.Parts) == 3 && (of == Prefix || of == Each): // or namespace.table.column
		relations = slices.DeleteFunc(name.Relations(name.Parts[1]), func(rel Relation) bool {
			if rel.Table == nil {
				return true
			}
			ns, _ := TableName(rel.Table, r.Namespace)
			return string(ns) != of
		})
	default:
		return false, nil
	}
	if len(relations) == 0 {
		return true, nil
	}
	if !r.HasValue(of, name.Parts[1:]) {
		return false, nil
	}
	column := strings.ToLower(name.Parts[len(name.Parts)-1])
	for i := range relations {
		has, err := r.RelationHas(&relations[i], column)
		if err != nil {
			return false, err
		}
		if has {
			return false, r.Ambiguous(name.Parts)
		}
	}
	return true, nil
}

// Reference is one use of a value. STEP.a.b has Of "step" and Path {"a", "b"}.
type Reference struct {
	Of   string   // in lower case
	Path []string // as written; never empty
}

// Column returns the last part of the name, in lower case.
func (r Reference) Column() string { return strings.ToLower(r.Path[len(r.Path)-1]) }

// Prepared is a text with $1, $2 and so on in place of its values.
type Prepared struct {
	SQL        string
	References []Reference // one for each of $1, $2 and so on
}

// Prepare replaces the values in a text with numbered parameters.
func (r *Resolver) Prepare(t *Text) (p Prepared, err error) {
	p.SQL, err = r.Rewrite(t, func(of string, path []string) (string, error) {
		p.References = append(p.References, Reference{of, path})
		return "$" + strconv.Itoa(len(p.References)), nil
	})
	return p, err
}

// ColumnNames returns the names by which later steps read the columns of p's result. A column
// that is just one value is named like that value, as a table's column would be, unless that name
// is ambiguous.
func (p Prepared) ColumnNames(labels []string) []string {
	names, uses := make([]string, len(labels)), make(map[string]int, len(labels))
	for i, label := range labels {
		names[i] = strings.ToLower(label)
		digits, isParam := strings.CutPrefix(label, "$")
		if n, err := strconv.Atoi(digits); isParam && err == nil && n >= 1 && n <= len(p.References) {
			names[i] = p.References[n-1].Column()
		}
		uses[names[i]]++
	}
	for i, name := range names {
		if uses[name] > 1 {
			names[i] = strings.ToLower(labels[i])
		}
	}
	return names
}
