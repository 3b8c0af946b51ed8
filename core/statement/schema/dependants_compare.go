package schema

import (
	"fmt"
	"slices"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/internal/storedsql/dependant"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
)

// boundCatalog is a catalogue with the objects that were bound to it.
type boundCatalog struct {
	tables *catalog.Snapshot
	parts  []dependant.Part
}

// column returns the definition of a used column, or nil if it is not stored.
func (b boundCatalog) column(use dependant.Column) *ddl.Column {
	t, err := b.tables.Table(use.Namespace, string(use.Table))
	if err != nil || t.Column(use.Name) < 0 {
		return nil
	}
	return &t.Columns[t.Column(use.Name)]
}

type effectKind uint8

const (
	broken     effectKind = iota // it can no longer run
	redirected                   // a name or position means another column
	redefined                    // a column has other values, or accepts fewer
)

// effect is what a change does to a part of an object.
type effect struct {
	*dependant.Part
	kind   effectKind
	detail string
}

func (e effect) warning() string {
	object := e.Object
	if e.Name != "" {
		object += " (" + e.Name + ")"
	}
	if e.kind == broken {
		return fmt.Sprintf("%s is now invalid: %s; %s", object, e.detail, e.Remedy)
	}
	return fmt.Sprintf("%s %s; check that it still works", object, e.detail)
}

// compareBindings returns the effects on the parts that exist before and after a change.
func compareBindings(was, now boundCatalog) (effects []effect) {
	key := func(p *dependant.Part) [3]string { return [3]string{p.Object, p.Name, p.Key} }
	previous := make(map[[3]string]*dependant.Part, len(was.parts))
	for i := range was.parts {
		previous[key(&was.parts[i])] = &was.parts[i]
	}
	for i := range now.parts {
		part := &now.parts[i]
		switch old := previous[key(part)]; {
		case old == nil:
		case part.Err != nil && (old.Err == nil || cause(old.Err) != cause(part.Err)):
			effects = append(effects, effect{part, broken, cause(part.Err)})
		case part.Err == nil && old.Err == nil:
			effects = append(effects, compareColumns(was, now, old, part)...)
		}
	}
	return effects
}

// cause returns the message of an error without its advice, which is meant for the statement's
// author and may name other tables and columns.
func cause(err error) string {
	message, _, _ := strings.Cut(fault.From(err).Message, "; ")
	return message
}

func compareColumns(was, now boundCatalog, old, part *dependant.Part) (effects []effect) {
	previous := make(map[string]dependant.Column, len(old.Columns))
	for _, use := range old.Columns {
		previous[use.Place] = use
	}
	for _, use := range part.Columns {
		oldUse, ok := previous[use.Place]
		if !ok {
			continue
		}
		name := use.Name
		if use.Table != "" {
			name += " of " + catalog.TableKey(use.Namespace, use.Table)
		}
		if oldUse.Identity != use.Identity {
			return []effect{{part, redirected, "now uses column " + name + " in place of another"}}
		}
		if how := redefinition(was.column(oldUse), now.column(use), use.Written); how != "" {
			e := effect{part, redefined, "uses column " + name + ", " + how}
			if !slices.Contains(effects, e) {
				effects = append(effects, e)
			}
		}
	}
	return effects
}

// redefinition describes a change of a column that may affect its users, or returns "".
func redefinition(from, to *ddl.Column, written bool) string {
	switch {
	case from == nil || to == nil:
	case from.Type.SQL() != to.Type.SQL() && !onlyGrows(from.Type, to.Type):
		return fmt.Sprintf("whose type changed from %s to %s", from.Type.SQL(), to.Type.SQL())
	case !from.Type.SameCollation(&to.Type):
		return "whose collation changed"
	case written && to.Generated != nil && from.Generated == nil:
		return "which is now generated"
	case written && to.Embed != nil && from.Embed == nil:
		return "which is now filled by a model"
	case written && to.NotNull && !from.NotNull:
		return "which is now NOT NULL"
	}
	return ""
}

// onlyGrows reports whether a type is a larger integer or a longer text than another.
func onlyGrows(from, to ddl.Type) bool {
	return from.WidensInteger(to) || from.Kind == value.Text && to.Kind == value.Text &&
		from.Length > 0 && (to.Length == 0 || to.Length > from.Length)
}
