package engine

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/internal/bind"
	"github.com/kalamdb/kalamdb-go/sql/internal/expr"
	"github.com/kalamdb/kalamdb-go/sql/internal/rel"
	"github.com/kalamdb/kalamdb-go/sql/internal/syntax"
	"github.com/kalamdb/kalamdb-go/sql/result"
)

// CompileView checks the definition of a new view and completes it: it rewrites Query, and sets
// Sources, Columns unless they were listed, and Listed. Table names without a namespace refer to
// env.Namespace. Of env, it also uses Catalog, Rights and Caller. Errors are *fault.Error.
func (e *Engine) CompileView(ctx context.Context, v *ddl.View, env *result.Env) error {
	written, err := e.bindView(ctx, v, v.Query, env.Namespace, env)
	if err != nil {
		return err
	}
	if len(written.Warnings) > 0 {
		return expr.Mismatch("%s", written.Warnings[0])
	}
	if err := nameViewColumns(v, written.Columns); err != nil {
		return err
	}
	// Qualifiers change the name of a subquery's expression that has no alias. If the query refers
	// to such a name, it is stored without them.
	var stored *bind.ViewDefinition
	for _, qualify := range []bool{true, false} {
		v.Query = written.Query(qualify)
		if stored, err = e.bindView(ctx, v, v.Query, v.Namespace, env); err == nil {
			break
		}
	}
	switch {
	case err != nil:
		return err
	case len(v.Query) > ddl.MaxViewBytes:
		return fault.New(fault.InvalidParameter, "the query of view %s has %d bytes once its columns "+
			"are spelled out, and at most %d are allowed; split it into several views",
			v.FullName(), len(v.Query), ddl.MaxViewBytes)
	}
	v.Sources = stored.Sources
	v.Listed = !slices.EqualFunc(v.Columns, stored.Columns, func(name string, c ddl.Column) bool {
		return name == c.Label
	})
	return nil
}

// nameViewColumns checks the names that were listed, or else takes them from the query.
func nameViewColumns(v *ddl.View, columns []ddl.Column) error {
	if v.Columns == nil {
		for i, c := range columns {
			if c.Label == "" || utf8.RuneCountInString(c.Label) > ident.MaxName {
				c.Label = fmt.Sprintf("Name_exp_%d", i+1) // as in MySQL
			}
			v.Columns = append(v.Columns, c.Label)
		}
	}
	if len(v.Columns) != len(columns) {
		return fault.New(fault.InvalidSQL, "view %s lists %d columns, but its query has %d",
			v.FullName(), len(v.Columns), len(columns))
	}
	seen := make(map[string]bool)
	for _, name := range v.Columns {
		if n := utf8.RuneCountInString(name); n == 0 || n > ident.MaxName {
			return fault.New(fault.InvalidParameter, "column name %q must be 1 to %d characters long",
				fault.Excerpt(name, ident.MaxName), ident.MaxName)
		}
		if seen[strings.ToLower(name)] {
			return fault.New(fault.InvalidSQL, "view %s has two columns named %s; give one an alias",
				v.FullName(), name).WithMySQL(fault.MySQLDuplicateColumn)
		}
		seen[strings.ToLower(name)] = true
	}
	return nil
}

// ViewColumns returns the columns of a view with the types that they have in a catalogue, or a
// *fault.Error if the view is invalid there. It checks no rights.
func (e *Engine) ViewColumns(
	ctx context.Context, v *ddl.View, snapshot *catalog.Snapshot,
) ([]ddl.Column, error) {
	d, err := e.bindView(ctx, v, v.Query, v.Namespace,
		&result.Env{Catalog: snapshot, Rights: unrestricted{}})
	if err != nil {
		return nil, err
	}
	if len(d.Columns) != len(v.Columns) {
		return nil, fault.New(fault.InvalidSQL, "its query now has %d columns instead of %d",
			len(d.Columns), len(v.Columns))
	}
	for i, label := range v.Columns {
		c := &d.Columns[i]
		if c.Name, c.Label = strings.ToLower(label), label; c.Type.Kind == value.Null {
			c.Type.Kind = value.Text
		}
	}
	return d.Columns, nil
}

func (e *Engine) bindView(
	ctx context.Context, v *ddl.View, query string, ns ident.NamespaceID, env *result.Env,
) (d *bind.ViewDefinition, err error) {
	open := func(t *rel.Table) error {
		switch def := t.Stored(); {
		case def.Kind == ddl.SystemTable:
			return fault.New(fault.Unsupported, "a view cannot read the system table %s; join it in "+
				"the query that reads the view", def.FullName())
		case t.Owner == syntax.NamedOwner, t.Owner == syntax.ValueOwner:
			return fault.New(fault.Unsupported, "a view cannot name the owner of %s; select the "+
				"owner with EXECUTE AS USER or EXECUTE IN GROUP when you read the view", def.FullName())
		case def.PerUser():
			return nil
		default:
			if err := env.Rights.CheckTable(def, "", false); err != nil || t.Owner == syntax.DefaultOwner {
				return err
			}
			return fault.New(fault.InvalidSQL, "table %s has no per-user rows; refer to it as %[1]s",
				def.FullName())
		}
	}
	// Any acting user will do for ns.user.t, since no rows are read.
	x := e.newExecution(ctx, &result.Env{Catalog: env.Catalog, Namespace: ns, Rights: env.Rights,
		Caller: env.Caller, User: "any"})
	err = x.guard(func() error {
		if err := x.scan(query); err != nil {
			return err
		}
		if !x.Grow(bytesPerToken*x.text.NumTokens() + len(query)) {
			return x.Err()
		}
		tree, err := syntax.Parse(x.text)
		if err != nil {
			return err
		}
		d = bind.View(&expr.Builder{Frame: &x.Frame}, x.text, tree, v, open)
		return x.Err()
	})
	if err != nil {
		unplaced := *fault.From(err)
		unplaced.Position = 0 // it points into a text that the client did not send
		return nil, &unplaced
	}
	return d, nil
}

// withViewArgs returns the arguments of a statement followed by the literals of its views. ok is
// false if it was bound with another number of arguments.
func withViewArgs(args []value.Value, st *rel.Statement) (all []value.Value, ok bool) {
	if st.ViewArgs == nil {
		return args, true
	}
	return slices.Concat(args, st.ViewArgs), len(args) == st.FirstViewArg
}

// viewComments identifies the views of a live query, whose result depends on their definitions.
func viewComments(st *rel.Statement) string {
	var b strings.Builder
	for _, v := range st.Views {
		fmt.Fprintf(&b, " /* view %s of %d */", v.FullName(), v.Since)
	}
	return b.String()
}
