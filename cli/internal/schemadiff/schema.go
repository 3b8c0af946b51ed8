// Package schemadiff computes the statements that turn one schema into another. It compares the
// definitions that servers report, so it depends on the format of SHOW CREATE, but not on how a
// schema was written. The comment in release.go explains the order of the statements.
//
// Load, Empty and Restore delete everything on their server, which must be a temporary
// one. The package starts no goroutines.
package schemadiff

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/kalamdb/kalamdb-go/cli/internal/sqltext"
	"github.com/kalamdb/kalamdb-go/commons/fault"
)

// The kinds of definitions.
const (
	kindNamespace = "namespace"
	kindTable     = "table"
	kindView      = "view"
	kindProcedure = "procedure"
	kindFlow      = "flow"
	kindTopic     = "topic"
	kindModel     = "model"
	kindWebhook   = "webhook"
)

// objectID identifies a definition. Its names are in lower case. A namespace has no name, and
// models, webhooks and some topics have no namespace.
type objectID struct{ kind, namespace, name string }

func parseID(kind, path string) objectID {
	if kind == kindNamespace {
		return objectID{kind, path, ""}
	}
	if namespace, name, ok := strings.Cut(strings.ToLower(path), "."); ok {
		return objectID{kind, namespace, name}
	}
	return objectID{kind, "", strings.ToLower(path)}
}

func (id objectID) path() string { return strings.Trim(id.namespace+"."+id.name, ".") }

func (id objectID) String() string { return id.kind + " " + id.path() }

func (id objectID) sql() string {
	if id.namespace == "" || id.name == "" {
		return sqltext.Ident(id.path())
	}
	return sqltext.Ident(id.namespace) + "." + sqltext.Ident(id.name)
}

// typed returns the kind and the name as SQL, as in VIEW `app`.`v`.
func (id objectID) typed() string { return strings.ToUpper(id.kind) + " " + id.sql() }

func (id objectID) as(kind string) objectID { return objectID{kind, id.namespace, id.name} }

// index identifies an index of a table, to find its line.
func (id objectID) index(name string) objectID { return id.as("index " + strings.ToLower(name)) }

// object is one definition.
type object struct {
	id        objectID
	text      string            // what follows CREATE; for a table, all of SHOW CREATE TABLE
	options   map[string]string // of a namespace or model, as SQL
	grantees  []string          // of a procedure or model
	trigger   string            // of a flow
	secrets   map[string]bool   // of a flow, by name; nil if unknown
	sources   []topicSource
	table     *table
	locked    []string // the tables of a namespace that an unfinished migration has locked
	hasSecret bool     // of a model
	strict    bool     // of a namespace
}

// topicSource is an element of system.topics.sources.
type topicSource struct {
	On                    []string
	Table, Where, Payload string
}

// fingerprint is equal for equal definitions. Secrets don't count, since they may be set by hand.
func (o *object) fingerprint() string {
	if o.table != nil {
		return fmt.Sprintf("%#v", *o.table)
	}
	return fmt.Sprintf("%q %q %q %q %q %t", o.text, o.options, o.grantees, o.trigger, o.sources,
		o.strict)
}

// Schema is the definitions on a server. The zero value is empty.
type Schema struct {
	// Warnings has the server's warnings during Load, each with its file and line.
	Warnings []string

	objects []*object // tables are in the order of their creation
	byID    map[objectID]*object
	file    string
	lines   map[objectID]int
}

func (s *Schema) add(o *object) {
	if s.byID == nil {
		s.byID = make(map[objectID]*object)
	}
	s.objects, s.byID[o.id] = append(s.objects, o), o
}

func (s *Schema) all(kind string) []*object {
	return slices.DeleteFunc(slices.Clone(s.objects),
		func(o *object) bool { return o.id.kind != kind })
}

// Namespaces returns the names of the namespaces.
func (s *Schema) Namespaces() (names []string) {
	for _, o := range s.all(kindNamespace) {
		names = append(names, o.id.namespace)
	}
	return names
}

func (s *Schema) likeMySQL(namespace string) bool {
	o := s.byID[parseID(kindNamespace, namespace)]
	return o != nil && o.options["compatibility"] == "'mysql'"
}

// Has reports whether there is a table or column with a name such as app.notes or app.notes.body.
func (s *Schema) Has(path string) bool {
	return slices.ContainsFunc(s.all(kindTable), func(o *object) bool {
		column, ok := strings.CutPrefix(path, o.id.path()+".")
		return path == o.id.path() || ok && o.table.has(column)
	})
}

// with returns a copy of s in which o is added, or replaces the definition of the same name.
func (s *Schema) with(o *object) *Schema {
	next := &Schema{file: s.file, lines: s.lines}
	for _, old := range s.objects {
		if old.id == o.id {
			old = o
		}
		next.add(old)
	}
	if next.byID[o.id] == nil {
		next.add(o)
	}
	return next
}

// table returns nil for an unknown name.
func (s *Schema) table(id objectID) *table {
	if o := s.byID[id]; o != nil {
		return o.table
	}
	return nil
}

// Only returns the definitions in some namespaces, and those that belong to none.
func (s *Schema) Only(namespaces []string) *Schema {
	part := &Schema{file: s.file, lines: s.lines}
	for _, o := range s.objects {
		if o.id.namespace == "" || slices.Contains(namespaces, o.id.namespace) {
			part.add(o)
		}
	}
	return part
}

// Differences describes how b differs from a, with one sentence for each definition.
func Differences(a, b *Schema) (list []string) {
	for _, o := range a.objects {
		if other := b.byID[o.id]; other == nil {
			list = append(list, o.id.String()+" is missing")
		} else if o.fingerprint() != other.fingerprint() {
			list = append(list, o.id.String()+" differs")
		}
	}
	for _, o := range b.objects {
		if a.byID[o.id] == nil {
			list = append(list, o.id.String()+" was added")
		}
	}
	return list
}

// errorAt puts the file and line before an error's message, unless line is 0.
func (s *Schema) errorAt(line int, err error) error {
	if line == 0 {
		return err
	}
	f := fault.From(err)
	return fault.New(f.Code, "%s:%d: %s", s.file, line, f.Message)
}

func sortedKeys[V any](m map[string]V) []string { return slices.Sorted(maps.Keys(m)) }

// without returns the elements of a that are not in b.
func without(a, b []string) []string {
	return slices.DeleteFunc(slices.Clone(a), func(s string) bool { return slices.Contains(b, s) })
}

// mentions reports whether SQL has one of the names or keywords, which are in lower case.
func mentions(sql string, names ...string) bool {
	return len(names) > 0 && len(without(names, sqltext.Words(sql))) < len(names)
}

func commas(list []string) string { return strings.Join(list, ", ") }

// changedOptions returns assignments that turn one set of options into another.
func changedOptions(from, to map[string]string) (list []string) {
	for _, name := range append(sortedKeys(to), without(sortedKeys(from), sortedKeys(to))...) {
		if from[name] != to[name] {
			list = append(list,
				sqltext.IdentIfNeeded(name)+" = "+cmp.Or(to[name], tableDefaults[name], "''"))
		}
	}
	return list
}

func with(options []string) string {
	if len(options) == 0 {
		return ""
	}
	return " WITH (" + commas(options) + ")"
}
